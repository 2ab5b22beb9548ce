//! The phases of a run on a cluster, from its formation to the final reads.

use crate::console::{Console, Phase, showing};
use crate::execute::{Interruption, Means};
use crate::in_force::InForce;
use crate::live_verdict::First;
use crate::plan::{RunPlan, Scenario};
use crate::{attached, failover, forming};
use perjury_cluster::{Cluster, TopicError};
use perjury_history::note::{Observation, RunNote, RunPhase};
use perjury_worker::driver::ClientDriver;
use perjury_worker::observe::{self, CurrentFault};
use perjury_worker::recorder::{Draft, Recorder};
use perjury_worker::session::Shared;
use perjury_worker::workloads::FinalPhase;
use perjury_worker::{nemesis, recovery, workloads};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How long a run that was asked to end reads back what was acknowledged.
const LAST_READS: Duration = Duration::from_secs(45);

/// What all phases of a run work with.
pub(crate) struct Run<'a> {
    pub(crate) plan: &'a RunPlan,
    pub(crate) cluster: &'a Arc<Cluster>,
    pub(crate) recorder: &'a Arc<Recorder>,
    pub(crate) clients: Option<Arc<ClientDriver>>,
    pub(crate) first: &'a First,
    pub(crate) means: Means<'a>,
}

/// Forms the cluster and runs all phases.
pub(crate) async fn record(run: Run<'_>) -> Result<(), Interruption> {
    let Run { cluster, recorder, .. } = run;
    let current = Arc::new(CurrentFault::default());
    let mut events = cluster.events();
    let observing = {
        let (recorder, current) = (recorder.clone(), current.clone());
        tokio::spawn(async move { observe::record(&recorder, &current, &mut events).await })
    };
    let phases = phases(&run, &current);
    let outcome = tokio::select! {
        outcome = phases => outcome,
        () = flushing(recorder) => Ok(()),
        () = awake(recorder) => Ok(()),
    };
    // Bounded: what the observer has not recorded within a second is not part of this history.
    tokio::time::sleep(Duration::from_millis(200)).await;
    observing.abort();
    // The failure of a driver says more than that of the call which met it.
    let health = run.clients.map_or(Ok(()), |driver| driver.health_at_the_end());
    health.map_err(|error| Interruption::Session(error.into())).and(outcome)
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

async fn form(
    plan: &RunPlan,
    cluster: &Arc<Cluster>,
    means: Means<'_>,
) -> Result<(), Interruption> {
    let Means { stop, console, .. } = means;
    let driver = cluster.driver();
    console.progress(&Phase::named(&match &plan.cluster.bootstrap {
        Some(addresses) => format!("attaching to {addresses}"),
        None if plan.cluster.is_found() => format!("attaching to {}", driver.bootstrap_servers()),
        None => format!("starting {}", driver.name()),
    }));
    let limit = Duration::from_millis(plan.cluster.formation_limit_ms);
    let formation = tokio::select! {
        formed = forming::form(cluster, limit, console) => formed.map_err(Interruption::Formation)?,
        () = stop.early.cancelled() => return Err(Interruption::Interrupted),
    };
    console.print(&format!(
        "formed  in {} ms: {}",
        formation.formation_ms,
        cluster.driver().bootstrap_servers()
    ));
    Ok(())
}

async fn phases(run: &Run<'_>, current: &Arc<CurrentFault>) -> Result<(), Interruption> {
    let Run { plan, cluster, recorder, means, .. } = *run;
    let Means { stop, console, .. } = means;
    // A watch has to hear of a broker that is away from the start.
    let events = means.watcher.map(|watcher| (watcher, cluster.events()));
    if plan.lasting_topic().is_some() {
        cluster.join().await.map_err(Interruption::Formation)?;
    } else {
        form(plan, cluster, means).await?;
    }
    recorder.record(Draft::note(Observation::Configuration(cluster.driver().describe())))?;
    if plan.lasting_topic().is_none() {
        create_topics(plan, cluster, console).await?;
    }
    let shared = Arc::new(Shared {
        driver: run.clients.clone(),
        ..shared(plan, cluster, recorder, console)
    });
    let mut in_force = InForce::new(&shared);
    in_force.record(console).await?;
    // A watch asks that whenever it reads back.
    in_force.follows_retention = events.is_none();
    let working = async {
        match events {
            Some((watcher, events)) => {
                Ok((watcher.work(plan, (cluster, events), &shared, means).await?, false))
            }
            None => work(run, &shared, current).await,
        }
    };
    let outcome = tokio::select! {
        outcome = working => outcome,
        Err(error) = in_force.follow() => Err(error.into()),
    };
    shared.survivors.clear();
    let (ended, is_cut) = outcome?;
    in_force.record(console).await?;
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
    for (name, value) in attached::patience(plan) {
        worker.client.properties.expose_mut().entry(name.into()).or_insert_with(|| value.into());
    }
    let proxy = cluster.driver().proxy_servers();
    if let Some(links) = &proxy {
        console.print(&format!("proxy   {links}"));
        security.tls = None;
        let protocol = if security.login.is_some() { "SASL_PLAINTEXT" } else { "PLAINTEXT" };
        worker.client.properties.expose_mut().insert("security.protocol".into(), protocol.into());
    }
    let bootstrap = proxy.unwrap_or_else(|| cluster.driver().bootstrap_servers());
    Shared { security, ..Shared::new(worker, bootstrap, recorder.clone(), Arc::default()) }
}

/// The main phase, the recovery and the final reads. Returns how those ended, and whether somebody cut the main phase short.
async fn work(
    run: &Run<'_>,
    shared: &Arc<Shared>,
    current: &Arc<CurrentFault>,
) -> Result<(FinalPhase, bool), Interruption> {
    let Run { plan, cluster, first, means, .. } = *run;
    let Means { stop, console, .. } = means;
    shared.recorder.record(Draft::note(RunPhase::Main))?;
    let early = stop.early.child_token();
    let in_sync = recovery::partitions(&shared.plan, cluster, true);
    let main = async {
        match plan.scenario {
            None => main_phase(cluster, shared, current, &early, console).await,
            Some(Scenario::RaftFailover) => {
                let steps = failover::run(cluster, shared, current, &early, console);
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
    shared.recorder.record(Draft::note(RunPhase::Recovery))?;
    let recovering = recovery::run(shared, cluster, &in_sync, &early);
    showing(recovering, console, || Phase::of_clients("recovering", shared))
        .await
        .map_err(Interruption::Session)?;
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
    cluster: &Arc<Cluster>,
    shared: &Arc<Shared>,
    current: &Arc<CurrentFault>,
    stop: &CancellationToken,
    console: &dyn Console,
) -> Result<(), Interruption> {
    let halt = stop.child_token();
    let main = workloads::main_phase(shared.clone(), halt.clone());
    let faults = async {
        tokio::select! {
            () = shared.time.begun() => {}
            () = halt.cancelled() => return Ok(()),
        }
        let threads_answered = Some(shared.recorder.answered());
        let note = RunNote::Phase { phase: RunPhase::UnderWay, threads_answered };
        shared.recorder.record(Draft::note(note))?;
        nemesis::run(cluster, shared, current, &halt).await
    };
    let both = async {
        let (main, faults) = tokio::join!(
            async {
                let outcome = main.await;
                // The schedule ends inside the main phase; if clients ended early, so do faults.
                halt.cancel();
                outcome
            },
            faults
        );
        main.map_err(Interruption::Session).and(faults.map_err(Interruption::Recorder))
    };
    let length = Duration::from_millis(shared.plan.time_limit_ms);
    let phase = || Phase {
        clock: Some((shared.time.elapsed(), length)),
        ..Phase::of_clients("testing", shared)
    };
    showing(both, console, phase).await
}

/// Creates the workload's topics.
async fn create_topics(
    plan: &RunPlan,
    cluster: &Cluster,
    console: &dyn Console,
) -> Result<(), TopicError> {
    const LIMIT: Duration = Duration::from_secs(30);
    for topic in plan.worker.workload.topics(&plan.worker) {
        let request = topic.request();
        let created = cluster.create_topic(&request, LIMIT).await;
        if let Err(TopicError::Create { source, .. }) = &created
            && let Some(plainer) = attached::plainer(&request, &plan.worker.topic, source)
        {
            console.print(&format!(
                "note    compaction keeps the cluster's pace, and may not happen in time: {source}"
            ));
            cluster.create_topic(&plainer, LIMIT).await?;
        } else {
            created?;
        }
    }
    Ok(())
}
