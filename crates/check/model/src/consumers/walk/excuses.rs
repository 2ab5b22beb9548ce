//! What the two records of a jump say in its defence, whatever their client did between them.

use super::answers::{goes_back, passed_over};
use super::found::{At, Keep};
use crate::excuses::excuse::{Excuse, Lookalike};
use crate::excuses::{jumps, writes};
use crate::records::KeyIndex;
use perjury_history::Kind;

/// For a jump that the version order shows and the offsets do not.
fn lookalike(table: &KeyIndex, from: At, to: At) -> Excuse {
    let has_copy =
        |(slot, _): At| table.first_and_last(slot).is_some_and(|(first, last)| first < last);
    let is_repeated = table.was_sent_again(from.0) || table.was_sent_again(to.0);
    if is_repeated && !has_copy(from) && !has_copy(to) {
        Lookalike::SentAgain
    } else {
        Lookalike::Copy
    }
    .into()
}

/// A record that was polled without its offset may be a copy that nobody placed.
fn unplaced_copy(table: &KeyIndex, from: At, to: At) -> Option<Excuse> {
    writes::retry().filter(|_| table.producers.may_copy && from.1.and(to.1).is_none())
}

pub(super) fn skip(shows_uncommitted: bool, table: &KeyIndex, from: At, to: At) -> Option<Excuse> {
    match passed_over(false, table, from, to) {
        None => Some(lookalike(table, from, to)),
        Some(_) if passed_over(shows_uncommitted, table, from, to).is_none() => {
            jumps::over_aborted()
        }
        Some(_) => unplaced_copy(table, from, to),
    }
}

pub(super) fn step_back(table: &KeyIndex, from: At, to: At) -> Option<Excuse> {
    (!goes_back(table, from, to)).then(|| lookalike(table, from, to))
}

/// The same for two records that were polled.
pub(super) fn read_back(table: &KeyIndex, from: At, to: At) -> Option<Excuse> {
    step_back(table, from, to).or_else(|| unplaced_copy(table, from, to))
}

/// Why the second of two records that were sent together need not have overtaken the first. Without sequence numbers, a record that
/// the producer gave up on may be written at any later time, and if a record was written twice, the first copy counts. If
/// acknowledgements are not durable, only reads show the order.
pub(super) fn overtaken(keep: &Keep, table: &KeyIndex, from: At, to: At) -> Option<Excuse> {
    let is_answered = from.1.is_some() || table.was_sent(from.0, Kind::Ok);
    let stands = |(slot, offset): At| {
        let places = table.first_and_last(slot).filter(|_| table.first_read(slot).is_some());
        places.is_some_and(|(first, last)| first == last && offset == Some(table.offset_at(first)))
    };
    let first = |record: At| table.first_copy(record);
    let is_in_order = first(from).zip(first(to)).is_some_and(|(from, to)| from < to);
    step_back(table, from, to)
        .or_else(|| is_in_order.then(|| lookalike(table, from, to)))
        .or_else(|| writes::late().filter(|_| !keep.is_idempotent && !is_answered))
        .or_else(|| keep.loss.filter(|_| !(stands(from) && stands(to))))
}
