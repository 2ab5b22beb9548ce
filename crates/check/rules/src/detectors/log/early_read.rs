//! # What it is
//! A poll returned a value before the send of that value was invoked; or a `read_committed` consumer received a value
//! before the commit of its transaction was invoked, or above the last stable offset.
//!
//! # How it is found
//! For each value: the completion of the first ok operation that polled it comes before the invocation of the operation
//! that sent it, in the order of the history. Values that several operations sent are left out.
//!
//! Under `read_committed`, the rule also compares with the time at which the transaction's commit was invoked
//! (`commit_at`). And for each response to `list-offsets`, it finds values that an ok operation had read before the query,
//! at or above the reported last stable offset, which never decreases. Such a case is sound if the querying client had read
//! the value itself, since a leader that was cut off may give other clients outdated offsets.
//!
//! The last stable offset also stays below every record of an open transaction. So a value that was read before the commit of a
//! successful transaction with a record at a lower offset was invoked is a case; one for each such transaction and key.

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::cold::Order;
use perjury_model::logs::scope::{Basis, Scope};
use perjury_model::logs::short_logs::former_leader;
use perjury_model::records::{KeyIndex, Premise, Sign, Slot};
use perjury_model::rows::{Field, LAST_STABLE};
use perjury_model::settings::risks::Rows;
use perjury_model::values::{Acks, IsolationLevel, KeyId, Process};
use perjury_report::catalogue::log;
use rustc_hash::FxHashMap;
use std::cell::OnceCell;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &log::EARLY_READ,
    detect,
    premises: &[Premise::OwnValues, Premise::Values],
    clock: Clock::Operations,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Exposed,
    definite: None,
};

/// Why a read came too early.
#[derive(Debug, Clone, Copy)]
enum Before {
    /// Before the send was invoked, at this row.
    Send(usize),
    /// This many nanoseconds before the commit of the operation that completed at this row was invoked.
    Commit(usize, i64),
    /// Above the last stable offset that this row reports.
    Stable(usize, i64),
    /// After this offset, whose transaction completed at this row and was still open.
    Open(usize, i64),
}

impl Before {
    fn row(self) -> usize {
        let (Before::Send(row)
        | Before::Commit(row, _)
        | Before::Stable(row, _)
        | Before::Open(row, _)) = self;
        row
    }
}

/// The rows of the read and of what comes only later. `committed` is the first read by a `read_committed` consumer.
fn reversed(
    ctx: &Context<'_>,
    key: &KeyIndex,
    slot: Slot,
    committed: Option<usize>,
) -> Option<(usize, Before)> {
    let read = key.first_read(slot).filter(|_| !ctx.was_written_again(key, slot))?;
    let sent = key.sent_at(slot)?;
    if read < sent {
        return Some((read, Before::Send(sent)));
    }
    let read = committed?;
    let writer = key.writer(slot).filter(|writer| *writer != read)?;
    let early = ctx.history.commit_at(writer)?.saturating_sub(ctx.history.time(read)?);
    (early > 0).then_some((read, Before::Commit(writer, early)))
}

/// The first reads by `read_committed` consumers.
struct Reads<'c> {
    ctx: &'c Context<'c>,
    /// Those of the records that another consumer had read before.
    later: OnceCell<FxHashMap<(KeyId, Slot), usize>>,
}

impl Reads<'_> {
    fn counts(&self, row: usize) -> bool {
        self.ctx.promises.isolation(self.ctx.history, row) == Some(IsolationLevel::ReadCommitted)
    }

    fn first(&self, id: KeyId, slot: Slot) -> Option<usize> {
        let index = &self.ctx.index;
        let find = || {
            let mut all = FxHashMap::default();
            for row in
                index.data_completions().filter(|row| self.ctx.is_ok(*row) && self.counts(*row))
            {
                index.for_each_read(row, |id, slot, _| _ = all.entry((id, slot)).or_insert(row));
            }
            all
        };
        let first = index.key(id).first_read(slot)?;
        if self.counts(first) {
            Some(first)
        } else {
            self.later.get_or_init(find).get(&(id, slot)).copied()
        }
    }
}

/// Values that were read past a record of a transaction that was still open.
fn behind_open(reads: &Reads<'_>, id: KeyId, key: &KeyIndex, tally: &mut Tally<Details>) {
    let (ctx, history) = (reads.ctx, reads.ctx.history);
    // The transaction seen so far whose commit was invoked last: the time, its row, and the place of its record.
    let mut open: Option<(i64, usize, u32)> = None;
    let mut reported = None;
    for (place, slot) in (0u32..).zip(key.picked()).filter(|(_, s)| !key.was_sent_again(*s)) {
        if let (Some((commit, writer, first)), Some(read)) = (open, reads.first(id, slot))
            && history.time(read).is_some_and(|time| time < commit)
            && reported != Some(writer)
            && reversed(ctx, key, slot, Some(read)).is_none()
            && ctx.cut(id, (key.picked_at(first), None), Some(read)).is_none()
        {
            reported = Some(writer);
            let before = Before::Open(writer, key.offset_at(first));
            tally.add(
                Case::new(read, id, &[read, writer]).about(About::Transaction(writer)),
                (id, slot, read, before),
            );
        }
        let own = key
            .writer(slot)
            .filter(|writer| ctx.is_ok(*writer))
            .and_then(|writer| Some((history.commit_at(writer)?, writer, place)));
        open = own.filter(|own| open.is_none_or(|open| open.0 < own.0)).or(open);
    }
}

/// Values that were read at or above a last stable offset that was reported afterwards; the first for each answer.
fn above_stable(reads: &Reads<'_>, tally: &mut Tally<Details>) {
    let ctx = reads.ctx;
    let mut asked: Vec<_> = ctx.ends.iter().collect();
    asked.order_by_key(|e| e.invoked);
    let mut reached: BTreeMap<KeyId, Reached> = BTreeMap::new();
    for ends in asked {
        let (Some(stable), Some(id)) = (ends.figures[LAST_STABLE], ctx.key_named(&ends.key)) else {
            continue;
        };
        let key = ctx.index.key(id);
        let reached = reached.entry(id).or_insert_with(|| {
            let read = key.slots().filter_map(|s| Some((reads.first(id, s)?, s)));
            let mut reads: Vec<(usize, Slot)> = read.collect();
            reads.sort_unstable();
            Reached { reads, next: 0, highest: None }
        });
        while let Some((row, slot)) = reached.reads.get(reached.next).filter(|r| r.0 < ends.invoked)
        {
            let place = key.first_and_last(*slot).map(|(first, _)| first);
            if place.is_some() && reached.highest.is_none_or(|(best, ..)| Some(best) < place) {
                reached.highest = place.map(|place| (place, *row, *slot));
            }
            reached.next += 1;
        }
        let Some((place, read, slot)) = reached.highest else { continue };
        if key.offset_at(place) >= stable {
            let own = ends.process.is_some()
                && ctx.history.process(read) == ends.process.map(Process::Client);
            let request = ends.request_of(LAST_STABLE).lacking(key.first_sent_at(slot));
            let deposed = (!own).then(|| ctx.perhaps_deposed(&ends.key, read, request)).flatten();
            // A log that was cut may lack the record, or the marker of a transaction before it.
            let cut = || {
                let rows = Rows { first: key.first_sent_at(slot).unwrap_or(0), last: ends.row };
                ctx.promises
                    .under(ctx.terms(&[], Scope::whole(Some(id), rows)))
                    .loss(Some(Acks::All))
            };
            tally.add(
                Case::new(ends.row, id, &[read, ends.row])
                    .about(About::Record(slot))
                    .excuse(deposed.and_then(former_leader).or_else(cut)),
                (id, slot, read, Before::Stable(ends.row, stable)),
            );
        }
    }
}

/// The reads of one topic-partition by row, how many were looked at, and the highest of these: place, row and value.
struct Reached {
    reads: Vec<(usize, Slot)>,
    next: usize,
    highest: Option<(u32, usize, Slot)>,
}

type Details = (KeyId, Slot, usize, Before);

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    let reads = Reads { ctx, later: OnceCell::new() };
    let has_commits = ctx.history.says(Field::CommitAt);
    for (id, key) in ctx.index.keys() {
        let is_suspect = has_commits || key.slots_with(Sign::Early).len() > 0;
        for slot in key.slots().take_while(|_| is_suspect) {
            if let Some((read, before)) =
                reversed(ctx, key, slot, has_commits.then(|| reads.first(id, slot)).flatten())
            {
                tally.add(
                    Case::new(read, id, &[read, before.row()]).about(About::Record(slot)),
                    (id, slot, read, before),
                );
            }
        }
        // If offsets may be reused, a lower one need not have been written earlier.
        if has_commits
            && key.is_plain()
            && ctx.promises.durable(None)
            && !ctx.may_be_cut(Some(id), usize::MAX)
        {
            behind_open(&reads, id, key, &mut tally);
        }
    }
    above_stable(&reads, &mut tally);
    tally.told(
        move |(id, slot, read, before)| {
            Description::of_record(ctx, id, slot, None).between(read, before.row())
        },
        move |(id, slot, read, before), _| sentence(ctx, (id, slot, read, before)),
    )
}

fn sentence(ctx: &Context<'_>, (id, slot, read, before): Details) -> String {
    let why = match before {
        Before::Send(sent) => format!("but {} sent it only afterwards", ctx.op(sent)),
        Before::Commit(writer, early) => {
            let after = perjury_report::words::duration(early);
            format!("but {} invoked its commit only {after} later", ctx.op(writer))
        }
        Before::Open(writer, offset) => {
            format!("but {}, which has a record at offset {offset}, was still open", ctx.op(writer))
        }
        Before::Stable(ends, stable) => {
            let asked = ctx.op(ends);
            format!("but {asked}, asked afterwards, reported a last stable offset of {stable}")
        }
    };
    format!("{} {}, {why}.", ctx.read_by(read), ctx.placed(id, slot, None))
}
