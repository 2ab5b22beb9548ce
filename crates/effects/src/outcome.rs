//! Compares the effects of a trial with those of the rehearsals. Nothing else decides a verdict.

use crate::entry::{Application, Effects, End, Input, Promise};
use crate::trial::Trial;
use perjury_history::wire::{Offsets, Request};
use perjury_report::report::{ReasonDetail, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// How many effects each input has in each source. An input without any is filtered.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expected(BTreeMap<i64, BTreeMap<usize, u64>>);

impl Expected {
    /// Counts effects.
    pub fn of(effects: &Effects) -> Expected {
        let mut counts = Expected::default();
        for stream in effects {
            for id in &stream.ids {
                *counts.0.entry(*id).or_default().entry(stream.source).or_default() += 1;
            }
        }
        counts
    }

    /// How many effects an input has in all sources.
    pub fn total(&self, id: i64) -> u64 {
        self.0.get(&id).map_or(0, |sources| sources.values().sum())
    }

    pub(crate) fn count(&self, id: i64, source: usize) -> u64 {
        self.0.get(&id).and_then(|sources| sources.get(&source)).copied().unwrap_or(0)
    }

    pub(crate) fn differs(&self, other: &Expected, id: i64) -> bool {
        self.0.get(&id) != other.0.get(&id)
    }

    /// Whether an input lacks effects. One that went where it does not go without faults, such as to a dead-letter topic, lacks none.
    pub fn lacks(&self, got: &Expected, id: i64) -> bool {
        let is_diverted = got.sources(id).any(|(source, _)| self.count(id, source) == 0);
        !is_diverted && self.sources(id).any(|(source, n)| got.count(id, source) < n)
    }

    /// The first source in which an input has too many effects.
    pub(crate) fn exceeded(&self, got: &Expected, id: i64) -> Option<usize> {
        self.sources(id).find(|(source, n)| got.count(id, *source) > *n).map(|(source, _)| source)
    }

    fn sources(&self, id: i64) -> impl Iterator<Item = (usize, u64)> {
        self.0.get(&id).into_iter().flatten().map(|(source, n)| (*source, *n))
    }
}

/// What became of the input of a trial.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The effects that there are.
    pub got: Expected,
    /// Whether the application has worked on after the faults: each key's last record has its effects. Where all these are filtered, the
    /// committed offset has reached the end of the partition.
    pub has_worked_on: bool,
    /// Records that lack effects for good.
    pub lost: Vec<Input>,
    /// Records that lack effects, and may still get them.
    pub undetermined: Vec<Input>,
    /// Records with too many effects.
    pub repeated: Vec<Input>,
    /// Records whose first effect came after that of a later one of their key, each with that one's id.
    pub reordered: Vec<(Input, i64)>,
    /// Whether the effects of a key are in several partitions of a topic, where they have no order.
    pub is_spread: bool,
}

impl Outcome {
    /// The outcome of a trial that ends in this way.
    pub fn of(expected: &Expected, trial: &Trial, end: &End) -> Outcome {
        let got = Expected::of(&end.effects);
        let last = trial.last_fed.and_then(|(first, _)| trial.inputs.get(first..));
        let has_worked_on = last.is_some_and(|last| {
            let marked = last.iter().filter(|input| expected.total(input.id) > 0);
            let marks: BTreeMap<_, _> =
                marked.map(|one| ((&one.partition, &one.key), one.id)).collect();
            let marked: BTreeSet<&String> = marks.keys().map(|(partition, _)| *partition).collect();
            let is_done =
                |one: &Input| marked.contains(&one.partition) || is_passed(&end.committed, one);
            last.iter().all(is_done) && marks.values().all(|id| !expected.lacks(&got, *id))
        });
        let mut resumed = Offsets::new();
        for request in trial.requests() {
            if let Request::Fetch { offsets } = request {
                resumed.extend(offsets.clone());
            }
        }
        let is_at_rest = has_worked_on && end.trouble.is_none();
        let lacking = trial.inputs.iter().filter(|input| expected.lacks(&got, input.id));
        let (lost, undetermined) = lacking.cloned().partition(|input| {
            is_at_rest && (is_passed(&end.committed, input) || is_passed(&resumed, input))
        });
        let repeated = trial.inputs.iter().filter(|one| expected.exceeded(&got, one.id).is_some());
        let repeated = repeated.cloned().collect();
        let (reordered, is_spread) = order(&trial.inputs, &end.effects);
        Outcome { got, has_worked_on, lost, undetermined, repeated, reordered, is_spread }
    }

    /// How many records are lost, repeated and reordered, each with the promise that this would break.
    pub(crate) fn damage(&self) -> [(usize, Promise); 3] {
        [
            (self.lost.len(), Promise::AtLeastOnce),
            (self.repeated.len(), Promise::AtMostOnce),
            (self.reordered.len(), Promise::Order),
        ]
    }

    /// Why the trial does not show that the promises are kept, whatever damage it shows.
    pub fn doubt(&self, app: &Application, trial: &Trial) -> Option<ReasonDetail> {
        let reason = |code: &str, message: &str| {
            Some(ReasonDetail { code: code.into(), message: message.into() })
        };
        let unreadable = trial.requests().find_map(|request| match request {
            Request::Unreadable { why } => Some(why),
            _ => None,
        });
        let is_open = !self.undetermined.is_empty() && app.promises(Promise::AtLeastOnce);
        match (trial.ended(), unreadable) {
            (None, _) => reason("unfinished", "The history ends before the trial does."),
            (Some(End { trouble: Some(trouble), .. }), _) => Some(trouble.clone()),
            (_, Some(why)) => {
                reason("request-not-understood", &format!("A request could not be read: {why}."))
            }
            _ if trial.point.is_some() && !trial.is_reached => {
                reason("point-not-reached", "The application never sent that request.")
            }
            _ if is_open || !self.has_worked_on => {
                reason("application-stuck", "The application did not finish its input.")
            }
            _ if self.is_spread && app.promises(Promise::Order) => reason(
                "effects-without-order",
                "The effects of one key are in several partitions, where they have no order. Write them with the key of their input.",
            ),
            _ => None,
        }
    }

    /// The verdict of the trial by itself.
    pub fn verdict(&self, app: &Application, trial: &Trial) -> Verdict {
        if self.damage().iter().any(|(n, promise)| *n > 0 && app.promises(*promise)) {
            return Verdict::Invalid;
        }
        self.doubt(app, trial).map_or(Verdict::Valid, |_| Verdict::Unknown)
    }
}

fn is_passed(positions: &Offsets, input: &Input) -> bool {
    positions.get(&input.partition).is_some_and(|position| *position > input.offset)
}

/// The records that were overtaken, and whether a key's effects are in several streams of a source. Such a key is not judged.
fn order(inputs: &[Input], effects: &Effects) -> (Vec<(Input, i64)>, bool) {
    let by_id: BTreeMap<i64, &Input> = inputs.iter().map(|input| (input.id, input)).collect();
    let (mut homes, mut spread) = (BTreeMap::new(), BTreeSet::new());
    let mut overtaken = Vec::new();
    for (at, stream) in effects.iter().enumerate() {
        let (mut seen, mut newest) = (BTreeSet::new(), BTreeMap::<_, &Input>::new());
        for input in stream.ids.iter().filter(|id| seen.insert(**id)).filter_map(|id| by_id.get(id))
        {
            let key = (stream.source, &input.partition, &input.key);
            if *homes.entry(key).or_insert(at) != at {
                spread.insert(key);
            }
            let newest = newest.entry(key).or_insert(input);
            if newest.offset > input.offset {
                overtaken.push((key, input.id, newest.id));
            } else {
                *newest = input;
            }
        }
    }
    let judged = overtaken.into_iter().filter(|(key, ..)| !spread.contains(key));
    let by: BTreeMap<i64, i64> = judged.map(|(_, id, by)| (id, by)).collect();
    let reordered = inputs.iter().filter_map(|input| Some((input.clone(), *by.get(&input.id)?)));
    (reordered.collect(), !spread.is_empty())
}
