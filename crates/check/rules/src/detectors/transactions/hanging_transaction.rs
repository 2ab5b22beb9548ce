//! # What it is
//! The last stable offset of a topic-partition stayed below the high watermark for longer than any transaction may stay open.
//!
//! # How it is found
//! Uses the responses to `list-offsets` that report both offsets. The last stable offset is the offset of the first open
//! transaction, so as long as it does not move, it belongs to one transaction. A case is a last stable offset that stayed the same,
//! below the high watermark, from the end of one query to the start of another for longer than the transaction timeout plus 20 s,
//! since the coordinator looks for old transactions every 10 s. The timeout is the plan's `transaction_timeout_ms` or the setting,
//! otherwise 60 s. At most one case for each last stable offset. If the timeout is unknown, a case is sound only beyond the longest
//! that brokers allow by default. A fault may keep the coordinator from ending a transaction: in histories of other recorders, whose
//! faults may last for any time, the wait starts again after it.
//!
//! A transaction may also hang in the log of a group's coordinator. A case is a committed offset that was refused as unstable for as long,
//! after the last commit of it had ended.
//!
//! In a dump, a case is a transaction without a marker after which the timestamps of other producers' batches advanced by as much.

use crate::case::{Case, Cases, Damage, Description, Particulars, Tally, Unit, digest};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::Period;
use perjury_model::cold::Order;
use perjury_model::consumers::observed::Committed;
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::{Excuse, Need};
use perjury_model::logs::scope::{Basis, Scope};
use perjury_model::rows::{Dump, Ends, HIGH_WATERMARK, LAST_STABLE, Recorder};
use perjury_model::settings::risks::Rows;
use perjury_model::values::Claim;
use perjury_model::values::printed::Batch;
use perjury_report::catalogue::transactions;
use perjury_report::words::duration;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const RULE: Rule = Rule {
    entry: &transactions::HANGING_TRANSACTION,
    detect,
    premises: &[],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const GRACE_MS: u64 = 20_000;
const TIMEOUT_MS: u64 = 60_000;
/// Kafka's default of `transaction.max.timeout.ms`.
const TIMEOUT_MAX_MS: u64 = 900_000;

const UNSAID: &str = "The history does not say how long a transaction may stay open: the default is 60 s, and brokers allow up to 15 min \
                      (Kafka producer configuration, transaction.timeout.ms; Kafka broker configuration, transaction.max.timeout.ms).";

const FAULT: &str = "A fault was in progress: a coordinator that is down or cut off cannot write the markers that end a \
                     transaction (KIP-98).";

/// How long a last stable offset may stay the same with this timeout, in nanoseconds.
fn limit(timeout_ms: u64) -> i64 {
    let ms = timeout_ms.saturating_add(GRACE_MS);
    i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000)
}

const OWN_TIMES: &str = "Applications may give their records any timestamps (Kafka topic configuration, message.timestamp.type).";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    in_answers(ctx).and(in_groups(ctx)).and(in_dumps(ctx))
}

type Dumped<'a> = &'a (usize, Batch);

/// The first batch of each transaction that has no marker, the newest batch of another producer, and the nanoseconds between them.
fn unended(dump: &Dump) -> Vec<(Dumped<'_>, Dumped<'_>, i64)> {
    let producer = |(_, batch): Dumped<'_>| batch.producer.map(|(id, _)| id);
    // The marker may be in what a dump leaves out.
    let whole = dump
        .array_windows()
        .rposition(|[before, next]| !next.1.follows(&before.1))
        .map_or(0, |at| at + 1);
    let (mut open, mut now) = (BTreeMap::new(), None);
    for own @ (_, batch) in &dump[whole..] {
        now = now.max(batch.timestamp);
        if batch.control {
            open.remove(&producer(own));
        } else if batch.transactional && batch.count > 0 {
            open.entry(producer(own)).or_insert((own, now));
        }
    }
    let time = |(_, batch): &Dumped<'_>| batch.timestamp;
    let newest = dump[whole..].iter().max_by_key(time);
    let second = dump[whole..]
        .iter()
        .filter(|one| Some(producer(one)) != newest.map(producer))
        .max_by_key(time);
    let aged = open.into_iter().filter_map(|(own, (first, began))| {
        let last = newest.into_iter().chain(second).find(|other| producer(other) != own)?;
        Some((first, last, last.1.timestamp?.saturating_sub(began?).saturating_mul(1_000_000)))
    });
    aged.collect()
}

fn in_dumps<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (mut tally, mut counted) = (Tally::new(), BTreeSet::new());
    let declared = ctx.promises.budgets.transaction_ms;
    let mut all: Vec<_> = ctx.history.printed.dumps.iter().flat_map(unended).collect();
    all.order_by_key(|(.., stood)| std::cmp::Reverse(*stood));
    for case @ ((row, first), _, stood) in all {
        if stood > limit(declared.unwrap_or(TIMEOUT_MS))
            && counted.insert((&first.key, first.first))
        {
            let is_open = declared.is_none() && stood <= limit(TIMEOUT_MAX_MS);
            let excuse = ctx
                .history
                .lacks(Claim::OneClock)
                .then(|| Excuse::unless(Claim::OneClock, OWN_TIMES));
            let excuse = excuse
                .or_else(|| is_open.then(|| Excuse::unless(Need::TransactionTimeout, UNSAID)));
            tally.add(
                Case::new(*row, ctx.key_named(&first.key), &[*row])
                    .offset(Some(first.first))
                    .excuse(excuse),
                case,
            );
        }
    }
    tally.told(
        move |((from, first), (to, _), _)| {
            Description::of_partition(&first.key, Some(first.first)).between(*from, *to)
        },
        move |((_, first), (_, last), stood), _| {
            format!(
                "In {}, the transaction that producer id {} began at offset {} of {} has no marker, although the batch at offset {} is {} younger.",
                first.file,
                first.producer.unwrap_or_default().0,
                first.first,
                first.key,
                last.first,
                duration(stood)
            )
        },
    )
}

/// A coordinator ends only the transactions in its log, and a fault before this row may have taken the end of that log.
fn forgotten_by_coordinator(ctx: &Context<'_>, row: usize) -> Option<Excuse> {
    let terms = ctx.terms(&[], Scope::whole(None, Rows { first: 0, last: row }));
    ctx.promises.under(terms).lost_storage()
}

/// The failover that may have kept a transaction open for longer than `limit` between two rows. One at the beginning explains nothing if
/// it stayed open for as long again afterwards. Perjury's own runs wait for the cluster to recover instead.
fn hindrance(ctx: &Context<'_>, key: &str, rows: [usize; 2], limit: i64) -> Option<Excuse> {
    if ctx.history.recorder == Recorder::Perjury {
        return None;
    }
    let during =
        |from: i64| ctx.cluster.any_failover(key, Period { from, to: from.saturating_add(limit) });
    let failover = during(ctx.history.time(rows[0])?)?;
    during(ctx.history.time(rows[1])?.saturating_sub(limit))?;
    Some(Excuse::unspecified(FAULT, Event::Failover(failover)))
}

fn in_answers<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut since: BTreeMap<&str, (&Ends, bool)> = BTreeMap::new();
    let mut tally = Tally::new();
    let declared = ctx.promises.budgets.transaction_ms;
    let limit = limit(declared.unwrap_or(TIMEOUT_MS));
    for ends in &ctx.ends {
        let stable = ends.figures[LAST_STABLE];
        let open = stable.is_some() && stable < ends.figures[HIGH_WATERMARK];
        let before = since.get(ends.key.as_str()).filter(|(e, _)| e.figures[LAST_STABLE] == stable);
        match (open, before.copied()) {
            (false, _) => drop(since.remove(ends.key.as_str())),
            (true, None) => drop(since.insert(&ends.key, (ends, false))),
            (true, Some((first, is_reported))) => {
                let times = (ctx.history.time(first.row), ctx.history.time(ends.invoked));
                let (Some(from), Some(to)) = times else { continue };
                let stood = to.saturating_sub(from);
                if stood > limit && !is_reported {
                    let rows = [first.row, ends.invoked];
                    let hindrance =
                        hindrance(ctx, &ends.key, rows, declared.map_or(stood, self::limit));
                    since.insert(
                        &ends.key,
                        if hindrance.is_some() { (ends, false) } else { (first, true) },
                    );
                    let is_open = declared.is_none() && stood <= self::limit(TIMEOUT_MAX_MS);
                    let excuse =
                        hindrance.or_else(|| forgotten_by_coordinator(ctx, first.row)).or_else(
                            || is_open.then(|| Excuse::unless(Need::TransactionTimeout, UNSAID)),
                        );
                    tally.add(
                        Case::new(ends.row, ctx.key_named(&ends.key), &[first.row, ends.row])
                            .excuse(excuse),
                        (first, ends, stood),
                    );
                }
            }
        }
    }
    tally.told(
        move |(first, last, _)| {
            Description::of_partition(&last.key, last.figures[LAST_STABLE])
                .between(first.row, last.row)
        },
        move |(first, last, stood), _| {
            let offset = last.figures[LAST_STABLE];
            format!(
                "The last stable offset of {} stayed at {} for {}, from {} to {}, while the high watermark was at {}. The transaction that \
                 begins at the last stable offset was open all that time.",
                last.key,
                offset.unwrap_or_default(),
                duration(stood),
                ctx.op(first.row),
                ctx.op(last.row),
                last.figures[HIGH_WATERMARK].unwrap_or_default(),
            )
        },
    )
}

const OTHERS: &str = "Producers that the history does not show may have kept committing this offset in new transactions (KIP-447).";

fn in_groups<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (observed, declared) = (ctx.observed(), ctx.promises.budgets.transaction_ms);
    let mut refusals = BTreeMap::<_, Vec<&Committed>>::new();
    observed.unstable.iter().for_each(|one| refusals.entry(&one.at).or_default().push(one));
    let answered = BTreeMap::from_iter(observed.committed.iter().map(|one| (&one.at, one.row)));
    let mut tally = Tally::new();
    for (at, all) in refusals {
        let commits = observed.commits.get(at).into_iter().flat_map(|commits| commits.iter());
        let ends = commits.map(|commit| ctx.history.pair(commit.invoked).unwrap_or(usize::MAX));
        let quiet = ends.chain(answered.get(at).copied()).max();
        let first = all.iter().copied().find(|one| Some(one.invoked) > quiet);
        let (Some(first), Some(&last)) = (first, all.last()) else { continue };
        let times = ctx.history.time(first.row).zip(ctx.history.time(last.invoked));
        let stood = times.map_or(0, |(from, to)| to.saturating_sub(from));
        if stood <= limit(declared.unwrap_or(TIMEOUT_MS)) {
            continue;
        }
        let excuse = if let Some(hindrance) =
            hindrance(ctx, &at.1, [first.row, last.invoked], declared.map_or(stood, limit))
        {
            Some(hindrance)
        } else if declared.is_none() && stood <= limit(TIMEOUT_MAX_MS) {
            Some(Excuse::unless(Need::TransactionTimeout, UNSAID))
        } else {
            ctx.history
                .lacks(Claim::AllProducers)
                .then(|| Excuse::unless(Claim::AllProducers, OTHERS))
        };
        tally.add(
            Case::new(last.row, ctx.key_named(&at.1), &[first.row, last.row])
                .harming(&[(Unit::StuckGroup, digest(&at.0))])
                .excuse(Excuse::either(excuse, || forgotten_by_coordinator(ctx, first.row))),
            (first, last, stood),
        );
    }
    tally.told(
        move |(first, last, _)| {
            Description::of_partition(&last.at.1, None)
                .between(first.row, last.row)
                .with(Particulars::StuckGroup(last.at.0.clone()))
        },
        move |(first, last, stood), _| {
            let (group, key) = &last.at;
            format!(
                "Group {group} could not fetch its offset of {key} for {}, from {} to {}: a transaction that commits it was open all that time.",
                duration(stood),
                ctx.op(first.row),
                ctx.op(last.row),
            )
        },
    )
}
