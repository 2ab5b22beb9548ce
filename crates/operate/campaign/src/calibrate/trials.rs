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
    /// The trial of each run of its campaign, by the run's position. It moves to `outcomes` when the run has ended.
    open: Vec<Option<Outcome>>,
    /// How many runs execute at a time. They mostly wait, so several per core do not disturb each other.
    pub parallel: NonZeroUsize,
    /// Whether to keep every run, not only those with an unexpected outcome.
    pub keep: bool,
}

impl Trials {
    /// The state after these outcomes, and the runs of the other trials.
    pub(super) fn plan(
        design: Design,
        outcomes: Vec<Outcome>,
    ) -> Result<(Trials, Vec<Resolved>), DesignError> {
        let done = BTreeSet::from_iter(outcomes.iter().map(|outcome| outcome.key.clone()));
        let (mut open, mut runs) = (Vec::new(), Vec::new());
        for trial in design.trials()?.iter().filter(|trial| !done.contains(&trial.key())) {
            open.push(Some(Outcome::planned(trial)));
            runs.push(Resolved::new(trial.key(), trial.plan()?));
        }
        Ok((Trials { design, outcomes, open, parallel: NonZeroUsize::MIN, keep: false }, runs))
    }

    /// How far it has got, in one line.
    #[must_use]
    pub fn progress(&self) -> String {
        let [found, accused] = [true, false].map(|has_bug| {
            let runs = self.outcomes.iter().filter(|one| one.bug.is_some() == has_bug);
            let all = runs.clone().count();
            format!("{} of {all}", runs.filter(|one| one.found()).count())
        });
        let done = self.outcomes.len();
        let total = done + self.open.iter().flatten().count();
        format!(
            "{done} of {total} runs · bug found in {found} · correct cluster accused in {accused}"
        )
    }
}

impl Search for Trials {
    fn learn(&mut self, ended: Ended<'_>) {
        for &index in ended.indices {
            let Some(dir) = ended.dir(index) else { continue };
            let Some(planned) = self.open.get_mut(index).and_then(Option::take) else { continue };
            let run = &ended.runs[index];
            let mut outcome = planned.after(&dir, run.problem.clone());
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
