//! Automatic deletion of runs: the service's rules, and the rules of each plan.

use crate::campaign_store::CampaignStore;
use chrono::{DateTime, Utc};
use perjury_store::{
    Deleted, Excess, Expired, Index, IndexError, Policy, Retention, RunId, StoreError,
};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::fs;

/// What retention needs of a stored plan file. Its rules hold even if a later release refuses other keys of that file.
#[derive(Deserialize)]
struct Keeping {
    keep: Option<Retention>,
}

/// The current policy: `rules` for all runs, except that the newest campaign's plan (`[keep]` in the file) governs the runs of
/// its name. Runs of an unfinished campaign are held, since it may be resumed.
pub fn policy(campaigns: &CampaignStore, rules: Retention) -> Policy {
    let mut policy = Policy::from(rules);
    let mut seen = BTreeSet::new();
    // The newest come first.
    for campaign in campaigns.list() {
        if !campaign.state.is_over() {
            let runs = campaign.runs.iter().flat_map(|r| r.run.iter().chain(&r.earlier));
            policy.held.extend(runs.cloned());
        }
        if !seen.insert(campaign.name.clone()) {
            continue;
        }
        let plan = campaigns.toml(&campaign.id).ok().and_then(|text| toml::from_str(&text).ok());
        if let Some(Keeping { keep: Some(keep) }) = plan {
            policy.of_names.insert(campaign.name, keep);
        }
    }
    policy
}

/// What pruning has done, and what it could not do.
#[derive(Debug)]
pub struct Pruned {
    /// The runs that were deleted, oldest first.
    pub gone: Vec<RunId>,
    /// Why other runs that had to go are still there.
    pub failures: Vec<StoreError>,
    /// Why the store exceeds its size limit.
    pub excess: Option<Excess>,
}

impl Pruned {
    /// What it could not do, in a sentence without a full stop.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let failed = self.failures.first().map(|first| match self.failures.len() {
            1 => format!("1 run could not be deleted: {first}"),
            n => format!("{n} runs could not be deleted, the first because of this: {first}"),
        });
        let excess = self.excess.as_ref().map(Excess::to_string);
        failed.into_iter().chain(excess).reduce(|one, other| format!("{one}; {other}"))
    }
}

/// Deletes the [expired](Index::expired) runs. Trends, findings and campaigns still count them.
///
/// # Errors
/// [`IndexError`] when it cannot be told which runs must stay. Then none is deleted.
pub fn prune(
    index: &Index,
    campaigns: &CampaignStore,
    policy: &Policy,
    now: DateTime<Utc>,
) -> Result<Pruned, IndexError> {
    let Expired { runs, mut excess } = index.expired(policy, now)?;
    let Deleted { gone, failures } = index.delete(&runs)?;
    if policy.max_bytes.is_some() && forget_plans(campaigns) && excess.is_some() {
        excess = index.expired(policy, now)?.excess;
    }
    Ok(Pruned { gone, failures, excess })
}

/// Deletes the resolved plans of campaigns that have ended and have no run left. Their plan files and results stay. Returns whether
/// there were any.
fn forget_plans(campaigns: &CampaignStore) -> bool {
    let plans = |id: &str| campaigns.root().join(id).join("plans.json");
    let mut ended = campaigns.list_where(|id| plans(id).exists());
    ended.retain(|one| {
        one.state.is_over() && one.runs.iter().all(|run| run.dir(campaigns.store()).is_none())
    });
    for campaign in &ended {
        if let Err(error) = fs::remove_file(plans(&campaign.id)) {
            tracing::warn!(%error, campaign = campaign.id, "its resolved plans stay");
        }
    }
    !ended.is_empty()
}
