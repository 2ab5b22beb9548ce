//! Searches for an execution of Kafka that gives all the answers on a topic-partition.
//!
//! A rule sees one pattern, and the specification all that happened there. So it can explain a case by moves that no rule thought of, and
//! refute answers in which no rule finds anything. The result for a topic-partition depends on no other: each has a budget of its own,
//! which grows with it, and a limit of memory of its own.

use super::lenient::unclaimed;
use super::traces::{Reading, Sink, lacks};
use super::translate::{traces, translate};
use crate::excuses::excuse::{Excuse, Need, Ruling};
use crate::logs::Logs;
use crate::options::Contract;
use crate::par::{self, locked};
use crate::rows::{Op, Recorder};
use perjury_history::{Claim, KeyId, Kind};
use perjury_spec::moves::{OLDER_RECORD, UNCLEAN_ELECTION};
use perjury_spec::trace::Request;
use perjury_spec::{Decision, Move, Refutation, Replay, Trace, Window};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::{Mutex, OnceLock};

/// The memory of a search for each record of its trace, which has one for the send and one for each poll.
const RECORD_BYTES: u64 = 350;
/// A topic-partition with more records is searched in windows first.
const SHORT_MAX: u64 = 100_000;
/// The budget of a search: this many steps, and [`STEPS_EACH`] for each operation and record.
const STEPS: u64 = 300_000;
const STEPS_EACH: u64 = 16;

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
        let strict = self.with_traces(&keys, Reading::Strict, |trace| self.opinion(trace, None));
        all.extend(strict.into_iter().map(|(id, found)| (id, found.unwrap_or_else(Opinion::None))));
        // What no execution explains may still have one with another value of a setting that is not stated.
        if let Some(need) = self.unstated() {
            keys.retain(|id| matches!(all[id], Opinion::Refuted));
            let opinion = |trace: &Trace| self.opinion(trace, Some(need));
            for (id, found) in self.with_traces(&keys, Reading::Unstated, opinion) {
                if let Ok(found @ Opinion::Explained { .. }) = found {
                    all.insert(id, found);
                }
            }
        }
        all.clone()
    }

    /// Searches every other topic-partition, with all that the history leaves open permitting what it can.
    pub fn refutations(&self, accused: &BTreeSet<KeyId>) -> Refutations {
        let used =
            self.index.keys().filter(|(id, key)| key.slots().len() > 0 && !accused.contains(id));
        let used = Vec::from_iter(used.map(|(id, _)| id));
        let parts = self.options.threads.clamp(1, used.len().max(1));
        let all = par::map(parts, parts, |part| {
            self.replay(&Vec::from_iter(used.iter().copied().skip(part).step_by(parts)))
        });
        let (mut found, mut windows) = (BTreeMap::new(), BTreeMap::new());
        for (id, left) in all.into_iter().flatten() {
            found.insert(id, Err(left.as_ref().err().copied().unwrap_or(Unsearched::TooLarge)));
            windows.extend(left.ok().map(|own| (id, own)));
        }
        let (short, mut long): (Vec<KeyId>, Vec<KeyId>) =
            windows.keys().partition(|id| self.size(**id) <= SHORT_MAX);
        self.search_whole(&short, &mut found);
        let is_open = |result: Option<&Result<Refutation, Unsearched>>| {
            matches!(result, Some(Err(Unsearched::TooLarge | Unsearched::OverBudget)))
        };
        windows.retain(|id, own| !own.is_empty() && is_open(found.get(id)));
        self.search_windows(windows, &mut found);
        long.retain(|id| is_open(found.get(id)));
        self.search_whole(&long, &mut found);
        found.into_iter().collect()
    }

    /// The topic-partitions whose obvious executions do not give all answers, with the windows in which they fail.
    fn replay(&self, keys: &[KeyId]) -> BTreeMap<KeyId, Result<Vec<Window>, Unsearched>> {
        // Only a whole trace shows whether one clock timed it.
        if self.clocks.are_several {
            return keys.iter().map(|id| (*id, Ok(Vec::new()))).collect();
        }
        let lacks = BTreeSet::from_iter(lacks(self).into_iter().chain(unclaimed(self)));
        let sink = |id: &KeyId| {
            let key = self.index.key(*id);
            let first =
                (key.len() > 0).then(|| key.offset_at(0)).into_iter().chain(key.lowest_told).min();
            let replay =
                Replay::new(first.unwrap_or(0), key.slots().len().max(key.len()), lacks.clone());
            (*id, Sink::Replay(Box::new(replay)))
        };
        let mut left =
            BTreeMap::from_iter(keys.iter().map(|id| (*id, Err(Unsearched::Unspecified))));
        for (id, sink) in translate(self, Reading::Lenient, keys.iter().map(sink)) {
            let Sink::Replay(replay) = sink else { continue };
            match replay.finish() {
                Ok(()) => left.remove(&id),
                Err(windows) => left.insert(id, Ok(windows)),
            };
        }
        left
    }

    fn search_whole(
        &self,
        keys: &[KeyId],
        found: &mut BTreeMap<KeyId, Result<Refutation, Unsearched>>,
    ) {
        let search = |trace: &Trace| perjury_spec::refute(trace, budget(trace));
        for (id, decision) in self.with_traces(keys, Reading::Lenient, search) {
            match decision {
                Ok(Decision::Illegal(refutation)) => found.insert(id, Ok(refutation)),
                Ok(Decision::Undecided) => found.insert(id, Err(Unsearched::OverBudget)),
                Ok(_) => found.remove(&id),
                Err(why) => found.insert(id, Err(why)),
            };
        }
    }

    /// A window can refute its topic-partition, and cannot explain it.
    fn search_windows(
        &self,
        all: BTreeMap<KeyId, Vec<Window>>,
        found: &mut BTreeMap<KeyId, Result<Refutation, Unsearched>>,
    ) {
        let sinks = all.into_iter().map(|(id, windows)| (id, Sink::Windows(windows)));
        for (id, sink) in translate(self, Reading::Lenient, sinks) {
            let Sink::Windows(windows) = sink else { continue };
            let refutation = windows.into_iter().find_map(|window| window.refute(budget));
            found.extend(refutation.map(|refutation| (id, Ok(refutation))));
        }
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

    /// Does `work` on the whole trace of each topic-partition. As many are written in one pass, and searched at once, as fit the memory
    /// of a search together.
    fn with_traces<T: Send>(
        &self,
        keys: &[KeyId],
        reading: Reading,
        work: impl Fn(&Trace) -> T + Sync,
    ) -> Vec<(KeyId, Result<T, Unsearched>)> {
        let most = self.options.search_bytes / RECORD_BYTES;
        let (mut done, mut batches) = (Vec::new(), Vec::<(u64, Vec<KeyId>)>::new());
        for &id in keys {
            let size = self.size(id);
            match batches.last_mut() {
                _ if size > most => done.push((id, Err(Unsearched::TooLarge))),
                Some((sum, batch)) if *sum + size <= most => {
                    *sum += size;
                    batch.push(id);
                }
                _ => batches.push((size, vec![id])),
            }
        }
        for (_, batch) in batches {
            let all = traces(self, reading, batch.iter().copied());
            let one = |at: usize| {
                (batch[at], all.get(&batch[at]).map(&work).ok_or(Unsearched::Unspecified))
            };
            done.extend(par::map(batch.len(), self.options.threads, one));
        }
        done
    }

    /// How many records the trace of a topic-partition has.
    fn size(&self, id: KeyId) -> u64 {
        self.index.key(id).slots().len() as u64 + self.polled()[id.index()]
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
