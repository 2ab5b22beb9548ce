//! The queue of campaigns and its one executor.
//!
//! Crash safety comes from ordering: a run's directory is *chosen* and written into `campaign.json` before it is
//! *created*, and a run's result is read from its directory. So after a crash there is either no directory, and the run
//! is queued again, or exactly one that counts.

use crate::campaign::{Campaign, CampaignRun, RequestedState, RunState};
use crate::campaign_store::{CampaignStore, CampaignStoreError};
use crate::executor::Executor;
use crate::verification::skip_needless;
use chrono::Utc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use perjury_run::{CheckConfig, RunEnd, salvage};
use perjury_store::{RunDir, RunId};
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

    /// Executes campaigns, oldest first, one run or round at a time, until `stop` is cancelled. Waits while another process
    /// executes campaigns of this store.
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
            // Only the next round of the same audit may find a cluster running.
            let id = next.as_ref().map(|(campaign, _)| campaign.id.clone());
            if std::mem::replace(&mut last, id) != last {
                self.executor.rest().await;
            }
            if let Some((campaign, runs)) = next {
                self.execute(campaign, &runs, stop).await?;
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
            let under_way: Vec<usize> = campaign
                .runs
                .iter()
                .filter(|r| r.state == RunState::Running)
                .map(|r| r.index)
                .collect();
            for index in under_way {
                let dir = chosen(&campaign.runs[index])
                    .and_then(|id| self.campaigns.store().run_dir(&id).ok());
                let Some(dir) = dir else {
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
            self.advance(&mut campaign, None)?;
            self.update(&mut campaign)?;
        }
        Ok(())
    }

    /// The next run to make, or all of an audit's round. Campaigns in `over` are not read again.
    fn next(
        &self,
        over: &mut BTreeSet<String>,
    ) -> Result<Option<(Campaign, Vec<usize>)>, CampaignStoreError> {
        let mut campaigns = self.campaigns.list_where(|id| !over.contains(id));
        campaigns.reverse();
        for mut campaign in campaigns {
            if campaign.shards.is_none() && self.campaigns.is_unsaved(&campaign) {
                self.update(&mut campaign)?;
            }
            if !is_left_to_do(&campaign) {
                over.insert(campaign.id);
                continue;
            }
            if self.campaigns.requested_state(&campaign.id) != RequestedState::Run {
                continue;
            }
            let queued =
                campaign.runs.iter().filter(|r| r.state == RunState::Queued).map(|r| r.index);
            let runs =
                Vec::from_iter(queued.take(if campaign.audit.is_some() { usize::MAX } else { 1 }));
            if !runs.is_empty() {
                return Ok(Some((campaign, runs)));
            }
        }
        Ok(None)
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

    /// Executes one run or one round, from the choice of its directories to its end.
    async fn execute(
        &self,
        mut campaign: Campaign,
        runs: &[usize],
        stop: &CancellationToken,
    ) -> Result<(), CampaignStoreError> {
        for name in &campaign.audit.as_ref().map(|audit| audit.to_install()).unwrap_or_default() {
            self.executor.install(name, stop).await;
            if stop.is_cancelled() {
                return Ok(());
            }
        }
        let began = Instant::now();
        let dirs = self.begin(&mut campaign, runs)?;
        let halt = stop.child_token();
        let patience = campaign.audit.as_ref().map(|audit| audit.patience());
        let patience = patience.or(campaign.shrink.as_ref().map(|shrink| shrink.time_left()));
        let is_overdue = || patience.is_some_and(|patience| began.elapsed() > patience);
        let made = {
            let mut making = match &dirs[..] {
                [only] if campaign.audit.is_none() => self.executor.execute(only, &halt),
                _ => self.executor.execute_round(&dirs, &halt),
            };
            loop {
                tokio::select! {
                    made = &mut making => break made,
                    () = tokio::time::sleep(LOOK_INTERVAL) => {
                        if is_overdue() || self.campaigns.requested_state(&campaign.id) == RequestedState::Cancel {
                            halt.cancel();
                        }
                    }
                }
            }
        };
        dirs.iter().for_each(|dir| self.notify(Change::Run(dir.id().to_string())));
        if stop.is_cancelled() {
            // The runs count as cut short by the end of the service: the next executor finishes them.
            return Ok(());
        }
        let why = match &made {
            _ if is_overdue() && campaign.shrink.is_some() => "the time ran out",
            _ if is_overdue() => "the audit's time ran out",
            Err(why) => why.as_str(),
            Ok(()) if halt.is_cancelled() => "the campaign was cancelled",
            Ok(()) => "the run ended without saying why",
        };
        for (index, dir) in runs.iter().zip(&dirs) {
            note(&mut campaign.runs[*index], self.ending(dir, why).await, false);
            skip_needless(&mut campaign, *index, self.campaigns.store());
        }
        self.advance(&mut campaign, Some(began.elapsed()))?;
        self.update(&mut campaign)
    }

    /// Once all runs of an audit or a shrink have ended, lets it learn from the last and choose the next.
    fn advance(
        &self,
        campaign: &mut Campaign,
        took: Option<Duration>,
    ) -> Result<(), CampaignStoreError> {
        if let (Some(shrink), Some(run)) = (&mut campaign.shrink, campaign.runs.last())
            && let Some(id) = chosen(run)
        {
            let took = took.unwrap_or(Duration::from_millis(run.expected_ms));
            if let Ok(dir) = self.campaigns.store().run_dir(&id) {
                shrink.learn(&dir, run.state == RunState::Done, took);
            }
            return self.campaigns.extend(campaign);
        }
        let Some(audit) = &mut campaign.audit else { return Ok(()) };
        let runs = campaign.runs.get(audit.open_runs()).unwrap_or_default();
        let ended = runs.iter().map(|run| {
            let dir = self.campaigns.store().run_dir(&chosen(run)?).ok()?;
            (run.state != RunState::Queued).then_some((dir, run.problem.as_deref()))
        });
        let Some(ended) = ended.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty()) else {
            return Ok(());
        };
        audit.learn(&ended, took);
        self.campaigns.extend(campaign)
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

fn chosen(run: &CampaignRun) -> Option<RunId> {
    run.run.as_ref()?.parse().ok()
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
