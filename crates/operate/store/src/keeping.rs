//! The one rule for what may be deleted. Every way of deleting runs asks it.

use crate::builds::BuildHistory;
use crate::id::RunId;
use crate::index::{Index, IndexError};
use crate::links::SharedRuns;
use crate::run_dir::RunDir;
use crate::summary::RunStatus;
use crate::triage::Triages;
use chrono::{DateTime, Utc};
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::catalogue::groups::COMMIT_REGRESSION;
use perjury_report::{Report, Verdict, watched};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// How the first note of a watch begins if the user's command did not succeed.
const COMMAND_FAILURES: [&str; 2] = ["The command ", "The watch ended before the command"];

/// Why a run must stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kept {
    /// The directory is where a run would be, but holds something else.
    NoRun,
    /// Its writer is alive.
    Running,
    /// Its history has no report, and may hold a violation.
    Unchecked,
    /// Somebody pinned it.
    Pinned,
    /// A ticket or a decision on a finding refers to it.
    Ticket,
    /// A share link that has not expired shows it.
    Shared,
    /// It is a watch that found damage, or whose command failed.
    FailedWatch,
    /// Its campaign has not ended, and may be resumed.
    Campaign,
    /// It is the first, the newest or the smallest run that shows a finding.
    Example,
    /// The brokers of a run that stays had their files in its directory.
    Host,
}

impl Kept {
    /// The runs that stay for this reason, as a noun phrase.
    #[must_use]
    pub fn runs(self) -> &'static str {
        match self {
            Kept::NoRun => "directories that are not runs",
            Kept::Running => "runs in progress",
            Kept::Unchecked => "unchecked runs",
            Kept::Pinned => "pinned runs",
            Kept::Ticket => "runs with a ticket or a decision",
            Kept::Shared => "runs with a share link",
            Kept::FailedWatch => "failed watches",
            Kept::Campaign => "runs of campaigns that have not ended",
            Kept::Example => "examples of findings",
            Kept::Host => "runs that hold the brokers' files of other kept runs",
        }
    }
}

impl Index {
    /// The runs that must stay, by their ids. `held` has those of campaigns that have not ended. It refreshes the index.
    ///
    /// # Errors
    /// [`IndexError`] when the index, the decisions or the share links cannot be read. Then no run is known to be free.
    pub fn kept(
        &self,
        held: &BTreeSet<String>,
        now: DateTime<Utc>,
    ) -> Result<BTreeMap<String, Kept>, IndexError> {
        self.refresh_all()?;
        let (store, triages) = (self.store(), Triages::of(self.store()).all()?);
        let decided = BTreeSet::from_iter(triages.iter().flat_map(|triage| &triage.runs));
        let shared = SharedRuns::of(store.root()).at(now)?;
        let examples = best_examples(&*self.history()?);
        let (mut kept, mut hosts) = (BTreeMap::new(), Vec::new());
        for run in self.all()? {
            let Some(dir) = run.id.parse::<RunId>().ok().and_then(|id| store.run_dir(&id).ok())
            else {
                continue;
            };
            let plan = dir.plan::<Value>().ok().flatten().unwrap_or_default();
            let has_ticket = dir.has_ticket() || decided.contains(&run.id);
            let reasons = [
                (Kept::NoRun, run.verdict.is_none() && !dir.is_run()),
                (Kept::Running, run.status == RunStatus::Running),
                (Kept::Unchecked, run.verdict.is_none() && dir.has_events()),
                (Kept::Pinned, dir.is_pinned()),
                (Kept::Ticket, has_ticket),
                (Kept::Shared, shared.contains(&run.id)),
                (Kept::FailedWatch, plan["watch"].is_object() && has_failed(&dir)),
                (Kept::Campaign, held.contains(&run.id)),
                (Kept::Example, examples.contains(&run.id)),
            ];
            if let Some((why, _)) = reasons.into_iter().find(|(_, holds)| *holds) {
                kept.insert(run.id, why);
                hosts.extend(plan["round"]["data_in"].as_str().map(str::to_owned));
            }
        }
        for host in hosts {
            kept.entry(host).or_insert(Kept::Host);
        }
        Ok(kept)
    }
}

/// The first, the newest and the smallest stored run of each finding.
fn best_examples(history: &BuildHistory) -> BTreeSet<String> {
    let mut best = BTreeSet::new();
    for key in history.findings.keys() {
        let all = history.examples(key);
        let chosen = [all.first(), all.last(), all.iter().min_by_key(|run| run.operations)];
        best.extend(chosen.into_iter().flatten().map(|run| run.id.clone()));
    }
    best
}

/// Whether the report of a watch has anything on which a watch can fail. Its verdict may be *valid* all the same.
fn has_failed(watch: &RunDir) -> bool {
    let Ok(report) = watch.report::<Report>() else { return true };
    report.is_some_and(|report| {
        let has = |name: &str| report.anomalies.get(name).is_some_and(|one| one.count > 0);
        let first_note = report.notes.first().map_or("", String::as_str);
        report.verdict == Verdict::Invalid
            || report.ledger.as_ref().is_some_and(|all| all.fates.lost + all.fates.duplicated > 0)
            || has(COMMIT_REGRESSION.name)
            || has(BROKER_EXCEPTION.name)
            || watched::weakened(&report.availability.faults).next().is_some()
            || COMMAND_FAILURES.iter().any(|words| first_note.starts_with(words))
    })
}
