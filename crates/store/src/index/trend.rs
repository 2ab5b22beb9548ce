//! How often the runs of one plan break a promise, and what they lose.

use crate::index::{Index, IndexError};
use crate::ledger::{LedgerSum, RunLedger};
use rusqlite::Connection;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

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

/// The record of a deleted run: enough to count it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedRun {
    /// `<name>/<time>`.
    pub id: String,
    /// Milliseconds since 1970.
    pub started_ms: i64,
    /// `valid`, `invalid` or `unknown`; absent when there was no report.
    pub verdict: Option<String>,
    /// Driver and version, where they are known.
    pub cluster: Option<String>,
    /// Its acknowledged records by their fate, where they are known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger: Option<RunLedger>,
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

/// The runs of one name over time. Flakes are neither violations nor proofs: they are counted separately.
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
}

impl Index {
    /// The trend of the runs of one name. It includes the runs in `gone` that have this name and are not in the index, because
    /// deleting valid runs must not make violations look more likely. It has no points if there are no runs.
    ///
    /// # Errors
    /// [`IndexError::Sqlite`].
    pub fn trend(&self, name: &str, gone: &[DeletedRun]) -> Result<Trend, IndexError> {
        let mut lines = lines(&self.db.lock(), name)?;
        let there: BTreeSet<String> = lines.iter().map(|l| l.point.id.clone()).collect();
        let of_name = |id: &str| id.split_once('/').is_some_and(|(n, _)| n == name);
        let counted = gone.iter().filter(|g| of_name(&g.id) && !there.contains(&g.id));
        lines.extend(counted.map(Line::from));
        lines.sort_by(|a, b| {
            (a.point.started_ms, &a.point.id).cmp(&(b.point.started_ms, &b.point.id))
        });
        Ok(trend(name, lines))
    }
}

/// A run as a trend counts it.
struct Line {
    point: TrendPoint,
    running: bool,
    version: Option<String>,
}

impl Line {
    fn is_judged(&self) -> bool {
        matches!(&*self.point.verdict, "invalid" | "valid")
    }
}

impl From<&DeletedRun> for Line {
    fn from(gone: &DeletedRun) -> Line {
        let point = TrendPoint {
            id: gone.id.clone(),
            started_ms: gone.started_ms,
            verdict: gone.verdict.clone().unwrap_or_else(|| "none".into()),
            is_gone: true,
            ledger: gone.ledger,
        };
        Line { point, running: false, version: gone.cluster.clone() }
    }
}

fn lines(db: &Connection, name: &str) -> Result<Vec<Line>, IndexError> {
    let mut statement = db.prepare_cached(
        "SELECT id, started_ms, verdict, status = 'running', cluster, ledger FROM runs WHERE name = ?1",
    )?;
    let rows = statement.query_and_then([name], |row| -> Result<Line, IndexError> {
        let ledger: Option<String> = row.get(5)?;
        let point = TrendPoint {
            id: row.get(0)?,
            started_ms: row.get(1)?,
            verdict: row.get(2)?,
            is_gone: false,
            ledger: ledger.as_deref().map(serde_json::from_str).transpose()?,
        };
        Ok(Line { point, running: row.get(3)?, version: row.get(4)? })
    })?;
    rows.collect()
}

fn trend(name: &str, mut lines: Vec<Line>) -> Trend {
    let versions: BTreeSet<Option<String>> = lines.iter().map(|l| l.version.clone()).collect();
    let by_version = versions.into_iter().map(|version| {
        let its = || lines.iter().filter(|line| line.version == version);
        let (judged, ledger) = (judged(its()), its().filter_map(|l| l.point.ledger).collect());
        VersionTrend { version, judged, ledger }
    });
    Trend {
        name: name.to_owned(),
        judged: judged(lines.iter()),
        flakes: lines.iter().filter(|line| !line.running && !line.is_judged()).count() as u64,
        ledger: lines.iter().filter_map(|line| line.point.ledger).collect(),
        by_version: by_version.collect(),
        points: lines
            .split_off(lines.len().saturating_sub(POINTS_MAX))
            .into_iter()
            .map(|l| l.point)
            .collect(),
    }
}

fn judged<'l>(lines: impl Iterator<Item = &'l Line>) -> Estimate {
    let (mut violations, mut judged) = (0, 0);
    for line in lines {
        violations += u64::from(line.point.verdict == "invalid");
        judged += u64::from(line.is_judged());
    }
    Estimate::of(violations, judged)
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
