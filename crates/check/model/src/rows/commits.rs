//! What the rows of commits and of queries for committed offsets say.

use super::errors::has_failed;
use super::field::Field;
use super::operation::Op;
use super::recording::Recording;
use super::values::{Offsets, is_offset_or_none, object, offset_in};
use perjury_history::{Claim, Kind};
use serde_json::{Map, Value};

/// The last rows of the commits that may have happened and do not say which offsets they stored, as Java's `commitSync()` does not.
pub(crate) fn commits_without_offsets(history: &Recording<'_>) -> impl Iterator<Item = usize> {
    let is_clear = move |Offsets(asked): Offsets<'_>| {
        history.claims.states(Claim::AllCommits)
            || (!asked.is_empty() && asked.values().all(is_offset_or_none))
    };
    history.rows_of_ops(|op| op == Op::Commit).filter(move |row| {
        (history.kind(*row) != Kind::Invoke || history.pair(*row).is_none())
            && !asked_offsets(history, *row).is_some_and(is_clear)
            && !has_failed(history, *row)
    })
}

/// Whether the coordinator confirmed the commit of this row. A call may return before it answers, or return an error for a partition.
pub(crate) fn is_confirmed(history: &Recording<'_>, row: usize) -> bool {
    let is_open = !history.op(row).is_ordinary()
        && (history.error(row).is_some() || Field::Async.is_set(history, row));
    history.kind(row) == Kind::Ok && !is_open
}

/// Whether an administrator sets offsets of a group, and says which: that is a commit in no member's name.
pub(crate) fn is_alteration(history: &Recording<'_>, row: usize) -> bool {
    let are_named = |offsets: &Map<String, Value>| offsets.values().all(|o| offset_in(o).is_some());
    history.op(row) == Op::AlterOffsets
        && history.group(row).is_some()
        && object(history, row).is_some_and(are_named)
}

/// The offsets that an operation asks to commit, by topic-partition.
pub fn asked_offsets<'h>(history: &'h Recording<'_>, row: usize) -> Option<Offsets<'h>> {
    let asked = match history.op(row) {
        Op::Commit => object(history, row),
        Op::AlterOffsets if is_alteration(history, row) => object(history, row),
        op if op.is_ordinary() => Field::Offsets.of(history, row)?.as_object(),
        _ => None,
    };
    asked.map(Offsets)
}

/// The answer of a query for committed offsets: each topic-partition with its offset, or with none.
pub(crate) fn committed_offsets<'h>(
    history: &'h Recording<'_>,
    row: usize,
) -> impl Iterator<Item = (&'h String, Option<i64>)> {
    let answers = object(history, row).into_iter().flatten();
    answers
        .filter(|(_, offset)| is_offset_or_none(offset))
        .map(|(key, offset)| (key, offset_in(offset)))
}

/// Whether the invocation in this row names nothing, so that its commit stores the consumer's position.
pub(crate) fn names_nothing(history: &Recording<'_>, invoked: usize) -> bool {
    history.json(invoked).is_none()
}
