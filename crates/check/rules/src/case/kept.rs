//! The cases of a rule, from their detection until the report is written. A history may have one for each record, so each is kept in a
//! few words, and is described only on request.

use super::about::{About, Unit};
use super::description::Description;
use super::detected::Case;
use super::observe::Observations;
use crate::case::about::Damage;
use crate::context::Context;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Reach;
use perjury_model::records::Slot;
use perjury_model::values::KeyId;

/// An [`About`] in half the space, unless it is one of the rare large ones.
enum Records {
    Place,
    Offset(i64),
    Record(Slot),
    Other(Box<About>),
}

/// What differs from one case to the next.
struct Own {
    key: Option<KeyId>,
    offset: Option<i64>,
    about: Records,
    weight: i64,
    /// Its row, and the rows `since` and `until`.
    rows: [u32; 3],
    /// Where its rows and its harms end in their lists.
    ends: [usize; 2],
}

/// What a run of cases has in common.
#[derive(Clone, Copy, PartialEq)]
struct Common {
    damage: Option<Damage>,
    excuse: Option<Excuse>,
    was_read: bool,
    reach: Reach,
    count: u64,
}

/// Cases in columns.
#[derive(Default)]
struct Table {
    cases: Vec<Own>,
    /// Each with the number of the first case that has it.
    runs: Vec<(usize, Common)>,
    rows: Vec<usize>,
    harms: Vec<(Unit, i64)>,
}

impl Table {
    fn push(&mut self, case: Case<'_>) {
        let Case {
            row,
            key,
            rows,
            offset,
            about,
            damage,
            harms,
            since,
            until,
            excuse,
            was_read,
            reach,
            weight,
            count,
        } = case;
        let common = Common { damage, excuse, was_read, reach, count };
        // Excuses are equal whatever their events.
        let event = |of: &Common| of.excuse.map(|own| own.event);
        if self.runs.last().is_none_or(|(_, last)| *last != common || event(last) != event(&common))
        {
            self.runs.push((self.cases.len(), common));
        }
        self.rows.extend(rows);
        self.harms.extend(harms);
        let about = match about {
            About::Place => Records::Place,
            About::Offset(offset) => Records::Offset(offset),
            About::Record(slot) => Records::Record(slot),
            other => Records::Other(Box::new(other)),
        };
        // A history has fewer than 2³² − 1 rows, so only "after all rows" does not fit.
        let rows = [row, since, until].map(|row| u32::try_from(row).unwrap_or(u32::MAX));
        self.cases.push(Own {
            key,
            offset,
            about,
            weight,
            rows,
            ends: [self.rows.len(), self.harms.len()],
        });
    }

    fn get(&self, number: usize) -> Case<'_> {
        let Own { key, offset, ref about, weight, rows, ends } = self.cases[number];
        let starts = number.checked_sub(1).map_or([0; 2], |before| self.cases[before].ends);
        let run = self.runs.partition_point(|(first, _)| *first <= number) - 1;
        let Common { damage, excuse, was_read, reach, count } = self.runs[run].1;
        let [row, since, until] =
            rows.map(|row| if row == u32::MAX { usize::MAX } else { row as usize });
        let about = match about {
            Records::Place => About::Place,
            Records::Offset(offset) => About::Offset(*offset),
            Records::Record(slot) => About::Record(*slot),
            Records::Other(other) => **other,
        };
        let (rows, harms) = (&self.rows[starts[0]..ends[0]], &self.harms[starts[1]..ends[1]]);
        Case {
            row,
            key,
            rows,
            offset,
            about,
            damage,
            harms,
            since,
            until,
            excuse,
            was_read,
            reach,
            weight,
            count,
        }
    }
}

/// Collects cases, each with the details from which its rule describes it.
pub(crate) struct Tally<T> {
    table: Table,
    details: Vec<T>,
}

impl<'c, T: Clone + Send + Sync + 'c> Tally<T> {
    pub(crate) fn new() -> Self {
        Tally { table: Table::default(), details: Vec::new() }
    }

    pub(crate) fn add(&mut self, case: Case<'_>, details: T) {
        self.table.push(case);
        self.details.push(details);
    }

    /// The cases, with the functions that describe one and put it into words. A sentence is given the words for the fault near its
    /// case: " (0.4 s after broker 2 was killed)", or none.
    pub(crate) fn told(
        self,
        describe: impl Fn(T) -> Description + Send + Sync + 'c,
        sentence: impl Fn(T, &str) -> String + Send + Sync + 'c,
    ) -> Cases<'c> {
        self.told_with_observations(
            |_| Vec::new(),
            move |one, _| describe(one),
            move |one, _, around| sentence(one, around),
        )
    }

    /// Like [`Tally::told`], for cases that say who saw what at some `places`. One pass over the history finds that for many cases.
    pub(crate) fn told_with_observations(
        self,
        places: impl Fn(T) -> Vec<(KeyId, i64)> + Send + Sync + 'c,
        describe: impl Fn(T, &Observations) -> Description + Send + Sync + 'c,
        sentence: impl Fn(T, &Observations, &str) -> String + Send + Sync + 'c,
    ) -> Cases<'c> {
        let details = Box::new(Told { details: self.details, places, describe, sentence });
        Cases(vec![Kind { table: self.table, weight: 0, details }])
    }
}

/// The details of a tally's cases by their numbers, whatever their type.
trait Details: Send + Sync {
    fn places(&self, number: usize) -> Vec<(KeyId, i64)>;
    fn describe(&self, number: usize, seen: &Observations) -> Description;
    fn sentence(&self, number: usize, seen: &Observations, around: &str) -> String;
}

struct Told<T, P, D, S> {
    details: Vec<T>,
    places: P,
    describe: D,
    sentence: S,
}

impl<T, P, D, S> Details for Told<T, P, D, S>
where
    T: Clone + Send + Sync,
    P: Fn(T) -> Vec<(KeyId, i64)> + Send + Sync,
    D: Fn(T, &Observations) -> Description + Send + Sync,
    S: Fn(T, &Observations, &str) -> String + Send + Sync,
{
    fn places(&self, number: usize) -> Vec<(KeyId, i64)> {
        (self.places)(self.details[number].clone())
    }

    fn describe(&self, number: usize, seen: &Observations) -> Description {
        (self.describe)(self.details[number].clone(), seen)
    }

    fn sentence(&self, number: usize, seen: &Observations, around: &str) -> String {
        (self.sentence)(self.details[number].clone(), seen, around)
    }
}

/// The cases of one tally.
struct Kind<'c> {
    table: Table,
    /// What is added to the weight of each.
    weight: i64,
    details: Box<dyn Details + 'c>,
}

/// What a detector found. Its cases are numbered from 0.
#[derive(Default)]
pub struct Cases<'c>(Vec<Kind<'c>>);

impl<'c> Cases<'c> {
    /// These and cases of another kind.
    pub(crate) fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    /// These and cases of another kind, which make worse examples.
    pub(crate) fn before(mut self, other: Self) -> Self {
        self.0.iter_mut().for_each(|kind| kind.weight -= 1);
        self.and(other)
    }

    /// The numbers of all.
    pub fn numbers(&self) -> std::ops::Range<usize> {
        0..self.0.iter().map(|kind| kind.table.cases.len()).sum()
    }

    /// The case with this number.
    pub fn get(&self, number: usize) -> Case<'_> {
        let (kind, number) = self.find(number);
        let case = kind.table.get(number);
        case.weight(case.weight.saturating_add(kind.weight))
    }

    /// All of them, in the order of their numbers.
    pub fn iter(&self) -> impl Iterator<Item = Case<'_>> {
        self.numbers().map(|number| self.get(number))
    }

    /// What the rule states about the cases with these numbers.
    pub fn describe(&self, ctx: &Context<'_>, numbers: &[usize]) -> Vec<Description> {
        let seen = self.observe(ctx, numbers.iter().copied());
        let all = numbers.iter().map(|number| self.find(*number));
        all.map(|(kind, number)| kind.details.describe(number, &seen)).collect()
    }

    /// The sentences about the cases with these numbers, each with these words for the fault near it.
    pub fn sentences(&self, ctx: &Context<'_>, wanted: &[(usize, String)]) -> Vec<String> {
        let seen = self.observe(ctx, wanted.iter().map(|(number, _)| *number));
        let all = wanted.iter().map(|(number, around)| (self.find(*number), around));
        all.map(|((kind, number), around)| kind.details.sentence(number, &seen, around)).collect()
    }

    fn observe(&self, ctx: &Context<'_>, numbers: impl Iterator<Item = usize>) -> Observations {
        let all = numbers.map(|number| self.find(number));
        let places = Vec::from_iter(all.flat_map(|(kind, number)| kind.details.places(number)));
        if places.is_empty() { Observations::default() } else { Observations::collect(ctx, places) }
    }

    /// The kind of a case, and its number there.
    fn find(&self, mut number: usize) -> (&Kind<'c>, usize) {
        let mut at = 0;
        while number >= self.0[at].table.cases.len() {
            number -= self.0[at].table.cases.len();
            at += 1;
        }
        (&self.0[at], number)
    }
}
