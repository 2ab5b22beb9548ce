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
    /// Whether all its faults were witnessed in a run that had planned it.
    pub(super) fn has_run(&self, audit: &Audit) -> bool {
        audit.outcomes().any(|(turn, outcome)| {
            turn.written.contains(&self.bug)
                && self.faults.iter().all(|one| outcome.struck.contains(one))
        })
    }

    pub(super) fn is_due(&self, audit: &Audit) -> bool {
        let tries = audit.turns.iter().filter(|turn| turn.written.contains(&self.bug)).count();
        !audit.skips_written
            && tries < TRIES_MAX
            && !self.has_run(audit)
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
