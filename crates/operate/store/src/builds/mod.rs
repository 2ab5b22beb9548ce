//! The runs of a store by subject and build, and what changed from one build to the next. It is derived from the records of the runs, and
//! nothing of it is stored.

mod finding;
mod odds;
mod retest;

pub use finding::{BuildTally, FindingHistory, FindingState};
pub use odds::{Tally, Tries};
pub use retest::Retest;

use crate::record::RunRecord;
use crate::summary::rfc3339;
use chrono::DateTime;
use perjury_report::words::capital;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One build of a subject.
#[derive(Debug, Clone, Default)]
pub struct Build {
    /// Its label; empty if its runs do not name it.
    pub label: String,
    /// Its runs, oldest first.
    pub runs: Vec<Arc<RunRecord>>,
}

/// What identifies a finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FindingKey {
    /// The name of what was tested.
    pub subject: String,
    /// The finding's signature.
    pub signature: String,
}

/// The kinds of changes, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ChangeKind {
    /// A finding that had been fixed showed again.
    Back,
    /// A finding showed for the first time.
    New,
    /// No run could test a build.
    Untested,
    /// Enough tries have passed to call a finding fixed.
    Fixed,
}

/// Something that a team wants to hear of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BuildChange {
    /// What happened.
    pub kind: ChangeKind,
    /// The name of what was tested.
    pub cluster: String,
    /// The label of the build; empty if it is not known.
    pub build: String,
    /// The signature of the finding; absent for a build that could not be tested.
    pub signature: Option<String>,
    /// The finding's worst anomaly.
    pub anomaly: Option<String>,
    /// What happened, if its cause and its anomaly do not say that.
    pub title: Option<String>,
    /// The campaign in which it happened.
    pub campaign: Option<String>,
    /// The run that showed it, `<name>/<time>`.
    pub run: String,
    /// When that run began, RFC 3339.
    pub at: String,
    /// The evidence, in full sentences.
    pub text: String,
}

impl BuildChange {
    fn of(kind: ChangeKind, run: &RunRecord, text: String) -> BuildChange {
        BuildChange {
            kind,
            cluster: run.subject().name,
            build: run.build().to_owned(),
            signature: None,
            anomaly: None,
            title: None,
            campaign: run.provenance.campaign.clone(),
            run: run.id.clone(),
            at: rfc3339(DateTime::from_timestamp_millis(run.started_ms).unwrap_or_default()),
            text,
        }
    }
}

/// All runs, existing or deleted, and what follows from them.
#[derive(Debug, Default)]
pub struct BuildHistory {
    /// Oldest first.
    pub records: Vec<Arc<RunRecord>>,
    /// The builds of each subject, oldest first. Of the copies of a run, only the first is there.
    pub builds: BTreeMap<String, Vec<Build>>,
    /// The history of each finding.
    pub findings: BTreeMap<FindingKey, FindingHistory>,
    /// Newest first.
    pub changes: Vec<BuildChange>,
}

impl BuildHistory {
    /// The history that these runs show.
    #[must_use]
    pub fn of(mut records: Vec<Arc<RunRecord>>) -> BuildHistory {
        records.sort_by(|a, b| (a.started_ms, &a.id).cmp(&(b.started_ms, &b.id)));
        let builds = builds_by_subject(&records);
        let (mut findings, mut changes) = (BTreeMap::new(), Vec::new());
        for (subject, builds) in &builds {
            let batches = Vec::from_iter(builds.iter().flat_map(Build::batches));
            let found = builds.iter().flat_map(|build| &build.runs).flat_map(|run| &run.findings);
            for signature in BTreeSet::from_iter(found.map(|one| &one.signature)) {
                let key = FindingKey { subject: subject.clone(), signature: signature.clone() };
                let history = FindingHistory::of(signature, &batches, &mut changes);
                findings.extend(history.map(|history| (key, history)));
            }
            changes.extend(builds.iter().filter_map(Build::untested));
        }
        changes.sort_by(|a, b| (&b.at, a.kind).cmp(&(&a.at, b.kind)));
        BuildHistory { records, builds, findings, changes }
    }

    /// The stored runs that show a finding, oldest first.
    #[must_use]
    pub fn examples(&self, key: &FindingKey) -> Vec<&RunRecord> {
        let mut runs = self.runs_of(|name| name == key.subject);
        runs.retain(|run| run.is_stored && run.shows(&key.signature));
        runs
    }

    /// The runs of the subjects with these names, oldest first.
    #[must_use]
    pub fn runs_of(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<&RunRecord> {
        let builds =
            self.builds.iter().filter(|(name, _)| is_wanted(name)).flat_map(|(_, all)| all);
        let mut runs = Vec::from_iter(builds.flat_map(|build| &build.runs).map(AsRef::as_ref));
        runs.sort_by_key(|run: &&RunRecord| (run.started_ms, &run.id));
        runs
    }

    /// The history as it was when the last run of this campaign had ended.
    #[must_use]
    pub fn after_campaign(&self, id: &str) -> BuildHistory {
        let is_own = |run: &Arc<RunRecord>| run.provenance.campaign.as_deref() == Some(id);
        let end = self.records.iter().rposition(is_own).map_or(0, |last| last + 1);
        BuildHistory::of(self.records[..end].to_vec())
    }
}

/// The runs of one campaign on one build, or a single run without a campaign. A finding changes its state only from one to the next, so
/// that a few lucky runs at the beginning of a campaign fix nothing.
type Batch<'r> = Vec<&'r RunRecord>;

impl Build {
    /// In the order of their first runs.
    fn batches(&self) -> Vec<Batch<'_>> {
        let (mut batches, mut places) = (Vec::<Batch<'_>>::new(), BTreeMap::new());
        for run in &self.runs {
            let key = run.provenance.campaign.as_ref().unwrap_or(&run.id);
            let place = *places.entry(key).or_insert(batches.len());
            batches.resize_with(batches.len().max(place + 1), Vec::new);
            batches[place].push(run);
        }
        batches
    }

    /// The failure of the newest attempt to test this build, if none of that attempt's runs got to work.
    fn untested(&self) -> Option<BuildChange> {
        let is_attempt =
            |batch: &Batch<'_>| batch.iter().any(|run| run.provenance.purpose.is_test());
        let newest = self.batches().into_iter().rfind(is_attempt)?;
        let failed = newest.iter().find(|run| run.problem.is_some())?;
        let why = failed.problem.as_deref()?.trim_end_matches('.');
        let text = format!("{}.", capital(why));
        let has_tested = newest.iter().any(|run| run.has_tested() || run.is_running);
        (!has_tested).then(|| BuildChange::of(ChangeKind::Untested, failed, text))
    }
}

/// A build as sentences name it.
#[must_use]
pub fn build_name(label: &str) -> String {
    if label.is_empty() { "an unnamed build".to_owned() } else { format!("build {label}") }
}

/// Builds are in the order of their first runs, unless all their labels are numbers or versions. An older release may be tested later.
fn builds_by_subject(records: &[Arc<RunRecord>]) -> BTreeMap<String, Vec<Build>> {
    let (mut all, mut originals) = (BTreeMap::<String, Vec<Build>>::new(), BTreeSet::new());
    for run in records.iter().filter(|run| originals.insert(run.original())) {
        let builds = all.entry(run.subject().name).or_default();
        match builds.iter_mut().rfind(|build| build.label == run.build()) {
            Some(build) => build.runs.push(Arc::clone(run)),
            None => builds.push(Build { label: run.build().into(), runs: vec![Arc::clone(run)] }),
        }
    }
    let version = |build: &Build| -> Option<Vec<u64>> {
        let label = build.label.strip_prefix('v').unwrap_or(&build.label);
        label.split('.').map(|part| part.parse().ok()).collect()
    };
    for builds in all.values_mut().filter(|builds| builds.iter().all(|one| version(one).is_some()))
    {
        builds.sort_by_cached_key(version);
    }
    all
}
