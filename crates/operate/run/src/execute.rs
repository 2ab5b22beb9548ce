//! Executes plans: one, or those of a round side by side.

use crate::application;
use crate::attached;
use crate::console::{Console, Phase};
use crate::header::header;
use crate::hidden_bugs::hidden_bugs;
use crate::judge::{CheckConfig, with_reason};
use crate::judge_run::{JudgeError, judge_run, memory_limit};
use crate::live_verdict::First;
use crate::living::{Living, Start};
use crate::phases;
use crate::phases::{Events, Run};
use crate::plan::RunPlan;
use crate::preflight::{admit, prepare};
use crate::preparation;
use crate::provenance;
use crate::stop::Stop;
use crate::topics;
use crate::trace::Sources;
use crate::watch::Watcher;
use chrono::Utc;
use futures::future::join_all;
use perjury_checker::{Report, Verdict};
use perjury_cluster::contact::ContactError;
use perjury_cluster::{Cluster, FaultType, FormationError, GuardCommand, RunContext, TopicError};
use perjury_history::note::RunNote;
use perjury_store::{RunDir, RunId, Store, StoreError};
use perjury_worker::driver::ClientDriver;
use perjury_worker::recorder::{Draft, Recorder, RecorderError, SEGMENT_BYTES};
use perjury_worker::session::SessionError;
use serde_json::{Value, json};
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// Why a run produced no report.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The plan is invalid.
    #[error("{0}")]
    Plan(String),
    /// Something that the run needs is missing.
    #[error("{0}")]
    Preflight(String),
    /// No broker of the cluster that is to be watched answers.
    #[error("{0}")]
    Unreachable(String),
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
    Formation(Arc<FormationError>),
    #[error("the first contact failed: {0}")]
    Contact(#[from] ContactError),
    #[error("{0}")]
    Unsupported(ContactError),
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
    /// The same for another run on a cluster that did not start.
    fn shared(&self) -> Interruption {
        match self {
            Interruption::Formation(error) => Interruption::Formation(error.clone()),
            Interruption::Contact(error) => Interruption::Contact(error.clone()),
            _ => Interruption::Interrupted,
        }
    }

    fn code(&self) -> &'static str {
        match self {
            Interruption::Formation(_) => "cluster-did-not-form",
            Interruption::Contact(_) => "first-contact-failed",
            Interruption::Unsupported(_) => "not-supported",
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

/// A run that has its directory.
pub(crate) struct Begun {
    plan: RunPlan,
    dir: RunDir,
    _obeying: AbortOnDropHandle<()>,
}

impl Begun {
    /// Notes why it has nothing to report.
    fn give_up(&self, error: RunError) -> RunError {
        let why = error.to_string().replace('\n', "; ");
        self.dir.mark_interrupted(Utc::now(), &why).err().map_or(error, RunError::Store)
    }
}

/// The end of a topic's name. The time would not do, since runs on one cluster may begin in the same millisecond.
fn unique_suffix() -> String {
    format!("-{:011x}", rand::random::<u64>() >> 20)
}

/// Validates a plan, and stores it in the directory of its run.
pub(crate) fn begin(
    plan: &RunPlan,
    store: &Store,
    into: Option<&RunId>,
    means: Means<'_>,
) -> Result<Begun, RunError> {
    plan.validate().and_then(|()| plan.validate_triggers()).map_err(RunError::Plan)?;
    if plan.watch.is_some() && means.watcher.is_none() {
        return Err(RunError::Plan("this is the plan of a watch, which injects nothing that could be repeated: start `perjury watch` again".into()));
    }
    let (mut plan, started) = (plan.clone(), Utc::now());
    plan.name_topic(&unique_suffix());
    plan.round.iter_mut().for_each(|round| round.data_in = None);
    let dir = match into {
        Some(id) => store.claim(id, started)?,
        None => store.create_run(&plan.name, started)?,
    };
    let _obeying = means.stop.on_request(dir.clone());
    dir.write_plan(&plan.masked())?;
    provenance::record(&mut plan, &dir)?;
    means.console.print(&format!("run     {}", dir.path().display()));
    if plan.watch.is_none() {
        means.console.print(&format!("seed    {}", plan.worker.seed));
    }
    Ok(Begun { plan, dir, _obeying })
}

pub(crate) async fn execute(
    plan: &RunPlan,
    store: &Store,
    into: Option<&RunId>,
    means: Means<'_>,
) -> Result<Finished, RunError> {
    let Means { this, check_config, stop, console, .. } = means;
    let start = Start::now();
    let begun = begin(plan, store, into, means)?;
    let Begun { plan, dir, .. } = &begun;
    let Some(app) = &plan.application else {
        let only = test_cluster(vec![begun], start, None, means).await?.pop();
        return only.unwrap_or_else(|| Err(RunError::Plan("there is nothing to run".into())));
    };
    let recorded =
        application::record((plan, app), (dir, start.origin, start.at), this, stop, console);
    if let Err(error) = recorded.await {
        dir.mark_interrupted(Utc::now(), &error.to_string())?;
        return Err(error);
    }
    let cut = stop.early.is_cancelled().then_some(Interruption::Interrupted);
    finish(plan, dir.clone(), None, cut, check_config, start.origin.elapsed().as_millis(), console)
        .await
}

/// Records and judges runs that go on side by side. They use the cluster in `kept` if there is one, and leave theirs there if it is
/// fit for more.
pub(crate) async fn test_cluster(
    mut all: Vec<Begun>,
    start: Start,
    mut kept: Option<&mut Option<Living>>,
    means: Means<'_>,
) -> Result<Vec<Result<Finished, RunError>>, RunError> {
    let Means { stop, console, .. } = means;
    let (began, earlier) = (Instant::now(), kept.as_mut().and_then(|kept| kept.take()));
    let is_formed = earlier.is_some();
    let prepared = tokio::select! {
        biased;
        prepared = prepare_all(&mut all, earlier, start, means) => prepared,
        () = stop.early.cancelled() => Err(RunError::Preflight("it was interrupted before the cluster was found".into())),
    };
    let (mut living, clients) =
        prepared.map_err(|error| all.iter().fold(error, |error, one| one.give_up(error)))?;
    // What the cluster shows while it starts waits here until the histories are open.
    let events = Vec::from_iter(all.iter().map(|_| Events::of(&living.cluster, is_formed, means)));
    all.iter().try_for_each(|Begun { plan, dir, .. }| topics::note(plan, dir))?;
    let plans = Vec::from_iter(all.iter().map(|one| &one.plan));
    let started =
        if is_formed { Ok(()) } else { preparation::start(&mut living, &plans, means).await };
    let fitted =
        join_all(all.iter_mut().zip(&clients).map(async |(one, clients)| match &started {
            Ok(()) if clients.is_ok() => {
                preparation::fit(&mut one.plan, &living.cluster, living.contact.as_ref()).await
            }
            Ok(()) => Ok(Vec::new()),
            Err(cut) => Err(cut.shared()),
        }));
    let (fitted, mut runs, mut starts, mut results) =
        (fitted.await, Vec::new(), Vec::new(), Vec::new());
    for ((begun, clients), (fitted, events)) in
        all.iter().zip(clients).zip(fitted.into_iter().zip(events))
    {
        match clients {
            Ok(clients) => {
                runs.push(open_history(begun, clients, &living)?);
                starts.push(phases::Start { fitted, events });
            }
            Err(error) => results.push(Err(begun.give_up(error))),
        }
    }
    let cuts = phases::record(&living, &runs, starts, means).await;
    console.progress(&Phase::named("ending the run"));
    for (run, contact) in runs.iter().filter(|run| run.plan.survey).zip(&living.contact) {
        if let Err(error) = crate::first_contact::leave_survey(run, &living.cluster, contact).await
        {
            tracing::warn!(%error, "cannot note what the cluster supports");
        }
    }
    // The driver of a cluster that was there before follows only the topics that it was made for.
    let is_fit = cuts.iter().all(Option::is_none) && !living.plan.outlives_runs();
    let kept = kept.filter(|_| is_fit);
    // The nodes of a layout keep their data, so they run until the verdicts say which topics are to be deleted.
    let ends_last = living.plan.outlives_runs() && !living.plan.is_found();
    if kept.is_none() && !ends_last {
        living.cluster.shutdown().await;
    }
    let judged = judge_all(runs.iter().zip(cuts).collect(), &living, began, means).await;
    match kept {
        Some(kept) => *kept = Some(living),
        None if ends_last => living.cluster.shutdown().await,
        None => {}
    }
    results.extend(judged?);
    Ok(results)
}

/// Checks these runs, each with the reason why it was cut short, and deletes the topics that are no evidence.
async fn judge_all(
    runs: Vec<(&Run<'_>, Option<Interruption>)>,
    Living { cluster, probe, .. }: &Living,
    began: Instant,
    Means { check_config, console, .. }: Means<'_>,
) -> Result<Vec<Result<Finished, RunError>>, RunError> {
    let mut results = Vec::new();
    let recorded_ms = began.elapsed().as_millis();
    for (run, cut) in runs {
        let cut = close_history(&run.recorder, cut, console).await?;
        let sources = Some(Sources::of(run.plan, cluster.driver().as_ref()));
        let finished =
            finish(run.plan, run.dir.clone(), sources, cut, check_config, recorded_ms, console)
                .await;
        if let Ok(Finished { dir, report, .. }) = &finished {
            let bootstrap = run.plan.addresses(cluster.driver().as_ref());
            topics::clear(run.plan, dir, (&bootstrap, probe.as_ref()), report, console).await;
        }
        results.push(finished);
    }
    Ok(results)
}

/// The driver of a run's clients if they have one, or why it does not start.
type Clients = Result<Option<Arc<ClientDriver>>, RunError>;

/// The cluster, which may be an `earlier` one, and the clients of each run. At least one run has them.
async fn prepare_all(
    all: &mut [Begun],
    earlier: Option<Living>,
    start: Start,
    means: Means<'_>,
) -> Result<(Living, Vec<Clients>), RunError> {
    let (console, mut clients) = (means.console, Vec::new());
    for Begun { plan, dir, .. } in &mut *all {
        let mut notes = crate::preflight::warnings(plan);
        if plan.worker.fault_kinds().contains(&FaultType::LoseTail) {
            notes.extend(
                crate::preflight::unknown_syncs(plan, dir.path()).map(|why| why.to_string()),
            );
        }
        let driver =
            ClientDriver::of(&plan.worker, Some(dir.path()), &|text| console.print(text)).await;
        if let Ok(Some(driver)) = &driver {
            notes.extend(
                driver.offer().fit(&mut plan.worker, plan.sources.contains_key("idempotence")),
            );
        }
        notes.iter().for_each(|note| console.print(&format!("note    {note}")));
        clients.push(driver.map_err(|error| RunError::Preflight(error.to_string())));
    }
    if clients.iter().all(Result::is_err) {
        clients.pop().transpose()?;
    }
    let is_new = earlier.is_none();
    let living = match earlier {
        Some(living) => living,
        None => new_cluster(all, start, means).await?,
    };
    let threads: u32 = all.iter().map(|one| one.plan.worker.concurrency).sum();
    for (at, Begun { plan, dir, .. }) in all.iter_mut().enumerate() {
        let others = threads - plan.worker.concurrency;
        admit(plan, living.cluster.driver().as_ref(), is_new && at == 0, others).await?;
        if let Some(round) = plan.round.as_mut().filter(|_| dir.id() != living.host.id()) {
            round.data_in = Some(living.host.id().to_string());
        }
    }
    Ok((living, clients))
}

/// A cluster for these runs, with its nodes in the directory of the first. It is not formed yet.
async fn new_cluster(all: &[Begun], start: Start, means: Means<'_>) -> Result<Living, RunError> {
    let Begun { plan, dir, .. } =
        all.first().ok_or_else(|| RunError::Plan("there is nothing to run".into()))?;
    let context = RunContext::new(dir.path().into(), start.origin)
        .with_guard(GuardCommand { program: means.this.into(), args: vec!["guard".into()] })
        .with_placement(plan.cluster.placement);
    let (plans, wire) = (Vec::from_iter(all.iter().map(|one| &one.plan)), context.wire.clone());
    let (driver, options) = prepare((plan, &plans), means.this, context, means.console).await?;
    if plan.cluster.outlives_runs() || plan.cluster.is_found() {
        let of_all = plan
            .round
            .as_ref()
            .and(plan.cluster.topic_prefix.as_ref())
            .map(|prefix| format!("{prefix}-"));
        driver.events().keep_to_topics(of_all.as_ref().unwrap_or(&plan.worker.topic.topic));
    }
    let probe = Arc::clone(&options.probe);
    let cluster = Arc::new(Cluster::new(driver, options));
    Ok(Living {
        cluster,
        probe,
        wire,
        plan: plan.cluster.clone(),
        host: dir.clone(),
        start,
        contact: None,
    })
}

fn open_history<'a>(
    Begun { plan, dir, .. }: &'a Begun,
    clients: Option<Arc<ClientDriver>>,
    living: &Living,
) -> Result<Run<'a>, RunError> {
    let header = header(
        &plan.masked(),
        living.start.at,
        living.cluster.driver().as_ref(),
        clients.as_deref(),
    );
    provenance::complete(plan, dir, &header.cluster, header.plan["client_library"].as_str())?;
    let recorder = Recorder::create(&dir.history_path(), &header, living.start.origin)?;
    let recorder = recorder.with_threads(plan.worker.concurrency).with_segments(segment_bytes());
    let first = First { ends_the_run: plan.fail_fast, ..First::default() };
    Ok(Run { plan, dir, recorder: Arc::new(recorder), clients, first })
}

/// Ends a history with the reason why it was cut short, and returns that.
async fn close_history(
    recorder: &Arc<Recorder>,
    cut: Option<Interruption>,
    console: &dyn Console,
) -> Result<Option<Interruption>, RunError> {
    if let Some(cut) = &cut {
        note_cut(recorder, cut, console);
    }
    let cut = cut.or(recorder.sync().err().map(Interruption::Recorder));
    let packing = recorder.clone();
    tokio::task::spawn_blocking(move || packing.finish()).await?;
    Ok(cut)
}

async fn finish(
    plan: &RunPlan,
    dir: RunDir,
    sources: Option<Sources>,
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
    let judged = tokio::task::spawn_blocking(move || {
        let mut report = judge_run(&place, &judge, limit)?;
        crate::trace::discard_capture_unless_needed(&place, &report);
        // The logs may change the findings, and a trace belongs to one finding.
        for add in [Sources::add_logs, Sources::trace] {
            let added = sources.as_ref().map_or(Ok(false), |all| add(all, &place, &report));
            let added = added.inspect_err(
                |error| tracing::warn!(%error, "the findings will lack their requests and segments"),
            );
            if added.unwrap_or(false) {
                report = judge_run(&place, &judge, limit)?;
            }
        }
        Ok::<_, RunError>(report)
    });
    let mut report = judged.await??;
    if let Some(cut) = &cut {
        report = with_reason(report, cut.code(), &cut.to_string());
    }
    if plan.application.is_none() {
        if report.verdict != Verdict::Invalid {
            report.notes.splice(..0, hidden_bugs(plan));
        }
        report.notes.extend(attached::risks(plan, &report.contract.config));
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    #[test]
    fn runs_that_begin_at_once_get_different_topics() {
        assert_eq!(BTreeSet::from_iter((0..100).map(|_| super::unique_suffix())).len(), 100);
    }
}
