//! The promises of a subject by its builds.

use perjury_run::promises::{Promise, broken_by};
use perjury_store::{Build, BuildHistory, RunRecord};
use perjury_worker::plan::Workload;
use schemars::JsonSchema;
use serde::Serialize;

/// How many of the newest builds a grid has.
const BUILDS_SHOWN: usize = 12;

/// One row for each promise that was tried, and one column for each build.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BuildGrid {
    /// The name of what was tested.
    pub cluster: String,
    /// Its newest builds, oldest first.
    pub builds: Vec<GridBuild>,
    /// In the order of a scorecard.
    pub rows: Vec<GridRow>,
}

/// A column of the grid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GridBuild {
    /// Its label; empty if its runs do not name it.
    pub label: String,
    /// The commit that CI had checked out.
    pub commit: Option<String>,
    /// The address of the CI job.
    pub job_url: Option<String>,
    /// Whether it failed to start in all its runs.
    pub is_untested: bool,
}

/// A row of the grid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GridRow {
    /// Which promise.
    pub promise: Promise,
    /// Its name in sentences.
    pub name: &'static str,
    /// One for each build.
    pub cells: Vec<GridCell>,
}

/// One promise on one build.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GridCell {
    /// The conclusive runs that tried it, deleted ones included. Replays and shrinking trials do not count.
    pub runs: u32,
    /// How many of them broke it.
    pub broken: u32,
    /// Whether any run broke it, a replay included.
    pub is_broken: bool,
}

/// What a run says about a promise.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Broken,
    Held,
}

fn outcome(run: &RunRecord, promise: Promise) -> Option<Outcome> {
    let workload: Workload = run.workload.as_ref()?.parse().ok()?;
    let mut violations = run.findings.iter().filter(|one| one.is_violation);
    if violations.any(|one| broken_by(&one.anomaly, workload) == Some(promise)) {
        return Some(Outcome::Broken);
    }
    // Only a budget promises a recovery time, and a record does not say whether its run had one.
    (run.is_full_try && workload.tries(promise) && promise != Promise::RecoveryTime)
        .then_some(Outcome::Held)
}

/// The identifiers of the runs that tried or broke a promise.
#[must_use]
pub fn runs_of_promise(history: &BuildHistory, promise: Promise) -> Vec<String> {
    let runs =
        history.records.iter().filter(|run| run.is_stored && outcome(run, promise).is_some());
    runs.map(|run| run.id.clone()).collect()
}

impl BuildGrid {
    /// The grid of each subject whose runs Perjury has made, the one with the newest run first.
    #[must_use]
    pub fn all(history: &BuildHistory) -> Vec<BuildGrid> {
        let newest = |builds: &[Build]| {
            builds.iter().filter_map(|build| Some(build.runs.last()?.started_ms)).max()
        };
        let mut subjects = Vec::from_iter(&history.builds);
        subjects.sort_by_cached_key(|(_, builds)| std::cmp::Reverse(newest(builds)));
        let grids = subjects.into_iter().map(|(name, builds)| BuildGrid::of(name, builds));
        grids.filter(|grid| !grid.rows.is_empty()).collect()
    }

    fn of(cluster: &str, builds: &[Build]) -> BuildGrid {
        let builds = &builds[builds.len().saturating_sub(BUILDS_SHOWN)..];
        let row = |promise: Promise| {
            let cells = builds.iter().map(|build| cell(build, promise)).collect();
            GridRow { promise, name: promise.name(), cells }
        };
        let is_tried = |row: &GridRow| row.cells.iter().any(|cell| *cell != GridCell::default());
        BuildGrid {
            cluster: cluster.to_owned(),
            builds: builds.iter().map(column).collect(),
            rows: Promise::ALL.into_iter().map(row).filter(is_tried).collect(),
        }
    }
}

fn column(build: &Build) -> GridBuild {
    let runs = || build.runs.iter();
    GridBuild {
        label: build.label.clone(),
        commit: runs().find_map(|run| run.provenance.commit.clone()),
        job_url: runs().find_map(|run| run.provenance.job_url.clone()),
        is_untested: runs().all(|run| run.problem.is_some()),
    }
}

fn cell(build: &Build, promise: Promise) -> GridCell {
    let mut cell = GridCell::default();
    for run in &build.runs {
        let Some(outcome) = outcome(run, promise) else { continue };
        cell.is_broken |= outcome == Outcome::Broken;
        if run.provenance.purpose.is_test() {
            cell.runs += 1;
            cell.broken += u32::from(outcome == Outcome::Broken);
        }
    }
    cell
}
