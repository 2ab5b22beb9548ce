//! The scorecards of audits that have ended, in this release or an earlier one.

use super::*;
use crate::campaign::{CampaignRun, RequestedState};
use crate::campaign_store::CampaignStore;
use perjury_store::{Store, write_json};

/// A store with one audit of clean runs, whose state also has these fields. One that is not `done` has a run left.
fn stored(done: bool, fields: &Value) -> (tempfile::TempDir, CampaignStore, String) {
    let (root, (audit, mut plans)) = (tempfile::tempdir().unwrap(), clean(5, "", 1));
    let campaigns = CampaignStore::open(Arc::new(Store::open(root.path()).unwrap())).unwrap();
    let mut campaign = finished(audit);
    if !done {
        let left = Resolved::new(String::new(), plans.remove(0));
        campaign.runs.push(CampaignRun::queued((0, &left)));
        campaign.state = CampaignState::Queued;
    }
    let campaign = campaigns.insert(campaign, "", &[]).unwrap();
    let mut file = json!(campaign);
    file["audit"].as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    // Releases up to 0.6.0 stored no results.
    let turns = file["audit"]["rounds"].as_array_mut().unwrap().iter_mut();
    for outcome in turns.map(|turn| &mut turn["outcome"]).filter(|_| *fields != json!({})) {
        outcome.as_object_mut().unwrap().shift_remove("promises");
        outcome["unpromised"] = json!({});
    }
    write_json(&campaigns.path(&campaign.id).unwrap().join("campaign.json"), &file).unwrap();
    (root, campaigns, campaign.id)
}

#[test]
fn a_cancelled_audit_is_shown_from_its_stored_scorecard_unless_that_is_damaged() {
    let (_root, campaigns, id) = stored(false, &json!({}));
    let shown = || Scorecard::of(&campaigns.load(&id).unwrap()).unwrap();
    assert_eq!(campaigns.request(&id, RequestedState::Pause).unwrap().result, None);
    let file = campaigns.request(&id, RequestedState::Cancel).unwrap().result.unwrap();
    let (card, mut edited) = (shown(), shown());
    edited.answer = "As it was stored.".into();
    write_json(&file, &edited).unwrap();
    campaigns.save(&campaigns.load(&id).unwrap()).unwrap();
    assert_eq!(shown(), edited);
    std::fs::write(file, "{").unwrap();
    assert_eq!(shown(), card);
}

#[test]
fn an_audit_of_an_earlier_release_is_judged_by_what_it_set_out_to_try() {
    let migrated = |done, fields: Value| {
        let (_root, campaigns, id) = stored(done, &fields);
        let before = campaigns.load(&id).unwrap();
        let [once, twice] = [(); 2].map(|()| {
            migrate(&campaigns).unwrap();
            campaigns.load(&id).unwrap()
        });
        assert_eq!((&once, &once.runs, once.result.is_some()), (&twice, &before.runs, done));
        Scorecard::of(&once).unwrap()
    };
    let remark = |card: &Scorecard, promise| {
        card.rows.iter().find(|row| row.promise == promise).map(|row| row.remark.clone())
    };
    let oldest = migrated(true, json!({"has_strikes": false}));
    assert_eq!(remark(&oldest, Promise::Durability), Some(None));
    assert_eq!(remark(&oldest, Promise::Deletion), None);
    let later = migrated(true, json!({"has_strikes": true}));
    let held = "It held under a killed broker.".to_owned();
    assert_eq!(remark(&later, Promise::Durability), Some(Some(held)));
    assert_eq!(remark(&later, Promise::Recovery), None);
    assert_eq!(standing(&later, Promise::Durability), Standing::Kept);
    assert!(later.rows.iter().all(|row| row.occasions.is_none()));

    let unfinished = migrated(false, json!({"has_strikes": true}));
    assert_eq!(standing(&unfinished, Promise::Recovery), Standing::NotTested);
    assert_eq!(unfinished.effort, later.effort);
    assert_eq!(standing(&migrated(false, json!({})), Promise::Recovery), Standing::Kept);
}
