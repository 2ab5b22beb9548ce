//! `perjury calibrate`: how many known bugs the runs find, and how often they report a violation on a correct cluster.

use super::blind::Blind;
use super::campaign::wait;
use super::real::Audits;
use super::run::Stderr;
use crate::exit::{self, usage};
use crate::output;
use crate::stores;
use anyhow::{Context, Result};
use chrono::Utc;
use perjury_campaign::Campaign;
use perjury_campaign::audit::AuditPlan;
use perjury_campaign::audit::real::Real;
use perjury_campaign::calibrate::{
    Calibration, CalibrationError, Calibrations, Design, Outcome, summarise, text,
};
use perjury_run::{Author, Clusters, Console, Settings, Span};
use perjury_testbed::Bug;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

/// Runs at a time for each core. A run waits most of its time, but its three nodes and its clients take CPU time even then.
const RUNS_PER_CORE: NonZeroUsize = NonZeroUsize::new(3).unwrap();
/// Audits of the correct cluster in a blind calibration, and the most audits that it may have.
const CLEAN_AUDITS: usize = 20;
const AUDITS_MAX: usize = 10_000;

/// Arguments of `perjury calibrate`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Test each bug with one workload and fault and five seeds, and run the correct cluster 200 times.
    ///
    /// Otherwise each bug is tested with every workload and fault that can show it, with twenty seeds, and the
    /// correct cluster is run 600 times.
    #[arg(long)]
    quick: bool,
    /// Run `perjury audit` without telling it which bug the cluster has: one audit for each bug, and 20 audits of the correct cluster.
    #[arg(long, group = "audits", conflicts_with_all = ["quick", "workloads", "resume", "show", "time_scale"])]
    blind: bool,
    /// Audit the releases of Apache Kafka that have published bugs, and one release with the fixes. Print how often and how soon each bug is found.
    #[arg(long, group = "audits", conflicts_with_all = ["quick", "workloads", "resume", "show", "time_scale", "clean", "parallel", "keep", "by_clock"])]
    real: bool,
    /// Time limit for each audit of --blind or --real [default: 6m].
    #[arg(long, value_name = "DURATION", requires = "audits")]
    time_limit: Option<Span>,
    /// Make the audits of --blind inject faults at scheduled times instead of on events, for comparison.
    #[arg(long, requires = "blind")]
    by_clock: bool,
    /// Test only these bugs, comma-separated. Give none to test only the correct cluster. `perjury testbed bugs` lists the bugs.
    ///
    /// With --real, a bug is named by its cause.
    #[arg(long, value_delimiter = ',')]
    bugs: Vec<String>,
    /// Use only these workloads, comma-separated.
    #[arg(long, value_delimiter = ',')]
    workloads: Vec<String>,
    /// Client library: as for `perjury run` [default: librdkafka].
    #[arg(long, value_name = "NAME", conflicts_with_all = ["audits", "resume", "show"])]
    client: Option<String>,
    /// Number of seeds for each combination of bug, workload and fault.
    #[arg(long)]
    seeds: Option<u64>,
    /// Number of runs of the correct cluster.
    #[arg(long)]
    clean: Option<usize>,
    /// First seed [default: a random one, which is printed].
    #[arg(long)]
    seed: Option<u64>,
    /// Number of runs at a time [default: three per core; one audit with --blind].
    #[arg(long)]
    parallel: Option<NonZeroUsize>,
    /// Scale all durations by this percentage. Raise it on a slow or busy machine.
    #[arg(long, default_value_t = 100, value_name = "PERCENT")]
    time_scale: u32,
    /// Keep all runs [default: only the runs with an unexpected verdict, cause or ledger].
    #[arg(long)]
    keep: bool,
    /// Resume an interrupted calibration with its original settings [default: the newest].
    #[arg(long, value_name = "ID", num_args = 0..=1, default_missing_value = "", conflicts_with_all = ["quick", "bugs", "workloads", "seeds", "seed", "clean"])]
    resume: Option<String>,
    /// Print an earlier calibration again [default: the newest].
    #[arg(long, value_name = "ID", num_args = 0..=1, default_missing_value = "", conflicts_with_all = ["quick", "bugs", "workloads", "seeds", "seed", "clean", "resume", "parallel"])]
    show: Option<String>,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Format of the result.
    #[arg(short, long, default_value = "text")]
    output: Form,
}

/// The output formats of a calibration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Form {
    /// Plain text.
    Text,
    /// A JSON object with the schema `perjury.calibration/1`.
    Json,
}

/// Exits with 0; with 1 after a false positive, since then the checker is wrong or the cluster is not correct, or if a ledger differs
/// from the recount; and with 2 while runs are missing.
pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let store = stores::made(&args.store)?;
    if args.real {
        return super::real::run(
            Real::of(&args.bugs).map_err(usage)?,
            &real_audits(args)?,
            args.output == Form::Json,
            quiet,
        );
    }
    if args.blind {
        return super::blind::run(&blind(args, quiet)?, args.output == Form::Json, quiet);
    }
    let calibrations = Calibrations::of(&store);
    let calibration = match &args.show {
        Some(id) => calibrations.load(&named(&calibrations, id)?).map_err(to_usage_error)?,
        None => make(args, &calibrations, quiet)?,
    };
    print(args.output, &calibration)?;
    Ok(ExitCode::from(match (calibration.has_failed(), calibration.complete) {
        (true, _) => exit::INVALID,
        (false, false) => exit::UNKNOWN,
        (false, true) => exit::VALID,
    }))
}

fn real_audits(args: &Args) -> Result<Audits<'_>> {
    let (first, count) =
        (args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>())), args.seeds.unwrap_or(1));
    if !(1..=AUDITS_MAX as u64).contains(&count) {
        return Err(usage(format!("--seeds must be between 1 and {AUDITS_MAX}")));
    }
    // A plan file has no larger numbers.
    let seeds = (0..count).map(|n| first.wrapping_add(n) & i64::MAX.unsigned_abs()).collect();
    Ok(Audits { seeds, time_limit: args.time_limit, store: &args.store })
}

fn blind(args: &Args, quiet: bool) -> Result<Blind> {
    let Design { bugs, seed, .. } = design(args)?;
    Stderr { quiet }.print(&format!("seed        {seed}"));
    let of_bugs = (0..args.seeds.unwrap_or(1).min(AUDITS_MAX as u64 + 1))
        .flat_map(|_| bugs.iter().copied().map(Some));
    let all = of_bugs.chain(std::iter::repeat_n(None, args.clean.unwrap_or(CLEAN_AUDITS)));
    // An audit's runs have the seeds after its own.
    let audits: Vec<_> =
        all.zip((0..).map(|n: u64| seed.wrapping_add(n * 1_000))).take(AUDITS_MAX + 1).collect();
    if !(1..=AUDITS_MAX).contains(&audits.len()) {
        return Err(usage(format!("a blind calibration must have 1 to {AUDITS_MAX} audits")));
    }
    Ok(Blind {
        stores: args.store.join(".blind").join(Utc::now().format("%Y%m%dT%H%M%S%.3fZ").to_string()),
        audits,
        plan: AuditPlan {
            time_limit: args.time_limit,
            fail_fast: true,
            by_clock: args.by_clock,
            ..AuditPlan::default()
        },
        parallel: args.parallel.map_or(1, NonZeroUsize::get),
        keep: args.keep,
    })
}

fn print(form: Form, calibration: &Calibration) -> Result<()> {
    output::write(&match form {
        Form::Text => text(calibration),
        Form::Json => serde_json::to_string_pretty(calibration)?,
    })
}

/// The calibration that was meant: the newest when none was named.
fn named(calibrations: &Calibrations, id: &str) -> Result<String> {
    if !id.is_empty() {
        return Ok(id.to_owned());
    }
    let newest = calibrations.ids().into_iter().next();
    newest
        .ok_or_else(|| usage("this store has no calibration; create one with `perjury calibrate`"))
}

/// Turns errors that the user can fix into usage errors.
fn to_usage_error(error: CalibrationError) -> anyhow::Error {
    match error {
        CalibrationError::Design(_) | CalibrationError::NoSuchCalibration(_) => {
            usage(error.to_string())
        }
        other => other.into(),
    }
}

fn make(args: &Args, calibrations: &Calibrations, quiet: bool) -> Result<Calibration> {
    let console = Stderr { quiet };
    let id = match &args.resume {
        Some(id) => named(calibrations, id)?,
        None => calibrations.create(&design(args)?, Utc::now()).map_err(to_usage_error)?,
    };
    let cores = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let parallel = args.parallel.unwrap_or(cores.saturating_mul(RUNS_PER_CORE));
    let opened = calibrations.campaign(&id, parallel, args.keep).map_err(to_usage_error)?;
    let Some((campaigns, campaign)) = opened else {
        return calibrations.load(&id).map_err(to_usage_error);
    };
    let trials_of =
        |campaign: Campaign| campaign.search.calibration.context("it is not a calibration");
    let (began, before) = (Instant::now(), calibrations.load(&id).map_or(0, |c| c.took_ms));
    let campaign_id = campaign.id.clone();
    console.print(&format!("calibration {id}"));
    console.print(&format!("seed        {}", trials_of(campaign)?.design.seed));
    wait(&campaigns, &campaign_id, (Clusters::default(), BTreeSet::new()), None, quiet)?;
    let trials = trials_of(campaigns.load(&campaign_id)?)?;
    trials.outcomes.iter().filter_map(Outcome::surprise).for_each(|line| console.print(&line));
    console.print(&trials.progress());
    let took = (Span(began.elapsed()).millis().saturating_add(before), parallel.get());
    let calibration = summarise(&id, &trials.design, &trials.outcomes, Utc::now(), took);
    calibrations.save(&calibration)?;
    console.print(&format!("kept in     {}", calibrations.path(&id)?.display()));
    Ok(calibration)
}

fn design(args: &Args) -> Result<Design> {
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    let mut design = if args.quick { Design::quick(seed) } else { Design::full(seed) };
    if !args.bugs.is_empty() {
        let asked = args.bugs.iter().filter(|name| *name != "none");
        let parsed: Result<Vec<Bug>, _> = asked.map(|name| name.parse()).collect();
        design.bugs = parsed.map_err(|e: perjury_testbed::UnknownBug| usage(e.to_string()))?;
        design.bugs.dedup();
    }
    if !args.workloads.is_empty() {
        design.workloads.clone_from(&args.workloads);
    }
    design.seeds = args.seeds.unwrap_or(design.seeds);
    design.clean = args.clean.unwrap_or(design.clean);
    design.time_scale = args.time_scale;
    if args.client.is_some() {
        let clusters = Clusters::of_this_machine().map_err(|error| usage(error.to_string()))?;
        let settings = Settings { client: args.client.clone(), ..Settings::default() };
        design.library = settings
            .resolve(None, 0, clusters.for_author(Author::User))
            .map_err(usage)?
            .worker
            .client
            .library;
    }
    Ok(design)
}
