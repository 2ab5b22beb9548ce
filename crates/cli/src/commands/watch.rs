//! `perjury watch`: accounts for every record while others operate a cluster.

use crate::exit::usage;
use crate::gate::Gate;
use crate::output::{self, Output};
use crate::progress::Meter;
use crate::summary::Next;
use crate::{signals, stores};
use anyhow::Result;
use axum::http::header::CONTENT_TYPE;
use perjury_run::watch::{Carried, Metrics, Wanted, Watch, Watched, is_unused};
use perjury_run::{Author, Clusters, Console, Finished, RunError, Settings, Span, quoted};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// Arguments of `perjury watch`.
#[derive(clap::Args)]
#[command(mut_args = for_watch)]
pub(crate) struct Args {
    /// A command to run during the watch. It starts once every partition has accepted a write, and the watch ends when the command ends.
    #[arg(last = true)]
    command: Vec<OsString>,
    /// Write to this existing topic, which you have set aside for Perjury. Perjury then creates and deletes no topic.
    #[arg(long, conflicts_with_all = ["partitions", "like_topic", "replication_factor", "min_insync_replicas", "unclean_leader_election"])]
    topic: Option<String>,
    /// Write into the topic even if it holds records that Perjury did not write. Its consumers then receive Perjury's records too.
    #[arg(long)]
    allow_foreign_records: bool,
    /// Read back the records of an earlier watch that could not read them back itself.
    #[arg(long, value_name = "RUN", conflicts_with_all = ["topic", "run_length", "partitions", "like_topic", "replication_factor", "min_insync_replicas", "unclean_leader_election"])]
    resume: Option<PathBuf>,
    /// Serve live metrics for Prometheus at HOST:PORT. A PORT alone listens on the loopback address.
    #[arg(long, value_name = "ADDRESS")]
    metrics: Option<String>,
    /// A watch without an end is divided into runs of this length.
    #[arg(long, value_name = "DURATION", default_value = "10m", conflicts_with_all = ["time_limit", "command"])]
    run_length: Span,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Name of the runs. A canary also uses it in the name of its topic, after the prefix [default: watch].
    #[arg(long)]
    name: Option<String>,
    /// Format of the report.
    #[arg(short, long, default_value = "text")]
    output: Output,
    #[command(flatten)]
    settings: Settings,
    #[command(flatten)]
    gate: Gate,
}

fn for_watch(arg: clap::Arg) -> clap::Arg {
    let help = match arg.get_id().as_str() {
        "time_limit" => {
            "How long to watch [default: until the command ends; without a command, indefinitely]"
        }
        "rate" => "Records per second, over all partitions [default: 10]",
        "send_timeout" => {
            "How long a send may take; after that its outcome is unknown [default: 2m]"
        }
        "recovery_time_limit" => {
            "How long replicas, writes and commits may take to recover at the end [default: twice --send-timeout]"
        }
        id if is_unused(id) => return arg.hide(true),
        _ => return arg,
    };
    arg.help(help).long_help(None)
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    args.gate.check()?;
    let clusters = Clusters::of_this_machine().map_err(|error| usage(error.to_string()))?;
    let wanted = Wanted {
        settings: args.settings.clone(),
        name: args.name.clone(),
        topic: args.topic.clone(),
        allows_foreign_records: args.allow_foreign_records,
        command: args.command.clone(),
        run_length: args.run_length.0,
        resumed: args.resume.as_deref().map(|run| resumed(run, &args.store)).transpose()?,
    };
    let plan = &wanted.plan(clusters.for_author(Author::User)).map_err(usage)?;
    // Otherwise the command would operate one cluster while another is called valid.
    if plan.cluster.capabilities().is_embedded && args.settings.cluster.is_none() {
        return Err(usage(
            "name the cluster to watch, with -b host:port,… or --command-config FILE",
        ));
    }
    let (store, this, metrics) =
        (&stores::made(&args.store)?, &std::env::current_exe()?, Arc::new(Metrics::of(plan)));
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let Watched { finished, has_command_failed, unwatched } = runtime.block_on(async {
        let (stop, console) = (&signals::stop_of_run()?, &Meter::new(quiet));
        super::leftovers::undo(&args.store, console);
        if let Some(address) = &args.metrics {
            serve(address, metrics.clone(), console).await?;
        }
        let resumed = wanted.resumed.as_ref();
        let watch =
            Watch { plan, command: &args.command, resumed, store, this, metrics, stop, console };
        watch.run().await.map_err(|error| match error {
            RunError::Plan(why) | RunError::Preflight(why) | RunError::Unreachable(why) => {
                usage(why)
            }
            error => error.into(),
        })
    })?;
    let Finished { dir, mut report, mut unsaved, timings } = finished;
    let is_unread = report.ledger.as_ref().is_some_and(|all| all.fates.undetermined > 0);
    let later = (is_unread && plan.cluster.is_found()).then(|| resuming(args, dir.path()));
    if let Some(command) = &later {
        report.notes.push(format!("Once the cluster is back, `{command}` reads the records back."));
        unsaved = unsaved.or(dir.write_report(&report).err());
        // The summary has it in a row of its own.
        report.notes.truncate(report.notes.len() - usize::from(args.output == Output::Text));
    }
    let next = later
        .map(|command| Next("Later", command))
        .into_iter()
        .chain(Next::of_run(dir.path(), false));
    output::print(
        args.output,
        &report,
        output::About::at(&dir.history_path()),
        &Vec::from_iter(next),
        timings,
    )?;
    if let Some(why) = unsaved {
        output::to_stderr(&format!("perjury: the report above was not saved: {why}"));
    }
    let failure = report.notes.first().filter(|_| has_command_failed);
    failure.inspect(|why| output::to_stderr(&format!("failed  {why}")));
    let has_watched_all = args.gate.accepts(&unwatched);
    let is_command_done =
        args.command.is_empty() || (!has_command_failed && args.gate.accepts_incidents(&report));
    Ok(args.gate.code(&report, !(is_command_done && has_watched_all)))
}

fn resumed(run: &Path, store: &Path) -> Result<Carried> {
    let path = stores::located(run, store);
    let history = if path.is_dir() { path.join("history.jsonl") } else { path };
    Carried::all_of(&history).map_err(|why| usage(format!("--resume: {why}")))
}

/// The command that continues this run. Properties from the command line are left out, since they may be secret.
fn resuming(args: &Args, run: &Path) -> String {
    let Settings { bootstrap_server, command_config, cluster, .. } = &args.settings;
    let file = command_config.as_ref().map(|path| path.display().to_string());
    let options = [("-b", bootstrap_server), ("--command-config", &file), ("--cluster", cluster)];
    let given = options
        .into_iter()
        .filter_map(|(name, value)| Some(format!(" {name} {}", quoted(value.as_ref()?))));
    let consent = if args.allow_foreign_records { " --allow-foreign-records" } else { "" };
    format!("perjury watch{}{consent} --resume {}", String::from_iter(given), stores::typed(run))
}

async fn serve(address: &str, metrics: Arc<Metrics>, console: &dyn Console) -> Result<()> {
    let whole = address
        .parse::<u16>()
        .map_or_else(|_| address.to_owned(), |port| format!("127.0.0.1:{port}"));
    let listener = tokio::net::TcpListener::bind(whole).await;
    let listener = listener.map_err(|error| {
        usage(format!("--metrics {address}: {error}; give a free PORT or HOST:PORT"))
    })?;
    console.print(&format!("metrics http://{}/metrics", listener.local_addr()?));
    let answer = move || {
        std::future::ready((
            [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")],
            metrics.text(),
        ))
    };
    tokio::spawn(
        axum::serve(listener, axum::Router::new().route("/metrics", axum::routing::get(answer)))
            .into_future(),
    );
    Ok(())
}
