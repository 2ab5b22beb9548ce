//! Causes of a transaction that showed more or fewer records than it committed. A proof reaches that transaction alone.
//!
//! A replaced producer that still writes was not fenced. A last stable offset that does not advance lacks a marker. Records read
//! before their transaction ended show a last stable offset that is too high. Unless a late request ended the transaction, its markers
//! differed between partitions, or consumers were not informed of aborts. A missing marker looks like either, since the producer's next
//! marker takes its place. So the next transaction must have ended the same way as this one, or most aborted records must have been read.

use super::chain::{self, did};
use super::provers::Fit;
use super::transactions::{LATE_END, delivery, inits, late_end_of, of_producer, unanswered_end};
use super::{Proof, record_of};
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::reach::{Damage, Reach};
use crate::finding::{Link, Step};
use crate::names::{self, cause};
use crate::observations::{Op, locked, says_transaction_ended};
use crate::report::Example;
use crate::rules::Rule;
use perjury_history::{KeyId, Kind, Process};

/// The transaction that a case is about, as far as one topic-partition shows it.
struct Transaction {
    row: usize,
    key: KeyId,
    /// Whether it took effect too early or wrongly, or failed to.
    damage: Damage,
}

impl Transaction {
    fn of(ctx: &Context<'_>, rule: &Rule, example: &Example) -> Option<Transaction> {
        let key = ctx.key_named(example.key.as_deref()?)?;
        let is_transaction = |row: &usize| {
            ctx.index.is_data_completion(*row) && ctx.promises.atomic(ctx.history.f(*row))
        };
        let mut rows = example.ops.iter().filter_map(|op| usize::try_from(*op).ok());
        let writer = || ctx.index.key(key).writer(record_of(ctx, example)?.1);
        let (row, damage) = match rule.entry.name {
            // The record that was read may only follow those of the open transaction.
            names::EARLY_READ | names::OFFSET_REGRESSION => {
                (rows.next_back().filter(is_transaction).or_else(writer), Damage::Exposed)
            }
            names::EXACTLY_ONCE_VIOLATION => {
                (rows.find(|row| ctx.history.kind(*row) == Kind::Fail), Damage::Exposed)
            }
            _ => (writer(), rule.damage),
        };
        Some(Transaction { row: row.filter(is_transaction)?, key, damage })
    }

    fn reach(&self, ctx: &Context<'_>) -> Vec<Reach> {
        vec![Reach::transaction(ctx, self.damage, self.row)]
    }

    /// What was read of an aborted transaction while it was open is missing afterwards.
    fn reach_while_open(&self, ctx: &Context<'_>) -> Vec<Reach> {
        let gone =
            (!ctx.is_ok(self.row)).then(|| Reach::transaction(ctx, Damage::Missing, self.row));
        self.reach(ctx).into_iter().chain(gone).collect()
    }

    /// Whether each of its records here was received, in the order of sending.
    fn received(&self, ctx: &Context<'_>) -> Vec<bool> {
        written(ctx, self.key, self.row)
            .into_iter()
            .map(|(slot, _)| ctx.index.key(self.key).was_polled(slot))
            .collect()
    }

    /// The next transaction of its producer in this topic-partition.
    fn next(&self, ctx: &Context<'_>) -> Option<usize> {
        of_producer(ctx, self.row, self.row + 1..ctx.history.len())
            .find(|row| !written(ctx, self.key, *row).is_empty())
    }

    /// Whether its producer never ended it, so that nothing could be refused, and its successor should have had it aborted.
    fn is_abandoned(&self, ctx: &Context<'_>) -> bool {
        inits(ctx, self.row).iter().any(|init| init.invoked > self.row)
            && of_producer(ctx, self.row, self.row + 1..ctx.history.len()).next().is_none()
    }

    /// Whether nobody received any of its records here, although no leader lacked them.
    fn is_hidden(&self, ctx: &Context<'_>) -> Option<bool> {
        let (slot, offset) = *written(ctx, self.key, self.row).first()?;
        let (replicas, offset) = (ctx.around.nodes.of(&ctx.key(self.key))?, offset?);
        let began = ctx.history.time(ctx.invoked(self.row)?)?;
        Some(
            (replicas.term_of(offset, began) == replicas.term_of(offset, i64::MAX)
                || ctx.is_stored(self.key, slot))
                && !self.received(ctx).contains(&true),
        )
    }

    /// Whether nobody received any record at its offsets here. After a failover that lost it, others would usually be there.
    fn leaves_gaps(&self, ctx: &Context<'_>) -> bool {
        let table = ctx.index.key(self.key);
        let is_gap = |offset: i64| {
            super::slots(ctx, self.key, offset, None)
                .into_iter()
                .all(|slot| !table.was_polled(slot))
        };
        written(ctx, self.key, self.row).into_iter().all(|(_, offset)| offset.is_some_and(is_gap))
    }

    /// Whether only a marker of its own can hide it: the next transaction of its producer here was committed and read, or there was none.
    fn has_own_marker(&self, ctx: &Context<'_>) -> bool {
        match self.next(ctx) {
            Some(row) => {
                ctx.is_ok(row) && Transaction { row, ..*self }.received(ctx).contains(&true)
            }
            // The producer of a process that ended continues in another one.
            None => !(self.row + 1..ctx.history.len()).any(|row| {
                ctx.history.process(row) == ctx.history.process(self.row)
                    && ctx.history.kind(row) == Kind::Info
            }),
        }
    }

    /// Whether one marker in its midst explains what was received. A marker decides all that was written before it, so the records that
    /// it decided wrongly come first.
    fn is_split(&self, ctx: &Context<'_>) -> bool {
        let (mut received, is_commit) = (self.received(ctx), self.damage == Damage::Exposed);
        received.dedup();
        ctx.is_removing
            || !((received.len() > 2 && !is_commit) || received.first() == Some(&!is_commit))
    }

    /// Whether its producer's own unanswered EndTxn may have ended it.
    fn may_be_ended_late(&self, ctx: &Context<'_>) -> bool {
        unanswered_end(ctx, self.row, self.damage == Damage::Exposed).is_some()
            && self.is_split(ctx)
    }

    /// The event which shows that a late EndTxn ended it: the delivery of one, a commit without an answer, or the coordinator's
    /// word that it had ended.
    fn late_end(&self, ctx: &Context<'_>) -> Option<Link> {
        let is_commit = self.is_split(ctx).then_some(self.damage == Damage::Exposed)?;
        if let Some(fault) = late_end_of(ctx, self.row, is_commit) {
            return delivery(ctx, fault, "EndTxn");
        }
        // A torn commit hides records as a late abort does, but nothing else commits one aborted transaction among many.
        if let Some(row) = unanswered_end(ctx, self.row, true).filter(|_| is_commit) {
            let done = "got no answer to its request to commit, and sent it again".to_owned();
            return Some(did(ctx, Step::Acknowledged, row, None, done));
        }
        // A client need not report that its abort was refused. Then its next transaction is.
        let next = of_producer(ctx, self.row, self.row + 1..ctx.history.len())
            .take(usize::from(!ctx.is_ok(self.row)));
        let refused = [self.row]
            .into_iter()
            .chain(next)
            .find(|row| ctx.history.error(*row).is_some_and(says_transaction_ended))?;
        let done = "was refused, because its transaction had already been ended".to_owned();
        (!shares_id(ctx, refused)).then(|| did(ctx, Step::Acknowledged, refused, None, done))
    }
}

fn written(ctx: &Context<'_>, key: KeyId, row: usize) -> Vec<(Slot, Option<i64>)> {
    let mut all = Vec::new();
    ctx.index
        .for_each_write(row, |to, slot, offset| all.extend((to == key).then_some((slot, offset))));
    all
}

/// Proves why the example shows more or less of a transaction than was committed.
pub(super) fn prove(ctx: &Context<'_>, rule: &Rule, example: &Example) -> Option<Proof> {
    let (name, key, own) =
        (rule.entry.name, example.key.clone()?, Transaction::of(ctx, rule, example)?);
    let time = example.ops.first().and_then(|op| ctx.history.time(usize::try_from(*op).ok()?));
    let term = ctx.around.nodes.of(&key).and_then(|replicas| replicas.term_at(time?));
    let leader = term.map_or_else(|| "A leader".to_owned(), |term| format!("Broker {}", term.node));
    let mut chain = chain::of_case(ctx, example);
    if name == names::TORN_TRANSACTION {
        chain.extend(passed(ctx, example));
    }
    // A late abort, too, lets consumers read on while the producer takes its transaction for open.
    let is_of_time = matches!(name, names::EARLY_READ | names::OFFSET_REGRESSION);
    let late = own.late_end(ctx).or_else(|| {
        is_of_time.then(|| Transaction { damage: Damage::Missing, ..own }.late_end(ctx))?
    });
    let is_delivered = late.as_ref().is_some_and(|link| link.step == Step::Fault);
    // Where aborted records are served for good, a read proves neither a commit nor an open transaction.
    let is_served =
        || *locked(&ctx.serves_aborted).entry(own.key).or_insert_with(|| are_served(ctx, own.key));
    let (cause, why, reach) = if name == names::G1A && !is_delivered && is_served() {
        let why = format!(
            "{leader} did not tell read_committed consumers of {key} which transactions had been aborted."
        );
        (cause::ABORTED_RECORDS_SERVED, why, own.reach(ctx))
    } else if let Some(link) = late {
        chain.push(link);
        (cause::LATE_END_OF_TRANSACTION, LATE_END.to_owned(), own.reach(ctx))
    } else if matches!(name, names::EARLY_READ | names::PRECOMMITTED_READ) {
        let why = format!(
            "{leader} gave read_committed consumers records of {key} while their transactions were open."
        );
        (cause::OPEN_TRANSACTION_SERVED, why, own.reach_while_open(ctx))
    } else if name == names::TORN_TRANSACTION
        && own.is_hidden(ctx)?
        && own.has_own_marker(ctx)
        && !own.may_be_ended_late(ctx)
    {
        let why = format!(
            "A transaction was committed on some partitions but aborted on {key}: consumers received only a part of it."
        );
        (cause::MARKERS_DIFFER, why, own.reach(ctx))
    } else {
        return None;
    };
    Some(Proof::new(cause, why, key, chain).reaching(reach))
}

pub(super) fn fits(ctx: &Context<'_>, rule: &Rule, example: &Example) -> Option<Vec<Fit>> {
    let own = Transaction::of(ctx, rule, example)?;
    let is_hidden =
        own.damage == Damage::Missing && (own.is_hidden(ctx) == Some(true) || own.leaves_gaps(ctx));
    let is_aborted = own.damage == Damage::Exposed && !ctx.is_ok(own.row);
    let stayed = written(ctx, own.key, own.row)
        .iter()
        .any(|(slot, _)| ctx.sightings(own.key).returned(*slot));
    let was_read_open = |(slot, _): &(Slot, _)| {
        ctx.index.key(own.key).first_read(*slot).is_some_and(|read| read < own.row)
    };
    let is_early = (is_aborted && written(ctx, own.key, own.row).iter().any(was_read_open))
        || matches!(
            rule.entry.name,
            names::EARLY_READ | names::PRECOMMITTED_READ | names::OFFSET_REGRESSION
        );
    let has_delays = ctx.around.faults.iter().any(|fault| fault.delayed(ctx.history, "EndTxn"));
    let is_abandoned = is_aborted && own.is_abandoned(ctx);
    let marks = [
        // Where Perjury delayed nothing, a late commit that nobody refused shows only as such records that stay.
        (
            cause::LATE_END_OF_TRANSACTION,
            ((is_early || is_abandoned) && stayed && !has_delays)
                || own.may_be_ended_late(ctx)
                || (is_early && unanswered_end(ctx, own.row, false).is_some()),
        ),
        (cause::ABORTED_RECORDS_SERVED, is_aborted && stayed),
        (cause::OLD_PRODUCER_ACCEPTED, is_abandoned || shares_id(ctx, own.row)),
        (cause::MARKERS_DIFFER, is_hidden),
        (
            cause::MARKER_MISSING,
            (is_hidden && (own.next(ctx).is_none() || !own.has_own_marker(ctx)))
                || (is_aborted && own.next(ctx).is_none_or(|next| ctx.is_ok(next))),
        ),
    ];
    let mut all = Vec::from_iter(
        marks
            .into_iter()
            .filter(|(_, holds)| *holds)
            .map(|(cause, _)| Fit { cause, reach: own.reach(ctx) }),
    );
    if own.damage == Damage::Exposed && !(is_aborted && stayed) {
        all.push(Fit { cause: cause::OPEN_TRANSACTION_SERVED, reach: own.reach_while_open(ctx) });
    }
    Some(all)
}

/// Two producers that both count as one send the same sequence numbers.
pub(super) fn fits_unfenced(ctx: &Context<'_>, example: &Example) -> Option<Fit> {
    let (key, slot) = record_of(ctx, example)?;
    let row = ctx.index.key(key).writer(slot).filter(|row| shares_id(ctx, *row))?;
    Some(Fit {
        cause: cause::OLD_PRODUCER_ACCEPTED,
        reach: vec![Reach::transaction(ctx, Damage::Misplaced, row)],
    })
}

/// The write of a producer that was replaced is its own proof.
pub(super) fn not_fenced(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let why = "A producer kept writing after another one had taken over its transactional id: it was not fenced.";
    let row = usize::try_from(*example.ops.get(1)?).ok()?;
    let proof = Proof::new(
        cause::OLD_PRODUCER_ACCEPTED,
        why.to_owned(),
        example.key.clone().unwrap_or_default(),
        chain::of_case(ctx, example),
    );
    Some(proof.reaching(Damage::ALL.map(|damage| Reach::transaction(ctx, damage, row))))
}

/// So is a transaction that stays open in a topic-partition.
pub(super) fn missing(ctx: &Context<'_>, example: &Example) -> Option<Proof> {
    let key = example.key.clone()?;
    let why = format!(
        "A transaction ended, but {key} never got its marker: there it stays open, and holds back read_committed consumers, until \
         another transaction of its producer ends."
    );
    Some(Proof::new(cause::MARKER_MISSING, why, key, chain::of_case(ctx, example)))
}

/// The consumer that read past the example's record.
fn passed(ctx: &Context<'_>, example: &Example) -> Option<Link> {
    let (name, offset) = (example.key.as_deref()?, example.offset?);
    let (row, next) = super::read_after(ctx, ctx.key_named(name)?, offset)?;
    let done = format!("read on to offset {next} of {name}, and never received offset {offset}");
    Some(did(ctx, Step::Read, row, None, done))
}

/// Whether consumers received most of the aborted records in a topic-partition.
fn are_served(ctx: &Context<'_>, key: KeyId) -> bool {
    // What is served only while its transaction is open does not reach the final read.
    let is_served = |slot| match ctx.around.final_read {
        Some(_) => ctx.sightings(key).returned(slot),
        None => ctx.index.key(key).was_polled(slot),
    };
    let (mut served, mut hidden) = (0u64, 0u64);
    for row in ctx.index.data_completions().filter(|row| ctx.history.kind(*row) == Kind::Fail) {
        let records = written(ctx, key, row);
        let own = Transaction { row, key, damage: Damage::Exposed };
        // A late request may have committed it, or the successor of a producer that was not fenced.
        if records.is_empty() || own.late_end(ctx).is_some() || own.is_abandoned(ctx) {
            continue;
        }
        for (slot, offset) in records {
            served += u64::from(is_served(slot));
            hidden += u64::from(!is_served(slot) && offset.is_some());
        }
    }
    served > hidden
}

/// Whether another producer, which had taken the same transactional id by then, went on after this operation began.
fn shares_id(ctx: &Context<'_>, row: usize) -> bool {
    let others = inits(ctx, row)
        .iter()
        .filter(|init| init.invoked < row)
        .map(|init| Some(Process::Client(init.process)));
    let others = Vec::from_iter(others.filter(|other| *other != ctx.history.process(row)));
    let goes_on =
        |later| ctx.history.op(later) == Op::Txn && others.contains(&ctx.history.process(later));
    !others.is_empty() && (ctx.invoked(row).unwrap_or(row)..ctx.history.len()).any(goes_on)
}
