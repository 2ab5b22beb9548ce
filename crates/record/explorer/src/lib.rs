//! Records the workload `protocol`: sends the sequences of [`perjury_sequences`] to a cluster, and follows up those that fail.
//!
//! It applies the model as it goes, but only to choose what to send next. The verdict comes from the history.

mod client;
mod crashes;
mod discovery;
mod follow_up;
mod narrowing;
mod patience;
mod restarts;
mod sequence;
mod supervisor;

pub use perjury_sequences::KeptSequence;

use client::{Client, Settings};
use crashes::Crashes;
use discovery::Scout;
use follow_up::{Failed, Known};
use futures::StreamExt;
use futures::future::try_join_all;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use patience::Lag;
use perjury_cluster::Cluster;
use perjury_history::{F, Kind, Payload, Process};
use perjury_sequences::operations::RestartKind;
use perjury_sequences::{Generator, NOTE_FUNCTION, Note, Op, Purpose, Rule, Space, Step, Trigger};
use perjury_worker::observe::CurrentFault;
use perjury_worker::plan::FaultType;
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::Shared;
use restarts::Restarts;
use sequence::{Company, Ended, Sequence};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// No random sequence begins in the last part in this many of the time, so that the last failures can be followed up.
const RESERVE_ONE_IN: u32 = 10;
const RESERVE_MAX: Duration = Duration::from_secs(60);
/// After the time limit, sequences get so long to delete their topics and groups.
const CLEANING_UP: Duration = Duration::from_secs(10);
/// While a failure is followed up, a random sequence takes so many of the slots.
const SLOTS_WHILE_FOLLOWING: u32 = 4;
/// One sequence in this many does not avoid a known defect.
const RISKED_ONE_IN: u32 = 5;
/// While so many failures of one rule wait to be followed up, further ones are only recorded.
const FOLLOW_UPS_A_RULE: usize = 3;

/// What the plan of the workload does not say.
#[derive(Debug, Clone, Copy)]
pub struct Options<'o> {
    /// Whether the first confirmed defect ends the search.
    pub fail_fast: bool,
    /// Whether others may be using the cluster. Then no topic gets an extreme setting, which can harm more than that topic, and no
    /// request is malformed.
    pub is_shared: bool,
    /// The sequences of earlier findings, which are replayed first.
    pub kept: &'o [KeptSequence],
}

struct Explorer<'e> {
    cluster: &'e Cluster,
    shared: &'e Shared,
    current: &'e CurrentFault,
    stop: &'e CancellationToken,
    scout: Scout<'e>,
    restarts: Restarts,
    crashes: Crashes,
    lag: Lag,
    /// How many sequences have begun, and how many restarts.
    sequences: AtomicU32,
    faults: AtomicU32,
    known: Mutex<Vec<Known>>,
    /// How many failures of each rule were proved, but did not show every time.
    unsteady: Mutex<BTreeMap<Rule, u32>>,
    queues: Mutex<BTreeMap<Rule, Arc<tokio::sync::Mutex<()>>>>,
    following: Mutex<BTreeMap<Rule, Arc<AtomicUsize>>>,
    /// Whether a broker has ever throttled a sequence.
    is_throttled: AtomicBool,
    fail_fast: bool,
    deadline: Instant,
    /// Cancelled when no random sequence may begin any more, when no step may, and when not even cleaning up may go on.
    is_over: CancellationToken,
    is_overdue: CancellationToken,
    is_abandoned: CancellationToken,
}

/// The kinds of restart that the plan and the cluster allow.
fn restart_kinds(cluster: &Cluster, shared: &Shared) -> Vec<RestartKind> {
    let is_allowed = |kind: FaultType| shared.plan.nemesis.contains(&kind.into());
    let may_kill = is_allowed(FaultType::Kill);
    let may_stop = (may_kill || is_allowed(FaultType::Stop))
        && cluster.driver().supports(FaultType::Stop).is_ok();
    may_stop
        .then_some(RestartKind::Stop)
        .into_iter()
        .chain(may_kill.then_some(RestartKind::Kill))
        .collect()
}

/// Explores, and follows up the failures, until the plan's time is over or `stop` is cancelled.
///
/// # Errors
/// When the history cannot be written.
pub async fn explore(
    cluster: &Cluster,
    shared: &Shared,
    current: &CurrentFault,
    options: Options<'_>,
    stop: &CancellationToken,
) -> Result<(), RecorderError> {
    let (plan, kinds) = (&shared.plan, restart_kinds(cluster, shared));
    let replication_factor = plan.topic.replication_factor.try_into().unwrap_or(1);
    let settings = Settings::new(replication_factor, plan.client.properties.expose());
    let space = Space {
        replication_factor,
        restarts: kinds.clone(),
        takes_malformed: !options.is_shared,
        ..Space::default()
    };
    let scout = Scout::discover(
        cluster,
        format!("{}-", plan.topic.topic),
        (settings, space),
        options.is_shared,
    );
    // Without its versions there is nothing to send, and the verdict says so.
    let Ok(scout) = scout.await else { return Ok(()) };
    let (sequences, faults, known, unsteady, queues, following, is_throttled) = Default::default();
    let time_limit = Duration::from_millis(plan.time_limit_ms);
    let explorer = Explorer {
        cluster,
        shared,
        current,
        stop,
        scout,
        restarts: Restarts::new(kinds),
        crashes: Crashes::new(cluster.driver().processes().is_some()),
        lag: Lag::default(),
        sequences,
        faults,
        known,
        unsteady,
        queues,
        following,
        is_throttled,
        fail_fast: options.fail_fast,
        deadline: Instant::now() + time_limit,
        is_over: stop.child_token(),
        is_overdue: stop.child_token(),
        is_abandoned: CancellationToken::new(),
    };
    shared.time.begin();
    let is_finished = CancellationToken::new();
    let search = async {
        let _finished = is_finished.drop_guard_ref();
        explorer.search(options.kept).await
    };
    tokio::select! {
        outcome = async { tokio::try_join!(search, explorer.supervise(&is_finished)) } => drop(outcome?),
        () = explorer.keep_time((time_limit / RESERVE_ONE_IN).min(RESERVE_MAX)) => {}
    }
    explorer.note(&Note::Done)
}

/// Sends recorded steps again, to topics whose names begin with `prefix`. It neither judges nor records the answers, so a benchmark can
/// tell what exploring costs beyond its requests.
pub async fn send_again(cluster: &Cluster, prefix: String, steps: &[Step]) {
    let mut client =
        Client::new(cluster, prefix, Settings::new(1, &BTreeMap::new()), discovery::TIMEOUT);
    for step in steps {
        client.perform(step).await;
    }
    client.clean_up().await;
}

impl Explorer<'_> {
    fn note(&self, note: &Note) -> Result<(), RecorderError> {
        let value = Payload::Json(serde_json::json!(note));
        self.shared
            .recorder
            .record(Draft::new(Process::Cluster, Kind::Info, F::parse(NOTE_FUNCTION), value))
            .map(drop)
    }

    /// Ends the search before its time.
    fn give_up(&self) {
        self.is_over.cancel();
        self.is_overdue.cancel();
    }

    /// Never returns.
    async fn keep_time(&self, reserve: Duration) {
        self.is_overdue
            .run_until_cancelled(tokio::time::sleep_until(self.deadline - reserve))
            .await;
        self.is_over.cancel();
        self.is_overdue.run_until_cancelled(tokio::time::sleep_until(self.deadline)).await;
        self.is_overdue.cancel();
        tokio::time::sleep(CLEANING_UP).await;
        self.is_abandoned.cancel();
        std::future::pending().await
    }

    async fn search(&self, kept: &[KeptSequence]) -> Result<(), RecorderError> {
        self.note(&Note::Space(self.scout.space.clone()))?;
        try_join_all(kept.iter().map(|one| self.replay_kept(one))).await?;
        let concurrency = self.shared.plan.concurrency;
        let (slots, mut running) =
            (Arc::new(Semaphore::new(concurrency as usize)), FuturesUnordered::new());
        loop {
            let is_following = self.following.lock().values().any(|count| count.load(Relaxed) > 0);
            let needed = if is_following { SLOTS_WHILE_FOLLOWING.min(concurrency) } else { 1 };
            tokio::select! {
                biased;
                Some(outcome) = running.next() => outcome?,
                () = self.is_over.cancelled() => break,
                Ok(slot) = slots.clone().acquire_many_owned(needed) => running.push(self.explore_one(slot)),
            }
        }
        while let Some(outcome) = running.next().await {
            outcome?;
        }
        Ok(())
    }

    /// Runs one random sequence, and follows up its failure. Its slot is free for another while it waits for a restart.
    async fn explore_one(&self, slot: OwnedSemaphorePermit) -> Result<(), RecorderError> {
        let Some(turn) = self.is_over.run_until_cancelled(self.restarts.turn(None)).await else {
            return Ok(());
        };
        if self.ended_node().is_some() {
            // The supervisor is about to notice.
            drop(turn);
            tokio::time::sleep(restarts::POLL).await;
            return Ok(());
        }
        let (mut sequence, mut slot) =
            (Sequence::begin(self, Purpose::Explore.into(), Company::Others(turn))?, Some(slot));
        let restart = || self.restarts.on_offer().filter(|_| !self.is_over.is_cancelled());
        let mut generator = Generator::new(self.shared.plan.seed, sequence.number)
            .throttled(self.is_throttled.load(Relaxed));
        let triggers = self.triggers_to_avoid(sequence.number);
        let (mut new_failure, mut has_failed) = (None, false);
        while new_failure.is_none()
            && let Some(step) = generator.next(&sequence.model, &triggers, restart())
        {
            slot.take_if(|_| matches!(step.op, Op::Restart(_)));
            let is_read = step.is_read();
            match sequence.perform(step, |rule, steps| self.is_known(rule, steps)).await? {
                Ended::Legally => {}
                Ended::Unknown => break,
                Ended::Wrongly(wrong) if !self.is_known(&wrong.rule, &sequence.steps) => {
                    new_failure = Some(wrong)
                }
                Ended::Wrongly(wrong) => {
                    has_failed = true;
                    if is_read {
                        // A later failure is repeated without it, and so gets its own name.
                        sequence.steps.pop();
                    } else if !wrong.is_isolated {
                        break;
                    }
                }
            }
        }
        drop(slot);
        let (number, steps) = (sequence.number, sequence.steps.clone());
        let following = async {
            match new_failure {
                Some(wrong) => self.follow_up_unless_busy(Failed { steps, wrong }).await,
                None => Ok(has_failed),
            }
        };
        let is_followed = futures::join!(sequence.linger(), following).1?;
        if is_followed { self.note(&Note::Followed { sequence: number }) } else { Ok(()) }
    }

    /// A sequence now and then risks one known defect, since another defect may need the same steps. A crash would cost too much.
    fn triggers_to_avoid(&self, sequence: u32) -> Vec<Trigger> {
        let known = self.known.lock();
        let is_avoided = |(turn, one): &(u32, &Known)| {
            !turn.is_multiple_of(RISKED_ONE_IN) || one.rule == Rule::of_crash()
        };
        (sequence..)
            .zip(known.iter())
            .filter(is_avoided)
            .map(|(_, one)| one.trigger.clone())
            .collect()
    }

    async fn follow_up_unless_busy(&self, failed: Failed) -> Result<bool, RecorderError> {
        let count = self.following.lock().entry(failed.wrong.rule.clone()).or_default().clone();
        // It is like the ones before it. If they are confirmed and it has another cause, that comes up again.
        let is_busy = count.fetch_add(1, Relaxed) >= FOLLOW_UPS_A_RULE;
        let outcome = if is_busy { Ok(true) } else { self.follow_up(failed).await };
        count.fetch_sub(1, Relaxed);
        outcome
    }
}
