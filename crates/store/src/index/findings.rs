//! Findings across runs: one for each cluster and signature, with its triage status.

use crate::id::RunId;
use crate::index::query::summaries;
use crate::index::{Index, IndexError};
use crate::summary::{RunFinding, RunSummary, cluster_parts, rfc3339};
use crate::triage::{Status, Triage, Triages};
use chrono::DateTime;
use rusqlite::Connection;
use rusqlite::types::Value;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A violation that one or more runs show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct KnownFinding {
    /// The cluster's driver, such as `kafka`; empty where the runs do not say.
    pub cluster: String,
    /// What went wrong, as the newest of these runs shows it.
    #[serde(flatten)]
    pub finding: RunFinding,
    /// The first run that shows it.
    pub first: SeenRun,
    /// The newest run that shows it.
    pub last: SeenRun,
    /// How many runs show it.
    pub runs: u64,
    /// How many runs of these names on this cluster have a verdict.
    pub of: u64,
    /// The same counts for each version of the cluster, including versions on which no run shows it.
    pub versions: Vec<VersionSeen>,
    /// Its triage status.
    pub status: Status,
    /// The address of its ticket.
    pub ticket: Option<String>,
}

/// A run that shows a finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct SeenRun {
    /// `<name>/<time>`.
    pub run: String,
    /// Wall-clock start, RFC 3339.
    pub started: Option<String>,
}

/// How often the runs of one version show a finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct VersionSeen {
    /// The version; empty where the runs do not say.
    pub version: String,
    /// How many runs show it.
    pub runs: u64,
    /// How many runs of these names have a verdict.
    pub of: u64,
}

/// One run that shows a finding.
struct Row {
    signature: String,
    cluster: String,
    name: String,
    run: String,
    started_ms: i64,
}

impl Index {
    /// Every broken promise of the runs in the index, the one that was seen last first. Does not refresh.
    ///
    /// # Errors
    /// [`IndexError::Sqlite`] or [`IndexError::Row`]; [`IndexError::Store`] when the triage decisions cannot be read.
    pub fn findings(&self) -> Result<Vec<KnownFinding>, IndexError> {
        let triages = Triages::of(self.store()).all()?;
        let db = self.db.lock();
        let judged = judged(&db)?;
        let mut groups: BTreeMap<(String, String), Vec<Row>> = BTreeMap::new();
        for row in rows(&db)? {
            let (driver, _) = cluster_parts(&row.cluster);
            groups.entry((driver.to_owned(), row.signature.clone())).or_default().push(row);
        }
        let mut known = Vec::new();
        for ((cluster, signature), rows) in groups {
            let (Some(first), Some(last)) = (rows.first(), rows.last()) else { continue };
            let finding = newest(&db, &last.run, &signature)?;
            let versions = versions(&cluster, &rows, &judged);
            let triage = triages.iter().find(|t| t.is_of(&cluster, &signature));
            let seen = KnownFinding {
                finding,
                first: seen(first),
                last: seen(last),
                runs: rows.len() as u64,
                of: versions.iter().map(|version| version.of).sum(),
                versions,
                status: Triage::status(triage, last.started_ms),
                ticket: triage.and_then(|triage| triage.ticket.clone()),
                cluster,
            };
            known.push((last.started_ms, seen));
        }
        known.sort_by_key(|(ms, _)| std::cmp::Reverse(*ms));
        Ok(known.into_iter().map(|(_, known)| known).collect())
    }

    /// The findings of this run, the worst first. A finding is new if this run is the first to show it.
    ///
    /// # Errors
    /// As [`Index::findings`].
    pub fn findings_of(&self, run: &RunId) -> Result<Vec<KnownFinding>, IndexError> {
        let Some(run) = summary(&self.db.lock(), &run.to_string())? else { return Ok(Vec::new()) };
        let all = self.findings()?;
        let driver = run.driver();
        let known = |finding: &RunFinding| {
            let same =
                |k: &&KnownFinding| k.cluster == driver && k.finding.signature == finding.signature;
            all.iter().find(same).cloned()
        };
        Ok(run.findings.iter().filter(|f| f.is_violation()).filter_map(known).collect())
    }
}

fn seen(row: &Row) -> SeenRun {
    let started = DateTime::from_timestamp_millis(row.started_ms).filter(|_| row.started_ms > 0);
    SeenRun { run: row.run.clone(), started: started.map(rfc3339) }
}

/// The runs that break a promise, oldest first, a row for each finding.
fn rows(db: &Connection) -> Result<Vec<Row>, IndexError> {
    let mut statement = db.prepare_cached(
        "SELECT signature, coalesce(cluster, ''), name, id, started_ms
         FROM findings JOIN runs ON id = run ORDER BY started_ms, id",
    )?;
    let rows = statement.query_map([], |row| {
        Ok(Row {
            signature: row.get(0)?,
            cluster: row.get(1)?,
            name: row.get(2)?,
            run: row.get(3)?,
            started_ms: row.get(4)?,
        })
    })?;
    Ok(rows.collect::<Result<_, _>>()?)
}

/// How many runs of each cluster and name have a verdict that says something.
fn judged(db: &Connection) -> Result<BTreeMap<(String, String), u64>, IndexError> {
    let mut statement = db.prepare_cached(
        "SELECT coalesce(cluster, ''), name, count(*) FROM runs
         WHERE verdict IN ('valid', 'invalid') GROUP BY 1, 2",
    )?;
    let rows = statement.query_map([], |row| {
        let count = u64::try_from(row.get::<_, i64>(2)?).unwrap_or(0);
        Ok(((row.get(0)?, row.get(1)?), count))
    })?;
    Ok(rows.collect::<Result<_, _>>()?)
}

fn versions(
    driver: &str,
    rows: &[Row],
    judged: &BTreeMap<(String, String), u64>,
) -> Vec<VersionSeen> {
    let names: BTreeSet<&str> = rows.iter().map(|row| row.name.as_str()).collect();
    let mut versions: BTreeMap<&str, VersionSeen> = BTreeMap::new();
    for ((cluster, name), of) in judged {
        let (its, version) = cluster_parts(cluster);
        if its == driver && names.contains(name.as_str()) {
            let runs = rows.iter().filter(|r| r.cluster == *cluster && r.name == *name).count();
            let seen = versions.entry(version).or_insert_with(|| VersionSeen {
                version: version.to_owned(),
                runs: 0,
                of: 0,
            });
            seen.runs += runs as u64;
            seen.of += of;
        }
    }
    versions.into_values().collect()
}

fn summary(db: &Connection, run: &str) -> Result<Option<RunSummary>, IndexError> {
    let sql = "SELECT summary FROM runs WHERE id = ?1";
    Ok(summaries(db, sql, vec![Value::Text(run.to_owned())])?.pop())
}

/// What a run says of its finding.
fn newest(db: &Connection, run: &str, signature: &str) -> Result<RunFinding, IndexError> {
    let findings = summary(db, run)?.map(|run| run.findings).unwrap_or_default();
    Ok(findings.into_iter().find(|finding| finding.signature == signature).unwrap_or_default())
}
