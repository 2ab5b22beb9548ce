//! The explanation of every history of the corpus, and snapshots of some.

use crate::support;

#[test]
fn every_history_has_a_story() {
    for case in support::corpus() {
        let (history, report) = case.judged();
        let story = perjury_render::explain(&report, &history);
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
        let story = perjury_render::explain(&report, &history);
        insta::assert_snapshot!(case.name.replace('/', "__"), story);
    }
}
