//! `perjury audit`: tries every promise of a cluster, and prints a scorecard.

use super::campaign::{self, Ended, Launch, LaunchArgs};
use crate::exit::{self, usage};
use crate::known::Known;
use crate::{output, scorecard, stores};
use anyhow::{Context, Result};
use clap::Arg;
use perjury_campaign::audit::{AuditPlan, DECIDED_BY_AUDIT, Scorecard, markdown};
use perjury_campaign::{Campaign, CampaignPlan, CampaignStore, Matrix, Seeds};
use perjury_checker::Verdict;
use perjury_run::{Author, Clusters, Settings};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

/// Arguments of `perjury audit`.
#[derive(clap::Args)]
#[command(mut_args = for_audit)]
pub(crate) struct Args {
    #[command(flatten)]
    settings: Settings,
    /// Inject faults one at a time at scheduled times, instead of triggering them on events or injecting them in pairs.
    #[arg(long)]
    by_clock: bool,
    /// Choose every fault at random, and skip the fault schedules that were written to reproduce known bugs.
    #[arg(long)]
    no_written_schedules: bool,
    /// Do not fail for violations that match published bugs. The scorecard still shows them.
    #[arg(long, conflicts_with = "fail_fast")]
    accept_published: bool,
    /// Print the scorecards of earlier audits side by side, instead of running an audit [default: the newest audit].
    ///
    /// Each value is an identifier from `perjury campaign list`, or a name, which selects the newest audit with that name.
    #[arg(long, value_name = "AUDIT", num_args = 0..=4, conflicts_with_all = ["Settings", "by_clock", "no_written_schedules", "seed", "name", "verify_fixes", "only_new", "shard", "upload"])]
    show: Option<Vec<String>>,
    /// Seed of every random choice [default: a random one, which is printed].
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=i64::MAX.unsigned_abs()))]
    seed: Option<u64>,
    /// Name of the audit. Its runs are named after it.
    #[arg(long, default_value = "audit")]
    name: String,
    /// Directory that holds the runs.
    #[arg(long, default_value = "store", env = "PERJURY_STORE")]
    store: PathBuf,
    /// Format of the scorecard.
    #[arg(short, long, default_value = "text")]
    output: Form,
    #[command(flatten)]
    launch: LaunchArgs,
}

/// The output formats of scorecards.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Form {
    /// Plain text.
    Text,
    /// A JSON object with the schema `perjury.scorecard/1`, or an array of such objects for several audits.
    Json,
    /// A table in Markdown.
    Markdown,
    /// A single HTML file that opens without a server.
    Html,
    /// JUnit XML, one test suite per run.
    Junit,
}

/// The options of a run, as an audit understands them.
fn for_audit(arg: Arg) -> Arg {
    let help = match arg.get_id().as_str() {
        "time_limit" => "How long the audit takes [default: 6m]",
        "fail_fast" => "Stop at the first violation",
        "workload" => "Use only this workload [default: all that the cluster supports]",
        "nemesis" => {
            "Use only these faults, comma-separated [default: all that are possible and that the cluster promises to survive]"
        }
        "upgrade_to" => {
            "Upgrade Apache Kafka to this version in every round, one node after the other"
        }
        "send_timeout" => {
            "How long a send may take; after that its outcome is unknown [default: as long as four faults, and at least 20s]"
        }
        id => {
            let is_decided = DECIDED_BY_AUDIT.contains(&id);
            return arg.hide(is_decided);
        }
    };
    arg.help(help).long_help(None)
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    if let Some(names) = &args.show {
        let cards = earlier(&CampaignStore::open(Arc::new(stores::there(&args.store)?))?, names)?;
        return Ok(exit::of(print(args, &cards, None)?));
    }
    let ended = launch(args.request(), &args.launch, quiet)?;
    let (campaigns, mut own) =
        (CampaignStore::open(Arc::new(stores::there(&args.store)?))?, Verdict::Valid);
    if let Some(campaign) = &ended.campaign {
        let card = Scorecard::of(campaign).context("the campaign is not an audit")?;
        own = print(args, &[card], Some(ended.waited.cpu_ms))?;
        // The scorecard has just listed its findings, so changes matter only to somebody who follows builds.
        let follows_builds =
            campaign.provenance.build.is_some() || campaigns.before(campaign).is_some();
        if follows_builds && !quiet {
            output::to_stderr(campaign::changes(&campaigns, campaign)?.trim_start());
        }
        if !args.accept_published {
            own = own.and(campaign::verdict_of_replays(&campaigns, campaign, &Known::default()));
        }
    }
    Ok(ended.code(exit::of(ended.verdict(own, &campaigns)?)))
}

/// Prints scorecards, and returns their worst verdict.
fn print(args: &Args, cards: &[Scorecard], cpu_ms: Option<u64>) -> Result<Verdict> {
    output::write_styled(&match (args.output, cards) {
        (Form::Text, _) => scorecard::text(cards, &args.store),
        (Form::Markdown, _) => markdown(cards),
        (Form::Junit, _) => junit(cards, &args.store)?,
        (Form::Html, _) => perjury_evidence::page_with(&Scorecard::page_data(cards))
            .context("the one-file page has no place for data")?,
        (Form::Json, [card]) => {
            let mut card = json!(card);
            if let Some(cpu_ms) = cpu_ms {
                card["cpu_ms"] = json!(cpu_ms);
            }
            serde_json::to_string_pretty(&card)?
        }
        (Form::Json, _) => serde_json::to_string_pretty(cards)?,
    })?;
    let verdict = |card: &Scorecard| {
        if args.accept_published { card.verdict_without_published } else { card.verdict }
    };
    Ok(cards.iter().map(verdict).max().unwrap_or_default())
}

/// The runs of these audits in one document.
fn junit(cards: &[Scorecard], store: &Path) -> Result<String> {
    let campaigns = CampaignStore::open(Arc::new(stores::there(store)?))?;
    let (first, others) = cards.split_first().context("there is no audit")?;
    let mut all = campaigns.load(&first.id)?;
    for card in others {
        all.runs.extend(campaigns.load(&card.id)?.runs);
    }
    Ok(campaign::junit(campaigns.store(), &all))
}

/// An audit that the user asks for.
pub(super) struct Request<'a> {
    pub(super) name: &'a str,
    pub(super) seed: u64,
    pub(super) settings: Settings,
    pub(super) audit: AuditPlan,
    pub(super) store: &'a Path,
}

impl Args {
    fn request(&self) -> Request<'_> {
        let mut settings = self.settings.clone();
        let audit = AuditPlan {
            time_limit: settings.time_limit.take(),
            fail_fast: settings.fail_fast.take() == Some(true),
            by_clock: self.by_clock,
            written_schedules: self.no_written_schedules.then_some(false),
            until: Vec::new(),
        };
        let seed = self.seed.unwrap_or_else(|| u64::from(rand::random::<u32>()));
        Request { name: &self.name, seed, settings, audit, store: &self.store }
    }
}

/// Executes an audit as a campaign, and returns that with the CPU time of its runs in milliseconds.
pub(super) fn execute(request: Request<'_>, quiet: bool) -> Result<(Campaign, u64)> {
    let ended = launch(request, &LaunchArgs::default(), quiet)?;
    Ok((ended.campaign.context("the audit has no run")?, ended.waited.cpu_ms))
}

fn launch(request: Request<'_>, args: &LaunchArgs, quiet: bool) -> Result<Ended> {
    let Request { name, seed, settings, audit, store } = request;
    let plan = CampaignPlan {
        format: perjury_store::FormatVersion,
        name: name.to_owned(),
        summary: None,
        build: None,
        verify_fixes: false,
        seeds: Seeds::List(vec![seed]),
        repeats: 1,
        rerun_interrupted: true,
        keep: None,
        run: settings,
        matrix: Matrix::default(),
        audit: Some(audit),
        replay: None,
        shrink: None,
    };
    let clusters = Clusters::of_this_machine().map_err(|e| usage(e.to_string()))?;
    let runs = plan.expand(clusters.for_author(Author::User), &|_| Err(String::new())).map_err(
        |errors| {
            usage(errors.into_iter().map(|error| error.message).collect::<Vec<_>>().join("\n"))
        },
    )?;
    runs.iter()
        .try_for_each(|run| perjury_run::check_files(&run.plan.cluster))
        .map_err(|e| usage(e.to_string()))?;
    // The user has typed them, so need not be asked.
    let agreed = runs.iter().flat_map(|run| run.plan.accesses()).collect();
    let campaigns = CampaignStore::open(Arc::new(stores::made(store)?))?;
    if campaigns.has_executor() {
        // That process has not heard what the user typed here.
        runs.iter().try_for_each(|run| clusters.admit(&run.plan, &std::collections::BTreeSet::new())).map_err(|why| {
            usage(format!("another process executes the campaigns of this store, and would refuse the audit: {why}; or give another --store"))
        })?;
    }
    let announce = |created: &Campaign| {
        if !quiet {
            output::to_stderr(&format!("audit   {}\nseed    {seed}", created.id));
            if let Some(version) =
                runs.first().and_then(|run| perjury_run::kafka_to_install(&run.plan.cluster))
            {
                output::to_stderr(&format!(
                    "note    installing Apache Kafka {version} first; this is needed only once and takes about a minute"
                ));
            }
        }
        Ok(())
    };
    let toml = plan_file(&plan)?;
    let ended =
        Launch::of(args, &campaigns, &clusters, plan, toml)?.execute(agreed, &announce, quiet)?;
    if let Some(open) =
        ended.campaign.as_ref().filter(|one| !one.state.is_over() && one.shard.is_none())
    {
        output::to_stderr(&format!(
            "To continue: perjury campaign resume {} --store {}",
            open.id,
            stores::typed(store)
        ));
    }
    Ok(ended)
}

/// The plan as a file that would start the same audit, without secrets.
fn plan_file(plan: &CampaignPlan) -> Result<String> {
    let mut file = perjury_secrets::clean(
        json!({"name": plan.name, "seeds": plan.seeds, "audit": plan.audit, "run": plan.run}),
    );
    for table in ["audit", "run"] {
        file[table]
            .as_object_mut()
            .into_iter()
            .for_each(|table| table.retain(|_, value| !value.is_null()));
    }
    Ok(toml::to_string(&file)?)
}

fn earlier(campaigns: &CampaignStore, names: &[String]) -> Result<Vec<Scorecard>> {
    let all = campaigns.list();
    let newest = |name: Option<&String>| {
        let mut named =
            all.iter().filter(|one| name.is_none_or(|name| [&one.id, &one.name].contains(&name)));
        named.find_map(Scorecard::of).ok_or_else(|| match name {
            Some(name) => usage(format!(
                "there is no audit {name:?}; `perjury campaign list` lists the campaigns"
            )),
            None => usage("this store has no audit; start one with `perjury audit`"),
        })
    };
    if names.is_empty() {
        Ok(vec![newest(None)?])
    } else {
        names.iter().map(Some).map(newest).collect()
    }
}
