//! Findings across runs: one for each subject and signature, with its triage status.

use crate::builds::{BuildHistory, FindingHistory, FindingKey, Tally};
use crate::id::RunId;
use crate::index::{Index, IndexError};
use crate::provenance::Purpose;
use crate::record::RunRecord;
use crate::summary::{RunFinding, rfc3339};
use crate::triage::{Status, Triage, Triages};
use chrono::DateTime;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

const USUAL_CLIENT: &str = "librdkafka";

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
    /// How many runs show it, deleted ones included. Replays and shrinking trials do not count.
    pub runs: u64,
    /// How many runs of these names on this cluster have a verdict.
    pub of: u64,
    /// The same counts for each version of the cluster, including versions on which no run shows it.
    pub versions: Vec<VersionSeen>,
    /// The same counts for each client library, if any of these runs used another than librdkafka.
    pub clients: Vec<VersionSeen>,
    /// When it began, and whether it is gone.
    pub history: FindingHistory,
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
    /// The replays of runs that showed it. They count in neither of the other numbers.
    pub replays: Tally,
}

impl Index {
    /// Every broken promise and logged exception of the runs in the index, the one that was seen last first. Does not refresh.
    ///
    /// # Errors
    /// [`IndexError::Sqlite`] or [`IndexError::Row`]; [`IndexError::Store`] when the triage decisions cannot be read.
    pub fn findings(&self) -> Result<Vec<KnownFinding>, IndexError> {
        let (history, triages) = (self.history()?, Triages::of(self.store()).all()?);
        let mut known = Vec::new();
        for key in history.findings.keys() {
            known.extend(self.finding(&history, key, &triages)?);
        }
        known.sort_by(|a, b| b.last.started.cmp(&a.last.started));
        Ok(known)
    }

    /// One finding, unless somebody has deleted all runs that show it.
    fn finding(
        &self,
        history: &BuildHistory,
        key: &FindingKey,
        triages: &[Triage],
    ) -> Result<Option<KnownFinding>, IndexError> {
        let (signature, own) = (&key.signature, history.runs_of(|name| name == key.subject));
        let mut stored = own.iter().filter(|run| run.is_stored && run.shows(signature));
        let Some(first) = stored.next() else { return Ok(None) };
        let last = stored.next_back().unwrap_or(first);
        let subject = last.subject();
        let versions = counted(signature, &own, RunRecord::version);
        // Whether other libraries have it too says whose bug it is.
        let alike =
            history.runs_of(|name| name.split('+').next() == Some(subject.without_client()));
        let mut clients =
            counted(signature, &alike, |run| run.client.as_deref().unwrap_or(USUAL_CLIENT));
        if clients.iter().all(|one| one.version == USUAL_CLIENT) {
            clients.clear();
        }
        let mut of_last = self.of_ids(&[&last.id])?.into_iter().flat_map(|run| run.findings);
        let triage = Triage::on(triages, &subject, signature);
        Ok(Some(KnownFinding {
            finding: of_last.find(|finding| finding.signature == *signature).unwrap_or_default(),
            first: seen(first),
            last: seen(last),
            runs: versions.iter().map(|version| version.runs).sum(),
            of: versions.iter().map(|version| version.of).sum(),
            versions,
            clients,
            history: history.findings[key].clone(),
            status: Triage::status(triage, last.started_ms),
            ticket: triage.and_then(|triage| triage.ticket.clone()),
            cluster: subject.name,
            driver: subject.driver,
        }))
    }

    /// The findings of this run, the worst first. A finding is new if this run is the first to show it.
    ///
    /// # Errors
    /// As [`Index::findings`].
    pub fn findings_of(&self, run: &RunId) -> Result<Vec<KnownFinding>, IndexError> {
        let Some(run) = self.of_ids(&[&run.to_string()])?.pop() else { return Ok(Vec::new()) };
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

fn seen(run: &RunRecord) -> SeenRun {
    let started = DateTime::from_timestamp_millis(run.started_ms).filter(|_| run.started_ms > 0);
    SeenRun { run: run.id.clone(), started: started.map(rfc3339) }
}

/// How often the runs of the names that have shown a finding show it, for each value of `by`.
fn counted(signature: &str, runs: &[&RunRecord], by: fn(&RunRecord) -> &str) -> Vec<VersionSeen> {
    let showing = runs.iter().filter(|run| run.shows(signature));
    let names = BTreeSet::from_iter(showing.map(|run| run.name()));
    let mut versions: BTreeMap<&str, VersionSeen> = BTreeMap::new();
    for run in runs.iter().filter(|run| names.contains(run.name())) {
        let is_shown = run.shows(signature);
        if !(is_shown || run.is_conclusive() || run.is_full_try)
            || run.provenance.purpose == Purpose::Shrink
        {
            continue;
        }
        let seen = versions.entry(by(run)).or_insert_with(|| VersionSeen {
            version: by(run).to_owned(),
            runs: 0,
            of: 0,
            replays: Tally::default(),
        });
        if run.provenance.purpose.is_test() {
            (seen.runs, seen.of) = (seen.runs + u64::from(is_shown), seen.of + 1);
        } else {
            seen.replays.add(Tally { shown: is_shown.into(), of: 1 });
        }
    }
    versions.into_values().collect()
}
