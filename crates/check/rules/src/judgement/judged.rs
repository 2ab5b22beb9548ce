//! The judged cases of one anomaly, and selections from them: exact counts, and the cases that tell most.

use super::grounds::{AllGrounds, Grounds};
use crate::case::{Cases, Description};
use crate::context::Context;
use crate::rule::Rule;
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::{Need, Ruling};
use perjury_model::executions::search::Unsearched;
use perjury_model::values::KeyId;
use perjury_report::ledger::{Place, Spans};
use perjury_report::phrases::ranked;
use perjury_report::report::{Judgement, Owner};
use std::collections::{BTreeMap, BinaryHeap};

/// What a case means for the verdict, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    Violation,
    /// Only something that the history does not say explains it.
    Open(Need),
    Legal,
}

impl Standing {
    fn excused(need: Option<Need>) -> Self {
        need.map_or(Standing::Legal, Standing::Open)
    }
}

/// What the judge made of the cases that have the same grounds.
struct Decision {
    key: Option<KeyId>,
    ruling: Ruling,
    standing: Standing,
    /// What they would be by their own excuse alone.
    own: Standing,
    /// The election or the fault without which they would be violations.
    decisive: Option<Event>,
    count: u64,
}

/// A case that the report lists.
#[derive(Debug, Clone)]
pub struct Listed {
    /// Its number among the cases of its rule.
    pub number: usize,
    /// What its rule states about it.
    pub description: Description,
    /// Its finding, where the cases of its anomaly are not all in one.
    pub finding: Option<Owner>,
    /// Whether a proof shows that the fault near it had no part in it.
    pub is_fault_unrelated: bool,
}

/// Some cases of one anomaly.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// How many they are.
    pub count: u64,
    /// How many of them are violations.
    pub violations: u64,
    /// The places of the violations, or else of all; those with the most cases first. There are none unless each case has one.
    pub places: Vec<Place>,
    /// The cases that tell most, with violations first.
    pub listed: Vec<Listed>,
}

impl Selection {
    /// How many of them matter: the violations, or else all.
    pub fn worst_count(&self) -> u64 {
        if self.violations > 0 { self.violations } else { self.count }
    }

    /// The listed cases among those that matter.
    pub fn worst_listed(&self) -> &[Listed] {
        let count = usize::try_from(self.worst_count()).unwrap_or(usize::MAX);
        &self.listed[..count.min(self.listed.len())]
    }
}

/// All cases of one rule, each with its ruling.
pub struct Judged<'c> {
    /// The rule.
    pub rule: Rule,
    /// Its cases.
    pub cases: Cases<'c>,
    decisions: Vec<Decision>,
    /// For each case, the position of its decision.
    of_case: Vec<usize>,
    /// All cases as one selection.
    pub whole: Selection,
    /// The topic-partitions about which the specification was asked in vain.
    pub unsearched: Vec<(Unsearched, KeyId)>,
}

impl<'c> Judged<'c> {
    /// Has `judge` decide all these cases.
    pub(super) fn new(
        ctx: &Context<'_>,
        rule: Rule,
        cases: Cases<'c>,
        AllGrounds { distinct, of_case }: AllGrounds,
        judge: &mut dyn FnMut(&Grounds) -> Ruling,
    ) -> Self {
        let decide = |grounds: Grounds| {
            let ruling = judge(&grounds);
            let standing = match ruling.judgement {
                Judgement::Violation => Standing::Violation,
                _ => Standing::excused(ruling.need),
            };
            let own = grounds.excuse.map_or(Standing::Violation, |own| Standing::excused(own.need));
            let decisive = (standing != Standing::Violation)
                .then(|| decisive_event(ctx, grounds, judge))
                .flatten();
            Decision { key: grounds.key, ruling, standing, own, decisive, count: 0 }
        };
        let mut decisions = Vec::from_iter(distinct.into_iter().map(decide));
        cases.iter().zip(&of_case).for_each(|(case, at)| decisions[*at].count += case.count);
        let (whole, unsearched) = Default::default();
        let judged = Judged { rule, cases, decisions, of_case, whole, unsearched };
        Judged { whole: judged.select(ctx, &Vec::from_iter(judged.cases.numbers())), ..judged }
    }

    /// The name of its anomaly.
    pub fn name(&self) -> &'static str {
        self.rule.entry.name
    }

    /// Whether any case is a violation.
    pub fn is_violated(&self) -> bool {
        self.whole.violations > 0
    }

    /// The judgement on the anomaly. Nothing is documented to allow all cases where one of them is unspecified.
    pub fn judgement(&self) -> Judgement {
        let is_allowed = |one: &Listed| self.ruling(one.number).judgement == Judgement::Allowed;
        match self.is_violated() {
            true => Judgement::Violation,
            false if self.whole.listed.iter().all(is_allowed) => Judgement::Allowed,
            false => Judgement::Unspecified,
        }
    }

    /// The ruling on the case with this number.
    pub fn ruling(&self, number: usize) -> &Ruling {
        &self.decision(number).ruling
    }

    /// The event that excuses the case with this number.
    pub fn excusing_event(&self, number: usize) -> Option<Event> {
        let decision =
            Some(self.decision(number)).filter(|one| one.standing != Standing::Violation)?;
        decision.decisive.or_else(|| Some(self.cases.get(number).excuse?.event))
    }

    /// The numbers of the violations, or of all cases if there is none.
    pub fn worst(&self) -> impl Iterator<Item = usize> {
        let is_violation = |number: usize| self.decision(number).standing == Standing::Violation;
        self.cases.numbers().filter(move |number| !self.is_violated() || is_violation(*number))
    }

    /// The topic-partitions of the cases that are not legal.
    pub(super) fn accused(&self) -> impl Iterator<Item = KeyId> {
        self.decisions
            .iter()
            .filter(|one| one.standing != Standing::Legal)
            .filter_map(|one| one.key)
    }

    /// How many cases are open, by what they need.
    pub fn open(&self) -> BTreeMap<Need, u64> {
        let mut all = BTreeMap::new();
        for Decision { standing, count, .. } in &self.decisions {
            if let Standing::Open(need) = standing {
                *all.entry(*need).or_default() += count;
            }
        }
        all
    }

    /// Counts the cases with these numbers, and describes those that tell most.
    pub fn select(&self, ctx: &Context<'_>, numbers: &[usize]) -> Selection {
        let mut all = Selection::default();
        for &number in numbers {
            let count = self.cases.get(number).count;
            all.count += count;
            all.violations +=
                if self.decision(number).standing == Standing::Violation { count } else { 0 };
        }
        let weighed = numbers.iter().map(|number| (*number, self.cases.get(*number).weight));
        let best = Vec::from_iter(
            self.best(weighed, ctx.options.examples_max).into_iter().map(|(number, _)| number),
        );
        let listed = |(description, number)| Listed {
            number,
            description,
            finding: None,
            is_fault_unrelated: false,
        };
        all.listed = self.cases.describe(ctx, &best).into_iter().zip(best).map(listed).collect();
        Selection { places: self.places(ctx, numbers, &all), ..all }
    }

    /// The best `max` of these cases, each given with its weight: the worst for the verdict, then the lightest, then the earliest.
    pub fn best(
        &self,
        weighed: impl Iterator<Item = (usize, i64)>,
        max: usize,
    ) -> Vec<(usize, i64)> {
        let mut best = BinaryHeap::new();
        for (number, weight) in weighed {
            let &Decision { standing, own, key, .. } = self.decision(number);
            let rank = (standing, own, weight, self.cases.get(number).row, key, number);
            if best.len() < max.max(1) {
                best.push(rank);
            } else if let Some(mut worst) = best.peek_mut().filter(|worst| rank < **worst) {
                *worst = rank;
            }
        }
        best.into_sorted_vec()
            .into_iter()
            .map(|(_, _, weight, .., number)| (number, weight))
            .collect()
    }

    fn decision(&self, number: usize) -> &Decision {
        &self.decisions[self.of_case[number]]
    }

    fn places(&self, ctx: &Context<'_>, numbers: &[usize], all: &Selection) -> Vec<Place> {
        let place =
            |key: String, count, offsets: Spans| Place { key, count, offsets: offsets.into() };
        // Descriptions also name the topic-partitions that nobody sent to or polled.
        if all.worst_listed().len() as u64 == all.worst_count() {
            let mut by_name = BTreeMap::<&str, (u64, Spans)>::new();
            for Listed { description, .. } in all.worst_listed() {
                let Some(name) = &description.partition else { continue };
                let (count, offsets) = by_name.entry(name).or_default();
                *count += 1;
                description.offset.inspect(|offset| offsets.add(*offset));
            }
            let places = by_name
                .into_iter()
                .map(|(name, (count, offsets))| place(name.to_owned(), count, offsets));
            return ranked(places.collect(), all.worst_count());
        }
        let mut by_key = BTreeMap::<KeyId, (u64, u64, Spans)>::new();
        let matters = |number: &&usize| {
            all.violations == 0 || self.decision(**number).standing == Standing::Violation
        };
        for case in numbers.iter().filter(matters).map(|number| self.cases.get(*number)) {
            let Some(id) = case.key() else { continue };
            let (count, located, offsets) = by_key.entry(id).or_default();
            *count += case.count;
            *located += u64::from(case.offset.is_some());
            case.offset.inspect(|offset| offsets.add(*offset));
        }
        let places = by_key.into_iter().map(|(id, (count, located, offsets))| {
            place(ctx.key(id), count, if located == count { offsets } else { Spans::default() })
        });
        ranked(places.collect(), all.worst_count())
    }
}

/// The election or the fault without which cases on these grounds would be violations.
fn decisive_event(
    ctx: &Context<'_>,
    grounds: Grounds,
    judge: &mut dyn FnMut(&Grounds) -> Ruling,
) -> Option<Event> {
    let mut is_needed = |terms| {
        terms != grounds.terms
            && judge(&Grounds { terms, ..grounds }).judgement == Judgement::Violation
    };
    if ctx.permits_cuts() && is_needed(grounds.terms.uncut(true)) {
        return Some(Event::Election);
    }
    is_needed(grounds.terms.unharmed()).then_some(Event::LostStorage)
}
