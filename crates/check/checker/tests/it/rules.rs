//! Every rule has a history that shows its anomaly and one that nearly does. It rests on the operations that it cites, and on no other
//! rule.

use crate::support;
use perjury_checker::report::Anomaly;

use perjury_checker::{Options, Report, Rules, check};
use perjury_history::{Event, History};
use std::collections::{BTreeMap, BTreeSet};
use support::Case;

/// Names that have no rule of their own.
fn is_derived(name: &str) -> bool {
    // What remains of a cycle when no shorter one of a named class is found: the tests of the graph have them.
    name.ends_with("-cycle-exists")
        // These describe whole searches, not operations: the tests of the reference's quirks cover them.
        || matches!(name, "empty-transaction-graph" | "cycle-search-timeout")
        // Those of applications have their histories in `perjury-app-checker`.
        || name.ends_with("-effect")
        || matches!(name, "wrong-state" | "no-recovery")
        // Those of sequences have their histories in `perjury-sequences`.
        || perjury_report::catalogue::sequences::ANOMALIES.iter().any(|one| one.name == name)
        // Two sides are two files, which the tests of the program give.
        || matches!(name, "missing-record" | "repeated-record" | "reordered-record" | "aborted-record")
}

/// The rules of the catalogue.
fn rules() -> Vec<&'static str> {
    perjury_checker::glossary().into_iter().map(|e| e.name).filter(|n| !is_derived(n)).collect()
}

fn read() -> Vec<(Case, History)> {
    let cases = support::corpus().into_iter();
    cases.map(|case| (support::read(&case.path), case)).map(|(h, c)| (c, h)).collect()
}

fn judged(case: &Case, history: &History, rules: Rules) -> Report {
    check(history, &Options { rules, ..case.options() })
}

/// The others must still match the model-labelled expectation.
#[test]
fn ignoring_one_anomaly_leaves_the_others_as_they_are() {
    for (case, history) in read().iter().filter(|(case, _)| case.expected.anomalies.len() > 1) {
        for name in case.expected.anomalies.keys() {
            let without = Rules::without([name.as_str()]).expect("a name of the catalogue");
            let mut others = case.expected.anomalies.clone();
            others.remove(name);
            assert_eq!(
                support::found(&judged(case, history, without)),
                others,
                "{} without {name}",
                case.name
            );
        }
    }
}

#[test]
fn a_rule_alone_finds_what_it_finds_among_all() {
    for (case, history) in read() {
        for (name, count) in &case.expected.anomalies {
            let only = Rules::only([name.as_str()]).expect("a name of the catalogue");
            let report = judged(&case, &history, only);
            let found = BTreeMap::from([(name.clone(), *count)]);
            assert_eq!(support::found(&report), found, "{}", case.name);
            let note = report.notes.iter().any(|n| n.contains("only these anomalies were checked"));
            assert!(note, "{}: {:?}", case.name, report.notes);
        }
    }
}

#[test]
fn a_history_that_is_valid_only_because_nobody_looked_says_so_in_its_headline() {
    let mut models = std::collections::BTreeSet::new();
    for (case, history) in read().iter().filter(|(case, _)| case.expected.verdict == "invalid") {
        let found = case.expected.anomalies.keys().map(String::as_str);
        let report = judged(case, history, Rules::without(found).expect("names of the catalogue"));
        if report.verdict.as_str() == "valid" {
            let verdict = report.verdict_in_words().to_uppercase();
            let beginning = format!("{verdict} · these anomalies were not checked");
            assert!(report.headline.starts_with(&beginning), "{}", case.name);
            models.insert(report.model);
        }
    }
    assert!(models.len() > 1, "{models:?}");
}

#[test]
fn every_rule_has_a_history_that_shows_it_and_one_that_nearly_does() {
    let corpus = read();
    let mut shown: BTreeSet<&str> = BTreeSet::new();
    let mut near: BTreeSet<&str> = BTreeSet::new();
    let known: BTreeSet<&str> = perjury_checker::glossary().into_iter().map(|e| e.name).collect();
    for (case, history) in &corpus {
        shown.extend(case.expected.anomalies.keys().map(String::as_str));
        let report = judged(case, history, Rules::default());
        for name in &case.expected.near {
            assert!(known.contains(name.as_str()), "{}: {name} is no anomaly", case.name);
            let violated = report.violations().any(|(n, _)| n == name);
            assert!(!violated, "{} is no near miss of {name}", case.name);
            near.insert(name);
        }
    }
    let all = rules();
    let lacking = |there: &BTreeSet<&str>| {
        all.iter().filter(|n| !there.contains(*n)).copied().collect::<Vec<&str>>()
    };
    assert_eq!(lacking(&shown), Vec::<&str>::new(), "nothing shows these");
    assert_eq!(lacking(&near), Vec::<&str>::new(), "nothing nearly shows these");
}

/// The history without the operations that the cases cite. Cases that cite none are about durations: then there is no fault, and no time
/// passes.
fn without_evidence(history: &History, anomaly: &Anomaly) -> History {
    let ops = anomaly.examples.iter().flat_map(|example| &example.ops);
    let rows = ops.map(|op| usize::try_from(*op).expect("a row"));
    let cited: BTreeSet<usize> =
        rows.flat_map(|row| [row, history.pair(row).unwrap_or(row)]).collect();
    let stays = |row: &usize| match cited.is_empty() {
        true => history.process(*row).is_some_and(|process| process.is_client()),
        false => !cited.contains(row),
    };
    let kept = (0..history.len()).filter(stays).map(|row| history.event(row));
    let events = kept
        .map(|event| Event { time: if cited.is_empty() { Some(0) } else { event.time }, ..event });
    support::rebuild(history, &events.collect::<Vec<_>>())
}

#[test]
fn every_anomaly_goes_with_the_operations_that_it_cites() {
    let mut stay: BTreeSet<&str> = rules().into_iter().collect();
    for (case, history) in read() {
        // Not in every history: other operations may show the same, and a missing send makes its record a phantom.
        for (name, anomaly) in judged(&case, &history, Rules::default()).anomalies {
            let mutant = || judged(&case, &without_evidence(&history, &anomaly), Rules::default());
            if stay.contains(name.as_str()) && !mutant().anomalies.contains_key(&name) {
                stay.remove(name.as_str());
            }
        }
    }
    assert!(stay.is_empty(), "{stay:?} are found without their evidence");
}
