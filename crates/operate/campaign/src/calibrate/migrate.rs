//! Brings the calibrations of releases up to 0.6.0 up to date. They kept their progress in `design.json` and `outcomes.jsonl`.

use super::files::{CALIBRATION, Calibrations, campaigns_in};
use super::trials::Trials;
use crate::campaign_store::CampaignStoreError;
use chrono::Utc;
use perjury_store::{Store, write_json};
use serde_json::{Map, Value};
use std::fs;
use std::path::Path;

/// Renames `pace` in each result, and gives each unfinished calibration a campaign with its outcomes and its remaining runs.
///
/// Each step is atomic, and is skipped if it has been made. A file that cannot be read is left as it is.
pub(crate) fn migrate(store: &Store) -> Result<(), CampaignStoreError> {
    let calibrations = Calibrations::of(store);
    for id in calibrations.ids() {
        let folder = calibrations.root.join(&id);
        let path = folder.join(CALIBRATION);
        if let Some((result, true)) = without_pace(&path) {
            write_json(&path, &result)?;
        }
        let is_complete = calibrations.load(&id).is_ok_and(|result| result.complete);
        if !is_complete
            && let Some(trials) = trials_in(&folder)
            && campaigns_in(&folder)?.list().is_empty()
            && let Ok(runs) = trials.open_runs()
        {
            trials.submit(&folder, &runs, Utc::now())?;
        }
    }
    Ok(())
}

/// The content of a file, and whether it had `pace`. That was the name of `time_scale` in 0.1.0, and a copy of it from 0.3.0 on.
fn without_pace(path: &Path) -> Option<(Value, bool)> {
    let mut fields: Map<String, Value> = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    let Some(pace) = fields.shift_remove("pace") else { return Some((fields.into(), false)) };
    fields.entry("time_scale").or_insert(pace);
    Some((fields.into(), true))
}

/// The run of a line that a crash has cut short is repeated.
fn trials_in(folder: &Path) -> Option<Trials> {
    let design = serde_json::from_value(without_pace(&folder.join("design.json"))?.0).ok()?;
    let lines = fs::read(folder.join("outcomes.jsonl")).unwrap_or_default();
    let lines = lines.split(|byte| *byte == b'\n');
    let outcomes = lines.filter_map(|line| serde_json::from_slice(line).ok()).collect();
    Some(Trials::new(design, outcomes))
}
