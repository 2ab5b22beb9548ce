//! What a campaign has changed: new and returned findings, verified fixes, and what could not run. The terminal, the page of the campaign
//! and its message all show this.

use crate::campaign::Campaign;
use crate::findings::title_of;
use crate::overview::Overview;
use perjury_checker::Verdict;
use perjury_report::words::{capital, counted, list, list_some};
use perjury_store::{
    BuildChange, BuildHistory, ChangeKind, FindingState, Index, IndexError, RunRecord, RunSummary,
    build_name,
};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;
use url::form_urlencoded::byte_serialize;

/// How many builds a headline names.
const BUILDS_NAMED: usize = 3;

/// The kinds of entries, the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "DigestEntryKind")]
pub enum EntryKind {
    /// A finding that had been fixed showed again.
    Back,
    /// A finding showed for the first time.
    New,
    /// A build, a shard or some runs could not be tested.
    Untested,
    /// A finding is gone.
    Fixed,
    /// A known finding is not fixed, or not known to be.
    Present,
}

impl EntryKind {
    /// The words that introduce such an entry.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            EntryKind::Back => "Regression",
            EntryKind::New => "New",
            EntryKind::Untested => "Not tested",
            EntryKind::Fixed => "Fixed",
            EntryKind::Present => "Still present",
        }
    }
}

/// One line of a digest, or of the first page.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DigestEntry {
    /// What happened.
    pub kind: EntryKind,
    /// The finding in plain words, or what could not run.
    pub title: String,
    /// The evidence, in full sentences.
    pub text: String,
    /// The page with the details, on the server.
    pub path: String,
    /// The name of what was tested.
    pub cluster: Option<String>,
    /// The signature of the finding.
    pub signature: Option<String>,
    /// The run that showed it, `<name>/<time>`.
    pub run: Option<String>,
}

impl From<&BuildChange> for DigestEntry {
    fn from(change: &BuildChange) -> DigestEntry {
        let kind = match change.kind {
            ChangeKind::Back => EntryKind::Back,
            ChangeKind::New => EntryKind::New,
            ChangeKind::Untested => EntryKind::Untested,
            ChangeKind::Fixed => EntryKind::Fixed,
        };
        let (text, run) = (change.text.clone(), Some(change.run.clone()));
        match change.signature.as_deref().zip(change.anomaly.as_deref()) {
            Some((signature, anomaly)) => DigestEntry {
                kind,
                text,
                run,
                ..DigestEntry::present(&change.cluster, signature, anomaly, change.title.as_deref())
            },
            None => DigestEntry {
                cluster: Some(change.cluster.clone()),
                run,
                ..DigestEntry::untested(
                    &format!("{} could not start", capital(&build_name(&change.build))),
                    text,
                    format!("/runs/{}", change.run),
                )
            },
        }
    }
}

impl DigestEntry {
    fn present(cluster: &str, signature: &str, anomaly: &str, title: Option<&str>) -> DigestEntry {
        let encoded =
            |text: &str| String::from_iter(byte_serialize(text.as_bytes())).replace('+', "%20");
        DigestEntry {
            kind: EntryKind::Present,
            title: title_of(signature, anomaly, title),
            text: String::new(),
            path: format!("/findings/{}?cluster={}", encoded(signature), encoded(cluster)),
            cluster: Some(cluster.to_owned()),
            signature: Some(signature.to_owned()),
            run: None,
        }
    }

    fn untested(title: &str, text: String, path: String) -> DigestEntry {
        let (kind, title) = (EntryKind::Untested, title.to_owned());
        DigestEntry { kind, title, text, path, cluster: None, signature: None, run: None }
    }

    /// What keeps a campaign as a whole from testing its build: a plan that no longer resolves, or missing shards.
    #[must_use]
    pub fn of_trouble(campaign: &Campaign) -> Option<DigestEntry> {
        let path = format!("/campaigns/{}", campaign.id);
        let (title, text) = match &campaign.problem {
            Some(problem) => ("could not start", problem.clone()),
            None => {
                ("is incomplete", campaign.missing_shards().filter(|_| campaign.state.is_over())?)
            }
        };
        Some(DigestEntry::untested(&format!("The campaign {} {title}", campaign.name), text, path))
    }

    /// The entry as one paragraph, without its label.
    #[must_use]
    pub fn paragraph(&self) -> String {
        // The signature of a defect of sequences is its title once more.
        let is_in_title = |signature: &str| {
            signature.split('-').take(3).all(|word| self.title.to_lowercase().contains(word))
        };
        match self.signature.as_deref().filter(|signature| !is_in_title(signature)) {
            Some(signature) => format!("{} ({signature}). {}", self.title, self.text),
            None => format!("{}. {}", self.title, self.text),
        }
    }
}

/// What a campaign has changed, as it was known when its last run had ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Digest {
    /// The campaign's name, its build and its changes, in one sentence.
    pub headline: String,
    /// What its runs add up to.
    pub conclusion: String,
    /// The labels of the builds that it tested.
    pub builds: Vec<String>,
    /// The commit that CI had checked out.
    pub commit: Option<String>,
    /// The address of the CI job.
    pub job_url: Option<String>,
    /// The most urgent first.
    pub entries: Vec<DigestEntry>,
}

impl Digest {
    /// The digest of a campaign. It refreshes the index.
    ///
    /// # Errors
    /// [`IndexError`] when the index cannot be read.
    pub fn read(campaign: &Campaign, index: &Index) -> Result<Digest, IndexError> {
        index.refresh()?;
        let history = index.history()?.after_campaign(&campaign.id);
        let is_own = |id: &Option<String>| id.as_ref() == Some(&campaign.id);
        let runs = history.records.iter().filter(|run| is_own(&run.provenance.campaign));
        let runs = Vec::from_iter(runs.map(AsRef::as_ref));
        let changes = history.changes.iter().filter(|change| is_own(&change.campaign));
        let mut entries = Vec::from_iter(changes.map(DigestEntry::from));
        if entries.iter().all(|entry| entry.kind != EntryKind::Untested) {
            entries.extend(failed_runs(campaign, &runs));
        }
        entries.extend(DigestEntry::of_trouble(campaign));
        entries.extend(still_present(&history, &runs, &entries));
        entries.sort_by_key(|entry| entry.kind);
        let labels = runs.iter().map(|run| run.build()).chain(campaign.provenance.build.as_deref());
        let labels = BTreeSet::from_iter(labels.filter(|label| !label.is_empty()));
        let builds = Vec::from_iter(labels.into_iter().map(str::to_owned));
        Ok(Digest {
            headline: headline(&campaign.name, &builds, &entries, &runs),
            conclusion: Overview::conclude(campaign, index)?.0,
            builds,
            commit: campaign.provenance.commit.clone(),
            job_url: campaign.provenance.job_url.clone(),
            entries,
        })
    }

    /// The verdict of one of the campaign's runs, if findings that were known before are accepted.
    #[must_use]
    pub fn verdict_of_new(&self, run: &RunSummary) -> Verdict {
        let subject = Some(run.subject().name);
        let news = self
            .entries
            .iter()
            .filter(|entry| matches!(entry.kind, EntryKind::New | EntryKind::Back));
        let mut signatures =
            news.filter(|entry| entry.cluster == subject).flat_map(|entry| &entry.signature);
        let shows = |signature: &String| {
            run.findings.iter().any(|one| one.is_violation() && one.signature == *signature)
        };
        match run.verdict.as_deref() {
            Some("invalid") if run.only_stand_in_failed() => Verdict::Unknown,
            Some("invalid") if signatures.any(shows) => Verdict::Invalid,
            Some("invalid" | "valid") if run.reasons.is_empty() => Verdict::Valid,
            _ => Verdict::Unknown,
        }
    }
}

/// The runs that could not start, although others could.
fn failed_runs(campaign: &Campaign, runs: &[&RunRecord]) -> Option<DigestEntry> {
    let counts =
        |run: &&&RunRecord| campaign.runs.iter().any(|own| own.run.as_ref() == Some(&run.id));
    let failed = Vec::from_iter(runs.iter().filter(|run| run.problem.is_some()).filter(counts));
    let first = failed.first()?;
    let title = format!(
        "{} of {} could not start",
        failed.len(),
        counted(campaign.runs.len() as u64, "run", "runs")
    );
    let text =
        format!("The first failed because {}.", first.problem.as_deref()?.trim_end_matches('.'));
    let entry = DigestEntry::untested(&title, text, format!("/runs/{}", first.id));
    Some(DigestEntry { run: Some(first.id.clone()), ..entry })
}

/// The findings without a change that were tried on the builds of these runs.
fn still_present(
    history: &BuildHistory,
    runs: &[&RunRecord],
    changed: &[DigestEntry],
) -> Vec<DigestEntry> {
    let mut entries = Vec::new();
    for (key, finding) in history.findings.iter().filter(|(_, one)| one.state != FindingState::Gone)
    {
        let tried = finding.builds.last().map(|tally| tally.build.as_str());
        let is_tried = runs.iter().any(|run| {
            (run.shows(&key.signature) || (run.has_tested() && Some(run.build()) == tried))
                && run.subject().name == key.subject
        });
        let entry = DigestEntry::present(
            &key.subject,
            &key.signature,
            &finding.anomaly,
            finding.title.as_deref(),
        );
        if is_tried && changed.iter().all(|other| other.path != entry.path) {
            entries.push(DigestEntry { text: finding.text.clone(), ..entry });
        }
    }
    entries
}

fn headline(name: &str, builds: &[String], entries: &[DigestEntry], runs: &[&RunRecord]) -> String {
    let part = |kind, one, many| {
        let count = entries.iter().filter(|entry| entry.kind == kind).count();
        (count > 0).then(|| counted(count as u64, one, many))
    };
    let has_untested = entries.iter().any(|entry| entry.kind == EntryKind::Untested);
    let parts = [
        part(EntryKind::Back, "regression", "regressions"),
        part(EntryKind::New, "new finding", "new findings"),
        part(EntryKind::Fixed, "verified fix", "verified fixes"),
        part(EntryKind::Present, "known finding", "known findings"),
        has_untested.then(|| "tests that could not run".to_owned()),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten());
    let what = match () {
        () if runs.iter().all(|run| !run.has_tested()) => "nothing could be tested".to_owned(),
        () if !parts.is_empty() => list(&parts),
        () if runs.iter().any(|run| run.is_full_try) => "no findings".to_owned(),
        () => "no conclusive run".to_owned(),
    };
    match builds {
        [] => format!("{name}: {what}."),
        [only] => format!("{name}, {}: {what}.", build_name(only)),
        several => format!("{name}, builds {}: {what}.", list_some(several, BUILDS_NAMED)),
    }
}
