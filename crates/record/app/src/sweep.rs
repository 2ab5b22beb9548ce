//! The test of an application: its rehearsals, and from them its trials.

use crate::baseline::{Baseline, Rehearsal};
use crate::context::{Context, Host};
use crate::ids::Ids;
use crate::input::Feed;
use crate::log::{self, Journal};
use crate::plan::AppPlan;
use crate::schemas::Schemas;
use crate::{points, script, trials};
use perjury_app_checker::{Entry, Expected, Harm, Outcome, suspicions};
use perjury_cluster::guard::Guard;
use perjury_worker::recorder::{Recorder, RecorderError};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long an application may idle at first. A trial in which it does is repeated, with more time.
const PATIENCE: Duration = Duration::from_secs(15);
/// How long a missing result is waited for.
const WAIT: Duration = Duration::from_secs(30);
/// How long a rehearsal waits for a commit: longer than the 5 s of automatic commits, and on a second try than the 60 s of Kafka Connect.
const COMMIT_WAITS: [Duration; 2] = [Duration::from_secs(8), Duration::from_secs(70)];

/// Why a sweep could not begin, or its history has ended early.
#[derive(Debug, thiserror::Error)]
pub enum SweepError {
    /// The plan cannot be used.
    #[error("{0}")]
    Plan(String),
    /// The guard or the registry did not start.
    #[error(transparent)]
    Guard(#[from] std::io::Error),
    /// The history cannot be written.
    #[error(transparent)]
    Recorder(#[from] RecorderError),
}

/// Rehearses an application, and tests each of its crash points. Everything is written to the recorder, and its output under `logs`.
///
/// # Errors
/// [`SweepError`]. An application that does not work is no error: its history says so.
pub async fn sweep(
    (plan, seed): (&AppPlan, u64),
    (recorder, logs): (&Arc<Recorder>, PathBuf),
    host: &dyn Host,
    stop: &CancellationToken,
) -> Result<(), SweepError> {
    let schemas = Arc::new(Schemas::read(plan).map_err(SweepError::Plan)?);
    let feed = Arc::new(Feed::new(plan, &schemas).map_err(SweepError::Plan)?);
    let cx = Context {
        plan,
        application: plan.application(),
        host,
        stop,
        journal: Arc::new(Journal {
            recorder: Arc::clone(recorder),
            trials: 0.into(),
            processes: 0.into(),
        }),
        ids: Ids::new(plan).map_err(SweepError::Plan)?,
        guard: Arc::new(Guard::start(&host.guard()).await?),
        partitions: if plan.feed.is_some() { BTreeSet::new() } else { feed.partitions() },
        registry: schemas.serve().await?,
        wait: plan.patience().unwrap_or(WAIT).into(),
        patience: plan.patience().unwrap_or(PATIENCE).into(),
        feed,
        schemas,
        logs,
    };
    host.progress("rehearsing");
    if let Some((both, expected, is_isolated)) = rehearsals(&cx).await {
        for suspicion in suspicions(&cx.application, &both[0].trial, &expected) {
            host.print(&format!("note    {suspicion}"));
        }
        let needs_no_fault = both.iter().any(|Rehearsal { trial, .. }| {
            let outcome =
                trial.ended().map(|end| Outcome::of(&expected, trial, end)).unwrap_or_default();
            outcome.violations(&cx.application).any(|harm| harm != Harm::Reordered)
        });
        let baseline = Baseline::new(plan, &both, expected);
        // Every trial would show the same damage, whatever its fault.
        let points = if needs_no_fault { Vec::new() } else { points::all(&baseline, plan, seed) };
        let planned = Entry::Planned { beside: both[1].trial.number, points: points.clone() };
        recorder.record(log::entry_row(both[0].trial.number, &planned))?;
        let jobs = if is_isolated { jobs(&cx, &both[0]) } else { 1 };
        host.print(&format!("trials  {}, {jobs} at a time", points.len()));
        trials::run(&cx, &baseline, &points, jobs).await;
    }
    cx.guard.done().await;
    Ok(recorder.sync()?)
}

/// Two rehearsals that agree, and whether they did so side by side.
async fn rehearsals(cx: &Context<'_>) -> Option<([Rehearsal; 2], Expected, bool)> {
    let mut side_by_side = cx.plan.is_isolated() && cx.plan.jobs != Some(1);
    let mut commit_wait = cx.plan.patience().unwrap_or(COMMIT_WAITS[0]);
    let is_over = |one: &Rehearsal| one.trial.is_over();
    loop {
        let rehearse = |is_varied| script::rehearse(cx, commit_wait, is_varied);
        let both = if side_by_side {
            futures::join!(rehearse(false), rehearse(true)).into()
        } else {
            let first = rehearse(false).await;
            if !is_over(&first) {
                return None;
            }
            [first, rehearse(true).await]
        };
        match Expected::rehearsed(&cx.application, &both.each_ref().map(|one| &one.trial)) {
            _ if cx.stop.is_cancelled() => return None,
            Ok(_)
                if both[0].commits_late
                    && commit_wait < COMMIT_WAITS[1]
                    && cx.plan.patience.is_none() =>
            {
                cx.host
                    .print("note    the application commits rarely; rehearsing again, for longer");
                commit_wait = COMMIT_WAITS[1];
            }
            Ok(expected) => return Some((both, expected, side_by_side)),
            Err(_) if side_by_side && both.iter().any(is_over) => {
                cx.host.print("note    two copies of the application may disturb each other; going on with one at a time");
                side_by_side = false;
            }
            Err(_) => return None,
        }
    }
}

/// As many trials as keep the cores busy. Each starts the application about twice.
fn jobs(cx: &Context<'_>, rehearsal: &Rehearsal) -> usize {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let cost = 2 * rehearsal.processor_time + cx.host.cluster_cost();
    let fitting = (rehearsal.took.as_millis() * cores as u128).div_ceil(cost.as_millis().max(1));
    let fitting = usize::try_from(fitting).unwrap_or(usize::MAX).clamp(1, 4 * cores);
    cx.plan.jobs.map_or(fitting, |jobs| jobs as usize)
}
