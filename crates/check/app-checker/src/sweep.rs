//! All trials of a history.

use crate::entry::{Application, Entry};
use crate::expected::Expected;
use crate::point::Point;
use crate::trial::{Exchange, Trial};
use perjury_history::{History, Kind, Process};
use perjury_report::report::ReasonDetail;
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
            let (process, request) = (number(history, row, "life")?, parse(history, row)?);
            let answer = history.pair(row).map(|end| (at(end), history.kind(end) == Kind::Ok));
            own.exchanges.push(Exchange { at: at(row), process, request, answer });
        }
        Some(())
    }

    /// What every trial must end with.
    pub(crate) fn expected(&self, app: &Application) -> Result<Expected, ReasonDetail> {
        let late_ms = self.trials.values().filter_map(|trial| trial.ended()?.late_ms).max();
        Ok(Expected {
            late_ms: late_ms.unwrap_or(0),
            ..Expected::rehearsed(app, &self.rehearsals())?
        })
    }

    /// The rehearsals that count: those of the plan and any later one, or the last two if nothing was planned.
    pub(crate) fn rehearsals(&self) -> Vec<&Trial> {
        if let Some((numbers, _)) = &self.planned {
            let is_later = |one: &&Trial| {
                one.point.is_none()
                    && one.is_over()
                    && numbers.iter().all(|number| *number < one.number)
            };
            let planned = numbers.iter().filter_map(|number| self.trials.get(number));
            return planned.chain(self.trials.values().filter(is_later)).collect();
        }
        let all: Vec<&Trial> = self.trials.values().filter(|trial| trial.point.is_none()).collect();
        all[all.len().saturating_sub(2)..].to_vec()
    }

    /// The rows that the verdict of one trial rests on: its own, and those of the rehearsals.
    pub(crate) fn rows_of(&self, history: &History, trial: u32) -> Vec<usize> {
        let rehearsals = self.rehearsals();
        let is_kept = |n: u32| n == trial || rehearsals.iter().any(|one| one.number == n);
        let is_own = |row: &usize| number(history, *row, "trial").is_some_and(is_kept);
        (0..history.len()).filter(is_own).collect()
    }
}
