//! Puts a resolved plan into the queue, with its build and the replays that come before it.

use crate::campaign::Campaign;
use crate::campaign_store::{CampaignStore, CampaignStoreError};
use crate::matrix::{CampaignPlan, Resolved};
use crate::shards::LocalShard;
use crate::verification::Replays;
use chrono::{DateTime, Utc};
use perjury_store::{Index, IndexError, Provenance};

/// A campaign that is ready for the queue.
#[derive(Debug, Clone)]
pub struct Submission {
    /// Its plan.
    pub plan: CampaignPlan,
    /// The text of the plan file.
    pub toml: String,
    /// The runs that the plan resolves to.
    pub runs: Vec<Resolved>,
    /// The replays that verify fixes.
    pub replays: Replays,
    /// Its build and its CI job.
    pub provenance: Provenance,
    /// Present if it is one shard of a larger campaign.
    pub shard: Option<LocalShard>,
}

impl Submission {
    /// The campaign of a plan, without replays. A label in `provenance` takes precedence over the plan's.
    #[must_use]
    pub fn new(
        plan: CampaignPlan,
        toml: String,
        runs: Vec<Resolved>,
        mut provenance: Provenance,
    ) -> Submission {
        provenance.build = provenance.build.or(plan.build.clone());
        let provenance = provenance.checked();
        Submission { plan, toml, runs, replays: Replays::default(), provenance, shard: None }
    }

    /// Adds the replays of earlier findings, if the plan asks for them.
    ///
    /// # Errors
    /// [`IndexError`] when the index cannot be read.
    pub fn with_replays(mut self, index: &Index) -> Result<Submission, IndexError> {
        if self.plan.verify_fixes {
            index.refresh()?;
            let label = self.provenance.build.as_deref();
            self.replays = Replays::before(&self.plan.name, &self.runs, label, index)?;
        }
        Ok(self)
    }

    /// Its replays and its own runs.
    pub fn all_runs(&self) -> impl Iterator<Item = &Resolved> + Clone {
        self.replays.runs.iter().chain(&self.runs)
    }
}

impl CampaignStore {
    /// Submits a campaign. Its replays are a campaign of their own, so that they count in none of its results.
    ///
    /// # Errors
    /// As [`CampaignStore::create`].
    pub fn submit(
        &self,
        submission: &Submission,
        now: DateTime<Utc>,
    ) -> Result<Campaign, CampaignStoreError> {
        let Submission { plan, toml, runs, replays, provenance, shard } = submission;
        self.room_for(submission.all_runs().count())?;
        let mut campaign = Campaign::new(&plan.name, runs, now);
        // An engine may kill a shard and start it again, which must lose no run.
        campaign.rerun_interrupted |= plan.rerun_interrupted || shard.is_some();
        (campaign.provenance, campaign.shard) = (provenance.clone(), shard.clone());
        campaign.id = self.free_id(&plan.name, now)?;
        if !replays.runs.is_empty() {
            let before = self.insert(replays.campaign_before(&campaign), toml, &replays.runs)?;
            campaign.replays = Some(before.id);
        }
        self.insert(campaign, toml, runs)
    }
}
