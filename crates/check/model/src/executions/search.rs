//! Searches for an execution of Kafka that gives all the answers on a topic-partition.
//!
//! A rule sees one pattern, and the specification all that happened there. So it can explain a case by moves that no rule thought of, and
//! refute answers in which no rule finds anything. Each topic-partition has a budget of its own, which grows with it.

use super::traces::Reading;
use super::translate::traces;
use crate::excuses::excuse::{Excuse, Need, Ruling};
use crate::logs::Logs;
use crate::options::{Contract, Options};
use crate::par::locked;
use crate::rows::{Op, Recorder};
use perjury_history::{Claim, KeyId, Kind};
use perjury_spec::moves::{OLDER_RECORD, UNCLEAN_ELECTION};
use perjury_spec::trace::Request;
use perjury_spec::{Decision, Move, Refutation, Trace};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::{Mutex, OnceLock};

/// The memory of a search for each record of its trace, which has one for the send and one for each poll.
const RECORD_BYTES: u64 = 350;
/// How many records a topic-partition may have if it is accused, and if it is not.
const ACCUSED_MAX: u64 = 6_000_000;
const OTHERS_MAX: u64 = 1_000_000;
/// The budget of a search: this many steps, and [`STEPS_EACH`] for each operation and record.
const STEPS: u64 = 300_000;
const STEPS_EACH: u64 = 8;

/// Why the specification has no answer for a topic-partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unsearched {
    /// Its trace does not fit the memory of a search.
    TooLarge,
    /// The search used up its steps.
    OverBudget,
    /// It has no words for what happened there.
    Unspecified,
}

/// What the specification says of an accused topic-partition.
#[derive(Debug, Clone)]
pub enum Opinion {
    /// An execution gives its answers. One in which the log `is_cut` says nothing about what followed.
    Explained {
        /// What the moves of the execution make of the cases.
        ruling: Ruling,
        /// Whether the execution cuts off committed records.
        is_cut: bool,
        /// Whether it takes a new leader that lacks the end of the log.
        takes_election: bool,
    },
    /// No execution gives its answers.
    Refuted,
    /// There was no complete search.
    None(Unsearched),
}

/// For each topic-partition that no execution is known to explain, its refutation or why there is none.
pub type Refutations = Vec<(KeyId, Result<Refutation, Unsearched>)>;

/// The layer that searches for executions. Each topic-partition is searched once.
pub struct Executions<'a> {
    logs: Logs<'a>,
    polled: OnceLock<Vec<u64>>,
    opinions: Mutex<BTreeMap<KeyId, Opinion>>,
}

/// The steps that a search of this trace may take.
pub fn budget(trace: &Trace) -> u64 {
    let size =
        trace.partitions.iter().flat_map(|one| &one.operations).map(|one| match &one.request {
            Request::Send(_, writes) => 1 + writes.len() as u64,
            Request::Poll(_, _, records) => 1 + records.len() as u64,
            _ => 1,
        });
    STEPS + STEPS_EACH * size.sum::<u64>()
}

fn records_max(reading: Reading, options: &Options) -> u64 {
    let most = if reading == Reading::Lenient { OTHERS_MAX } else { ACCUSED_MAX };
    most.min(options.search_bytes / RECORD_BYTES)
}

impl<'a> Deref for Executions<'a> {
    type Target = Logs<'a>;

    #[inline]
    fn deref(&self) -> &Logs<'a> {
        &self.logs
    }
}

impl<'a> Executions<'a> {
    pub(crate) fn new(logs: Logs<'a>) -> Self {
        Executions { logs, polled: OnceLock::new(), opinions: Mutex::default() }
    }

    /// The opinions on these topic-partitions, and on those that were asked about before. A shrunk history has none: it is checked only
    /// for what the whole one has proved.
    pub fn opinions(&self, mut keys: Vec<KeyId>) -> BTreeMap<KeyId, Opinion> {
        let mut all = locked(&self.opinions);
        let applies = self.options.contract == Contract::Kafka && !self.history.is_shrunk();
        keys.retain(|id| applies && !all.contains_key(id));
        keys.sort_unstable();
        keys.dedup();
        self.each_trace(&keys, Reading::Strict, &mut |id, trace| {
            all.insert(id, trace.map_or_else(Opinion::None, |trace| self.opinion(trace, None)));
        });
        // What no execution explains may still have one with another value of a setting that is not stated.
        if let Some(need) = self.unstated() {
            keys.retain(|id| matches!(all[id], Opinion::Refuted));
            self.each_trace(&keys, Reading::Unstated, &mut |id, trace| {
                if let Ok(found @ Opinion::Explained { .. }) =
                    trace.map(|trace| self.opinion(trace, Some(need)))
                {
                    all.insert(id, found);
                }
            });
        }
        all.clone()
    }

    /// Searches every other topic-partition, with all that the history leaves open permitting what it can.
    pub fn refutations(&self, accused: &BTreeSet<KeyId>) -> Refutations {
        let used =
            self.index.keys().filter(|(id, key)| key.slots().len() > 0 && !accused.contains(id));
        let mut all = Vec::new();
        self.each_trace(
            &Vec::from_iter(used.map(|(id, _)| id)),
            Reading::Lenient,
            &mut |id, trace| match trace.map(|trace| perjury_spec::refute(trace, budget(trace))) {
                Ok(Decision::Illegal(refutation)) => all.push((id, Ok(refutation))),
                Ok(Decision::Undecided) => all.push((id, Err(Unsearched::OverBudget))),
                Ok(_) => {}
                Err(why) => all.push((id, Err(why))),
            },
        );
        all
    }

    /// The setting of consumers that the history leaves open. Perjury's are never reset behind its back.
    fn unstated(&self) -> Option<Need> {
        let config = &self.promises.config;
        let isolation = (config.isolation_level.is_none() && self.promises.has_transactions)
            .then_some(Need::Isolation);
        let need = config.from_beginning.is_none().then_some(Need::Start).or(isolation);
        need.filter(|_| self.history.recorder != Recorder::Perjury)
    }

    fn opinion(&self, trace: &Trace, unstated: Option<Need>) -> Opinion {
        let decision = perjury_spec::decide(trace, budget(trace));
        let moves = match &decision {
            Decision::Legal(moves) | Decision::Open(_, moves) => moves,
            Decision::Illegal(_) => return Opinion::Refuted,
            Decision::Undecided => return Opinion::None(Unsearched::OverBudget),
        };
        // Where the rows show older records, these are a fact.
        let is_open =
            |one: &&&Move| ***one != OLDER_RECORD || self.history.lacks(Claim::StartedEmpty);
        let lacking = moves.iter().filter(is_open).find_map(|one| one.unless());
        let mut excuse = Excuse::in_execution(moves);
        excuse.need = unstated.or(lacking.map(Need::Claim));
        let ruling = excuse.ruling();
        let rule = format!("An execution of Kafka gives the same answers. {}", ruling.rule);
        let ruling = Ruling { rule: rule.trim_end().into(), ..ruling };
        Opinion::Explained {
            ruling,
            is_cut: moves.contains(&&UNCLEAN_ELECTION),
            takes_election: excuse.takes_election(),
        }
    }

    /// Passes on the trace of each topic-partition. As many are written together as fit the memory of a search.
    fn each_trace(
        &self,
        keys: &[KeyId],
        reading: Reading,
        each: &mut dyn FnMut(KeyId, Result<&Trace, Unsearched>),
    ) {
        let most = records_max(reading, self.options);
        if keys.is_empty() || self.least_size() > most {
            return keys.iter().for_each(|id| each(*id, Err(Unsearched::TooLarge)));
        }
        let history = self.history;
        let moves = history
            .client_ops(|op| matches!(op, Op::Assign | Op::Subscribe), |kind| kind == Kind::Ok);
        let common = moves
            .chain(history.client_ops(|_| true, |kind| matches!(kind, Kind::Fail | Kind::Info)))
            .count() as u64;
        let mut batches: Vec<(u64, Vec<KeyId>)> = Vec::new();
        for &id in keys {
            let size = self.index.key(id).slots().len() as u64 + self.polled()[id.index()];
            match batches.last_mut() {
                _ if size > most => each(id, Err(Unsearched::TooLarge)),
                Some((sum, batch)) if *sum + size + common <= most => {
                    *sum += size + common;
                    batch.push(id);
                }
                _ => batches.push((size + common, vec![id])),
            }
        }
        for (_, batch) in batches {
            let all = traces(self, reading, batch.iter().copied());
            batch.into_iter().for_each(|id| each(id, all.get(&id).ok_or(Unsearched::Unspecified)));
        }
    }

    /// How many records each topic-partition counts as having at least.
    fn least_size(&self) -> u64 {
        /// What moves a consumer is part of the trace of every topic-partition, at about this fraction of the cost of a record.
        const EVENTS_PER_RECORD: u64 = 100;
        let events = self.history.len() as u64;
        events.saturating_mul(self.history.keys_len() as u64) / EVENTS_PER_RECORD
    }

    /// How many records were polled from each topic-partition.
    fn polled(&self) -> &[u64] {
        self.polled.get_or_init(|| {
            let mut all = vec![0; self.index.keys_len()];
            let rows = self.history.client_ops(Op::reads, Kind::is_completion);
            rows.flat_map(|row| self.history.polled(row))
                .for_each(|group| all[group.key.index()] += group.len() as u64);
            all
        })
    }
}
