//! The history of findings across builds.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use perjury_report::promise::{Breach, Lack, Promise, PromiseResult};
use perjury_store::{
    BuildHistory, ChangeKind, FindingHistory, FindingState, Provenance, Purpose, RecordedFinding,
    RunRecord,
};
use std::sync::Arc;

/// The result of durability in a run of this kind.
fn durability(kind: char, findings: &[RecordedFinding]) -> PromiseResult {
    let breach = |one: &RecordedFinding| Breach {
        finding: one.signature.clone(),
        anomaly: one.anomaly.clone(),
        cases: 1,
    };
    match kind {
        _ if !findings.is_empty() => {
            PromiseResult::Broken { by: findings.iter().map(breach).collect() }
        }
        'e' => PromiseResult::not_tested(Lack::NotCounted, "An earlier release checked it."),
        _ => PromiseResult::held(Promise::Durability, (!"?!u".contains(kind)).into()),
    }
}

/// One campaign for each entry, such as `2 xx.`: its build, and a character for each run.
///
/// `x` shows the bug, `.` passes, `?` is inconclusive, `!` cannot start, `o` has the same damage with another signature, and `n` passes under
/// another name. `R` and `r` are replays of the first example that show it and pass, and `S` is a shrinking trial that shows it. `u` is valid
/// without having tested durability, `q` is valid without a fault, and `e` has passed under an earlier release.
fn history(campaigns: &[&str]) -> BuildHistory {
    let (mut records, mut example) = (Vec::new(), None);
    for (number, campaign) in campaigns.iter().enumerate() {
        let (build, runs) = campaign.split_once(' ').unwrap();
        for kind in runs.chars() {
            let id =
                format!("{}/{:04}", if kind == 'n' { "other" } else { "nightly" }, records.len());
            let signature = if kind == 'o' { "lost-write" } else { "cut" };
            let finding = RecordedFinding {
                signature: signature.into(),
                anomaly: "lost-write".into(),
                is_violation: true,
                title: None,
            };
            let findings = Vec::from_iter("xoRS".contains(kind).then_some(finding));
            example = example.or((kind == 'x').then(|| id.clone()));
            let purpose = match kind {
                'R' | 'r' => Purpose::Replay,
                'S' => Purpose::Shrink,
                _ => Purpose::Test,
            };
            let verdict = match kind {
                '?' | '!' => "unknown",
                _ if findings.is_empty() => "valid",
                _ => "invalid",
            };
            records.push(Arc::new(RunRecord {
                id,
                started_ms: 1000 * (1 + i64::try_from(records.len()).unwrap()),
                verdict: Some(verdict.into()),
                cluster: Some("mybroker 1.0".into()),
                operations: (kind != '!').into(),
                problem: (kind == '!').then(|| "the program is missing".into()),
                is_full_try: verdict != "unknown",
                promises: [(Promise::Durability, durability(kind, &findings))].into(),
                faults: (kind != 'q').then(|| "kill".to_owned()).into_iter().collect(),
                findings,
                provenance: Provenance {
                    build: Some(build.into()),
                    campaign: Some(number.to_string()),
                    purpose,
                    replay_of: example.clone().filter(|_| purpose == Purpose::Replay),
                    ..Provenance::default()
                },
                ..RunRecord::default()
            }));
        }
    }
    BuildHistory::of(records)
}

fn finding(campaigns: &[&str]) -> FindingHistory {
    history(campaigns).findings.into_iter().find(|(key, _)| key.signature == "cut").unwrap().1
}

#[test]
fn a_bug_begins_stays_is_fixed_and_comes_back() {
    let nights = ["1 ...", "2 xxx", "3 xxx", "4 !!!", "5 ...", "6 x.x"];
    let states = [2, 3, 4, 5, 6].map(|count| finding(&nights[..count]).state);
    use FindingState::{Back, Gone, New, Present};
    assert_eq!(states, [New, Present, Present, Gone, Back]);
    let fixed = finding(&nights[..5]);
    assert_eq!(
        (fixed.last_good.as_deref(), &*fixed.first_bad, &*fixed.last_bad),
        (Some("1"), "2", "3")
    );
    assert_eq!(
        fixed.text,
        "It began with build 2: build 1 passed 3 tries. Build 5 fixed it: 3 tries passed, and it used to occur in 6 of 6 runs."
    );
    let changes = history(&nights).changes;
    assert_eq!(
        Vec::from_iter(changes.iter().map(|change| (change.kind, change.build.as_str()))),
        [
            (ChangeKind::Back, "6"),
            (ChangeKind::Fixed, "5"),
            (ChangeKind::Untested, "4"),
            (ChangeKind::New, "2")
        ]
    );
    assert_eq!(changes[2].text, "The program is missing.");
    assert_eq!(history(&nights).after_campaign("4").changes.len(), 3);
}

#[test]
fn only_tries_that_could_have_shown_a_bug_count_towards_its_fix() {
    for later in
        ["2 .", "2 ????????", "2 nnnnnnnn", "2 oooooooo", "2 uuuuuuuu", "2 qqqqqqqq", "1 ........"]
    {
        assert_ne!(finding(&["1 xxx", later]).state, FindingState::Gone, "{later}");
    }
    assert_eq!(finding(&["1 xxx", "2 rrr"]).state, FindingState::Gone);
    assert_eq!(finding(&["1 xxx", "2 eee"]).state, FindingState::Gone);
    assert_eq!(finding(&["1 xxx", "2 ......x"]).state, FindingState::Present);
}

#[test]
fn a_rare_bug_needs_many_passes_unless_its_replays_show_it_reliably() {
    let rare = finding(&["1 x.........", "2 .........."]);
    assert!(
        rare.text.ends_with("passed 10 tries, which is too few to call it fixed."),
        "{}",
        rare.text
    );
    assert_eq!(rare.replays_needed(100), Some(37));
    let slowly = finding(&["1 x.........", "2 ....................", "3 ...................."]);
    assert!(
        slowly.text.contains("fixed between build 1 and build 3: 40 tries passed"),
        "{}",
        slowly.text
    );
    assert_eq!(finding(&["1 x.........", "1 RRR"]).replays_needed(100), Some(3));
}

#[test]
fn replays_and_shrinking_trials_change_no_failure_rate() {
    let rate = finding(&["1 x...", "1 SSSSSSSSRRr"]).while_present;
    assert_eq!((rate.runs.shown, rate.runs.of, rate.replays.shown, rate.replays.of), (1, 4, 2, 3));
}

#[test]
fn an_older_version_that_is_tested_later_fixes_nothing() {
    let found = finding(&["4.10.0 xxx", "4.9.1 ......"]);
    assert_eq!((found.state, found.last_good.as_deref()), (FindingState::New, Some("4.9.1")));
}

#[test]
fn an_invalid_run_that_was_cut_short_or_lost_a_broker_is_no_full_try() {
    let root = tempfile::tempdir().unwrap();
    let store = perjury_store::Store::open(root.path()).unwrap();
    let is_full_try = |anomaly: &str, is_cut: bool| {
        let (now, dir) = (chrono::Utc::now(), store.create_run("a", chrono::Utc::now()).unwrap());
        std::fs::write(dir.history_path(), "{}\n").unwrap();
        let anomalies = serde_json::json!({anomaly: {"count": 1, "judgement": "violation"}});
        dir.write_report(&serde_json::json!({"schema": "perjury.report/1", "verdict": "invalid", "anomalies": anomalies})).unwrap();
        if is_cut { dir.mark_interrupted(now, "killed") } else { dir.mark_complete(now) }.unwrap();
        RunRecord::from(&store.load(dir.id()).unwrap().summary).is_full_try
    };
    assert!(is_full_try("duplicate", false));
    assert!(!is_full_try("duplicate", true) && !is_full_try("broker-crash", false));
}

#[test]
fn a_summary_has_the_results_that_it_knows_and_says_valid_with_loss() {
    let root = tempfile::tempdir().unwrap();
    let store = perjury_store::Store::open(root.path()).unwrap();
    let dir = store.create_run("a", chrono::Utc::now()).unwrap();
    let [kept, idle] = [7, 0].map(|count| PromiseResult::held(Promise::Order, count));
    let faults =
        serde_json::json!([{"f": "kill", "witnessed": true}, {"f": "pause", "witnessed": false}]);
    let report = serde_json::json!({
        "schema": "perjury.report/1", "verdict": "valid", "claims": [], "ledger": {"lost": 81}, "availability": {"faults": faults},
        "promises": {"order": kept, "fencing": idle, "of-a-later-release": kept},
    });
    dir.write_report(&report).unwrap();
    let summary = store.load(dir.id()).unwrap().summary;
    assert_eq!(summary.verdict_in_words.as_deref(), Some("valid, with loss"));
    assert_eq!(Vec::from_iter(summary.promises), [(Promise::Order, kept)]);
    assert_eq!(Vec::from_iter(summary.faults_witnessed), ["kill"]);
}

#[test]
fn a_bug_that_duplicated_records_without_a_fault_is_retested_without_one() {
    let (signature, anomaly) = ("again".to_owned(), "duplicate".to_owned());
    let breach = Breach { finding: signature.clone(), anomaly: anomaly.clone(), cases: 1 };
    let quiet = RunRecord {
        promises: [(Promise::NoDuplicates, PromiseResult::Broken { by: vec![breach] })].into(),
        findings: vec![RecordedFinding { signature, anomaly, is_violation: true, title: None }],
        ..RunRecord::default()
    };
    let killed = RunRecord { faults: ["kill".to_owned()].into(), ..quiet.clone() };
    let is_passed = |shown: &RunRecord, read_back: u64| {
        let durability = PromiseResult::held(Promise::Durability, read_back);
        let promises = [(Promise::Durability, durability)].into();
        let run = RunRecord { is_full_try: true, promises, findings: Vec::new(), ..shown.clone() };
        perjury_store::Retest::of("again", [shown]).is_passed_by(&run)
    };
    assert!(is_passed(&quiet, 30));
    assert!(!is_passed(&quiet, 0) && !is_passed(&killed, 30));
}
