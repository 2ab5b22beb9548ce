//! The phases of the runs on a cluster, from the start of their clients to the final reads.

use crate::console::{Console, Phase, showing};
use crate::execute::{Interruption, Means};
use crate::in_force::InForce;
use crate::live_verdict::{self, First};
use crate::living::Living;
use crate::plan::{RunPlan, Scenario};
use crate::round::InRound;
use crate::watch::Watcher;
use crate::{attached, failover, round};
use futures::future::join_all;
use perjury_cluster::proxy::ClientId;
use perjury_cluster::{Cluster, ClusterNote};
use perjury_history::note::{Observation, RunNote, RunPhase};
use perjury_history::witness::Testimony;
use perjury_store::RunDir;
use perjury_worker::driver::ClientDriver;
use perjury_worker::nemesis::Sequence;
use perjury_worker::observe::{self, CurrentFault};
use perjury_worker::pacing::StartLine;
use perjury_worker::recorder::{Draft, Recorder, RecorderError};
use perjury_worker::session::{SessionError, Shared};
use perjury_worker::witness::{self, Witness};
use perjury_worker::workloads::FinalPhase;
use perjury_worker::{nemesis, recovery, tiers, workloads};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::Receiver;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// How long a run that was asked to end reads back what was acknowledged.
const LAST_READS: Duration = Duration::from_secs(45);

/// What is recorded of one run.
pub(crate) struct Run<'a> {
    pub(crate) plan: &'a RunPlan,
    pub(crate) dir: &'a RunDir,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) clients: Option<Arc<ClientDriver>>,
    pub(crate) first: First,
}

/// What the runs that go on side by side share.
struct Common<'a> {
    cluster: &'a Arc<Cluster>,
    living: &'a Living,
    means: Means<'a>,
    current: Arc<CurrentFault>,
    /// Ends all clients and faults, on request or after the first violation.
    early: CancellationToken,
    /// Cancelled when the first main phase is over, and when the faults of brokers are healed after that.
    is_over: CancellationToken,
    is_healed: CancellationToken,
    /// Held by the run that moves the transaction coordinators.
    coordinators: tokio::sync::Mutex<()>,
}

/// What a cluster has shown since a run began.
pub(crate) struct Events {
    /// Of a cluster that was there before: the leaders of its internal topics.
    missed: Vec<Observation>,
    for_history: Receiver<ClusterNote>,
    /// A watch has to hear of a broker that is away from the start.
    for_watch: Option<Receiver<ClusterNote>>,
}

impl Events {
    pub(crate) fn of(cluster: &Cluster, is_formed: bool, means: Means<'_>) -> Events {
        Events {
            for_history: cluster.events(),
            for_watch: means.watcher.map(|_| cluster.events()),
            missed: if is_formed { cluster.coordinators_so_far() } else { Vec::new() },
        }
    }
}

/// What precedes the history of a run.
pub(crate) struct Start {
    /// What it has to do without, or why it cannot begin.
    pub(crate) fitted: Result<Vec<String>, Interruption>,
    pub(crate) events: Events,
}

/// Runs all phases. Returns why each run ended early, if it did.
pub(crate) async fn record(
    living: &Living,
    runs: &[Run<'_>],
    starts: Vec<Start>,
    means: Means<'_>,
) -> Vec<Option<Interruption>> {
    let _crash_notes = crate::crash::note_in(&Vec::from_iter(runs.iter().map(|run| run.dir)))
        .inspect_err(|error| tracing::warn!(%error, "a crash of librdkafka would not be reported"));
    let common = Common {
        cluster: &living.cluster,
        living,
        means,
        current: Arc::default(),
        early: means.stop.early.child_token(),
        is_over: CancellationToken::new(),
        is_healed: CancellationToken::new(),
        coordinators: tokio::sync::Mutex::default(),
    };
    let (mut observers, mut fitted, mut for_watch) = (Vec::new(), Vec::new(), None);
    for (run, mut start) in runs.iter().zip(starts) {
        for_watch = start.events.for_watch.take();
        observers.push(observer(run, &common, start.events));
        fitted.push(start.fitted);
    }
    let attending = join_all(runs.iter().map(|run| async {
        let (recorder, history) = (&run.recorder, run.dir.history_path());
        let following = async {
            if run.plan.watch.is_none() {
                live_verdict::follow(&history, recorder, &run.first, means.console).await;
            }
        };
        tokio::join!(flushing(recorder), awake(recorder), following)
    }));
    let outcomes = tokio::select! {
        outcomes = side_by_side(runs, fitted, for_watch, &common) => outcomes,
        _ = attending => Vec::new(),
    };
    // Bounded: what the observer has not recorded within a second is not part of this history.
    tokio::time::sleep(Duration::from_millis(200)).await;
    drop(observers);
    let cut = |(run, outcome): (&Run<'_>, Result<(), Interruption>)| {
        // The failure of a driver says more than that of the call which met it.
        let health = run.clients.as_ref().map_or(Ok(()), |driver| driver.health_at_the_end());
        health.map_err(|error| Interruption::Session(error.into())).and(outcome).err()
    };
    runs.iter().zip(outcomes).map(cut).collect()
}

/// Records what is seen of the cluster, until it is dropped.
fn observer(
    run: &Run<'_>,
    common: &Common<'_>,
    Events { missed, for_history: mut events, .. }: Events,
) -> AbortOnDropHandle<Result<(), RecorderError>> {
    let (recorder, current) = (run.recorder.clone(), common.current.clone());
    let prefix =
        run.plan.round.as_ref().map(|_| run.plan.worker.topic.topic.clone()).unwrap_or_default();
    // What has happened so far precedes the run's own rows. A failed recorder also fails its next caller.
    let _ = missed.into_iter().try_for_each(|seen| recorder.record(Draft::note(seen)).map(drop));
    while let Ok(note) = events.try_recv() {
        let _ = observe::record_one(&recorder, &prefix, &current, note);
    }
    AbortOnDropHandle::new(tokio::spawn(async move {
        observe::record(&recorder, &prefix, &current, &mut events).await
    }))
}

/// Injects and heals the faults that the runs of a round share.
async fn break_brokers(
    runs: &[(&InRound, &Shared)],
    common: &Common<'_>,
) -> Result<(), RecorderError> {
    let Common { cluster, current, early, is_over, is_healed, .. } = common;
    let _healed = is_healed.drop_guard_ref();
    let of_brokers = round::of_brokers(runs);
    is_over.run_until_cancelled(join_all(of_brokers.hit.iter().map(|one| one.time.begun()))).await;
    nemesis::follow(cluster, &of_brokers, current, is_over).await?;
    let Some((fault, asker)) = round::closing_move(runs) else { return Ok(()) };
    is_over.cancelled().await;
    let closing = Sequence { faults: vec![(&fault, asker)], hit: of_brokers.hit };
    nemesis::follow(cluster, &closing, current, early).await
}

async fn side_by_side(
    runs: &[Run<'_>],
    fitted: Vec<Result<Vec<String>, Interruption>>,
    for_watch: Option<Receiver<ClusterNote>>,
    common: &Common<'_>,
) -> Vec<Result<(), Interruption>> {
    let Common { living, means, .. } = *common;
    let mut events = means.watcher.zip(for_watch);
    for run in runs.iter().filter(|run| run.dir.id() != living.host.id()) {
        if let Err(error) = living.share_files(run.dir) {
            tracing::warn!(%error, run = %run.dir.id(), "the run will lack the logs of its brokers");
        }
    }
    let start_line = Arc::new(StartLine::of(fitted.iter().filter(|one| one.is_ok()).count()));
    let ready = runs
        .iter()
        .zip(fitted)
        .map(async |(run, notes)| set_up(run, notes?, common, start_line.clone()).await);
    let ready = join_all(ready).await;
    let all = Vec::from_iter(ready.iter().map(|one| one.as_ref().ok().cloned()));
    let in_round = runs
        .iter()
        .zip(&all)
        .filter_map(|(run, shared)| run.plan.round.as_ref().zip(shared.as_deref()));
    let in_round = Vec::from_iter(in_round);
    let breaking = break_brokers(&in_round, common);
    let each = runs.iter().zip(ready).map(|(run, ready)| {
        let events = events.take();
        async move { phases(run, common, ready?, events).await }
    });
    let (mut outcomes, broken) = tokio::join!(join_all(each), breaking);
    if let (Some(first), Err(error)) = (outcomes.first_mut(), broken) {
        *first = Err(error.into());
    }
    outcomes
}

/// Detects stalls of this program, during which nothing observed the cluster. Never returns.
async fn awake(recorder: &Recorder) {
    const STEP: Duration = Duration::from_millis(250);
    /// A busy machine is late by less.
    const STALL: Duration = Duration::from_secs(1);
    loop {
        let slept = Instant::now();
        tokio::time::sleep(STEP).await;
        let late = slept.elapsed().saturating_sub(STEP);
        if late >= STALL {
            let ms = u64::try_from(late.as_millis()).unwrap_or(u64::MAX);
            if let Err(error) = recorder.record(Draft::note(RunNote::Stalled { ms })) {
                tracing::warn!(%error, "cannot record a gap of {ms} ms in the history");
            }
        }
    }
}

/// Flushes the history to the disk every second, for ever.
async fn flushing(recorder: &Arc<Recorder>) {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let recorder = recorder.clone();
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || recorder.sync()).await {
            tracing::warn!(%error, "cannot flush the history");
        }
    }
}

/// Creates what the clients of a run share.
async fn set_up(
    Run { plan, recorder, clients, .. }: &Run<'_>,
    notes: Vec<String>,
    common: &Common<'_>,
    start_line: Arc<StartLine>,
) -> Result<Arc<Shared>, Interruption> {
    let (cluster, console) = (common.cluster, common.means.console);
    recorder.record(Draft::note(Observation::Configuration(cluster.driver().describe())))?;
    for note in notes {
        console.print(&format!("note    {note}"));
        witness::record(recorder, &Testimony::Adapted { note })?;
    }
    if let Some(epoch) = plan.worker.options.producer_epoch {
        let ids = plan.worker.workload.transactional_ids(&plan.worker);
        let _alone = common.coordinators.lock().await;
        cluster.raise_producer_epochs(&ids, epoch).await.map_err(SessionError::ProducerEpoch)?;
        console.print(&format!("epochs  the transactional ids begin at {epoch}"));
    }
    let shared = shared(plan, cluster, recorder, console);
    // The witness numbers the clients' ids, and quotas may depend on one that the user has set.
    let is_witnessed = plan.cluster.placement.proxy
        && plan.watch.is_none()
        && !plan.worker.client.properties.expose().contains_key("client.id");
    Ok(Arc::new(Shared {
        witness: is_witnessed.then(|| {
            Arc::new(Witness::new(
                common.living.wire.clone(),
                shared.client_id,
                recorder.clone(),
                common.living.start.at.into(),
            ))
        }),
        driver: clients.clone(),
        time: shared.time.together(start_line),
        ..shared
    }))
}

/// All that follows the creation of a run's topics.
async fn phases(
    run: &Run<'_>,
    common: &Common<'_>,
    shared: Arc<Shared>,
    events: Option<(&Watcher, Receiver<ClusterNote>)>,
) -> Result<(), Interruption> {
    let (Run { plan, recorder, .. }, Common { cluster, means, .. }) = (run, common);
    let (means, Means { stop, console, .. }) = (*means, *means);
    // The faults of brokers do not wait for a run that has failed.
    let _over = common.is_over.drop_guard_ref();
    if plan.scenario == Some(Scenario::FirstContact) {
        return Ok(recorder.record(Draft::note(RunPhase::Done)).map(drop)?);
    }
    let watched =
        events.as_ref().map(|(watcher, _)| watcher.settings(&shared, console)).transpose()?;
    let mut in_force = InForce::new(&shared, watched);
    in_force.record(console).await?;
    let working = async {
        match events {
            Some((watcher, events)) => {
                Ok((watcher.work(plan, (cluster, events), &shared, means).await?, false))
            }
            None => work(run, common, &shared).await,
        }
    };
    let outcome = tokio::select! {
        outcome = working => outcome,
        Err(error) = in_force.follow() => Err(error.into()),
    };
    shared.survivors.clear();
    shared.witness.iter().try_for_each(|witness| witness.testify())?;
    if let Some(driver) = &shared.driver {
        driver.testify(recorder, shared.witness.as_deref())?;
        if let ignored @ [_, ..] = &driver.ignored(&plan.worker)[..] {
            console.print(&format!(
                "note    {} has ignored: {}",
                driver.offer(),
                ignored.join(", ")
            ));
        }
    }
    let (ended, is_cut) = outcome?;
    in_force.record(console).await?;
    in_force.report_changes()?;
    observe::stored_epochs(&shared, cluster.driver().as_ref()).await?;
    recorder.record(Draft::note(RunPhase::Done))?;
    if let Some(reason) = ended.reason {
        console.print(&format!("the final reads did not complete: {reason}"));
    }
    if is_cut || stop.now.is_cancelled() { Err(Interruption::Interrupted) } else { Ok(()) }
}

/// What the clients share. Behind a proxy that speaks TLS for them, they keep only their login.
fn shared(
    plan: &RunPlan,
    cluster: &Cluster,
    recorder: &Arc<Recorder>,
    console: &dyn Console,
) -> Shared {
    let (mut worker, mut security) = (plan.worker.clone(), cluster.security());
    attached::add_patience(plan, &mut worker);
    let client_id = plan.round.as_ref().map(|_| {
        let name = worker.client.properties.expose_mut().entry("client.id".into());
        ClientId::of(name.or_insert_with(|| plan.worker.topic.topic.clone()).as_bytes())
    });
    let proxy = cluster.driver().proxy_servers();
    if let Some(links) = &proxy {
        console.print(&format!("proxy   {links}"));
        security.tls = None;
        let protocol = if security.login.is_some() { "SASL_PLAINTEXT" } else { "PLAINTEXT" };
        worker.client.properties.expose_mut().insert("security.protocol".into(), protocol.into());
    }
    let bootstrap = proxy.unwrap_or_else(|| plan.addresses(cluster.driver().as_ref()));
    Shared {
        security,
        client_id,
        ..Shared::new(worker, bootstrap, recorder.clone(), Arc::default())
    }
}

/// The main phase, the recovery and the final reads. Returns how those ended, and whether somebody cut the main phase short.
async fn work(
    Run { plan, first, .. }: &Run<'_>,
    common: &Common<'_>,
    shared: &Arc<Shared>,
) -> Result<(FinalPhase, bool), Interruption> {
    let Common { cluster, means: Means { stop, console, .. }, current, early, .. } = common;
    let console = *console;
    if shared.plan.workload.sends_raw_requests() {
        shared.recorder.record(Draft::note(RunPhase::Main))?;
        let is_shared = plan.cluster.capabilities().takes_addresses && !plan.cluster.own;
        let (fail_fast, kept) = (plan.fail_fast, &plan.kept_sequences[..]);
        let options = perjury_explorer::Options { fail_fast, is_shared, kept };
        let search = Box::pin(perjury_explorer::explore(cluster, shared, current, options, early));
        showing(search, console, || testing(shared)).await?;
        return Ok((FinalPhase { completed: true, reason: None }, stop.early.is_cancelled()));
    }
    let in_sync = recovery::in_sync_at_first(&shared.plan, cluster).await;
    shared.recorder.record(Draft::note(RunPhase::Main))?;
    let main = async {
        match plan.scenario {
            None | Some(Scenario::FirstContact) => main_phase(plan, common, shared).await,
            Some(Scenario::RaftFailover) => {
                let steps = failover::run(cluster, shared, current, early, console);
                showing(steps, console, || Phase::of_clients("testing", shared)).await
            }
        }
    };
    tokio::pin!(main);
    tokio::select! {
        outcome = &mut main => outcome?,
        () = first.ends() => {
            console.print("stopping clients and faults after the first violation");
            early.cancel();
            main.await?;
        }
    }
    common.is_over.cancel();
    common.is_healed.cancelled().await;
    shared.recorder.record(Draft::note(RunPhase::Recovery))?;
    let recovering = recovery::run(shared, cluster, &in_sync, early);
    showing(recovering, console, || Phase::of_clients("recovering", shared))
        .await
        .map_err(Interruption::Session)?;
    if shared.plan.topic.is_tiered() {
        let waiting = tiers::await_remote(shared, cluster, early);
        let phase = || Phase::of_clients("waiting for remote storage", shared);
        console.print(&match showing(waiting, console, phase).await? {
            Ok(0) => {
                "note    no record has left the brokers' own disks, so remote reads are not tested"
                    .to_owned()
            }
            Ok(count) => format!("tiered  {count} offsets are only in remote storage"),
            Err(why) => {
                format!("note    it is not known which records are only in remote storage: {why}")
            }
        });
    }
    let is_cut = stop.early.is_cancelled();
    let last = async {
        let movable = plan.cluster.may_move_leaders().then_some(cluster.as_ref());
        let reads = workloads::final_phase(shared.clone(), movable, stop.now.child_token());
        tokio::pin!(reads);
        let read = tokio::select! {
            read = &mut reads => read,
            // The user who requested the stop is waiting.
            () = tokio::time::sleep(LAST_READS), if is_cut => {
                stop.now.cancel();
                reads.await
            }
        };
        read.map_err(Interruption::Session)
    };
    let phase = || Phase::of_clients("reading back", shared);
    Ok((showing(last, console, phase).await?, is_cut))
}

/// Clients work, and once they have got going the nemesis follows its schedule.
async fn main_phase(
    plan: &RunPlan,
    common: &Common<'_>,
    shared: &Arc<Shared>,
) -> Result<(), Interruption> {
    let halt = common.early.child_token();
    let main = workloads::main_phase(shared.clone(), halt.clone());
    let faults = async {
        tokio::select! {
            () = shared.time.begun() => {}
            () = halt.cancelled() => return Ok(()),
        }
        let threads_answered = Some(shared.recorder.answered());
        let note = RunNote::Phase { phase: RunPhase::UnderWay, threads_answered };
        shared.recorder.record(Draft::note(note))?;
        // No election follows from a fault of one run's requests.
        let apart = CurrentFault::default();
        let current = if plan.round.is_some() { &apart } else { &common.current };
        nemesis::follow(common.cluster, &round::of_run(plan.round.as_ref(), shared), current, &halt)
            .await
    };
    let both = async {
        let (main, faults) = tokio::join!(
            async {
                let outcome = main.await;
                // The schedule ends inside the main phase; if clients ended early, so do faults.
                halt.cancel();
                common.is_over.cancel();
                outcome
            },
            faults
        );
        main.map_err(Interruption::Session).and(faults.map_err(Interruption::Recorder))
    };
    showing(both, common.means.console, || testing(shared)).await
}

fn testing(shared: &Shared) -> Phase<'_> {
    let length = Duration::from_millis(shared.plan.time_limit_ms);
    Phase { clock: Some((shared.time.elapsed(), length)), ..Phase::of_clients("testing", shared) }
}
