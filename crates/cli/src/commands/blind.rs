//! `perjury calibrate --blind`: how many bugs an audit finds that it is not told about, and how soon.
//!
//! Each audit is an ordinary campaign in a store of its own. The bug is only a setting of its cluster, which its search never reads.

use super::audit::{Request, execute};
use super::run::Stderr;
use crate::exit;
use crate::output;
use anyhow::Result;
use parking_lot::Mutex;
use perjury_campaign::audit::{AuditPlan, Scorecard};
use perjury_run::{Console, Settings};
use perjury_testbed::Bug;
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

/// The audits of a blind calibration.
pub(super) struct Blind {
    /// The folder in which each audit gets a store.
    pub(super) stores: PathBuf,
    /// The bug and the seed of each audit.
    pub(super) audits: Vec<(Option<Bug>, u64)>,
    pub(super) plan: AuditPlan,
    /// How many audits run at a time.
    pub(super) parallel: usize,
    /// Whether to keep every store, not only those with an unexpected outcome.
    pub(super) keep: bool,
}

/// What one audit found.
#[derive(Default, Serialize)]
struct Found {
    /// The bug; absent for a correct cluster.
    bug: Option<Bug>,
    /// The audit's seed.
    seed: u64,
    /// The worst violation of each broken promise.
    anomalies: Vec<String>,
    /// Whether one of them is expected of the bug.
    expected: bool,
    /// How long the audit took, in milliseconds. It stops at the first violation.
    spent_ms: u64,
    /// The CPU time of its clusters, clients and checks, in milliseconds.
    cpu_ms: u64,
    /// Why the audit says nothing.
    problem: Option<String>,
    /// Its store, if that was kept.
    store: Option<PathBuf>,
}

impl std::fmt::Display for Found {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let what = match &self.problem {
            Some(problem) => format!("failed: {problem}"),
            None if self.anomalies.is_empty() => "no violation".to_owned(),
            None => self.anomalies.join(", "),
        };
        let kept = self
            .store
            .as_ref()
            .map(|store| format!(" · kept in {}", store.display()))
            .unwrap_or_default();
        let (name, seconds, cpu) =
            (self.bug.map_or("correct", Bug::name), self.spent_ms / 1000, self.cpu_ms / 1000);
        write!(f, "{name:<28}seed {} · {seconds} s, {cpu} CPU s · {what}{kept}", self.seed)
    }
}

impl Blind {
    /// Executes the audits, and prints each result as it comes. `None` if a signal has stopped them.
    fn all(&self, quiet: bool) -> Option<Vec<Found>> {
        let (waiting, found) = (Mutex::new(self.audits.iter()), Mutex::new(Vec::new()));
        let work = || {
            loop {
                let Some(&(bug, seed)) = waiting.lock().next() else { break };
                let Some(one) = self.one(bug, seed) else {
                    *waiting.lock() = self.audits[..0].iter();
                    break;
                };
                let mut found = found.lock();
                Stderr { quiet }.print(&format!(
                    "{:>3} of {}  {one}",
                    found.len() + 1,
                    self.audits.len()
                ));
                found.push(one);
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..self.parallel.min(self.audits.len()) {
                scope.spawn(work);
            }
        });
        let mut found: Vec<Found> = found.into_inner();
        found.sort_by_key(|one| (one.bug.is_none(), one.bug, one.seed));
        (found.len() == self.audits.len()).then_some(found)
    }

    fn one(&self, bug: Option<Bug>, seed: u64) -> Option<Found> {
        let store = self.stores.join(format!("{}-{seed}", bug.map_or("correct", Bug::name)));
        let settings =
            Settings { bugs: bug.map(|bug| vec![bug.name().to_owned()]), ..Settings::default() };
        let request =
            Request { name: "audit", seed, settings, audit: self.plan.clone(), store: &store };
        let mut found = Found { bug, seed, ..Found::default() };
        match execute(request, true) {
            Ok((ended, cpu_ms)) => {
                let card = Scorecard::of(&ended).filter(|_| ended.state.is_over())?;
                found.anomalies =
                    card.rows.into_iter().filter_map(|row| Some(row.breach?.anomaly)).collect();
                found.expected = bug.is_some_and(|bug| {
                    let mut expected =
                        bug.anomalies().into_iter().chain(bug.anomalies_of_sequences());
                    expected.any(|name| found.anomalies.iter().any(|own| own == name))
                });
                (found.spent_ms, found.cpu_ms) = (card.spent_ms, cpu_ms);
                // An audit that tried nothing must not count as one without a false accusation.
                found.problem =
                    (found.anomalies.is_empty() && card.effort.faults == 0).then_some(card.answer);
            }
            Err(problem) => found.problem = Some(format!("{problem:#}")),
        }
        let is_usual = found.problem.is_none()
            && if bug.is_some() { found.expected } else { found.anomalies.is_empty() };
        if self.keep || !is_usual || std::fs::remove_dir_all(&store).is_err() {
            found.store = Some(store);
        }
        Some(found)
    }
}

/// The median of what the audits of bugs took to their first violation. A miss counts as for ever, so it is absent if half of them missed.
fn median(all: &[Found], cost: fn(&Found) -> u64) -> Option<u64> {
    let of_bugs = all.iter().filter(|one| one.bug.is_some());
    let mut costs: Vec<u64> =
        of_bugs.clone().filter(|one| !one.anomalies.is_empty()).map(cost).collect();
    costs.sort_unstable();
    costs.get(of_bugs.count() / 2).copied()
}

/// Exits with 1 after a violation on a correct cluster, and with 2 if an audit failed or the calibration was interrupted.
pub(super) fn run(blind: &Blind, as_json: bool, quiet: bool) -> Result<ExitCode> {
    let Some(all) = blind.all(quiet) else { return Ok(ExitCode::from(exit::UNKNOWN)) };
    let (wall, cpu) = (median(&all, |one| one.spent_ms), median(&all, |one| one.cpu_ms));
    let (bugs, correct): (Vec<&Found>, Vec<&Found>) = all.iter().partition(|one| one.bug.is_some());
    let accused = correct.iter().filter(|one| !one.anomalies.is_empty()).count();
    if as_json {
        let result = json!({"schema": "perjury.blind/1", "median_ms": wall, "median_cpu_ms": cpu, "audits": all});
        output::write(&serde_json::to_string_pretty(&result)?)?;
    } else {
        let mut lines: Vec<String> = all.iter().map(ToString::to_string).collect();
        let found = || bugs.iter().filter(|one| !one.anomalies.is_empty());
        let kinds = |audits: &mut dyn Iterator<Item = &&Found>| {
            audits.map(|one| one.bug).collect::<BTreeSet<_>>().len()
        };
        if !bugs.is_empty() {
            let (n, expected) = (found().count(), found().filter(|one| one.expected).count());
            let (hit, of) = (kinds(&mut found()), kinds(&mut bugs.iter()));
            lines.push(format!("\n{hit} of {of} bugs were found, in {n} of {} audits; {expected} named an anomaly that is expected of the bug.", bugs.len()));
            lines.push(match wall.zip(cpu) {
                Some((wall, cpu)) => format!("The median audit took {} s and {} CPU s to find its first violation, counting the audits that found nothing.", wall / 1000, cpu / 1000),
                None => "The median audit found nothing.".to_owned(),
            });
        }
        let tried = correct.iter().filter(|one| one.problem.is_none()).count();
        lines.extend((tried > 0).then(|| {
            format!("{accused} of {tried} audits of a correct cluster reported a violation.")
        }));
        output::write(&lines.join("\n"))?;
    }
    Ok(ExitCode::from(match (accused, all.iter().any(|one| one.problem.is_some())) {
        (1.., _) => exit::INVALID,
        (0, true) => exit::UNKNOWN,
        (0, false) => exit::VALID,
    }))
}
