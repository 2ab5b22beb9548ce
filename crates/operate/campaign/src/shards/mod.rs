//! Campaigns that are divided among machines. An engine such as Kubernetes starts the shards, and each uploads its runs to one server.
//!
//! A shard sends a [`ShardReport`] when it begins, once a minute, and when it ends. Each run is an archive with a [`RunEntry`] in it. A run is
//! known by its [`Place`], so every request can be repeated, and a shard that starts again leaves out what the server has.

mod claims;
mod receive;

pub use receive::{UploadError, Uploads};

use crate::audit::{Audit, AuditTurn};
use crate::campaign::{Campaign, CampaignState, Counts, RequestedState, RunState};
use crate::matrix::{CampaignPlan, Resolved, Seeds};
use chrono::{DateTime, Utc};
use perjury_checker::Verdict;
use perjury_report::words::list_some;
use perjury_run::Span;
use perjury_store::Provenance;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// The most shards of one campaign.
const SHARDS_MAX: u32 = 1000;
/// The distance between the seeds of the shards of an audit. Each of their runs takes the next seed.
const SEED_DISTANCE: u64 = 1_000_000;
/// The name of the file with a run's [`RunEntry`].
pub const ENTRY_FILE: &str = "upload.json";

/// One part of a campaign, such as `2/8`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// From 1 on.
    pub number: u32,
    /// How many parts there are.
    pub count: u32,
}

/// A text that names no shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "give the number of this shard and the number of all, such as 2/8; there may be {SHARDS_MAX}"
)]
pub struct BadShard;

impl FromStr for Shard {
    type Err = BadShard;

    /// Shard 0 is the last one, so that engines which count from 0 cover all shards too.
    fn from_str(text: &str) -> Result<Shard, BadShard> {
        let (number, count) = text.split_once('/').ok_or(BadShard)?;
        let [number, count] =
            [number, count].map(|part| part.trim().parse::<u32>().map_err(|_| BadShard));
        let (number, count) = (number?, count?);
        Shard { number: if number == 0 { count } else { number }, count }.checked()
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}

impl Shard {
    /// An undivided campaign.
    pub const WHOLE: Shard = Shard { number: 1, count: 1 };

    fn checked(self) -> Result<Shard, BadShard> {
        ((1..=self.count).contains(&self.number) && self.count <= SHARDS_MAX)
            .then_some(self)
            .ok_or(BadShard)
    }

    /// Its runs among all those of a matrix, which are dealt out in turn. It leaves out the positions that are `received`.
    #[must_use]
    pub fn runs_among(self, runs: Vec<Resolved>, received: &BTreeSet<usize>) -> Vec<Resolved> {
        let own = runs.into_iter().skip(self.number as usize - 1).step_by(self.count as usize);
        own.enumerate()
            .filter(|(position, _)| !received.contains(position))
            .map(|(_, run)| run)
            .collect()
    }

    /// How many of so many runs are its own.
    fn share_of(self, runs: usize) -> usize {
        runs.saturating_sub(self.number as usize - 1).div_ceil(self.count as usize)
    }

    /// Gives an audit its own seed and its share of the time, less what the server has `received` from an earlier attempt. Without a time
    /// limit, each shard takes as long as a whole audit.
    pub fn divide_audit(self, plan: &mut CampaignPlan, received: &ShardReceipt) {
        let Some(audit) = &mut plan.audit else { return };
        let share_ms = audit.time_limit.map_or(Span(crate::audit::TIME_LIMIT).millis(), |all| {
            all.millis() / u64::from(self.count)
        });
        audit.time_limit =
            Some(Span::of_millis(share_ms.saturating_sub(received.spent_ms).max(1000)));
        let offset = u64::from(self.number - 1) * SEED_DISTANCE + received.positions.len() as u64;
        plan.seeds = Seeds::List(
            plan.seeds.all().into_iter().map(|seed| seed.wrapping_add(offset)).collect(),
        );
    }
}

/// Where a run belongs in its campaign.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[schemars(rename = "ShardPlace")]
pub struct Place {
    /// Its position among the runs of its shard, from 0.
    pub position: usize,
    /// The number of its shard, from 1.
    pub shard: u32,
}

/// What a machine remembers of the shard that it executes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalShard {
    /// What identifies the whole campaign on the server.
    pub key: String,
    /// Which part this is.
    pub shard: Shard,
    /// The positions that the server had when this campaign was created.
    pub skipped: BTreeSet<usize>,
}

impl LocalShard {
    /// The position of each run of the local campaign.
    pub fn positions(&self) -> impl Iterator<Item = usize> {
        (0..).filter(|position| !self.skipped.contains(position))
    }
}

/// What the server knows of the shards of a campaign.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shards {
    count: u32,
    /// The runs of all shards together; absent for an audit.
    total_runs: Option<usize>,
    finished: BTreeSet<u32>,
    /// The campaign is incomplete if no shard has reported by then.
    deadline: DateTime<Utc>,
    /// The hashes of the histories that have arrived.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    hashes: BTreeSet<String>,
}

impl Shards {
    fn missing(&self) -> Vec<u32> {
        (1..=self.count).filter(|number| !self.finished.contains(number)).collect()
    }

    pub(crate) fn missing_text(&self) -> Option<String> {
        let missing = Vec::from_iter(self.missing().iter().map(u32::to_string));
        match &missing[..] {
            [] => None,
            [only] => Some(format!("Shard {only} of {} has not finished.", self.count)),
            several => Some(format!(
                "Shards {} of {} have not finished.",
                list_some(several, 8),
                self.count
            )),
        }
    }

    pub(crate) fn state(
        &self,
        counts: Counts,
        wanted: RequestedState,
        now: DateTime<Utc>,
    ) -> CampaignState {
        match (self.missing().is_empty(), counts.interrupted) {
            (true, 0) => CampaignState::Done,
            (true, _) => CampaignState::Interrupted,
            (false, _) if wanted == RequestedState::Cancel => CampaignState::Cancelled,
            (false, _) if now < self.deadline => CampaignState::Running,
            (false, _) => CampaignState::Incomplete,
        }
    }
}

/// What a shard tells the server about itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ShardReport {
    /// The campaign's name.
    pub name: String,
    /// Its plan file, without private text. The server shows it, and executes nothing of it.
    pub toml: String,
    /// How many shards there are.
    pub shards: u32,
    /// Its build and its CI job.
    #[serde(default)]
    pub provenance: Provenance,
    /// The runs of all shards together; absent for an audit.
    #[serde(default)]
    pub total_runs: Option<usize>,
    /// The state of an audit before its first run.
    #[serde(default)]
    pub audit: Option<Box<Audit>>,
    /// How many runs the shard has made, once it has uploaded the last.
    #[serde(default)]
    pub finished_with: Option<usize>,
}

/// What the server has of a shard.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ShardReceipt {
    /// The identifier of the campaign on the server.
    pub campaign: String,
    /// The positions of the shard's runs that have arrived.
    pub positions: BTreeSet<usize>,
    /// How long these runs took, in milliseconds, if they are of an audit.
    pub spent_ms: u64,
    /// Whether the shard has finished.
    pub is_finished: bool,
    /// The worst verdict that the server has found for them.
    pub verdict: Verdict,
    /// The worst verdict if known findings are accepted. Absent until the shard has finished.
    pub verdict_of_new: Option<Verdict>,
}

/// What a shard says about one run, beyond the files of that run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunEntry {
    name: String,
    summary: String,
    seed: u64,
    expected_ms: u64,
    turn: Option<AuditTurn>,
}

impl RunEntry {
    /// The entry of a run of this machine, once that run has ended for good.
    #[must_use]
    pub fn of(campaign: &Campaign, index: usize) -> Option<RunEntry> {
        let run = campaign
            .runs
            .get(index)
            .filter(|run| matches!(run.state, RunState::Done | RunState::Interrupted))?;
        let turn = match &campaign.search.audit {
            Some(audit) => Some(audit.turn(index)?),
            None => None,
        };
        let (name, summary) = (run.name.clone(), run.summary.clone());
        Some(RunEntry { name, summary, seed: run.seed, expected_ms: run.expected_ms, turn })
    }
}
