//! Confirms accusations against the specification. A case stays a violation only if no execution of Kafka explains its topic-partition.
//!
//! A rule sees one pattern, and the specification all that happened on the partition. So an accusation falls if some combination of legal
//! moves that no rule thought of gives the same answers. It stands unconfirmed where the specification lacks the words for it, or the search
//! uses up its budget.

use super::contract::Judge;
use super::coverage::CoverageCheck;
use crate::catalogue::Entry;
use crate::cold::{Gather, Order};
use crate::facts::Context;
use crate::facts::excuse::{Excuse, Need, Ruling};
use crate::facts::index::KeyIndex;
use crate::facts::questions::Question;
use crate::facts::trace::{Reading, traces};
use crate::names;
use crate::observations::Message;
use crate::observations::{Field, Op, Recorder, Recording, reads_count};
use crate::options::Contract;
use crate::report::{Example, Judgement};
use crate::rules::Found;
use perjury_history::{Claim, KeyId, Kind};
use perjury_spec::moves::OLDER_RECORD;
use perjury_spec::trace::Request;
use perjury_spec::{Decision, Move, Trace};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The anomalies whose cases rest on nothing but what a trace has.
const SPECIFIED: [&str; 23] = [
    names::LOST_WRITE,
    names::LOST_TAIL,
    names::LOST_HEAD,
    names::INCONSISTENT_OFFSETS,
    names::TRUNCATED_LOG,
    names::RESURRECTED_WRITE,
    names::STALE_READ,
    names::DUPLICATE,
    names::WRONG_ACKNOWLEDGED_OFFSET,
    names::PHANTOM_READ,
    names::G1A,
    names::TORN_TRANSACTION,
    names::REALTIME_ORDER,
    names::NONMONOTONIC_SEND,
    names::INT_NONMONOTONIC_SEND,
    names::POLL_SKIP,
    names::INT_POLL_SKIP,
    names::NONMONOTONIC_POLL,
    names::INT_NONMONOTONIC_POLL,
    names::SKIPPED_PAST_COMMIT,
    names::COMMIT_REGRESSION,
    names::PHANTOM_COMMIT,
    names::REDELIVERY_OUTSIDE_WINDOW,
];

/// How many records the topic-partitions that are searched together may have. A trace takes several times the memory of its rows, and holds a
/// record once for its send and once for each poll of it.
const RECORDS_MAX: u64 = 6_000_000;
/// There are fewer if the memory of a search is limited to less than this many bytes for each.
const RECORD_BYTES: u64 = 350;
/// The budget of a search: this many steps, and [`STEPS_EACH`] for each operation and record of its topic-partition.
pub(super) const STEPS: u64 = 300_000;
const STEPS_EACH: u64 = 8;

const UNDECIDED: &str = "Some violations rest on their rules alone: the search for an execution of Kafka that explains them used up its budget.";

/// What the specification says of a topic-partition.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Opinion {
    Explained(Ruling),
    Undecided,
    /// No execution explains it, or it is beyond the specification.
    None,
}

/// The opinions so far. Each topic-partition is searched once, and only if it is accused.
#[derive(Debug, Default)]
pub(crate) struct Confirmation(BTreeMap<u32, Opinion>);

/// Decides a trace within the budget for its size.
pub(crate) fn decide(trace: &Trace) -> Decision {
    perjury_spec::decide(trace, STEPS + steps(trace))
}

/// The steps that a search of this trace takes if it has little to choose.
pub(super) fn steps(trace: &Trace) -> u64 {
    let size =
        trace.partitions.iter().flat_map(|one| &one.operations).map(|one| match &one.request {
            Request::Send(_, writes) => 1 + writes.len() as u64,
            Request::Poll(_, _, records) => 1 + records.len() as u64,
            _ => 1,
        });
    STEPS_EACH * size.sum::<u64>()
}

/// `unstated` is the setting that the trace leaves open, if there is one.
fn opinion(ctx: &Context<'_>, trace: &Trace, unstated: Option<Need>) -> Opinion {
    let decision = decide(trace);
    let Some(mut excuse) = Excuse::of(&decision) else {
        return if decision == Decision::Undecided { Opinion::Undecided } else { Opinion::None };
    };
    // Where the rows show older records, these are a fact.
    let is_shown = |one: &&Move| {
        one.unless().is_none() || (**one == OLDER_RECORD && !ctx.history.lacks(Claim::StartedEmpty))
    };
    let is_settled = matches!(&decision, Decision::Open(_, moves) if moves.iter().all(is_shown));
    excuse.need = unstated.or(excuse.need.filter(|_| !is_settled));
    let ruling = excuse.ruling();
    let rule = format!("An execution of Kafka gives the same answers. {}", ruling.rule);
    Opinion::Explained(Ruling { rule: rule.trim_end().into(), ..ruling })
}

/// The opinions on these topic-partitions. What no execution explains may still have one with another value of a setting that is not stated.
fn opinions(ctx: &Context<'_>, keys: impl Iterator<Item = KeyId>) -> Vec<(u32, Opinion)> {
    let asked = |reading: Reading, keys: Vec<KeyId>, unstated: Option<Need>| {
        let all = traces(ctx, reading, keys.into_iter()).into_iter();
        all.map(move |(id, trace)| (id.0, opinion(ctx, &trace, unstated)))
    };
    let mut all: Vec<(u32, Opinion)> = asked(Reading::Strict, keys.collect(), None).collect();
    let config = &ctx.promises.config;
    let unstated = [
        (Need::Start, config.from_beginning.is_none()),
        (Need::Isolation, config.isolation_level.is_none() && ctx.promises.has_transactions),
    ];
    // Perjury's consumers are never reset behind its back.
    let need =
        unstated.into_iter().find(|(_, is)| *is && ctx.history.recorder != Recorder::Perjury);
    if let Some((need, _)) = need {
        let refuted = all.iter().filter(|(_, opinion)| matches!(opinion, Opinion::None));
        let again =
            asked(Reading::Unstated, refuted.map(|(id, _)| KeyId(*id)).collect(), Some(need));
        all.extend(again.filter(|(_, opinion)| matches!(opinion, Opinion::Explained(_))));
    }
    all
}

/// Whether a case that cites this row rests on something that no trace has: what a `peek` saw, or an order of sends that their
/// invocations and completions do not give.
fn is_beyond(history: &Recording<'_>, entry: &Entry, row: usize) -> bool {
    let is_of_sends = matches!(entry.name, names::NONMONOTONIC_SEND | names::REALTIME_ORDER);
    let is_unordered = || {
        history.says_at(row, Field::Producer)
            || (history.pair(row).is_none() && history.first() == 0)
    };
    history.op(row) == Op::Peek || (is_of_sends && is_unordered())
}

impl Message for Opinion {}

/// How many values each topic-partition has, and how many records were polled there.
pub(crate) const SIZES: Question<(), Vec<(KeyId, u64)>> = Question::new("sizes", |ctx, ()| {
    let mut polled = vec![0; ctx.index.keys_len()];
    let history = ctx.history;
    for row in
        history.client_rows(reads_count, Kind::is_completion).filter(|row| history.is_home(*row))
    {
        ctx.history.polled(row).for_each(|group| polled[group.key.index()] += group.len());
    }
    let values = |key: &KeyIndex| match history.window() {
        None => key.slots().len(),
        Some(_) => {
            let sends = key.slots().filter_map(|slot| key.writer(slot).or(key.open_writer(slot)));
            sends.filter(|row| history.is_home(*row)).count()
        }
    };
    ctx.index.keys().map(|(id, key)| (id, (values(key) + polled[id.index()]) as u64)).collect()
});

pub(crate) const OPINIONS: Question<Vec<KeyId>, Vec<(u32, Opinion)>> =
    Question::new("opinions", |ctx, keys| {
        opinions(ctx, keys.iter().copied().filter(|id| ctx.index.owns(*id)))
    });

pub(crate) const LEGAL: Question<Vec<KeyId>, Vec<KeyId>> = Question::new("legal", |ctx, keys| {
    let all = traces(ctx, Reading::Strict, keys.iter().copied().filter(|id| ctx.index.owns(*id)))
        .into_iter();
    all.filter(|(_, trace)| matches!(decide(trace), Decision::Legal(_))).map(|(id, _)| id).collect()
});

/// What the shards that have these topic-partitions say of them.
fn of_owners<A: Message>(
    ctx: &Context<'_>,
    question: &Question<Vec<KeyId>, Vec<A>>,
    keys: &[KeyId],
) -> Vec<A> {
    ctx.ask(keys.iter().map(|id| ctx.history.shard_of(Some(*id), None)), question, keys.to_vec())
        .flatten()
        .collect()
}

/// As many of these topic-partitions as may be searched together, the smallest first.
fn within_limit(ctx: &Context<'_>, keys: &BTreeSet<KeyId>) -> Vec<KeyId> {
    let history = ctx.history;
    // These are part of every trace.
    let is_common = |op: Op| matches!(op, Op::Subscribe | Op::Crash | Op::Restart);
    let common = history.client_ops(is_common, Kind::is_completion).count() as u64;
    let mut sizes = BTreeMap::<KeyId, u64>::new();
    for (id, size) in ctx.gather(&SIZES).flatten().filter(|(id, _)| keys.contains(id)) {
        *sizes.entry(id).or_default() += size;
    }
    let (mut all, most) =
        (Vec::from_iter(sizes), RECORDS_MAX.min(ctx.options.search_bytes / RECORD_BYTES));
    all.sort_unstable_by_key(|(id, size)| (*size, *id));
    let mut total = 0;
    let fit = all.into_iter().take_while(|(_, size)| {
        total += common + size;
        total <= most
    });
    fit.map(|(id, _)| id).collect()
}

/// The ids of those topic-partitions that have an execution even if what the history leaves open permits least.
pub(super) fn legal_anyway(ctx: &Context<'_>, keys: BTreeSet<KeyId>) -> BTreeSet<KeyId> {
    if keys.is_empty() {
        return BTreeSet::new();
    }
    BTreeSet::from_iter(of_owners(ctx, &LEGAL, &within_limit(ctx, &keys)))
}

impl Confirmation {
    /// The same cases, but those on topic-partitions that the specification explains no longer count as violations.
    pub(crate) fn of(
        &mut self,
        ctx: &Context<'_>,
        judge: &Judge<'_>,
        entry: &Entry,
        mut found: Found,
        gate: &mut CoverageCheck,
    ) -> Found {
        let history = ctx.history;
        // A trace has no deletions of groups, and a shrunk history is checked only for what the whole one has proved.
        let applies = found.sound > 0
            && judge.options.contract == Contract::Kafka
            && SPECIFIED.contains(&entry.name)
            && judge.rule_for(entry, found.was_read).judgement == Judgement::Violation
            && (entry.name != names::PHANTOM_COMMIT || ctx.observed().removals.is_empty())
            && !history.is_shrunk();
        if !applies {
            return found;
        }
        let listed = found.sound_examples();
        let key_of = |example: &Example| {
            let is_beyond = |op: &u64| {
                let row = usize::try_from(*op).ok().filter(|row| *row < history.len());
                row.is_some_and(|row| is_beyond(history, entry, row))
            };
            ctx.key_named(example.key.as_deref().filter(|_| !example.ops.iter().any(is_beyond))?)
        };
        let keys: Vec<Option<KeyId>> =
            found.cases[..listed].iter().map(|case| key_of(&case.example)).collect();
        // Of cases that are not listed only the topic-partitions are known, so they fall all together or not at all.
        let is_all_listed = listed as u64 == found.sound;
        let spots = found.spots.of(true).filter(|_| !is_all_listed);
        let others: Vec<(KeyId, u64)> = spots.map(|(id, count, _)| (id, count)).collect();
        self.ask(ctx, keys.iter().flatten().copied(), gate);
        if !is_all_listed && keys.iter().all(|id| self.excuse(*id).is_some()) {
            self.ask(ctx, others.iter().map(|(id, _)| *id), gate);
        }
        let excuse = |id: Option<KeyId>| self.excuse(id);
        let all_fall = others.iter().map(|(_, count)| count).sum::<u64>() >= found.sound
            && others.iter().all(|(id, _)| excuse(Some(*id)).is_some())
            && keys.iter().all(|id| excuse(*id).is_some());
        if !is_all_listed && !all_fall {
            return found;
        }
        for (case, id) in found.cases.iter_mut().zip(&keys) {
            excuse(*id).into_iter().for_each(|ruling| case.excuse(ruling.clone()));
        }
        let fallen = if is_all_listed {
            keys.iter().map(|id| (*id, 1)).collect()
        } else {
            Vec::from_iter(others.iter().map(|(id, count)| (Some(*id), *count)))
        };
        for (excuse, count) in
            fallen.into_iter().filter_map(|(id, count)| Some((excuse(id)?, count)))
        {
            found.sound = found.sound.saturating_sub(count);
            excuse.need.into_iter().for_each(|need| found.open.add(need, count));
        }
        found.cases.order_by_key(|case| case.rank.standing);
        found
    }

    fn excuse(&self, id: Option<KeyId>) -> Option<&Ruling> {
        match self.0.get(&id?.0) {
            Some(Opinion::Explained(excuse)) => Some(excuse),
            _ => None,
        }
    }

    /// Lets the shard that has each of these topic-partitions search it, unless that was done.
    fn ask(
        &mut self,
        ctx: &Context<'_>,
        keys: impl Iterator<Item = KeyId>,
        gate: &mut CoverageCheck,
    ) {
        let new: BTreeSet<KeyId> = keys.filter(|id| !self.0.contains_key(&id.0)).gather();
        if new.is_empty() {
            return;
        }
        self.0.extend(new.iter().map(|id| (id.0, Opinion::Undecided)));
        let chosen = within_limit(ctx, &new);
        self.0.extend(chosen.iter().map(|id| (id.0, Opinion::None)));
        self.0.extend(of_owners(ctx, &OPINIONS, &chosen));
        let is_undecided = self.0.values().any(|opinion| matches!(opinion, Opinion::Undecided));
        if is_undecided && !gate.notes.iter().any(|note| note == UNDECIDED) {
            gate.notes.push(UNDECIDED.into());
        }
    }
}
