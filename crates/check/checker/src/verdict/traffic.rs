//! Notes on what the first contact and the proxy saw that is no violation.

use crate::words;
use perjury_model::rows::Witnessed;
use std::collections::BTreeSet;

/// A note for each thing that the run did without, one for the harmless oddities of responses, and one for the clients that hung.
pub(super) fn notes(seen: &Witnessed) -> impl Iterator<Item = String> {
    let odd = seen.odd_responses.first().map(|first| {
        let apis = BTreeSet::from_iter(seen.odd_responses.iter().map(|one| &one.call.api));
        let others = Vec::from_iter(apis.into_iter().filter(|api| **api != first.call.api));
        let more = match others.is_empty() {
            true => String::new(),
            false => format!(" So do responses to {}.", words::list_some(&others, 6)),
        };
        format!("{}, which clients ignore.{more}", words::capital(&first.to_string()))
    });
    let hung = seen.hangs.first().map(|first| {
        format!(
            "{} in a call of the library. The first was process {}, and the last response that it had received was {}.",
            words::counted(seen.hangs.len() as u64, "client hung", "clients hung"),
            first.process,
            first.call
        )
    });
    let adaptations = seen.adaptations.iter().map(|note| format!("{}.", words::capital(note)));
    adaptations.chain(odd).chain(hung)
}
