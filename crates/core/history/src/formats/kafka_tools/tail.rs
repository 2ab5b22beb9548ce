//! The lines that follow a record in plain text, since its value may have line breaks.

use super::extent::{Likely, Rest};
use super::line::{Entry, Printed};
use super::messages::{Unexplained, is_command, is_ellipsis, is_logged};
use super::seen::{Fidelity, Printer, Seen};
use super::{dump, json};

/// A record that waits for the next one.
#[derive(Debug)]
pub(super) struct Tail {
    pub(super) printed: Printed,
    /// Whether a message interrupted its line.
    pub(super) is_cut: bool,
    pub(super) lines: Vec<Unexplained>,
}

/// The record of this entry, if nothing marks the end of its value.
pub(super) fn open_record(said: &mut Entry) -> Option<&mut Seen> {
    let seen = match said {
        Entry::Read(seen) => seen,
        Entry::Dump(line) => match &mut **line {
            dump::Line::Record(listed) => listed.records.first_mut()?,
            _ => return None,
        },
        _ => return None,
    };
    seen.rest.is_some().then_some(seen)
}

impl Tail {
    /// Moves the lines into the value if its size or its being JSON shows that they belong there. With `anyway`, those that a tool printed
    /// need no such proof. Otherwise the record remembers them. `is_ending` says that they end a file of single lines.
    /// Returns how many were moved.
    pub(super) fn join(&mut self, anyway: bool, is_ending: bool) -> usize {
        let Some(seen) = open_record(&mut self.printed.said) else { return 0 };
        if self.lines.is_empty() {
            return 0;
        }
        let lines = Vec::from_iter(self.lines.iter().map(|line| line.text.as_str()));
        let is_own =
            |line: &&&str| !is_ellipsis(line) && (seen.by == Printer::Console || !is_logged(line));
        let own = &lines[..lines.iter().take_while(is_own).count()];
        // A pattern without an offset or a key may describe a message of an application.
        let is_tools = !seen.is_of_application()
            && seen.by != Printer::Dump
            && (seen.offset >= 0 || seen.record_key.is_some());
        let found = by_size(seen, &lines)
            .or_else(|| as_json(seen, own))
            .or_else(|| (anyway && is_tools).then(|| (with_lines(seen, own), own.len())));
        if let Some((whole, moved)) = found {
            *seen = Seen { rest: None, ..whole };
            return self.lines.drain(..moved).len();
        }
        // A value may be a message too, which only another file can confirm.
        let is_message = |line: &&str| {
            // A log collector puts the name of the process before each of its lines.
            let is_of_another =
                !self.printed.process.split_whitespace().all(|word| line.contains(word));
            line.trim().is_empty() || is_logged(line) || is_command(line) || is_of_another
        };
        let likely = match is_ending {
            _ if seen.is_of_application() || lines.iter().all(is_message) => Likely::Other,
            true => Likely::Ending,
            false => Likely::Value,
        };
        let lines = lines.into_iter().map(str::to_owned).collect();
        seen.rest = Some(Box::new(Rest { lines, likely }));
        0
    }
}

fn with_lines(seen: &Seen, lines: &[&str]) -> Seen {
    let first = seen.value.to_string();
    let text = Vec::from_iter([&*first].into_iter().chain(lines.iter().copied())).join("\n");
    Seen { value: text.into(), ..seen.clone() }
}

/// The record with as many lines as its stated size takes, and their number.
fn by_size(seen: &Seen, lines: &[&str]) -> Option<(Seen, usize)> {
    // The size of the others is that of what was printed.
    let is_stated = seen.by == Printer::Dump || seen.fidelity == Fidelity::Rendered;
    let (size, mut text) = (seen.size.filter(|_| is_stated)?, seen.value.to_string());
    let mut moved = 0;
    while text.len() < size {
        text.extend(["\n", lines.get(moved)?]);
        moved += 1;
    }
    // Java closes a record after its value.
    let (value, after) = text.split_at_checked(size)?;
    let is_whole = after.is_empty() || (seen.is_of_application() && after.starts_with(')'));
    let fidelity = if seen.by == Printer::Dump { Fidelity::Bytes } else { Fidelity::Likely };
    (is_whole && moved > 0).then(|| (seen.clone().showing(value, fidelity), moved))
}

/// The record with the lines that make its value one object or array, and their number.
fn as_json(seen: &Seen, lines: &[&str]) -> Option<(Seen, usize)> {
    if seen.by == Printer::Dump || !seen.values().any(|value| value.starts_with(['{', '['])) {
        return None;
    }
    let all = with_lines(seen, lines);
    let moved =
        all.values().find_map(|value| Some(value[..json::length(value)?].lines().count() - 1))?;
    let whole = with_lines(seen, &lines[..moved]);
    (moved > 0 && whole.values().any(json::is_whole)).then_some((whole, moved))
}
