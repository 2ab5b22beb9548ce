//! Brings the audits of releases up to 0.6.0 up to date. They stored no scorecard, and the earlier ones set out to try less than today's.

use super::Audit;
use super::scorecard::{Aims, Scorecard};
use super::threats::Threat;
use crate::campaign_store::{CampaignStore, CampaignStoreError, RESULT};
use perjury_run::Promise;
use perjury_store::write_json;
use perjury_worker::options::On;
use perjury_worker::plan::Workload;
use serde_json::Value;

/// Stores the scorecard of each audit that has ended. Any other keeps its runs, and goes on as an audit of today.
///
/// Each audit takes one atomic write, and none if that has been made. A campaign that cannot be read is left as it is.
pub(crate) fn migrate(campaigns: &CampaignStore) -> Result<(), CampaignStoreError> {
    for mut campaign in campaigns.list().into_iter().filter(|one| one.result.is_none()) {
        let Some(audit) = campaign.search.audit.as_deref() else { continue };
        let mut stored: Value = campaigns.read(&campaign.id, "campaign.json")?;
        let state = stored["audit"].take();
        let untried = untried(audit, &state);
        if campaign.state.is_final() {
            let card = Scorecard::new(&campaign, audit, &aims(audit, &state, &untried));
            let written = write_json(&campaigns.path(&campaign.id)?.join(RESULT), &card);
            // An audit of 0.6.0 has the same scorecard without the file, so its store opens on a disk that is full or read-only.
            if !has(&state, "tests_failovers") {
                written?;
            }
        } else if !untried.is_empty() {
            let turns = campaign.search.audit.iter_mut().flat_map(|audit| &mut audit.turns);
            for outcome in turns.filter_map(|turn| turn.outcome.as_mut()) {
                outcome.unexercised.extend(&untried);
            }
            campaigns.save(&campaign)?;
        }
    }
    Ok(())
}

/// Whether a stored audit had the ability which this flag announced. Today's have all abilities, no such flag, and a key that 0.3.0
/// lacked.
fn has(state: &Value, flag: &str) -> bool {
    let is_of_today = state["has_strikes"].is_null() && !state["skips_written"].is_null();
    is_of_today || state[flag] == true
}

/// The promises that the runs of an audit of 0.3.0 or 0.4.0 did not try.
fn untried(audit: &Audit, state: &Value) -> Vec<Promise> {
    let (has_strikes, shows_recovery) = (has(state, "has_strikes"), has(state, "shows_recovery"));
    let has_share = audit.bases.iter().any(|base| base.worker.workload == Workload::Share)
        || audit.ruled_out.contains_key(Workload::Share.as_str());
    let all = [
        (Promise::ExactlyOnce, has_strikes),
        (Promise::Deletion, has_strikes),
        (Promise::Recovery, shows_recovery),
        (Promise::ShareDelivery, shows_recovery || has_share),
    ];
    all.into_iter().filter(|(_, is_tried)| !is_tried).map(|(promise, _)| promise).collect()
}

/// What a stored audit set out to try.
fn aims(audit: &Audit, state: &Value, untried: &[Promise]) -> Aims {
    let mut aims = Aims::of(audit);
    aims.promises.retain(|(promise, _)| {
        !untried.contains(promise)
            || audit.outcomes().any(|(_, one)| one.broken.contains_key(promise))
    });
    for (_, threats) in &mut aims.promises {
        threats.retain(|threat| match threat {
            Threat::PausedLeader | Threat::CrashOfAll => has(state, "shows_recovery"),
            Threat::LastingCrash(_) | Threat::SlowNetwork => has(state, "tests_failovers"),
            // Release 0.3.0 counted any fault for any promise.
            _ => has(state, "has_strikes"),
        });
    }
    if !has(state, "varies_any_broker") && !audit.starts_kafka() {
        aims.variables.retain(|one| !(one.draw.is_later && one.draw.on == On::Any));
    }
    aims
}
