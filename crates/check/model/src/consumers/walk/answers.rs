//! Helpers of the walk for single answers and places.

use super::found::At;
use crate::records::{KeyIndex, NONE};
use crate::rows::{Move, Recording, has_rebalance_log, moves};
use perjury_history::{KeyId, RecordsRef};

/// The first and the last record of an answer whose records are consecutive in the version order, if that is known without visiting
/// each of them.
#[inline]
pub(super) fn run(table: &KeyIndex, group: RecordsRef<'_>) -> Option<(At, At)> {
    let first = group.consecutive_from().filter(|_| table.is_plain() && !group.is_empty())?;
    let last = first + i64::try_from(group.len() - 1).ok()?;
    let at = |offset| Some((table.slot_at_offset(offset)?, Some(offset)));
    Some((at(first)?, at(last)?))
}

/// How far apart two records that were sent are in the log; 1 if either is not known to be there.
pub(super) fn delta(table: &KeyIndex, from: At, to: At) -> i64 {
    match (table.index_of(from), table.index_of(to)) {
        (Some(a), Some(b)) => by_offsets(table, from, to).unwrap_or(i64::from(b) - i64::from(a)),
        _ => 1,
    }
}

/// The same for two records that were polled.
pub(super) fn read_delta(table: &KeyIndex, from: At, to: At) -> i64 {
    by_offsets(table, from, to).unwrap_or_else(|| delta(table, from, to))
}

/// The version order has a duplicated record at its last offset only, so it shows jumps that did not happen, and hides others.
fn by_offsets(table: &KeyIndex, from: At, to: At) -> Option<i64> {
    let (from, to) = from.1.zip(to.1).filter(|_| table.is_by_place && !table.is_plain())?;
    Some(if from.checked_add(1) == Some(to) {
        1
    } else {
        i64::from(table.index_from(to)) - i64::from(table.index_from(from))
    })
}

/// The places strictly between two reads, if there are any. If some consumers can see aborted records, at least one of the places
/// must hold a committed record.
pub(super) fn passed_over(
    shows_uncommitted: bool,
    table: &KeyIndex,
    from: At,
    to: At,
) -> Option<(u32, u32)> {
    let (first, end) = match (from.1, to.1) {
        (Some(a), Some(b)) => (table.index_from(a.saturating_add(1)), table.index_from(b)),
        _ => (table.first_and_last(from.0)?.1 + 1, table.first_and_last(to.0)?.0),
    };
    let committed = |place: u32| table.is_committed_at(place);
    let counts = !shows_uncommitted || (first..end).any(committed);
    (first < end && counts).then_some((first, end))
}

/// Whether every place of the second of two records is at or before every place of the first.
pub(super) fn goes_back(table: &KeyIndex, from: At, to: At) -> bool {
    match (from.1, to.1) {
        (Some(a), Some(b)) => b <= a,
        _ => match (table.first_and_last(to.0), table.first_and_last(from.0)) {
            (Some((_, last)), Some((first, _))) => {
                // A repeated value without an offset may stand for a record that nobody saw, or for none.
                let is_known = to.1.is_some() || !table.was_sent_again(to.0);
                last <= first && is_known && (from.1.is_some() || table.hides_no_copy(from.0, last))
            }
            _ => false,
        },
    }
}

/// What the operation's rebalance log says about the key.
pub(super) fn moved(history: &Recording<'_>, i: usize, key: KeyId) -> Moved {
    if !has_rebalance_log(history, i) {
        return Moved::Not;
    }
    moved_by(&moves(history, i), &history.key(key).to_string())
}

/// What these changes to an assignment did to a topic-partition.
pub(super) fn moved_by(moves: &[Move], key: &str) -> Moved {
    let about = moves.iter().filter(|one| one.is_about(key));
    match about.map(|one| one.assigned).collect::<Vec<_>>()[..] {
        [] => Moved::Not,
        [true] => Moved::Given,
        _ => Moved::Otherwise,
    }
}

/// The place of a record that was read.
pub(super) fn place(table: &KeyIndex, (slot, offset): At) -> Option<u32> {
    if slot.0 == NONE {
        return None;
    }
    offset.map(|offset| table.index_from(offset)).or_else(|| Some(table.first_and_last(slot)?.0))
}

/// What a group did with a key within one operation of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moved {
    /// Nothing.
    Not,
    /// It assigned the key to the member, and the operation read all its records of that key after that.
    Given,
    /// Something else, so that the operation may have read from two places.
    Otherwise,
}
