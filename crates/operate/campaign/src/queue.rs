//! The queue of campaigns and its one executor. It knows of a campaign's search only the trait `Search`.
//!
//! Crash safety comes from ordering: a run's directory is *chosen* and written into `campaign.json` before it is
//! *created*, and a run's result is read from its directory. So after a crash there is either no directory, and the run
//! is queued again, or exactly one that counts.

use crate::campaign::{Campaign, CampaignRun, RequestedState, RunState};
use crate::campaign_store::{CampaignStore, CampaignStoreError};
use crate::executor::Executor;
use crate::search::{Ended, Execution};
use chrono::Utc;
use futures::stream::{FuturesUnordered, StreamExt};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use perjury_run::{CheckConfig, RunEnd, salvage};
use perjury_store::RunDir;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, broadcast};
use tokio_util::sync::CancellationToken;

/// How often the folder is checked for requests from other processes.
const LOOK_INTERVAL: Duration = Duration::from_millis(400);
/// How long a run of an earlier service has to end by itself.
const ORPHAN_TIME_MAX: Duration = Duration::from_secs(60);
/// How often one run of a campaign is attempted.
const ATTEMPTS_MAX: usize = 3;
/// Changes that a slow listener may fall behind by.
const CHANGES_KEPT: usize = 256;

/// A change that subscribers may want to show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// A campaign was submitted or made progress; holds its identifier.
    Campaign(String),
    /// A run of a campaign began or ended; `<name>/<time>`.
    Run(String),
}

/// When the executor returns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Until {
    /// When it is stopped.
    Stopped,
    /// Also when this campaign is over or paused.
    Over(String),
}

/// One run or one round that has ended.
struct Made {
    runs: Vec<usize>,
    endings: Vec<RunEnd>,
    took: Duration,
}

/// The campaigns of a store with their executor.
pub struct Queue {
    campaigns: CampaignStore,
    executor: Arc<dyn Executor>,
    check_config: CheckConfig,
    wake: Notify,
    changes: broadcast::Sender<Change>,
}

impl std::fmt::Debug for Queue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Queue").field("campaigns", &self.campaigns).finish_non_exhaustive()
    }
}

impl Queue {
    /// A queue over these campaigns. Nothing is executed until [`Queue::work`].
    pub fn new(
        campaigns: CampaignStore,
        executor: Arc<dyn Executor>,
        check_config: CheckConfig,
    ) -> Queue {
        let (changes, _) = broadcast::channel(CHANGES_KEPT);
        Queue { campaigns, executor, check_config, wake: Notify::new(), changes }
    }

    /// The campaigns on disk.
    pub fn campaigns(&self) -> &CampaignStore {
        &self.campaigns
    }

    /// Subscribes to changes from now on.
    pub fn changes(&self) -> broadcast::Receiver<Change> {
        self.changes.subscribe()
    }

    /// Signals that a campaign was submitted or a change of state was requested.
    pub fn wake(&self, campaign: &str) {
        self.notify(Change::Campaign(campaign.to_owned()));
        self.wake.notify_one();
    }

    fn notify(&self, change: Change) {
        // Nobody may be listening.
        let _ = self.changes.send(change);
    }

    /// Executes campaigns, oldest first, until `stop` is cancelled. Waits while another process executes campaigns of this store.
    ///
    /// # Errors
    /// [`CampaignStoreError`] when campaigns cannot be read or written: continuing would lose track of runs.
    pub async fn work(
        &self,
        stop: &CancellationToken,
        until: &Until,
    ) -> Result<(), CampaignStoreError> {
        let _lock = loop {
            match self.campaigns.lock()? {
                Some(lock) => break lock,
                None if self.is_reached(until) => return Ok(()),
                None => {}
            }
            tokio::select! {
                () = stop.cancelled() => return Ok(()),
                () = tokio::time::sleep(LOOK_INTERVAL) => {}
            }
        };
        self.recover(stop).await?;
        let worked = self.execute_all(stop, until).await;
        self.executor.rest().await;
        worked
    }

    async fn execute_all(
        &self,
        stop: &CancellationToken,
        until: &Until,
    ) -> Result<(), CampaignStoreError> {
        let (mut over, mut last) = (BTreeSet::new(), None);
        while !stop.is_cancelled() {
            let next = self.next(&mut over)?;
            // Only the next round of the same campaign may find a cluster running.
            let id = next.as_ref().map(|campaign| campaign.id.clone());
            if std::mem::replace(&mut last, id) != last {
                self.executor.rest().await;
            }
            if let Some(campaign) = next {
                self.execute(campaign, stop).await?;
                continue;
            }
            if self.is_reached(until) {
                return Ok(());
            }
            tokio::select! {
                () = stop.cancelled() => {}
                () = self.wake.notified() => {}
                () = tokio::time::sleep(LOOK_INTERVAL) => {}
            }
        }
        Ok(())
    }

    fn is_reached(&self, until: &Until) -> bool {
        match until {
            Until::Stopped => false,
            Until::Over(id) => self.campaigns.load(id).map_or(true, |c| {
                c.state.is_over() || c.state == crate::campaign::CampaignState::Paused
            }),
        }
    }

    /// Finishes the runs that an earlier executor had in progress.
    async fn recover(&self, stop: &CancellationToken) -> Result<(), CampaignStoreError> {
        for mut campaign in self.campaigns.list().into_iter().filter(is_left_to_do) {
            let mut under_way: Vec<usize> = campaign
                .runs
                .iter()
                .filter(|r| r.state == RunState::Running)
                .map(|r| r.index)
                .collect();
            for &index in &under_way {
                let Some(dir) = campaign.runs[index].dir(self.campaigns.store()) else {
                    let run = &mut campaign.runs[index];
                    (run.state, run.run) = (RunState::Queued, None);
                    continue;
                };
                if !writer_gone(&dir, stop).await {
                    return Ok(());
                }
                let ending = self.ending(&dir, "the server stopped during the run").await;
                let again = campaign.rerun_interrupted;
                note(&mut campaign.runs[index], ending, again);
            }
            under_way.retain(|index| campaign.runs[*index].state != RunState::Queued);
            self.advance(&mut campaign, &under_way, None)?;
        }
        Ok(())
    }

    /// The oldest campaign with a run to start. Campaigns in `over` are not read again.
    fn next(&self, over: &mut BTreeSet<String>) -> Result<Option<Campaign>, CampaignStoreError> {
        let mut campaigns = self.campaigns.list_where(|id| !over.contains(id));
        campaigns.reverse();
        for mut campaign in campaigns {
            if campaign.shards.is_none() && self.campaigns.is_unsaved(&campaign) {
                self.update(&mut campaign)?;
            }
            if !is_left_to_do(&campaign) {
                over.insert(campaign.id);
            } else if !self.due(&campaign).is_empty() {
                return Ok(Some(campaign));
            }
        }
        Ok(None)
    }

    /// The runs to start together next: one, or all of a round.
    fn due(&self, campaign: &Campaign) -> Vec<usize> {
        let count = match self.campaigns.requested_state(&campaign.id) {
            RequestedState::Run if campaign.search.get().execution().in_rounds => usize::MAX,
            RequestedState::Run => 1,
            RequestedState::Pause | RequestedState::Cancel => 0,
        };
        let queued = campaign.runs.iter().filter(|run| run.state == RunState::Queued);
        queued.map(|run| run.index).take(count).collect()
    }

    /// Chooses and creates the directories of these runs.
    fn begin(
        &self,
        campaign: &mut Campaign,
        runs: &[usize],
    ) -> Result<Vec<RunDir>, CampaignStoreError> {
        let (store, started) = (self.campaigns.store(), Utc::now());
        let mut chosen = Vec::new();
        for &index in runs {
            let id = store.free_id(&campaign.runs[index].name, started)?;
            campaign.runs[index].state = RunState::Running;
            campaign.runs[index].run = Some(id.to_string());
            chosen.push((id, index));
        }
        self.update(campaign)?;
        let create = |(id, index)| {
            let plan = self.campaigns.plan(&campaign.id, index)?;
            let dir = store.create_exactly(&id, started)?;
            dir.write_provenance(&campaign.provenance_of(&campaign.runs[index]))?;
            dir.write_plan(&plan)?;
            self.notify(Change::Run(id.to_string()));
            Ok(dir)
        };
        chosen.into_iter().map(create).collect()
    }

    /// Starts the runs that are due, and returns when none is in progress.
    async fn execute(
        &self,
        mut campaign: Campaign,
        stop: &CancellationToken,
    ) -> Result<(), CampaignStoreError> {
        let (id, how) = (campaign.id.clone(), campaign.search.get().execution());
        for name in &how.to_install {
            self.executor.install(name, stop).await;
            if stop.is_cancelled() {
                return Ok(());
            }
        }
        let mut running = FuturesUnordered::new();
        loop {
            while running.len() < how.parallel.max(1) && !stop.is_cancelled() {
                let runs = self.due(&campaign);
                if runs.is_empty() {
                    break;
                }
                let dirs = self.begin(&mut campaign, &runs)?;
                running.push(self.make(&id, runs, dirs, &how, stop));
            }
            if let Some(Made { runs, endings, took }) = running.next().await.flatten() {
                for (index, ending) in runs.iter().zip(endings) {
                    note(&mut campaign.runs[*index], ending, false);
                }
                self.advance(&mut campaign, &runs, Some(took))?;
            }
            if running.is_empty() {
                return Ok(());
            }
        }
    }

    /// Executes one run or one round. `None` if the service is stopped meanwhile: the next executor finishes these runs.
    async fn make(
        &self,
        campaign: &str,
        runs: Vec<usize>,
        dirs: Vec<RunDir>,
        how: &Execution,
        stop: &CancellationToken,
    ) -> Option<Made> {
        let (began, halt) = (Instant::now(), stop.child_token());
        let is_overdue = || how.patience.is_some_and(|patience| began.elapsed() > patience);
        let made = {
            let mut making = match &dirs[..] {
                [only] if !how.in_rounds => self.executor.execute(only, &halt),
                _ => self.executor.execute_round(&dirs, &halt),
            };
            loop {
                tokio::select! {
                    made = &mut making => break made,
                    () = tokio::time::sleep(LOOK_INTERVAL) => {
                        if is_overdue() || self.campaigns.requested_state(campaign) == RequestedState::Cancel {
                            halt.cancel();
                        }
                    }
                }
            }
        };
        dirs.iter().for_each(|dir| self.notify(Change::Run(dir.id().to_string())));
        if stop.is_cancelled() {
            return None;
        }
        let why = match &made {
            _ if is_overdue() => "the time ran out",
            Err(why) => why.as_str(),
            Ok(()) if halt.is_cancelled() => "the campaign was cancelled",
            Ok(()) => "the run ended without saying why",
        };
        let mut endings = Vec::new();
        for dir in &dirs {
            endings.push(self.ending(dir, why).await);
        }
        Some(Made { runs, endings, took: began.elapsed() })
    }

    /// Lets the search learn from these runs and choose the next, and saves all of that at once.
    fn advance(
        &self,
        campaign: &mut Campaign,
        indices: &[usize],
        took: Option<Duration>,
    ) -> Result<(), CampaignStoreError> {
        let ended =
            Ended { store: self.campaigns.store(), runs: &mut campaign.runs, indices, took };
        campaign.search.get_mut().learn(ended);
        self.campaigns.extend(campaign)?;
        self.update(campaign)
    }

    async fn ending(&self, dir: &RunDir, why: &str) -> RunEnd {
        let (dir, check_config, why) = (dir.clone(), self.check_config.clone(), why.to_owned());
        let failed =
            |problem: String| RunEnd { complete: false, verdict: None, problem: Some(problem) };
        match tokio::task::spawn_blocking(move || salvage(&dir, &check_config, &why)).await {
            Ok(Ok(ending)) => ending,
            Ok(Err(error)) => failed(error.to_string()),
            Err(error) => failed(format!("cannot check what the run recorded: {error}")),
        }
    }

    fn update(&self, campaign: &mut Campaign) -> Result<(), CampaignStoreError> {
        campaign.update_state(self.campaigns.requested_state(&campaign.id));
        self.campaigns.save(campaign)?;
        self.notify(Change::Campaign(campaign.id.clone()));
        Ok(())
    }
}

/// Uploaded campaigns are executed by other machines.
fn is_left_to_do(campaign: &Campaign) -> bool {
    !campaign.state.is_over() && campaign.shards.is_none()
}

/// Records how a run ended, and queues it again if it was cut short and must be repeated.
fn note(run: &mut CampaignRun, ending: RunEnd, again: bool) {
    if !ending.complete && again && run.earlier.len() + 1 < ATTEMPTS_MAX.max(1) {
        run.earlier.extend(run.run.take());
        run.state = RunState::Queued;
        run.problem = ending.problem;
        return;
    }
    run.state = if ending.complete { RunState::Done } else { RunState::Interrupted };
    run.verdict = ending.verdict;
    run.problem = ending.problem;
}

/// Waits until the process that writes the run is gone; one that does not end is killed. Returns whether it is gone.
async fn writer_gone(dir: &RunDir, stop: &CancellationToken) -> bool {
    let looks = ORPHAN_TIME_MAX.as_millis() / LOOK_INTERVAL.as_millis();
    for look in 0..looks * 2 {
        let status = dir.status().ok().flatten();
        let Some(status) = status.filter(|s| s.is_running()) else { return true };
        // This process is no longer working on it: it has just become the executor.
        if status.pid == std::process::id() {
            return true;
        }
        if look == looks {
            tracing::warn!(run = %dir.id(), pid = status.pid, "killing a run of an earlier server that does not stop");
            if let Ok(pid) = i32::try_from(status.pid) {
                // It may have ended by itself in this moment.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        tokio::select! {
            () = stop.cancelled() => return false,
            () = tokio::time::sleep(LOOK_INTERVAL) => {}
        }
    }
    false
}
