//! Brings the calibrations of releases up to 0.6.0 up to date. They kept their progress in `design.json` and `outcomes.jsonl`.

use super::files::{CALIBRATION, Calibrations, campaigns_in};
use super::trials::Trials;
use crate::campaign_store::CampaignStoreError;
use crate::matrix::Resolved;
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
        if let Some((result, true)) = with_time_scale(&path) {
            write_json(&path, &result)?;
        }
        let is_complete = calibrations.load(&id).is_ok_and(|result| result.complete);
        if !is_complete
            && let Some((trials, runs)) = trials_in(&folder)
            && campaigns_in(&folder)?.list().is_empty()
        {
            trials.submit(&folder, &runs, Utc::now())?;
        }
    }
    Ok(())
}

/// The content of a file, and whether `time_scale` had the name `pace`, as in 0.1.0.
fn with_time_scale(path: &Path) -> Option<(Value, bool)> {
    let mut fields: Map<String, Value> = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    let pace = fields.shift_remove("pace").filter(|_| !fields.contains_key("time_scale"));
    let is_renamed = pace.is_some();
    fields.extend(pace.map(|pace| ("time_scale".to_owned(), pace)));
    Some((fields.into(), is_renamed))
}

/// The run of a line that a crash has cut short is repeated.
fn trials_in(folder: &Path) -> Option<(Trials, Vec<Resolved>)> {
    let design = serde_json::from_value(with_time_scale(&folder.join("design.json"))?.0).ok()?;
    let lines = fs::read(folder.join("outcomes.jsonl")).unwrap_or_default();
    let lines = lines.split(|byte| *byte == b'\n');
    let outcomes = lines.filter_map(|line| serde_json::from_slice(line).ok()).collect();
    Trials::plan(design, outcomes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calibrate::{Design, Outcome, summarise};
    use crate::{Executor, Queue, Until};
    use perjury_store::RunDir;
    use serde_json::json;
    use std::sync::Arc;
    use tokio::sync::Barrier;
    use tokio_util::sync::CancellationToken;

    /// Its runs fail, but not before two are in progress.
    struct InPairs(Barrier);

    #[async_trait::async_trait]
    impl Executor for InPairs {
        async fn execute(&self, _: &RunDir, stop: &CancellationToken) -> Result<(), String> {
            let met = stop.run_until_cancelled(self.0.wait()).await;
            Err(if met.is_some() { "in a pair" } else { "alone" }.into())
        }
    }

    #[tokio::test]
    async fn a_calibration_of_the_first_release_opens_and_goes_on_where_it_was_cut_short() {
        let root = tempfile::tempdir().unwrap();
        let (store, folder) =
            (Store::open(root.path()).unwrap(), root.path().join(".calibrations/c"));
        let design = Design { bugs: Vec::new(), clean: 3, time_scale: 250, ..Design::quick(1) };
        let first = Outcome { key: design.trials().unwrap()[0].key(), ..Outcome::default() };
        let result = summarise("c", &design, std::slice::from_ref(&first), Utc::now(), (1, 1));
        fs::create_dir_all(&folder).unwrap();
        for (name, content) in [("design.json", json!(design)), (CALIBRATION, json!(result))] {
            fs::write(folder.join(name), content.to_string().replace("time_scale", "pace"))
                .unwrap();
        }
        fs::write(folder.join("outcomes.jsonl"), format!("{}\n{{\"key\":\"torn", json!(first)))
            .unwrap();

        migrate(&store).unwrap();
        migrate(&store).unwrap();
        let calibrations = Calibrations::of(&store);
        assert_eq!(calibrations.load("c").unwrap(), result);
        let (campaigns, campaign) =
            calibrations.campaign("c", 2_usize.try_into().unwrap(), false).unwrap().unwrap();
        assert_eq!((campaigns.list().len(), campaign.runs.len()), (1, 2));

        let queue = Queue::new(
            campaigns.clone(),
            Arc::new(InPairs(Barrier::new(2))),
            perjury_run::CheckConfig::default(),
        );
        queue.work(&CancellationToken::new(), &Until::Over(campaign.id.clone())).await.unwrap();
        let trials = campaigns.load(&campaign.id).unwrap().search.calibration.unwrap();
        let problems = Vec::from_iter(trials.outcomes.iter().map(|one| one.problem.as_deref()));
        assert_eq!(problems, [None, Some("in a pair"), Some("in a pair")]);
        assert_eq!((&trials.design, &trials.outcomes[0]), (&design, &first));
        let mut keys = Vec::from_iter(trials.outcomes.iter().map(|one| one.key.clone()));
        let mut planned = Vec::from_iter(design.trials().unwrap().iter().map(|one| one.key()));
        keys.sort();
        planned.sort();
        assert_eq!(keys, planned);
        assert!(trials.progress().starts_with("3 of 3 runs"), "{}", trials.progress());
    }
}
