//! All trials of an application, in their order.

use crate::board::{self, Board, Journal};
use crate::diagnosis::{self, Trouble};
use crate::ids::Ids;
use crate::input::Feed;
use crate::plan::AppPlan;
use crate::points::Lesson;
use crate::script::{self, Rehearsal};
use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use perjury_cluster::Cluster;
use perjury_cluster::guard::{Guard, GuardCommand};
use perjury_effects::{
    Application, Entry, Expected, Outcome, Point, Strike, Trial, rehearsed, suspicions,
};
use perjury_report::report::Verdict;
use perjury_worker::recorder::{Recorder, RecorderError};
use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const PATIENCE: Duration = Duration::from_secs(15);
/// How long a rehearsal waits for a commit: longer than the 5 s of automatic commits, and on a second try than the 30 s of Kafka Streams.
const COMMIT_WAITS: [Duration; 2] = [Duration::from_secs(8), Duration::from_secs(35)];
/// After so many trials that did not come to rest, the others run one at a time.
const TROUBLES_MAX: usize = 3;

/// What a sweep needs of its surroundings.
#[async_trait(?Send)]
pub trait Host {
    /// A new cluster of one node that has formed, with its data in this directory.
    ///
    /// # Errors
    /// Why it did not form.
    async fn cluster(&self, dir: &Path) -> Result<Cluster, String>;

    /// How much processor time such a cluster takes.
    fn cluster_cost(&self) -> Duration;

    /// How to start the guard that ends the application if this process is killed.
    fn guard(&self) -> GuardCommand;

    /// Prints one line.
    fn print(&self, text: &str);

    /// Says what is being done.
    fn progress(&self, text: &str);
}

/// Why a sweep could not begin, or its history has ended early.
#[derive(Debug, thiserror::Error)]
pub enum SweepError {
    /// The plan cannot be used.
    #[error("{0}")]
    Plan(String),
    /// The guard did not start.
    #[error(transparent)]
    Guard(#[from] std::io::Error),
    /// The history cannot be written.
    #[error(transparent)]
    Recorder(#[from] RecorderError),
}

/// What all trials share.
pub(crate) struct Context<'a> {
    pub(crate) plan: &'a AppPlan,
    pub(crate) application: Application,
    pub(crate) host: &'a dyn Host,
    pub(crate) stop: &'a CancellationToken,
    pub(crate) journal: Arc<Journal>,
    pub(crate) guard: Arc<Guard>,
    pub(crate) feed: Feed,
    pub(crate) ids: Ids,
    /// The topic-partitions of the input.
    pub(crate) partitions: BTreeSet<String>,
    /// Where the application's output goes, in a directory for each trial.
    pub(crate) logs: PathBuf,
}

impl Context<'_> {
    pub(crate) fn patience(&self) -> Duration {
        self.plan.patience().unwrap_or(PATIENCE)
    }

    pub(crate) fn go_on(&self, board: &Board) -> Result<(), Trouble> {
        match &board.failure {
            Some(error) => Err(diagnosis::harness(error)),
            None if self.stop.is_cancelled() => Err(diagnosis::interrupted()),
            None => Ok(()),
        }
    }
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
    let (feed, ids) =
        (Feed::new(plan).map_err(SweepError::Plan)?, Ids::new(plan).map_err(SweepError::Plan)?);
    let journal =
        Arc::new(Journal { recorder: Arc::clone(recorder), trials: 0.into(), processes: 0.into() });
    let guard = Arc::new(Guard::start(&host.guard()).await?);
    let (application, partitions) = (plan.application(), feed.partitions());
    let cx = Context { plan, application, host, stop, journal, guard, feed, ids, partitions, logs };
    host.progress("rehearsing");
    if let Some((both, expected, is_isolated)) = rehearsals(&cx).await {
        let lesson = Lesson::new(plan, &both, expected);
        for suspicion in suspicions(&cx.application, &both[0].trial, &lesson.expected) {
            host.print(&format!("note    {suspicion}"));
        }
        let points = lesson.points(plan, cx.feed.main as u64, seed);
        let planned = Entry::Planned { beside: both[1].trial.number, points: points.clone() };
        recorder.record(board::entry_row(both[0].trial.number, &planned))?;
        let jobs = if is_isolated { jobs(&cx, &both[0]) } else { 1 };
        host.print(&format!("trials  {}, {jobs} at a time", points.len()));
        Trials {
            cx: &cx,
            lesson: &lesson,
            planned: points.len(),
            done: BTreeSet::new(),
            broken: None,
        }
        .run(&points, jobs)
        .await;
    }
    cx.guard.done().await;
    Ok(recorder.sync()?)
}

/// Two rehearsals that agree, and whether they did so side by side.
async fn rehearsals(cx: &Context<'_>) -> Option<([Rehearsal; 2], Expected, bool)> {
    let mut side_by_side = cx.plan.is_isolated() && cx.plan.jobs != Some(1);
    let mut commit_wait = cx.plan.patience().unwrap_or(COMMIT_WAITS[0]);
    let is_over = |one: &Rehearsal| one.trial.ended().is_some_and(|end| end.trouble.is_none());
    loop {
        let rehearse = || script::rehearse(cx, commit_wait);
        let both = if side_by_side {
            futures::join!(rehearse(), rehearse()).into()
        } else {
            let first = rehearse().await;
            if !is_over(&first) {
                return None;
            }
            [first, rehearse().await]
        };
        match rehearsed(&both.each_ref().map(|one| &one.trial)) {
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
                cx.host.print("note    two copies of the application disturb each other; trials run one after the other");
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

struct Trials<'a> {
    cx: &'a Context<'a>,
    lesson: &'a Lesson,
    planned: usize,
    done: BTreeSet<Point>,
    /// The first trial that broke a promise.
    broken: Option<Trial>,
}

impl Trials<'_> {
    async fn run(mut self, points: &[Point], jobs: usize) {
        let (cx, lesson) = (self.cx, self.lesson);
        let test =
            async |point: Point, shortcuts| script::test(cx, lesson, &point, shortcuts).await;
        let mut waiting: VecDeque<Point> = points.iter().cloned().collect();
        let (mut running, mut undecided) = (FuturesUnordered::new(), Vec::<Trial>::new());
        let (mut has_confirmed, mut beside) = (cx.plan.no_confirm, 0);
        loop {
            if cx.plan.fail_fast && self.broken.is_some() {
                waiting.clear();
            }
            // A confirmation mostly waits, so it takes no place among several.
            if let Some(point) =
                self.to_confirm().filter(|_| !has_confirmed && (jobs > 1 || waiting.is_empty()))
            {
                cx.host.print(&format!(
                    "confirm {point} with the real timeouts; --no-confirm skips this"
                ));
                (has_confirmed, beside) = (true, 1);
                running.push(test(point, false));
            }
            let goes_on = undecided.iter().filter(|one| has_trouble(one)).count() < TROUBLES_MAX;
            while goes_on && running.len() < jobs + beside && !cx.stop.is_cancelled() {
                let Some(point) = waiting.pop_front() else { break };
                running.push(test(point, true));
            }
            let Some(trial) = running.next().await else { break };
            if !trial.shortcuts {
                beside = 0;
            } else if self.take(&trial) == Verdict::Unknown {
                undecided.push(trial);
            }
        }
        // Alone, a trial cannot be starved or disturbed by others. If it still does not come to rest, the verdict is open anyway.
        let again =
            undecided.into_iter().filter(|_| self.broken.is_none()).filter_map(|trial| trial.point);
        for point in again.collect::<Vec<_>>().into_iter().chain(waiting) {
            if cx.stop.is_cancelled() || cx.plan.fail_fast && self.broken.is_some() {
                break;
            }
            let trial = test(point, true).await;
            if self.take(&trial) == Verdict::Unknown && has_trouble(&trial) {
                break;
            }
        }
    }

    fn to_confirm(&self) -> Option<Point> {
        let broken = self.broken.as_ref().filter(|_| !self.cx.stop.is_cancelled())?;
        let is_shortcut =
            |strike: &Strike| matches!(strike, Strike::RemoveMember | Strike::FenceProducer);
        broken
            .point
            .clone()
            .filter(|_| broken.strikes.iter().any(|(.., strike)| is_shortcut(strike)))
    }

    /// Tells of a trial that has ended, and returns its verdict.
    fn take(&mut self, trial: &Trial) -> Verdict {
        let (Some(point), Some(end)) = (&trial.point, trial.ended()) else {
            return Verdict::Unknown;
        };
        let verdict =
            Outcome::of(&self.lesson.expected, trial, end).verdict(&self.cx.application, trial);
        self.done.insert(point.clone());
        self.cx.host.print(&format!(
            "{verdict:7} {point} ({} of {})",
            self.done.len(),
            self.planned,
            verdict = verdict.as_str()
        ));
        if verdict == Verdict::Invalid {
            self.broken.get_or_insert_with(|| trial.clone());
        }
        verdict
    }
}

fn has_trouble(trial: &Trial) -> bool {
    trial.ended().is_none_or(|end| end.trouble.is_some())
}
