//! `perjury doctor`: says what would keep a cluster from forming, and tries it.

use super::run::Stderr;
use crate::exit::{self, usage};
use crate::output;
use crate::signals::stop_on_signal;
use crate::text_or_json::TextOrJson;
use anyhow::Result;
use perjury_cluster::contact::ContactError;
use perjury_cluster::doctor::{self, Finding, Severity};
use perjury_cluster::privileges::{external_faults, possible_faults};
use perjury_cluster::probe::Security;
use perjury_cluster::{
    Cluster, Driver, FaultType, FormationError, GuardCommand, LikelyCause, RunContext, Scratch,
    compare,
};
use perjury_run::{Author, Clusters, Console, RunError, RunPlan, Settings};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// Arguments of `perjury doctor`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// The options of the run to examine.
    #[command(flatten)]
    settings: Settings,
    /// Do not start or download anything.
    #[arg(long)]
    no_start: bool,
    /// Examine the plan.json of a run instead of command-line options. The plan may only use programs, files and addresses that
    /// are in this machine's clusters.toml.
    #[arg(long, value_name = "FILE")]
    plan: Option<PathBuf>,
    /// Compare two configurations instead: files or directories, such as those of two runs.
    #[arg(long, num_args = 2, value_names = ["A", "B"])]
    compare: Option<Vec<PathBuf>>,
    /// Directory that holds the runs. Anything that killed runs left behind on this machine is cleaned up.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    #[command(flatten)]
    form: TextOrJson,
}

/// What was found.
#[derive(Default)]
struct Diagnosis {
    /// The steps to a running cluster that worked, each with how.
    steps: Vec<(&'static str, String)>,
    /// The commands that allow every workload there.
    acls: Vec<String>,
    findings: Vec<Finding>,
    faults: Vec<(FaultType, Result<(), String>)>,
    formation_ms: Option<u64>,
    failure: Option<Box<FormationError>>,
}

impl Diagnosis {
    fn is_bad(&self) -> bool {
        self.failure.is_some() || self.findings.iter().any(|f| f.severity == Severity::Error)
    }

    fn json(&self) -> Value {
        let faults = self.faults.iter().map(|(fault, can)| {
            json!({ "fault": fault, "needs": fault.domain(), "possible": can.is_ok(), "why": can.as_ref().err() })
        });
        json!({
            "schema": "perjury.doctor/1",
            "healthy": !self.is_bad(),
            "steps": self.steps.iter().map(|(step, how)| json!({ "step": step, "how": how })).collect::<Vec<_>>(),
            "acls": self.acls,
            "findings": self.findings,
            "faults": faults.collect::<Vec<_>>(),
            "formation_ms": self.formation_ms,
            "failure": self.failure,
        })
    }

    fn text(&self) -> String {
        let mut lines =
            Vec::from_iter(self.steps.iter().map(|(step, how)| format!("{step:<8}{how}")));
        lines.extend(self.acls.iter().map(|command| format!("        {command}")));
        for finding in &self.findings {
            let how = if finding.severity == Severity::Error { "wrong" } else { "careful" };
            lines.push(format!("{how:<8}{}", finding.what));
            lines.push(format!("        to fix: {}", finding.fix));
        }
        if let Some(failure) = &self.failure {
            lines.push(format!("failed  {failure}"));
            if !failure.log_tail.is_empty() {
                lines.push("        its last lines:".to_owned());
                lines.extend(failure.log_tail.iter().map(|line| format!("          {line}")));
            }
        }
        if let Some(ms) = self.formation_ms {
            lines.push(format!("formed  in {ms} ms"));
        }
        for (fault, can) in &self.faults {
            let fault = fault.to_string();
            match can {
                Ok(()) => lines.push(format!("fault   {fault:<17} can be injected")),
                Err(why) => lines.push(format!("fault   {fault:<17} cannot: {why}")),
            }
        }
        let verdict = if self.is_bad() { "something is wrong" } else { "nothing is wrong" };
        lines.push(verdict.to_owned());
        lines.join("\n")
    }
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    if let Some([left, right]) = args.compare.as_deref() {
        return compare_two(left, right, args.form.is_json());
    }
    let mut plan = planned(args)?;
    let this = std::env::current_exe()?;
    let console = Stderr { quiet };
    for note in perjury_run::warnings(&plan) {
        console.print(&format!("note    {note}"));
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let left_behind = super::leftovers::clean_up(&args.store);
    let folder = Scratch::new("doctor")?;
    let diagnosis = runtime.block_on(async {
        if args.no_start && plan.cluster.compose.is_some() {
            return unstarted_containers(&plan).await;
        }
        let stop = CancellationToken::new();
        stop_on_signal(stop.clone());
        let guard = GuardCommand { program: this.clone(), args: vec!["guard".into()] };
        let context = RunContext::new(folder.path().into(), Instant::now()).with_guard(guard);
        let fetched =
            if args.no_start { Ok(()) } else { perjury_run::fetch(&plan.cluster, &console).await };
        let driver = match fetched {
            Ok(()) => tokio::select! {
                made = perjury_run::driver(&plan.cluster, &plan.worker.client, &this, context) => made,
                () = stop.cancelled() => Err(RunError::Preflight("it was interrupted before the cluster was found".into())),
            },
            Err(error) => Err(error),
        };
        let driver = match driver {
            Ok(driver) => driver,
            Err(RunError::Preflight(why) | RunError::Plan(why)) => {
                return Err(usage(why));
            }
            Err(error) => return Err(error.into()),
        };
        // Two doctors may examine one cluster.
        plan.worker.topic.topic += &format!("-{}", std::process::id());
        perjury_run::adapt(&mut plan, driver.as_ref()).await.map_err(usage)?;
        let options = perjury_run::options(&plan.cluster, &plan.worker.client)?;
        let so_far = way_in(&plan, driver.as_ref(), &options.probe.security()).await;
        let cluster = Arc::new(Cluster::new(driver, options));
        Ok(examine(&cluster, so_far, &plan, args.no_start, &stop, &console).await)
    });
    drop(folder);
    let mut diagnosis = diagnosis?;
    diagnosis.findings.splice(0..0, left_behind);
    if args.form.is_json() {
        output::write(&serde_json::to_string_pretty(&diagnosis.json())?)?;
    } else {
        output::write(&diagnosis.text())?;
    }
    Ok(ExitCode::from(if diagnosis.is_bad() { exit::INVALID } else { exit::VALID }))
}

/// The plan of the run that is to be made.
fn planned(args: &Args) -> Result<RunPlan> {
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    let Some(path) = &args.plan else {
        return args.settings.resolve(None, 0, clusters.for_author(Author::User)).map_err(usage);
    };
    if let Some(option) = args.settings.names().first() {
        let option = option.replace('_', "-");
        return Err(usage(format!("--{option} cannot be used with a plan file, which sets it")));
    }
    let wrong = |why: String| {
        usage(format!("{} is not a plan: {why}; give the plan.json of a run", path.display()))
    };
    let text = perjury_platform::text::read(path).map_err(|e| wrong(e.to_string()))?;
    let plan: RunPlan = serde_json::from_str(&text).map_err(|e| wrong(e.to_string()))?;
    plan.validate().map_err(usage)?;
    clusters.admit(&plan, &BTreeSet::new()).map_err(usage)?;
    Ok(plan)
}

/// What can be known of a compose file before it is started.
async fn unstarted_containers(plan: &RunPlan) -> Result<Diagnosis> {
    perjury_run::check_files(&plan.cluster).map_err(|error| usage(error.to_string()))?;
    let engine = perjury_cluster::drivers::containers::engine().await.map_err(usage)?;
    let steps = vec![("engine", format!("{engine} answers"))];
    Ok(Diagnosis { steps, faults: external_faults(|_| Ok(())), ..Diagnosis::default() })
}

/// What a run finds before it begins. The driver of a running cluster has passed address, TLS and login, or there would be none.
async fn way_in(plan: &RunPlan, driver: &dyn Driver, security: &Security) -> Diagnosis {
    let mut diagnosis =
        Diagnosis { findings: perjury_run::denials(plan, driver).await, ..Diagnosis::default() };
    if plan.cluster.is_found() {
        let tls = security.tls.as_ref().map_or("not used", |_| "the handshake succeeded");
        let login = security.login.as_ref().map_or_else(
            || "none".to_owned(),
            |login| format!("{} by {}", login.user().unwrap_or("a token"), login.mechanism()),
        );
        let acls =
            if diagnosis.findings.is_empty() { "nothing is denied" } else { "something is denied" };
        diagnosis.steps = vec![
            ("address", format!("the cluster lists {}", driver.bootstrap_servers())),
            ("TLS", tls.to_owned()),
            ("login", login),
            (
                "ACLs",
                format!(
                    "{acls}; if the cluster has an authorizer, these ACLs allow every workload:"
                ),
            ),
        ];
        diagnosis.acls = perjury_run::acl_commands(plan, security);
    }
    diagnosis.findings.extend(perjury_run::too_few_brokers(plan, driver));
    diagnosis
}

async fn examine(
    cluster: &Cluster,
    mut diagnosis: Diagnosis,
    plan: &RunPlan,
    no_start: bool,
    stop: &CancellationToken,
    console: &dyn Console,
) -> Diagnosis {
    let driver: &Arc<dyn Driver> = cluster.driver();
    diagnosis.findings.splice(..0, driver.preflight().await);
    diagnosis.findings.extend(doctor::check_clock());
    diagnosis.faults = possible_faults(driver.as_ref()).await;
    if no_start || diagnosis.is_bad() {
        return diagnosis;
    }
    console.print(&format!(
        "waiting for {} to become ready",
        perjury_report::words::counted(driver.nodes().len() as u64, "node", "nodes")
    ));
    let limit = Duration::from_millis(plan.cluster.formation_limit_ms);
    let formed = tokio::select! {
        formed = perjury_run::form(cluster, limit, console) => Some(formed),
        () = stop.cancelled() => None,
    };
    match formed {
        Some(Ok(formation)) => {
            diagnosis.formation_ms = Some(formation.formation_ms);
            let formation = Duration::from_millis(formation.formation_ms);
            stop.run_until_cancelled(make_contact(&mut diagnosis, plan, cluster, formation)).await;
            let trial = async {
                if diagnosis.is_bad() {
                    Ok(None)
                } else {
                    perjury_run::try_driver(plan, cluster, console).await
                }
            };
            match stop.run_until_cancelled(trial).await.unwrap_or(Ok(None)) {
                Ok(shown) => diagnosis.steps.extend(shown.map(|how| ("client", how))),
                Err(why) => {
                    let cause = LikelyCause::known(
                        "client-driver",
                        why,
                        "see Client drivers in the manual",
                    );
                    diagnosis.findings.push(Finding::new(Severity::Error, cause));
                }
            }
            // Complaints such as of a peer that cannot be reached come a little after the cluster has formed.
            tokio::select! {
                () = tokio::time::sleep(Duration::from_secs(2)) => {}
                () = stop.cancelled() => {}
            }
        }
        Some(Err(error)) => diagnosis.failure = Some(error),
        None => {}
    }
    diagnosis.findings.extend(driver.complaints());
    cluster.shutdown().await;
    diagnosis
}

/// Adds what the first contact shows. What only other workloads than the plan's need is a warning.
async fn make_contact(
    diagnosis: &mut Diagnosis,
    plan: &RunPlan,
    cluster: &Cluster,
    formation: Duration,
) {
    let finding = |severity, ContactError { problem, fix }| {
        Finding::new(severity, LikelyCause::known("first-contact", problem, fix))
    };
    let began = Instant::now();
    let contact = match perjury_run::first_contact(plan, cluster, formation, true).await {
        Ok(contact) => contact,
        Err(error) => return diagnosis.findings.push(finding(Severity::Error, error)),
    };
    let (requests, ms) = (contact.requests.join(", "), began.elapsed().as_millis());
    diagnosis.steps.push(("contact", format!("{requests} were answered in {ms} ms")));
    let notes = contact
        .notes
        .iter()
        .cloned()
        .chain(perjury_run::note_on_refused(&contact.refused_settings));
    diagnosis.steps.extend(notes.map(|note| ("note", note)));
    let fatal = perjury_run::fit(&mut plan.clone(), &contact).err();
    let is_other =
        |one: &ContactError| fatal.as_ref().is_none_or(|fatal| fatal.problem != one.problem);
    let lacking = Vec::from_iter(
        [contact.no_idempotence, contact.no_groups].into_iter().flatten().filter(is_other),
    );
    diagnosis.findings.extend(fatal.map(|error| finding(Severity::Error, error)));
    diagnosis.findings.extend(lacking.into_iter().map(|error| finding(Severity::Warning, error)));
}

fn compare_two(left: &std::path::Path, right: &std::path::Path, as_json: bool) -> Result<ExitCode> {
    let differences = compare::compare(left, right).map_err(|error| usage(error.to_string()))?;
    if as_json {
        output::write(&serde_json::to_string_pretty(&differences)?)?;
        return Ok(ExitCode::SUCCESS);
    }
    let or_unset = |value: &Option<String>| value.clone().unwrap_or_else(|| "(not set)".to_owned());
    let rows: Vec<[String; 3]> = differences
        .iter()
        .map(|d| [d.setting.clone(), or_unset(&d.left), or_unset(&d.right)])
        .collect();
    let width =
        |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let (first, second) = (width(0), width(1));
    for [setting, left, right] in &rows {
        output::write(&format!("{setting:<first$}  {left:<second$}  {right}"))?;
    }
    if rows.is_empty() {
        output::write("no setting differs")?;
    }
    Ok(ExitCode::SUCCESS)
}
