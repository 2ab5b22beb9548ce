//! What the rehearsals say that every trial must end with.

use crate::entry::{Application, Effects, End};
use crate::trial::Trial;
use perjury_report::report::ReasonDetail;
use perjury_report::words;
use std::collections::{BTreeMap, BTreeSet};

/// The effects of each input in each source, as the sorted checksums of their contents. An input without any is filtered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counts(BTreeMap<i64, BTreeMap<usize, Vec<Option<u32>>>>);

impl Counts {
    /// Counts effects.
    pub fn of(effects: &Effects) -> Counts {
        let mut counts = Counts::default();
        for stream in effects {
            for (at, id) in stream.ids.iter().enumerate() {
                let own = counts.0.entry(*id).or_default().entry(stream.source).or_default();
                own.push(stream.checksums.get(at).copied());
            }
        }
        counts.0.values_mut().flat_map(BTreeMap::values_mut).for_each(|own| own.sort_unstable());
        counts
    }

    /// How many effects an input has in all sources.
    pub fn total(&self, id: i64) -> u64 {
        self.sources(id).map(|(_, n)| n).sum()
    }

    pub(crate) fn count(&self, id: i64, source: usize) -> u64 {
        self.contents(id, source).len() as u64
    }

    fn contents(&self, id: i64, source: usize) -> &[Option<u32>] {
        self.0.get(&id).and_then(|sources| sources.get(&source)).map_or(&[], Vec::as_slice)
    }

    fn sources(&self, id: i64) -> impl Iterator<Item = (usize, u64)> {
        self.0.get(&id).into_iter().flatten().map(|(source, own)| (*source, own.len() as u64))
    }

    /// Whether an input went where it does not go here, such as to a dead-letter topic.
    fn is_diverted(&self, got: &Counts, id: i64) -> bool {
        got.sources(id).any(|(source, _)| self.count(id, source) == 0)
    }

    /// Whether an input has fewer effects than here, and was not diverted.
    pub(crate) fn lacks(&self, got: &Counts, id: i64) -> bool {
        !self.is_diverted(got, id) && self.sources(id).any(|(source, n)| got.count(id, source) < n)
    }
}

/// The results without faults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expected {
    /// The effects in the first rehearsal.
    pub counts: Counts,
    /// The longest silence after which missing results came in any trial, in milliseconds.
    pub late_ms: u64,
    pub(crate) app: Application,
    /// The sources on whose contents all rehearsals agree.
    pub(crate) compared: BTreeSet<usize>,
    /// The state before the last records, if the rehearsals agree on it.
    pub settled: Option<Vec<u32>>,
    pub(crate) state: Vec<u32>,
}

fn reason<T>(code: &str, message: impl Into<String>) -> Result<T, ReasonDetail> {
    Err(ReasonDetail { code: code.into(), message: message.into() })
}

impl Expected {
    /// What one rehearsal by itself shows.
    pub fn of(app: &Application, end: &End) -> Expected {
        let with_contents = end.effects.iter().filter(|stream| !stream.checksums.is_empty());
        Expected {
            counts: Counts::of(&end.effects),
            late_ms: 0,
            app: app.clone(),
            compared: with_contents.map(|stream| stream.source).collect(),
            settled: None,
            state: end.state.clone(),
        }
    }

    /// What two or more rehearsals agree on.
    ///
    /// # Errors
    /// What kept a rehearsal from its end, or that they differ. Then no trial can be judged.
    pub fn rehearsed(app: &Application, rehearsals: &[&Trial]) -> Result<Expected, ReasonDetail> {
        let ends: Vec<&End> = rehearsals.iter().filter_map(|trial| trial.ended()).collect();
        if let Some(trouble) = ends.iter().rev().find_map(|end| end.trouble.clone()) {
            return Err(trouble);
        }
        if ends.len() < rehearsals.len().max(2) {
            return reason("unfinished", "The history ends before the rehearsals do.");
        }
        let mut expected =
            Expected { settled: rehearsals[0].settled.clone(), ..Expected::of(app, ends[0]) };
        for other in &rehearsals[1..] {
            expected.agree(other)?;
        }
        let has_none =
            rehearsals[0].inputs.iter().all(|input| expected.counts.total(input.id) == 0);
        if has_none && (expected.state.is_empty() || !app.effects.is_empty()) {
            return reason("no-effects", "No record had an effect in the rehearsals.");
        }
        Ok(expected)
    }

    /// Keeps what a further rehearsal agrees on.
    ///
    /// # Errors
    /// That it has other effects or another state.
    pub fn agree(&mut self, rehearsal: &Trial) -> Result<(), ReasonDetail> {
        let Some(end) = rehearsal.ended() else { return Ok(()) };
        let (one, other, inputs) = (&self.counts, Counts::of(&end.effects), &rehearsal.inputs);
        self.settled.take_if(|state| rehearsal.settled.as_ref() != Some(state));
        // One difference shows that contents depend on more than the input, so the others may agree by chance.
        self.compared.retain(|at| {
            inputs.iter().all(|input| one.contents(input.id, *at) == other.contents(input.id, *at))
        });
        if self.state != end.state {
            let message = "Two rehearsals without faults ended in different states. Leave times and generated ids out of --state, and clear \
                           the state with --reset.";
            return reason("rehearsals-differ", message);
        }
        let is_judged_alone = |id| self.app.each.is_some() && one.total(id) != other.total(id);
        let differing = inputs.iter().filter(|input| {
            one.sources(input.id).ne(other.sources(input.id)) && !is_judged_alone(input.id)
        });
        let differing: Vec<_> = differing.collect();
        let Some(first) = differing.first() else { return Ok(()) };
        let message = format!(
            "Two rehearsals without faults gave different effects for {}. Offset {} of {} had {} and then {}. If the application combines \
             records, as a cache or a sum does, give --state in place of --effects. If it keeps state of its own, clear that with --reset.",
            words::counted(differing.len() as u64, "record", "records"),
            first.offset,
            first.partition,
            one.total(first.id),
            other.total(first.id),
        );
        reason("rehearsals-differ", message)
    }

    /// How many effects an input must have in all sources.
    pub fn total(&self, id: i64) -> u64 {
        self.app.each.map_or_else(|| self.counts.total(id), u64::from)
    }

    pub(crate) fn lacks(&self, got: &Counts, id: i64) -> bool {
        match self.app.each {
            Some(each) if self.counts.total(id) != u64::from(each) => got.total(id) < each.into(),
            _ => self.counts.lacks(got, id),
        }
    }

    /// The first source in which an input has too many effects.
    pub(crate) fn exceeded(&self, got: &Counts, id: i64) -> Option<usize> {
        let found = match self.app.each {
            Some(each) if self.counts.total(id) != u64::from(each) => {
                got.sources(id).next().filter(|_| got.total(id) > each.into())
            }
            _ => self.counts.sources(id).find(|(source, n)| got.count(id, *source) > *n),
        };
        found.map(|(source, _)| source)
    }

    /// The first source in which an input has the right number of effects, but other contents.
    pub fn altered(&self, got: &Counts, id: i64) -> Option<usize> {
        self.compared.iter().copied().find(|source| {
            let (due, own) = (self.counts.contents(id, *source), got.contents(id, *source));
            due.len() == own.len() && due != own
        })
    }

    /// Whether a record went elsewhere than without faults. Sums are then rightly different.
    pub(crate) fn has_diverted(&self, got: &Counts) -> bool {
        got.0.keys().any(|id| self.counts.is_diverted(got, *id))
    }

    /// How many rows of a trial's state are wrong, missing or surplus; `None` if the rehearsals do not say.
    pub(crate) fn wrong_rows(&self, trial: &Trial, end: &End) -> Option<usize> {
        let due = if trial.last_fed.is_some() { &self.state } else { self.settled.as_ref()? };
        let mut rest = end.state.iter().peekable();
        let same = due.iter().filter(|row| {
            while rest.next_if(|own| own < row).is_some() {}
            rest.next_if_eq(row).is_some()
        });
        Some(due.len().max(end.state.len()) - same.count())
    }
}
