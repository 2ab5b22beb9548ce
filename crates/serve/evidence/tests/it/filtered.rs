//! The filter changes no result, and none of Perjury's own words.
#![expect(clippy::unwrap_used, reason = "tests")]

use perjury_checker::{Options, Report, check};
use perjury_evidence::{Audience, EvidenceOptions, Outcome, Source, bundle, export_checked_again};
use perjury_history::History;
use perjury_privacy::Filter;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

fn files(folder: &Path) -> Vec<PathBuf> {
    let mut all = Vec::from_iter(std::fs::read_dir(folder).unwrap().map(|one| one.unwrap().path()));
    all.sort();
    all.into_iter().flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

/// The files below this folder that are histories, with their reports.
fn histories(folder: &str) -> impl Iterator<Item = (PathBuf, History, Report)> {
    let all = files(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)).into_iter();
    all.filter(|path| !path.to_str().unwrap().ends_with(".expected.json")).filter_map(|path| {
        let read = perjury_formats::read(std::slice::from_ref(&path), None, &std::env::temp_dir());
        let (history, _) = read.ok()?;
        let report = check(&history, &Options::default());
        Some((path, history, report))
    })
}

#[test]
fn every_history_of_kafka_or_an_application_keeps_its_result_and_its_findings() {
    let (mut tried, mut changed) = (0, Vec::new());
    let result = |report: &Report| {
        let findings = Vec::from_iter(report.findings.iter().map(|one| one.signature.clone()));
        (Outcome::of(report), findings, report.ledger.as_ref().map(|ledger| ledger.fates))
    };
    let is_of_kafka = |(.., report): &(PathBuf, History, Report)| report.model == "kafka";
    let corpus = histories("../../../histories").filter(is_of_kafka);
    for (path, history, report) in corpus.chain(histories("../../check/app-checker/tests")) {
        let filter = Filter::of(&json!(history.header), &Value::Null);
        let public = filter.with_rows(&history, &report.model).history(&history);
        let again = public.map(|public| result(&check(&public, &Options::default())));
        tried += usize::from(again.is_some());
        if let Some(again) = again.filter(|again| *again != result(&report)) {
            changed.push(format!(
                "{} {}: {:?} {again:?}",
                report.model,
                path.display(),
                result(&report)
            ));
        }
    }
    assert!(tried > 500 && changed.is_empty(), "of {tried}:\n{}", changed.join("\n"));
}

#[test]
fn values_that_a_check_adds_up_leave_only_on_request() {
    let folder = "../../../histories/negative-value";
    let (path, history, report) = histories(folder).next().unwrap();
    let made = |audience| {
        let wanted = EvidenceOptions { audience, ..EvidenceOptions::default() };
        bundle(Source::history(&path).unwrap(), &wanted, None)
    };
    assert!(made(Audience::Public).unwrap_err().to_string().contains("--include-private"));
    assert!(made(Audience::Trusted).is_ok());
    let filter = Filter::of(&json!(history.header), &Value::Null);
    let again = |public: &History| check(public, &Options::default());
    let export = export_checked_again(&filter, &history, &report, &again);
    let example = &report.anomalies["negative-value"].examples[0].sentence;
    for text in [export.junit(), export.markdown(), export.sarif(), export.annotations()] {
        assert!(text.contains("details are left out") && !text.contains(example), "{text}");
    }
}

/// On a user's cluster every token must be known, and a sentence with one that is not would be spoilt.
#[test]
fn a_ticket_of_a_run_on_the_users_cluster_keeps_all_its_words() {
    let (mut tried, mut changed) = (0, Vec::new());
    for (path, history, report) in histories("../../operate/campaign/tests/recorded") {
        let mut header = json!(history.header);
        let ticket = |header: &Value| {
            Filter::of(header, &Value::Null).export(&report, &history.header).markdown()
        };
        let plain = ticket(&header);
        header["plan"]["cluster"]["driver"] = "attach".into();
        let filtered = ticket(&header);
        tried += 1;
        let lines = filtered.lines().zip(plain.lines()).filter(|(new, old)| new != old);
        changed.extend(lines.map(|(new, old)| format!("{}\n{old}\n{new}", path.display())));
    }
    assert!(tried > 50 && changed.is_empty(), "of {tried}:\n{}", changed.join("\n"));
}
