//! A record as somebody printed it. Printed is not stored: each one says how far its text can be trusted.

use super::extent::Rest;
use crate::event::Scalar;
use crate::event_json::json_key;

/// A topic-partition and an offset in it.
pub(super) type Place = (Scalar, i64);

/// How tools print a tombstone.
pub(super) const NULL: &str = "null";

/// Stands for a record key that is not printed. It may be any other record's, so compaction may remove its record.
pub(super) const SOME_KEY: &str = "(not printed)";

/// What printed a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Printer {
    Producer,
    Consumer,
    ShareConsumer,
    Kcat,
    Rpk,
    Console,
    Dump,
    /// The user's placeholders describe the whole line, as they do for `kcat -f`.
    Formatted,
    Table,
    Application,
    /// An application, in a warning or an error: such lines name only the records that went wrong.
    Complaint,
}

/// How a printed value relates to the record's bytes, the most trustworthy first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fidelity {
    /// A tool wrote the bytes.
    Bytes,
    /// The same for bytes that are no text, which each tool garbles in its own way.
    Binary,
    /// It has the length of the bytes, or came from a tool, and may still have been converted.
    Likely,
    /// Nothing tells.
    Unsure,
    /// It is an object that was made of the bytes, or a part of them.
    Rendered,
    /// No value was printed.
    Missing,
}

/// A printed record.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Seen {
    pub(super) key: Scalar,
    pub(super) offset: i64,
    /// The whole text at first, and its name once it is in a row.
    pub(super) value: Scalar,
    pub(super) record_key: Option<Box<str>>,
    /// The length of the stored value in bytes.
    pub(super) size: Option<usize>,
    /// Whether it is a tombstone or has an empty value. Only known once an id has taken the place of the value.
    pub(super) is_empty: bool,
    /// Whether it has a delivery count, as only share groups keep one.
    pub(super) is_shared: bool,
    /// Whether a dump lacks the line of its batch, which would say if it belongs to a transaction.
    pub(super) may_be_aborted: bool,
    /// Where a console consumer's text has its first two separators, and their lengths. They may end headers and a key, or be in the value.
    pub(super) separators: [Option<(u16, u8)>; 2],
    /// What follows its line, if nothing marks the end of its value.
    pub(super) rest: Option<Box<Rest>>,
    /// Whether its value is delimited, and was printed byte for byte.
    pub(super) is_exact: bool,
    /// Whether the printed value ends in white space, which its name lacks.
    pub(super) ends_in_space: bool,
    pub(super) by: Printer,
    pub(super) fidelity: Fidelity,
}

impl Seen {
    /// A record without a value.
    pub(super) fn at(key: Scalar, offset: i64, by: Printer) -> Seen {
        let (value, fidelity) = ("".into(), Fidelity::Missing);
        Seen {
            key,
            offset,
            value,
            record_key: None,
            size: None,
            is_empty: false,
            is_shared: false,
            may_be_aborted: false,
            separators: [None; 2],
            rest: None,
            is_exact: false,
            ends_in_space: false,
            by,
            fidelity,
        }
    }

    /// The same record with a value.
    pub(super) fn showing(self, text: &str, fidelity: Fidelity) -> Seen {
        let is_odd = |c: char| c == '\u{fffd}' || (c.is_control() && !"\t\n\r".contains(c));
        let size = self.size.or((fidelity == Fidelity::Bytes).then_some(text.len()));
        let fidelity = match fidelity {
            _ if !text.contains(is_odd) => fidelity,
            Fidelity::Bytes => Fidelity::Binary,
            _ => Fidelity::Rendered,
        };
        let (is_exact, ends_in_space) =
            (fidelity == Fidelity::Bytes, text.ends_with(char::is_whitespace));
        Seen { value: text.into(), size, fidelity, is_exact, ends_in_space, ..self }
    }

    /// Marks this record as one whose value may go on in the next lines.
    pub(super) fn undelimited(self) -> Seen {
        let rest = (self.fidelity != Fidelity::Missing).then(Box::default);
        Seen { rest, is_exact: false, ..self }
    }

    /// Whether a program logged it among whatever else it prints.
    pub(super) fn is_of_application(&self) -> bool {
        matches!(self.by, Printer::Application | Printer::Complaint)
    }

    fn text(&self) -> &str {
        if let Scalar::Str(text) = &self.value { text } else { "" }
    }

    fn columns(&self) -> impl DoubleEndedIterator<Item = usize> {
        [0].into_iter().chain(
            self.separators
                .into_iter()
                .flatten()
                .map(|(at, length)| usize::from(at) + usize::from(length)),
        )
    }

    /// What may be the value: all of the text, and what follows each separator.
    pub(super) fn values(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.columns().map(|at| self.text().get(at..).unwrap_or_default())
    }

    /// Whether its value is printed, and is a tombstone or empty.
    pub(super) fn shows_no_value(&self) -> bool {
        self.fidelity != Fidelity::Missing
            && (self.text().trim().is_empty()
                || self.values().next_back().map(str::trim) == Some(NULL))
    }

    /// What may be the key: the column before each separator.
    pub(super) fn keys(&self) -> impl Iterator<Item = &str> {
        let ends = self.separators.into_iter().flatten();
        self.columns().zip(ends).filter_map(|(from, (to, _))| self.text().get(from..to.into()))
    }

    pub(super) fn place(&self) -> Place {
        (self.key.clone(), self.offset)
    }
}

/// Normalises a value so that readers' records can be matched: plain text loses the white space at the ends of lines.
pub(super) fn named(text: &str) -> Scalar {
    match text.trim_end() {
        text if text.contains('\n') => {
            Vec::from_iter(text.lines().map(str::trim_end)).join("\n").into()
        }
        text => json_key(text),
    }
}

/// The first line of a name.
pub(super) fn first_line(name: &Scalar) -> Scalar {
    match name {
        Scalar::Str(text) => json_key(text.lines().next().unwrap_or_default()),
        other => other.clone(),
    }
}
