//! Brings the audits of releases up to 0.6.0 up to date. They stored no scorecard, and the earlier ones set out to try less than today's.

use super::outcome::{Outcome, results_in};
use super::row::Standing;
use super::scorecard::{Aims, Scorecard};
use super::threats::Threat;
use super::{Audit, Turn};
use crate::campaign::Campaign;
use crate::campaign_store::{CampaignStore, CampaignStoreError, RESULT};
use perjury_report::promise::{Breach, Damage, Lack, Promise, PromiseResult, Results};
use perjury_store::{Store, write_json};
use perjury_worker::options::On;
use perjury_worker::plan::Workload;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// What an earlier release stored of a run to decide which promises it had kept.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Former {
    /// The promises that its configuration did not make, each with the rule that said so.
    unpromised: BTreeMap<Promise, String>,
    #[serde(default)]
    unexercised: Vec<Promise>,
    #[serde(default)]
    remote_reads: u64,
}

/// Stores the scorecard of each audit that has ended. Any other takes the results of its runs from their reports, and goes on as an
/// audit of today.
///
/// Each audit takes one atomic write, and none if that has been made. A campaign that cannot be read is left as it is.
pub(crate) fn migrate(campaigns: &CampaignStore) -> Result<(), CampaignStoreError> {
    for mut campaign in campaigns.list().into_iter().filter(|one| one.result.is_none()) {
        let Some(audit) = campaign.search.audit.as_deref() else { continue };
        let mut stored: Value = campaigns.read(&campaign.id, "campaign.json")?;
        let state = stored["audit"].take();
        let written = if campaign.state.is_final() {
            let aims = aims(audit, &state, &untried(audit, &state));
            let card = as_released(&campaign, audit, &aims)
                .unwrap_or_else(|| Scorecard::new(&campaign, audit, &aims));
            let path = campaigns.path(&campaign.id)?.join(RESULT);
            write_json(&path, &card).map_err(CampaignStoreError::from)
        } else if take_results_from_reports(&mut campaign, campaigns.store()) {
            campaigns.save(&campaign)
        } else {
            Ok(())
        };
        // An audit of 0.6.0 needs neither write, so its store opens on a disk that is full or read-only.
        if !has(&state, "tests_failovers") {
            written?;
        }
    }
    Ok(())
}

/// Returns whether the audit had a run of an earlier release. One that was deleted has kept nothing.
fn take_results_from_reports(campaign: &mut Campaign, store: &Store) -> bool {
    let mut has_changed = false;
    let turns = campaign.search.audit.iter_mut().flat_map(|audit| &mut audit.turns);
    for (at, turn) in turns.enumerate() {
        let Some(outcome) = turn.outcome.take_if(|one| one.former.is_some()) else { continue };
        let dir = campaign.runs.get(at).and_then(|run| run.dir(store));
        let promises = dir.and_then(|dir| results_in(turn, &dir)).unwrap_or_default();
        turn.outcome = Some(Outcome { promises, former: None, ..outcome });
        has_changed = true;
    }
    has_changed
}

/// The scorecard that an earlier release showed of an audit that it had ended; none for any other audit.
pub(super) fn as_released(campaign: &Campaign, audit: &Audit, aims: &Aims) -> Option<Scorecard> {
    if !campaign.state.is_final() || audit.outcomes().any(|(_, one)| one.former.is_none()) {
        return None;
    }
    let mut judged = audit.clone();
    for turn in &mut judged.turns {
        let Some(mut outcome) = turn.outcome.take() else { continue };
        let former = outcome.former.take()?;
        outcome.promises = Results::new(|promise| former.result(promise, turn, &outcome));
        turn.outcome = Some(outcome);
    }
    let mut card = Scorecard::new(campaign, &judged, aims);
    for row in &mut card.rows {
        // That release counted no occasions, and had a rule where today's results have settings.
        row.occasions = None;
        let rule =
            audit.outcomes().find_map(|(_, one)| one.former.as_ref()?.unpromised.get(&row.promise));
        if row.standing == Standing::NotPromised && row.promise != Promise::RecoveryTime {
            let is_damaged =
                audit.outcomes().any(|(_, one)| !Former::damage(row.promise, one).is_empty());
            let told = row.remark.take().filter(|_| is_damaged || rule.is_none());
            row.remark =
                told.into_iter().chain(rule.cloned()).reduce(|all, one| format!("{all} {one}"));
        }
    }
    Some(card)
}

impl Former {
    /// The records of a run that bear on this promise, and were lost or duplicated.
    fn damage(promise: Promise, run: &Outcome) -> Damage {
        match promise {
            Promise::Durability => Damage { lost: run.lost, ..Damage::default() },
            Promise::NoDuplicates => Damage { duplicated: run.duplicated, ..Damage::default() },
            _ => Damage::default(),
        }
    }

    /// What the release made of a promise in this run. It took a conclusive run for one occasion.
    fn result(&self, promise: Promise, turn: &Turn, run: &Outcome) -> PromiseResult {
        let is_withdrawn = self.unpromised.contains_key(&promise);
        let is_legal = run.broken.is_empty() || is_withdrawn;
        let allowed = if is_legal { Former::damage(promise, run) } else { Damage::default() };
        let is_idle = self.unexercised.contains(&promise)
            || (promise == Promise::TieredStorage && self.remote_reads == 0);
        if let Some(first) = run.broken.get(&promise) {
            let finding = first.signature.clone().unwrap_or_default();
            let breach = Breach { finding, anomaly: first.anomaly.clone(), cases: first.cases };
            PromiseResult::Broken { by: vec![breach] }
        } else if !turn.tries(promise) {
            PromiseResult::default()
        } else if is_withdrawn || !allowed.is_empty() {
            PromiseResult::NotPromised { settings: vec!["these settings".into()], allowed }
        } else if let Some(why) = &run.inconclusive {
            PromiseResult::not_tested(Lack::Undecided, why)
        } else if run.faults.is_empty() && promise != Promise::CorrectAnswers {
            PromiseResult::not_tested(Lack::NoOccasion, "It held, but no fault was witnessed.")
        } else {
            PromiseResult::held(promise, u64::from(!is_idle))
        }
    }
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
