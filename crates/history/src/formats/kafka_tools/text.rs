//! Lines that are not JSON: records as a console consumer or other clients print them, and log dumps.

use super::line::{Entry, NO_PARTITION, UNNAMED, key, named};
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
/// The prefixes of the lines of a log dump.
const LISTED: [&str; 4] = ["Dumping ", "baseOffset: ", "| offset: ", "offset: "];

/// The prefix of kcat's message that it reached the end of a partition.
pub(super) const END: &str = "% Reached end of topic ";
/// How a record begins in the format that the help of kcat shows.
pub(super) const RECORD: &str = "Topic ";
/// How a record of a client in Python or Java begins where a program prints it.
const OBJECT: &str = "ConsumerRecord(";
/// Clients' human-readable messages about a rebalance.
const REBALANCED: [&str; 3] = [
    " rebalanced (memberid ",
    "Adding newly assigned partitions",
    "Revoke previously assigned partitions",
];
/// What the client in Java says before the partition in which it cannot continue where it is.
const RESET: [&str; 2] = [" is out of range for partition ", "Truncation detected for partition "];
/// The possible field separators of a console consumer; a tab by default (`key.separator`).
const SEPARATORS: [char; 6] = ['\t', '|', ',', ';', ':', ' '];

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
        return Some((at, object(&line[at + OBJECT.len()..])?));
    }
    if let Some(at) = first(&REBALANCED) {
        return Some((before.find("% Group ").unwrap_or(at), Entry::Rebalanced));
    }
    if let Some(at) = first(&LISTED)
        && let Some(said) = listed(&line[at..])
    {
        return Some((at, said));
    }
    match first(&FIELDS).and_then(|at| Some((at, console(&line[at..])?))) {
        None => reset(before).map(|(at, key)| (at, Entry::Reset(key))),
        record => record,
    }
}

/// The partition whose offset a client resets. librdkafka says `orders [0]: offset reset (at offset 7, …`.
fn reset(line: &str) -> Option<(usize, Scalar)> {
    if let Some((before, rest)) = RESET.iter().find_map(|words| line.split_once(words)) {
        return Some((before.len(), rest.split([',', ' ']).next()?.into()));
    }
    let (before, _) = line.split_once("]: offset reset (at offset ")?;
    let (before, partition) = before.rsplit_once(" [")?;
    let topic = before.rsplit(' ').next()?;
    Some((before.len() - topic.len(), key(topic, partition.parse().ok()?)))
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
    let (_, value) = rest.strip_prefix(" key ")?.split_once(": ")?;
    Some(Entry::Read { key, offset, value: named(value) })
}

/// A record as `topic='orders', partition=0, offset=7, …, value=b'x', …)` in Python, or `topic = orders, …, value = x)` in Java, where
/// the value comes last.
fn object(text: &str) -> Option<Entry> {
    let is = if text.starts_with("topic = ") { " = " } else { "=" };
    let field = |name: &str| Some(text.split_once(&format!("{name}{is}"))?.1);
    let number = |name: &str| field(name)?.split([',', ')']).next()?.parse().ok();
    let topic = field("topic")?.split(", ").next()?.trim_matches('\'');
    let value = field(", value")?;
    let value = match is {
        "=" => literal(value)?,
        _ => value.trim_end().strip_suffix(')')?.to_owned(),
    };
    let key = key(topic, number(", partition")?);
    Some(Entry::Read { key, offset: number(", offset")?, value: named(&value) })
}

/// The text or the bytes that a literal of Python stands for; anything else as it is printed, but nothing as `null`.
fn literal(text: &str) -> Option<String> {
    let quoted = text.strip_prefix('b').unwrap_or(text);
    let Some(quote) = quoted.chars().next().filter(|c| matches!(c, '\'' | '"')) else {
        let ends = [", headers=", ", checksum="];
        let printed = &text[..ends.iter().filter_map(|end| text.find(end)).min()?];
        return Some(if printed == "None" { "null" } else { printed }.to_owned());
    };
    let (mut bytes, mut chars) = (Vec::new(), quoted[1..].chars());
    loop {
        let c = match chars.next()? {
            c if c == quote => return Some(String::from_utf8_lossy(&bytes).into_owned()),
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'x' => {
                    let digits: String = chars.by_ref().take(2).collect();
                    bytes.push(u8::from_str_radix(&digits, 16).ok()?);
                    continue;
                }
                c => c,
            },
            c => c,
        };
        bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
    }
}

/// A record as a console consumer prints it with its offset. Which of the following columns is the value is not known here.
fn console(line: &str) -> Option<Entry> {
    let (mut partition, mut offset, mut separator) = (NO_PARTITION, None, '\t');
    let mut rest = Some(line);
    while let Some(text) = rest
        && let Some(name) = FIELDS.iter().find(|name| text.starts_with(**name))
    {
        // A record may have neither a count of deliveries nor an epoch.
        let field = text[name.len()..].trim_start_matches("NOT_PRESENT");
        let end = field.find(|c: char| !c.is_ascii_digit() && c != '-').unwrap_or(field.len());
        match *name {
            "Partition:" => partition = field[..end].parse().ok()?,
            "Offset:" => offset = Some(field[..end].parse().ok()?),
            _ => {}
        }
        let mut behind = field[end..].trim_end_matches('\r').chars();
        rest = match behind.next() {
            Some(c) if SEPARATORS.contains(&c) => {
                separator = c;
                Some(behind.as_str())
            }
            Some(_) => return None,
            None => None,
        };
    }
    let (key, offset) = (key(UNNAMED, partition), offset?);
    // Neither headers nor a value, or headers alone.
    let Some(columns) = rest.filter(|columns| columns.trim_end() != "NO_HEADERS") else {
        return Some(Entry::Counted(vec![(key, offset, offset, 1)]));
    };
    // At most headers and a key come before the value, which may hold the separator as well.
    let columns = match separator {
        '\t' => named(columns),
        other => named(&columns.replacen(other, "\t", 2)),
    };
    Some(Entry::Read { key, offset, value: columns })
}

/// A line of the tool that dumps log files.
fn listed(line: &str) -> Option<Entry> {
    if let Some(path) = line.trim_end().strip_prefix("Dumping ") {
        let path = path.strip_suffix(".log")?;
        let folder = path.rsplit_once(['/', '\\']).map_or("", |(folder, _)| folder);
        let name = folder.rsplit(['/', '\\']).next().and_then(|name| name.rsplit_once('-'));
        let named = name.and_then(|(topic, partition)| Some(key(topic, partition.parse().ok()?)));
        let key = named.unwrap_or_else(|| key(UNNAMED, NO_PARTITION));
        return Some(Entry::Dumping { folder: folder.to_owned(), key });
    }
    if let Some(batch) = line.strip_prefix("baseOffset: ") {
        return Some(Entry::Batch { is_valid: !batch.contains(" isvalid: false") });
    }
    let rest = line.trim_start_matches("| ").strip_prefix("offset: ")?;
    let offset = rest.split_whitespace().next()?.parse().ok()?;
    let (about, payload) = match rest.split_once(" payload: ") {
        Some((about, payload)) => (about, Some(payload)),
        None => (rest, None),
    };
    // Index dumps and client messages have offsets too.
    if ![" keySize: ", " keysize: ", " payloadsize: "].iter().any(|size| about.contains(size)) {
        return None;
    }
    // Transaction markers take offsets but are not records.
    if about.contains(" endTxnMarker: ") {
        return Some(Entry::Other);
    }
    // A tombstone has no payload.
    let tombstone = || about.contains(" valueSize: -1").then(|| Scalar::from("null"));
    Some(Entry::Dumped { offset, value: payload.map(named).or_else(tombstone) })
}
