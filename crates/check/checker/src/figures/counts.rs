//! Counts of outcomes, errors, values by key, and unread values over time.

use crate::ledger::{Fates, Ledger, PartitionLedger};
use crate::report::{Counts, KeyCounts, Outcomes, UnseenPoint};
use crate::words::natural;
use perjury_history::{Kind, MopRef};
use perjury_model::cold::Order;
use perjury_model::records::{KeyIndex, Totals};
use perjury_model::rows::{Op, Recording};
use perjury_rules::context::Context;
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;
use std::ops::Range;

/// How many keys are listed.
const KEYS_MAX: usize = 256;
/// How many points the series of unread values has at most.
const POINTS_MAX: usize = 256;

/// Counts the outcomes, records and errors of operations. The outcome of one that never completed is unknown.
pub(crate) fn operations(history: &Recording<'_>) -> Counts {
    let outcomes = |is_meant: &dyn Fn(Op) -> bool| {
        let rows = |kind: Kind| history.client_ops(is_meant, move |one| one == kind);

        let [ok, fail, info] =
            [Kind::Ok, Kind::Fail, Kind::Info].map(|kind| rows(kind).count() as u64);
        Outcomes { ok, fail, info }
    };
    let errors = |kinds: &[Kind]| {
        // Rows share their errors.
        let mut shared: FxHashMap<u32, (usize, u64)> = FxHashMap::default();
        for i in history.client_ops(|_| true, |kind| kinds.contains(&kind)) {
            history
                .extra_id(i)
                .into_iter()
                .for_each(|id| shared.entry(id).or_insert((i, 0)).1 += 1);
        }
        let mut all: BTreeMap<String, u64> = BTreeMap::new();
        for (error, count) in shared.into_values().filter_map(|(i, n)| Some((history.error(i)?, n)))
        {
            *all.entry(error.code.clone()).or_default() += count;
        }
        all
    };
    let mut counts = Counts {
        sends: outcomes(&|op| op == Op::Send),
        polls: outcomes(&|op| op == Op::Poll),
        txns: outcomes(&|op| op == Op::Txn),
        others: outcomes(&|op| !op.has_data()),
        polled_records: history.records_len() as u64,
        errors: errors(&[Kind::Fail, Kind::Info]),
        info_causes: errors(&[Kind::Info]),
        ..Counts::default()
    };
    for row in history.open_rows().filter(|row| history.process(*row).is_some()) {
        match history.op(row) {
            Op::Send => counts.sends.info += 1,
            Op::Poll => counts.polls.info += 1,
            Op::Txn => counts.txns.info += 1,
            _ => counts.others.info += 1,
        }
    }
    counts
}

/// Adds what the index knows: values by key, and unread values over time.
pub(crate) fn values(ctx: &Context<'_>, counts: &mut Counts) {
    let mut keys =
        Vec::from_iter(ctx.fates().iter().map(|one| of_key(ctx.index.key(one.id), &one.ledger)));
    counts.keys_total = keys.len() as u64;
    counts.acknowledged = keys.iter().map(|k| k.acknowledged).sum();
    counts.unseen = keys.iter().map(|k| k.unseen).sum();
    counts.acknowledged_read = counts.acknowledged - counts.unseen;
    if keys.len() > KEYS_MAX {
        keys.order_by_key(|k| std::cmp::Reverse((k.lost, k.unseen, k.acknowledged)));
        keys.truncate(KEYS_MAX);
    }
    keys.sort_by_cached_key(|k| natural(&k.key));
    counts.keys = keys;
    counts.unseen_series = series(ctx);
}

fn of_key(key: &KeyIndex, ledger: &PartitionLedger) -> KeyCounts {
    let Totals { acknowledged, read, unseen } = key.totals;
    let (name, lost) = (ledger.key.clone(), ledger.fates.lost);
    KeyCounts { key: name, acknowledged, read, unseen, lost, highest_offset: key.highest() }
}

/// The ledger of all topic-partitions that acknowledged a record.
pub(crate) fn ledger(ctx: &Context<'_>) -> Ledger {
    let pages = ctx.fates().iter().map(|one| &one.ledger);
    let mut partitions = Vec::from_iter(pages.filter(|page| page.fates.acknowledged > 0).cloned());
    partitions
        .sort_by_cached_key(|one| (natural(&one.key), one.key.clone(), one.fates.acknowledged));
    let mut omitted = BTreeMap::<&str, Vec<[i64; 2]>>::new();
    ctx.history
        .printed
        .omitted()
        .for_each(|(key, range)| omitted.entry(key).or_default().push(range));
    for page in &mut partitions {
        add_present(page, &omitted.remove(page.key.as_str()).unwrap_or_default());
    }
    let mut fates = Fates::default();
    partitions.iter().for_each(|one| fates += one.fates);
    Ledger { fates, partitions }
}

/// Adds records that only a dump has counted. Each range of them joins two of the page's.
fn add_present(page: &mut PartitionLedger, ranges: &[[i64; 2]]) {
    let records: u64 = ranges.iter().map(|[first, last]| last.abs_diff(*first) + 1).sum();
    page.fates += Fates { acknowledged: records, present: records, ..Fates::default() };
    let present = &mut page.offsets.present;
    let all = (present.ranges.len() as u64 + present.more).saturating_sub(ranges.len() as u64);
    let joined =
        ranges.iter().map(|[first, last]| [first.saturating_sub(1), last.saturating_add(1)]);
    *present = crate::ledger::Spans(present.ranges.iter().copied().chain(joined).collect()).into();
    present.more = all.saturating_sub(present.ranges.len() as u64);
}

/// The change in the number of acknowledged but unread values up to each of 256 rows, spread evenly over the history.
fn changes(ctx: &Context<'_>) -> Vec<i64> {
    let width = ctx.history.len().div_ceil(POINTS_MAX);
    let mut change = vec![0i64; POINTS_MAX];
    for (_, key) in ctx.index.keys() {
        for slot in key.slots().filter(|s| key.was_sent(*s, Kind::Ok)) {
            let Some(sent) = key.writer(slot) else {
                continue;
            };
            let read = key.first_read(slot);
            if read.is_some_and(|r| r <= sent) {
                continue;
            }
            change[sent / width] += 1;
            if let Some(read) = read {
                change[read / width] -= 1;
            }
        }
    }
    change
}

/// These rows, in a history of this many.
fn points(rows: usize) -> impl Iterator<Item = usize> {
    (1..=POINTS_MAX.min(rows)).map(move |at| (at * rows.div_ceil(POINTS_MAX)).min(rows) - 1)
}

/// The number of acknowledged but unread values at these rows.
fn series(ctx: &Context<'_>) -> Vec<UnseenPoint> {
    let mut unseen = 0i64;
    let mut all = Vec::new();
    for (row, change) in points(ctx.history.len()).zip(changes(ctx)) {
        unseen += change;
        if let Some(time) = ctx.history.time(row) {
            all.push(UnseenPoint { time, unseen: u64::try_from(unseen).unwrap_or(0) });
        }
    }
    all.dedup_by_key(|p| p.time);
    all
}

/// How long before a fault a write may end and still count as tested by it, in nanoseconds.
const BEFORE_NS: i64 = 2_000_000_000;

/// Operations that completed as ok and sent, or polled, inside of the bands of witnessed faults; and sends and polls that
/// were ok at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct OkOps {
    /// Ok operations with a send.
    pub(crate) sends: u64,
    /// Ok operations with a poll that returned at least one record.
    pub(crate) reads: u64,
    /// Ok operations with a send during faults.
    pub(crate) sends_during: u64,
    /// Ok operations with a poll that returned records during faults.
    pub(crate) polls_during: u64,
    /// Ok operations with a send that a fault may have tested: during it, or so shortly before that the record may not have been
    /// safe yet.
    pub(crate) tested: u64,
}

/// Disjoint, ascending time spans, for lookups at times that mostly ascend.
struct Bands<'a> {
    bands: &'a [(i64, i64)],
    /// The times for which the last answer holds.
    known: Range<i64>,
    answer: bool,
}

impl Bands<'_> {
    #[inline]
    fn hold(&mut self, time: i64) -> bool {
        if !self.known.contains(&time) {
            let next = self.bands.get(self.bands.partition_point(|(_, end)| *end < time));
            (self.answer, self.known) = match next {
                Some((start, end)) if *start <= time => (true, time..*end),
                _ => (false, time..next.map_or(i64::MAX, |(start, _)| *start)),
            };
        }
        self.answer
    }
}

impl OkOps {
    /// Counts them; `bands` are disjoint and ascending.
    pub(crate) fn count(history: &Recording<'_>, bands: &[(i64, i64)]) -> Self {
        let mut ok = OkOps::default();
        let new = || Bands { bands, known: 0..0, answer: false };
        let (mut now, mut soon) = (new(), new());
        let mut count = |i: usize| {
            let (mut sends, mut read) = (false, false);
            for mop in history.mops(i) {
                match mop {
                    MopRef::Send { .. } => sends = true,
                    MopRef::Poll(None) => {}
                    MopRef::Poll(Some(poll)) => {
                        read |= poll.groups().any(|group| !group.is_empty())
                    }
                }
            }
            ok.sends += u64::from(sends);
            ok.reads += u64::from(read);
            let Some(time) = history.time(i) else { return };
            let inside = now.hold(time);
            ok.tested += u64::from(sends && (inside || soon.hold(time.saturating_add(BEFORE_NS))));
            ok.sends_during += u64::from(inside & sends);
            ok.polls_during += u64::from(inside & read);
        };
        // One function after the other: rows that are alike take less time.
        for op in [Op::Send, Op::Poll, Op::Txn] {
            history.client_ops(|one| one == op, |kind| kind == Kind::Ok).for_each(&mut count);
        }
        ok
    }
}
