//! Cases as data. A history may have one for each record, so those that agree in all that the judge looks at are kept as a count with
//! ranges of offsets. No sentence is written until they have been judged.

use super::about::{About, Unit};
use super::descriptor::{Clock, Confirmation, Rule};
use crate::facts::Context;
use crate::facts::events::Event;
use crate::facts::excuse::Excuse;
use crate::facts::reach::{Damage, Sorting, Subject};
use crate::facts::risks::Rows;
use crate::facts::scope::{Reach, Scope};
use crate::facts::terms::Terms;
use crate::ledger::Spans;
use crate::par::locked;
use crate::report::Example;
use perjury_history::KeyId;
use rustc_hash::FxHashMap;
use std::collections::{BTreeSet, BinaryHeap};

/// One occurrence of an anomaly.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Case<'a> {
    /// Where it is. Cases of equal weight are ordered by this row.
    row: usize,
    key: Option<KeyId>,
    /// The rows of the operations that show it.
    pub(super) rows: &'a [usize],
    pub(super) offset: Option<i64>,
    pub(super) about: About<'a>,
    /// What is wrong with its records, if that differs from the other cases of its rule.
    pub(super) damage: Option<Damage>,
    harms: &'a [(Unit, i64)],
    /// A row before these that it rests on, and one after them.
    since: usize,
    until: usize,
    excuse: Option<Excuse>,
    was_read: bool,
    reach: Reach,
    weight: i64,
    count: u64,
}

impl<'a> Case<'a> {
    pub(super) fn new(row: usize, key: impl Into<Option<KeyId>>, rows: &'a [usize]) -> Self {
        Case {
            row,
            key: key.into(),
            rows,
            offset: None,
            about: About::Place,
            damage: None,
            harms: &[],
            since: usize::MAX,
            until: 0,
            excuse: None,
            was_read: false,
            reach: Reach::Log,
            weight: 0,
            count: 1,
        }
    }

    pub(super) fn key(&self) -> Option<KeyId> {
        self.key
    }

    /// With the offset that its example would name.
    pub(super) fn offset(self, offset: Option<i64>) -> Self {
        Case { offset, ..self }
    }

    /// With the records whose cause is also its own.
    pub(super) fn about(self, about: About<'a>) -> Self {
        Case { about, ..self }
    }

    /// With other damage than its rule names.
    pub(super) fn damage(self, damage: Damage) -> Self {
        Case { damage: Some(damage), ..self }
    }

    /// With what it harmed, each with a number that tells it from others of its kind.
    pub(super) fn harming(self, harms: &'a [(Unit, i64)]) -> Self {
        Case { harms, ..self }
    }

    /// With what its own operations say in its defence.
    pub(super) fn excuse(self, excuse: Option<Excuse>) -> Self {
        Case { excuse, ..self }
    }

    /// It is about a record that was sent in this row, or at an unknown time.
    pub(super) fn since(self, row: Option<usize>) -> Self {
        Case { since: row.unwrap_or(0), ..self }
    }

    /// It had happened by this row, or at an unknown time.
    pub(super) fn until(self, row: Option<usize>) -> Self {
        Case { until: row.unwrap_or(usize::MAX), ..self }
    }

    /// A record that somebody has read must stay, whatever its acknowledgement promised.
    pub(super) fn was_read(self, was_read: bool) -> Self {
        Case { was_read, ..self }
    }

    /// With the elections that can have led to it, if not all before its end.
    pub(super) fn reach(self, reach: Reach) -> Self {
        Case { reach, ..self }
    }

    /// The rows in which it came about.
    pub(super) fn span(&self, ctx: &Context<'_>) -> Rows {
        let own = || self.rows.iter().copied();
        Rows {
            first: own().map(|row| ctx.began(row)).fold(self.since, usize::min),
            last: own().fold(self.until, usize::max),
        }
    }

    /// What it rests on.
    fn scope(&self, ctx: &Context<'_>, rule: &Rule) -> Scope {
        let offset = match (self.reach, self.about) {
            (Reach::Record, _) | (_, About::Place) => self.offset,
            (_, About::Offset(offset)) => Some(self.offset.map_or(offset, |own| own.min(offset))),
            (_, About::Record(slot) | About::Torn(slot)) => {
                self.key.and_then(|id| ctx.index.key(id).first_offset(slot))
            }
            (_, About::Either(both)) => both.into_iter().flatten().min(),
            // A jump rests on the position that it began at.
            (_, About::Reversed(jump) | About::Skipped(jump)) => jump.from.1,
            (_, About::Transaction(_)) => None,
        };
        Scope {
            id: self.key,
            rows: self.span(ctx),
            offset,
            since: rule.faults_since,
            reach: self.reach,
        }
    }

    /// The lightest cases make the best examples, and then the earliest.
    pub(super) fn weight(self, weight: i64) -> Self {
        Case { weight, ..self }
    }

    /// It stands for this many.
    pub(super) fn times(self, count: u64) -> Self {
        Case { count, ..self }
    }
}

/// All that the judge needs to know of a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Grounds {
    pub(crate) key: Option<KeyId>,
    pub(crate) excuse: Option<Excuse>,
    pub(crate) terms: Terms,
    pub(crate) was_read: bool,
    /// Whether it rests on the order of rows whose clocks may disagree.
    pub(crate) spans_clocks: bool,
    /// Whether the specification knows all that it rests on.
    pub(crate) is_specified: bool,
    /// Whether its log may have been cut by its end.
    pub(crate) follows_cut: bool,
}

impl Grounds {
    fn of(ctx: &Context<'_>, rule: &Rule, case: &Case<'_>, scope: Scope) -> Self {
        let (key, own) = (case.key(), || case.rows.iter().copied());
        let spans_clocks = ctx.clock_doubt.is_some()
            && match rule.clock {
                Clock::None => false,
                Clock::Operations => !ctx.clocks.are_of_one(ctx.history, own()),
                Clock::With(more) => {
                    !ctx.clocks.are_of_one(ctx.history, own().chain(more(ctx, case)))
                }
            };
        let is_specified = match rule.confirmation {
            Confirmation::None => false,
            Confirmation::Specification => true,
            Confirmation::SpecificationIf(holds) => holds(ctx, case),
        };
        Grounds {
            key,
            excuse: case.excuse,
            terms: ctx.terms(case.rows, scope),
            was_read: case.was_read && case.excuse.is_none(),
            spans_clocks,
            is_specified,
            follows_cut: is_specified && ctx.may_be_cut(key, scope.rows.last),
        }
    }
}

/// How many cases there are in one topic-partition, and where.
#[derive(Debug, Clone, Default)]
pub(crate) struct Extent {
    pub(crate) count: u64,
    /// How many of them have an offset.
    pub(crate) located: u64,
    pub(crate) offsets: Spans,
    /// The offsets and the whole transactions that they are about, and what they harmed. Only a [`Sorting`] collects these.
    pub(crate) records: Spans,
    pub(crate) transactions: Vec<usize>,
    pub(crate) harmed: BTreeSet<(Unit, i64)>,
    /// When the first operation of each case began, in units of [`TICK_NS`]. Only a [`Sorting`] collects these too.
    pub(crate) ticks: BTreeSet<i64>,
}

/// The precision with which the times of all cases are kept.
pub(crate) const TICK_NS: i64 = 50_000_000;

impl Extent {
    fn note(&mut self, case: &Case<'_>, subject: Subject) {
        let offsets = match case.about {
            About::Either(both) => both,
            About::Reversed(jump) => [jump.from.1, jump.to.1],
            _ => [subject.offset, None],
        };
        offsets.into_iter().flatten().for_each(|offset| self.records.add(offset));
        self.transactions.extend(
            subject.writer.filter(|_| matches!(case.about, About::Transaction(_) | About::Torn(_))),
        );
        self.harmed.extend(case.harms);
    }

    /// Adds the count and the offsets of another.
    pub(crate) fn merge(&mut self, other: Extent) {
        self.count += other.count;
        self.located += other.located;
        self.offsets.merge(other.offsets);
    }
}

/// A case that may become an example. The least is the best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Candidate {
    pub(crate) weight: i64,
    pub(crate) row: usize,
    /// How many cases its tally had before it.
    pub(crate) number: u64,
    /// Where its details are.
    pub(crate) place: usize,
    /// The event of its own excuse, and where to look for an election.
    pub(crate) event: Option<Event>,
    pub(crate) scope: Scope,
}

/// The cases that have the same grounds.
pub(crate) struct Bulk {
    pub(crate) grounds: Grounds,
    /// The class into which a [`Sorting`] put them.
    pub(crate) class: usize,
    pub(crate) extent: Extent,
    pub(crate) best: BinaryHeap<Candidate>,
}

/// Collects cases, with the details of those that may become examples.
pub(super) struct Tally<'c, T> {
    bulks: Bulks<'c>,
    details: Vec<Option<T>>,
}

/// The part of a [`Tally`] that is compiled once.
struct Bulks<'c> {
    ctx: &'c Context<'c>,
    rule: Rule,
    by_key: FxHashMap<Option<KeyId>, Vec<Bulk>>,
    added: u64,
    sorting: Option<Sorting>,
}

impl Bulks<'_> {
    /// Counts a case, and says where to keep its details: at the `free` place, or at that of a worse one.
    fn add(&mut self, case: &Case<'_>, free: usize) -> Option<usize> {
        let (row, key) = (case.row, case.key);
        let (mut class, mut weight, mut most, mut sorted) =
            (0, case.weight, self.ctx.options.examples_max, None);
        if let Some(sorting) = &self.sorting {
            let subject = case.subject(self.ctx, &self.rule);
            match (case.finding(self.ctx, subject, sorting), sorting.sample) {
                (Some(_), Some(_)) => return None,
                // The first cases would all come from the first fault.
                (None, Some(size)) => {
                    (class, weight, most) =
                        (key.map_or(0, |key| key.index() + 1), subject.digest?, size)
                }
                (finding, None) => {
                    (class, sorted) = (finding.unwrap_or(sorting.findings), Some(subject))
                }
            }
        }
        let scope = case.scope(self.ctx, &self.rule);
        let (grounds, all) =
            (Grounds::of(self.ctx, &self.rule, case, scope), self.by_key.entry(key).or_default());
        let at = all
            .iter()
            .position(|bulk| (bulk.grounds, bulk.class) == (grounds, class))
            .unwrap_or_else(|| {
                all.push(Bulk {
                    grounds,
                    class,
                    extent: Extent::default(),
                    best: BinaryHeap::new(),
                });
                all.len() - 1
            });
        let Bulk { extent, best, .. } = &mut all[at];
        extent.count += case.count;
        extent.located += u64::from(case.offset.is_some());
        case.offset.inspect(|offset| extent.offsets.add(*offset));
        if let Some(subject) = sorted {
            extent.note(case, subject);
            let began = case
                .rows
                .iter()
                .filter_map(|row| self.ctx.history.time(self.ctx.invoked(*row).unwrap_or(*row)));
            extent.ticks.extend(began.min().map(|time| time.div_euclid(TICK_NS)));
        }
        let event = case.excuse.map(|own| own.event);
        let own = Candidate { weight, row, number: self.added, place: free, event, scope };
        self.added += 1;
        if best.len() < most.max(1) {
            best.push(own);
            return Some(free);
        }
        let mut worst = best.peek_mut().filter(|worst| own < **worst)?;
        *worst = Candidate { place: worst.place, ..own };
        Some(worst.place)
    }

    fn finish(self) -> Vec<Bulk> {
        self.by_key.into_values().flatten().collect()
    }
}

impl<'c, T: Send + 'c> Tally<'c, T> {
    pub(super) fn new(ctx: &'c Context<'c>, rule: Rule) -> Self {
        Tally {
            bulks: Bulks {
                ctx,
                rule,
                by_key: FxHashMap::default(),
                added: 0,
                sorting: locked(&ctx.sorting).clone(),
            },
            details: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, case: Case<'_>, details: T) {
        match self.bulks.add(&case, self.details.len()) {
            Some(place) if place < self.details.len() => self.details[place] = Some(details),
            Some(_) => self.details.push(Some(details)),
            None => {}
        }
    }

    /// The cases, with the function that describes one.
    pub(super) fn told(self, example: impl FnMut(T) -> Example + Send + 'c) -> Cases<'c> {
        self.told_together(|all| all.into_iter().map(example).collect())
    }

    /// The same for examples that share a pass over the history.
    pub(super) fn told_together(
        self,
        examples: impl FnOnce(Vec<T>) -> Vec<Example> + Send + 'c,
    ) -> Cases<'c> {
        let Tally { bulks, mut details } = self;
        let tell = move |places: &[usize]| {
            examples(places.iter().filter_map(|place| details[*place].take()).collect())
        };
        Cases(vec![Kind { bulks: bulks.finish(), weight: 0, tell: Box::new(tell) }])
    }
}

/// Writes the examples of the candidates at these places.
type Teller<'c> = Box<dyn FnOnce(&[usize]) -> Vec<Example> + Send + 'c>;

/// The cases of one tally.
pub(crate) struct Kind<'c> {
    pub(crate) bulks: Vec<Bulk>,
    /// What is added to the weight of each.
    pub(crate) weight: i64,
    pub(crate) tell: Teller<'c>,
}

/// What a detector found.
#[derive(Default)]
pub(crate) struct Cases<'c>(pub(crate) Vec<Kind<'c>>);

impl Cases<'_> {
    /// These and cases of another kind.
    pub(super) fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    /// The same, but these make the better examples.
    pub(super) fn before(mut self, other: Self) -> Self {
        self.0.iter_mut().for_each(|kind| kind.weight -= 1);
        self.and(other)
    }
}
