//! # What it is
//! An ok poll returned a value whose send failed: an aborted read.
//!
//! # How it is found
//! Every record that an ok operation polled and that a failed operation had sent. One case for each such record of each
//! operation. The specification decides whether that consumer may receive a record of that send (see `perjury_model::excuses`).
//!
//! The record has to be the failed send's: no other operation sent the value, or each of them is known to be at another offset, or the value
//! is at more offsets than they can explain. A tombstone is a case only at the offset that a failed operation got for it.

use crate::case::{About, Case, Cases, Damage, Description, Tally, Unit, digest};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::{Excuse, Lookalike};
use perjury_model::excuses::writes::{Writer, failed_read};
use perjury_model::executions::traces::outcome;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{Premise, Sign, Slot};
use perjury_model::values::{Claim, KeyId, Kind, MopRef};
use perjury_report::catalogue::transactions;
use perjury_spec::trace::Outcome;
use rustc_hash::FxHashMap;

pub(crate) const RULE: Rule = Rule {
    entry: &transactions::G1A,
    detect,
    premises: &[Premise::OwnValues, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::Specification,
    damage: Damage::Exposed,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::Keeps(Claim::AllSeeks),
        Definite::OwnValue,
    ]),
};

const AGAIN: &str =
    "Another operation sent the value as well, and what was read may be its record.";

/// The outcomes of the sends of one value.
#[derive(Debug, Default)]
struct Sends {
    /// The first one that failed.
    failed: Option<usize>,
    /// Those that failed, by the offsets that they got.
    failed_at: FxHashMap<i64, usize>,
    /// The offsets of the others.
    others: Vec<i64>,
    /// How many of the others may be at any offset.
    anywhere: usize,
    /// Whether one of the others may have left copies, for lack of idempotence.
    may_be_copied: bool,
    /// Whether an operation that failed as a whole had this record acknowledged.
    is_answered: bool,
}

/// Whether of the records that an operation sent together some were acknowledged and others not, and each is independent.
fn is_divided(ctx: &Context<'_>, row: usize) -> bool {
    let has = |answered: bool| {
        let is_such = |mop| matches!(mop, MopRef::Send { done, .. } if done == answered);
        ctx.history.mops(row).any(is_such)
    };
    !ctx.promises.atomic(ctx.history.op(row)) && has(true) && has(false)
}

/// The sends of all values that were read although a send of theirs had failed.
fn sends(ctx: &Context<'_>) -> FxHashMap<(KeyId, Slot), Sends> {
    let keys = ctx.index.keys();
    let refused = keys.flat_map(|(id, key)| key.slots_with(Sign::Refused).map(move |s| (id, s)));
    let mut all: FxHashMap<_, _> = refused.map(|record| (record, Sends::default())).collect();
    if all.is_empty() {
        return all;
    }
    let mops = |row| ctx.history.mops(row).map(move |mop| (row, mop));
    for (row, mop) in ctx.history.open_rows().flat_map(mops) {
        let MopRef::Send { key, value, offset, .. } = mop else { continue };
        let slot = ctx.index.key(key).slot_of_record(offset, value);
        if let Some(sends) = slot.and_then(|slot| all.get_mut(&(key, slot))) {
            sends.anywhere += 1;
            sends.may_be_copied |= !ctx.promises.writes_once(ctx.history, row);
        }
    }
    for row in ctx.index.data_completions() {
        let is_failed = ctx.history.kind(row) == Kind::Fail;
        if is_failed && is_divided(ctx, row) {
            for mop in ctx.history.mops(row) {
                let MopRef::Send { key, value, offset, done: true } = mop else { continue };
                let slot = ctx.index.key(key).slot_of_record(offset, value);
                if let Some(sends) = slot.and_then(|slot| all.get_mut(&(key, slot))) {
                    sends.is_answered = true;
                }
            }
        }
        ctx.index.for_each_write(row, |id, slot, offset| {
            let Some(sends) = all.get_mut(&(id, slot)) else { return };
            let is_open = is_failed
                && ctx.index.key(id).was_sent_again(slot)
                && outcome(ctx, row) == Outcome::Unknown;
            sends.anywhere += usize::from(is_open && offset.is_none());
            sends.may_be_copied |=
                (!is_failed || is_open) && !ctx.promises.writes_once(ctx.history, row);
            match offset {
                _ if is_failed => {
                    sends.failed.get_or_insert(row);
                    sends.failed_at.extend(offset.map(|offset| (offset, row)));
                }
                Some(offset) => sends.others.push(offset),
                None => sends.anywhere += 1,
            }
        });
    }
    all
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    of_sends(ctx).and(super::hidden_reads::of_aborted(ctx))
}

fn of_sends<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let sends = sends(ctx);
    if sends.is_empty() {
        return Cases::default();
    }
    // A read_uncommitted consumer has a case for every aborted record, and they are all alike.
    let mut decided = FxHashMap::default();
    for i in ctx.index.data_completions().filter(|i| ctx.is_ok(*i)) {
        let level = ctx.promises.isolation(ctx.history, i);
        ctx.index.for_each_read(i, |id, slot, offset| {
            let Some(of) = sends.get(&(id, slot)) else { return };
            let key = ctx.index.key(id);
            let own = offset.and_then(|offset| of.failed_at.get(&offset)).copied();
            if key.is_tombstone(slot) && own.is_none() {
                return;
            }
            let failed = own.or(of.failed);
            let is_others = || {
                // Consumers with read_uncommitted show the records of aborted transactions too.
                let aborted = if own.is_none() { of.failed_at.len() } else { 0 };
                (of.anywhere > 0
                    && key.places(slot).len() <= of.anywhere + of.others.len() + aborted)
                    || (of.may_be_copied
                        && (own.is_none() || ctx.may_lose || ctx.may_be_cut(Some(id), i)))
                    || key.was_sent_unplaced(slot)
                    || offset.is_none_or(|offset| of.others.contains(&offset))
            };
            let writer = Writer {
                outcome: failed.map_or(Outcome::Fail, |row| outcome(ctx, row)),
                is_transaction: !of.is_answered
                    && failed.is_some_and(|row| ctx.promises.atomic(ctx.history.op(row))),
                is_answered: of.is_answered,
            };
            let excuse =
                match *decided.entry((writer, level)).or_insert_with(|| failed_read(writer, level))
                {
                    Some(legal) if legal.need.is_none() => Some(legal),
                    _ if offset.is_some_and(|offset| key.is_older(offset)) => {
                        Some(Lookalike::Older.into())
                    }
                    _ if key.was_sent_again(slot) && is_others() => {
                        Some(Excuse::unspecified(AGAIN, Event::Clients))
                    }
                    open => open,
                };
            let harms = failed.filter(|_| writer.is_transaction).and_then(|row| {
                let number = i64::try_from(row).ok()?;
                Some([
                    (Unit::AbortedRecord, digest((id, slot, offset))),
                    (Unit::AbortedTransaction, number),
                ])
            });
            tally.add(
                Case::new(i, id, &[failed.unwrap_or(i), i])
                    .offset(offset)
                    .about(About::Record(slot))
                    .harming(harms.as_slice().as_flattened())
                    .excuse(excuse),
                (i, id, slot, offset, failed),
            );
        });
    }
    tally.told(move |case| describe(ctx, case), move |case, around| sentence(ctx, case, around))
}

/// The reader, what it read where, and the send that failed.
type Details = (usize, KeyId, Slot, Option<i64>, Option<usize>);

fn describe(ctx: &Context<'_>, (reader, id, slot, offset, writer): Details) -> Description {
    Description::of_record(ctx, id, slot, offset).send(writer).breach(reader).fault_at(ctx, reader)
}

fn sentence(
    ctx: &Context<'_>,
    (reader, id, slot, offset, writer): Details,
    around: &str,
) -> String {
    let failed = match writer {
        Some(row) => {
            let error = ctx.history.error(row).map(|e| format!(" ({})", e.code));
            let is_atomic = ctx.promises.atomic(ctx.history.op(row));
            let how = if is_atomic { "did not commit" } else { "failed" };
            format!("{}, which wrote it, {how}{}", ctx.op(row), error.unwrap_or_default())
        }
        None => "its send had failed".into(),
    };
    format!("{} {}{around}, although {failed}.", ctx.read_by(reader), ctx.placed(id, slot, offset),)
}
