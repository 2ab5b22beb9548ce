//! What statistics need of a run. A record outlives its run, so that retention changes no count.
//!
//! The records of deleted runs are in `<store>/.campaigns/gone/<name>.jsonl`.

mod former;

use crate::error::StoreError;
use crate::ledger::RunLedger;
use crate::owner_only::create_private;
use crate::provenance::Provenance;
use crate::run_dir::entries;
use crate::store::Store;
use crate::subject::Subject;
use crate::summary::{RunStatus, RunSummary, cluster_parts, subject_of};
use chrono::DateTime;
use perjury_report::catalogue::brokers::BROKER_CRASH;
use perjury_report::promise::{Lack, Promise, PromiseResult};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;

/// How much is kept of the reason why a run could not start.
const PROBLEM_CHARS_MAX: usize = 400;

/// A run as trends, findings and the history of builds count it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    /// `<name>/<time>`.
    pub id: String,
    /// Milliseconds since 1970.
    pub started_ms: i64,
    /// `valid`, `invalid` or `unknown`; absent without a report.
    pub verdict: Option<String>,
    /// Driver and version, where they are known.
    pub cluster: Option<String>,
    /// Its acknowledged records by their fate, where they are known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger: Option<RunLedger>,
    /// As [`RunSummary::tested`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tested: Option<String>,
    /// As [`RunSummary::client`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// The workload's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// How many operations were invoked.
    #[serde(default)]
    pub operations: u64,
    /// Whether it did all that its plan asks for, so that it could have shown what other runs of that plan show. A plan without faults
    /// never gets the verdict *valid*, but its runs can be full tries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_full_try: bool,
    /// As [`RunSummary::promises`]. Only the records of release 0.6.0 lack the field.
    #[serde(default)]
    pub promises: BTreeMap<Promise, PromiseResult>,
    /// As [`RunSummary::faults_witnessed`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub faults: BTreeSet<String>,
    /// Its violations, and the exceptions that its brokers logged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<RecordedFinding>,
    /// Why it ended before its first operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The run whose bundle it was made from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy_of: Option<String>,
    /// Its build, its campaign and its purpose.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// Whether it is in progress.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_running: bool,
    /// Whether its directory exists.
    #[serde(skip)]
    pub is_stored: bool,
}

/// A finding of one run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedFinding {
    /// What identifies it across runs.
    pub signature: String,
    /// The worst anomaly that it explains.
    pub anomaly: String,
    /// Whether it broke a promise.
    pub is_violation: bool,
    /// What happened, if only the run can say that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
}

impl From<&RunSummary> for RunRecord {
    fn from(run: &RunSummary) -> RunRecord {
        let started = run.started.as_deref().and_then(|at| DateTime::parse_from_rfc3339(at).ok());
        let tracked = run.findings.iter().filter(|one| one.is_tracked());
        let findings = tracked.map(|one| RecordedFinding {
            signature: one.signature.clone(),
            anomaly: one.anomaly.clone(),
            is_violation: one.is_violation(),
            title: one.own_title().map(str::to_owned),
        });
        let mut record = RunRecord {
            id: run.id.clone(),
            started_ms: started.map_or(0, |at| at.timestamp_millis()),
            verdict: run.verdict.clone(),
            cluster: run.cluster.clone(),
            ledger: run.ledger,
            tested: run.tested.clone(),
            client: run.client.clone(),
            workload: run.workload.clone(),
            operations: run.operations.unwrap_or(0),
            is_full_try: is_full_try(run),
            promises: run.promises.clone(),
            faults: run.faults_witnessed.clone(),
            findings: findings.collect(),
            problem: None,
            copy_of: run.evidence.as_ref().and_then(|evidence| evidence.run.clone()),
            provenance: run.provenance.clone(),
            is_running: run.status == RunStatus::Running,
            is_stored: true,
        };
        if run.status == RunStatus::Interrupted && record.operations == 0 {
            let why = run.problem.as_deref().unwrap_or("its process ended");
            let why = why.strip_prefix("Interrupted: ").unwrap_or(why);
            record.problem = Some(why.chars().take(PROBLEM_CHARS_MAX).collect());
        }
        record
    }
}

/// A violation makes a run invalid however little else it did, so the verdict alone does not tell.
fn is_full_try(run: &RunSummary) -> bool {
    let lacks_only_faults = run.nemesis.is_empty() && run.reasons == ["no-fault-witnessed"];
    let is_conclusive =
        matches!(run.verdict.as_deref(), Some("valid" | "invalid")) && run.reasons.is_empty();
    let has_crash =
        run.findings.iter().any(|one| one.is_violation() && one.anomaly == BROKER_CRASH.name);
    run.status == RunStatus::Complete && !has_crash && (is_conclusive || lacks_only_faults)
}

impl RunRecord {
    /// The run's name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.id.split('/').next().unwrap_or_default()
    }

    /// What its findings belong to.
    #[must_use]
    pub fn subject(&self) -> Subject {
        subject_of(self.tested.clone(), self.cluster.as_deref().unwrap_or_default())
    }

    /// The version of its cluster; empty if it is not known.
    #[must_use]
    pub fn version(&self) -> &str {
        cluster_parts(self.cluster.as_deref().unwrap_or_default()).1
    }

    /// The label of its build, or else the version of its cluster; empty if neither is known.
    #[must_use]
    pub fn build(&self) -> &str {
        self.provenance.build.as_deref().unwrap_or_else(|| self.version())
    }

    /// Whether its verdict is *valid* or *invalid*.
    #[must_use]
    pub fn is_conclusive(&self) -> bool {
        matches!(self.verdict.as_deref(), Some("valid" | "invalid"))
    }

    /// Whether its clients got to work.
    #[must_use]
    pub fn has_tested(&self) -> bool {
        self.problem.is_none() && (self.operations > 0 || self.is_conclusive())
    }

    /// Whether it has the finding with this signature.
    #[must_use]
    pub fn shows(&self, signature: &str) -> bool {
        self.findings.iter().any(|one| one.signature == signature)
    }

    /// Whether it was checked by a release that did not count the occasions of promises.
    pub(crate) fn lacks_occasions(&self) -> bool {
        let mut results = self.promises.values();
        results.any(|one| matches!(one, PromiseResult::NotTested { lack: Lack::NotCounted, .. }))
    }

    /// What identifies it together with its copies.
    pub(crate) fn original(&self) -> &str {
        self.copy_of.as_deref().unwrap_or(&self.id)
    }
}

impl Store {
    fn deleted_folder(&self) -> PathBuf {
        self.root().join(".campaigns").join("gone")
    }

    fn deleted_lists(&self) -> impl Iterator<Item = PathBuf> {
        let folder = self.deleted_folder();
        entries(&folder).into_iter().map(move |name| folder.join(name))
    }

    /// The size of all lists of deleted runs. They only grow, so it tells whether they have changed.
    pub(crate) fn deleted_bytes(&self) -> u64 {
        self.deleted_lists().filter_map(|path| Some(path.metadata().ok()?.len())).sum()
    }

    /// The records of deleted runs. A line that a crash or a full disk has cut short is skipped: its run was not deleted.
    pub(crate) fn deleted_records(&self) -> Vec<RunRecord> {
        let mut records = Vec::new();
        for text in self.deleted_lists().filter_map(|path| fs::read(path).ok()) {
            // Not read as text: the cut may be inside a character.
            let lines = text.split(|byte| *byte == b'\n');
            records.extend(lines.filter_map(former::read_record));
        }
        records
    }

    /// Puts the record of a run on disk, before the run is deleted.
    pub(crate) fn keep_record(&self, run: &RunRecord) -> Result<(), StoreError> {
        let path = self.deleted_folder().join(format!("{}.jsonl", run.name()));
        let written = (|| {
            create_private(&self.deleted_folder())?;
            let mut file = File::options().create(true).append(true).open(&path)?;
            // The line before may have been cut short.
            file.write_all(format!("\n{}\n", serde_json::to_string(run)?).as_bytes())?;
            file.sync_all()
        })();
        written.map_err(StoreError::io("write", &path))
    }
}
