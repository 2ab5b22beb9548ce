//! What the workload `protocol` leaves open in a response.

use super::table;
use perjury_sequences::{DECLINING, UNCOMPARED};

fn code(names: &[&str]) -> String {
    Vec::from_iter(names.iter().map(|name| format!("`{name}`"))).join(", ")
}

pub(super) fn page() -> String {
    let fields =
        UNCOMPARED.iter().map(|one| [one.api.to_owned(), code(one.fields), one.reason.to_owned()]);
    let errors = DECLINING.iter().map(|(names, meaning)| [code(names), (*meaning).to_owned()]);
    format!(
        "[The workload `protocol`](protocol-workload.md) compares every field and every error code of a response with its model, except \
         for those on this page.\n\n## Fields that are not compared\n\n{}## Errors that any request may get\n\nA step with such an error \
         does not count as tested. It is still a violation if a plain write, a read of a log or a committed offset, or the end of a \
         transaction goes on failing.\n\n{}",
        table(["response", "fields", "why"], fields),
        table(["errors", "what Perjury concludes"], errors)
    )
}
