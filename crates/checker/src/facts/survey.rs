//! What takes every row of a history and none of its tables: counts, coverage, and how sends went on after the faults.
//!
//! The surveys of consecutive pieces add up to that of the whole.

use super::availability::Progress;
use super::counts::{self, OkOps};
use crate::observations::{FaultTimeline, Recording};
use crate::report::Counts;
use perjury_history::Kind;
use serde::{Deserialize, Serialize};

/// The survey of a history, or of a piece of one.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Survey {
    /// How many operations clients invoked.
    invocations: u64,
    /// The outcomes and errors of those that completed.
    pub(crate) counts: Counts,
    pub(crate) ok: OkOps,
    /// How many operations there are of each kind that the plan demands.
    pub(crate) demanded: Vec<u64>,
    /// How sends continued once all faults were healed.
    pub(crate) progress: Progress,
}

impl Survey {
    pub(crate) fn of(history: &Recording<'_>, around: &FaultTimeline) -> Self {
        Survey {
            invocations: history.client_rows(|_| true, |kind| kind == Kind::Invoke).count() as u64,
            counts: counts::completions(history),
            ok: OkOps::count(history, &bands(around)),
            demanded: history.demands().iter().map(|one| history.done(one)).collect(),
            progress: Progress::after_faults(history, around),
        }
    }

    /// Adds the survey of the rows that follow.
    pub(crate) fn append(&mut self, next: Survey) {
        self.invocations += next.invocations;
        counts::add(&mut self.counts, next.counts);
        self.ok.add(next.ok);
        self.demanded.resize(next.demanded.len(), 0);
        self.demanded.iter_mut().zip(next.demanded).for_each(|(all, more)| *all += more);
        self.progress.append(next.progress);
    }

    /// How many operations the whole history has.
    pub(crate) fn operations(&self, history: &Recording<'_>) -> u64 {
        self.invocations.max(history.operations())
    }
}

/// The bands of witnessed faults, merged.
fn bands(around: &FaultTimeline) -> Vec<(i64, i64)> {
    let witnessed = around.faults.iter().filter(|f| f.witnessed);
    let mut all: Vec<(i64, i64)> =
        witnessed.filter_map(|f| Some((f.start?, around.end_of(f)?))).collect();
    all.sort_unstable();
    let mut merged: Vec<(i64, i64)> = Vec::new();
    for (start, end) in all {
        match merged.last_mut() {
            Some((_, last)) if start <= *last => *last = (*last).max(end),
            _ => merged.push((start, end)),
        }
    }
    merged
}
