//! Timetables, with a clock of the test's own.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use chrono::{DateTime, TimeDelta, Utc};
use perjury_campaign::{
    Campaign, CampaignStore, Digest, EntryKind, RequestedState, TimetableError, Timetables,
};
use perjury_run::Clusters;
use perjury_store::{Index, Store};
use std::path::Path;
use std::sync::Arc;

const PLAN: &str = "name = 'nightly'\nseeds = [1, 2]";
const NIGHTLY: &str = "0 2 * * *";

fn hour(number: i64) -> DateTime<Utc> {
    "2027-01-01T00:00:00Z".parse::<DateTime<Utc>>().unwrap() + TimeDelta::hours(number)
}

fn open(root: &Path) -> CampaignStore {
    CampaignStore::open(Arc::new(Store::open(root).unwrap())).unwrap()
}

/// What a server that starts at this hour submits.
fn submitted(root: &Path, at: i64) -> Vec<Campaign> {
    let campaigns = open(root);
    let index = Index::open(Arc::clone(campaigns.store())).unwrap();
    let ids =
        Timetables::of(&campaigns).submit_due(&Clusters::default(), &index, hour(at)).unwrap();
    ids.iter().map(|id| campaigns.load(id).unwrap()).collect()
}

#[test]
fn executions_have_new_seeds_survive_restarts_and_never_pile_up() {
    let dir = tempfile::tempdir().unwrap();
    let (root, campaigns) = (dir.path(), open(dir.path()));
    let timetables = Timetables::of(&campaigns);
    let set = |toml: Option<&str>, paused, at| {
        timetables
            .set(
                "nightly",
                toml.map(str::to_owned),
                NIGHTLY,
                paused,
                &Clusters::default(),
                hour(at),
            )
            .unwrap()
    };
    assert_eq!(set(Some(PLAN), false, 0).next, Some(hour(2)));
    assert_eq!(submitted(root, 1), []);
    let first = submitted(root, 2).remove(0);
    assert_eq!([2, 26, 50].map(|at| submitted(root, at).len()), [0; 3]);
    assert_eq!(timetables.list()[0].skipped, 2);

    campaigns.request(&first.id, RequestedState::Cancel).unwrap();
    let second = submitted(root, 24 * 30).remove(0);
    assert_eq!(second.runs.len(), 2);
    assert!(
        second.runs.iter().all(|run| first.runs.iter().all(|earlier| earlier.seed != run.seed))
    );
    campaigns.request(&second.id, RequestedState::Cancel).unwrap();
    assert_eq!(submitted(root, 24 * 30 + 1), [], "a month without a server is made up for once");

    set(None, true, 24 * 30 + 1);
    assert_eq!(submitted(root, 24 * 40), []);
    assert_eq!(set(None, false, 24 * 40).next, Some(hour(24 * 40 + 2)));
}

#[test]
fn a_timetable_starts_no_program_of_its_own_and_says_when_its_plan_no_longer_resolves() {
    let dir = tempfile::tempdir().unwrap();
    let campaigns = open(dir.path());
    let set = |run: &str, cron: &str, clusters: &Clusters| {
        Timetables::of(&campaigns).set(
            "nightly",
            Some(format!("{PLAN}\n[run]\n{run}")),
            cron,
            false,
            clusters,
            hour(0),
        )
    };
    let refused = set("binary = '/bin/sh'", NIGHTLY, &Clusters::default()).unwrap_err();
    assert!(refused.to_string().contains("may set this: program /bin/sh"), "{refused}");
    for cron in ["", "nightly", "61 * * * *", "0 0 31 2 *"] {
        assert!(
            matches!(set("", cron, &Clusters::default()), Err(TimetableError::Cron { .. })),
            "{cron}"
        );
    }
    let file = dir.path().join("clusters.toml");
    std::fs::write(&file, "[mine]\ncluster = 'testbed'").unwrap();
    set("cluster = 'mine'", NIGHTLY, &Clusters::read(&file).unwrap()).unwrap();
    let failed = submitted(dir.path(), 2).remove(0);
    let digest =
        Digest::read(&failed, &Index::open(Arc::clone(campaigns.store())).unwrap()).unwrap();
    assert!(failed.state.is_over() && digest.entries[0].kind == EntryKind::Untested);
    assert!(digest.entries[0].text.contains("there is no cluster \"mine\""), "{digest:?}");
}
