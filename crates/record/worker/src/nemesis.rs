//! The nemesis: breaks the cluster on the plan's schedule, and heals what it broke.
//!
//! Each fault leaves four events: `inject` before anything is done, `injected` with the witness, `heal` and `healed`.
//! So a history shows a fault's band even if everything dies in between.

use crate::observe::CurrentFault;
use crate::plan::{Action, FaultType, PlannedFault, Target};
use crate::recorder::{Draft, RecorderError};
use crate::roles::resolve;
use crate::session::Shared;
use parking_lot::Mutex;
use perjury_cluster::faults::describe;
use perjury_cluster::{
    Cluster, FaultDomain, FaultSpec, FaultWitness, Fired, NodeId, Outcomes, Trigger,
};
use perjury_history::Maintenance;
use perjury_history::note::{FaultNote, FaultPhase, Witness};
use serde_json::json;
use std::sync::OnceLock;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// A broker that takes longer than this to start is short of processors, and one that takes much longer is short of something else.
const QUICK_START: Duration = Duration::from_millis(800);
const THROTTLE_MAX: Duration = Duration::from_secs(15);

/// Faults that wait for each other.
#[derive(Debug)]
pub struct Sequence<'a> {
    /// Each with the workload whose topic, group and requests it is aimed at.
    pub faults: Vec<(&'a PlannedFault, &'a Shared)>,
    /// The workloads that they hit, and in whose histories they are recorded.
    pub hit: Vec<&'a Shared>,
}

/// Follows the whole schedule of a workload that has the cluster to itself; see [`follow`].
///
/// # Errors
/// When an event cannot be recorded.
pub async fn run(
    cluster: &Cluster,
    shared: &Shared,
    current: &CurrentFault,
    stop: &CancellationToken,
) -> Result<(), RecorderError> {
    let faults = shared.plan.schedule.iter().map(|fault| (fault, shared)).collect();
    follow(cluster, &Sequence { faults, hit: vec![shared] }, current, stop).await
}

/// Injects and heals each fault, independently: faults overlap where the plan allows it. A fault that the
/// plan begins after another one's end waits until that one is healed. Whatever was injected is healed, also when `stop`
/// is cancelled.
///
/// # Errors
/// When an event cannot be recorded.
pub async fn follow(
    cluster: &Cluster,
    sequence: &Sequence<'_>,
    current: &CurrentFault,
    stop: &CancellationToken,
) -> Result<(), RecorderError> {
    let stages = Vec::from_iter(sequence.faults.iter().map(|_| Stages::default()));
    let holds = &Mutex::default();
    let is_drawn = sequence.faults.first().is_some_and(|(_, shared)| shared.plan.is_drawn());
    let began = Instant::now();
    let each = sequence.faults.iter().zip(&stages).map(|(&(fault, shared), own)| {
        let all = sequence.faults.iter().map(|(other, _)| *other).zip(&stages);
        // A fault that takes no time must not wait for itself.
        let before = all.filter(move |(other, _)| {
            !std::ptr::eq(*other, fault) && other.end_ms() <= fault.at_ms
        });
        let nemesis = Nemesis { cluster, sequence, shared, current, stop, holds, is_drawn };
        async move {
            // Tasks that wait for this fault continue even if it could not be recorded.
            let _done = [&own.healing, &own.healed].map(CancellationToken::drop_guard_ref);
            let due = stop.run_until_cancelled(nemesis.due(fault, began, before)).await;
            if due.is_some() && !nemesis.is_too_late(fault, began) {
                nemesis.one(fault, own).await?;
                own.ended.get_or_init(Instant::now);
            }
            Ok(())
        }
    });
    futures::future::join_all(each).await.into_iter().collect()
}

/// How far a fault has got, for those that wait for it.
#[derive(Default)]
struct Stages {
    healing: CancellationToken,
    healed: CancellationToken,
    ended: OnceLock<Instant>,
}

/// What a fault works with.
struct Nemesis<'a> {
    cluster: &'a Cluster,
    sequence: &'a Sequence<'a>,
    /// The workload that it is aimed at.
    shared: &'a Shared,
    current: &'a CurrentFault,
    stop: &'a CancellationToken,
    /// Which nodes are hit at present: the fault's number, what is done, the node.
    holds: &'a Mutex<Vec<(u32, FaultType, NodeId)>>,
    /// Whether the times follow from the interval between faults. Those of a written schedule are times of the run.
    is_drawn: bool,
}

impl Nemesis<'_> {
    /// Waits for a fault's turn.
    async fn due<'t>(
        &self,
        fault: &PlannedFault,
        began: Instant,
        before: impl Iterator<Item = (&'t PlannedFault, &'t Stages)>,
    ) {
        let mut time = began + Duration::from_millis(fault.at_ms);
        // A schedule by the clock may be too long for each fault to follow all before it from the start.
        if self.recovery_limit().is_none() {
            tokio::time::sleep_until(time).await;
        }
        // Restarts take most of such a schedule's time, and a fault of single requests needs only clients that get answers.
        let needs_all_nodes =
            self.recovery_limit().is_none() || !fault.f.injection().is_some_and(is_of_api);
        let mut last_end = None;
        for (other, stages) in before.filter(|_| !self.outlasts_clients(fault)) {
            if needs_all_nodes || other.f != FaultType::Kill {
                stages.healed.cancelled().await;
            } else {
                stages.healing.cancelled().await;
            }
            last_end = last_end.max(Some(other.end_ms()));
            // A broker may take much longer to start than the interval is.
            if let Some(ended) = stages.ended.get().filter(|_| self.is_drawn) {
                time = time.max(*ended + Duration::from_millis(fault.at_ms - other.end_ms()));
            }
        }
        if let (Some(limit), Some(end)) = (self.recovery_limit(), last_end) {
            // A cluster that does not recover gets its next fault anyway, and the outage is in the history.
            let _ = tokio::time::timeout(limit, self.recovered(needs_all_nodes)).await;
            tokio::time::sleep(Duration::from_millis(fault.at_ms - end)).await;
        }
        // This comes last, or the second of two faults that overlap would wait for the recovery from the first.
        tokio::time::sleep_until(time).await;
        if !needs_all_nodes && !self.outlasts_clients(fault) {
            // Throttled clients may send no request that it could hit.
            self.shared.time.unthrottled().await;
        }
    }

    /// Throttles the workloads of a round while a broker starts on their machine. On two cores they would triple the time that a JVM
    /// needs, and the next fault waits for it.
    async fn making_way<T>(&self, starts: bool, work: impl Future<Output = T>) -> T {
        let is_wanted =
            starts && self.sequence.hit.len() > 1 && self.cluster.driver().local_nodes().is_some();
        let throttling = async {
            tokio::time::sleep(QUICK_START).await;
            let throttles = Vec::from_iter(self.sequence.hit.iter().map(|one| one.time.throttle()));
            tokio::time::sleep(THROTTLE_MAX).await;
            drop(throttles);
            std::future::pending().await
        };
        tokio::select! {
            done = work => done,
            never = throttling, if is_wanted => never,
        }
    }

    fn recovery_limit(&self) -> Option<Duration> {
        self.shared.plan.fault_settings.recover_ms.map(Duration::from_millis)
    }

    /// Waits until another write has been acknowledged, and all replicas are in sync if they are needed.
    async fn recovered(&self, needs_all_nodes: bool) {
        let acknowledged = || self.shared.progress.sends_ok.load(Ordering::Relaxed);
        let before = acknowledged();
        let is_in_sync = |one: &&Shared| self.cluster.is_in_sync(&one.plan.topic.topic);
        while acknowledged() == before
            || (needs_all_nodes && !self.sequence.hit.iter().all(is_in_sync))
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Whether these are requests that arrive after the last operation of the clients.
    fn outlasts_clients(&self, fault: &PlannedFault) -> bool {
        fault.f == FaultType::LateRequest && fault.end_ms() >= self.shared.plan.time_limit_ms
    }

    /// A schedule that waits for recovery ends once such requests are held: a broker that lost its role meanwhile would refuse them.
    fn is_too_late(&self, fault: &PlannedFault, began: Instant) -> bool {
        let Some(limit) = self.recovery_limit().filter(|_| !self.outlasts_clients(fault)) else {
            return false;
        };
        // Where faults of brokers do not take turns with those of requests, the last of them has to be over by then.
        let has_requests = self.sequence.faults.iter().any(|(one, _)| one.is_of_requests());
        let now = began.elapsed() + if has_requests { Duration::ZERO } else { limit / 2 };
        let all = self.sequence.hit.iter().flat_map(|one| &one.plan.schedule);
        all.filter(|one| self.outlasts_clients(one))
            .any(|one| now >= Duration::from_millis(one.at_ms))
    }

    /// On a cluster that Perjury did not start, only its own topics get other leaders.
    fn target_of(&self, fault: &PlannedFault) -> Target {
        let is_transfer = fault.f == Action::Maintenance(Maintenance::TransferLeadership);
        if is_transfer && self.cluster.driver().local_nodes().is_none() {
            Target::Leader
        } else {
            fault.target
        }
    }

    fn is_dead(&self, node: NodeId) -> bool {
        self.cluster.driver().exit_of(node).is_some()
    }

    /// Whether a node is dead, and no fault is going to start it again.
    fn has_crashed(&self, node: NodeId) -> bool {
        self.is_dead(node) && self.holds.lock().iter().all(|(.., held)| *held != node)
    }

    /// A dead node cannot be killed, stopped or paused, which must not make the fault of the others count for nothing.
    fn without_the_dead(&self, fault: &PlannedFault, nodes: Vec<NodeId>) -> Vec<NodeId> {
        let alive = Vec::from_iter(nodes.iter().copied().filter(|node| !self.is_dead(*node)));
        let takes_down = matches!(fault.f, Action::Fault(kind) if kind.takes_down());
        if takes_down && !alive.is_empty() { alive } else { nodes }
    }

    async fn one(&self, fault: &PlannedFault, stages: &Stages) -> Result<(), RecorderError> {
        let due = Instant::now();
        let fired = match fault.on {
            Some(event) => self.wait_for(event, fault).await.map(Some),
            None => Ok(None),
        };
        let (partition, involved, hold) = match &fired {
            Ok(Some(Fired { node, partition, hold })) => (*partition, Some(*node), hold.clone()),
            _ => (None, None, None),
        };
        let fault = &PlannedFault {
            partition: partition.unwrap_or(fault.partition),
            target: self.target_of(fault),
            ..fault.clone()
        };
        let nodes = match fired.map(drop) {
            Ok(()) => resolve(self.cluster, self.shared, fault, involved, self.stop).await,
            Err(why) => Err(why),
        };
        if nodes.as_ref().is_ok_and(|nodes| nodes.iter().all(|node| self.has_crashed(*node))) {
            return Ok(());
        }
        let nodes = nodes.map(|nodes| self.without_the_dead(fault, nodes));
        // Events come when they come, and delay the faults after theirs.
        let by_clock =
            self.shared.plan.triggers().next().is_none() && self.recovery_limit().is_none();
        let start = if by_clock { due } else { Instant::now() };
        let lasts = if by_clock || nodes.is_ok() { fault.duration_ms } else { 0 };
        let over = self
            .stop
            .run_until_cancelled(tokio::time::sleep_until(start + Duration::from_millis(lasts)));
        if let (Action::Maintenance(what), Ok(nodes), false) =
            (fault.f, &nodes, self.shared.plan.disarmed)
        {
            drop(hold);
            return self.maintain(fault, what, nodes, over).await;
        }
        let mut spec = fault.spec(&self.shared.plan.fault_settings);
        if let Ok(Some(spec)) = &mut spec {
            spec.settings.client = self.shared.client_id;
        }
        let hit = self.inject(fault, &spec, &nodes).await?;
        drop(hold);
        over.await;
        if self.outlasts_clients(fault) {
            self.stop.cancelled().await;
        }
        stages.healing.cancel();
        self.heal(fault, spec.ok().flatten(), &hit).await
    }

    /// Waits for a fault's event until the next fault is due that the plan begins after this one, or there is no time left for it.
    async fn wait_for(&self, event: Trigger, fault: &PlannedFault) -> Result<Fired, String> {
        let plan = &self.shared.plan;
        let later = self
            .sequence
            .faults
            .iter()
            .map(|(other, _)| other.at_ms)
            .filter(|at| *at >= fault.end_ms() && *at > fault.at_ms);
        let last = later.fold(plan.time_limit_ms.saturating_sub(fault.duration_ms), u64::min);
        let patience = Duration::from_millis(last.saturating_sub(fault.at_ms));
        // Such a schedule has no time set aside for waiting. A longer fault is worth a longer wait: after a failover, a group may
        // commit nothing until a session has timed out.
        let patience = match self.recovery_limit() {
            Some(limit) if event.is_on_the_wire() => {
                patience.max(limit / 8).max(4 * Duration::from_millis(fault.duration_ms))
            }
            Some(limit) => patience.max(limit / 2),
            None => patience,
        };
        let next = tokio::time::timeout(
            patience,
            self.cluster.next(event, &plan.topic.topic, self.shared.client_id),
        );
        let fired = self.stop.run_until_cancelled(next).await;
        fired.and_then(Result::ok).ok_or_else(|| format!("no {event} came in time"))
    }

    /// Does maintenance, and takes a reassignment or a broker's setting back when its time is `over`.
    async fn maintain(
        &self,
        fault: &PlannedFault,
        what: Maintenance,
        nodes: &[NodeId],
        over: impl Future,
    ) -> Result<(), RecorderError> {
        let (cluster, shared) = (self.cluster, self.shared);
        let of = (shared.plan.topic.topic.as_str(), fault.partition);
        let note = |phase: FaultPhase, seen: Option<Result<String, String>>| {
            let witnessed = seen.as_ref().map(Result::is_ok);
            let witness = seen.map(|(Ok(why) | Err(why))| Witness { why: Some(why), nodes: None });
            self.record(FaultNote { witnessed, witness, ..step(shared, fault, phase, nodes) })
        };
        self.announce(fault, nodes)?;
        let done = match (what, fault.target) {
            (Maintenance::TransferLeadership, Target::Coordinator) => {
                cluster.move_coordinators().await
            }
            _ => cluster.operate(what, nodes, of, fault.pick).await,
        };
        note(FaultPhase::Injected, Some(done.seen))?;
        over.await;
        note(FaultPhase::Heal, None)?;
        let restored = match done.restore {
            Some(change) => Some(cluster.restore(of, &change).await),
            None => None,
        };
        note(FaultPhase::Healed, restored)
    }

    fn record(&self, note: FaultNote) -> Result<(), RecorderError> {
        self.tell_others(&note)?;
        self.shared.recorder.record(Draft::note(note)).map(drop)
    }

    /// The other workloads learn which nodes were hit, but not for which role: it was none in their topics.
    fn tell_others(&self, note: &FaultNote) -> Result<(), RecorderError> {
        let mut others = self.sequence.hit.iter().filter(|one| !std::ptr::eq(**one, self.shared));
        others.try_for_each(|other| {
            let target = note.target.clone().filter(|role| *role == Target::All.to_string());
            other
                .recorder
                .record(Draft::note(FaultNote { target, key: None, ..note.clone() }))
                .map(drop)
        })
    }

    /// Records that a fault is about to be injected.
    fn announce(&self, fault: &PlannedFault, nodes: &[NodeId]) -> Result<(), RecorderError> {
        let note = step(self.shared, fault, FaultPhase::Inject, nodes);
        self.tell_others(&note)?;
        let mut draft = Draft::note(note);
        if let Some(event) = fault.on {
            draft = draft.with("on", event.as_str());
        }
        let spec = fault.spec(&self.shared.plan.fault_settings).ok().flatten();
        if let Some(api) =
            spec.filter(|spec| is_of_api(spec.kind)).and_then(|spec| spec.settings.api)
        {
            draft = draft.with("api", api);
        }
        self.shared.recorder.record(draft)?;
        self.current.set(fault.fault);
        self.shared.progress.faults.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    /// Injects a fault and returns the nodes that it hit.
    async fn inject(
        &self,
        fault: &PlannedFault,
        spec: &Result<Option<FaultSpec>, String>,
        nodes: &Result<Vec<NodeId>, String>,
    ) -> Result<Vec<NodeId>, RecorderError> {
        let (cluster, shared) = (self.cluster, self.shared);
        let empty = Vec::new();
        let asked = nodes.as_ref().unwrap_or(&empty);
        self.announce(fault, asked)?;
        let (spec, asked) = match (spec, nodes) {
            (Ok(Some(spec)), Ok(nodes)) if !shared.plan.disarmed => (spec, nodes),
            (spec, nodes) => {
                let does_something = fault.f != FaultType::Noop && !shared.plan.disarmed;
                let why = match (spec, nodes) {
                    (Err(why), _) => why,
                    (_, Err(why)) if does_something => why,
                    _ => "nothing was done, and nothing was seen",
                };
                let unseen = FaultNote {
                    witnessed: Some(false),
                    witness: Some(Witness { why: Some(why.to_owned()), nodes: None }),
                    ..step(shared, fault, FaultPhase::Injected, asked)
                };
                self.record(unseen)?;
                return Ok(empty);
            }
        };
        let outcome = if fault.f == FaultType::RollingRestart {
            let mut outcome = Outcomes::new();
            for node in asked {
                outcome.extend(cluster.apply(spec, &[*node]).await);
            }
            outcome
        } else {
            self.making_way(spec.kind == FaultType::Restart, cluster.apply(spec, asked)).await
        };
        for (node, done) in &outcome {
            if let Ok(witness @ FaultWitness { was_killed: true, .. }) = done {
                tracing::warn!("node {node}: {}", witness.why);
                shared.progress.stops_killed.fetch_add(1, Ordering::Relaxed);
            }
        }
        // Half of a change of the network may have been made: all of it is healed.
        let always = spec.kind.domain() == FaultDomain::Network;
        let hit: Vec<NodeId> = outcome
            .iter()
            .filter(|(_, done)| always || done.is_ok())
            .map(|(node, _)| *node)
            .collect();
        self.holds.lock().extend(hit.iter().map(|node| (fault.fault, spec.kind, *node)));
        let mut injected = witnessed(step(shared, fault, FaultPhase::Injected, asked), &outcome);
        if is_of_api(spec.kind) {
            let mut witnesses = outcome.iter().filter_map(|(_, done)| done.as_ref().ok());
            injected.witnessed = Some(witnesses.any(|witness| witness.witnessed));
        }
        self.record(injected)?;
        Ok(hit)
    }

    async fn heal(
        &self,
        fault: &PlannedFault,
        spec: Option<FaultSpec>,
        hit: &[NodeId],
    ) -> Result<(), RecorderError> {
        self.record(step(self.shared, fault, FaultPhase::Heal, hit))?;
        let healed = step(self.shared, fault, FaultPhase::Healed, hit);
        let Some(spec) = spec else {
            return self.record(witnessed(healed, &Outcomes::new()));
        };
        let free = self.let_go(fault.fault, spec.kind, hit);
        let outcome = if free.is_empty() {
            Outcomes::new()
        } else {
            self.making_way(
                spec.kind.takes_down() && spec.kind != FaultType::Pause,
                self.cluster.heal(&spec, &free),
            )
            .await
        };
        let mut healed = witnessed(healed, &outcome);
        if free.len() < hit.len() {
            let held = hit.iter().filter(|node| !free.contains(node));
            healed.held_by_another_fault = Some(held.map(|node| node.0).collect());
        }
        self.record(healed)
    }

    /// The nodes among `hit` that no other fault holds in the same state: those are healed now, the others with the last
    /// fault that holds them.
    fn let_go(&self, number: u32, kind: FaultType, hit: &[NodeId]) -> Vec<NodeId> {
        let mut holds = self.holds.lock();
        holds.retain(|(fault, ..)| *fault != number);
        let shared =
            |node: &&NodeId| holds.iter().any(|(_, other, at)| (*other, at) == (kind, *node));
        hit.iter().filter(|node| describe(kind).overlaps_itself || !shared(node)).copied().collect()
    }
}

/// Whether it hits the frames of one API, which only some of its nodes may get.
pub(crate) fn is_of_api(kind: FaultType) -> bool {
    kind.domain() == FaultDomain::Frames && describe(kind).overlaps_itself
}

/// A step of a fault of which nothing was observed.
fn step(shared: &Shared, fault: &PlannedFault, phase: FaultPhase, nodes: &[NodeId]) -> FaultNote {
    FaultNote {
        f: fault.f.as_str().to_owned(),
        fault: fault.fault.into(),
        phase,
        target: Some(fault.target.to_string()),
        nodes: Some(nodes.iter().map(|node| node.0).collect()),
        key: Some(shared.plan.topic.key(fault.partition)),
        witnessed: None,
        witness: None,
        held_by_another_fault: None,
    }
}

/// The step with what was observed of it: witnessed if there is a witness and every one of them saw it.
fn witnessed(step: FaultNote, outcome: &Outcomes) -> FaultNote {
    let mut nodes = Vec::new();
    let mut all = !outcome.is_empty();
    let mut why = Vec::new();
    for (node, done) in outcome {
        let (witnessed, reason, seen) = match done {
            Ok(witness) => (witness.witnessed, witness.why.clone(), json!(witness)),
            Err(error) => {
                let reason = error.to_string();
                let seen = json!({"node": node, "witnessed": false, "why": reason});
                (false, reason, seen)
            }
        };
        all &= witnessed;
        why.push(format!("node {node}: {reason}"));
        nodes.push(seen);
    }
    let witness = Witness { why: Some(why.join("; ")), nodes: Some(nodes) };
    FaultNote { witnessed: Some(all), witness: Some(witness), ..step }
}
