//! The summary of a calibration's outcomes.

use super::cells::Cell;
use super::design::{Design, Scope};
use super::outcome::Outcome;
use chrono::{DateTime, Utc};
use perjury_store::wilson;
use perjury_testbed::Bug;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The schema of `calibration.json`.
pub const SCHEMA: &str = "perjury.calibration/1";

/// How many of these runs reported a violation.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Recall {
    /// Runs whose verdict is *invalid*.
    pub found: u64,
    /// All runs, including those with the verdict *unknown* or without a verdict.
    pub runs: u64,
    /// The 95 % confidence interval (Wilson score) of the probability that a run reports a violation, from 0 to 1.
    pub interval: [f64; 2],
}

impl Recall {
    /// Computes it from these counts.
    #[must_use]
    pub fn of(found: u64, runs: u64) -> Self {
        Recall { found, runs, interval: wilson(found, runs) }
    }
}

/// The causes that reports name for a known bug, counted over the runs that found it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Causes {
    /// The bug's own mechanism is proved, and no other.
    pub right: u64,
    /// No cause is proved.
    pub open: u64,
    /// Another mechanism is named.
    pub wrong: u64,
    /// The signatures of the worst findings.
    pub signatures: BTreeMap<String, u64>,
}

impl Causes {
    fn of(bug: Bug, found: &[&Outcome]) -> Self {
        let mut all = Causes::default();
        for outcome in found {
            let is_other = |name: &String| !bug.causes().contains(&name.as_str());
            let count = match outcome.causes.as_slice() {
                [] => &mut all.open,
                named if named.iter().any(is_other) => &mut all.wrong,
                _ => &mut all.right,
            };
            *count += 1;
            if let Some(signature) = &outcome.signature {
                *all.signatures.entry(signature.clone()).or_default() += 1;
            }
        }
        all
    }
}

/// A bug under one workload and fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "CalibrationCell")]
pub struct CellResult {
    /// The bug.
    #[schemars(with = "String")]
    pub bug: Bug,
    /// The workload.
    pub workload: String,
    /// The fault.
    pub fault: String,
    /// The target of the fault.
    pub target: String,
    /// Whether the bug needs no fault.
    pub at_rest: bool,
    /// How long clients ran in each run, in milliseconds.
    pub time_limit_ms: u64,
    /// How many faults a run had.
    pub faults_per_run: u64,
    /// How often it was found.
    pub recall: Recall,
    /// How many of those runs had one of the bug's expected anomalies among their violations.
    pub as_expected: u64,
    /// The causes that those runs name.
    #[serde(default)]
    pub causes: Causes,
    /// The seeds with which it was not found.
    pub missed: Vec<u64>,
    /// The median time from the start of the clients to the violation, over the runs that found it, in milliseconds.
    pub median_ms: Option<u64>,
    /// The median number of operations until then.
    pub median_operations: Option<u64>,
    /// In how many runs each violation was found.
    pub anomalies: BTreeMap<String, u64>,
    /// In how many runs each other anomaly was reported.
    pub noted: BTreeMap<String, u64>,
}

/// A bug over all of its cells.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct BugResult {
    /// The bug.
    #[schemars(with = "String")]
    pub bug: Bug,
    /// What it does.
    pub summary: String,
    /// The real bug that it imitates.
    pub imitates: String,
    /// The anomalies under which it should appear, at least one of them.
    pub expected: Vec<String>,
    /// How many of the runs that found it had one of these among their violations.
    pub as_expected: u64,
    /// The recall in its best cell.
    pub recall: Recall,
    /// Whether every run of its best cell found it.
    pub always: bool,
    /// Which of the cells is its best.
    pub best: usize,
}

/// A bug that was not tested.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotRun {
    /// The bug.
    #[schemars(with = "String")]
    pub bug: Bug,
    /// The reason.
    pub why: String,
}

/// The correct testbed under one workload and fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct CleanResult {
    /// The workload.
    pub workload: String,
    /// The fault.
    pub fault: String,
    /// The target of the fault.
    pub target: String,
    /// How often a run reported a violation.
    pub accused: Recall,
    /// How many runs could not be checked conclusively.
    pub unknown: u64,
}

/// A run that reported a violation on the correct testbed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FalsePositive {
    /// Which run it was.
    pub key: String,
    /// The anomalies that it reported.
    pub anomalies: Vec<String>,
    /// Its directory, inside the calibration's directory.
    pub run: Option<String>,
}

/// A run whose ledger differs from the recount of its history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Miscount {
    /// Which run it was.
    pub key: String,
    /// Each count that differs, as a phrase.
    pub differences: Vec<String>,
    /// Its directory, inside the calibration's directory.
    pub run: Option<String>,
}

/// The result of a calibration, as `calibration.json` holds it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Calibration {
    /// [`SCHEMA`].
    pub schema: String,
    /// Its identifier in the store.
    pub id: String,
    /// When this was written.
    #[schemars(with = "String")]
    pub made: DateTime<Utc>,
    /// The version of the program.
    pub perjury: String,
    /// Which cells were tested.
    pub scope: Scope,
    /// The first seed.
    pub seed: u64,
    /// How many seeds each cell was tested with.
    pub seeds: u64,
    /// Whether all runs were executed.
    pub complete: bool,
    /// How many runs were executed.
    pub runs: u64,
    /// The total duration in milliseconds, including every time that it was resumed.
    pub took_ms: u64,
    /// How many runs were executed at a time.
    pub parallel: u64,
    /// The length of the runs, in percent of what an idle machine needs.
    #[serde(default)]
    pub time_scale: u32,
    /// The bugs.
    pub bugs: Vec<BugResult>,
    /// Every bug under each workload and fault.
    pub cells: Vec<CellResult>,
    /// The bugs that were not tested.
    pub not_run: Vec<NotRun>,
    /// False positives over all clean runs.
    pub accused: Recall,
    /// Clean runs that could not be checked conclusively.
    pub clean_unknown: u64,
    /// Clean runs by workload and fault.
    pub clean: Vec<CleanResult>,
    /// The runs that reported a violation on the correct testbed.
    pub false_positives: Vec<FalsePositive>,
    /// How many runs had their ledger compared with a recount of their history.
    #[serde(default)]
    pub recounted: u64,
    /// Those in which the two differ.
    #[serde(default)]
    pub miscounts: Vec<Miscount>,
    /// Runs without a verdict, with what went wrong.
    pub failed: BTreeMap<String, String>,
    /// The result in a sentence.
    pub statement: String,
}

impl Calibration {
    /// Whether it shows a defect: a correct cluster was accused, or a ledger differs from the recount.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        !self.false_positives.is_empty() || !self.miscounts.is_empty()
    }
}

/// Summarises the outcomes. `id` is the calibration's name and `made` the time of this summary.
#[must_use]
pub fn summarise(
    id: &str,
    design: &Design,
    outcomes: &[Outcome],
    made: DateTime<Utc>,
    (took_ms, parallel): (u64, usize),
) -> Calibration {
    let cells: Vec<CellResult> = design
        .bugs
        .iter()
        .flat_map(|bug| design.cells(*bug).into_iter().map(|cell| (*bug, cell)))
        .filter_map(|(bug, cell)| cell_result(bug, &cell, outcomes))
        .collect();
    let bugs: Vec<BugResult> =
        design.bugs.iter().filter_map(|bug| bug_result(*bug, &cells)).collect();
    let clean: Vec<&Outcome> = outcomes.iter().filter(|o| o.bug.is_none()).collect();
    let accused = accused(&clean);
    let failed = outcomes.iter().filter_map(|o| Some((o.key.clone(), o.problem.clone()?)));
    let total = design.trials().map_or(usize::MAX, |trials| trials.len());
    let mut calibration = Calibration {
        schema: SCHEMA.into(),
        id: id.into(),
        made,
        perjury: env!("CARGO_PKG_VERSION").into(),
        scope: design.scope,
        seed: design.seed,
        seeds: design.seeds,
        complete: outcomes.len() >= total,
        runs: outcomes.len() as u64,
        took_ms,
        parallel: parallel as u64,
        time_scale: design.time_scale,
        not_run: not_run(design),
        bugs,
        cells,
        accused,
        clean_unknown: unknown(&clean),
        clean: clean_results(&clean),
        false_positives: clean
            .iter()
            .filter(|o| o.found())
            .map(|o| FalsePositive {
                key: o.key.clone(),
                anomalies: o.anomalies.keys().cloned().collect(),
                run: o.run.clone(),
            })
            .collect(),
        recounted: outcomes.iter().filter(|o| o.ledger_differences.is_some()).count() as u64,
        miscounts: outcomes.iter().filter_map(miscount).collect(),
        failed: failed.collect(),
        statement: String::new(),
    };
    calibration.statement = statement(&calibration);
    calibration
}

fn miscount(outcome: &Outcome) -> Option<Miscount> {
    let differences = outcome.miscounted()?.to_vec();
    Some(Miscount { key: outcome.key.clone(), differences, run: outcome.run.clone() })
}

fn statement(c: &Calibration) -> String {
    let always = c.bugs.iter().filter(|b| b.always).count();
    let interval = c.accused.interval;
    // A run that did too little is no evidence against false positives.
    let idle = match c.clean_unknown {
        0 => String::new(),
        n => format!("; {n} of them did too little to be checked"),
    };
    let ledgers = match (c.recounted, c.miscounts.len()) {
        (0, _) => String::new(),
        (runs, 0) => format!("; the ledger equals the recount in {runs} of {runs} runs"),
        (runs, wrong) => format!("; the ledger differs from the recount in {wrong} of {runs} runs"),
    };
    format!(
        "{always} of {} bugs found in every run, {} in some; {} of {} runs of the correct cluster accused \
         (at 95 % confidence at most {:.1} %){idle}{ledgers}",
        c.bugs.len(),
        c.bugs.iter().filter(|b| !b.always && b.recall.found > 0).count(),
        c.accused.found,
        c.accused.runs,
        interval[1] * 100.0,
    )
}

fn not_run(design: &Design) -> Vec<NotRun> {
    let known = Design::workloads();
    let why = |bug: Bug| {
        let needed = bug.needs().workloads;
        let missing: Vec<&str> = needed.iter().copied().filter(|w| !known.contains(w)).collect();
        if missing.len() == needed.len() {
            format!(
                "it needs the workload {}, which this program does not have",
                missing.join(" or ")
            )
        } else {
            format!("the workload {} was not asked for", needed.join(" or "))
        }
    };
    let left = design.bugs.iter().filter(|bug| design.cells(**bug).is_empty());
    left.map(|bug| NotRun { bug: *bug, why: why(*bug) }).collect()
}

fn unknown(outcomes: &[&Outcome]) -> u64 {
    outcomes.iter().filter(|o| o.verdict == "unknown" || o.verdict == "none").count() as u64
}

fn accused(outcomes: &[&Outcome]) -> Recall {
    Recall::of(outcomes.iter().filter(|o| o.found()).count() as u64, outcomes.len() as u64)
}

fn clean_results(clean: &[&Outcome]) -> Vec<CleanResult> {
    let mut by_cell: BTreeMap<(&str, &str, &str), Vec<&Outcome>> = BTreeMap::new();
    for outcome in clean {
        let cell = (&*outcome.workload, &*outcome.fault, &*outcome.target);
        by_cell.entry(cell).or_default().push(outcome);
    }
    let result =
        |((workload, fault, target), of): ((&str, &str, &str), Vec<&Outcome>)| CleanResult {
            workload: workload.into(),
            fault: fault.into(),
            target: target.into(),
            accused: accused(&of),
            unknown: unknown(&of),
        };
    by_cell.into_iter().map(result).collect()
}

fn cell_result(bug: Bug, cell: &Cell, outcomes: &[Outcome]) -> Option<CellResult> {
    let of: Vec<&Outcome> = outcomes
        .iter()
        .filter(|o| o.bug == Some(bug) && o.workload == cell.workload && o.fault == cell.fault)
        .collect();
    if of.is_empty() {
        return None;
    }
    let found: Vec<&Outcome> = of.iter().copied().filter(|o| o.found()).collect();
    let missed: BTreeSet<u64> = of.iter().filter(|o| !o.found()).map(|o| o.seed).collect();
    let detections = found.iter().filter_map(|o| o.detection);
    Some(CellResult {
        bug,
        workload: cell.workload.into(),
        fault: cell.fault.into(),
        target: cell.target.into(),
        at_rest: cell.at_rest,
        time_limit_ms: cell.time_limit_ms(),
        faults_per_run: cell.faults_per_run() as u64,
        recall: Recall::of(found.len() as u64, of.len() as u64),
        as_expected: found.iter().filter(|o| is_expected(bug, o)).count() as u64,
        causes: Causes::of(bug, &found),
        missed: missed.into_iter().collect(),
        median_ms: median(detections.clone().map(|d| d.ms).collect()),
        median_operations: median(detections.map(|d| d.operations).collect()),
        anomalies: names(of.iter().map(|o| &o.anomalies)),
        noted: names(of.iter().map(|o| &o.noted)),
    })
}

fn is_expected(bug: Bug, outcome: &Outcome) -> bool {
    bug.anomalies().iter().any(|name| outcome.anomalies.contains_key(*name))
}

/// In how many of the runs each name occurs.
fn names<'a>(runs: impl Iterator<Item = &'a BTreeMap<String, u64>>) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    for name in runs.flat_map(BTreeMap::keys) {
        *counts.entry(name.clone()).or_default() += 1;
    }
    counts
}

/// The lower median.
fn median(mut values: Vec<u64>) -> Option<u64> {
    values.sort_unstable();
    values.get(values.len().checked_sub(1)? / 2).copied()
}

fn bug_result(bug: Bug, cells: &[CellResult]) -> Option<BugResult> {
    let own = cells.iter().enumerate().filter(|(_, cell)| cell.bug == bug);
    let (best, cell) = own.clone().reduce(|best, other| {
        // On a tie the first wins: it is the most informative.
        if other.1.recall.interval[0] > best.1.recall.interval[0] { other } else { best }
    })?;
    Some(BugResult {
        bug,
        summary: bug.summary().into(),
        imitates: bug.imitates().into(),
        expected: bug.anomalies().into_iter().map(str::to_owned).collect(),
        as_expected: own.map(|(_, cell)| cell.as_expected).sum(),
        recall: cell.recall,
        always: cell.recall.found == cell.recall.runs,
        best,
    })
}
