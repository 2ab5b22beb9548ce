//! Findings across runs: one for each subject and signature, with its triage status.

use crate::id::RunId;
use crate::index::query::summaries;
use crate::index::{Index, IndexError};
use crate::subject::Subject;
use crate::summary::{RunFinding, RunSummary, cluster_parts, rfc3339, subject_of};
use crate::triage::{Status, Triage, Triages};
use chrono::DateTime;
use rusqlite::Connection;
use rusqlite::types::Value;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A violation, or an exception of a broker, that one or more runs show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct KnownFinding {
    /// What was tested: a cluster's name, address or driver, `app:NAME` or `files:NAME`.
    pub cluster: String,
    /// The cluster's driver, such as `kafka`; empty where the runs do not say.
    pub driver: String,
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
    /// The same counts for each client library, if any of these runs used another than librdkafka.
    pub clients: Vec<VersionSeen>,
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
    subject: Subject,
    cluster: String,
    name: String,
    run: String,
    started_ms: i64,
    client: Option<String>,
}

impl Index {
    /// Every broken promise and logged exception of the runs in the index, the one that was seen last first. Does not refresh.
    ///
    /// # Errors
    /// [`IndexError::Sqlite`] or [`IndexError::Row`]; [`IndexError::Store`] when the triage decisions cannot be read.
    pub fn findings(&self) -> Result<Vec<KnownFinding>, IndexError> {
        let triages = Triages::of(self.store()).all()?;
        let db = self.db.lock();
        let judged = judged(&db)?;
        let mut groups: BTreeMap<(String, String), Vec<Row>> = BTreeMap::new();
        for row in rows(&db)? {
            groups.entry((row.subject.name.clone(), row.signature.clone())).or_default().push(row);
        }
        let mut known = Vec::new();
        let mut with_any_client: BTreeMap<(&str, &str), Vec<&Row>> = BTreeMap::new();
        for row in groups.values().flatten() {
            with_any_client
                .entry((row.subject.without_client(), &row.signature))
                .or_default()
                .push(row);
        }
        for ((cluster, signature), rows) in &groups {
            let (Some(first), Some(last)) = (rows.first(), rows.last()) else { continue };
            let finding = newest(&db, &last.run, signature)?;
            let own = judged.iter().filter(|one| one.subject.name == *cluster);
            let versions = counted(&Vec::from_iter(rows), own, |one| cluster_parts(&one.cluster).1);
            // Whether other libraries have it too says whose bug it is.
            let tested = last.subject.without_client();
            let alike = judged.iter().filter(|one| one.subject.without_client() == tested);
            let mut clients =
                counted(&with_any_client[&(tested, signature.as_str())], alike, |one| {
                    one.client.as_deref().unwrap_or(USUAL_CLIENT)
                });
            if clients.iter().all(|one| one.version == USUAL_CLIENT) {
                clients.clear();
            }
            let triage = Triage::on(&triages, &last.subject, signature);
            let seen = KnownFinding {
                finding,
                first: seen(first),
                last: seen(last),
                runs: rows.len() as u64,
                of: versions.iter().map(|version| version.of).sum(),
                versions,
                clients,
                status: Triage::status(triage, last.started_ms),
                ticket: triage.and_then(|triage| triage.ticket.clone()),
                cluster: cluster.clone(),
                driver: last.subject.driver.clone(),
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
        let tested = run.subject().name;
        let known = |finding: &RunFinding| {
            let same =
                |k: &&KnownFinding| k.cluster == tested && k.finding.signature == finding.signature;
            all.iter().find(same).cloned()
        };
        Ok(run.findings.iter().filter(|f| f.is_tracked()).filter_map(known).collect())
    }
}

fn seen(row: &Row) -> SeenRun {
    let started = DateTime::from_timestamp_millis(row.started_ms).filter(|_| row.started_ms > 0);
    SeenRun { run: row.run.clone(), started: started.map(rfc3339) }
}

/// The runs that have findings, oldest first, a row for each finding. Of the copies of a run, the first stands for all.
fn rows(db: &Connection) -> Result<Vec<Row>, IndexError> {
    let mut statement = db.prepare_cached(
        "SELECT signature, coalesce(cluster, ''), name, id, min(started_ms), summary ->> 'tested', summary ->> 'client'
         FROM findings JOIN runs ON id = run
         GROUP BY 1, 2, 6, coalesce(summary ->> '$.evidence.run', id) ORDER BY 5, id",
    )?;
    let rows = statement.query_map([], |row| {
        Ok(Row {
            signature: row.get(0)?,
            subject: subject_of(row.get(5)?, &row.get::<_, String>(1)?),
            cluster: row.get(1)?,
            name: row.get(2)?,
            run: row.get(3)?,
            started_ms: row.get(4)?,
            client: row.get(6)?,
        })
    })?;
    Ok(rows.collect::<Result<_, _>>()?)
}

/// How many runs of one subject, cluster and name have a verdict that says something.
struct Judged {
    subject: Subject,
    cluster: String,
    name: String,
    of: u64,
    client: Option<String>,
}

fn judged(db: &Connection) -> Result<Vec<Judged>, IndexError> {
    let mut statement = db.prepare_cached(
        "SELECT coalesce(cluster, ''), name, count(DISTINCT coalesce(summary ->> '$.evidence.run', id)), summary ->> 'tested', summary ->> 'client'
         FROM runs WHERE verdict IN ('valid', 'invalid') GROUP BY 1, 2, 4, 5",
    )?;
    let rows = statement.query_map([], |row| {
        let of = u64::try_from(row.get::<_, i64>(2)?).unwrap_or(0);
        let cluster: String = row.get(0)?;
        Ok(Judged {
            subject: subject_of(row.get(3)?, &cluster),
            cluster,
            name: row.get(1)?,
            of,
            client: row.get(4)?,
        })
    })?;
    Ok(rows.collect::<Result<_, _>>()?)
}

const USUAL_CLIENT: &str = "librdkafka";

fn counted<'a>(
    rows: &[&Row],
    judged: impl Iterator<Item = &'a Judged>,
    by: fn(&Judged) -> &str,
) -> Vec<VersionSeen> {
    let names: BTreeSet<&str> = rows.iter().map(|row| row.name.as_str()).collect();
    let mut versions: BTreeMap<&str, VersionSeen> = BTreeMap::new();
    for one @ Judged { cluster, name, of, client, .. } in judged {
        let version = by(one);
        if names.contains(name.as_str()) {
            let runs = rows
                .iter()
                .filter(|r| r.cluster == *cluster && r.name == *name && r.client == *client)
                .count();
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
