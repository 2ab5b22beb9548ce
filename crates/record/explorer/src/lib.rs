//! Records the workload `protocol`: sends the sequences of [`perjury_sequences`] to a cluster, and follows up those that fail.
//!
//! It applies the model as it goes, but only to choose what to send next. The verdict comes from the history.

mod client;
mod discovery;
mod follow_up;
mod patience;
mod restarts;
mod sequence;

use client::Client;
use discovery::Scout;
use follow_up::{Failed, Known};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use patience::Lag;
use perjury_cluster::Cluster;
use perjury_history::{F, Kind, Payload, Process};
use perjury_sequences::operations::RestartKind;
use perjury_sequences::{Generator, NOTE_FUNCTION, Note, Op, Purpose, Rule, Space, Step, Trigger};
use perjury_worker::nemesis;
use perjury_worker::observe::CurrentFault;
use perjury_worker::plan::{FaultType, PlannedFault, Target};
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::Shared;
use restarts::Restarts;
use sequence::{Ended, Sequence};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Shrinking may go on after the search for as long again, but no longer than this.
const SHRINKING_MAX: Duration = Duration::from_secs(300);
/// The least time between two restarts.
const REST: Duration = Duration::from_millis(500);
/// After a restart, sequences get this many times as long as it took.
const REST_FACTOR: u32 = 2;
/// One sequence in this many does not avoid a known defect.
const RISKED_ONE_IN: u32 = 5;
/// While so many failures of one rule wait to be followed up, further ones are only recorded.
const FOLLOW_UPS_A_RULE: usize = 3;

/// What the plan of the workload does not say.
#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// Whether the first confirmed defect ends the search.
    pub fail_fast: bool,
    /// Whether others may be using the cluster. Then no topic gets an extreme setting, which can harm more than that topic.
    pub is_shared: bool,
}

struct Explorer<'e> {
    cluster: &'e Cluster,
    shared: &'e Shared,
    scout: Scout<'e>,
    restarts: Restarts,
    lag: Lag,
    /// How many sequences have begun.
    sequences: AtomicU32,
    known: Mutex<Vec<Known>>,
    queues: Mutex<BTreeMap<Rule, Arc<tokio::sync::Mutex<()>>>>,
    following: Mutex<BTreeMap<Rule, Arc<AtomicUsize>>>,
    fail_fast: bool,
    /// Cancelled when no random sequence may begin any more, and when shrinking has to stop.
    is_over: CancellationToken,
    is_overdue: CancellationToken,
}

/// Explores until the plan's time is over or `stop` is cancelled. Shrinking may go on for as long again, and for at most five
/// minutes.
///
/// # Errors
/// When the history cannot be written.
pub async fn explore(
    cluster: &Cluster,
    shared: &Shared,
    current: &CurrentFault,
    options: Options,
    stop: &CancellationToken,
) -> Result<(), RecorderError> {
    let plan = &shared.plan;
    let may_kill = plan.nemesis.contains(&FaultType::Kill.into());
    let may_stop = (may_kill || plan.nemesis.contains(&FaultType::Stop.into()))
        && cluster.driver().supports(FaultType::Stop).is_ok();
    let kinds = Vec::from_iter(
        may_stop
            .then_some(RestartKind::Stop)
            .into_iter()
            .chain(may_kill.then_some(RestartKind::Kill)),
    );
    let replication_factor = plan.topic.replication_factor.try_into().unwrap_or(1);
    let space = Space { replication_factor, restarts: kinds.clone(), ..Space::default() };
    let scout =
        Scout::discover(cluster, format!("{}-", plan.topic.topic), space, options.is_shared);
    // Without its versions there is nothing to send, and the verdict says so.
    let Ok(scout) = scout.await else { return Ok(()) };
    scout.await_readiness().await;
    let (sequences, known, queues, following) = Default::default();
    let (is_over, is_overdue) = (stop.child_token(), stop.child_token());
    let explorer = Explorer {
        cluster,
        shared,
        scout,
        restarts: Restarts::new(kinds),
        lag: Lag::default(),
        sequences,
        known,
        queues,
        following,
        fail_fast: options.fail_fast,
        is_over,
        is_overdue,
    };
    shared.time.begin();
    let clock = async {
        let time_limit = Duration::from_millis(plan.time_limit_ms);
        tokio::time::sleep(time_limit).await;
        explorer.is_over.cancel();
        tokio::time::sleep(time_limit.min(SHRINKING_MAX)).await;
        explorer.is_overdue.cancel();
        std::future::pending().await
    };
    let outcome = tokio::select! {
        outcome = explorer.search() => outcome,
        outcome = explorer.restart_now_and_then(current, stop) => outcome,
        outcome = clock => outcome,
    };
    outcome.and_then(|()| explorer.note(&Note::Done))
}

/// Sends recorded steps again, to topics whose names begin with `prefix`. It neither judges nor records the answers, so a benchmark can
/// tell what exploring costs beyond its requests.
pub async fn send_again(cluster: &Cluster, prefix: String, steps: &[Step]) {
    let mut client = Client::new(cluster, prefix, 1, discovery::TIMEOUT);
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

    async fn search(&self) -> Result<(), RecorderError> {
        self.note(&Note::Space(self.scout.space.clone()))?;
        let slots = Arc::new(Semaphore::new(self.shared.plan.concurrency as usize));
        let mut running = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(outcome) = running.next() => outcome?,
                () = self.is_over.cancelled() => break,
                Ok(slot) = slots.clone().acquire_owned() => running.push(self.explore_one(slot)),
            }
        }
        while let Some(outcome) = running.next().await {
            outcome?;
        }
        Ok(())
    }

    /// Runs one random sequence, and follows up its failure. Its slot is free for another while it waits for a restart.
    async fn explore_one(&self, slot: OwnedSemaphorePermit) -> Result<(), RecorderError> {
        let (mut sequence, mut slot) =
            (Sequence::begin(self, Purpose::Explore, self.restarts.turn(None).await)?, Some(slot));
        let restart = || self.restarts.on_offer().filter(|_| !self.is_over.is_cancelled());
        let mut generator = Generator::new(self.shared.plan.seed, sequence.number);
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
                Ended::Wrongly { rule, model_holds } if !self.is_known(&rule, &sequence.steps) => {
                    new_failure = Some((rule, model_holds));
                }
                Ended::Wrongly { .. } => {
                    has_failed = true;
                    if !is_read {
                        break;
                    }
                }
            }
        }
        let (number, steps) = (sequence.number, sequence.end().await);
        drop(slot);
        let is_followed = match new_failure {
            Some((rule, model_holds)) => {
                self.follow_up_unless_busy(Failed { steps, rule }, model_holds).await?
            }
            None => has_failed,
        };
        if is_followed { self.note(&Note::Followed { sequence: number }) } else { Ok(()) }
    }

    /// A sequence now and then risks one known defect, since another defect may need the same steps.
    fn triggers_to_avoid(&self, sequence: u32) -> Vec<Trigger> {
        let known = self.known.lock();
        let avoided =
            (sequence..).zip(known.iter()).filter(|(turn, _)| !turn.is_multiple_of(RISKED_ONE_IN));
        avoided.map(|(_, one)| one.trigger.clone()).collect()
    }

    async fn follow_up_unless_busy(
        &self,
        failed: Failed,
        model_holds: bool,
    ) -> Result<bool, RecorderError> {
        let count = self.following.lock().entry(failed.rule.clone()).or_default().clone();
        // It is like the ones before it. If they are confirmed and it has another cause, that comes up again.
        let is_busy = count.fetch_add(1, Relaxed) >= FOLLOW_UPS_A_RULE;
        let outcome = if is_busy { Ok(true) } else { self.follow_up(failed, model_holds).await };
        count.fetch_sub(1, Relaxed);
        outcome
    }

    /// Never returns, unless the history cannot be written.
    async fn restart_now_and_then(
        &self,
        current: &CurrentFault,
        stop: &CancellationToken,
    ) -> Result<(), RecorderError> {
        let (mut rest, mut fault) = (REST, 0);
        loop {
            // Once the time is over, only sequences that wait for a restart are left.
            self.is_over.run_until_cancelled(self.restarts.rest(rest)).await;
            tokio::time::sleep(REST).await;
            let restart = async |kind| {
                let began = Instant::now();
                nemesis::run(self.cluster, &self.plan_of_restart(kind, fault), current, stop)
                    .await?;
                let is_ready = self.scout.await_readiness().await;
                if !is_ready {
                    self.restarts.demand();
                }
                (rest, fault) =
                    (if is_ready { REST_FACTOR * began.elapsed() } else { REST }, fault + 1);
                Ok::<(), RecorderError>(())
            };
            self.restarts.serve(restart).await?;
        }
    }

    /// A plan that ends all brokers at once, and starts them again.
    fn plan_of_restart(&self, kind: RestartKind, fault: u32) -> Shared {
        let (mut plan, f) = (
            self.shared.plan.clone(),
            if kind == RestartKind::Kill { FaultType::Kill } else { FaultType::Stop },
        );
        plan.schedule = vec![PlannedFault {
            fault,
            at_ms: 0,
            duration_ms: 0,
            on: None,
            f: f.into(),
            target: Target::All,
            partition: 0,
            pick: 0,
            with: BTreeMap::new(),
        }];
        self.shared.with_plan(plan, self.shared.progress.clone())
    }
}
