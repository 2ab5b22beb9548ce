//! What the rules of several subjects share.

use crate::case::Case;
use crate::context::Context;
use perjury_model::rows::Field;
use perjury_model::values::KeyId;

/// Whether invocations and completions give the order of these sends. A trace has no other.
pub(super) fn are_ordered_by_rows(ctx: &Context<'_>, case: &Case<'_>) -> bool {
    let history = ctx.history;
    case.rows.iter().all(|&row| {
        !history.says_at(row, Field::Producer)
            && (history.pair(row).is_some() || history.first() > 0)
    })
}

/// The rows that set a group's offset in a topic-partition to this one, or to any.
pub(super) fn commits(ctx: &Context<'_>, id: Option<KeyId>, offset: Option<i64>) -> Vec<usize> {
    let of_key = ctx.observed().commits.iter().filter(|((_, key), _)| ctx.key_named(key) == id);
    let rows = of_key
        .flat_map(|(_, commits)| commits.rows(|own| offset.is_none_or(|offset| offset == own)));
    rows.chain(ctx.observed().removals.iter().copied()).collect()
}

/// " for group payments", or nothing for a group without a name.
pub(super) fn of_group(group: &str) -> String {
    if group.is_empty() { String::new() } else { format!(" for group {group}") }
}
