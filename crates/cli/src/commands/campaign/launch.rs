//! What `campaign run` and `audit` share: the build, the replays that verify fixes, and the division into shards.

use super::to_usage_error;
use super::upload::Uploader;
use super::waiting::{Waited, wait};
use crate::build_label::{BUILDS, BuildArgs};
use crate::exit::{self, usage};
use crate::output;
use anyhow::Result;
use chrono::Utc;
use perjury_campaign::shards::{LocalShard, Shard, ShardReceipt, ShardReport};
use perjury_campaign::{
    Campaign, CampaignPlan, CampaignStore, Digest, Resolved, Submission, public_plan, runs_of,
};
use perjury_checker::Verdict;
use perjury_run::{Access, Author, CiJob, Clusters};
use perjury_store::Index;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::Arc;

const SHARDS: &str = "Several machines";

/// The options of a campaign that tests one build of many, perhaps on several machines.
#[derive(Debug, Clone, Default, clap::Args)]
pub(crate) struct LaunchArgs {
    #[command(flatten)]
    build: BuildArgs,
    /// Begin by replaying a stored example of each earlier finding, to see which are fixed.
    #[arg(long, conflicts_with_all = ["shard", "upload"], help_heading = BUILDS)]
    verify_fixes: bool,
    /// Exit with 1 only for findings that are new to the store, or that have returned after a fix.
    #[arg(long, help_heading = BUILDS)]
    only_new: bool,
    /// Execute only this shard of the campaign, such as 2/8. Shard 0 means the last shard, for CI systems that count from 0.
    #[arg(long, value_name = "N/COUNT", help_heading = SHARDS)]
    shard: Option<Shard>,
    /// Upload each run to the Perjury server at this address, using the token in PERJURY_TOKEN. Another machine needs https.
    #[arg(long, value_name = "URL", value_parser = server, help_heading = SHARDS)]
    upload: Option<String>,
    /// Identifier that groups the uploaded shards of one campaign. Give the same value to all its shards and to no other campaign
    /// [default: derived from the CI pipeline or Slurm job array, and from --build].
    #[arg(long, value_name = "ID", requires = "upload", help_heading = SHARDS)]
    execution: Option<String>,
}

fn server(text: &str) -> Result<String, String> {
    if text.contains('@') {
        return Err("give the address without a user or a password".to_owned());
    }
    let url = crate::commands::serve::webhook(text)?;
    perjury_secrets::Transport::to(&url).map_err(|why| why.to_string())?;
    Ok(url)
}

/// A campaign that is about to be submitted.
pub(crate) struct Launch<'a> {
    args: &'a LaunchArgs,
    campaigns: &'a CampaignStore,
    clusters: Clusters,
    /// The plan before it is divided.
    whole: CampaignPlan,
    total_runs: Option<usize>,
    /// This machine's part.
    pub(crate) submission: Submission,
}

/// How a launch has ended.
pub(crate) struct Ended {
    /// The local campaign; absent if this shard had no run to make.
    pub(crate) campaign: Option<Campaign>,
    /// What the server has, after an upload.
    receipt: Option<ShardReceipt>,
    only_new: bool,
    pub(crate) waited: Waited,
}

impl<'a> Launch<'a> {
    /// Resolves this machine's part of a plan. It writes nothing, and asks no server.
    pub(crate) fn of(
        args: &'a LaunchArgs,
        campaigns: &'a CampaignStore,
        clusters: &Clusters,
        mut whole: CampaignPlan,
        toml: String,
    ) -> Result<Launch<'a>> {
        let is_divided = args.shard.is_some() || args.upload.is_some();
        if is_divided && whole.replay.is_some() {
            return Err(usage(
                "a plan that replays or shrinks a run cannot be divided or uploaded",
            ));
        }
        if is_divided && whole.verify_fixes {
            output::to_stderr(
                "note    verify_fixes has no effect here: only the server's store has the earlier findings",
            );
        }
        whole.verify_fixes = (whole.verify_fixes || args.verify_fixes) && !is_divided;
        let all = runs_of(&whole, clusters.for_author(Author::User), campaigns.store())
            .map_err(to_usage_error)?;
        let total_runs = whole.audit.is_none().then_some(all.len());
        let mut submission = Submission::new(whole.clone(), toml, all, args.build.provenance());
        if whole.verify_fixes {
            submission = submission.with_replays(&Index::open(Arc::clone(campaigns.store()))?)?;
        }
        let mut launch =
            Launch { args, campaigns, clusters: clusters.clone(), whole, total_runs, submission };
        if is_divided {
            launch.submission.runs = launch.part(&ShardReceipt::default())?;
        }
        Ok(launch)
    }

    fn shard(&self) -> Shard {
        self.args.shard.unwrap_or(Shard::WHOLE)
    }

    /// The runs of this shard that the server does not have.
    fn part(&self, receipt: &ShardReceipt) -> Result<Vec<Resolved>> {
        let mut plan = self.whole.clone();
        self.shard().divide_audit(&mut plan, receipt);
        let runs = runs_of(&plan, self.clusters.for_author(Author::User), self.campaigns.store())
            .map_err(to_usage_error)?;
        Ok(match &plan.audit {
            _ if receipt.is_finished => Vec::new(),
            Some(_) => runs,
            None => self.shard().runs_among(runs, &receipt.positions),
        })
    }

    /// What identifies the whole campaign on the server. Two executions with one key would be taken for one.
    fn key(&self) -> Result<String> {
        let build = self.submission.provenance.build.as_deref();
        let execution = match self.args.execution.clone().or(CiJob::of_environment().execution) {
            Some(id) => id,
            None if self.shard() == Shard::WHOLE => rand::random::<u128>().to_string(),
            None if build.is_some() => String::new(),
            None => {
                return Err(usage(
                    "the server must know which shards belong together: give all of them the same --build or --execution",
                ));
            }
        };
        let parts = [self.whole.name.as_str(), build.unwrap_or_default(), &execution];
        Ok(hex::encode(&Sha256::digest(parts.join("\n"))[..16]))
    }

    /// Queues the campaign.
    pub(crate) fn submit(&self) -> Result<Campaign> {
        self.campaigns.submit(&self.submission, Utc::now()).map_err(|e| usage(e.to_string()))
    }

    /// Tells the server that this shard begins, and leaves out the runs that it has from an earlier attempt.
    fn connect(&mut self, server: &str) -> Result<Uploader> {
        let mut shard =
            LocalShard { key: self.key()?, shard: self.shard(), skipped: BTreeSet::new() };
        let audit = self.submission.runs.first().and_then(|run| run.search.audit.as_ref());
        let report = ShardReport {
            name: self.whole.name.clone(),
            toml: public_plan(&self.submission.toml),
            shards: shard.shard.count,
            provenance: self.submission.provenance.clone(),
            total_runs: self.total_runs,
            audit: audit.map(|audit| Box::new(audit.without_private_text())),
            finished_with: None,
        };
        let uploader = Uploader::begin(server, &shard, report, self.campaigns)?;
        let receipt = uploader.receipt();
        self.submission.runs = self.part(&receipt)?;
        shard.skipped = receipt.positions;
        self.submission.shard = Some(shard);
        Ok(uploader)
    }

    /// The campaign that an earlier attempt of this shard has left in this store.
    fn earlier_attempt(&self) -> Option<Campaign> {
        let own = self.submission.shard.as_ref()?;
        let is_same = |other: &LocalShard| other.key == own.key && other.shard == own.shard;
        self.campaigns
            .named(&self.whole.name)
            .into_iter()
            .find(|one| one.shard.as_ref().is_some_and(is_same))
    }

    /// Executes the campaign and waits for it. `announce` gets it before its first run.
    pub(crate) fn execute(
        mut self,
        agreed: BTreeSet<Access>,
        announce: &dyn Fn(&Campaign) -> Result<()>,
        quiet: bool,
    ) -> Result<Ended> {
        let uploader =
            self.args.upload.as_deref().map(|server| self.connect(server)).transpose()?;
        let note = |text: &str| (!quiet).then(|| output::to_stderr(text));
        if self.args.shard.is_some() && self.campaigns.has_executor() {
            note(
                "note    another process executes the campaigns of this store, so this shard waits; give each shard its own --store",
            );
        }
        let campaign = match self.earlier_attempt() {
            _ if self.submission.runs.is_empty() => None,
            Some(earlier) => Some(earlier),
            None => Some(self.submit()?),
        };
        let waited = match (&campaign, &uploader) {
            (Some(campaign), _) => {
                announce(campaign)?;
                wait(
                    self.campaigns,
                    &campaign.id,
                    (self.clusters.clone(), agreed),
                    uploader.as_ref(),
                    quiet,
                )?
            }
            (None, uploader) => {
                note(&format!("note    shard {} has no run left to make", self.shard()));
                uploader.iter().try_for_each(Uploader::finish_without_runs)?;
                Waited::default()
            }
        };
        if let Some(uploader) = &uploader {
            note(&format!("page    {}", uploader.page()));
        }
        let campaign = campaign.map(|one| self.campaigns.load(&one.id)).transpose()?;
        Ok(Ended {
            campaign,
            receipt: uploader.map(|one| one.receipt()),
            only_new: self.args.only_new,
            waited,
        })
    }
}

impl Ended {
    /// A campaign that was resumed, without any of these options.
    pub(crate) fn plainly(campaign: Campaign, waited: Waited) -> Ended {
        Ended { campaign: Some(campaign), receipt: None, only_new: false, waited }
    }

    /// The exit code, given the one of its runs so far. An engine starts an interrupted shard again, but not one that has a verdict.
    pub(crate) fn code(&self, of_runs: ExitCode) -> ExitCode {
        if self.waited.is_interrupted { exit::INTERRUPTED.into() } else { of_runs }
    }

    /// The verdict for the exit code, given the one that the local runs have by themselves.
    pub(crate) fn verdict(&self, own: Verdict, campaigns: &CampaignStore) -> Result<Verdict> {
        let made_all = |campaign: &Campaign| {
            campaign.shard.as_ref().is_none_or(|shard| shard.skipped.is_empty())
        };
        let verdict = match &self.receipt {
            Some(receipt) if !self.campaign.as_ref().is_some_and(made_all) => {
                own.and(receipt.verdict)
            }
            _ => own,
        };
        Ok(match (&self.receipt, &self.campaign) {
            _ if !self.only_new || verdict != Verdict::Invalid => verdict,
            (Some(receipt), _) => receipt.verdict_of_new.unwrap_or(verdict),
            (None, Some(campaign)) => verdict_of_new(campaign, campaigns)?,
            (None, None) => verdict,
        })
    }
}

/// The verdict of a campaign and its replays, if the findings that its store knew before are accepted.
fn verdict_of_new(campaign: &Campaign, campaigns: &CampaignStore) -> Result<Verdict> {
    let index = Index::open(Arc::clone(campaigns.store()))?;
    let digest = Digest::read(campaign, &index)?;
    let verdicts = |campaign: &Campaign| -> Result<Vec<Verdict>> {
        let ids = Vec::from_iter(campaign.runs.iter().filter_map(|run| run.run.as_deref()));
        Ok(index.of_ids(&ids)?.iter().map(|run| digest.verdict_of_new(run)).collect())
    };
    let replays = campaign.replays.as_ref().map(|id| verdicts(&campaigns.load(id)?)).transpose()?;
    let of_runs = verdicts(campaign)?;
    // An audit makes up for an inconclusive run with others.
    let is_open = of_runs.len() < campaign.runs.len()
        || (campaign.search.audit.is_none() && of_runs.contains(&Verdict::Unknown));
    let has_new =
        of_runs.iter().chain(replays.iter().flatten()).any(|one| *one == Verdict::Invalid);
    Ok(match (has_new, is_open) {
        (true, _) => Verdict::Invalid,
        (false, true) => Verdict::Unknown,
        (false, false) => Verdict::Valid,
    })
}
