//! `perjury campaign`: many runs from one plan file.

mod archive;
mod launch;
mod upload;
mod waiting;

pub(super) use launch::{Ended, Launch, LaunchArgs};
pub(super) use waiting::{executor, wait};

use super::runs;
use crate::consent;
use crate::exit::usage;
use crate::fail_on::FailOn;
use crate::known::{Known, KnownArgs};
use crate::output;
use crate::scorecard;
use crate::stores;
use crate::style::{self, COLUMNS, PLAIN};
use anyhow::Result;
use chrono::Utc;
use clap::Subcommand;
use perjury_campaign::audit::Scorecard;
use perjury_campaign::shrink::ShrinkResult;
use perjury_campaign::{
    Campaign, CampaignRun, CampaignState, CampaignStore, CampaignStoreError, Digest, Overview,
    PlanError, RequestedState, Resolved, Timetables, parse_plan, plan_schema,
};
use perjury_checker::Verdict;
use perjury_checker::ledger::Fates;
use perjury_history::Header;
use perjury_privacy::Filter;
use perjury_render::{Origin, RunResult, junit_of_all};
use perjury_run::{Clusters, warnings};
use perjury_store::{Index, Run, Store};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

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
    /// Execute the runs of a plan file and wait for them. The worst verdict determines the exit code.
    Run(Box<RunArgs>),
    /// List the campaigns, newest first.
    List {
        /// Format of the list.
        #[arg(short, long, default_value = "text")]
        output: ListForm,
    },
    /// Show one campaign with its runs.
    Show {
        /// Identifier of the campaign, or a name, which selects the newest campaign with that name.
        id: String,
        /// Format [default: text on a terminal, else json].
        #[arg(short, long)]
        output: Option<Form>,
    },
    /// Start no further runs until the campaign is resumed. A run in progress finishes.
    Pause {
        /// Identifier of the campaign.
        id: String,
    },
    /// Resume a paused or interrupted campaign. A cancelled campaign cannot be resumed.
    ///
    /// If the campaign has begun and no `perjury serve` uses the store, this command executes the remaining runs, and the worst
    /// verdict determines its exit code.
    Resume(ResumeArgs),
    /// Cancel a campaign permanently. A run in progress is stopped early and checked.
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

#[derive(clap::Args)]
struct RunArgs {
    /// A TOML plan file, or the name of an example; `perjury campaign plans` lists them.
    plan: String,
    /// Name of the campaign [default: the name in the plan file].
    #[arg(long)]
    name: Option<String>,
    /// Print the resolved plan of each run and exit.
    #[arg(long)]
    dry_run: bool,
    /// Queue the campaign and exit. A `perjury serve` on the same store executes it.
    #[arg(long, conflicts_with_all = ["fail_on", "only_new", "shard", "upload"])]
    detach: bool,
    /// Store the plan with a recurring schedule and exit. A `perjury serve` on the same store executes it, with new seeds each time.
    ///
    /// Give minute, hour, day, month and day of the week, in UTC: "0 2 * * *" is every day at 02:00.
    #[arg(long, value_name = "EXPRESSION", conflicts_with_all = ["dry_run", "detach", "output", "fail_on", "build", "verify_fixes", "only_new", "shard", "upload"])]
    cron: Option<String>,
    /// Print the result in this format, instead of the campaign's identifier.
    #[arg(short, long, conflicts_with_all = ["detach", "dry_run"])]
    output: Option<Form>,
    /// Do not ask before using the programs, files, variables and addresses that the plan names.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    known: KnownArgs,
    #[command(flatten)]
    fail_on: FailOn,
    #[command(flatten)]
    launch: LaunchArgs,
}

#[derive(clap::Args)]
struct ResumeArgs {
    /// Identifier of the campaign.
    id: String,
    /// Leave the remaining runs to a `perjury serve` on the same store, and exit.
    #[arg(long, conflicts_with = "fail_on")]
    detach: bool,
    /// Do not ask before using the programs, files, variables and addresses that the plan names.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    known: KnownArgs,
    #[command(flatten)]
    fail_on: FailOn,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Form {
    Text,
    Json,
    Junit,
    Markdown,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum ListForm {
    Text,
    Json,
}

pub(crate) fn run(args: Args, quiet: bool) -> Result<ExitCode> {
    let open = |store: Result<Store>| -> Result<CampaignStore> {
        Ok(CampaignStore::open(Arc::new(store?))?)
    };
    let campaigns = || open(stores::there(&args.store));
    match args.command {
        Command::Schema => print(&plan_schema())?,
        Command::Plans { name } => return plans(name.as_deref()),
        Command::List { output } => list(&campaigns()?, output, quiet)?,
        Command::Show { id, output } => show(&campaigns()?, &id, output)?,
        Command::Pause { id } => steer(&campaigns()?, &id, RequestedState::Pause)?,
        Command::Resume(args) => return resume(&campaigns()?, &args, quiet),
        Command::Cancel { id } => steer(&campaigns()?, &id, RequestedState::Cancel)?,
        Command::Run(run) => return start(&run, &args.store, quiet),
    }
    Ok(ExitCode::SUCCESS)
}

fn start(args: &RunArgs, store: &Path, quiet: bool) -> Result<ExitCode> {
    let known = args.known.read()?;
    let campaigns = CampaignStore::open(Arc::new(stores::made(store)?))?;
    let toml = text(&args.plan)?;
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    let mut plan = parse_plan(&toml).map_err(|error| to_usage_error(vec![error]))?;
    plan.name = args.name.clone().filter(|name| !name.trim().is_empty()).unwrap_or(plan.name);
    if let Some(cron) = &args.cron {
        let set = Timetables::of(&campaigns).set(
            &plan.name,
            Some(toml),
            cron,
            false,
            &clusters,
            Utc::now(),
        );
        let next = set.map_err(|e| usage(e.to_string()))?.next.unwrap_or_default();
        output::write(&format!(
            "{} runs next at {next}, if `perjury serve` uses this store",
            plan.name
        ))?;
        return Ok(ExitCode::SUCCESS);
    }
    let launch = Launch::of(&args.launch, &campaigns, &clusters, plan, toml)?;
    let (name, runs) = (&launch.submission.plan.name, &launch.submission.runs);
    if args.dry_run || !quiet {
        warn(runs);
    }
    let mut plans = launch.submission.all_runs().map(|run| &run.plan);
    if args.dry_run {
        let mut shown = json!({"name": name, "runs": runs});
        if launch.submission.plan.verify_fixes {
            shown["replays"] = json!(launch.submission.replays.runs);
        }
        print(&shown)?;
        plans
            .try_for_each(|plan| perjury_run::check_files(&plan.cluster))
            .map_err(|e| usage(e.to_string()))?;
        return Ok(ExitCode::SUCCESS);
    }
    if args.detach {
        // The service executes these runs without asking.
        plans.try_for_each(|plan| clusters.admit(plan, &BTreeSet::new())).map_err(usage)?;
        output::write(&launch.submit()?.id)?;
        return Ok(ExitCode::SUCCESS);
    }
    let agreed = consent::agreed(plans, &clusters, &BTreeSet::new(), args.yes)?;
    let announce =
        |campaign: &Campaign| args.output.map_or_else(|| output::write(&campaign.id), |_| Ok(()));
    let ended = launch.execute(agreed, &announce, quiet)?;
    if let Some(campaign) = ended.campaign.as_ref().filter(|_| args.output.is_some()) {
        show(&campaigns, &campaign.id, args.output)?;
    }
    conclude(&campaigns, &ended, (&known, &args.fail_on), quiet || args.output == Some(Form::Text))
}

/// Tells what runs will not show, each warning once.
fn warn(runs: &[Resolved]) {
    let mut told = BTreeSet::new();
    for run in runs {
        for note in warnings(&run.plan).into_iter().filter(|note| told.insert(note.clone())) {
            output::to_stderr(&format!("note    {}: {note}", run.summary));
        }
    }
}

fn list(campaigns: &CampaignStore, form: ListForm, quiet: bool) -> Result<()> {
    let all = Vec::from_iter(campaigns.list().into_iter().map(|one| campaigns.as_it_stands(one)));
    if form == ListForm::Json {
        let line = |one: &Campaign| json!({"id": one.id, "name": one.name, "state": one.state, "counts": one.counts()});
        return print(&all.iter().map(line).collect());
    }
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

fn show(campaigns: &CampaignStore, id: &str, form: Option<Form>) -> Result<()> {
    let newest = |error| campaigns.list().into_iter().find(|one| one.name == id).ok_or(error);
    let campaign = campaigns.as_it_stands(campaigns.load(id).or_else(newest).map_err(unknown)?);
    if form == Some(Form::Junit) {
        return output::write(&junit(campaigns.store(), &campaign));
    }
    if form == Some(Form::Markdown) {
        let index = Index::open(Arc::clone(campaigns.store()))?;
        return output::write(&Overview::read(&campaign, campaigns, &index)?.markdown(&campaign));
    }
    if form.map_or(!std::io::stdout().is_terminal(), |form| form == Form::Json) {
        let mut value = json!(campaign);
        value["counts"] = json!(campaign.counts());
        value["estimate"] = json!(campaign.estimate());
        if !campaign.is_repetition() {
            value["digest"] =
                json!(Digest::read(&campaign, &Index::open(Arc::clone(campaigns.store()))?)?);
        }
        if let Some(card) = Scorecard::of(&campaign) {
            value["audit"] = json!(card);
        }
        if let Some(result) = ShrinkResult::of(&campaign) {
            value["shrink"] = json!(result);
        }
        return print(&value);
    }
    output::write_styled(&text_of(campaigns, &campaign)?)
}

pub(super) fn junit(store: &Store, campaign: &Campaign) -> String {
    let lacking = campaign.missing_shards().or(campaign.problem.clone());
    let lacking = lacking
        .map(|why| (RunResult::Unreported, Origin { suite: Some(why), ..Origin::default() }));
    let runs = campaign.runs.iter().map(|run| {
        let mut origin =
            Origin { suite: Some(run.summary.clone()), run: run.run.clone(), ..Origin::default() };
        let result =
            stored(store, run).and_then(|Run { report, header, plan, summary, .. }| {
                let filter = Filter::of(&header.unwrap_or_default(), &plan.unwrap_or_default());
                origin.suite = Some(filter.text(&run.summary).into());
                if summary.only_stand_in_failed() {
                    let why = "Only Perjury's own librdkafka broke a promise, and not the library.";
                    return Some(RunResult::Inconclusive(why));
                }
                let export =
                    filter.export(&serde_json::from_value(report?).ok()?, &Header::default());
                Some(RunResult::Checked(Box::new(export)))
            });
        (result.unwrap_or(RunResult::Unreported), origin)
    });
    junit_of_all(runs.chain(lacking))
}

/// Its runs as a table, its conclusion, and the command that opens its first violation.
fn text_of(campaigns: &CampaignStore, campaign: &Campaign) -> Result<String> {
    if let Some(result) = ShrinkResult::of(campaign) {
        return Ok(super::shrink::rerun::text(&result, campaigns.store().root()));
    }
    let overview =
        Overview::read(campaign, campaigns, &Index::open(Arc::clone(campaigns.store()))?)?;
    let cells = overview.settings.iter().flat_map(|setting| setting.cells.iter().flatten());
    let words = BTreeMap::from_iter(
        cells.filter_map(|cell| Some((cell.run, cell.verdict_in_words.as_deref()?))),
    );
    let row = |run: &CampaignRun| {
        let [verdict, records, finding] = match stored(campaigns.store(), run) {
            Some(stored) => runs::outcome(&stored.summary),
            None => match words.get(&run.index) {
                Some(verdict) => {
                    [*verdict, "", "the run was deleted"].map(|it| (it.to_owned(), PLAIN))
                }
                None => [json!(run.state).as_str().unwrap_or_default(), "", ""]
                    .map(|text| (text.to_owned(), PLAIN)),
            },
        };
        [(run.summary.clone(), PLAIN), verdict, records, finding]
    };
    let table = style::table(
        ["RUN", "VERDICT", "RECORDS", "FINDING"],
        campaign.runs.iter().map(row).collect(),
    );
    let mut runs = campaign.runs.iter().filter_map(|run| stored(campaigns.store(), run));
    let first = runs.find(|run| run.summary.violations > 0);
    let open = first.map(|run| format!("\nperjury open {}", stores::typed(run.dir.path())));
    let (conclusion, changes) =
        (conclusion(campaigns, campaign, &overview)?, changes(campaigns, campaign)?);
    Ok(format!("{table}\n\n{conclusion}{}{changes}", open.unwrap_or_default()))
}

/// What a campaign has changed, after an empty line. It is empty if there is nothing to tell, or if only a server knows that.
pub(super) fn changes(campaigns: &CampaignStore, campaign: &Campaign) -> Result<String> {
    if campaign.is_repetition() || campaign.shard.is_some() {
        return Ok(String::new());
    }
    let digest = Digest::read(campaign, &Index::open(Arc::clone(campaigns.store()))?)?;
    if digest.entries.is_empty() && campaign.provenance.build.is_none() {
        return Ok(String::new());
    }
    let paragraphs =
        digest.entries.iter().map(|entry| format!("{}: {}", entry.kind.label(), entry.paragraph()));
    let lines = [digest.headline.clone()].into_iter().chain(paragraphs);
    let lines =
        lines.map(|text| style::wrapped(&style::printable(&text), COLUMNS - 2).join("\n  "));
    Ok(format!("\n\n{}", Vec::from_iter(lines).join("\n")))
}

/// The state of a campaign and what its runs add up to.
fn conclusion(
    campaigns: &CampaignStore,
    campaign: &Campaign,
    overview: &Overview,
) -> Result<String> {
    let left = overview
        .remaining_ms
        .map(|ms| format!(", about {} left", style::span(Duration::from_millis(ms))));
    let text = style::wrapped(&overview.conclusion, COLUMNS).join("\n");
    let (state, colour) = (campaign.state.as_str(), style::of(overview.tone).bold());
    let (id, left) = (&campaign.id, left.unwrap_or_default());
    let mut all = format!("{id}: {state}{left}\n{colour}{text}{colour:#}");
    if campaign.state == CampaignState::Interrupted && !campaigns.load(id)?.state.is_over() {
        let store = stores::typed(campaigns.store().root());
        all += &format!("\nTo execute the rest: perjury campaign resume {id} --store {store}");
    }
    Ok(all)
}

/// What a run of a campaign left in the store.
fn stored(store: &Store, run: &CampaignRun) -> Option<Run> {
    store.load(&run.run.as_ref()?.parse().ok()?).ok()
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
    match perjury_platform::text::read(plan.as_ref()) {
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
        CampaignStoreError::NoSuchCampaign { .. } => {
            "; `perjury campaign list` lists the campaigns"
        }
        _ => "",
    };
    usage(format!("{error}{hint}"))
}

/// Requests a state. If no executor is running, it takes effect here.
fn steer(campaigns: &CampaignStore, id: &str, wanted: RequestedState) -> Result<()> {
    let campaign = campaigns.as_it_stands(campaigns.request(id, wanted).map_err(unknown)?);
    output::write(&format!("{}\t{}", campaign.id, campaign.state.as_str()))
}

/// Resumes a campaign. Executes the rest of one that has begun if no other process does, and says so if no run starts.
fn resume(campaigns: &CampaignStore, args: &ResumeArgs, quiet: bool) -> Result<ExitCode> {
    let (id, known) = (args.id.as_str(), args.known.read()?);
    let campaign = campaigns.load(id).map_err(unknown)?;
    let store = stores::typed(campaigns.store().root());
    if campaign.state.is_over() || campaigns.requested_state(id) == RequestedState::Cancel {
        let why = match campaign.state {
            CampaignState::Done | CampaignState::Interrupted => "all its runs have finished",
            CampaignState::Incomplete => "it is executed on other machines",
            _ => "it was cancelled, which is final",
        };
        let plan = stores::typed(&campaigns.plan_file(id)?);
        return Err(usage(format!(
            "{id} cannot be resumed: {why}. To start it again:\n  perjury campaign run {plan} --name {} --store {store}",
            campaign.name
        )));
    }
    let is_served = campaigns.has_executor();
    if !args.detach && !is_served && campaign.counts().queued < campaign.runs.len() {
        let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
        let plans = campaigns.plans(id).map_err(unknown)?;
        let agreed = consent::agreed(plans.iter(), &clusters, &BTreeSet::new(), args.yes)?;
        let campaign = campaigns.request(id, RequestedState::Run)?;
        output::write(&format!("{id}\t{}", campaign.state.as_str()))?;
        let waited = wait(campaigns, id, (clusters, agreed), None, quiet)?;
        return conclude(
            campaigns,
            &Ended::plainly(campaigns.load(id)?, waited),
            (&known, &args.fail_on),
            quiet,
        );
    }
    steer(campaigns, id, RequestedState::Run)?;
    if !quiet && !is_served {
        output::to_stderr(&format!(
            "its runs wait until `perjury serve --store {store}` executes them"
        ));
    }
    Ok(ExitCode::SUCCESS)
}

/// Tells how a campaign has ended, and returns its exit code. Invalid beats unknown beats valid; a run without a verdict is
/// unknown, and one with only known findings is valid.
fn conclude(
    campaigns: &CampaignStore,
    ended: &Ended,
    (known, fail_on): (&Known, &FailOn),
    quiet: bool,
) -> Result<ExitCode> {
    let Some(campaign) = ended.campaign.clone().map(|one| campaigns.as_it_stands(one)) else {
        return Ok(crate::exit::of(ended.verdict(Verdict::Valid, campaigns)?));
    };
    let card = Scorecard::of(&campaign);
    if let Some(card) = card.as_ref().filter(|_| !quiet) {
        let text = scorecard::text(std::slice::from_ref(card), campaigns.store().root());
        output::to_stderr_styled(&(text + &changes(campaigns, &campaign).unwrap_or_default()));
    } else if !quiet {
        // The exit code does not depend on the index.
        match text_of(campaigns, &campaign) {
            Ok(text) => output::to_stderr_styled(&text),
            Err(error) => tracing::warn!(%error, "cannot sum up the campaign"),
        }
    }
    let (mut worst, mut fates, mut exceptions) = (Verdict::Valid, None::<Fates>, 0);
    for run in campaign.runs.iter().map(|run| stored(campaigns.store(), run)) {
        let verdict = run.as_ref().and_then(|run| known.verdict(&run.summary));
        worst = worst.and(verdict.unwrap_or(Verdict::Unknown));
        if let Some(summary) = run.as_ref().map(|run| &run.summary) {
            let logged = summary.findings.iter().filter(|one| one.is_exception());
            exceptions += logged
                .filter(|one| !known.has(&summary.subject(), &one.signature))
                .map(|one| one.count)
                .sum::<u64>();
        }
        let ledger = run.and_then(|run| Some(run.report?.get_mut("ledger")?.take()));
        if let Some(of_run) = ledger.and_then(|ledger| serde_json::from_value(ledger).ok()) {
            *fates.get_or_insert_default() += of_run;
        }
    }
    // An audit makes up for an inconclusive run with others.
    if let Some(card) =
        card.filter(|card| worst != Verdict::Invalid && card.verdict != Verdict::Invalid)
    {
        worst = card.verdict;
    }
    let worst = worst.and(verdict_of_replays(campaigns, &campaign, known));
    let code = fail_on.code_of(ended.verdict(worst, campaigns)?, fates, exceptions);
    Ok(ended.code(code))
}

/// Invalid if a replay before the campaign has shown a violation. An inconclusive replay only fails to verify a fix.
pub(super) fn verdict_of_replays(
    campaigns: &CampaignStore,
    campaign: &Campaign,
    known: &Known,
) -> Verdict {
    let replays =
        campaign.replays.iter().filter_map(|id| campaigns.load(id).ok()).flat_map(|one| one.runs);
    let mut verdicts =
        replays.filter_map(|run| known.verdict(&stored(campaigns.store(), &run)?.summary));
    if verdicts.any(|one| one == Verdict::Invalid) { Verdict::Invalid } else { Verdict::Valid }
}
