//! A campaign and its runs, as `campaign.json` has them.

use crate::matrix::{Resolved, setting_of};
use crate::search::Searches;
use crate::shards::{LocalShard, Place, Shards};
use chrono::{DateTime, Utc};
use perjury_store::{Estimate, Provenance, Purpose, RunDir, Store};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The state of a campaign.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum CampaignState {
    /// No run has started yet.
    Queued,
    /// Runs are being executed.
    Running,
    /// No further run is started until it is resumed.
    Paused,
    /// It was cancelled. Its remaining runs will never start.
    Cancelled,
    /// All runs were executed.
    Done,
    /// All runs were executed, and at least one was interrupted.
    Interrupted,
    /// It was divided among machines, and a shard has stopped reporting or never began. It goes on if that shard returns.
    Incomplete,
}

impl CampaignState {
    /// Its name, as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            CampaignState::Queued => "queued",
            CampaignState::Running => "running",
            CampaignState::Paused => "paused",
            CampaignState::Cancelled => "cancelled",
            CampaignState::Done => "done",
            CampaignState::Interrupted => "interrupted",
            CampaignState::Incomplete => "incomplete",
        }
    }

    /// Whether the campaign has ended.
    pub fn is_over(self) -> bool {
        !matches!(self, CampaignState::Queued | CampaignState::Running | CampaignState::Paused)
    }

    /// Whether it has ended, and no shard can add to it any more.
    pub(crate) fn is_final(self) -> bool {
        self.is_over() && self != CampaignState::Incomplete
    }
}

/// The state of one run of a campaign.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RunState {
    /// It is waiting to start.
    Queued,
    /// Its directory was chosen, and it may have been started.
    Running,
    /// It ended without interruption.
    Done,
    /// It was interrupted. What it had recorded was checked.
    Interrupted,
    /// It was never started.
    Cancelled,
}

/// One run of a campaign.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CampaignRun {
    /// Its position in the campaign, from 0.
    pub index: usize,
    /// Its state.
    pub state: RunState,
    /// Its directory, `<name>/<time>`, once that has been chosen.
    pub run: Option<String>,
    /// The checker's verdict.
    pub verdict: Option<String>,
    /// Its seed.
    pub seed: u64,
    /// Its cell of the matrix.
    pub summary: String,
    /// The run's name.
    pub name: String,
    /// How long it takes, in milliseconds, as estimated from its plan.
    #[serde(default)]
    pub expected_ms: u64,
    /// Directories of earlier attempts that were interrupted. They do not count.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<String>,
    /// What went wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The run that it repeats.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay_of: Option<String>,
    /// The signatures of the findings that it looks for, if it verifies fixes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sought: Vec<String>,
    /// The shard that has uploaded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
}

impl CampaignRun {
    pub(crate) fn queued((index, run): (usize, &Resolved)) -> CampaignRun {
        CampaignRun {
            index,
            state: RunState::Queued,
            run: None,
            verdict: None,
            seed: run.seed,
            summary: run.summary.clone(),
            name: run.name.clone(),
            expected_ms: run.plan.expected_ms(),
            earlier: Vec::new(),
            problem: None,
            replay_of: run.plan.provenance.replay_of.clone(),
            sought: Vec::new(),
            place: None,
        }
    }

    /// Its directory, if that exists.
    pub(crate) fn dir(&self, store: &Store) -> Option<RunDir> {
        store.run_dir(&self.run.as_ref()?.parse().ok()?).ok()
    }

    /// Its setting: what it shares with runs that differ only in seed and repeat.
    pub fn setting(&self) -> &str {
        setting_of(&self.summary)
    }
}

/// `campaign.json`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Campaign {
    /// `<name>-<time>`.
    pub id: String,
    /// The campaign's name.
    pub name: String,
    /// Its state.
    pub state: CampaignState,
    /// When it was submitted.
    pub created: DateTime<Utc>,
    /// Whether interrupted runs are repeated.
    pub rerun_interrupted: bool,
    /// Its runs, in execution order.
    pub runs: Vec<CampaignRun>,
    /// What chooses its runs.
    #[serde(flatten)]
    pub search: Searches,
    /// The build and the CI job of its runs. If it verifies fixes for another campaign, that one's identifier is here too.
    #[serde(default)]
    pub provenance: Provenance,
    /// The campaign that replays earlier findings before this one begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replays: Option<String>,
    /// Why a timetable could not start it. It has no runs then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Present if it is one shard of a larger campaign.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<LocalShard>,
    /// Present if other machines execute it, and upload their runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<Shards>,
    /// The file with the result of its search, if it had ended and stored one when it was loaded.
    #[serde(skip)]
    pub result: Option<PathBuf>,
}

/// The number of a campaign's runs by state and by verdict.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "CampaignCounts")]
pub struct Counts {
    /// All runs.
    pub total: usize,
    /// Waiting.
    pub queued: usize,
    /// In progress.
    pub running: usize,
    /// Ended without interruption.
    pub done: usize,
    /// Interrupted.
    pub interrupted: usize,
    /// Never started.
    pub cancelled: usize,
    /// Verdict *invalid*.
    pub invalid: usize,
    /// Verdict *valid*.
    pub valid: usize,
    /// Verdict *unknown*.
    pub unknown: usize,
}

impl Campaign {
    /// A campaign of these runs. It gets its identifier when it is stored.
    #[must_use]
    pub fn new(name: &str, runs: &[Resolved], now: DateTime<Utc>) -> Campaign {
        let search = runs.first().map(|run| run.search.clone()).unwrap_or_default();
        Campaign {
            id: String::new(),
            name: name.to_owned(),
            state: CampaignState::Queued,
            created: now,
            rerun_interrupted: !search.is_fixed(),
            runs: runs.iter().enumerate().map(CampaignRun::queued).collect(),
            search,
            provenance: Provenance::default(),
            replays: None,
            problem: None,
            shard: None,
            shards: None,
            result: None,
        }
    }

    /// Where one of its runs comes from.
    pub(crate) fn provenance_of(&self, run: &CampaignRun) -> Provenance {
        let mut provenance = Provenance {
            campaign: self.provenance.campaign.clone().or_else(|| Some(self.id.clone())),
            purpose: if run.replay_of.is_some() { Purpose::Replay } else { Purpose::Test },
            replay_of: run.replay_of.clone(),
            ..self.provenance.clone()
        };
        self.search.get().label(run.index, &mut provenance);
        provenance
    }

    /// What its search stored when it ended. A damaged file counts as none, since the state of the search is still there.
    pub(crate) fn stored_result<T: DeserializeOwned>(&self) -> Option<T> {
        let path = self.result.as_ref()?;
        serde_json::from_slice(&std::fs::read(path).ok()?)
            .inspect_err(|error| tracing::warn!(%error, ?path, "ignoring a stored result"))
            .ok()
    }

    /// Whether it only repeats or shrinks earlier runs.
    #[must_use]
    pub fn is_repetition(&self) -> bool {
        self.search.shrink.is_some() || self.runs.iter().any(|run| run.replay_of.is_some())
    }

    /// Which of its shards have not finished, as a sentence; `None` if it lacks nothing.
    #[must_use]
    pub fn missing_shards(&self) -> Option<String> {
        self.shards.as_ref()?.missing_text()
    }

    /// How many of its runs are in each state.
    pub fn counts(&self) -> Counts {
        let mut counts = Counts { total: self.runs.len(), ..Counts::default() };
        for run in &self.runs {
            *match run.state {
                RunState::Queued => &mut counts.queued,
                RunState::Running => &mut counts.running,
                RunState::Done => &mut counts.done,
                RunState::Interrupted => &mut counts.interrupted,
                RunState::Cancelled => &mut counts.cancelled,
            } += 1;
            match run.verdict.as_deref() {
                Some("invalid") => counts.invalid += 1,
                Some("valid") => counts.valid += 1,
                Some("unknown") => counts.unknown += 1,
                _ => {}
            }
        }
        counts
    }

    /// How likely one of its runs is to break a promise, estimated from the checked runs; `None` if their settings
    /// differ.
    pub fn estimate(&self) -> Option<Estimate> {
        let mut settings = self.runs.iter().map(CampaignRun::setting);
        let first = settings.next()?;
        let counts = self.counts();
        let judged = Estimate::of(counts.invalid as u64, (counts.invalid + counts.valid) as u64);
        settings.all(|setting| setting == first).then_some(judged)
    }

    /// The state that follows from its runs and its requested state.
    pub(crate) fn update_state(&mut self, wanted: RequestedState) {
        let counts = self.counts();
        if let Some(shards) = &self.shards {
            self.state = shards.state(counts, wanted, Utc::now());
            return;
        }
        if wanted == RequestedState::Cancel && counts.running == 0 {
            for run in self.runs.iter_mut().filter(|r| r.state == RunState::Queued) {
                run.state = RunState::Cancelled;
            }
        }
        let counts = self.counts();
        self.state = if counts.running == 0 && counts.queued == 0 {
            // Replays that have become needless are cancelled, although their campaign is not.
            let verifies = wanted != RequestedState::Cancel && self.provenance.campaign.is_some();
            match (if verifies { 0 } else { counts.cancelled }, counts.interrupted) {
                (0, 0) => CampaignState::Done,
                (0, _) if wanted != RequestedState::Cancel => CampaignState::Interrupted,
                _ => CampaignState::Cancelled,
            }
        } else if wanted == RequestedState::Pause {
            CampaignState::Paused
        } else if counts.queued == counts.total {
            CampaignState::Queued
        } else {
            CampaignState::Running
        };
    }
}

/// The state that a user requested for a campaign.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RequestedState {
    /// The campaign continues.
    #[default]
    Run,
    /// The run in progress finishes, and no other is started.
    Pause,
    /// The run in progress is cut short, and no other is started.
    Cancel,
}

impl RequestedState {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            RequestedState::Run => "run",
            RequestedState::Pause => "pause",
            RequestedState::Cancel => "cancel",
        }
    }
}
