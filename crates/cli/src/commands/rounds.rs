//! Executes rounds of runs on one cluster: for the executor of an audit, and for `perjury replay --rounds`.

use super::leftovers;
use super::run::{Consent, Stderr, accept, calibrated};
use crate::{consent, signals, stores};
use anyhow::{Context, Result};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use perjury_run::{CheckConfig, Clusters, Finished, Rounds, RunError, RunPlan, Stop};
use perjury_store::{RunId, Store};
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use tokio::sync::mpsc;

/// For how long runs go on reading back after the executor has gone or has given up on them.
const LAST_READS: Duration = Duration::from_secs(20);

/// Executes the runs that each line of standard input names, and answers with a line that is empty or says what went wrong. Its
/// last line has its CPU time.
pub(super) fn serve(folder: &Path, quiet: bool) -> Result<ExitCode> {
    let (store, console, this) =
        (stores::made(folder)?, Stderr { quiet }, std::env::current_exe()?);
    leftovers::undo(folder, &console);
    let check_config = calibrated(CheckConfig::default(), &store);
    tokio::runtime::Builder::new_multi_thread().enable_all().build()?.block_on(async {
        let stop = signals::stop_of_run()?;
        let (mut lines, mut rounds) = (
            lines_of_stdin(stop.clone()),
            Rounds::new(&store, &this, &check_config, &stop, &console),
        );
        loop {
            let line = tokio::select! {
                biased;
                () = stop.asked() => None,
                line = lines.recv() => line,
            };
            let Some(line) = line else { break };
            let done = match line.strip_prefix(perjury_campaign::INSTALL) {
                Some(name) => {
                    perjury_run::install(name, &this, &stop, &console).await.map_err(Into::into)
                }
                None => execute(&mut rounds, &store, &line).await,
            };
            let problem = done.err().map(|error| format!("{error:#}").replace('\n', "; "));
            if stop.is_asked()
                || writeln!(std::io::stdout(), "{}", problem.unwrap_or_default()).is_err()
            {
                break;
            }
        }
        rounds.end().await;
        // The executor may be gone.
        let _ = writeln!(std::io::stdout(), "{}{}", perjury_campaign::CPU_MS, cpu_ms());
        Ok(ExitCode::SUCCESS)
    })
}

/// The CPU time of this process and of the nodes that it has ended, in milliseconds.
fn cpu_ms() -> i64 {
    let all = [UsageWho::RUSAGE_SELF, UsageWho::RUSAGE_CHILDREN].into_iter();
    let used = all.filter_map(|who| getrusage(who).ok());
    used.map(|used| (used.user_time() + used.system_time()).num_milliseconds()).sum()
}

/// The end of the input comes when the last holder of the other side is gone, also when it was killed.
fn lines_of_stdin(stop: Stop) -> mpsc::UnboundedReceiver<String> {
    let (sender, receiver) = mpsc::unbounded_channel();
    std::thread::spawn(move || {
        std::io::stdin().lines().map_while(Result::ok).for_each(|line| drop(sender.send(line)));
        stop.ask();
        std::thread::sleep(LAST_READS);
        stop.ask();
    });
    receiver
}

async fn execute(rounds: &mut Rounds<'_>, store: &Store, ids: &str) -> Result<()> {
    let (clusters, mut plans) = (Clusters::of_this_machine()?, Vec::new());
    for id in ids.split(' ') {
        let id: RunId = id.parse()?;
        let mut plan: RunPlan =
            serde_json::from_value(store.run_dir(&id)?.plan()?.context("the run has no plan")?)?;
        // The service's runs were admitted on submission, and again by the process that started this one.
        accept(&mut plan, None, &clusters, Consent::Given)?;
        if !plan.cluster.containers.is_empty() {
            consent::to_break_containers(&mut plan)?;
        }
        plans.push((plan, Some(id)));
    }
    Ok(rounds.run(&plans).await?.into_iter().try_for_each(|run| run.map(drop))?)
}

/// Executes these rounds, with the run of `plan` as part of the last, and returns that run.
pub(super) async fn repeat(
    mut rounds: Rounds<'_>,
    all: &[Vec<RunPlan>],
    plan: &RunPlan,
    stop: &Stop,
) -> Result<Finished, RunError> {
    let mut own =
        Err(RunError::Preflight("it was interrupted before the round of this run".into()));
    for (at, others) in all.iter().enumerate().take_while(|_| !stop.is_asked()) {
        let is_last = at + 1 == all.len();
        let plans = Vec::from_iter(
            is_last.then_some(plan).into_iter().chain(others).map(|plan| (plan.clone(), None)),
        );
        match rounds.run(&plans).await {
            Ok(runs) if is_last => {
                own = runs
                    .into_iter()
                    .find(|run| run.as_ref().map_or(true, |run| run.dir.id().name() == plan.name))
                    .unwrap_or(own)
            }
            Ok(_) => {}
            Err(error) => {
                own = Err(error);
                break;
            }
        }
    }
    rounds.end().await;
    own
}
