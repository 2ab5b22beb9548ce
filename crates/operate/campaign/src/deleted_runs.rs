//! Trends that count runs which somebody has deleted by hand. `campaign.json` still lists each run of a campaign with its verdict.

use crate::campaign::{Campaign, CampaignRun, RunState};
use crate::campaign_store::CampaignStore;
use perjury_store::{Index, IndexError, RunId, RunRecord, Trend};

/// The trend of the runs of one name: of existing runs, and of deleted runs that are on record.
///
/// # Errors
/// [`IndexError`] when the index cannot be read.
pub fn trend(index: &Index, campaigns: &CampaignStore, name: &str) -> Result<Trend, IndexError> {
    let mut recorded = Vec::new();
    for campaign in campaigns.list_where(|id| may_make(id, name)) {
        recorded.extend(campaign.runs.iter().filter_map(|run| record_of(&campaign, run)));
    }
    index.trend(name, &recorded)
}

/// Whether the campaign of this identifier, `<name>-<time>`, can have made runs of this name: they are named after it.
fn may_make(id: &str, name: &str) -> bool {
    let Some((called, _)) = id.rsplit_once('-') else { return false };
    name.strip_prefix(called).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

/// A run that is over. Earlier attempts do not count, and neither does what never began.
fn record_of(campaign: &Campaign, run: &CampaignRun) -> Option<RunRecord> {
    let id =
        run.run.clone().filter(|_| matches!(run.state, RunState::Done | RunState::Interrupted))?;
    let started = id.parse::<RunId>().ok().and_then(|id| id.started());
    Some(RunRecord {
        id,
        started_ms: started.map_or(0, |at| at.timestamp_millis()),
        verdict: run.verdict.clone(),
        provenance: campaign.provenance_of(run),
        ..RunRecord::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_called_after_their_campaign() {
        let id = "night-run-20261123T120431.207Z";
        for (name, may) in [
            ("night-run", true),
            ("night-run-acks-1", true),
            ("night", false),
            ("night-runs", false),
            ("", false),
        ] {
            assert_eq!(may_make(id, name), may, "{name}");
        }
        assert!(!may_make("executor.lock", "executor.lock"));
    }
}
