use super::*;
use crate::campaign::CampaignState;
use perjury_report::promise::{Breach, Promise, PromiseResult};
use perjury_store::RecordedFinding;

fn at(ms: i64) -> DateTime<Utc> {
    DateTime::from_timestamp_millis(1_700_000_000_000 + ms).unwrap()
}

/// Each run as setting, seed, state and verdict; it is called after its campaign and place.
fn campaign(id: &str, runs: &[(&str, u64, RunState, &str)]) -> Campaign {
    let runs =
        runs.iter().enumerate().map(|(index, (setting, seed, state, verdict))| CampaignRun {
            index,
            state: *state,
            run: (*state != RunState::Queued).then(|| format!("{id}/{index}")),
            verdict: (!verdict.is_empty()).then(|| (*verdict).to_owned()),
            seed: *seed,
            summary: format!("{setting} · seed {seed}"),
            name: "c".into(),
            expected_ms: 10_000,
            earlier: Vec::new(),
            problem: None,
            replay_of: None,
            sought: Vec::new(),
            place: None,
        });
    Campaign {
        id: id.into(),
        state: CampaignState::Running,
        runs: runs.collect(),
        ..Campaign::new("c", &[], at(0))
    }
}

/// A run under kills in which these findings broke durability. Without any it kept that.
fn record_with(signatures: &[&str]) -> RunRecord {
    let (mut by, mut findings) = (Vec::new(), Vec::new());
    for signature in signatures.iter().map(|one| (*one).to_owned()) {
        let anomaly = signature.clone();
        by.push(Breach { finding: signature.clone(), anomaly: anomaly.clone(), cases: 1 });
        findings.push(RecordedFinding { signature, anomaly, is_violation: true, title: None });
    }
    let result = match by.is_empty() {
        true => PromiseResult::held(Promise::Durability, 9),
        false => PromiseResult::Broken { by },
    };
    let (promises, faults) = ([(Promise::Durability, result)].into(), ["kill".to_owned()].into());
    RunRecord { is_full_try: true, promises, faults, findings, ..RunRecord::default() }
}

fn facts(of: &[(&str, &[&str], i64)]) -> Facts {
    let fact = |(id, findings, took): &(&str, &[&str], i64)| {
        let (started, finished) = (Some(at(0)), (*took > 0).then(|| at(*took)));
        ((*id).to_owned(), RunFacts { record: record_with(findings), started, finished })
    };
    of.iter().map(fact).collect()
}

use RunState::{Done, Queued, Running};

#[test]
fn runs_stand_by_setting_seed_and_repeat() {
    let c = campaign(
        "b",
        &[
            ("x", 9, Done, "invalid"),
            ("y", 9, Done, "valid"),
            ("x", 2, Done, "valid"),
            ("y", 2, Running, ""),
            ("x", 9, Queued, ""),
            ("y", 9, Queued, ""),
        ],
    );
    let overview = Overview::of(
        &c,
        None,
        &facts(&[("b/0", &["lost-write"], 1), ("b/2", &["stale"], 1)]),
        at(0),
    );
    let columns: Vec<_> = overview.columns.iter().map(|c| (c.seed, c.repeat)).collect();
    assert_eq!(columns, [(9, 1), (9, 2), (2, 1)]);
    let [x, y] = &overview.settings[..] else { panic!("{overview:?}") };
    let runs = |s: &Setting| s.cells.iter().map(|c| c.as_ref().map(|c| c.run)).collect::<Vec<_>>();
    assert_eq!(
        (runs(x), runs(y)),
        (vec![Some(0), Some(4), Some(2)], vec![Some(1), Some(5), Some(3)])
    );
    assert_eq!(x.cells[0].as_ref().unwrap().finding.as_deref(), Some("lost-write"));
    assert_eq!(x.cells[2].as_ref().unwrap().finding, None, "it broke no promise");
    assert_eq!((x.estimate.violations, x.estimate.judged, y.estimate.judged), (1, 2, 1));
    assert_eq!((x.change.as_ref(), overview.before.as_ref()), (None, None));
}

#[test]
fn a_setting_is_compared_with_itself_in_the_campaign_before() {
    let old = campaign(
        "a",
        &[
            ("x", 1, Done, "valid"),
            ("x", 2, Done, "invalid"),
            ("y", 1, Done, "valid"),
            ("z", 1, Done, "unknown"),
        ],
    );
    let new = campaign(
        "b",
        &[
            ("x", 1, Done, "invalid"),
            ("x", 2, Done, "valid"),
            ("x", 3, Done, "invalid"),
            ("z", 1, Done, "valid"),
        ],
    );
    let known = facts(&[
        ("a/1", &["stale"], 1),
        ("b/0", &["lost"], 1),
        ("b/1", &[], 1),
        ("b/2", &["lost", "twice"], 1),
    ]);
    let overview = Overview::of(&new, Some(&old), &known, at(0));
    let change = overview.settings[0].change.clone().unwrap();
    assert_eq!((change.worse, change.better, change.before.violations), (1, 1, 1));
    assert_eq!(
        (change.new, change.gone),
        (vec!["lost".into(), "twice".into()], vec!["stale".into()])
    );
    assert_eq!(overview.settings[1].change, None, "nothing was judged before");
    assert_eq!(overview.before.unwrap().dropped, ["y"]);
    let mut going_on = new;
    going_on.runs[2].state = Running;
    let overview = Overview::of(&going_on, Some(&old), &known, at(0));
    assert!(overview.settings[0].change.as_ref().unwrap().gone.is_empty(), "it may still be found");
}

/// The conclusion of runs of 10,000 records, each as setting, verdict and the number of lost records if it has a ledger.
fn concluded(runs: &[(&str, &str, Option<u64>)]) -> (String, Tone) {
    let state = |verdict: &str| if verdict.is_empty() { Queued } else { Done };
    let planned: Vec<_> = runs.iter().map(|r| (r.0, 1, state(r.1), r.1)).collect();
    let known = runs.iter().enumerate().map(|(index, run)| {
        let of = |lost| RunLedger { acknowledged: 10_000, lost, ..RunLedger::default() };
        let record = RunRecord { ledger: run.2.map(of), ..record_with(&["acknowledged-early"]) };
        (format!("b/{index}"), RunFacts::from(&record))
    });
    let overview = Overview::of(&campaign("b", &planned), None, &known.collect(), at(0));
    (overview.conclusion, overview.tone)
}

#[test]
fn the_conclusion_says_what_was_broken_and_lost_and_claims_no_more_than_is_known() {
    let clean = ("x", "valid", Some(0));
    for (other, sentence, tone) in [
        (
            clean,
            "No promise was broken in 2 runs, and nothing was lost or duplicated among 20,000 acknowledged records.",
            Tone::Good,
        ),
        (("x", "valid", None), "No promise was broken in 2 runs.", Tone::Good),
        (
            ("y", "valid", Some(3512)),
            "No promise was broken in 2 runs, but 1 run lost 3,512 acknowledged records.",
            Tone::Warning,
        ),
        (
            ("y", "invalid", Some(1005)),
            "1 of 2 runs broke a promise (acknowledged-early), only with y; 1 run lost 1,005 acknowledged records.",
            Tone::Bad,
        ),
        (("x", "invalid", None), "1 of 2 runs broke a promise (acknowledged-early).", Tone::Bad),
        (
            ("x", "unknown", None),
            "No promise was broken in 1 run; 1 run was inconclusive.",
            Tone::Unknown,
        ),
    ] {
        assert_eq!(concluded(&[clean, other]), (sentence.to_owned(), tone));
    }
    let waiting = "No run has been conclusive yet; 1 run is still to come.";
    assert_eq!(concluded(&[("x", "", None)]), (waiting.to_owned(), Tone::Unknown));
}

#[test]
fn the_rest_takes_what_its_like_took() {
    let runs = [
        ("x", 1, Done, "valid"),
        ("x", 2, Running, ""),
        ("x", 3, Queued, ""),
        ("y", 1, Queued, ""),
    ];
    let c = campaign("b", &runs);
    let known = facts(&[("b/0", &[], 14_000), ("b/1", &[], 0)]);
    // 14 s less the 4 s that are over, 14 s, and the plan's 10 s with the 4 s that the other's was off.
    let left = |before, known| Overview::of(&c, before, known, at(4_000)).remaining_ms;
    assert_eq!(left(None, &known), Some(10_000 + 14_000 + 14_000));
    let old = campaign("a", &[("y", 7, Done, "valid")]);
    let both = facts(&[("b/0", &[], 14_000), ("b/1", &[], 0), ("a/0", &[], 30_000)]);
    assert_eq!(left(Some(&old), &both), Some(10_000 + 14_000 + 30_000));
    let over = campaign("b", &runs[..1]);
    assert_eq!(Overview::of(&over, None, &known, at(0)).remaining_ms, None);
}

#[test]
fn a_bug_is_not_found_again_only_by_a_run_that_kept_its_promise_under_its_faults() {
    let old = campaign("a", &[("x", 1, Done, "invalid")]);
    let after = |verdict: &str, record: RunRecord| {
        let mut known = facts(&[("a/0", &["lost"], 1)]);
        known.insert("b/0".into(), RunFacts::from(&record));
        let new =
            Campaign { state: CampaignState::Done, ..campaign("b", &[("x", 1, Done, verdict)]) };
        let mut overview = Overview::of(&new, Some(&old), &known, at(0));
        let change = overview.settings.remove(0).change.unwrap();
        ((change.gone.len(), change.not_tested.len()), overview.conclusion)
    };
    let kept = || record_with(&[]);
    assert_eq!(after("valid", kept()).0, (1, 0));
    assert_eq!(after("valid", RunRecord { promises: BTreeMap::new(), ..kept() }).0, (0, 1));
    assert_eq!(after("valid", RunRecord { faults: BTreeSet::new(), ..kept() }).0, (0, 1));
    let failed = RunRecord { problem: Some("no program".into()), ..RunRecord::default() };
    let nothing = "No run could start, so nothing was tested.".to_owned();
    assert_eq!(after("unknown", failed), ((0, 1), nothing));
}

#[test]
fn a_valid_run_that_lost_records_says_so_in_the_table() {
    let ledger = Some(RunLedger { acknowledged: 500, lost: 81, ..RunLedger::default() });
    let known = [("b/0".to_owned(), RunFacts::from(&RunRecord { ledger, ..RunRecord::default() }))];
    let lossy = campaign("b", &[("x", 1, Done, "valid")]);
    let table = Overview::of(&lossy, None, &known.into(), at(0)).markdown(&lossy);
    assert!(table.contains("| x | 1 | valid, with loss | 500 | 81 | 0 |"), "{table}");
}
