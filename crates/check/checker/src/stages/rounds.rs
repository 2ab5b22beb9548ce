//! The second and the third stage, on rows that are in memory: a shard answers its task, and the join makes a report or new tasks.

use super::{Joined, StageError};
use crate::causes;
use crate::check;
use crate::cold::Order;
use crate::facts::questions::Answerable;
use crate::facts::survey::Survey;
use crate::facts::{Context, counts, dependencies, outages, overall, suspicions};
use crate::judgement::{answer, confidence, coverage, judge, open};
use crate::observations::{Asked, Division, Fact, Reply, Share, give_up, locked};
use crate::options::Options;
use crate::par::attempt;
use perjury_history::History;
use perjury_linear::Budget;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Mutex;

/// The questions that nearly every join asks, in its order. A shard answers them unasked, so that most histories take one round.
const USUAL: [&dyn Answerable; 13] = [
    &overall::ODD_VALUES,
    &dependencies::ORDER,
    &judge::FINDINGS,
    &outages::OUTAGES,
    &coverage::SUPERSEDED,
    &coverage::BEFORE_STARTS,
    &counts::VALUES,
    &coverage::UNREAD,
    &open::RESTS_ON_OPAQUE,
    &counts::LAG,
    &counts::LEDGERS,
    &confidence::CLUSTERS,
    &answer::ALLOWANCES,
];

/// All other questions.
const FURTHER: [&dyn Answerable; 5] = [
    &crate::facts::sharing::ACCOUNT,
    &dependencies::TRIM,
    &dependencies::EXCERPT,
    &dependencies::EVIDENCE,
    &suspicions::edges::DOUBTS,
];

/// No chain of questions and facts is nearly as long.
const ROUNDS_MAX: u32 = 100;

/// The rows that messages cite, each as a slice of its own, by their numbers in the whole history.
pub(super) type Cited = BTreeMap<usize, Vec<u8>>;

/// What one shard is to do in one round. It may be done any number of times, at any time.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Task {
    /// The number of the shard.
    pub shard: u32,
    round: u32,
    /// Whether its earlier answers still hold.
    adds: bool,
    heard: Vec<Fact>,
    questions: Vec<Asked>,
    pub(super) rows: Cited,
}

/// The result of a [`Task`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    shard: u32,
    round: u32,
    /// Unless it adds to an earlier one: the facts for other shards, and a digest of all facts that its answers rest on.
    basis: Option<(BTreeSet<Fact>, u64)>,
    replies: Vec<(Asked, Reply)>,
    pub(super) rows: Cited,
}

fn digest<'f>(heard: &[&'f Fact], told: &'f BTreeSet<Fact>) -> u64 {
    let all: BTreeSet<&Fact> = heard.iter().copied().chain(told).collect();
    BuildHasherDefault::<DefaultHasher>::default().hash_one(all)
}

impl Task {
    /// The task of a shard in the first round.
    pub fn first(shard: u32) -> Self {
        Task { shard, ..Task::default() }
    }

    pub(super) fn cited(&self) -> impl Iterator<Item = usize> {
        let letters = self
            .heard
            .iter()
            .map(|fact| &fact.letter)
            .chain(self.questions.iter().map(|asked| &asked.about));
        letters.flat_map(|letter| &letter.cited).copied()
    }

    fn answer(&self, ctx: &Context<'_>) -> Vec<(Asked, Reply)> {
        let usual = USUAL.iter().filter(|_| !self.adds).map(|one| ctx.asked(one.name(), ()));
        let reply = |asked: &Asked| {
            let mut all = USUAL.iter().chain(&FURTHER).chain(&causes::QUESTIONS);
            let question = all.find(|one| one.name() == asked.name);
            question
                .unwrap_or_else(|| give_up(format!("no question is called {}", asked.name)))
                .reply(ctx, &asked.about)
        };
        usual
            .chain(self.questions.iter().cloned())
            .map(|asked| (asked.clone(), attempt(|| reply(&asked))))
            .collect()
    }
}

impl Summary {
    pub(super) fn cited(&self) -> impl Iterator<Item = usize> {
        let facts = self.basis.iter().flat_map(|(told, _)| told).map(|fact| &fact.letter);
        let letters = facts.chain(self.replies.iter().filter_map(|(_, reply)| reply.as_ref().ok()));
        letters.flat_map(|letter| &letter.cited).copied()
    }
}

/// The rows that one task has.
#[derive(Clone, Copy)]
pub(crate) struct Holding<'a> {
    pub(crate) division: &'a Division,
    pub(crate) history: &'a History,
    /// For each of them, its row in the whole history.
    pub(crate) numbers: &'a [u32],
}

impl<'a> Holding<'a> {
    fn share(self, own: u32, heard: Vec<&'a Fact>) -> Share<'a> {
        let Holding { division, numbers, .. } = self;
        Share {
            division,
            own,
            numbers,
            heard,
            told: Mutex::default(),
            replies: Vec::new(),
            pending: Mutex::default(),
        }
    }

    /// Checks the topic-partitions of a shard.
    pub(crate) fn examine(self, task: &Task, options: &Options) -> Summary {
        let share = self.share(task.shard, task.heard.iter().collect());
        let mut replies = Vec::new();
        let answered = attempt(|| {
            check::with_facts(self.history, &share, options, |ctx| {
                replies = task.answer(ctx);
            });
        });
        if let Err(panic) = answered {
            replies =
                task.questions.iter().map(|asked| (asked.clone(), Err(panic.clone()))).collect();
        }
        let told = std::mem::take(&mut *locked(&share.told));
        let digest = digest(&share.heard, &told);
        Summary {
            shard: task.shard,
            round: task.round,
            basis: (!task.adds).then_some((told, digest)),
            replies,
            rows: Cited::new(),
        }
    }

    /// Judges what the shards have found in all rounds so far.
    pub(crate) fn join(
        self,
        (summaries, survey): (&[Summary], &Survey),
        options: &Options,
        budget: &mut dyn Budget,
    ) -> Result<Joined, StageError> {
        let shards = self.division.shards;
        let (mut bases, mut replies) =
            (vec![None; shards as usize], vec![BTreeMap::new(); shards as usize]);
        let mut in_order = Vec::from_iter(summaries);
        in_order.order_by_key(|summary| summary.round);
        for summary in &in_order {
            let own = replies
                .get_mut(summary.shard as usize)
                .ok_or(StageError::Incomplete(summary.shard))?;
            if summary.basis.is_some() {
                bases[summary.shard as usize] = summary.basis.as_ref();
                own.clear();
            }
            own.extend(summary.replies.iter().map(|(asked, reply)| (asked, reply)));
        }
        let bases =
            (0..).zip(bases).map(|(shard, basis)| basis.ok_or(StageError::Incomplete(shard)));
        let bases: Vec<&(BTreeSet<Fact>, u64)> = bases.collect::<Result<_, _>>()?;
        let heard = |shard: u32| {
            let others = (0..).zip(&bases).filter(|(other, _)| *other != shard);
            let facts = others.flat_map(|(_, (told, _))| told).filter(|fact| fact.is_for(shard));
            Vec::from_iter(BTreeSet::from_iter(facts))
        };
        let share = Share { replies, ..self.share(shards, heard(shards)) };
        let mut report =
            check::join(self.history, check::Join { share: &share, survey }, options, budget);
        let round = in_order.last().map_or(0, |summary| summary.round) + 1;
        let task = |(shard, (told, rested_on)): (u32, &&(BTreeSet<Fact>, u64))| {
            let (heard, pending) = (heard(shard), locked(&share.pending));
            let adds = digest(&heard, told) == *rested_on;
            let questions = Vec::from_iter(
                pending.iter().filter(|(to, _)| *to == shard).map(|(_, asked)| asked.clone()),
            );
            let heard = heard.into_iter().cloned().collect();
            (!adds || !questions.is_empty()).then_some(Task {
                shard,
                round,
                adds,
                heard,
                questions,
                rows: Cited::new(),
            })
        };
        let tasks: Vec<Task> = (0..).zip(&bases).filter_map(task).collect();
        if tasks.is_empty() {
            report.renumber(|op| usize::try_from(op).map_or(op, |row| self.numbers[row].into()));
            return Ok(Joined::Report(Box::new(report)));
        }
        if round < ROUNDS_MAX { Ok(Joined::Tasks(tasks)) } else { Err(StageError::Unsettled) }
    }
}
