//! The judged cases of one anomaly: exact counts, and the examples that tell most.

use crate::cold::{Gather, Order};
use crate::facts::Context;
use crate::facts::events::Event;
use crate::facts::excuse::{Need, Ruling};
use crate::facts::executions::Unsearched;
use crate::ledger::{Place, Spans};
use crate::phrases::{places_of, ranked};
use crate::report::{Example, Judgement};
use crate::rules::Unit;
use crate::rules::cases::{Cases, Extent, Grounds};
use perjury_history::{History, KeyId};
use std::collections::{BTreeMap, BTreeSet};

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

/// The least tells most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    standing: Standing,
    /// What it would be by its own excuse alone.
    own: Standing,
    weight: i64,
    row: usize,
    key: Option<KeyId>,
}

/// A case that the report lists.
#[derive(Debug)]
pub(super) struct Listed {
    rank: Rank,
    pub(super) example: Example,
    pub(super) ruling: Ruling,
}

/// What a rule found, and what the judge made of it.
#[derive(Debug, Default)]
pub(crate) struct Found {
    extents: Vec<(Standing, Option<KeyId>, Extent)>,
    pub(super) listed: Vec<Listed>,
    /// The topic-partitions about which the specification was asked in vain.
    pub(super) unsearched: Vec<(Unsearched, KeyId)>,
}

impl Found {
    /// Has all cases judged, and then the best `max` of each class described.
    pub(super) fn by_class(
        ctx: &Context<'_>,
        mut cases: Cases<'_>,
        max: usize,
        judge: &mut dyn FnMut(&Grounds) -> Ruling,
    ) -> BTreeMap<usize, Found> {
        let (mut all, mut rulings, mut best) =
            (BTreeMap::<usize, Found>::new(), Vec::new(), Vec::new());
        for (at, kind) in cases.0.iter_mut().enumerate() {
            for bulk in kind.bulks.drain(..) {
                let (ruling, Grounds { key, excuse, .. }) = (judge(&bulk.grounds), bulk.grounds);
                let standing = match ruling.judgement {
                    Judgement::Violation => Standing::Violation,
                    _ => Standing::excused(ruling.need),
                };
                let own = excuse.map_or(Standing::Violation, |own| Standing::excused(own.need));
                let decisive = (standing != Standing::Violation)
                    .then(|| decisive_event(ctx, bulk.grounds, judge));
                for mut one in bulk.best {
                    one.event = decisive.and_then(|event| event.or(one.event));
                    let rank = Rank {
                        standing,
                        own,
                        weight: one.weight.saturating_add(kind.weight),
                        row: one.row,
                        key,
                    };
                    best.push(((bulk.class, rank), at, one, rulings.len()));
                }
                rulings.push(ruling);
                all.entry(bulk.class).or_default().extents.push((standing, key, bulk.extent));
            }
        }
        best.order_by(Ord::cmp);
        let classes = best.chunk_by(|a, b| a.0.0 == b.0.0);
        let best = Vec::from_iter(classes.flat_map(|class| class.iter().take(max.max(1)).copied()));
        for (at, kind) in cases.0.into_iter().enumerate() {
            let own = || best.iter().filter(|(_, of, ..)| *of == at);
            let examples = (kind.tell)(&Vec::from_iter(own().map(|(_, _, one, _)| one.place)));
            for (&((class, rank), _, one, ruling), mut example) in own().zip(examples) {
                if let Some(why) = one.event.and_then(|event| ctx.excused_by(event, one.scope)) {
                    example.sentence += &format!(" {why}");
                }
                all.entry(class).or_default().listed.push(Listed {
                    rank,
                    example,
                    ruling: rulings[ruling].clone(),
                });
            }
        }
        all.values_mut().for_each(|found| found.listed.order_by_key(|one| one.rank));
        all
    }

    /// The examples, each with its weight. In a sample that is the digest of its case.
    pub(crate) fn sample(self) -> impl Iterator<Item = (i64, Example)> {
        self.listed.into_iter().map(|one| (one.rank.weight, one.example))
    }

    pub(crate) fn extents(&self) -> impl Iterator<Item = (Option<KeyId>, &Extent)> {
        self.extents.iter().map(|(_, key, extent)| (*key, extent))
    }

    /// What its violations harmed of one kind.
    pub(crate) fn harmed(&self, unit: Unit) -> BTreeSet<i64> {
        let all = self.extents.iter().filter(|(standing, ..)| *standing == Standing::Violation);
        all.flat_map(|(.., extent)| &extent.harmed)
            .filter(|one| one.0 == unit)
            .map(|one| one.1)
            .gather()
    }

    /// When its violations began, in ticks.
    pub(crate) fn ticks(&self) -> impl Iterator<Item = i64> {
        let all = self.extents.iter().filter(|(standing, ..)| *standing == Standing::Violation);
        all.flat_map(|(.., extent)| &extent.ticks).copied()
    }

    /// The topic-partitions of the cases that are not legal.
    pub(super) fn accused(&self) -> impl Iterator<Item = KeyId> {
        self.extents
            .iter()
            .filter(|(standing, ..)| *standing != Standing::Legal)
            .filter_map(|(_, key, _)| *key)
    }

    /// These and further cases, with at most `max` examples.
    pub(crate) fn merge(mut self, other: Found, max: usize) -> Self {
        self.extents.extend(other.extents);
        self.unsearched.extend(other.unsearched);
        self.listed.extend(other.listed);
        self.listed.order_by_key(|one| one.rank);
        self.listed.truncate(max.max(1));
        self
    }

    pub(super) fn is_legal(&self) -> bool {
        self.extents.iter().all(|(standing, ..)| *standing == Standing::Legal)
    }

    pub(crate) fn count(&self) -> u64 {
        self.extents.iter().map(|(.., extent)| extent.count).sum()
    }

    pub(crate) fn violations(&self) -> u64 {
        let all = self.extents.iter().filter(|(standing, ..)| *standing == Standing::Violation);
        all.map(|(.., extent)| extent.count).sum()
    }

    /// How many cases are open, by what they need.
    pub(super) fn open(&self) -> BTreeMap<Need, u64> {
        let mut all = BTreeMap::new();
        for (standing, _, extent) in &self.extents {
            if let Standing::Open(need) = standing {
                *all.entry(*need).or_default() += extent.count;
            }
        }
        all
    }

    /// The places of the violations, or else of all cases; those with the most cases first. There are none unless each case has one.
    pub(crate) fn places(&self, history: &History) -> Vec<Place> {
        let violations = self.violations();
        let wanted = if violations > 0 { violations } else { self.count() };
        if let Some(all) = usize::try_from(wanted).ok().and_then(|wanted| self.listed.get(..wanted))
        {
            return ranked(places_of(all.iter().map(|case| &case.example)), wanted);
        }
        let mut by_key = BTreeMap::<KeyId, Extent>::new();
        for (standing, key, extent) in &self.extents {
            if let Some(id) = key.filter(|_| violations == 0 || *standing == Standing::Violation) {
                by_key.entry(id).or_default().merge(extent.clone());
            }
        }
        let place = |(id, Extent { count, located, offsets, .. })| {
            let offsets = if located == count { offsets } else { Spans::default() };
            Place { key: history.key(id).to_string(), count, offsets: offsets.into() }
        };
        ranked(by_key.into_iter().map(place).collect(), wanted)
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
