//! The rounds that led to a run of an audit, for `perjury replay --rounds`.

use crate::campaign::CampaignRun;
use crate::campaign_store::CampaignStore;
use perjury_run::RunPlan;
use perjury_store::RunId;

impl CampaignStore {
    /// The plans of all rounds that the cluster of an audit's run has had up to its own, but for that run. `None` if no audit has it.
    pub fn rounds_of(&self, run: &RunId) -> Option<Vec<Vec<RunPlan>>> {
        let is_it = |one: &CampaignRun| one.run.as_ref() == Some(&run.to_string());
        let (index, campaign) = self
            .list()
            .into_iter()
            .find_map(|one| Some((one.runs.iter().position(is_it)?, one)))?;
        let plans = self.plans(&campaign.id).ok()?;
        let others = |runs: std::ops::Range<usize>| {
            runs.filter(|at| *at != index).filter_map(|at| plans.get(at).cloned()).collect()
        };
        Some(campaign.search.audit?.rounds_up_to(index).into_iter().map(others).collect())
    }
}
