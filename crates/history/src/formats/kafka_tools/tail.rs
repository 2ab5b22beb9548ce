//! The lines that follow a record in plain text, since its value may have line breaks.

use super::line::{Entry, Printed};
use super::messages::{Unexplained, is_ellipsis};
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

/// The record of this entry, if its line ends with its value.
pub(super) fn open_record(said: &mut Entry) -> Option<&mut Seen> {
    match said {
        Entry::Read(seen) if seen.by == Printer::Console => Some(seen),
        Entry::Dump(line) => match &mut **line {
            dump::Line::Record(listed) => listed.records.first_mut(),
            _ => None,
        },
        _ => None,
    }
}

impl Tail {
    /// Moves the lines into the value if its size or its being JSON shows that they belong there. With `anyway`, a console consumer's
    /// need no such proof. Returns how many were moved.
    pub(super) fn join(&mut self, anyway: bool) -> usize {
        let Some(seen) = open_record(&mut self.printed.said).filter(|_| !self.lines.is_empty())
        else {
            return 0;
        };
        let (mut text, is_dumped, mut moved) =
            (seen.value.to_string(), seen.by == Printer::Dump, 0);
        for line in &self.lines {
            if if is_dumped { Some(text.len()) >= seen.size } else { is_ellipsis(&line.text) } {
                break;
            }
            text.extend(["\n", &line.text]);
            moved += 1;
        }
        let mut whole = Seen { value: text.as_str().into(), ..seen.clone() };
        if is_dumped && seen.size == Some(text.len()) {
            whole = whole.showing(&text, Fidelity::Bytes);
        } else if is_dumped || !(anyway || whole.values().any(json::is_whole)) {
            return 0;
        }
        *seen = whole;
        self.lines.drain(..moved).len()
    }
}
