//! The note that says which transaction protocol the brokers offered (KIP-890). Kafka's committers ask for it first when a ticket is
//! about transactions.

use crate::Report;

/// Kafka's name of the feature. A history records its level among the brokers' settings.
pub const FEATURE: &str = "transaction.version";

const BEGINNING: &str = "The brokers ran with ";

/// The note for this level of the feature.
pub fn note(level: u16) -> String {
    format!("{BEGINNING}{FEATURE}={level}.")
}

/// The feature and its level, as in `transaction.version=2`, if the report has the note.
pub fn of(report: &Report) -> Option<&str> {
    let mut settings =
        report.notes.iter().filter_map(|note| note.strip_prefix(BEGINNING)?.strip_suffix('.'));
    settings.find(|setting| setting.starts_with(FEATURE))
}
