//! All trials of a history.

use crate::entry::{Application, End, Entry};
use crate::outcome::Expected;
use crate::point::Point;
use crate::trial::{Exchange, Trial};
use perjury_history::{History, Kind, Process};
use perjury_report::report::ReasonDetail;
use perjury_report::words;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::collections::BTreeMap;

/// The trials by their numbers, and what was planned.
#[derive(Debug, Default)]
pub(crate) struct Sweep {
    pub(crate) trials: BTreeMap<u32, Trial>,
    /// The rehearsals that count, and the crash points.
    pub(crate) planned: Option<([u32; 2], Vec<Point>)>,
    /// The first row of a trial that cannot be read.
    pub(crate) unreadable: Option<u64>,
}

fn number(history: &History, row: usize, field: &str) -> Option<u32> {
    history.json(row)?.get(field)?.as_u64()?.try_into().ok()
}

fn parse<T: DeserializeOwned>(history: &History, row: usize) -> Option<T> {
    serde_json::from_value(json!({ history.f(row).as_str(): history.json(row)? })).ok()
}

impl Sweep {
    pub(crate) fn read(history: &History) -> Sweep {
        let mut sweep = Sweep::default();
        for row in 0..history.len() {
            if let Some(trial) = number(history, row, "trial")
                && sweep.take(history, row, trial).is_none()
            {
                sweep.unreadable.get_or_insert(row as u64);
            }
        }
        sweep
    }

    fn take(&mut self, history: &History, row: usize, trial: u32) -> Option<()> {
        let at = |row: usize| (row as u64, history.time(row).unwrap_or_default());
        let own =
            self.trials.entry(trial).or_insert_with(|| Trial { number: trial, ..Trial::default() });
        if !history.process(row).is_some_and(Process::is_client) {
            match parse(history, row)? {
                Entry::Planned { beside, points } => self.planned = Some(([trial, beside], points)),
                entry => own.push(at(row), entry),
            }
        } else if history.kind(row) == Kind::Invoke {
            let (life, request) = (number(history, row, "life")?, parse(history, row)?);
            let answer = history.pair(row).map(|end| (at(end), history.kind(end) == Kind::Ok));
            own.exchanges.push(Exchange { at: at(row), life, request, answer });
        }
        Some(())
    }

    /// The rehearsals that count; the last two if nothing was planned.
    pub(crate) fn rehearsals(&self) -> Vec<&Trial> {
        if let Some((numbers, _)) = &self.planned {
            return numbers.iter().filter_map(|number| self.trials.get(number)).collect();
        }
        let all: Vec<&Trial> = self.trials.values().filter(|trial| trial.point.is_none()).collect();
        all[all.len().saturating_sub(2)..].to_vec()
    }
}

/// The effects of each input, on which two rehearsals agree.
///
/// # Errors
/// What kept a rehearsal from its end, or that they differ. Then no trial can be judged.
pub fn rehearsed(rehearsals: &[&Trial]) -> Result<Expected, ReasonDetail> {
    let reason = |code: &str, message: String| Err(ReasonDetail { code: code.into(), message });
    let ends: Vec<&End> = rehearsals.iter().filter_map(|trial| trial.ended()).collect();
    if let Some(trouble) = ends.iter().rev().find_map(|end| end.trouble.clone()) {
        return Err(trouble);
    }
    let [one, other] = ends[..] else {
        return reason("unfinished", "The history ends before the rehearsals do.".into());
    };
    let (one, other) = (Expected::of(&one.effects), Expected::of(&other.effects));
    let inputs = &rehearsals[0].inputs;
    if inputs.iter().all(|input| one.total(input.id) + other.total(input.id) == 0) {
        return reason("no-effects", "No record had an effect in the rehearsals.".into());
    }
    let differing: Vec<_> = inputs.iter().filter(|input| one.differs(&other, input.id)).collect();
    let Some(first) = differing.first() else { return Ok(one) };
    let message = format!(
        "Two rehearsals without faults gave different effects for {}. Offset {} of {} had {} and then {}. If the application keeps state \
         of its own, clear it with --reset.",
        words::counted(differing.len() as u64, "record", "records"),
        first.offset,
        first.partition,
        one.total(first.id),
        other.total(first.id),
    );
    reason("rehearsals-differ", message)
}

/// The rows that the verdict of one trial rests on: its own, and those of the rehearsals. `None` for the history of a cluster.
pub fn rows_of(history: &History, trial: u64) -> Option<Vec<usize>> {
    Application::of(&history.header)?;
    let sweep = Sweep::read(history);
    let rehearsals = sweep.rehearsals();
    let is_kept = |n: u32| u64::from(n) == trial || rehearsals.iter().any(|one| one.number == n);
    Some(
        (0..history.len())
            .filter(|row| number(history, *row, "trial").is_some_and(is_kept))
            .collect(),
    )
}
