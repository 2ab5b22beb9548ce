//! Who wrote a history.

use perjury_history::{FileFormat, History, formats};

/// Who wrote a history. What it guarantees is in its claims; this says how its clients behave, and what its format can show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recorder {
    /// Perjury's own. Its consumers rewind after an operation that is not ok, stop reading when their session ends, and commit only
    /// what they own. Its faults are short.
    Perjury,
    /// The reader of what Kafka's tools and applications print. There are no invocations, the members of a group are matched with one
    /// another, and a consumer's subscription is what its group gave it.
    Printed,
    /// Any other.
    Other,
}

impl Recorder {
    pub(super) fn of(history: &History) -> Self {
        match formats::source(history) {
            Some(FileFormat::Verifiable) => Recorder::Printed,
            _ if history.header.versions.contains_key("perjury") => Recorder::Perjury,
            _ => Recorder::Other,
        }
    }
}
