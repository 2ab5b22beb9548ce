//! Lines that are not JSON: which kind each is, and records as kcat and the console consumer print them.

use super::client::{self, OBJECT};
use super::line::{Entry, NO_PARTITION, UNNAMED, key};
use super::seen::{Fidelity, Printer, Seen};
use super::{dump, json, prefix};
use crate::event::Scalar;

/// What a console consumer says of a record before its headers, its key and its value, in this order and separated by tabs.
const FIELDS: [&str; 7] = [
    "CreateTime:",
    "LogAppendTime:",
    "NO_TIMESTAMP",
    "Partition:",
    "Offset:",
    "Delivery:",
    "Epoch:",
];

/// The prefix of kcat's message that it reached the end of a partition.
pub(super) const END: &str = "% Reached end of topic ";
/// How a record begins in the format that the help of kcat shows.
pub(super) const RECORD: &str = "Topic ";
/// What a console consumer's `key.separator` may consist of. It is a tab by default, which a terminal turns into spaces.
const SEPARATORS: [char; 9] = ['\t', '|', ',', ';', ':', ' ', '-', '=', '>'];

/// What the line says, and where in it that begins.
pub(super) fn parse(line: &str) -> Option<(usize, Entry)> {
    // Most lines are JSON objects, whose content is none of this.
    let before = &line[..line.find("{\"").unwrap_or(line.len())];
    if before.is_empty() {
        return None;
    }
    let first = |names: &[&str]| names.iter().filter_map(|name| before.find(name)).min();
    if let Some(at) = before.find(END) {
        return Some((at, end(&line[at + END.len()..])?));
    }
    if let Some(at) = before.find(RECORD)
        && let Some(said) = formatted(&line[at + RECORD.len()..])
    {
        return Some((at, said));
    }
    if let Some(at) = before.find(OBJECT) {
        let seen = client::record(&line[at + OBJECT.len()..])?;
        return Some((at, Entry::Read(Seen { by: prefix::logger(&line[..at]), ..seen })));
    }
    let dumped = |at: usize| Some((at, Entry::Dump(Box::new(dump::parse(&line[at..])?))));
    (first(&dump::LISTED).and_then(dumped))
        .or_else(|| first(&FIELDS).and_then(|at| Some((at, console(&line[at..])?))))
        .or_else(|| client::rebalance(before))
        .or_else(|| client::movement(before))
}

/// A place as kcat prints it, `orders [0] at offset 7`, and what follows.
fn place(text: &str) -> Option<(Scalar, i64, &str)> {
    let (topic, rest) = text.split_once(" [")?;
    let (partition, rest) = rest.split_once("] at offset ")?;
    let (offset, rest) = rest.trim_end_matches(['\r', '\n']).split_once(':').unwrap_or((rest, ""));
    Some((key(topic, partition.parse().ok()?), offset.trim_end().parse().ok()?, rest))
}

/// The end of a partition. kcat exits at that of the last one if it is to read up to the ends.
fn end(text: &str) -> Option<Entry> {
    let (key, offset, rest) = place(text)?;
    Some(Entry::End { key, offset, is_last: rest.trim() == "exiting" })
}

/// A record: its place, then `key KEY: VALUE`.
fn formatted(text: &str) -> Option<Entry> {
    let (key, offset, rest) = place(text)?;
    let (record_key, value) = rest.strip_prefix(" key ")?.split_once(": ")?;
    let seen = Seen::at(key, offset, Printer::Kcat);
    // A further separator may be in the value, or be the one that ends the key.
    let is_ambiguous = !record_key.is_empty() && value.contains(": ") && !json::is_whole(value);
    let fidelity = if is_ambiguous { Fidelity::Unsure } else { Fidelity::Bytes };
    // A tombstone and an empty value look alike.
    Some(Entry::Read(if value.is_empty() {
        seen
    } else {
        seen.showing(value, fidelity).undelimited()
    }))
}

/// A record as a console consumer prints it with its offset. Which of the following columns is the value is not known here.
fn console(line: &str) -> Option<Entry> {
    let (mut partition, mut offset, mut separator) = (NO_PARTITION, None, None);
    let (mut rest, mut is_shared) = (Some(line), false);
    while let Some(text) = rest
        && let Some(name) = FIELDS.iter().find(|name| text.starts_with(**name))
    {
        // A record may have neither a count of deliveries nor an epoch.
        let field = text[name.len()..].trim_start_matches("NOT_PRESENT");
        let end = field.len()
            - field
                .strip_prefix('-')
                .unwrap_or(field)
                .trim_start_matches(|c: char| c.is_ascii_digit())
                .len();
        match *name {
            "Partition:" => partition = field[..end].parse().ok()?,
            "Offset:" => offset = Some(field[..end].parse().ok()?),
            "Delivery:" => is_shared = end > 0,
            _ => {}
        }
        let behind = field[end..].trim_end_matches('\r');
        let next = behind.trim_start_matches(SEPARATORS);
        rest = if behind.is_empty() {
            None
        } else if FIELDS.iter().any(|name| next.starts_with(name)) && next.len() < behind.len() {
            separator = Some(&behind[..behind.len() - next.len()]);
            Some(next)
        } else {
            // Without a second field, the separator may run into the value.
            let padded =
                behind.get(..3).filter(|three| three.starts_with(' ') && three.ends_with(' '));
            let is_one = |text: &&str| text.trim_matches(SEPARATORS).is_empty();
            separator = separator.or(padded.filter(is_one)).or(behind.get(..1).filter(is_one));
            let (_, length) = separated(behind, separator?).filter(|(at, _)| *at == 0)?;
            Some(&behind[length..])
        };
    }
    let (key, offset) = (key(UNNAMED, partition), offset?);
    // Neither headers nor a value, or headers alone.
    let Some(columns) = rest.filter(|columns| *columns != "NO_HEADERS") else {
        return Some(Entry::Counted(Printer::Console, vec![(key, offset, offset, 1)]));
    };
    // At most headers and a key come before the value, which may hold the separator as well.
    let (separator, mut from) = (separator?, 0);
    let separators = [(); 2].map(|()| {
        let (at, length) = separated(&columns[from..], separator)?;
        from += at + length;
        u16::try_from(from - length).ok().zip(u8::try_from(length).ok())
    });
    let fidelity =
        if separator.trim_matches(' ').is_empty() { Fidelity::Unsure } else { Fidelity::Bytes };
    let seen = Seen { is_shared, separators, ..Seen::at(key, offset, Printer::Console) };
    Some(Entry::Read(seen.showing(columns, fidelity).undelimited()))
}

/// Where the text has this separator first, and its length there. Spaces stand for any number of them.
fn separated(text: &str, separator: &str) -> Option<(usize, usize)> {
    if !separator.trim_matches(' ').is_empty() {
        return Some((text.find(separator)?, separator.len()));
    }
    let at = text.find(' ')?;
    Some((at, text[at..].bytes().take_while(|byte| *byte == b' ').count()))
}
