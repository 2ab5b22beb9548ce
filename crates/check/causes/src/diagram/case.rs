//! The case that is drawn.

use perjury_model::records::Slot;
use perjury_model::values::KeyId;
use perjury_report::catalogue::causes::Cause;
use perjury_report::finding::Link;
use perjury_rules::case::Description;

pub(super) struct Case<'a> {
    pub(super) anomaly: &'a str,
    pub(super) cause: Option<&'static Cause>,
    /// What its rule states about it.
    pub(super) stated: &'a Description,
    /// Its topic-partition.
    pub(super) key: &'a str,
    /// The proof of the cause, if it is about this case.
    pub(super) chain: &'a [Link],
}

impl Case<'_> {
    /// The rows that show it, in the order in which they are told.
    pub(super) fn rows(&self) -> impl DoubleEndedIterator<Item = usize> {
        self.stated.operations.iter().copied()
    }

    pub(super) fn record(&self) -> Option<(KeyId, Slot)> {
        self.stated.record.map(|record| (record.key, record.slot))
    }
}
