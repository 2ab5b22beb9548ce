//! Draws the steps of one sequence. Each sequence uses a random subset of the operations and of their options, so that rare combinations
//! are not crowded out (Groce et al., Swarm Testing).

use crate::model::{Model, Place};
use crate::operations::*;
use crate::shrinking::{Trigger, marks};
use crate::step::{KINDS, Kind, Op, Step};
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;

const LENGTHS: RangeInclusive<i64> = 6..=30;
/// One sequence in this many is longer, so that it fills indexes and caches.
const LONG_ONE_IN: u32 = 6;
const LONG_LENGTHS: RangeInclusive<i64> = 30..=80;
/// A step is given up after so many draws that made no sense or would have met a known defect.
const DRAWS_MAX: usize = 40;
/// The version of Fetch that most clients can send, and that is therefore the likeliest to work.
const COMMON_FETCH_VERSION: i16 = 11;
/// How many lookups by time each partition gets in the end.
const FINAL_LOOKUPS: usize = 4;

/// The random choices of one sequence.
#[derive(Debug)]
pub(crate) struct Draw {
    rng: ChaCha8Rng,
    uses: BTreeMap<&'static str, bool>,
    last_id: u32,
    last_place: Option<Place>,
    /// How the brokers are restarted next, if this sequence may wait for that.
    pub(crate) next_restart: Option<RestartKind>,
    /// Whether a quota has been met. A large record would then never be read.
    pub(crate) is_throttled: bool,
}

impl Draw {
    pub(crate) fn one_in(&mut self, count: u32) -> bool {
        self.rng.random_ratio(1, count)
    }

    pub(crate) fn range(&mut self, range: RangeInclusive<i64>) -> i64 {
        self.rng.random_range(range)
    }

    pub(crate) fn pick<T>(&mut self, all: impl IntoIterator<Item = T>) -> Option<T> {
        all.into_iter().choose(&mut self.rng)
    }

    /// Whether the sequence has this ingredient. Half of all sequences do.
    pub(crate) fn uses(&mut self, ingredient: &'static str) -> bool {
        *self.uses.entry(ingredient).or_insert_with(|| self.rng.random_ratio(1, 2))
    }

    /// Whether this step has the ingredient.
    pub(crate) fn option(&mut self, ingredient: &'static str) -> bool {
        self.uses(ingredient) && self.one_in(3)
    }

    /// A number that the sequence has not used.
    pub(crate) fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    /// A partition that exists. It is mostly the last one again, since defects need several steps in one place.
    pub(crate) fn place(&mut self, model: &Model<'_>) -> Option<Place> {
        if self.one_in(3) || self.last_place.as_ref().is_none_or(|last| model.log(last).is_none()) {
            self.last_place = self.pick(model.places());
        }
        self.last_place.clone()
    }
}

/// The source of one sequence.
pub struct Generator {
    draw: Draw,
    kinds: Vec<&'static Kind>,
    /// How many random steps are still to come.
    left: i64,
    /// The steps that check what a restart has left, and come before any other.
    due: Vec<Op>,
    /// The steps that check everything in the end, once they are planned.
    ending: Option<VecDeque<Op>>,
    /// The marks of the steps so far that changed something.
    marks: BTreeSet<String>,
}

impl Generator {
    /// The generator of the sequence with this number.
    #[must_use]
    pub fn new(seed: u64, number: u32) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(number.into());
        let mut draw = Draw {
            rng,
            uses: BTreeMap::new(),
            last_id: 0,
            last_place: None,
            next_restart: None,
            is_throttled: false,
        };
        let kinds = KINDS.iter().filter(|kind| kind.is_essential || draw.one_in(2)).collect();
        let lengths = if draw.one_in(LONG_ONE_IN) { LONG_LENGTHS } else { LENGTHS };
        Generator {
            left: draw.range(lengths),
            draw,
            kinds,
            due: Vec::new(),
            ending: None,
            marks: BTreeSet::new(),
        }
    }

    /// This generator, without large records if the cluster `is_throttled`.
    #[must_use]
    pub fn throttled(mut self, is_throttled: bool) -> Self {
        self.draw.is_throttled = is_throttled;
        self
    }

    /// The next step in this state. It completes none of these triggers, so that known defects hide no others.
    pub fn next(
        &mut self,
        model: &Model<'_>,
        known: &[Trigger],
        next_restart: Option<RestartKind>,
    ) -> Option<Step> {
        self.draw.next_restart = next_restart;
        while let Some(op) = self.due.pop() {
            if let Some(step) = self.admit(op, model, known) {
                return Some(step);
            }
        }
        while self.left > 0 {
            self.left -= 1;
            for _ in 0..DRAWS_MAX {
                let kind =
                    self.kinds.choose_weighted(&mut self.draw.rng, |kind| kind.weight).ok()?;
                let op = match model.topics.is_empty() && !self.draw.one_in(4) {
                    true => CreateTopic::generate(model, &mut self.draw).map(Op::CreateTopic),
                    false => (kind.generate)(model, &mut self.draw),
                };
                if let Some(step) = op.and_then(|op| self.admit(op, model, known)) {
                    return Some(step);
                }
            }
        }
        if self.ending.is_none() {
            self.ending = Some(ending(model, &mut self.draw).into());
        }
        loop {
            let op = self.ending.as_mut()?.pop_front()?;
            if let Some(step) = self.admit(op, model, known) {
                return Some(step);
            }
        }
    }

    /// Gives an operation a random version, unless it makes no sense or meets a known defect.
    fn admit(&mut self, op: Op, model: &Model<'_>, known: &[Trigger]) -> Option<Step> {
        let mut step = Step { op, version: None }.fitted(model)?;
        step.version = self.draw.pick(step.versions(model));
        if !known.is_empty() {
            let with_step = &self.marks | &marks(&step);
            // A trigger that was complete before this step cannot be avoided any more.
            if known.iter().any(|one| one.is_met_by(&with_step) && !one.is_met_by(&self.marks)) {
                return None;
            }
            if !step.is_read() {
                self.marks = with_step;
            }
        }
        if matches!(step.op, Op::Restart(_)) {
            self.due = Produce::retries(model).map(Op::Produce).collect();
        }
        Some(step)
    }
}

/// Asks for the settings that must have their defaults, and reads every partition from its start.
#[must_use]
pub fn full_reads(model: &Model<'_>) -> Vec<Step> {
    let read = |place| Step {
        op: Op::Fetch(Fetch::whole(place, false)),
        version: Some(COMMON_FETCH_VERSION),
    };
    let describe = |one| Step { op: Op::DescribeSetting(one), version: None };
    let settings = DescribeSetting::of_defaults(model).into_iter().map(describe);
    settings.chain(model.places().into_iter().map(read)).collect()
}

/// The steps by which the recorder removes what a sequence has left.
#[must_use]
pub fn clean_up_steps(model: &Model<'_>) -> Vec<Step> {
    let open = model.producers.iter().filter(|(_, one)| one.is_in_transaction);
    let abort = |(name, _): (&String, _)| {
        Op::InitProducer(InitProducer {
            producer: name.clone(),
            transactional: true,
            new_protocol: false,
        })
    };
    let of_group = |group: &String| {
        let leave = LeaveGroup { group: group.clone(), consumer_protocol: false };
        [
            Op::LeaveGroup(leave),
            Op::DeleteOffsets(DeleteOffsets { group: group.clone(), place: None }),
        ]
    };
    let topics =
        model.topics.keys().map(|topic| Op::DeleteTopic(DeleteTopic { topic: topic.clone() }));
    open.map(abort)
        .chain(model.groups.keys().flat_map(of_group))
        .chain(topics)
        .map(|op| Step { op, version: None })
        .collect()
}

/// Shows that everything is still there and still works: it reads all state, ends the transactions, writes, and reads again.
fn ending(model: &Model<'_>, draw: &mut Draw) -> Vec<Op> {
    let mut all =
        Vec::from_iter(DescribeSetting::of_defaults(model).into_iter().map(Op::DescribeSetting));
    for place in model.places() {
        let Some((_, log)) = model.log(&place).filter(|(_, log)| log.end > 0) else { continue };
        let times = BTreeSet::from_iter(log.records.iter().map(|one| one.record.timestamp));
        let times =
            times.into_iter().sample(&mut draw.rng, FINAL_LOOKUPS).into_iter().map(Target::Time);
        let targets =
            [Target::Start, Target::End, Target::LargestTimestamp].into_iter().chain(times);
        all.push(Op::Fetch(Fetch::whole(place.clone(), false)));
        all.extend(
            targets.map(|target| Op::ListOffsets(ListOffsets { place: place.clone(), target })),
        );
    }
    for producer in model.producers.keys() {
        let end =
            |fenced| EndTransaction { producer: producer.clone(), commit: draw.one_in(2), fenced };
        all.extend([true, false].map(end).map(Op::EndTransaction));
    }
    for (name, group) in &model.groups {
        let fetch = |place: &Place| {
            Op::FetchOffset(FetchOffset { group: name.clone(), place: place.clone() })
        };
        all.extend(group.positions.keys().map(fetch));
    }
    for place in model.places() {
        for group in model.log(&place).into_iter().flat_map(|(_, log)| log.shares.keys().cloned()) {
            let (place, acknowledge) = (place.clone(), Acknowledgement::Accept);
            all.push(Op::ShareFetch(ShareFetch { group, place, acknowledge, due: Vec::new() }));
        }
    }
    for (name, topic) in &model.topics {
        let described = topic.settings.iter().filter(|(_, setting)| setting.was_described);
        all.extend(described.map(|(setting, _)| {
            Op::DescribeSetting(DescribeSetting { topic: name.clone(), name: setting.clone() })
        }));
    }
    for place in model.places() {
        let key = model.log(&place).filter(|(topic, _)| topic.may_compact).map(|_| "k1".to_owned());
        all.push(Op::Produce(Produce::plain(place.clone(), draw.next_id(), key)));
        all.push(Op::Fetch(Fetch {
            session: draw.uses("fetch sessions"),
            ..Fetch::whole(place, true)
        }));
    }
    all.extend(Fetch::of_all(model.places()).map(Op::Fetch));
    all
}
