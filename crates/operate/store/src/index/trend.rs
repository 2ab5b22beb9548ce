//! How often the runs of one plan break a promise, and what they lose.

use crate::index::{Index, IndexError};
use crate::ledger::{LedgerSum, RunLedger};
use crate::record::RunRecord;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The quantile of the normal distribution that leaves 2.5 % above it.
const Z_95: f64 = 1.959_963_984_540_054;
/// A chart does not draw more; older runs still count.
const POINTS_MAX: usize = 2000;

/// A closed interval of a probability, 0 to 1.
pub type Interval = [f64; 2];

/// The Wilson score interval at 95 % for `k` of `n` (Wilson 1927): unlike the textbook interval it stays inside 0 to 1
/// and says something for 0 of `n`. Without any trial it is 0 to 1.
pub fn wilson(k: u64, n: u64) -> Interval {
    if n == 0 {
        return [0.0, 1.0];
    }
    #[expect(clippy::cast_precision_loss, reason = "counts of runs are far below 2^53")]
    let (k, n) = (k as f64, n as f64);
    let (p, z2) = (k / n, Z_95 * Z_95);
    let centre = (p + z2 / (2.0 * n)) / (1.0 + z2 / n);
    let half = Z_95 / (1.0 + z2 / n) * (p * (1.0 - p) / n + z2 / (4.0 * n * n)).sqrt();
    let low = if k == 0.0 { 0.0 } else { (centre - half).max(0.0) };
    let high = if k >= n { 1.0 } else { (centre + half).min(1.0) };
    [low, high]
}

/// How many of the runs with a verdict had a violation, and the estimated probability of one.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct Estimate {
    /// Runs with the verdict *invalid*.
    pub violations: u64,
    /// Runs with the verdict *invalid* or *valid*.
    pub judged: u64,
    /// The 95 % confidence interval of the probability of a violation.
    pub interval: Interval,
}

impl Estimate {
    /// The interval of these counts.
    pub fn of(violations: u64, judged: u64) -> Estimate {
        Estimate { violations, judged, interval: wilson(violations, judged) }
    }
}

/// One run of a trend.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TrendPoint {
    /// `<name>/<time>`.
    pub id: String,
    /// Milliseconds since 1970.
    pub started_ms: i64,
    /// `valid`, `invalid`, `unknown`, or `none` without a report.
    pub verdict: String,
    /// Whether the run's directory is no longer there.
    pub is_gone: bool,
    /// Its acknowledged records by their fate, if its report has a ledger.
    pub ledger: Option<RunLedger>,
}

/// The runs of one build.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct BuildTrend {
    /// Its label; empty when the runs do not say.
    pub build: String,
    /// Its runs.
    #[serde(flatten)]
    pub judged: Estimate,
    /// Their ledgers together.
    pub ledger: LedgerSum,
}

/// The runs of one cluster driver and version.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct VersionTrend {
    /// Driver and version; absent when the runs do not say.
    pub version: Option<String>,
    /// Its runs.
    #[serde(flatten)]
    pub judged: Estimate,
    /// Their ledgers together.
    pub ledger: LedgerSum,
}

/// The runs of one name over time. Flakes are neither violations nor proofs: they are counted separately. Replays and shrinking
/// trials have points, and count nowhere.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Trend {
    /// The name.
    pub name: String,
    /// The newest 2,000 runs, oldest first.
    pub points: Vec<TrendPoint>,
    /// All runs together.
    #[serde(flatten)]
    pub judged: Estimate,
    /// Runs that ended without a verdict or with *unknown*. Runs in progress do not count.
    pub flakes: u64,
    /// The ledgers of all runs together.
    pub ledger: LedgerSum,
    /// By cluster driver and version.
    pub by_version: Vec<VersionTrend>,
    /// By build, in the order of their first runs.
    pub by_build: Vec<BuildTrend>,
}

impl Index {
    /// The trend of the runs of one name. It includes deleted runs, because deleting valid runs must not make violations look more likely:
    /// those that retention has recorded, and those of `further` that are not known otherwise. It has no points if there are no runs.
    ///
    /// # Errors
    /// As [`Index::history`].
    pub fn trend(&self, name: &str, further: &[RunRecord]) -> Result<Trend, IndexError> {
        let (history, mut known) = (self.history()?, BTreeSet::new());
        let all = history.records.iter().map(AsRef::as_ref).chain(further);
        let mut runs =
            Vec::from_iter(all.filter(|run| run.name() == name && known.insert(&run.id)));
        runs.sort_by_key(|run| (run.started_ms, &run.id));
        Ok(trend(name, &runs))
    }
}

fn trend(name: &str, runs: &[&RunRecord]) -> Trend {
    let tests = Vec::from_iter(runs.iter().copied().filter(|run| run.provenance.purpose.is_test()));
    let (mut of_version, mut of_build) =
        (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
    for run in &tests {
        of_version.entry(&run.cluster).or_default().push(*run);
        of_build.entry(run.build()).or_default().push(*run);
    }
    let mut of_build = Vec::from_iter(of_build);
    of_build.sort_by_key(|(_, runs)| runs.first().map(|run| run.started_ms));
    let by_version = of_version.into_iter().map(|(version, runs)| VersionTrend {
        version: version.clone(),
        judged: judged(&runs),
        ledger: ledgers(&runs),
    });
    let by_build = of_build.into_iter().map(|(build, runs)| BuildTrend {
        build: build.to_owned(),
        judged: judged(&runs),
        ledger: ledgers(&runs),
    });
    let point = |run: &&RunRecord| TrendPoint {
        id: run.id.clone(),
        started_ms: run.started_ms,
        verdict: run.verdict.clone().unwrap_or_else(|| "none".into()),
        is_gone: !run.is_stored,
        ledger: run.ledger,
    };
    Trend {
        name: name.to_owned(),
        judged: judged(&tests),
        flakes: tests.iter().filter(|run| !run.is_running && !run.is_conclusive()).count() as u64,
        ledger: ledgers(&tests),
        by_version: by_version.collect(),
        by_build: by_build.collect(),
        points: runs[runs.len().saturating_sub(POINTS_MAX)..].iter().map(point).collect(),
    }
}

fn ledgers(runs: &[&RunRecord]) -> LedgerSum {
    runs.iter().filter_map(|run| run.ledger).collect()
}

fn judged(runs: &[&RunRecord]) -> Estimate {
    let count =
        |verdict| runs.iter().filter(|run| run.verdict.as_deref() == Some(verdict)).count() as u64;
    Estimate::of(count("invalid"), count("invalid") + count("valid"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Expected values from the closed form, to four digits.
    #[test]
    fn intervals_are_wilsons() {
        let close =
            |a: Interval, b: Interval| (a[0] - b[0]).abs() < 5e-4 && (a[1] - b[1]).abs() < 5e-4;
        assert!(close(wilson(0, 10), [0.0, 0.2775]), "{:?}", wilson(0, 10));
        assert!(close(wilson(5, 10), [0.2366, 0.7634]), "{:?}", wilson(5, 10));
        assert!(close(wilson(10, 10), [0.7225, 1.0]), "{:?}", wilson(10, 10));
        assert_eq!(wilson(0, 0), [0.0, 1.0]);
    }
}
