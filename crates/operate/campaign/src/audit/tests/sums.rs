//! A scorecard adds up the results of its runs, and has no opinion of its own on what they kept.

use super::*;
use crate::audit::threats::Threat;
use perjury_checker::Verdict;

fn row_after(promise: Promise, show: impl Fn(Workload, &mut Outcome)) -> Row {
    let card = scorecard(played("", 1, &survey(), show).0);
    card.rows.into_iter().find(|row| row.promise == promise).unwrap()
}

#[test]
fn a_kept_promise_has_the_occasions_of_all_runs() {
    for row in scorecard(clean(5, "", 1).0).rows {
        let expected = (row.standing == Standing::Kept).then_some(row.effort.runs);
        assert_eq!(row.occasions.map(|all| all.count()), expected, "{}", row.name);
    }
}

#[test]
fn a_promise_without_an_occasion_is_not_kept_by_conclusive_runs_under_all_faults() {
    let none = PromiseResult::held(Promise::GroupOwnership, 0);
    let idle = |_, outcome: &mut Outcome| set(outcome, Promise::GroupOwnership, &none);
    let row = row_after(Promise::GroupOwnership, idle);
    assert_eq!((row.standing, row.effort.runs), (Standing::NotTested, 0));
    assert_eq!(row.remark, Some(none.grounds()));
}

#[test]
fn it_held_only_under_the_faults_of_runs_that_kept_it() {
    let after_late_ends = |result: PromiseResult| {
        row_after(Promise::Isolation, |_, outcome| {
            if Threat::LATE_END.came_in(outcome) {
                set(outcome, Promise::Isolation, &result);
            }
        })
    };
    let missed = after_late_ends(PromiseResult::not_tested(Lack::Undecided, "It met nothing."));
    assert_eq!(missed.standing, Standing::NotTested);
    let withdrawn = after_late_ends(not_promised("the old protocol", Damage::default()));
    assert!(withdrawn.remark.as_ref().unwrap().contains("the old protocol"), "{withdrawn:?}");
    for remark in [missed.remark.unwrap(), withdrawn.remark.unwrap()] {
        let held = remark.split(". ").find(|sentence| sentence.starts_with("It held under"));
        assert!(held.is_none_or(|held| !held.contains("EndTxn")), "{remark}");
    }
}

#[test]
fn transactions_get_runs_without_a_late_end_txn_if_that_withdraws_their_promises() {
    let promises = [Promise::AtomicTransactions, Promise::Isolation, Promise::ExactlyOnce];
    let show = |_, outcome: &mut Outcome| {
        if outcome.struck.iter().any(|strike| strike.delays_end_txn()) {
            let withdrawn = not_promised("the old protocol", Damage::default());
            promises.iter().for_each(|promise| set(outcome, *promise, &withdrawn));
        }
    };
    for seed in 1..4 {
        let card = scorecard(played("", seed, &survey(), show).0);
        assert_eq!(promises.map(|one| standing(&card, one)), [Standing::Kept; 3], "seed {seed}");
    }
}

#[test]
fn a_run_that_was_allowed_to_lose_records_shows_in_the_row_and_in_the_verdict() {
    let lossy = not_promised("acks=1", Damage { lost: 81, ..Damage::default() });
    let show = |workload, outcome: &mut Outcome| {
        if workload == Workload::Queue {
            outcome.lost = 81;
            set(outcome, Promise::Durability, &lossy);
        }
    };
    let card = scorecard(played("", 1, &survey(), show).0);
    assert_eq!(standing(&card, Promise::Durability), Standing::NotPromised);
    assert_eq!(
        (card.verdict, card.verdict_in_words.as_str()),
        (Verdict::Valid, "valid, with loss")
    );
}

#[test]
fn the_duplicates_of_librdkafka_break_no_promise_of_the_audited_library() {
    let root = tempfile::tempdir().unwrap();
    let store = perjury_store::Store::open(root.path()).unwrap();
    let dir = store.create_run("a", chrono::Utc::now()).unwrap();
    let recorded =
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/recorded/duplicate-on-retry.jsonl.zst");
    let text = std::io::read_to_string(
        ruzstd::decoding::StreamingDecoder::new(std::fs::File::open(recorded).unwrap()).unwrap(),
    );
    let rows: Vec<Value> = text.unwrap().lines().map(|row| row.parse().unwrap()).collect();
    let mut report = report_of(&rows);
    report.findings.iter_mut().for_each(|finding| finding.at_fault = None);
    dir.write_report(&report).unwrap();
    let turn = begun("", 1).unwrap().0.turns.remove(0);
    let outcome_if = |left: Value| {
        let plan = json!({"client_library": "kafka-go 1", "left_to_librdkafka": left});
        let header = json!({"perjury": "history", "plan": plan});
        std::fs::write(dir.history_path(), format!("{header}\n")).unwrap();
        Outcome::of(&turn, &dir, None, 0)
    };
    assert!(outcome_if(json!([])).broken.contains_key(&Promise::NoDuplicates));
    let outcome = outcome_if(json!(["durability", "no-duplicates", "order"]));
    assert!(outcome.broken.is_empty() && outcome.findings[0].is_of_stand_in, "{outcome:?}");
    assert_eq!(outcome.promises[Promise::Durability].word(), "not tested");
    assert_eq!(outcome.duplicated, 0);
}
