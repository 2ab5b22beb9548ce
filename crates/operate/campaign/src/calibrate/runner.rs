//! Executes the runs of a calibration, several at a time.

use super::design::{Design, Trial};
use super::files::{CalibrationError, Calibrations};
use super::outcome::Outcome;
use crate::executor::{Executor, ProcessExecutor};
use chrono::Utc;
use parking_lot::Mutex;
use perjury_run::Console;
use perjury_store::{RunDir, Store};
use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// A run that takes longer, with everything, is cut short.
const RUN_TIME_MAX: Duration = Duration::from_secs(120);
/// How often progress is printed.
const PRINT_EVERY: Duration = Duration::from_secs(2);

/// Executes the runs of a calibration.
#[derive(Debug, Clone)]
pub struct CalibrationRunner {
    /// The program, usually this one.
    pub program: PathBuf,
    /// How many runs execute at a time. They mostly wait, so several per core do not disturb each other.
    pub parallel: usize,
    /// Whether to keep every run, not only those with an unexpected outcome.
    pub keep: bool,
}

/// An outcome, or why the calibration cannot continue.
type Made = Result<Outcome, CalibrationError>;

/// The progress line, given how long the outcomes after the first `before` took.
fn progress(outcomes: &[Outcome], total: usize, before: usize, took: Duration) -> String {
    let of = |bugs: bool| {
        let runs = outcomes.iter().filter(|outcome| outcome.bug.is_some() == bugs);
        (runs.clone().filter(|outcome| outcome.found()).count(), runs.count())
    };
    let ((found, bug_runs), (accused, clean_runs)) = (of(true), of(false));
    let (done, made) = (outcomes.len(), outcomes.len().saturating_sub(before).max(1));
    let left = took.as_secs_f64() / made as f64 * total.saturating_sub(done) as f64;
    format!(
        "{done} of {total} runs · bug found in {found} of {bug_runs} · correct cluster accused in {accused} of {clean_runs} · \
         {} to go",
        humantime::format_duration(Duration::from_secs_f64(left.round()))
    )
}

impl CalibrationRunner {
    /// Executes every run of the calibration that has no outcome yet, and returns all outcomes. When `stop` is cancelled no further
    /// run is started, and those in progress are abandoned; the calibration can be resumed later.
    ///
    /// # Errors
    /// If the design has no runs, or an outcome cannot be saved. A failed run is an outcome, not an error.
    pub async fn run(
        &self,
        calibrations: &Calibrations,
        id: &str,
        stop: &CancellationToken,
        console: &dyn Console,
    ) -> Result<Vec<Outcome>, CalibrationError> {
        let design: Design = calibrations.design(id)?;
        calibrations.mend(id)?;
        let mut outcomes = calibrations.outcomes(id)?;
        let done: BTreeSet<String> = outcomes.iter().map(|o| o.key.clone()).collect();
        let trials = design.trials()?;
        let total = trials.len();
        let left: VecDeque<Trial> =
            trials.into_iter().filter(|trial| !done.contains(&trial.key())).collect();
        let (began, before) = (Instant::now(), outcomes.len());
        let (sender, mut receiver) = mpsc::channel(16);
        let halt = stop.child_token();
        let mut lanes = self.lanes(&calibrations.path(id)?, left, &halt, &sender);
        drop(sender);
        let mut last: Option<Instant> = None;
        let mut result = Ok(());
        while let Some(made) = receiver.recv().await {
            let made = made.and_then(|outcome| calibrations.append(id, &outcome).map(|()| outcome));
            let outcome = match made {
                Ok(outcome) => outcome,
                Err(error) => {
                    halt.cancel();
                    result = result.and(Err(error));
                    continue;
                }
            };
            if outcome.is_unexpected() {
                console.print(&surprise(&outcome));
            }
            outcomes.push(outcome);
            if last.is_none_or(|at| at.elapsed() >= PRINT_EVERY) || outcomes.len() == total {
                last = Some(Instant::now());
                console.print(&progress(&outcomes, total, before, began.elapsed()));
            }
        }
        while let Some(joined) = lanes.join_next().await {
            joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()));
        }
        result.map(|()| outcomes)
    }

    /// Starts the lanes. Each has its own store, so that what a run leaves behind, such as actions to undo, never disturbs a parallel
    /// run.
    fn lanes(
        &self,
        path: &Path,
        left: VecDeque<Trial>,
        stop: &CancellationToken,
        sender: &mpsc::Sender<Made>,
    ) -> JoinSet<()> {
        let left = Arc::new(Mutex::new(left));
        let mut lanes = JoinSet::new();
        for n in 0..self.parallel.max(1) {
            let store = path.join("runs").join(format!("lane-{n}"));
            let lane = Lane {
                executor: ProcessExecutor::new(
                    self.program.clone(),
                    store.clone(),
                    Arc::default(),
                    BTreeSet::new(),
                ),
                store,
                left: Arc::clone(&left),
                stop: stop.clone(),
                keep: self.keep,
            };
            let sender = sender.clone();
            lanes.spawn(async move { lane.work(&sender).await });
        }
        lanes
    }
}

/// The message for an unexpected outcome.
fn surprise(outcome: &Outcome) -> String {
    let names: Vec<&str> = outcome.anomalies.keys().map(String::as_str).collect();
    let what = match (&outcome.problem, outcome.bug) {
        (Some(problem), _) => format!("failed: {problem}"),
        _ if outcome.miscounted().is_some() => "its ledger differs from the recount".to_owned(),
        (None, None) => format!("accused the correct cluster of {}", names.join(", ")),
        (None, Some(_)) => match outcome.wrong_cause() {
            Some(cause) => format!("named another cause ({cause})"),
            None => format!("did not find the bug ({})", outcome.verdict),
        },
    };
    let kept = outcome.run.as_deref().map_or_else(String::new, |run| format!(" · kept as {run}"));
    format!("{}: {what}{kept}", outcome.key)
}

/// Executes one run after the other.
struct Lane {
    executor: ProcessExecutor,
    store: PathBuf,
    left: Arc<Mutex<VecDeque<Trial>>>,
    stop: CancellationToken,
    keep: bool,
}

impl Lane {
    async fn work(&self, sender: &mpsc::Sender<Made>) {
        while !self.stop.is_cancelled() {
            let next = self.left.lock().pop_front();
            let Some(trial) = next else { return };
            // Without an outcome it was cut short; it is repeated when the calibration resumes.
            let Some(made) = self.make(&trial).await.transpose() else { return };
            if sender.send(made).await.is_err() {
                return;
            }
        }
    }

    /// Executes a run; `None` if it was cut short.
    async fn make(&self, trial: &Trial) -> Result<Option<Outcome>, CalibrationError> {
        let dir = self.prepare(trial)?;
        let (began, limit) = (Instant::now(), self.stop.child_token());
        let executed = self.executor.execute(&dir, &limit);
        tokio::pin!(executed);
        let problem = tokio::select! {
            done = &mut executed => done.err(),
            () = tokio::time::sleep(RUN_TIME_MAX) => {
                limit.cancel();
                let _ = executed.await;
                Some(format!("it took more than {} s", RUN_TIME_MAX.as_secs()))
            }
        };
        if self.stop.is_cancelled() {
            remove(&dir).await;
            return Ok(None);
        }
        let wall_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let (judged, place) = (trial.clone(), dir.clone());
        let outcome =
            tokio::task::spawn_blocking(move || Outcome::of(&judged, &place, problem, wall_ms));
        let mut outcome = outcome.await.map_err(CalibrationError::Panic)?;
        if self.keep || outcome.is_unexpected() {
            let lane = self.store.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            outcome.run = Some(format!("runs/{lane}/{}", dir.id()));
        } else {
            remove(&dir).await;
        }
        Ok(Some(outcome))
    }

    fn prepare(&self, trial: &Trial) -> Result<RunDir, CalibrationError> {
        let plan = trial.plan()?;
        let store = Store::open(&self.store)?;
        let now = Utc::now();
        let dir = store.create_exactly(&store.free_id(&plan.name, now)?, now)?;
        dir.write_plan(&plan)?;
        Ok(dir)
    }
}

/// Removes a run with the expected outcome. A failure to remove it is harmless.
async fn remove(dir: &RunDir) {
    if let Err(error) = tokio::fs::remove_dir_all(dir.path()).await {
        tracing::warn!(%error, "cannot delete a run of the calibration");
    }
}
