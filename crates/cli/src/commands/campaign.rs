//! `perjury campaign`: many runs from one plan file.

use crate::consent;
use crate::exit::{self, usage};
use crate::known::{Known, KnownArgs};
use crate::output;
use crate::signals::stop_on_signal;
use crate::stores;
use anyhow::Result;
use chrono::Utc;
use clap::Subcommand;
use perjury_campaign::{
    Campaign, CampaignRun, CampaignStore, CampaignStoreError, Change, PlanError, ProcessExecutor,
    Queue, RequestedState, Until, plan_schema, resolve_plan,
};
use perjury_checker::Verdict;
use perjury_run::{Access, Author, CheckConfig, Clusters, MachineClusters, never_injected};
use perjury_store::Store;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Arguments of `perjury campaign`.
#[derive(clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE", global = true)]
    store: PathBuf,
}

#[derive(Subcommand)]
enum Command {
    /// Execute the runs of a plan file and wait for them. The exit code is that of the worst verdict.
    Run {
        /// A TOML plan file, or the name of an example; `perjury campaign plans` lists them.
        plan: String,
        /// Name of the campaign [default: the one in the file].
        #[arg(long)]
        name: Option<String>,
        /// Print the resolved plan of each run and exit.
        #[arg(long)]
        dry_run: bool,
        /// Queue the campaign and exit. A `perjury serve` on the same store executes it.
        #[arg(long)]
        detach: bool,
        /// Do not ask before using the programs, files, variables and addresses that the plan names.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        known: KnownArgs,
    },
    /// List the campaigns, newest first.
    List,
    /// Show one campaign with its runs.
    Show {
        /// Identifier of the campaign.
        id: String,
    },
    /// Start no further runs until the campaign is resumed. A run in progress finishes.
    Pause {
        /// Identifier of the campaign.
        id: String,
    },
    /// Resume a paused campaign.
    Resume {
        /// Identifier of the campaign.
        id: String,
    },
    /// Cancel a campaign. A run in progress is stopped early and checked.
    Cancel {
        /// Identifier of the campaign.
        id: String,
    },
    /// List the example plans, or print one.
    Plans {
        /// Name of the example to print.
        name: Option<String>,
    },
    /// Print the JSON Schema of plan files.
    Schema,
}

pub(crate) fn run(args: Args, quiet: bool) -> Result<ExitCode> {
    let open = |store: Result<Store>| -> Result<CampaignStore> {
        Ok(CampaignStore::open(Arc::new(store?))?)
    };
    let campaigns = || open(stores::there(&args.store));
    match args.command {
        Command::Schema => print(&plan_schema())?,
        Command::Plans { name } => return plans(name.as_deref()),
        Command::List => list(&campaigns()?, quiet)?,
        Command::Show { id } => {
            let campaign = campaigns()?.load(&id).map_err(unknown)?;
            print(&described(&campaign))?;
        }
        Command::Pause { id } => steer(&campaigns()?, &id, RequestedState::Pause)?,
        Command::Resume { id } => steer(&campaigns()?, &id, RequestedState::Run)?,
        Command::Cancel { id } => steer(&campaigns()?, &id, RequestedState::Cancel)?,
        Command::Run { plan, name, dry_run, detach, yes, known } => {
            let known = known.read()?;
            let campaigns = open(stores::made(&args.store))?;
            let toml = text(&plan)?;
            let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
            let (plan, runs) = resolve_plan(
                &toml,
                name.as_deref(),
                clusters.for_author(Author::User),
                campaigns.store(),
            )
            .map_err(to_usage_error)?;
            if dry_run {
                for run in &runs {
                    if let Some(note) = never_injected(&run.plan) {
                        output::to_stderr(&format!("note    {}: {note}", run.summary));
                    }
                }
                print(&json!({"name": plan.name, "runs": runs}))?;
                return Ok(ExitCode::SUCCESS);
            }
            let plans = runs.iter().map(|run| &run.plan);
            let agreed = if detach {
                // The service executes these runs without asking.
                plans
                    .clone()
                    .try_for_each(|plan| clusters.admit(plan, &BTreeSet::new()))
                    .map_err(usage)?;
                BTreeSet::new()
            } else {
                consent::agreed(plans, &clusters, &BTreeSet::new(), yes)?
            };
            let campaign = campaigns
                .create(&plan.name, &toml, plan.rerun_interrupted, &runs, Utc::now())
                .map_err(|e| usage(e.to_string()))?;
            output::write(&campaign.id)?;
            if !detach {
                super::leftovers::undo(&args.store, &super::run::Stderr { quiet });
                let executor =
                    executor(&args.store, Arc::new(MachineClusters::new(clusters)), agreed)?;
                return wait(&campaigns, &campaign.id, executor, &known, quiet);
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn list(campaigns: &CampaignStore, quiet: bool) -> Result<()> {
    let all = campaigns.list();
    if all.is_empty() && !quiet {
        eprintln!("there are no campaigns yet; start one with `perjury campaign run PLAN`");
    }
    for c in all {
        let n = c.counts();
        output::write(&format!(
            "{}\t{}\t{} of {} made\t{} invalid, {} valid, {} unknown",
            c.id,
            c.state.as_str(),
            n.done + n.interrupted,
            n.total,
            n.invalid,
            n.valid,
            n.unknown
        ))?;
    }
    Ok(())
}

fn print(value: &Value) -> Result<()> {
    output::write(&serde_json::to_string_pretty(value)?)
}

fn described(campaign: &Campaign) -> Value {
    let mut value = json!(campaign);
    value["counts"] = json!(campaign.counts());
    value["estimate"] = json!(campaign.estimate());
    value
}

fn plans(name: Option<&str>) -> Result<ExitCode> {
    let Some(name) = name else {
        for plan in perjury_campaign::EXAMPLE_PLANS {
            output::write(&format!("{}\t{}", plan.name, plan.summary))?;
        }
        return Ok(ExitCode::SUCCESS);
    };
    output::write(named(name).ok_or_else(|| usage(no_such(name)))?)?;
    Ok(ExitCode::SUCCESS)
}

fn named(name: &str) -> Option<&'static str> {
    perjury_campaign::EXAMPLE_PLANS.iter().find(|p| p.name == name).map(|p| p.toml)
}

fn no_such(name: &str) -> String {
    let names: Vec<&str> = perjury_campaign::EXAMPLE_PLANS.iter().map(|p| p.name).collect();
    format!("there is no example plan {name:?}; the examples are: {}", names.join(", "))
}

/// The content of a plan file, or of a bundled plan.
fn text(plan: &str) -> Result<String> {
    match std::fs::read_to_string(plan) {
        Ok(text) => Ok(text),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => named(plan)
            .map(str::to_owned)
            .ok_or_else(|| usage(format!("there is no file {plan}, and {}", no_such(plan)))),
        Err(e) => Err(usage(format!("cannot read the plan {plan}: {e}"))),
    }
}

fn to_usage_error(errors: Vec<PlanError>) -> anyhow::Error {
    let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
    usage(format!("the plan is not valid:\n  {}", lines.join("\n  ")))
}

fn unknown(error: CampaignStoreError) -> anyhow::Error {
    let hint = match error {
        CampaignStoreError::NoSuchCampaign { .. } => "; `perjury campaign list` names them",
        _ => "",
    };
    usage(format!("{error}{hint}"))
}

/// Requests a state. If no executor is running, it takes effect here.
fn steer(campaigns: &CampaignStore, id: &str, wanted: RequestedState) -> Result<()> {
    let campaign = campaigns.request(id, wanted).map_err(unknown)?;
    output::write(&format!("{}\t{}", campaign.id, campaign.state.as_str()))
}

/// Waits for a campaign. Where no service executes the campaigns of this store, this process does.
fn wait(
    campaigns: &CampaignStore,
    id: &str,
    executor: ProcessExecutor,
    known: &Known,
    quiet: bool,
) -> Result<ExitCode> {
    let queue = Queue::new(campaigns.clone(), Arc::new(executor), CheckConfig::default());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let worked = runtime.block_on(async {
        let stop = CancellationToken::new();
        stop_on_signal(stop.clone());
        let (mut changes, seen) = (queue.changes(), campaigns.clone());
        let reporter = tokio::spawn(async move {
            while let Ok(change) = changes.recv().await {
                if let (Change::Campaign(id), false) = (&change, quiet) {
                    print_progress(&seen, id);
                }
            }
        });
        let worked = loop {
            let worked = queue.work(&stop, &Until::Over(id.to_owned())).await;
            let over = campaigns.load(id).map_or(true, |c| c.state.is_over());
            if worked.is_err() || over || stop.is_cancelled() || is_paused(campaigns, id) {
                break worked;
            }
        };
        reporter.abort();
        worked
    });
    worked?;
    Ok(exit::of(worst(campaigns.store(), &campaigns.load(id)?, known)))
}

fn is_paused(campaigns: &CampaignStore, id: &str) -> bool {
    campaigns.requested_state(id) == RequestedState::Pause
}

fn print_progress(campaigns: &CampaignStore, id: &str) {
    let Ok(campaign) = campaigns.load(id) else { return };
    let n = campaign.counts();
    eprintln!(
        "{id}: {} of {} made, {} invalid, {} valid, {} unknown",
        n.done + n.interrupted,
        n.total,
        n.invalid,
        n.valid,
        n.unknown
    );
}

/// Runs are executed by this same program.
pub(super) fn executor(
    store: &Path,
    clusters: Arc<MachineClusters>,
    agreed: BTreeSet<Access>,
) -> Result<ProcessExecutor> {
    Ok(ProcessExecutor {
        program: std::env::current_exe()?,
        store: store.to_owned(),
        clusters,
        agreed,
    })
}

/// Invalid beats unknown beats valid; a run without a verdict is unknown, and one with only known findings is valid.
fn worst(store: &Store, campaign: &Campaign, known: &Known) -> Verdict {
    let verdict = |run: &CampaignRun| {
        let run = store.load(&run.run.as_ref()?.parse().ok()?).ok()?;
        known.verdict(&run.summary)
    };
    let verdicts: Vec<Option<Verdict>> = campaign.runs.iter().map(verdict).collect();
    if verdicts.contains(&Some(Verdict::Invalid)) {
        return Verdict::Invalid;
    }
    let all_valid = verdicts.iter().all(|verdict| *verdict == Some(Verdict::Valid));
    if all_valid { Verdict::Valid } else { Verdict::Unknown }
}
