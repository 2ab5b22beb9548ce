//! The explanation of every history of the corpus, and snapshots of some.

use crate::support;

#[test]
fn every_history_has_a_story() {
    for case in support::corpus() {
        let (history, report) = case.judged();
        let story = perjury_render::explain(&report, &history, perjury_checker::exercised);
        assert!(story.lines().all(|l| l.chars().count() <= 130), "{}:\n{story}", case.name);
        for (name, _) in report.violations() {
            let told = story.contains(name) && story.contains("Allowed with");
            assert!(told, "{}: {name}", case.name);
        }
        if let Some((_, worst)) = report.worst().filter(|(_, worst)| worst.violations > 0) {
            let ops = &worst.examples[0].ops;
            assert!(ops.iter().all(|op| story.contains(&format!("[{op}]"))), "{}", case.name);
        }
        for reason in &report.reasons {
            assert!(story.contains(reason.as_str()), "{}: {reason}", case.name);
        }
    }
}

#[test]
fn each_anomaly_cause_move_and_reason_keeps_its_words() {
    for case in support::to_snapshot("explain", support::corpus()) {
        let (history, report) = case.judged();
        let story = perjury_render::explain(&report, &history, perjury_checker::exercised);
        insta::assert_snapshot!(case.name.replace('/', "__"), story);
    }
}

#[test]
fn only_a_failed_acknowledgement_shows_that_a_client_reports_failures() {
    let corpus = support::corpus();
    let is_claimed = |name: &str| {
        let (history, mut report) = corpus.iter().find(|case| case.name == name).unwrap().judged();
        // Only a valid report lists what was tried, and these histories are too short for one.
        report.verdict = perjury_checker::Verdict::Valid;
        perjury_render::explain(&report, &history, perjury_checker::exercised)
            .contains("lost-acknowledgement")
    };
    assert!(is_claimed("unknown/share-acknowledgement-fails-with-an-error"));
    assert!(!is_claimed("unknown/share-record-returned-late-by-its-client"));
}
