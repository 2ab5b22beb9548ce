//! A calibration as a search: it queues all its runs at once, and keeps the outcome of each.

use super::design::{Design, DesignError};
use super::outcome::Outcome;
use crate::matrix::Resolved;
use crate::search::{Ended, Execution, Search};
use perjury_store::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::time::Duration;

/// A run that takes longer, with everything, is cut short.
const RUN_TIME_MAX: Duration = Duration::from_secs(120);

/// The state of a calibration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Trials {
    /// What was asked for.
    pub design: Design,
    /// In the order in which their runs ended.
    pub outcomes: Vec<Outcome>,
    /// How many runs execute at a time. They mostly wait, so several per core do not disturb each other.
    pub parallel: NonZeroUsize,
    /// Whether to keep every run, not only those with an unexpected outcome.
    pub keep: bool,
}

impl Trials {
    pub(super) fn new(design: Design, outcomes: Vec<Outcome>) -> Trials {
        Trials { design, outcomes, parallel: NonZeroUsize::MIN, keep: false }
    }

    /// The runs that have no outcome. The summary of each is its key.
    pub(super) fn open_runs(&self) -> Result<Vec<Resolved>, DesignError> {
        let done = BTreeSet::from_iter(self.outcomes.iter().map(|outcome| outcome.key.as_str()));
        let mut trials = self.design.trials()?;
        trials.retain(|trial| !done.contains(trial.key().as_str()));
        trials.iter().map(|trial| Ok(Resolved::new(trial.key(), trial.plan()?))).collect()
    }

    /// How far it has got, in one line.
    #[must_use]
    pub fn progress(&self) -> String {
        let [found, accused] = [true, false].map(|has_bug| {
            let runs = self.outcomes.iter().filter(|one| one.bug.is_some() == has_bug);
            let all = runs.clone().count();
            format!("{} of {all}", runs.filter(|one| one.found()).count())
        });
        let (done, total) = (self.outcomes.len(), self.design.trials().map_or(0, |all| all.len()));
        format!(
            "{done} of {total} runs · bug found in {found} · correct cluster accused in {accused}"
        )
    }
}

impl Search for Trials {
    fn learn(&mut self, ended: Ended<'_>) {
        let trials = self.design.trials().unwrap_or_default();
        for &index in ended.indices {
            let run = &ended.runs[index];
            let trial = trials.iter().find(|trial| trial.key() == run.summary);
            let (Some(trial), Some(dir)) = (trial, ended.dir(index)) else { continue };
            let mut outcome = Outcome::of(trial, &dir, run.problem.clone());
            let is_kept = self.keep || outcome.is_unexpected();
            outcome.run = outcome.run.filter(|_| is_kept);
            self.outcomes.push(outcome);
            // After a crash before the outcome is saved, the queue repeats a run whose directory is gone.
            let needless = run.run.iter().filter(|_| !is_kept).chain(&run.earlier);
            for id in needless.filter_map(|id| id.parse::<RunId>().ok()) {
                if let Err(error) = ended.store.remove_run(&id) {
                    tracing::warn!(%error, "cannot delete a run of the calibration");
                }
            }
        }
    }

    fn execution(&self) -> Execution {
        let (parallel, patience) = (self.parallel.get(), Some(RUN_TIME_MAX));
        Execution { parallel, patience, ..Execution::default() }
    }
}
