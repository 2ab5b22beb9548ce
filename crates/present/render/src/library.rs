//! What a ticket says to the maintainer of a client library that is at fault.

use super::ticket::Block;
use perjury_history::Header;
use perjury_report::catalogue::causes;
use perjury_report::catalogue::clients::{self, THE_CLIENT};
use perjury_report::finding::Finding;
use perjury_report::party::Party;
use std::collections::BTreeMap;

/// Trackers limit the text of a ticket to about 30,000 characters.
const SOURCE_CHARS_MAX: usize = 20_000;

/// The source files of a built-in driver, by their names.
pub(crate) type Sources = BTreeMap<String, String>;

pub(crate) fn sources(header: &Header) -> Sources {
    header
        .other
        .get("driver_sources")
        .and_then(|all| serde_json::from_value(all.clone()).ok())
        .unwrap_or_default()
}

/// The name and the version of the library, if it is at fault for this finding.
fn at_fault(finding: &Finding) -> Option<&str> {
    let who = finding.at_fault.as_ref().filter(|one| one.party == Some(Party::Client))?;
    Some(&who.library)
}

/// A title that names the library and its defect. `harm` says what happened, for a defect whose cause is not known.
pub(crate) fn title(finding: &Finding, harm: &str) -> Option<String> {
    let library = at_fault(finding)?;
    let cause = finding.cause.as_deref().and_then(causes::named);
    Some(match cause.filter(|cause| cause.difference().is_some()) {
        Some(cause) => cause.brief.replacen(THE_CLIENT, library, 1),
        None => format!("{library}: {harm}"),
    })
}

/// The promise that the library broke.
pub(crate) fn promise(finding: &Finding) -> Option<&'static str> {
    at_fault(finding)?;
    clients::promise(finding.cause.as_deref(), &finding.anomaly)
}

/// The files of the program that called the library, as far as there is room.
pub(crate) fn driver(finding: &Finding, sources: &Sources) -> Vec<Block> {
    // librdkafka takes the roles that a library lacks, and has no driver.
    let is_driven = at_fault(finding).is_some_and(|library| !library.starts_with("librdkafka"));
    let mut room = if is_driven { SOURCE_CHARS_MAX } else { 0 };
    let fitting = sources
        .iter()
        .filter(|(_, text)| room.checked_sub(text.len()).inspect(|left| room = *left).is_some());
    fitting.map(|(name, text)| Block::Source { name: name.clone(), text: text.clone() }).collect()
}

/// A line of source with its indentation, and without control characters.
pub(crate) fn source_line(line: &str) -> String {
    line.replace('\t', "    ").replace(char::is_control, " ")
}
