//! Executes a campaign, or waits for the service that does, and shows its progress.

use super::upload::Uploader;
use crate::commands::{leftovers, run::Stderr};
use crate::progress::Meter;
use crate::signals::stop_on_signal;
use anyhow::Result;
use perjury_campaign::audit::{Scorecard, Standing};
use perjury_campaign::shrink::ShrinkResult;
use perjury_campaign::{
    CampaignRun, CampaignStore, ProcessExecutor, Queue, RequestedState, RunState, Until,
};
use perjury_run::{Access, CheckConfig, Clusters, MachineClusters};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How often the progress of a campaign is looked at.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How a wait has ended.
#[derive(Default)]
pub(crate) struct Waited {
    /// Whether a signal has ended it before the campaign was over.
    pub(crate) is_interrupted: bool,
    /// The CPU time of the rounds that this process has executed.
    pub(crate) cpu_ms: u64,
}

/// Waits for a campaign. Where no service executes the campaigns of this store, this process does.
pub(crate) fn wait(
    campaigns: &CampaignStore,
    id: &str,
    (clusters, agreed): (Clusters, BTreeSet<Access>),
    uploader: Option<&Uploader>,
    quiet: bool,
) -> Result<Waited> {
    let store = campaigns.store().root();
    leftovers::undo(store, &Stderr { quiet });
    let executor = Arc::new(executor(store, Arc::new(MachineClusters::new(clusters)), agreed)?);
    let queue = Queue::new(campaigns.clone(), executor.clone(), CheckConfig::default());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async {
        let stop = CancellationToken::new();
        stop_on_signal(stop.clone());
        let working = async {
            loop {
                queue.work(&stop, &Until::Over(id.to_owned())).await?;
                let over = campaigns.load(id).map_or(true, |c| c.state.is_over());
                if over || stop.is_cancelled() || is_paused(campaigns, id) {
                    return anyhow::Ok(());
                }
            }
        };
        let uploading = async {
            match uploader {
                Some(uploader) => uploader.follow(id).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            worked = working => worked?,
            () = uploading => {}
            () = show_progress(campaigns, id), if !quiet => {}
        }
        if let Some(uploader) = uploader {
            uploader.finish(id, &stop).await?;
        }
        let is_interrupted = stop.is_cancelled() && !campaigns.load(id)?.state.is_over();
        Ok(Waited { is_interrupted, cpu_ms: executor.cpu_ms() })
    })
}

fn is_paused(campaigns: &CampaignStore, id: &str) -> bool {
    campaigns.requested_state(id) == RequestedState::Pause
}

/// Shows how far a campaign has come, by the times that its runs are expected to take. Never returns.
async fn show_progress(campaigns: &CampaignStore, id: &str) {
    let (meter, mut current) = (Meter::new(false), (None, Instant::now()));
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let Ok(campaign) = campaigns.load(id) else { continue };
        let replays = campaign.replays.as_ref().and_then(|id| campaigns.load(id).ok());
        let campaign = replays.filter(|replays| !replays.state.is_over()).unwrap_or(campaign);
        let Some(run) = campaign.runs.iter().find(|run| run.state == RunState::Running) else {
            continue;
        };
        if current.0 != run.run {
            current = (run.run.clone(), Instant::now());
        }
        if let Some((audit, card)) = campaign.search.audit.as_ref().zip(Scorecard::of(&campaign)) {
            let limit = Duration::from_millis(audit.time_limit_ms());
            let spent = Duration::from_millis(audit.spent_ms()) + current.1.elapsed();
            let count = |standing| card.rows.iter().filter(|row| row.standing == standing).count();
            let promises = format!(
                "promises: {} broken, {} kept",
                count(Standing::Broken),
                count(Standing::Kept)
            );
            let running = campaign.runs.iter().filter(|run| run.state == RunState::Running);
            let workloads =
                Vec::from_iter(running.filter_map(|run| run.setting().rsplit(' ').next()));
            meter.show(
                &format!("testing {}", workloads.join(", ")),
                Some((spent.min(limit), limit)),
                &promises,
            );
            continue;
        }
        if let Some((shrink, result)) =
            campaign.search.shrink.as_ref().zip(ShrinkResult::of(&campaign))
        {
            let (limit, left) =
                (shrink.time_limit(), shrink.time_left().saturating_sub(current.1.elapsed()));
            meter.show(
                &format!("run {}: {}", run.index + 1, run.summary),
                Some((limit - left, limit)),
                &result.conclusion,
            );
            continue;
        }
        let time = |runs: &[CampaignRun]| {
            Duration::from_millis(runs.iter().map(|run| run.expected_ms).sum())
        };
        let of_run = current.1.elapsed().min(Duration::from_millis(run.expected_ms));
        let clock = (time(&campaign.runs[..run.index]) + of_run, time(&campaign.runs));
        if let Some(trials) = &campaign.search.calibration {
            let shared = |time: Duration| time.div_f64(trials.parallel.get() as f64);
            meter.show("calibrating", Some((shared(clock.0), shared(clock.1))), &trials.progress());
            continue;
        }
        let n = campaign.counts();
        let verdicts = format!("{} invalid, {} valid, {} unknown", n.invalid, n.valid, n.unknown);
        let noun = if run.sought.is_empty() { "run" } else { "replay" };
        meter.show(&format!("{noun} {} of {}", run.index + 1, n.total), Some(clock), &verdicts);
    }
}

/// Runs are executed by this same program.
pub(crate) fn executor(
    store: &Path,
    clusters: Arc<MachineClusters>,
    agreed: BTreeSet<Access>,
) -> Result<ProcessExecutor> {
    Ok(ProcessExecutor::new(std::env::current_exe()?, store.to_owned(), clusters, agreed))
}
