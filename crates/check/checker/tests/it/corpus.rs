//! Every history of the golden corpus gives exactly its model-labelled expectation; snapshots pin how violations look in the terminal.

use crate::support;

use perjury_checker::{Contract, Judgement, Report, Verdict};
use perjury_render as render;
use perjury_report::catalogue::causes;
use std::collections::BTreeSet;

#[test]
fn every_history_is_judged_as_labelled() {
    let mut wrong = Vec::new();
    for case in support::corpus() {
        assert!(!case.expected.because.is_empty(), "{} says no reason", case.name);
        let report = case.judged().1;
        let verdict = report.verdict.to_string();
        let found = support::found(&report);
        if verdict != case.expected.verdict || found != case.expected.anomalies {
            wrong.push(format!(
                "{}: {:?} {found:?}, expected {:?} {:?}\n{}",
                case.name,
                report.verdict,
                case.expected.verdict,
                case.expected.anomalies,
                render::text(&report)
            ));
        }
        if let Some(reasons) = &case.expected.reasons
            && *reasons != report.reasons
        {
            wrong.push(format!("{}: {:?}, expected {reasons:?}", case.name, report.reasons));
        }
        let causes: Vec<String> = report.findings.into_iter().filter_map(|f| f.cause).collect();
        assert!(
            causes.iter().all(|cause| causes::named(cause).is_some()),
            "{}: {causes:?}",
            case.name
        );
        if let Some(expected) = case.expected.causes.filter(|expected| *expected != causes) {
            wrong.push(format!("{}: caused by {causes:?}, expected {expected:?}", case.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_jepsen_contract_gives_jepsens_bad_error_types() {
    let mut wrong = Vec::new();
    for case in support::corpus() {
        let Some(expected) = &case.expected.jepsen else { continue };
        let history = support::read(&case.path);
        let report = support::under(&history, Contract::Jepsen);
        let bad: Vec<&str> = report.violations().map(|(name, _)| name).collect();
        if report.verdict.as_str() != expected.verdict || bad != expected.bad {
            wrong.push(format!("{}: {} {bad:?}, expected {expected:?}", case.name, report.verdict));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_report_survives_its_own_json() {
    for case in support::corpus() {
        let report = case.judged().1;
        let again: Report = serde_json::from_str(&support::bytes(&report)).expect("a report");
        assert_eq!(again, report, "{}", case.name);
        assert_eq!(support::bytes(&again), support::bytes(&report), "{}", case.name);
    }
}

#[test]
fn every_anomaly_has_a_positive_and_every_folder_an_anomaly() {
    let names: BTreeSet<&str> = perjury_checker::glossary().into_iter().map(|e| e.name).collect();
    let cases = support::corpus();
    let folders: BTreeSet<&str> = cases.iter().filter_map(|c| c.name.split('/').next()).collect();
    for folder in folders.difference(&BTreeSet::from(["valid", "unknown"])) {
        assert!(names.contains(folder), "{folder} is no anomaly");
    }
    for case in &cases {
        let Some(folder) = case.name.split('/').next() else { continue };
        if names.contains(folder) {
            let there = case.expected.anomalies.contains_key(folder);
            assert!(there, "{} does not show {folder}", case.name);
        }
    }
}

#[test]
fn every_violation_names_its_events_and_its_rule() {
    for case in support::corpus() {
        let (history, report) = case.judged();
        for (name, anomaly) in report.violations() {
            assert!(anomaly.violations > 0 && !anomaly.rule.is_empty(), "{}: {name}", case.name);
            let has_signature = report.findings.iter().any(|finding| finding.is_about(name));
            assert!(has_signature, "{}: {name}", case.name);
            for example in &anomaly.examples {
                assert!(example.sentence.ends_with('.'), "{}: {}", case.name, example.sentence);
                let inside = example.ops.iter().all(|op| *op < history.len() as u64);
                assert!(inside, "{}: {:?}", case.name, example.ops);
            }
        }
        let story = report.story.len();
        assert!((3..=8).contains(&story), "{}: {story} sentences", case.name);
        let violated = report.violations().next().is_some();
        assert_eq!(violated, report.verdict == Verdict::Invalid, "{}", case.name);
    }
}

#[test]
fn every_legal_case_has_its_own_reason() {
    for case in support::corpus() {
        let report = case.judged().1;
        let is_prohibited = |name: &str| {
            report
                .contract
                .rules
                .iter()
                .any(|one| one.anomaly == name && one.judgement == Judgement::Violation)
        };
        let allowed =
            report.anomalies.iter().filter(|(_, one)| one.judgement == Judgement::Allowed);
        for (name, anomaly) in allowed.filter(|(name, _)| is_prohibited(name)) {
            let names_a_move =
                perjury_spec::moves::ALL.iter().any(|one| anomaly.rule.contains(one.what));
            let is_of_other_records =
                ["at several offsets", "sent several times", "before the history began"]
                    .iter()
                    .any(|words| anomaly.rule.contains(words));
            // Where producers or topics differ, the contract judges each case by its own settings.
            let is_by_settings = anomaly.rule.contains(" configuration, ");
            assert!(
                names_a_move || is_of_other_records || is_by_settings,
                "{}: {name}: {}",
                case.name,
                anomaly.rule
            );
        }
    }
}

#[test]
fn the_terminal_text_is_what_was_read_aloud() {
    let mut cases = support::corpus();
    cases.retain(|case| case.expected.verdict == "invalid");
    for case in support::to_snapshot("corpus", cases) {
        let text = render::text(&case.judged().1);
        insta::assert_snapshot!(case.name.replace('/', "__"), text);
    }
}

#[test]
fn a_ticket_fits_on_one_screen() {
    for case in support::corpus() {
        let report = case.judged().1;
        let markdown = render::Export::unfiltered(&report, &Default::default()).markdown();
        // Trackers draw the diagram in place of its lines.
        let mut diagram = markdown.lines().skip_while(|line| *line != "```mermaid");
        let drawn = diagram.position(str::is_empty).map_or(0, |lines| lines + 1);
        assert!(markdown.lines().count() - drawn <= 60, "{}", case.name);
        assert_eq!(
            markdown.matches("  activate ").count(),
            markdown.matches("  deactivate ").count()
        );
        assert!(markdown.to_lowercase().contains(report.verdict.as_str()), "{}", case.name);
    }
}

#[test]
fn junit_and_sarif_count_the_violations() {
    for case in support::corpus() {
        let report = case.judged().1;
        let violated = report.violations().count();
        let junit = render::Export::unfiltered(&report, &Default::default()).junit();
        assert_eq!(junit.matches("<failure ").count(), violated, "{}", case.name);
        let sarif: serde_json::Value =
            serde_json::from_str(&render::Export::unfiltered(&report, &Default::default()).sarif())
                .expect("SARIF is JSON");
        let results = sarif["runs"][0]["results"].as_array().expect("results");
        let errors = results.iter().filter(|r| r["level"] == "error").count();
        assert_eq!(errors, violated, "{}", case.name);
        assert_eq!(results.len(), report.anomalies.len(), "{}", case.name);
        assert!(sarif["$schema"].as_str().unwrap().ends_with("sarif-2.1.0.json"));
        for result in results {
            // The header is the first line, and event 0 the second.
            let line = result["properties"]["events"][0].as_u64().map_or(1, |event| event + 2);
            let region = &result["locations"][0]["physicalLocation"]["region"];
            assert_eq!(region["startLine"], line, "{}", case.name);
        }
    }
}

#[test]
fn junit_escapes_markup_and_drops_what_xml_cannot_hold() {
    let report = support::corpus()[0].judged().1;
    let suite = Some("<a b=\"&\">\u{1b}\u{ffff}".to_owned());
    let mut export = render::Export::unfiltered(&report, &Default::default());
    export.origin.suite = suite;
    let junit = export.junit();
    assert!(junit.contains("name=\"&lt;a b=&quot;&amp;&quot;&gt; \u{fffd}\""), "{junit}");
    assert!(junit.starts_with("<?xml ") && junit.ends_with("</testsuite>\n"), "{junit}");
}

#[test]
fn story_and_order_of_severity_name_the_same_worst_anomaly() {
    for case in support::corpus() {
        let report = case.judged().1;
        let Some((worst, _)) = report.violations().next().and(report.worst()) else { continue };
        assert_eq!(report.worst_first[0], worst, "{}", case.name);
        assert_eq!(report.worst_first.len(), report.anomalies.len(), "{}", case.name);
        let first = &report.anomalies[worst].examples[0].sentence;
        assert!(report.story.iter().any(|s| s.text == *first), "{}: {worst}", case.name);
    }
}

#[test]
fn allowed_anomalies_never_make_a_run_invalid() {
    for case in support::corpus() {
        let (history, report) = case.judged();
        for report in [report, support::under(&history, Contract::Jepsen)] {
            let worst = report.anomalies.values().map(|a| a.judgement).min();
            let invalid = worst == Some(Judgement::Violation);
            assert_eq!(invalid, report.verdict == Verdict::Invalid, "{}", case.name);
        }
    }
}
