//! Compares the effects of a trial with those of the rehearsals. Nothing else decides a verdict.

use crate::entry::{Application, Effects, End, Input, Part, Promise};
use crate::expected::{Counts, Expected};
use crate::trial::Trial;
use perjury_history::wire::{Offsets, Request};
use perjury_report::report::{ReasonDetail, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// A kind of damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Harm {
    /// Records lack effects for good.
    Lost,
    /// Aborted records have effects.
    Aborted,
    /// Records have too many effects.
    Repeated,
    /// Rows of the state are wrong.
    State,
    /// Effects have other contents.
    Altered,
    /// Effects have overtaken earlier ones.
    Reordered,
    /// The application does not go back to work by itself.
    Stalled,
}

impl Harm {
    pub(crate) const ALL: [Harm; 7] = [
        Harm::Lost,
        Harm::Aborted,
        Harm::Repeated,
        Harm::State,
        Harm::Altered,
        Harm::Reordered,
        Harm::Stalled,
    ];

    /// Whether it breaks the application's promise. Whoever names a state or asks for aborted input wants these judged.
    pub fn breaks(self, app: &Application) -> bool {
        match self {
            Harm::Lost => app.promises(Promise::AtLeastOnce),
            Harm::Repeated => app.promises(Promise::AtMostOnce),
            Harm::Altered => app.promises(Promise::ExactlyOnce),
            Harm::Reordered => app.promises(Promise::Order),
            Harm::Aborted | Harm::State | Harm::Stalled => true,
        }
    }
}

/// What became of the input of a trial.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The effects that there are.
    pub got: Counts,
    /// Whether the application has worked on after the faults: each key's last record has its effects. Where all these are filtered, the
    /// application has moved past them.
    pub has_worked_on: bool,
    /// Records that lack effects for good.
    pub lost: Vec<Input>,
    /// Records that lack effects, and may still get them.
    pub undetermined: Vec<Input>,
    /// Records with too many effects.
    pub repeated: Vec<Input>,
    /// Aborted records with effects.
    pub aborted: Vec<Input>,
    /// Records whose effects have other contents.
    pub altered: Vec<Input>,
    /// How many rows of the state are wrong for good.
    pub wrong_rows: usize,
    /// Whether the state or contents differ, without that being proof.
    pub is_unsettled: bool,
    /// Whether another trial had results later than this one waited for them.
    pub is_hasty: bool,
    /// Records whose first effect came after that of a later one of their key, each with that one's id.
    pub reordered: Vec<(Input, i64)>,
    /// Whether the effects of a key are in several partitions of a topic, where they have no order.
    pub is_spread: bool,
    /// Whether the application stopped working, and no liveness probe would have helped. Only a trial that runs alone proves that.
    pub has_stall: bool,
    /// Whether that is proved.
    pub is_stalled: bool,
}

impl Outcome {
    /// The outcome of a trial that ends in this way.
    pub fn of(expected: &Expected, trial: &Trial, end: &End) -> Outcome {
        let got = Counts::of(&end.effects);
        let resumed = last_starts(trial);
        // What a command has fed cannot be read again.
        let is_behind = |input: &Input| {
            expected.app.inputs.is_empty()
                || is_passed(&end.committed, input)
                || is_passed(&resumed, input)
        };
        let is_through = end.waited_ms.is_some() && trial.inputs.iter().all(is_behind);
        let wrong_rows = expected.wrong_rows(trial, end).unwrap_or(0);
        let has_worked_on =
            trial.last_fed.and_then(|(first, _)| trial.inputs.get(first..)).is_some_and(|last| {
                if expected.app.effects.is_empty() {
                    return wrong_rows == 0 || is_through;
                }
                let marked = last.iter().filter(|input| expected.counts.total(input.id) > 0);
                let marks: BTreeMap<_, _> =
                    marked.map(|one| ((&one.partition, &one.key), one.id)).collect();
                let marked: BTreeSet<&String> =
                    marks.keys().map(|(partition, _)| *partition).collect();
                let is_done = |one: &Input| marked.contains(&one.partition) || is_behind(one);
                // An application that swallows errors may never mend its connection, and commit the last records too.
                let has_given_up = is_through && trial.failure().is_some();
                has_given_up
                    || last.iter().all(is_done)
                        && marks.values().all(|id| !expected.counts.lacks(&got, *id))
            });
        let is_hasty = end
            .waited_ms
            .is_some_and(|waited| waited < expected.late_ms.saturating_add(expected.late_ms / 4));
        let is_final = end.trouble.is_none() && !is_hasty;
        let having = |all: &[Input], has: &dyn Fn(&Input) -> bool| -> Vec<Input> {
            all.iter().filter(|one| has(one)).cloned().collect()
        };
        let lacking = having(&trial.inputs, &|one| expected.lacks(&got, one.id));
        let (lost, undetermined) =
            lacking.into_iter().partition(|input| is_final && has_worked_on && is_behind(input));
        let repeated = having(&trial.inputs, &|one| {
            one.part == Part::Plain && expected.exceeded(&got, one.id).is_some()
        });
        let aborted =
            having(&trial.others, &|one| one.part == Part::Aborted && got.total(one.id) > 0);
        let has_same_input =
            trial.inputs.iter().all(|one| one.part == Part::Plain) && !expected.has_diverted(&got);
        let mut altered = having(&trial.inputs, &|one| {
            has_same_input && expected.altered(&got, one.id).is_some()
        });
        let (proves_contents, proves_state) =
            (is_final && has_worked_on, is_final && is_through && has_same_input);
        let is_unsettled =
            !altered.is_empty() && !proves_contents || wrong_rows > 0 && !proves_state;
        altered.retain(|_| proves_contents);
        let wrong_rows = if proves_state { wrong_rows } else { 0 };
        let (reordered, is_spread) = order(&trial.inputs, &end.effects);
        let has_stall = has_stall(&expected.app, end);
        Outcome {
            has_stall,
            is_stalled: has_stall && trial.is_alone,
            got,
            has_worked_on,
            lost,
            undetermined,
            repeated,
            aborted,
            altered,
            wrong_rows,
            is_unsettled,
            is_hasty,
            reordered,
            is_spread,
        }
    }

    /// The records with this damage. A wrong state and a stall name none.
    pub(crate) fn records(&self, harm: Harm) -> Vec<&Input> {
        match harm {
            Harm::Lost => self.lost.iter().collect(),
            Harm::Aborted => self.aborted.iter().collect(),
            Harm::Repeated => self.repeated.iter().collect(),
            Harm::State | Harm::Stalled => Vec::new(),
            Harm::Altered => self.altered.iter().collect(),
            Harm::Reordered => self.reordered.iter().map(|(input, _)| input).collect(),
        }
    }

    /// How many records or rows have this damage. A stall counts once.
    pub fn count(&self, harm: Harm) -> u64 {
        match harm {
            Harm::State => self.wrong_rows as u64,
            Harm::Stalled => self.is_stalled.into(),
            _ => self.records(harm).len() as u64,
        }
    }

    /// The kinds of damage that break a promise, the worst first.
    pub fn violations(&self, app: &Application) -> impl Iterator<Item = Harm> {
        Harm::ALL.into_iter().filter(move |harm| harm.breaks(app) && self.count(*harm) > 0)
    }

    /// Whether results that are due have not come, and may still.
    pub fn is_open(&self, app: &Application) -> bool {
        self.is_unsettled || !self.undetermined.is_empty() && Harm::Lost.breaks(app)
    }

    /// Whether there is nothing to wait for.
    pub fn is_whole(&self, app: &Application) -> bool {
        !self.is_open(app)
            && !self
                .violations(app)
                .any(|harm| matches!(harm, Harm::Lost | Harm::State | Harm::Altered))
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
        let is_open = self.is_open(app);
        match (trial.ended(), unreadable) {
            (None, _) => reason("unfinished", "The history ends before the trial does."),
            _ if self.has_stall => reason(
                "stall-not-repeated",
                "The application stopped working, and the trial was not repeated alone.",
            ),
            (Some(End { trouble: Some(trouble), .. }), _) => Some(trouble.clone()),
            (_, Some(why)) => {
                reason("request-not-understood", &format!("A request could not be read: {why}."))
            }
            _ if trial.point.is_some() && !trial.is_reached() => {
                reason("point-not-reached", "The application never sent that request.")
            }
            _ if is_open && self.is_hasty => reason(
                "late-effects",
                "Another trial had its results later than this one waited for them.",
            ),
            _ if is_open || !self.has_worked_on => {
                reason("application-stuck", "The application did not finish its input.")
            }
            _ if self.is_spread && app.promises(Promise::Order) => reason(
                "effects-without-order",
                "The effects of one key are in several partitions, where they have no order. Write them with the key of their input.",
            ),
            (Some(End { stalled_ms: Some(ms), .. }), _) => reason(
                "fault-too-late",
                &format!(
                    "The machine delayed Perjury by {ms} ms, so the fault may have missed the work. Repeat it when the machine is less busy."
                ),
            ),
            _ => None,
        }
    }

    /// The verdict of the trial by itself.
    pub fn verdict(&self, app: &Application, trial: &Trial) -> Verdict {
        if self.violations(app).next().is_some() {
            return Verdict::Invalid;
        }
        self.doubt(app, trial).map_or(Verdict::Valid, |_| Verdict::Unknown)
    }
}

fn has_stall(app: &Application, end: &End) -> bool {
    let Some(stall) = &end.stall else { return false };
    match &end.trouble {
        // Perjury's own failure proves nothing.
        Some(trouble) => !["interrupted", "client-error"].contains(&&*trouble.code),
        None => !app.liveness_probe || stall.exit.is_some(),
    }
}

/// Where each topic-partition was last begun to be read.
fn last_starts(trial: &Trial) -> Offsets {
    let mut resumed = Offsets::new();
    for request in trial.requests() {
        if let Request::Fetch { offsets } = request {
            resumed.extend(offsets.clone());
        }
    }
    resumed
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
