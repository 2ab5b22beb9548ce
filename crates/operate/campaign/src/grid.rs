//! The promises of a subject by its builds. Each cell is the sum of its runs' results.

use perjury_report::promise::{Lack, Promise, PromiseResult};
use perjury_store::{Build, BuildHistory, RunRecord};
use perjury_worker::plan::Workload;
use schemars::JsonSchema;
use serde::Serialize;

/// How many of the newest builds a grid has.
const BUILDS_SHOWN: usize = 12;

/// One row for each promise that runs have something to say about, and one column for each build.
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
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct GridCell {
    /// The runs that kept it, broke it or were not promised it, deleted ones included. Replays and shrinking trials do not count.
    pub runs: u32,
    /// How many of them broke it.
    pub broken: u32,
    /// Whether any run broke it, a replay included.
    pub is_broken: bool,
    /// The sum of the runs' results. Replays and shrinking trials count only if they broke it.
    pub sum: PromiseResult,
    /// What that sum rests on, as a sentence.
    pub grounds: String,
}

/// The result of a promise in a run that Perjury made, unless that run did not test it.
fn tested(run: &RunRecord, promise: Promise) -> Option<&PromiseResult> {
    let result = run.promises.get(&promise).filter(|_| is_own(run));
    result.filter(|one| !matches!(one, PromiseResult::NotTested { .. }))
}

fn is_own(run: &RunRecord) -> bool {
    run.workload.as_ref().is_some_and(|name| name.parse::<Workload>().is_ok())
}

/// The identifiers of the runs that kept a promise, broke it or were not promised it.
#[must_use]
pub fn runs_of_promise(history: &BuildHistory, promise: Promise) -> Vec<String> {
    let runs = history.records.iter().filter(|run| run.is_stored && tested(run, promise).is_some());
    runs.map(|run| run.id.clone()).collect()
}

impl BuildGrid {
    /// The grid of each subject whose runs Perjury has made, the one with the newest run first.
    #[must_use]
    pub fn all(history: &BuildHistory) -> Vec<BuildGrid> {
        let newest = |builds: &[Build]| {
            builds.iter().filter_map(|build| Some(build.runs.last()?.started_ms)).max()
        };
        let has_results = |builds: &[Build]| {
            let mut runs = builds.iter().flat_map(|build| &build.runs);
            runs.any(|run| is_own(run) && !run.promises.is_empty())
        };
        let mut subjects = Vec::from_iter(&history.builds);
        subjects.retain(|(_, builds)| has_results(builds));
        subjects.sort_by_cached_key(|(_, builds)| std::cmp::Reverse(newest(builds)));
        subjects.into_iter().map(|(name, builds)| BuildGrid::of(name, builds)).collect()
    }

    fn of(cluster: &str, builds: &[Build]) -> BuildGrid {
        let builds = &builds[builds.len().saturating_sub(BUILDS_SHOWN)..];
        let row = |promise: Promise| {
            let cells = builds.iter().map(|build| cell(build, promise)).collect();
            GridRow { promise, name: promise.name(), cells }
        };
        let is_telling = |cell: &GridCell| match &cell.sum {
            PromiseResult::NotTested { lack, .. } => *lack == Lack::Undecided,
            PromiseResult::NotPromised { allowed, .. } => !allowed.is_empty(),
            PromiseResult::Kept { .. } | PromiseResult::Broken { .. } => true,
        };
        let is_shown = |row: &GridRow| row.cells.iter().any(is_telling);
        BuildGrid {
            cluster: cluster.to_owned(),
            builds: builds.iter().map(column).collect(),
            rows: Promise::ALL.into_iter().map(row).filter(is_shown).collect(),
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
    let results = build.runs.iter().filter(|run| is_own(run)).filter_map(|run| {
        let result = run.promises.get(&promise)?;
        (run.provenance.purpose.is_test() || result.is_broken()).then_some(result)
    });
    let sum = match Vec::from_iter(results) {
        none if none.is_empty() => PromiseResult::held(promise, 0),
        all => PromiseResult::sum(promise, all),
    };
    let (mut runs, mut broken) = (0, 0);
    let tests = build.runs.iter().filter(|run| run.provenance.purpose.is_test());
    for result in tests.filter_map(|run| tested(run, promise)) {
        runs += 1;
        broken += u32::from(result.is_broken());
    }
    GridCell { runs, broken, is_broken: sum.is_broken(), grounds: sum.grounds(), sum }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Promise::{AtomicTransactions, Durability, Isolation, Recovery};
    use perjury_report::promise::{Breach, Damage};
    use std::sync::Arc;

    /// The row of a promise in the grid of these runs of the workload `txn`, each with its build and its results.
    fn row(runs: &[(&str, Vec<(Promise, PromiseResult)>)], promise: Promise) -> Vec<GridCell> {
        let records = runs.iter().enumerate().map(|(at, (build, results))| {
            Arc::new(RunRecord {
                id: format!("a/{at}"),
                cluster: Some(format!("testbed {build}")),
                workload: Some("txn".into()),
                is_full_try: true,
                promises: results.iter().cloned().collect(),
                ..RunRecord::default()
            })
        });
        let grid = BuildGrid::all(&BuildHistory::of(records.collect())).remove(0);
        grid.rows
            .into_iter()
            .filter(|row| row.promise == promise)
            .flat_map(|row| row.cells)
            .collect()
    }

    fn kept(promise: Promise, occasions: u64) -> (Promise, PromiseResult) {
        (promise, PromiseResult::held(promise, occasions))
    }

    #[test]
    fn one_finding_breaks_each_promise_that_its_report_names() {
        let broken = |promise: Promise, anomaly: &str| {
            let breach = Breach { finding: "late".into(), anomaly: anomaly.into(), cases: 9 };
            (promise, PromiseResult::Broken { by: vec![breach] })
        };
        let both = vec![broken(Isolation, "G1a"), broken(AtomicTransactions, "torn-transaction")];
        let runs = [("1", both), ("1", vec![kept(AtomicTransactions, 5)])];
        let cell = row(&runs, AtomicTransactions).remove(0);
        assert_eq!((cell.sum.word(), cell.broken, cell.runs), ("broken", 1, 2));
    }

    #[test]
    fn a_promise_is_kept_only_on_builds_whose_runs_kept_it() {
        let quiet = ("1", vec![kept(Durability, 5)]);
        assert_eq!(row(std::slice::from_ref(&quiet), Recovery), []);
        let runs = [quiet, ("2", vec![kept(Recovery, 2)]), ("2", vec![kept(Recovery, 3)])];
        let [without_faults, with_faults] = &row(&runs, Recovery)[..] else { panic!("two builds") };
        assert_eq!((without_faults.sum.word(), without_faults.runs), ("not tested", 0));
        assert_eq!(with_faults.sum, PromiseResult::held(Recovery, 5));
    }

    #[test]
    fn runs_that_kept_their_records_do_not_hide_a_run_that_was_allowed_to_lose_some() {
        let allowed = Damage { lost: 81, ..Damage::default() };
        let lossy = PromiseResult::NotPromised { settings: vec!["acks=1".into()], allowed };
        let runs = [("1", vec![kept(Durability, 500)]), ("1", vec![(Durability, lossy)])];
        let cell = row(&runs, Durability).remove(0);
        assert_eq!(cell.sum.word(), "not promised");
        assert!(cell.grounds.contains("acks=1") && cell.grounds.contains("81"), "{cell:?}");
    }
}
