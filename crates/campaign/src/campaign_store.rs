//! Campaigns on disk: `<store>/.campaigns/<id>/` with `plan.toml` (the submitted plan), `plans.json` (the resolved plan
//! of each run), `campaign.json` (its progress; written only by the executor) and `wanted` (the requested state; written
//! by any process). Every file is replaced atomically.

use crate::audit::Audit;
use crate::matrix::{Resolved, setting_of};
use crate::shrink::Shrink;
use chrono::{DateTime, Utc};
use perjury_run::RunPlan;
use perjury_store::{Estimate, RunId, Store, StoreError, free_name, write_json, write_whole};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The most campaigns that may wait or run at a time.
pub const UNFINISHED_MAX: usize = 64;
/// The most runs that may wait at a time, across all campaigns.
pub const QUEUED_RUNS_MAX: usize = 20_000;
/// The file that the executor keeps locked.
const EXECUTOR_LOCK: &str = "executor.lock";

/// Why an operation on campaigns failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CampaignStoreError {
    /// A file system error or an invalid name.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A file of a campaign has invalid content.
    #[error("{path} is not readable: {source}; delete the campaign's directory")]
    Json {
        /// The file.
        path: PathBuf,
        /// Why.
        source: serde_json::Error,
    },
    /// There is no campaign with this identifier.
    #[error("there is no campaign {id}")]
    NoSuchCampaign {
        /// The requested identifier.
        id: String,
    },
    /// The queue is full.
    #[error("{0}; wait until campaigns end, or cancel some")]
    Full(String),
}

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
        }
    }

    /// Whether the campaign has ended for good.
    pub fn is_over(self) -> bool {
        matches!(self, CampaignState::Cancelled | CampaignState::Done | CampaignState::Interrupted)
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
}

impl CampaignRun {
    fn queued((index, run): (usize, &Resolved)) -> CampaignRun {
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
        }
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
    /// The state of an audit, which adds each round of runs when the one before has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit: Option<Box<Audit>>,
    /// That of a search for a smaller experiment, which adds one run after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrink: Option<Box<Shrink>>,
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
        if wanted == RequestedState::Cancel && counts.running == 0 {
            for run in self.runs.iter_mut().filter(|r| r.state == RunState::Queued) {
                run.state = RunState::Cancelled;
            }
        }
        let counts = self.counts();
        self.state = if counts.running == 0 && counts.queued == 0 {
            match (counts.cancelled, counts.interrupted) {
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
    fn as_str(self) -> &'static str {
        match self {
            RequestedState::Run => "run",
            RequestedState::Pause => "pause",
            RequestedState::Cancel => "cancel",
        }
    }
}

/// Held by the one process that executes campaigns of a store; released when it is dropped or its process ends.
#[derive(Debug)]
pub struct ExecutorLock {
    file: File,
}

impl Drop for ExecutorLock {
    fn drop(&mut self) {
        // A child that another thread has just forked shares the open file, so closing it would not release the lock.
        drop(self.file.unlock());
    }
}

/// The campaigns of a store.
#[derive(Debug, Clone)]
pub struct CampaignStore {
    store: Arc<Store>,
    root: PathBuf,
}

impl CampaignStore {
    /// Opens the campaigns of this store, and creates their folder if needed.
    ///
    /// # Errors
    /// [`CampaignStoreError::Store`] when it cannot be created.
    pub fn open(store: Arc<Store>) -> Result<CampaignStore, CampaignStoreError> {
        let root = store.root().join(".campaigns");
        fs::create_dir_all(&root).map_err(StoreError::io("create", &root))?;
        Ok(CampaignStore { store, root })
    }

    /// The store.
    pub fn store(&self) -> &Arc<Store> {
        &self.store
    }

    /// The folder of the campaigns.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// Takes the executor lock; `None` if another process holds it.
    ///
    /// # Errors
    /// [`CampaignStoreError::Store`] when the lock file cannot be opened.
    pub fn lock(&self) -> Result<Option<ExecutorLock>, CampaignStoreError> {
        let path = self.root.join(EXECUTOR_LOCK);
        let file = File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)
            .map_err(StoreError::io("open", &path))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(ExecutorLock { file })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(e)) => Err(StoreError::io("lock", &path)(e).into()),
        }
    }

    /// Whether a process executes the campaigns of this store. Writes nothing.
    pub fn has_executor(&self) -> bool {
        let file = File::open(self.root.join(EXECUTOR_LOCK));
        file.is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    /// The campaign as users should see it. A killed executor cannot record its own end, so without an executor nothing is
    /// running: it is interrupted until it is resumed.
    pub fn as_it_stands(&self, mut campaign: Campaign) -> Campaign {
        if campaign.state.is_over() || self.has_executor() {
            return campaign;
        }
        for run in campaign.runs.iter_mut().filter(|run| run.state == RunState::Running) {
            run.state = RunState::Interrupted;
        }
        campaign.update_state(self.requested_state(&campaign.id));
        if campaign.state == CampaignState::Running {
            campaign.state = CampaignState::Interrupted;
        }
        campaign
    }

    /// Submits a campaign atomically; it then waits for the executor.
    ///
    /// # Errors
    /// [`CampaignStoreError::Full`] when the queue is full, [`CampaignStoreError::Store`] when it cannot be written.
    pub fn create(
        &self,
        name: &str,
        toml: &str,
        rerun_interrupted: bool,
        runs: &[Resolved],
        now: DateTime<Utc>,
    ) -> Result<Campaign, CampaignStoreError> {
        self.room_for(runs.len())?;
        let id = self.free_id(name, now)?;
        let audit = runs.first().and_then(|run| run.audit.clone());
        let shrink = runs.first().and_then(|run| run.shrink.clone());
        let campaign = Campaign {
            id: id.clone(),
            name: name.to_owned(),
            state: CampaignState::Queued,
            created: now,
            rerun_interrupted: rerun_interrupted || audit.is_some() || shrink.is_some(),
            runs: runs.iter().enumerate().map(CampaignRun::queued).collect(),
            audit,
            shrink,
        };
        let making = self.root.join(format!(".making-{id}"));
        fs::create_dir_all(&making).map_err(StoreError::io("create", &making))?;
        let plans: Vec<_> = runs.iter().map(|r| &r.plan).collect();
        write_whole(&making.join("plan.toml"), toml.as_bytes())?;
        write_json(&making.join("plans.json"), &plans)?;
        write_json(&making.join("campaign.json"), &campaign)?;
        let path = self.root.join(&id);
        fs::rename(&making, &path).map_err(StoreError::io("rename", &making))?;
        Ok(campaign)
    }

    fn room_for(&self, runs: usize) -> Result<(), CampaignStoreError> {
        let unfinished: Vec<Campaign> =
            self.list().into_iter().filter(|c| !c.state.is_over()).collect();
        if unfinished.len() >= UNFINISHED_MAX {
            return Err(CampaignStoreError::Full(format!(
                "{UNFINISHED_MAX} campaigns wait already"
            )));
        }
        let queued: usize = unfinished.iter().map(|c| c.counts().queued).sum();
        if queued + runs > QUEUED_RUNS_MAX {
            let message =
                format!("{queued} runs are queued, and {runs} more would exceed {QUEUED_RUNS_MAX}");
            return Err(CampaignStoreError::Full(message));
        }
        Ok(())
    }

    fn free_id(&self, name: &str, now: DateTime<Utc>) -> Result<String, CampaignStoreError> {
        let id = free_name(&self.root, &format!("{name}-"), now).ok_or_else(|| {
            let many = format!("a thousand campaigns {name} were created at this moment");
            CampaignStoreError::Full(many)
        })?;
        RunId::new(name, &id).map_err(StoreError::from)?;
        Ok(id)
    }

    /// All campaigns that can be read, newest first.
    pub fn list(&self) -> Vec<Campaign> {
        self.list_where(|_| true)
    }

    /// The latest earlier campaign of the same name that checked a run.
    pub fn before(&self, campaign: &Campaign) -> Option<Campaign> {
        let same_name = |id: &str| {
            id.rsplit_once('-').is_some_and(|(name, _)| name == campaign.name) && id != campaign.id
        };
        let is_judged = |c: &Campaign| c.runs.iter().any(|r| r.verdict.is_some());
        let earlier = self.list_where(same_name).into_iter();
        earlier.filter(|c| c.created <= campaign.created).find(is_judged)
    }

    /// As [`CampaignStore::list`], but reads only the campaigns whose identifiers are wanted.
    pub(crate) fn list_where(&self, wanted: impl Fn(&str) -> bool) -> Vec<Campaign> {
        let Ok(read) = fs::read_dir(&self.root) else { return Vec::new() };
        let ids = read.filter_map(|e| e.ok()?.file_name().into_string().ok());
        let mut campaigns: Vec<Campaign> = ids
            .filter(|id| is_id(id) && wanted(id))
            .filter_map(|id| match self.load(&id) {
                Ok(campaign) => Some(campaign),
                Err(CampaignStoreError::NoSuchCampaign { .. }) => None,
                Err(error) => {
                    tracing::warn!(%error, "skipping a campaign");
                    None
                }
            })
            .collect();
        campaigns.sort_by(|a, b| (b.created, &b.id).cmp(&(a.created, &a.id)));
        campaigns
    }

    /// Loads one campaign. Its requested state shows at once, even while no executor is running.
    ///
    /// # Errors
    /// [`CampaignStoreError::NoSuchCampaign`] or [`CampaignStoreError::Json`].
    pub fn load(&self, id: &str) -> Result<Campaign, CampaignStoreError> {
        let mut campaign: Campaign = self.read(id, "campaign.json")?;
        if !campaign.state.is_over() {
            campaign.update_state(self.requested_state(id));
        }
        Ok(campaign)
    }

    /// The submitted plan file.
    ///
    /// # Errors
    /// [`CampaignStoreError::NoSuchCampaign`].
    pub fn toml(&self, id: &str) -> Result<String, CampaignStoreError> {
        fs::read_to_string(self.plan_file(id)?)
            .map_err(|_| CampaignStoreError::NoSuchCampaign { id: id.to_owned() })
    }

    /// Where the submitted plan file is kept.
    ///
    /// # Errors
    /// [`CampaignStoreError::NoSuchCampaign`] for an impossible identifier.
    pub fn plan_file(&self, id: &str) -> Result<PathBuf, CampaignStoreError> {
        Ok(self.path(id)?.join("plan.toml"))
    }

    /// The resolved plans of its runs.
    ///
    /// # Errors
    /// [`CampaignStoreError::NoSuchCampaign`] or [`CampaignStoreError::Json`].
    pub fn plans(&self, id: &str) -> Result<Vec<RunPlan>, CampaignStoreError> {
        self.read(id, "plans.json")
    }

    /// The resolved plan of one of its runs.
    ///
    /// # Errors
    /// [`CampaignStoreError::NoSuchCampaign`] or [`CampaignStoreError::Json`].
    pub fn plan(&self, id: &str, index: usize) -> Result<Value, CampaignStoreError> {
        let mut plans: Vec<Value> = self.read(id, "plans.json")?;
        if index >= plans.len() {
            return Err(CampaignStoreError::NoSuchCampaign { id: format!("{id}, run {index}") });
        }
        Ok(plans.swap_remove(index))
    }

    /// Adds the next round of an audit, or the next run of a shrink. Its plans are saved at once, and count when the campaign is saved too.
    pub(crate) fn extend(&self, campaign: &mut Campaign) -> Result<(), CampaignStoreError> {
        let mut plans = self.plans(&campaign.id)?;
        plans.truncate(campaign.runs.len());
        let mut next = campaign.audit.as_mut().map(|audit| audit.next(&plans)).unwrap_or_default();
        next.extend(campaign.shrink.as_mut().and_then(|shrink| shrink.next(&plans)));
        for run in next {
            campaign.runs.push(CampaignRun::queued((plans.len(), &run)));
            plans.push(run.plan);
        }
        Ok(write_json(&self.path(&campaign.id)?.join("plans.json"), &plans)?)
    }

    /// Saves its progress. Only the executor does.
    pub(crate) fn save(&self, campaign: &Campaign) -> Result<(), CampaignStoreError> {
        Ok(write_json(&self.path(&campaign.id)?.join("campaign.json"), campaign)?)
    }

    /// Whether the saved state differs from the one that follows from the requested state.
    pub(crate) fn is_unsaved(&self, campaign: &Campaign) -> bool {
        self.read::<Campaign>(&campaign.id, "campaign.json").is_ok_and(|saved| saved != *campaign)
    }

    /// Requests a state for the campaign. A cancelled campaign stays cancelled.
    ///
    /// # Errors
    /// [`CampaignStoreError::NoSuchCampaign`] or [`CampaignStoreError::Store`].
    pub fn request(
        &self,
        id: &str,
        wanted: RequestedState,
    ) -> Result<Campaign, CampaignStoreError> {
        let campaign = self.load(id)?;
        if !campaign.state.is_over() && self.requested_state(id) != RequestedState::Cancel {
            write_whole(&self.path(id)?.join("wanted"), wanted.as_str().as_bytes())?;
        }
        self.load(id)
    }

    /// The campaign's requested state.
    pub fn requested_state(&self, id: &str) -> RequestedState {
        let text = self.path(id).ok().and_then(|p| fs::read_to_string(p.join("wanted")).ok());
        match text.as_deref().map(str::trim) {
            Some("pause") => RequestedState::Pause,
            Some("cancel") => RequestedState::Cancel,
            _ => RequestedState::Run,
        }
    }

    fn path(&self, id: &str) -> Result<PathBuf, CampaignStoreError> {
        if is_id(id) {
            Ok(self.root.join(id))
        } else {
            Err(CampaignStoreError::NoSuchCampaign { id: id.chars().take(120).collect() })
        }
    }

    fn read<T: serde::de::DeserializeOwned>(
        &self,
        id: &str,
        file: &str,
    ) -> Result<T, CampaignStoreError> {
        let path = self.path(id)?.join(file);
        let text = fs::read(&path)
            .map_err(|_| CampaignStoreError::NoSuchCampaign { id: id.to_owned() })?;
        serde_json::from_slice(&text).map_err(|source| CampaignStoreError::Json { path, source })
    }
}

/// Whether the text can name a campaign: no path leads out of the folder, and none to a hidden or half-made one.
fn is_id(text: &str) -> bool {
    RunId::new("campaign", text).is_ok()
}

#[cfg(test)]
mod tests;
