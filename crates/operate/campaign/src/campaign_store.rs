//! Campaigns on disk: `<store>/.campaigns/<id>/` with `plan.toml` (the submitted plan), `plans.json` (the resolved plan
//! of each run), `campaign.json` (its progress; written only by the executor), `wanted` (the requested state; written
//! by any process) and `result.json` (such as the scorecard of an audit that has ended). Every file is replaced atomically.

use crate::campaign::{Campaign, CampaignRun, CampaignState, RequestedState, RunState};
use crate::matrix::Resolved;
use chrono::{DateTime, Utc};
use perjury_run::RunPlan;
use perjury_store::{RunId, Store, StoreError, create_private, free_name, write_json, write_whole};
use serde_json::value::RawValue;
use std::fs::{self, File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The most campaigns that may wait or run at a time.
pub const UNFINISHED_MAX: usize = 64;
/// The most runs that may wait at a time, across all campaigns.
pub const QUEUED_RUNS_MAX: usize = 20_000;
/// The file that the executor keeps locked.
const EXECUTOR_LOCK: &str = "executor.lock";
/// The file with the result of a search.
pub(crate) const RESULT: &str = "result.json";

/// Why an operation on campaigns failed.
#[derive(Debug, thiserror::Error)]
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
    /// The campaign cannot be paused or resumed here.
    #[error("other machines execute the campaign {id}, so it can only be cancelled")]
    Remote {
        /// Its identifier.
        id: String,
    },
    /// The queue is full.
    #[error("{0}; wait until campaigns end, or cancel some")]
    Full(String),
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
    /// Opens the campaigns of this store, after [migrating](crate::migrate) it, and creates their folder if needed.
    ///
    /// # Errors
    /// [`CampaignStoreError::Store`] when the store cannot be migrated, or the folder cannot be created.
    pub fn open(store: Arc<Store>) -> Result<CampaignStore, CampaignStoreError> {
        crate::migrate(&store)?;
        let CampaignStore { store, root } = CampaignStore::at(store);
        store.make_private();
        match create_private(&root) {
            // Without the folder there are no campaigns, and the store must still open so that runs can be deleted.
            Err(_) if store.room().is_err() => {}
            created => created.map_err(StoreError::io("create", &root))?,
        }
        Ok(CampaignStore { store, root })
    }

    /// The campaigns of this store, in whatever form they are. Writes nothing.
    pub(crate) fn at(store: Arc<Store>) -> CampaignStore {
        CampaignStore { root: store.root().join(".campaigns"), store }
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
        if campaign.state.is_over() || campaign.shards.is_some() || self.has_executor() {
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
        let mut campaign = Campaign::new(name, runs, now);
        campaign.rerun_interrupted |= rerun_interrupted;
        self.insert(campaign, toml, runs)
    }

    /// As [`CampaignStore::create`], for a campaign that was made of these runs. It gets an identifier unless it has one.
    pub(crate) fn insert(
        &self,
        mut campaign: Campaign,
        toml: &str,
        runs: &[Resolved],
    ) -> Result<Campaign, CampaignStoreError> {
        self.room_for(runs.len())?;
        if campaign.id.is_empty() {
            campaign.id = self.free_id(&campaign.name, campaign.created)?;
        }
        let id = &campaign.id;
        let making = self.root.join(format!(".making-{id}"));
        create_private(&making).map_err(StoreError::io("create", &making))?;
        let plans: Vec<_> = runs.iter().map(|r| &r.plan).collect();
        write_whole(&making.join("plan.toml"), toml.as_bytes())?;
        write_json(&making.join("plans.json"), &plans)?;
        write_json(&making.join("campaign.json"), &campaign)?;
        let path = self.root.join(id);
        fs::rename(&making, &path).map_err(StoreError::io("rename", &making))?;
        Ok(campaign)
    }

    pub(crate) fn room_for(&self, runs: usize) -> Result<(), CampaignStoreError> {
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

    pub(crate) fn free_id(
        &self,
        name: &str,
        now: DateTime<Utc>,
    ) -> Result<String, CampaignStoreError> {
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

    /// At most so many campaigns, newest first. It reads no others.
    pub fn newest(&self, count: usize) -> Vec<Campaign> {
        let mut ids = self.ids();
        ids.sort_by(|a, b| b.rsplit('-').next().cmp(&a.rsplit('-').next()));
        ids.iter().take(count).filter_map(|id| self.load(id).ok()).collect()
    }

    fn ids(&self) -> Vec<String> {
        let names = fs::read_dir(&self.root).into_iter().flatten().flatten();
        // An identifier ends with a dash and a time, unlike the other names in the folder.
        names
            .filter_map(|entry| entry.file_name().into_string().ok())
            .filter(|id| id.contains('-') && is_id(id))
            .collect()
    }

    /// The campaigns of this name, newest first.
    pub fn named(&self, name: &str) -> Vec<Campaign> {
        self.list_where(|id| id.rsplit_once('-').is_some_and(|(own, _)| own == name))
    }

    /// The latest earlier campaign of the same name that checked a run.
    pub fn before(&self, campaign: &Campaign) -> Option<Campaign> {
        let is_judged = |c: &Campaign| c.runs.iter().any(|r| r.verdict.is_some());
        let earlier = self.named(&campaign.name).into_iter().filter(|c| c.id != campaign.id);
        earlier.filter(|c| c.created <= campaign.created).find(is_judged)
    }

    /// As [`CampaignStore::list`], but reads only the campaigns whose identifiers are wanted.
    pub fn list_where(&self, wanted: impl Fn(&str) -> bool) -> Vec<Campaign> {
        let mut campaigns: Vec<Campaign> = self
            .ids()
            .into_iter()
            .filter(|id| wanted(id))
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
        if !campaign.state.is_final() {
            campaign.update_state(self.requested_state(id));
        }
        let result = self.path(id)?.join(RESULT);
        campaign.result = (campaign.state.is_final() && result.exists()).then_some(result);
        Ok(campaign)
    }

    /// The submitted plan file, with its private text. Others get [`public_plan`](crate::public_plan) of it.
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

    /// The resolved plan of one of its runs. It stays text, since parsing thousands of others would delay each run.
    ///
    /// # Errors
    /// If the campaign has no such run, or its plans cannot be read.
    pub fn plan(&self, id: &str, index: usize) -> Result<Box<RawValue>, CampaignStoreError> {
        let mut plans: Vec<Box<RawValue>> = self.read(id, "plans.json")?;
        if index >= plans.len() {
            return Err(CampaignStoreError::NoSuchCampaign { id: format!("{id}, run {index}") });
        }
        Ok(plans.swap_remove(index))
    }

    /// Adds the next runs of its search, once all earlier ones have ended. Their plans are saved at once, and count when the campaign is
    /// saved too.
    pub(crate) fn extend(&self, campaign: &mut Campaign) -> Result<(), CampaignStoreError> {
        let counts = campaign.counts();
        if counts.queued + counts.running > 0 || campaign.search.is_fixed() {
            return Ok(());
        }
        let mut plans = self.plans(&campaign.id)?;
        plans.truncate(campaign.runs.len());
        for run in campaign.search.get_mut().next(&plans) {
            campaign.runs.push(CampaignRun::queued((plans.len(), &run)));
            plans.push(run.plan);
        }
        Ok(write_json(&self.path(&campaign.id)?.join("plans.json"), &plans)?)
    }

    /// Saves its progress. Only the executor does.
    pub(crate) fn save(&self, campaign: &Campaign) -> Result<(), CampaignStoreError> {
        self.conclude(campaign)?;
        Ok(write_json(&self.path(&campaign.id)?.join("campaign.json"), campaign)?)
    }

    /// Stores the result of a campaign that has just ended for good. An executor that has finished one more run while another process
    /// cancelled the campaign replaces the result which that process stored.
    fn conclude(&self, campaign: &Campaign) -> Result<(), CampaignStoreError> {
        if campaign.state.is_final()
            && campaign.result.is_none()
            && let Some(result) = campaign.search.get().result(campaign)
        {
            write_json(&self.path(&campaign.id)?.join(RESULT), &result)?;
        }
        Ok(())
    }

    /// Whether the saved state differs from the one that follows from the requested state.
    pub(crate) fn is_unsaved(&self, campaign: &Campaign) -> bool {
        let saved = self.read::<Campaign>(&campaign.id, "campaign.json");
        saved.is_ok_and(|saved| saved.state != campaign.state)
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
        // An incomplete campaign goes on if a shard returns, so it can still be cancelled.
        let is_open = !campaign.state.is_over()
            || (campaign.state == CampaignState::Incomplete && wanted == RequestedState::Cancel);
        if is_open && self.requested_state(id) != RequestedState::Cancel {
            if campaign.shards.is_some() && wanted != RequestedState::Cancel {
                return Err(CampaignStoreError::Remote { id: id.to_owned() });
            }
            campaign
                .replays
                .iter()
                .try_for_each(|replays| self.request(replays, wanted).map(drop))?;
            write_whole(&self.path(id)?.join("wanted"), wanted.as_str().as_bytes())?;
            // Without a run in progress a cancel takes effect at once, and no executor may ever see it.
            self.conclude(&self.load(id)?)?;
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

    pub(crate) fn path(&self, id: &str) -> Result<PathBuf, CampaignStoreError> {
        if is_id(id) {
            Ok(self.root.join(id))
        } else {
            Err(CampaignStoreError::NoSuchCampaign { id: id.chars().take(120).collect() })
        }
    }

    pub(crate) fn read<T: serde::de::DeserializeOwned>(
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
