//! `perjury reindex`, `perjury prune` and `perjury replay`: commands for stored runs.

use super::run;
use crate::exit::{self, usage};
use crate::output::{self, Output};
use crate::stores;
use anyhow::Result;
use chrono::Utc;
use perjury_campaign::{CampaignStore, expired, policy};
use perjury_run::{CheckConfig, Clusters, Point, RunPlan, Settings};
use perjury_store::{Index, Policy, Retention};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// No plan is larger, in bytes.
const PLAN_BYTES_MAX: u64 = 16 << 20;

/// Arguments of `perjury reindex`.
#[derive(clap::Args)]
pub(crate) struct Reindex {
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
}

/// Arguments of `perjury prune`.
#[derive(clap::Args)]
pub(crate) struct Prune {
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Keep runs that started within this many days.
    #[arg(long, required_unless_present = "keep_newest")]
    keep_days: Option<u32>,
    /// Keep this many runs of each name, the newest ones.
    #[arg(long)]
    keep_newest: Option<usize>,
    /// List the runs that would be deleted, and delete nothing.
    #[arg(long)]
    dry_run: bool,
}

/// Arguments of `perjury replay`.
#[derive(clap::Args)]
pub(crate) struct Replay {
    /// The run: latest, a name, NAME/TIME, a directory, or an evidence bundle.
    run: String,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Path of the program that a node runs [default: the plan's].
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Do not ask before using the programs, files, variables and addresses that the plan names.
    #[arg(short, long)]
    yes: bool,
    /// For an application: try only this crash point. Repeatable.
    #[arg(long, value_name = "POINT")]
    at: Vec<Point>,
    /// Use this client library instead, to see whether a finding is the client's: any that `perjury run` takes.
    #[arg(long, value_name = "NAME", conflicts_with = "at")]
    client: Option<String>,
    /// Version of that library.
    #[arg(long, value_name = "VERSION", conflicts_with = "at")]
    client_version: Option<String>,
    /// Use the driver that this shell command starts instead.
    #[arg(long, value_name = "CMD", conflicts_with = "at")]
    client_command: Option<perjury_secrets::Private>,
    /// For a run of an audit: also repeat the workloads beside it, and the earlier rounds on its cluster.
    #[arg(long, conflicts_with_all = ["at", "dry_run"])]
    rounds: bool,
    /// Print the plan and do nothing.
    #[arg(long)]
    dry_run: bool,
    /// Print the long form of the report before the summary.
    #[arg(long)]
    explain: bool,
}

fn open(store: &Path) -> Result<Index> {
    Ok(Index::open(Arc::new(stores::there(store)?))?)
}

/// Rebuilds the index from the run directories.
pub(crate) fn reindex(args: &Reindex) -> Result<ExitCode> {
    let read = open(&args.store)?.reindex()?;
    output::write(&format!("{} runs", read.read))?;
    Ok(ExitCode::SUCCESS)
}

/// Deletes runs that no rule keeps. Runs with a violation stay, and so do runs that nobody judged, that are pinned,
/// or that belong to a campaign that is not over.
pub(crate) fn prune(args: &Prune) -> Result<ExitCode> {
    let index = open(&args.store)?;
    let campaigns = CampaignStore::open(Arc::clone(index.store()))?;
    let asked = Retention { days: args.keep_days, newest: args.keep_newest };
    // A manual prune applies to all names; the rules in plans are for the service.
    let policy = Policy { of_names: BTreeMap::new(), ..policy(&campaigns, asked) };
    let (runs, what) = if args.dry_run {
        (expired(&index, &policy, Utc::now())?, "would go")
    } else {
        (perjury_campaign::prune(&index, &campaigns, &policy, Utc::now())?, "is gone")
    };
    for id in runs {
        output::write(&format!("{id} {what}"))?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The plans of the other runs on the cluster of an audit's run.
fn rounds_of(args: &Replay, clusters: &Clusters) -> Result<Vec<Vec<RunPlan>>> {
    let places = [stores::located(Path::new(&args.run), &args.store), args.store.join(&args.run)];
    let of_audit = |dir: PathBuf| {
        let name = |path: &Path| Some(path.file_name()?.to_str()?.to_owned());
        let id = perjury_store::RunId::new(&name(dir.parent()?)?, &name(&dir)?).ok()?;
        let store = stores::there(dir.parent()?.parent()?).ok()?;
        perjury_campaign::CampaignStore::open(std::sync::Arc::new(store)).ok()?.rounds_of(&id)
    };
    let rounds = places
        .iter()
        .find_map(|place| place.canonicalize().ok())
        .and_then(of_audit)
        .filter(|all| !all.is_empty());
    let mut rounds = rounds.ok_or_else(|| {
        usage(format!("{} is not a run in the rounds of an audit: leave out --rounds", args.run))
    })?;
    let consent = run::Consent::of(args.yes, false);
    rounds
        .iter_mut()
        .flatten()
        .try_for_each(|plan| run::accept(plan, args.binary.as_deref(), clusters, consent))?;
    Ok(rounds)
}

/// Runs exactly the plan of a run again.
pub(crate) fn replay(args: &Replay, quiet: bool) -> Result<ExitCode> {
    let mut plan: RunPlan = serde_json::from_slice(&plan_of(&args.run, &args.store)?)
        .map_err(|e| usage(format!("the plan of {} is not readable: {e}", args.run)))?;
    if !args.at.is_empty() {
        let app = plan.application.as_mut();
        let app = app.ok_or_else(|| usage("--at works only with the run of an application"))?;
        (app.at, app.random_kills) = (args.at.clone(), None);
    }
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    run::accept(
        &mut plan,
        args.binary.as_deref(),
        &clusters,
        run::Consent::of(args.yes, args.dry_run),
    )?;
    let other = Settings {
        client: args.client.clone(),
        client_version: args.client_version.clone(),
        client_command: args.client_command.clone(),
        ..Settings::default()
    };
    let compares = !other.names().is_empty();
    if compares {
        if plan.application.is_some() {
            return Err(usage("an application brings its own client"));
        }
        other.choose_client(&mut plan, &clusters).and_then(|()| plan.validate()).map_err(usage)?;
    }
    if args.dry_run {
        return run::show(&plan);
    }
    let of_name = format!("{}/", plan.name);
    let job = run::Job {
        plan,
        rounds: if args.rounds { rounds_of(args, &clusters)? } else { Vec::new() },
        store: &args.store,
        into: None,
        check_config: CheckConfig::default(),
        output: Output::Text,
        explain: args.explain,
        until_stdin_closes: false,
    };
    let (report, _) = job.make(quiet)?;
    if compares {
        let index = open(&args.store)?;
        index.refresh()?;
        let mut told = std::collections::BTreeSet::new();
        for known in index.findings()?.iter().filter(|known| {
            !known.clients.is_empty()
                && [&known.first, &known.last].iter().any(|seen| seen.run.starts_with(&of_name))
                && told.insert(known.finding.signature.clone())
        }) {
            let each = known.clients.iter().map(|one| {
                format!(
                    "{} of {} with {}",
                    one.runs,
                    crate::style::counted(one.of, "run"),
                    one.version
                )
            });
            output::write(&format!(
                "\n{} showed in {}.",
                known.finding.signature,
                Vec::from_iter(each).join(", and in ")
            ))?;
        }
    }
    Ok(exit::of(report.verdict))
}

/// The plan of a run directory, of a run of the store, or of a bundle.
fn plan_of(run: &str, store: &Path) -> Result<Vec<u8>> {
    let places = [stores::located(Path::new(run), store), store.join(run)];
    if let Some(dir) = places.iter().find(|p| p.is_dir()) {
        let path = dir.join("plan.json");
        return std::fs::read(&path).map_err(|e| {
            usage(format!("cannot read {}: {e}; a run has its plan there", path.display()))
        });
    }
    let Some(file) = places.iter().find(|p| p.is_file()) else {
        return Err(usage(format!(
            "there is no {run}: give a run directory, NAME/TIME of a run in {}, or a bundle",
            store.display()
        )));
    };
    let bad = |e: String| {
        usage(format!("{}: {e}; give a bundle that `perjury evidence` made", file.display()))
    };
    let open = std::fs::File::open(file).map_err(|e| bad(e.to_string()))?;
    let mut zip = zip::ZipArchive::new(open).map_err(|e| bad(e.to_string()))?;
    let name = zip
        .file_names()
        .filter(|n| n.rsplit('/').next() == Some("plan.json"))
        .min_by_key(|n| n.len());
    let Some(name) = name.map(str::to_owned) else {
        return Err(bad("it holds no plan.json".into()));
    };
    let member = zip.by_name(&name).map_err(|e| bad(e.to_string()))?;
    let mut plan = Vec::new();
    member.take(PLAN_BYTES_MAX + 1).read_to_end(&mut plan).map_err(|e| bad(e.to_string()))?;
    if plan.len() as u64 > PLAN_BYTES_MAX {
        return Err(bad("its plan.json is far larger than a plan".into()));
    }
    if plan.trim_ascii() == b"null" {
        let why = "Perjury did not record its history, so there is no run to repeat";
        return Err(usage(format!("{} has no plan: {why}", file.display())));
    }
    Ok(plan)
}
