//! A calibration as a search: it queues all its runs at once, and keeps the outcome of each.

use super::design::{Design, DesignError};
use super::outcome::Outcome;
use crate::matrix::Resolved;
use crate::search::{Ended, Execution, Search};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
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
}

impl Trials {
    /// The runs that have no outcome. The summary of each is its key.
    pub(super) fn open_runs(&self) -> Result<Vec<Resolved>, DesignError> {
        let done = BTreeSet::from_iter(self.outcomes.iter().map(|outcome| outcome.key.as_str()));
        let open =
            self.design.trials()?.into_iter().filter(|trial| !done.contains(trial.key().as_str()));
        open.map(|trial| Ok(Resolved::new(trial.key(), trial.plan()?))).collect()
    }
}

impl Search for Trials {
    fn learn(&mut self, ended: Ended<'_>) {
        let trials = self.design.trials().unwrap_or_default();
        for &index in ended.indices {
            let run = &ended.runs[index];
            if let Some(trial) = trials.iter().find(|trial| trial.key() == run.summary)
                && let Some(dir) = ended.dir(index)
            {
                self.outcomes.push(Outcome::of(trial, &dir, run.problem.clone()));
            }
        }
    }

    fn execution(&self) -> Execution {
        Execution { patience: Some(RUN_TIME_MAX), ..Execution::default() }
    }
}
