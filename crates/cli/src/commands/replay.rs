//! `perjury replay`: runs the plan of a run again, and says whether its finding shows.

use super::run;
use crate::build_label::BuildArgs;
use crate::exit::{self, usage};
use crate::output::{self, Output};
use crate::{stores, style};
use anyhow::Result;
use perjury_campaign::CampaignStore;
use perjury_campaign::shrink::Sought;
use perjury_checker::{Report, Verdict};
use perjury_run::{CheckConfig, Clusters, Point, RunPlan, Settings};
use perjury_store::{Index, Subject};
use perjury_worker::driver::Start;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// No plan or report is larger, in bytes.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Arguments of `perjury replay`.
#[derive(clap::Args)]
pub(crate) struct Replay {
    /// The run: latest, a name, NAME/TIME, a directory, or an evidence bundle.
    run: String,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Path of the program that a node runs [default: the program in the plan].
    #[arg(long)]
    binary: Option<PathBuf>,
    /// Do not ask before using the programs, files, variables and addresses that the plan names.
    #[arg(short, long)]
    yes: bool,
    /// For an application: try only this crash point. Repeatable.
    #[arg(long, value_name = "POINT")]
    at: Vec<Point>,
    /// Finding to look for, given by its signature or by an anomaly [default: the bundle's finding, or the worst finding].
    #[arg(long)]
    anomaly: Option<String>,
    /// Use this version of Apache Kafka instead, to test a fix.
    #[arg(long, value_name = "VERSION", conflicts_with = "rounds")]
    cluster_version: Option<String>,
    /// Use this client library instead, to see whether the client causes a finding. The choices are the same as for `perjury run`.
    #[arg(long, value_name = "NAME", conflicts_with = "at")]
    client: Option<String>,
    /// Version of the library given with --client, or otherwise of the library that the run used.
    #[arg(long, value_name = "VERSION", conflicts_with = "at")]
    client_version: Option<String>,
    /// Use another client library instead, through the driver that this shell command starts.
    #[arg(long, value_name = "CMD", conflicts_with = "at")]
    client_command: Option<perjury_secrets::Private>,
    /// For a run of an audit: also repeat the workloads that ran at the same time, and the earlier rounds on the same cluster.
    #[arg(long, conflicts_with_all = ["at", "dry_run"])]
    rounds: bool,
    /// Print the plan and do nothing.
    #[arg(long)]
    dry_run: bool,
    /// Print a detailed report before the summary.
    #[arg(long)]
    explain: bool,
    #[command(flatten)]
    build: BuildArgs,
}

/// The plans of the other runs on the cluster of an audit's run.
fn rounds_of(args: &Replay, clusters: &Clusters) -> Result<Vec<Vec<RunPlan>>> {
    let run = args.places().iter().find_map(|place| stores::run_at(place));
    let rounds = run
        .and_then(|(store, dir)| CampaignStore::open(Arc::new(store)).ok()?.rounds_of(dir.id()))
        .filter(|all| !all.is_empty());
    let mut rounds = rounds.ok_or_else(|| {
        usage(format!("{} is not a run in the rounds of an audit: leave out --rounds", args.run))
    })?;
    let consent = run::Consent::of(args.yes, false);
    rounds
        .iter_mut()
        .flatten()
        .for_each(|plan| plan.provenance = args.build.provenance().replaying(None));
    rounds
        .iter_mut()
        .flatten()
        .try_for_each(|plan| run::accept(plan, args.binary.as_deref(), clusters, consent))?;
    Ok(rounds)
}

/// Runs exactly the plan of a run again.
pub(crate) fn replay(args: &Replay, quiet: bool) -> Result<ExitCode> {
    let mut plan: RunPlan = serde_json::from_slice(&file_of(args, "plan.json")?)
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
    let compares = args.change(&mut plan, &clusters)?;
    if args.dry_run {
        return run::show(&plan);
    }
    let original = args.places().iter().find_map(|place| stores::run_at(place));
    plan.provenance = args.build.provenance().replaying(original.as_ref().map(|(_, dir)| dir.id()));
    let sought = args.sought()?;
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
    let (report, subject) =
        job.make_under(&|report| sought.as_ref().map(|one| heading(one, report)), quiet)?;
    if let Some(sought) = sought.filter(|_| compares) {
        print_versions(&args.store, &subject, &sought)?;
    }
    Ok(exit::of(report.verdict))
}

impl Replay {
    /// Where its run or bundle may be.
    fn places(&self) -> [PathBuf; 2] {
        let Replay { run, store, anomaly, .. } = self;
        [stores::located_with(Path::new(run), store, anomaly.as_deref()), store.join(run)]
    }

    /// Gives the plan the versions and the client that were asked for, and says whether any was.
    fn change(&self, plan: &mut RunPlan, clusters: &Clusters) -> Result<bool> {
        if let Some(version) = &self.cluster_version {
            if !plan.cluster.capabilities().has_releases {
                return Err(usage(
                    "--cluster-version works only with a run of --cluster kafka; --binary names another program",
                ));
            }
            perjury_cluster::drivers::kafka::check_version(version)
                .map_err(|why| usage(format!("--cluster-version: {why}")))?;
            plan.cluster.version = Some(version.clone());
        }
        let mut other = Settings {
            client: self.client.clone(),
            client_version: self.client_version.clone(),
            client_command: self.client_command.clone(),
            ..Settings::default()
        };
        let has_client = !other.names().is_empty();
        if has_client {
            if plan.application.is_some() {
                return Err(usage(
                    "an application brings its own client library, so the client cannot be replaced",
                ));
            }
            if let (None, None, Some(Start::Package(own))) = (
                &other.client,
                &other.client_command,
                plan.worker.client.library.as_ref().map(|one| &one.start),
            ) {
                other.client = Some(own.name().into());
            }
            other.choose_client(plan, clusters).map_err(usage)?;
        }
        plan.validate().map_err(usage)?;
        Ok(has_client || self.cluster_version.is_some())
    }

    /// The finding that is asked for, or that a bundle is about, or the worst.
    fn sought(&self) -> Result<Option<Sought>> {
        let read = |name| file_of(self, name).ok();
        let Some(report) =
            read("report.json").and_then(|text| perjury_report::read_stored::<Report>(&text).ok())
        else {
            return self
                .anomaly
                .as_ref()
                .map_or(Ok(None), |_| Err(usage("--anomaly: the run has no readable report")));
        };
        if let Some(name) = &self.anomaly {
            return Sought::in_report(&report, Some(name)).map(Some).map_err(usage);
        }
        let of_bundle = read("finding.txt").and_then(|text| String::from_utf8(text).ok());
        Ok(Sought::in_report(&report, of_bundle.as_deref().map(str::trim)).ok())
    }
}

/// The first line of the output.
fn heading(sought: &Sought, report: &Report) -> String {
    let (word, doubt) = match (sought.among(report), sought.unkept_in(report)) {
        (Some(_), _) => ("SEEN AGAIN", String::new()),
        _ if report.verdict == Verdict::Unknown => {
            ("NOT SEEN AGAIN", ", but this run is inconclusive".to_owned())
        }
        (None, Some(promise)) => {
            let result = report.promises[promise].word();
            ("NOT SEEN AGAIN", format!(", but {} was {result}", promise.name()))
        }
        (None, None) => ("NOT SEEN AGAIN", String::new()),
    };
    format!("{word} · {}{doubt}", style::printable(&sought.signature))
}

/// The versions of cluster and client with which the store has tried a finding.
fn print_versions(store: &Path, subject: &Subject, sought: &Sought) -> Result<()> {
    let index = Index::open(Arc::new(stores::there(store)?))?;
    index.refresh()?;
    let all = index.findings()?;
    let alike = all
        .iter()
        .filter(|one| one.finding.signature == sought.signature && one.driver == subject.driver);
    let Some(known) = alike.min_by_key(|one| one.cluster != subject.name) else { return Ok(()) };
    // The version is the cluster's, and the libraries have rows of their own.
    let cluster = Subject { name: known.cluster.clone(), ..subject.clone() };
    let name = |version: &str| format!("{} {version}", cluster.without_client());
    let of_cluster = known.versions.iter().map(|one| (name(&one.version), one));
    let rows = of_cluster.chain(known.clients.iter().map(|one| (one.version.clone(), one)));
    let rows = rows.map(|(name, one)| {
        let (shown, of) =
            (one.runs + u64::from(one.replays.shown), one.of + u64::from(one.replays.of));
        [name, format!("{shown} of {}", style::counted(of, "run"))].map(|text| (text, style::PLAIN))
    });
    output::write_styled(&format!("\n{}", style::table(["TRIED WITH", "SEEN IN"], rows.collect())))
}

/// A file of a run directory, of a run of the store, or of a bundle. Errors speak of the plan, without which nothing works.
fn file_of(args @ Replay { run, store, .. }: &Replay, wanted: &str) -> Result<Vec<u8>> {
    let places = args.places();
    if let Some(dir) = places.iter().find(|p| p.is_dir()) {
        let path = dir.join(wanted);
        return std::fs::read(&path).map_err(|e| {
            usage(format!(
                "cannot read {}: {e}; this file should contain the run's plan",
                path.display()
            ))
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
        .flatten()
        .filter(|n| n.rsplit('/').next() == Some(wanted))
        .min_by_key(|n| n.len());
    let Some(name) = name.map(String::from) else {
        return Err(bad("it holds no plan.json".into()));
    };
    let member = zip.by_name(&name).map_err(|e| bad(e.to_string()))?;
    let mut plan = Vec::new();
    member.take(FILE_BYTES_MAX + 1).read_to_end(&mut plan).map_err(|e| bad(e.to_string()))?;
    if plan.len() as u64 > FILE_BYTES_MAX {
        return Err(bad("its plan.json is far larger than a plan".into()));
    }
    if plan.trim_ascii() == b"null" {
        let why = "Perjury did not record its history, so there is no run to repeat";
        return Err(usage(format!("{} has no plan: {why}", file.display())));
    }
    Ok(plan)
}
