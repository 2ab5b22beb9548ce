//! Executes one plan.

use crate::application;
use crate::attached;
use crate::clusters::Clusters;
use crate::command_line::command_line;
use crate::console::{Console, Phase};
use crate::hidden_bugs::hidden_bugs;
use crate::judge::{CheckConfig, with_reason};
use crate::judge_run::{JudgeError, judge_run, memory_limit};
use crate::live_verdict::{self, First};
use crate::phases;
use crate::phases::Run;
use crate::plan::RunPlan;
use crate::preflight::prepare;
use crate::stop::Stop;
use crate::topics;
use crate::watch::Watcher;
use chrono::{SecondsFormat, Utc};
use perjury_checker::{Report, Verdict};
use perjury_cluster::ClusterOptions;
use perjury_cluster::{Cluster, Driver, FormationError, GuardCommand, RunContext, TopicError};
use perjury_history::claims::CLAIMS;
use perjury_history::note::RunNote;
use perjury_history::{Claim, Header};
use perjury_store::{RunDir, RunId, Store, StoreError};
use perjury_worker::driver::ClientDriver;
use perjury_worker::recorder::{Draft, Recorder, RecorderError, SEGMENT_BYTES};
use perjury_worker::session::SessionError;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

/// Why a run produced no report.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The plan is invalid.
    #[error("{0}")]
    Plan(String),
    /// Something that the run needs is missing.
    #[error("{0}")]
    Preflight(String),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The recorder failed before anything could be recorded.
    #[error(transparent)]
    Recorder(#[from] RecorderError),
    /// The recorded history could not be judged.
    #[error(transparent)]
    Judge(#[from] JudgeError),
    /// A task of the run panicked.
    #[error("a part of the run panicked: {0}")]
    Panic(#[from] tokio::task::JoinError),
}

/// A run that has its report.
#[derive(Debug)]
pub struct Finished {
    /// The run's directory.
    pub dir: RunDir,
    /// The report, as `report.json` holds it.
    pub report: Report,
    /// Why the report could not be saved, for example on a full disk.
    pub unsaved: Option<StoreError>,
    /// How long each part took, in milliseconds.
    pub timings: Value,
}

/// Why the recording ended before its plan did.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Interruption {
    #[error("{0}")]
    Formation(Box<FormationError>),
    #[error(transparent)]
    Topic(#[from] TopicError),
    #[error(transparent)]
    Session(#[from] SessionError),
    #[error(transparent)]
    Recorder(#[from] RecorderError),
    #[error("it was interrupted")]
    Interrupted,
}

impl Interruption {
    fn code(&self) -> &'static str {
        match self {
            Interruption::Formation(_) => "cluster-did-not-form",
            Interruption::Topic(_) => "topic-not-created",
            Interruption::Session(SessionError::Recorder(_)) | Interruption::Recorder(_) => {
                "recorder-error"
            }
            Interruption::Session(_) => "client-error",
            Interruption::Interrupted => "interrupted",
        }
    }
}

/// Runs a plan: forms the cluster, records, shuts down, checks and stores.
///
/// `this` is the running `perjury`, which is also the testbed's node and the guard. When `stop` asks for it the run
/// ends early, and what was recorded is checked. `into` is a directory that was created for this run and holds its
/// plan; without it a new one is created.
///
/// # Errors
/// Only when there is nothing to report: a bad plan, a store that cannot be written, a history that cannot be read. A
/// cluster that does not form and a run that is cut short end in a report with the verdict *unknown*.
///
/// It is boxed so that clients, faults and clusters are compiled here, and not again in the program that runs a plan.
pub fn run<'a>(
    plan: &'a RunPlan,
    store: &'a Store,
    into: Option<&'a RunId>,
    this: &'a Path,
    check_config: &'a CheckConfig,
    stop: &'a Stop,
    console: &'a dyn Console,
) -> Pin<Box<dyn Future<Output = Result<Finished, RunError>> + 'a>> {
    Box::pin(execute(plan, store, into, Means { this, check_config, stop, console, watcher: None }))
}

/// What a run is executed with.
#[derive(Clone, Copy)]
pub(crate) struct Means<'a> {
    pub(crate) this: &'a Path,
    pub(crate) check_config: &'a CheckConfig,
    pub(crate) stop: &'a Stop,
    pub(crate) console: &'a dyn Console,
    pub(crate) watcher: Option<&'a Watcher>,
}

pub(crate) async fn execute(
    plan: &RunPlan,
    store: &Store,
    into: Option<&RunId>,
    means: Means<'_>,
) -> Result<Finished, RunError> {
    let Means { this, check_config, stop, console, .. } = means;
    plan.validate().and_then(|()| plan.validate_triggers()).map_err(RunError::Plan)?;
    if plan.watch.is_some() && means.watcher.is_none() {
        return Err(RunError::Plan("this is the plan of a watch, which injects nothing that could be repeated: start `perjury watch` again".into()));
    }
    // Read together: the header's wall-clock start is the moment at which the history's time is zero.
    let (origin, started) = (Instant::now(), Utc::now());
    let mut plan = plan.clone();
    plan.name_topic(&format!("-{:x}", started.timestamp_millis()));
    let dir = match into {
        Some(id) => store.claim(id, started)?,
        None => store.create_run(&plan.name, started)?,
    };
    let _obeying = stop.on_request(dir.clone());
    dir.write_plan(&plan.masked())?;
    console.print(&format!("run     {}", dir.path().display()));
    if plan.watch.is_none() {
        console.print(&format!("seed    {}", plan.worker.seed));
    }
    let Some(app) = &plan.application else {
        return test_cluster(plan, (dir, origin, started), means).await;
    };
    let recorded = application::record((&plan, app), (&dir, origin, started), this, stop, console);
    if let Err(error) = recorded.await {
        dir.mark_interrupted(Utc::now(), &error.to_string())?;
        return Err(error);
    }
    let cut = stop.early.is_cancelled().then_some(Interruption::Interrupted);
    finish(&plan, dir, cut, check_config, origin.elapsed().as_millis(), console).await
}

async fn test_cluster(
    mut plan: RunPlan,
    (dir, origin, started): (RunDir, Instant, chrono::DateTime<Utc>),
    means: Means<'_>,
) -> Result<Finished, RunError> {
    let Means { this, check_config, stop, console, .. } = means;
    for note in crate::preflight::warnings(&plan) {
        console.print(&format!("note    {note}"));
    }
    let context = RunContext::new(dir.path().into(), origin)
        .with_guard(GuardCommand { program: this.into(), args: vec!["guard".into()] })
        .with_placement(plan.cluster.placement);
    let prepared = tokio::select! {
        biased;
        prepared = with_clients(&mut plan, this, context, console) => prepared,
        () = stop.early.cancelled() => Err(RunError::Preflight("it was interrupted before the cluster was found".into())),
    };
    let ((driver, options), clients) = match prepared {
        Ok(prepared) => prepared,
        Err(error) => {
            dir.mark_interrupted(Utc::now(), &error.to_string().replace('\n', "; "))?;
            return Err(error);
        }
    };
    let plan = &plan;
    if plan.cluster.outlives_runs() || plan.cluster.is_found() {
        driver.events().keep_to_topics(&plan.worker.topic.topic);
    }
    topics::note(plan, &dir)?;
    let header = header(&plan.masked(), started, driver.as_ref(), clients.as_deref());
    let recorder = Recorder::create(&dir.history_path(), &header, origin)?;
    let recorder = recorder.with_threads(plan.worker.concurrency);
    let recorder = Arc::new(recorder.with_segments(segment_bytes()));
    let probe = Arc::clone(&options.probe);
    let cluster = Arc::new(Cluster::new(driver, options));
    let first = First { ends_the_run: plan.fail_fast, ..First::default() };
    let history = dir.history_path();
    let cut = tokio::select! {
        outcome = phases::record(Run { plan, cluster: &cluster, recorder: &recorder, clients, first: &first, means }) => outcome.err(),
        () = live_verdict::follow(&history, &recorder, &first, console), if plan.watch.is_none() => None,
    };
    console.progress(&Phase::named("ending the run"));
    if plan.survey
        && let Err(error) = crate::survey::take(plan, &cluster, &dir).await
    {
        tracing::warn!(%error, "cannot note what the cluster supports");
    }
    let bootstrap = cluster.driver().bootstrap_servers();
    cluster.shutdown().await;
    if let Some(cut) = &cut {
        note_cut(&recorder, cut, console);
    }
    let cut = cut.or(recorder.sync().err().map(Interruption::Recorder));
    let recorded_ms = origin.elapsed().as_millis();
    let packing = recorder.clone();
    tokio::task::spawn_blocking(move || packing.finish()).await?;
    let finished = finish(plan, dir, cut, check_config, recorded_ms, console).await?;
    topics::clear(
        plan,
        &finished.dir,
        (&bootstrap, probe.as_ref()),
        finished.report.verdict,
        console,
    )
    .await;
    Ok(finished)
}

/// The cluster's driver, and that of the clients if they have one.
async fn with_clients(
    plan: &mut RunPlan,
    this: &Path,
    context: RunContext,
    console: &dyn Console,
) -> Result<((Arc<dyn Driver>, ClusterOptions), Option<Arc<ClientDriver>>), RunError> {
    let clients = ClientDriver::of(&plan.worker, &|text| console.print(text))
        .await
        .map_err(|error| RunError::Preflight(error.to_string()))?;
    Ok((prepare(plan, this, context, console).await?, clients))
}

async fn finish(
    plan: &RunPlan,
    dir: RunDir,
    cut: Option<Interruption>,
    check_config: &CheckConfig,
    recorded_ms: u128,
    console: &dyn Console,
) -> Result<Finished, RunError> {
    let limit = memory_limit(&dir);
    if let Some(limit) = limit {
        console.print(&format!("the check may use {limit} of memory, and keeps the rest on disk"));
    }
    console.progress(&Phase::named("checking the history"));
    let checking = Instant::now();
    let (place, judge) = (dir.clone(), check_config.clone());
    let judged = tokio::task::spawn_blocking(move || judge_run(&place, &judge, limit));
    let mut report = judged.await??;
    if let Some(cut) = &cut {
        report = with_reason(report, cut.code(), &cut.to_string());
    }
    if plan.application.is_none() {
        if report.verdict != Verdict::Invalid {
            report.notes.splice(..0, hidden_bugs(plan));
        }
        report.notes.extend(attached::risks(&plan.worker.topic, &report.contract.config));
        let calibration = check_config.calibration.as_ref();
        report.calibration = calibration.and_then(|said| said(&plan.worker, &report.coverage));
    }
    let saved = dir.write_report(&report).and_then(|()| match cut {
        None => dir.mark_complete(Utc::now()),
        Some(cut) => dir.mark_interrupted(Utc::now(), &cut.to_string()),
    });
    let timings = json!({
        "recorded_ms": recorded_ms,
        "planned_ms": plan.worker.time_limit_ms,
        "check_ms": checking.elapsed().as_millis(),
    });
    Ok(Finished { dir, report, unsaved: saved.err(), timings })
}

/// From how many bytes on the history continues in a new file. Tests want small ones.
fn segment_bytes() -> u64 {
    let wanted = std::env::var("PERJURY_SEGMENT_BYTES").ok();
    wanted.and_then(|bytes| bytes.parse().ok()).unwrap_or(SEGMENT_BYTES)
}

fn header(
    plan: &RunPlan,
    started: chrono::DateTime<Utc>,
    driver: &dyn Driver,
    clients: Option<&ClientDriver>,
) -> Header {
    let mut cluster = driver.describe();
    // The nodes' addresses are not chosen yet; they follow in the history once the cluster is up.
    if let Some(cluster) = cluster.as_object_mut() {
        cluster.remove("nodes");
        cluster.insert("size".into(), json!(driver.nodes().len()));
    }
    let mut written = json!(plan);
    if plan.watch.is_none()
        && let Ok(clusters) = Clusters::of_this_machine()
    {
        written["command"] = json!(command_line(plan, &clusters));
    }
    let config = plan.configuration();
    let least = plan.worker.workload.describe().coverage_min.iter().copied();
    // Clients that commit automatically invoke no commits.
    let asked = |(what, _): &(&str, u64)| *what != "ok commit" || config.auto_commit != Some(true);
    let least: BTreeMap<&str, u64> = least.filter(asked).collect();
    if !least.is_empty() {
        written["coverage_min"] = json!(least);
    }
    let (_, librdkafka) = perjury_worker::librdkafka_version();
    let versions = [
        ("perjury", json!(env!("CARGO_PKG_VERSION"))),
        ("librdkafka", json!(librdkafka)),
        (driver.name(), json!(driver.version())),
    ];
    let library = clients.map(ClientDriver::library).map(|(name, version)| (name, json!(version)));
    if let Some((name, version)) = clients.map(ClientDriver::library) {
        written["client_library"] = json!(format!("{name} {version}"));
    }
    let mut header = Header {
        name: Some(plan.name.clone()),
        started: Some(started.to_rfc3339_opts(SecondsFormat::Millis, true)),
        seed: Some(plan.worker.seed),
        workload: Some(plan.worker.workload.as_str().into()),
        nemesis: plan.worker.nemesis.iter().map(|n| n.as_str().into()).collect(),
        config,
        check_options: plan.check_options.clone(),
        plan: written,
        cluster,
        versions: library
            .into_iter()
            .chain(versions)
            .map(|(name, version)| (name.to_owned(), version))
            .collect(),
        ..Header::default()
    }
    .claiming(plan.claims());
    if plan.lasting_topic().is_some() {
        // Two watches may share it by mistake.
        header.other[CLAIMS][Claim::AllProducers.as_str()] = false.into();
    }
    header
}

fn note_cut(recorder: &Recorder, cut: &Interruption, console: &dyn Console) {
    let why = Some(cut.to_string());
    let note = match cut {
        Interruption::Recorder(_) | Interruption::Session(SessionError::Recorder(_)) => {
            RunNote::RecorderError { message: why }
        }
        _ => RunNote::Interrupted { reason: why },
    };
    console.print(&format!("cut short: {cut}"));
    if let Interruption::Formation(error) = cut {
        for line in &error.log_tail {
            console.print(&format!("    {line}"));
        }
    }
    // If the recorder itself is the trouble this fails too; the report then carries the reason.
    if let Err(error) = recorder.record(Draft::note(note)) {
        tracing::warn!(%error, "cannot record why the history ends here");
    }
}
