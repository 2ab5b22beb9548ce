//! The schedules of `written.toml`.

use super::Audit;
use super::settings::Values;
use super::strike::Strike;
use perjury_worker::plan::Workload;
use serde::Deserialize;
use std::sync::LazyLock;

/// The faults that show one known bug.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Written {
    pub(super) bug: String,
    pub(super) workload: Workload,
    #[serde(default)]
    pub(super) set: Values,
    pub(super) faults: Vec<Strike>,
    /// Whether its faults repeat throughout one of the later rounds, in which the brokers meet no others.
    #[serde(default)]
    pub(super) alone: bool,
    /// In how many runs its faults are to be witnessed.
    #[serde(default = "once")]
    pub(super) runs: usize,
}

fn once() -> usize {
    1
}

#[derive(Default, Deserialize)]
struct File {
    schedule: Vec<Written>,
}

/// A test reads the file, and fails if it has a mistake.
pub(super) static WRITTEN: LazyLock<Vec<Written>> = LazyLock::new(|| {
    toml::from_str::<File>(include_str!("written.toml")).unwrap_or_default().schedule
});

/// How often a schedule is planned whose faults do not all come, as when an event fails to happen.
const TRIES_MAX: usize = 2;

impl Written {
    /// In how many of the runs that had planned it all its faults were witnessed.
    pub(super) fn witnessed_runs(&self, audit: &Audit) -> usize {
        let runs = audit.outcomes().filter(|(turn, outcome)| {
            turn.written.contains(&self.bug)
                && self.faults.iter().all(|one| outcome.struck.contains(one))
        });
        runs.count()
    }

    /// Whether it is due, and waits for brokers with remote storage.
    pub(super) fn needs_remote_storage(&self, audit: &Audit) -> bool {
        self.set.contains_key("tiered_storage")
            && self.is_due(audit)
            && self.faults.iter().all(|one| audit.wants(one.action))
            && audit.bases.iter().any(|base| base.worker.workload == self.workload)
    }

    pub(super) fn is_due(&self, audit: &Audit) -> bool {
        let tries = audit.turns.iter().filter(|turn| turn.written.contains(&self.bug)).count();
        !audit.skips_written
            && tries < TRIES_MAX
            && self.witnessed_runs(audit) < self.runs
            && !audit.has_found(&self.bug)
    }
}

/// Whether this fault is known to bring about a bug that the audit has found. Repeating it would only hide others. A plain kill or
/// pause does much else, and stays.
pub(super) fn provokes_found(audit: &Audit, strike: Strike) -> bool {
    let is_special = strike.api.is_some() || strike.long || strike.state.cause().is_some();
    let provokes = |one: &&Written| one.faults.iter().any(|own| own.is_like(strike));
    is_special && WRITTEN.iter().filter(provokes).any(|one| audit.has_found(&one.bug))
}
