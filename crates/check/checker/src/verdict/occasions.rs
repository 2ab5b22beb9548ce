//! How often each promise could have broken in a way that the history would show. [`Promise::occasion`] has the words for each count.

use crate::report::Report;
use perjury_history::printed::Remark;
use perjury_history::{Kind, MopRef};
use perjury_model::Period;
use perjury_model::brokers::faults::Fault;
use perjury_model::records::{KeyIndex, Slot};
use perjury_model::rows::time_lookups;
use perjury_report::promise::Promise;
use perjury_rules::context::Context;
use perjury_rules::detectors::transactions::zombie_write;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn count(ctx: &Context<'_>, report: &Report, promise: Promise) -> u64 {
    let count = match promise {
        Promise::Durability => return report.ledger.as_ref().map_or(0, |all| all.fates.present),
        Promise::Order => return records_among_others(ctx),
        Promise::TieredStorage => return remote_reads(ctx),
        Promise::ValidResponses => return ctx.around.witnessed.checked_responses,
        Promise::NoDuplicates => disturbed_sends(ctx),
        Promise::AtomicTransactions => whole_transactions(ctx),
        Promise::Isolation => passed_aborts(ctx),
        Promise::Fencing => zombie_write::occasions(ctx),
        Promise::GroupOwnership => ctx.observed().ownership.handovers(),
        Promise::CommittedOffsets => used_commits(ctx),
        Promise::Compaction => last_values(ctx),
        Promise::Offsets => answers_about_offsets(ctx),
        Promise::RecoveryTime => measured_faults(ctx),
        Promise::ExactlyOnce => outputs(ctx),
        Promise::Deletion => inspected_deletions(ctx),
        Promise::ShareDelivery => shared_records(ctx),
        Promise::StableBrokers => ctx.history.broker_processes(),
        Promise::Recovery => survived_faults(ctx),
        // Only a history of raw requests has such occasions.
        Promise::CorrectAnswers => 0,
    };
    count as u64
}

/// A partition's only record cannot be out of order.
fn records_among_others(ctx: &Context<'_>) -> u64 {
    let keys = ctx.index.keys().filter(|(_, key)| key.slots().len() > 1 || key.len() > 1);
    keys.map(|(_, key)| key.totals.read).sum()
}

/// Clients do not tell of their retries, so a send counts if its outcome was unknown or a fault could have made it retry.
fn disturbed_sends(ctx: &Context<'_>) -> usize {
    let mut spans =
        Vec::from_iter(ctx.cluster.faults.tests(Period::ALWAYS).flat_map(disturbed_rows));
    spans.sort_unstable();
    // With the highest last row so far, one search tells whether a send overlaps any span.
    let mut highest = 0;
    for (_, last) in &mut spans {
        highest = highest.max(*last);
        *last = highest;
    }
    let is_disturbed = |sent: usize, ended: usize| {
        let begun = &spans[..spans.partition_point(|(first, _)| *first < ended)];
        begun.last().is_some_and(|(_, last)| sent < *last)
    };
    let counts = |key: &KeyIndex, slot: Slot| {
        let is_open = key.was_sent(slot, Kind::Info) || key.was_sent(slot, Kind::Invoke);
        let met_fault = || {
            key.sent_at(slot)
                .zip(key.writer(slot))
                .is_some_and(|(sent, ended)| is_disturbed(sent, ended))
        };
        (is_open || (!spans.is_empty() && met_fault()))
            && key.first_read(slot).is_some()
            && !key.was_sent_again(slot)
    };
    ctx.index.keys().map(|(_, key)| key.slots().filter(|slot| counts(key, *slot)).count()).sum()
}

/// The first and the last row of each span in which a fault may cost a send its response. A fault of brokers does that when it begins
/// and when it ends. In between, a send that succeeds has met a broker that works.
fn disturbed_rows(fault: &Fault) -> Vec<(usize, usize)> {
    let (first, last) = (fault.row, fault.healed_in.unwrap_or(usize::MAX));
    match fault.is_of_frames() {
        true => Vec::from_iter(fault.may_hit_sends().then_some((first, last))),
        false => vec![
            (first, fault.injected_in.unwrap_or(first)),
            (fault.released_in.unwrap_or(last), last),
        ],
    }
}

/// The completions of transactions with such an outcome.
fn transactions<'c>(
    ctx: &'c Context<'_>,
    outcome: fn(Kind) -> bool,
) -> impl Iterator<Item = usize> + 'c {
    let has_any = ctx.promises.config.transactional == Some(true);
    ctx.history.client_ops(move |op| has_any && op.writes() && ctx.promises.atomic(op), outcome)
}

fn whole_transactions(ctx: &Context<'_>) -> usize {
    let is_read_back = |row: &usize| {
        let (mut sent, mut read) = (0, 0);
        ctx.index.for_each_write(*row, |id, slot, _| {
            sent += 1;
            read += usize::from(ctx.index.key(id).first_read(slot).is_some());
        });
        read == sent && sent > 1
    };
    let ended = transactions(ctx, Kind::is_completion);
    ended.filter(|row| ctx.index.must_have_committed(*row)).filter(is_read_back).count()
}

/// Only a record that was given an offset is known to have reached the log.
fn passed_aborts(ctx: &Context<'_>) -> usize {
    let last_read = |key: &KeyIndex| {
        let mut places = (0..u32::try_from(key.len()).ok()?).rev();
        places.find(|at| key.first_read(key.picked_at(*at)).is_some()).map(|at| key.offset_at(at))
    };
    let mut ends = BTreeMap::new();
    let is_passed = |row: &usize| {
        ctx.history.mops(*row).any(|mop| match mop {
            MopRef::Send { key, offset: Some(offset), .. } => {
                Some(offset) < *ends.entry(key).or_insert_with(|| last_read(ctx.index.key(key)))
            }
            _ => false,
        })
    };
    transactions(ctx, |kind| kind == Kind::Fail).filter(is_passed).count()
}

/// Queries and starts of members that follow a confirmed commit of their group and topic-partition.
fn used_commits(ctx: &Context<'_>) -> usize {
    let observed = ctx.observed();
    let mut first = BTreeMap::new();
    for commit in &observed.accepted {
        first.entry(&commit.at).or_insert(commit.row);
    }
    let queries = observed.committed.iter().map(|answer| (&answer.at, answer.invoked));
    let starts = observed.starts.iter().filter(|start| !start.has_continued);
    let uses = queries.chain(starts.map(|start| (&start.at, start.assigned)));
    uses.filter(|(at, row)| first.get(at).is_some_and(|commit| commit < row)).count()
}

/// Nothing shows that the cleaner ran in a partition from which no record was removed.
fn last_values(ctx: &Context<'_>) -> usize {
    if ctx.promises.config.compacted != Some(true) || ctx.around.final_read.is_none() {
        return 0;
    }
    let cleaned = ctx.fates().iter().filter(|one| one.ledger.fates.removed > 0);
    let cleaned = BTreeSet::from_iter(cleaned.map(|one| one.id));
    let keys = ctx.removals().registers.iter().filter(|((id, _), _)| cleaned.contains(id));
    keys.filter(|((id, _), register)| {
        let last = register.sends.iter().rfind(|send| send.acknowledged);
        last.is_some_and(|last| !last.tombstone && ctx.sightings(*id).returned(last.slot))
    })
    .count()
}

/// An answer is judged by the records of its topic-partition.
fn answers_about_offsets(ctx: &Context<'_>) -> usize {
    let has_records = |key: &str| ctx.key_named(key).is_some_and(|id| ctx.index.key(id).len() > 0);
    let ends = ctx.ends.iter().filter(|one| one.figures.iter().any(Option::is_some));
    ends.filter(|one| has_records(&one.key)).count()
        + time_lookups(ctx.history).iter().filter(|one| has_records(one.key)).count()
}

/// The witnessed faults that were healed, and that clients had to outlast.
fn healed_faults<'c>(ctx: &'c Context<'_>) -> impl Iterator<Item = &'c Fault> {
    let first = ctx.index.data_completions().next().map(|row| ctx.began(row));
    ctx.cluster
        .faults
        .tests(Period::ALWAYS)
        .filter(move |fault| first.is_some() && fault.healed_in > first)
}

fn measured_faults(ctx: &Context<'_>) -> usize {
    let is_measured =
        |fault: &&Fault| !ctx.is_time_reversed && ctx.outages().during(fault).is_some();
    healed_faults(ctx).filter(is_measured).count()
}

fn survived_faults(ctx: &Context<'_>) -> usize {
    let recoveries = ctx.around.recoveries.iter();
    let shown = recoveries.filter(|(_, one)| !one.is_blocked && one.stalls.is_empty());
    let last = shown.map(|(row, _)| *row).max();
    healed_faults(ctx).filter(|fault| fault.healed_in < last).count()
}

fn outputs(ctx: &Context<'_>) -> usize {
    let rows = ctx.observed().derived.iter().map(|(row, _)| *row);
    rows.filter(|row| ctx.index.must_have_committed(*row) && ctx.index.read_of(*row).is_some())
        .count()
}

fn inspected_deletions(ctx: &Context<'_>) -> usize {
    let read = ctx.around.final_read.as_ref();
    let mut asked = BTreeMap::new();
    for answer in ctx.ends.iter().filter(|answer| answer.beginning.is_some()) {
        let last = asked.entry(&answer.key).or_insert(answer.invoked);
        *last = answer.invoked.max(*last);
    }
    let confirmed = ctx.deletions.iter().filter(|one| one.ended.is_some() && one.below > Some(0));
    confirmed
        .filter(|one| {
            let read = read.filter(|read| read.reached.contains_key(&one.key));
            one.ended < asked.get(&one.key).copied().max(read.map(|read| read.begin))
        })
        .count()
}

fn shared_records(ctx: &Context<'_>) -> usize {
    let printed = ctx.history.printed.remarks.iter().filter_map(|(_, remark)| match remark {
        Remark::SharePoll(poll) => Some(poll.offsets.iter().map(|offset| (&poll.key, offset))),
        _ => None,
    });
    let recorded = ctx.history.deliveries.partitions.values().map(|one| one.records.len());
    recorded.sum::<usize>() + BTreeSet::from_iter(printed.flatten()).len()
}

/// The offsets that retention had deleted by the end of the final read do not count.
fn remote_reads(ctx: &Context<'_>) -> u64 {
    let Some(read) = &ctx.around.final_read else { return 0 };
    let passed = ctx.around.remote.offsets.iter().filter_map(|(key, offsets)| {
        let (start, end) = (*read.beginnings.get(key)?, *read.reached.get(key)?);
        u64::try_from(offsets.end.min(end).checked_sub(offsets.start.max(start))?).ok()
    });
    passed.fold(0, u64::saturating_add)
}
