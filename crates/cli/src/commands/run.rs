//! `perjury run`: starts a cluster, injects faults while clients write and read, and checks the history.

use super::check::{self, CheckConfigArgs};
use super::leftovers;
use crate::build_label::BuildArgs;
use crate::consent;
use crate::exit::usage;
use crate::fail_on::FailOn;
use crate::known::KnownArgs;
use crate::output::{self, About, Output};
use crate::progress::Meter;
use crate::signals;
use crate::stores;
use crate::summary::Next;
use anyhow::Result;
use perjury_campaign::calibrate::{Calibrations, power};
use perjury_checker::{CheckArguments, Report};
use perjury_cluster::undo;
use perjury_history::History;
use perjury_run::{
    Access, Author, CheckConfig, Clusters, Console, Finished, NAMED_RUNS, NamedRun, Rounds,
    RunError, RunPlan, Settings, Stop, warnings,
};
use perjury_store::Subject;
use perjury_store::{RunId, Store};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// Arguments of `perjury run`.
#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    settings: Settings,
    /// Seed of every random choice [default: a random one, which is printed].
    #[arg(long)]
    seed: Option<u64>,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Name of the run. Its directory is STORE/NAME/TIME.
    #[arg(long)]
    name: Option<String>,
    /// Repeat a plan: the plan.json of a run, the same as TOML, or a predefined run.
    ///
    /// The predefined run raft-failover starts the cluster, reads 100 messages back, and then kills a Raft follower and the Raft
    /// leader, each while 1,000 messages are written. Four more predefined runs use overlapping faults to make a cluster lose or
    /// duplicate records: acks1-lost-leader, unclean-election, power-loss, retry-duplicates.
    #[arg(long, value_name = "NAME|FILE")]
    plan: Option<String>,
    /// Do not ask before using the programs, files, variables and addresses that a plan file names.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    check_config: CheckConfigArgs,
    #[command(flatten)]
    known: KnownArgs,
    /// Folder with the sequences of earlier findings of the workload protocol. The run replays them first, and adds a file for each
    /// new finding.
    #[arg(long, value_name = "FOLDER", help_heading = perjury_run::CHECKS)]
    sequences: Option<PathBuf>,
    #[command(flatten)]
    fail_on: FailOn,
    #[command(flatten)]
    build: BuildArgs,
    /// The directory that was made for this run, NAME/TIME in the store.
    #[arg(long, hide = true, requires = "plan")]
    into: Option<RunId>,
    /// Stop early when standard input is closed, which means that the parent process has exited.
    #[arg(long, hide = true)]
    until_stdin_closes: bool,
    /// Execute the rounds of an audit, whose runs each line of standard input names.
    #[arg(long, hide = true, conflicts_with = "plan")]
    rounds_from_stdin: bool,
    /// Print the resolved plan and exit.
    #[arg(long)]
    dry_run: bool,
    /// Format of the report.
    #[arg(short, long, default_value = "text")]
    output: Output,
    /// Print a detailed report before the summary: what was promised, what happened event by event, and the usual causes.
    #[arg(long, conflicts_with = "output")]
    explain: bool,
}

/// Prints progress to stderr.
pub(super) struct Stderr {
    pub(super) quiet: bool,
}

impl Console for Stderr {
    fn print(&self, text: &str) {
        if !self.quiet {
            crate::output::to_stderr(text);
        }
    }
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    if args.rounds_from_stdin {
        return super::rounds::serve(&args.store, quiet);
    }
    let (mut plan, mut check_config) = (planned(args)?, args.check_config.check_config([])?);
    plan.check_options.append(&mut check_config.arguments);
    // The plan of a stored run is a replay of that run.
    let original = args.plan.as_ref().and_then(|file| stores::run_at(Path::new(file).parent()?));
    plan.provenance = match original {
        Some((_, dir)) => args.build.provenance().replaying(Some(dir.id())),
        None => args.build.provenance(),
    };
    let known = args.known.read()?;
    if let Some(folder) = &args.sequences {
        if !plan.worker.workload.sends_raw_requests() {
            return Err(usage("--sequences needs --workload protocol"));
        }
        plan.kept_sequences = crate::kept_sequences::read(folder)?;
    }
    let kept = plan.kept_sequences.clone();
    if args.dry_run {
        return show(&plan);
    }
    let crashed = crashed_run();
    if !plan.cluster.containers.is_empty() && crashed.is_none() {
        // What a killed run left stopped is one of them.
        leftovers::undo(&args.store, &Stderr { quiet });
        consent::to_break_containers(&mut plan)?;
    }
    let job = Job {
        plan,
        rounds: Vec::new(),
        store: &args.store,
        into: args.into.as_ref(),
        check_config,
        output: args.output,
        explain: args.explain,
        until_stdin_closes: args.until_stdin_closes,
    };
    let (report, subject) = if let Some(id) = crashed {
        job.report_crash(&id, quiet)?
    } else {
        perjury_run::start_again_after_a_crash();
        job.make(quiet)?
    };
    args.sequences
        .iter()
        .try_for_each(|folder| crate::kept_sequences::add(folder, &kept, &report))?;
    Ok(args.fail_on.code(&report, &known, &subject))
}

/// The run during which this process has crashed, before the program started again.
fn crashed_run() -> Option<RunId> {
    std::env::var(perjury_run::CRASHED_RUN).ok()?.parse().ok()
}

/// Prints a resolved plan, and on stderr what it will not show. Then fails if a file that it names would stop the run.
pub(super) fn show(plan: &RunPlan) -> Result<ExitCode> {
    for note in warnings(plan) {
        output::to_stderr(&format!("note    {note}"));
    }
    output::write(&serde_json::to_string_pretty(plan)?)?;
    plan.application.iter().try_for_each(|app| app.check_files()).map_err(usage)?;
    perjury_run::check_files(&plan.cluster).map_err(|e| usage(e.to_string()))?;
    Ok(ExitCode::SUCCESS)
}

/// The resolved plan, checked.
fn planned(args: &Args) -> Result<RunPlan> {
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    let mut settings = args.settings.clone();
    if let Some(name) = &args.plan {
        if NamedRun::named(name).is_none() {
            return from_file(Path::new(name), args, &clusters);
        }
        settings.named_plan = Some(name.clone());
    }
    let seed = args.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
    settings.resolve(args.name.as_deref(), seed, clusters.for_author(Author::User)).map_err(usage)
}

/// The plan of a file, with the few options that may accompany one.
fn from_file(path: &Path, args: &Args, clusters: &Clusters) -> Result<RunPlan> {
    let allowed = ["binary", "fail_fast"];
    let decided = args.settings.names().into_iter().find(|name| !allowed.contains(&name.as_str()));
    if let Some(option) = decided.or_else(|| args.seed.map(|_| "seed".to_owned())) {
        let option = option.replace('_', "-");
        return Err(usage(format!("--{option} cannot be used with a plan file, which sets it")));
    }
    let text = perjury_platform::text::read(path).map_err(|e| {
        if path.is_file() {
            return usage(format!("cannot read the plan {}: {e}", path.display()));
        }
        let named = NAMED_RUNS.map(|run| format!("\n  {}: {}", run.name, run.summary)).concat();
        let path = path.display();
        usage(format!("there is no plan {path:?}: {e}; give a file or one of these names:{named}"))
    })?;
    let is_toml = path.extension().is_some_and(|extension| extension == "toml");
    let parsed = if is_toml {
        toml::from_str(&text).map_err(|e| e.to_string())
    } else {
        serde_json::from_str(&text).map_err(|e| e.to_string())
    };
    let mut plan: RunPlan = parsed.map_err(|e| {
        usage(format!("{} is not a plan: {e}; give the plan.json of a run", path.display()))
    })?;
    if let Some(name) = &args.name {
        plan.name.clone_from(name);
    }
    plan.fail_fast |= args.settings.fail_fast == Some(true);
    // A run that has crashed was agreed to, and nothing more is started.
    let has_crashed = crashed_run().is_some();
    // The service's runs were admitted on submission, and again by the process that started this one.
    let consent = Consent::of(args.yes || args.into.is_some() || has_crashed, args.dry_run);
    accept(&mut plan, args.settings.binary.as_deref(), clusters, consent)?;
    Ok(plan)
}

/// Whether a plan from a file may start what it names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Consent {
    Ask,
    Given,
    /// It is only printed, so its secrets stay out.
    DryRun,
}

impl Consent {
    pub(super) fn of(yes: bool, dry_run: bool) -> Consent {
        match (yes, dry_run) {
            (_, true) => Consent::DryRun,
            (true, _) => Consent::Given,
            _ => Consent::Ask,
        }
    }
}

/// Checks a plan that was written elsewhere, with the program of this machine in the place of its own, and asks the user
/// before it may start anything.
pub(super) fn accept(
    plan: &mut RunPlan,
    binary: Option<&Path>,
    clusters: &Clusters,
    consent: Consent,
) -> Result<()> {
    let mut named = BTreeSet::new();
    if let Some(path) = binary {
        if !plan.cluster.takes_program() {
            let driver = &plan.cluster.driver;
            return Err(usage(format!(
                "--binary would have no effect, since the plan's cluster {driver} has no program to replace"
            )));
        }
        plan.cluster.binary = Some(path.to_owned());
        named.insert(Access::program(path));
    }
    let unmasked = plan.unmasked();
    if consent == Consent::DryRun {
        unmasked.err().inspect(|why| eprintln!("note    {why}"));
        return plan.validate().map_err(usage);
    }
    let (unmasked, variables) = unmasked.map_err(|why| usage(why.to_string()))?;
    unmasked.validate().map_err(usage)?;
    consent::agreed(std::iter::once(&*plan), clusters, &named, consent == Consent::Given)?;
    for name in variables {
        eprintln!(
            "note    the plan was stored without the value of ${name}, so the variable's current value is used"
        );
    }
    *plan = unmasked;
    Ok(())
}

/// A run to execute.
pub(super) struct Job<'a> {
    pub(super) plan: RunPlan,
    /// The rounds that its cluster is to have. It takes part in the last, and runs alone if there is none.
    pub(super) rounds: Vec<Vec<RunPlan>>,
    pub(super) store: &'a Path,
    pub(super) into: Option<&'a RunId>,
    pub(super) check_config: CheckConfig,
    pub(super) output: Output,
    pub(super) explain: bool,
    pub(super) until_stdin_closes: bool,
}

impl Job<'_> {
    /// Executes the run, prints the report and returns it.
    pub(super) fn make(self, quiet: bool) -> Result<(Report, Subject)> {
        self.make_under(&|_| None, quiet)
    }

    /// The same, with a line above the report.
    pub(super) fn make_under(
        self,
        heading: &dyn Fn(&Report) -> Option<String>,
        quiet: bool,
    ) -> Result<(Report, Subject)> {
        let store = stores::made(self.store)?;
        let console = Meter::new(quiet);
        leftovers::undo(self.store, &console);
        let this = std::env::current_exe()?;
        let check_config = calibrated(self.check_config.clone(), &store);
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
        let finished = runtime.block_on(async {
            let stop = signals::stop_of_run()?;
            if self.until_stdin_closes {
                stop_when_stdin_closes(stop.clone());
            }
            if !self.rounds.is_empty() {
                let rounds = Rounds::new(&store, &this, &check_config, &stop, &console);
                return Ok(super::rounds::repeat(rounds, &self.rounds, &self.plan, &stop).await);
            }
            let run = perjury_run::run(
                &self.plan,
                &store,
                self.into,
                &this,
                &check_config,
                &stop,
                &console,
            );
            std::io::Result::Ok(run.await)
        });
        drop(console);
        match finished? {
            Ok(finished) => {
                let header = finished.dir.header().ok().flatten().unwrap_or_default();
                let heading = heading(&finished.report);
                Ok((self.report(finished, heading, quiet)?, Subject::of(&header, None)))
            }
            Err(error @ (RunError::Plan(_) | RunError::Preflight(_))) => {
                Err(usage(error.to_string()))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Ends what the crashed run has left, checks its history and prints the report.
    fn report_crash(self, id: &RunId, quiet: bool) -> Result<(Report, Subject)> {
        let dir = stores::made(self.store)?.run_dir(id)?;
        // The journal's entries have this process as their owner, so nobody else would undo them yet.
        undo::replay(&dir.path().join(undo::FILE_NAME))?;
        let end = perjury_run::salvage(&dir, &self.check_config, "its process crashed")?;
        let problem = end.problem.unwrap_or_default();
        Stderr { quiet }.print(&format!("cut short: {problem}"));
        let Some(report) = dir.report::<Report>()? else { anyhow::bail!("{problem}") };
        let header = dir.header().ok().flatten().unwrap_or_default();
        let finished = Finished { dir, report, unsaved: None, timings: serde_json::json!({}) };
        Ok((self.report(finished, None, quiet)?, Subject::of(&header, None)))
    }

    /// Prints the report, with nothing after it that is less important.
    fn report(&self, finished: Finished, heading: Option<String>, quiet: bool) -> Result<Report> {
        let Finished { dir, report, unsaved, timings } = finished;
        let console = Stderr { quiet };
        if !report.is_of_application() {
            let plan = stores::typed(&dir.plan_path());
            let untested = left_to_audit(&report).join(", ");
            if !report.is_of_sequences() && !untested.is_empty() {
                console.print(&format!(
                    "note    not tested: {untested}. perjury audit tries them all"
                ));
            }
            console.print(&format!("again   perjury run --plan {plan}"));
        }
        console.print(&match self.output {
            Output::Text => String::new(),
            _ => format!("report  perjury open {}", stores::typed(dir.path())),
        });
        heading.iter().try_for_each(|line| output::write(line))?;
        if self.explain {
            let (history, _) = check::read(&[dir.path().to_owned()], None)?;
            output::explain(&report, &history)?;
        }
        let mut next = Next::of_run(dir.path(), self.explain);
        next.extend(Next::of_crash_point(dir.path(), &report));
        // An application's names are in its rows.
        let needs_rows = self.output.is_export() && report.is_of_application();
        let rows = needs_rows.then(|| check::read(&[dir.path().to_owned()], None)).transpose()?;
        let (path, judged) =
            (dir.history_path(), CheckArguments::of(&serde_json::json!(report.contract)));
        let check: &dyn Fn(&History) -> Report = &|history| judged.check(history);
        let about = About { rows: rows.as_ref().map(|(all, _)| (all, check)), ..About::at(&path) };
        output::print(self.output, &report, about, &next, timings)?;
        if let Some(why) = unsaved {
            output::to_stderr(&format!("perjury: the report above was not saved: {why}"));
        }
        Ok(report)
    }
}

/// Adds the estimate from the store's newest calibration.
pub(super) fn calibrated(check_config: CheckConfig, store: &Store) -> CheckConfig {
    let calibrations = Calibrations::of(store);
    let said = move |plan: &_, coverage: &_| {
        calibrations.latest().map(|known| power(&known, plan, Some(coverage)))
    };
    CheckConfig { calibration: Some(Arc::new(said)), ..check_config }
}

/// Reads standard input to its end on a thread of its own: the end comes when the last holder of the other side is gone,
/// also when it was killed.
fn stop_when_stdin_closes(stop: Stop) {
    std::thread::spawn(move || {
        // An error is an end, too.
        let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
        stop.ask();
    });
}

/// The names of the promises that a run did not test, and that an audit of any cluster plans runs for.
fn left_to_audit(report: &Report) -> Vec<&'static str> {
    let left = report.promises.iter().filter(|(promise, result)| {
        matches!(result, perjury_report::promise::PromiseResult::NotTested { .. })
            && perjury_run::Workload::embedded().any(|workload| workload.tries(*promise))
    });
    left.map(|(promise, _)| promise.name()).collect()
}
