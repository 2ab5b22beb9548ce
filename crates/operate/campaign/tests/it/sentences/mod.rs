//! Every number, broker, partition and offset in a headline, an answer, a ticket, a chain or a diagram agrees with the report's data and
//! with the history: over the golden corpus and the stored histories.

mod claims;
mod counts;
mod data;
mod diagrams;
mod facts;
mod texts;

use crate::recorded::{RECORDED, Recorded};
use facts::Facts;
use perjury_checker::finding::Step;
use perjury_checker::finding::diagram::Diagram;
use perjury_checker::{Options, Report, check};
use perjury_history::{History, formats};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// What is not true in the report of this history.
fn untrue(history: &History, report: &Report) -> Vec<String> {
    let facts = Facts::of(history);
    let reader = claims::Reader::new(&facts, report);
    let mut all =
        [data::untrue(&reader), diagrams::untrue(&reader), texts::untrue(&reader)].concat();
    all.sort();
    all.dedup();
    all
}

fn corpus() -> Vec<PathBuf> {
    let list = |folder: &Path| -> Vec<PathBuf> {
        let entries = std::fs::read_dir(folder).expect("the corpus is readable");
        entries.flatten().map(|entry| entry.path()).collect()
    };
    let mut folders = list(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../histories"));
    folders.retain(|folder| folder.is_dir() && !folder.ends_with("malformed"));
    let mut files: Vec<PathBuf> = folders.iter().flat_map(|folder| list(folder)).collect();
    files.retain(|file| file.extension().is_some_and(|e| e == "jsonl" || e == "edn" || e == "log"));
    files.sort();
    files
}

#[test]
fn the_reports_of_the_corpus_say_what_is_true() {
    let (files, mut wrong) = (corpus(), Vec::new());
    assert!(files.len() > 500, "only {} histories", files.len());
    for file in &files {
        let name: PathBuf = file.iter().skip(file.iter().count() - 2).collect();
        let bytes = std::fs::read(file).unwrap();
        let history = formats::read_any(bytes.as_slice(), &name.to_string_lossy(), None).unwrap();
        let expected = std::fs::read(file.with_extension("expected.json")).unwrap();
        let expected: Value = serde_json::from_slice(&expected).unwrap();
        let mut options = Options::default();
        if let Some(models) = expected.get("models") {
            options.consistency_models = facts::items(models).map(facts::text).collect();
        }
        let claims = untrue(&history, &check(&history, &options));
        wrong.extend(claims.iter().map(|claim| format!("{}: {claim}", name.display())));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_reports_of_the_stored_histories_say_what_is_true() {
    let of = |run: &'static Recorded| {
        let claims = untrue(&run.history, &run.report);
        claims.into_iter().map(|claim| format!("{}: {claim}", run.name))
    };
    let wrong: Vec<String> = RECORDED.iter().flat_map(of).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Changes the report of a stored history, and expects a complaint that has these words.
#[track_caller]
fn is_caught(name: &str, words: &str, change: impl Fn(&mut Report)) {
    let Recorded { history, report, .. } = Recorded::named(name);
    let mut changed = report.clone();
    change(&mut changed);
    let before = untrue(history, report);
    let mut new = untrue(history, &changed);
    new.retain(|claim| !before.contains(claim));
    assert!(new.iter().any(|claim| claim.contains(words)), "{words:?} is not among {new:#?}");
}

fn add(report: &mut Report, words: &str) {
    report.headline = format!("{} · {words}", report.headline);
}

#[test]
fn a_wrong_or_missing_count_is_caught() {
    is_caught("forget-unsynced", "records lost", |report| {
        let fates = report.ledger.as_ref().unwrap().fates;
        add(report, &format!("{} acknowledged records lost", fates.lost - fates.lost_after_read));
    });
    is_caught("legal-acks1", "does not state", |report| {
        let fates = report.ledger.as_ref().unwrap().fates;
        report.headline = format!("VALID · {} acknowledged records", fates.acknowledged);
    });
    // These cases are answers to ListOffsets.
    is_caught("list-offsets-regression", "records skipped", |report| {
        let cases = counts::listed(&report.anomalies["stale-read"]);
        add(report, &format!("{cases} acknowledged records skipped"));
    });
    is_caught("torn-end-txn", "torn", |report| add(report, "77,777 torn transactions"));
    is_caught("legal-acks1", "59.9 s", |report| {
        report.answer.as_mut().unwrap().availability = Some("Writes stopped for 59.9 s.".into());
    });
    is_caught("correct-queue", "sum", |report| report.ledger.as_mut().unwrap().fates.present += 1);
}

#[test]
fn a_wrong_place_is_caught() {
    is_caught("forget-unsynced", "records lost on", |report| {
        let ledger = report.ledger.clone().unwrap();
        let (all, first) = (ledger.fates.lost, &ledger.partitions[0].key);
        add(report, &format!("{all} acknowledged records lost on {first}"));
    });
    is_caught("forget-unsynced", "(offset", |report| {
        let one = report.ledger.as_ref().unwrap().partitions[0].clone();
        let (lost, first) = (one.fates.lost, one.offsets.lost.ranges[0][0]);
        add(report, &format!("{lost} acknowledged records lost on {} (offset {first})", one.key));
    });
    is_caught("forget-unsynced", "perjury-queue-9", |report| {
        report.findings[0].why = "The log of perjury-queue-9 was cut.".into();
    });
}

#[test]
fn a_wrong_broker_or_event_is_caught() {
    is_caught("forget-unsynced", "broker 1 was killed", |report| {
        add(report, "after broker 1 was killed")
    });
    is_caught("ack-before-replication", "paused", |report| {
        add(report, "after broker 1 was paused")
    });
    is_caught("ack-before-replication", "all brokers", |report| {
        add(report, "all brokers were killed")
    });
    is_caught("ack-before-replication", "offset 77777", |report| {
        report.findings[0].chain[0].text = "It was acknowledged at offset 77777.".into();
    });
    is_caught("ack-before-replication", "did not hit", |report| {
        let chain = &mut report.findings[0].chain;
        let fault = chain.iter_mut().find(|link| link.step == Step::Fault);
        let broker = fault.unwrap().node.as_mut().unwrap();
        *broker = *broker % 3 + 1;
    });
    is_caught("ack-before-replication", "broker 4", |report| {
        report.findings[0].diagram.as_mut().unwrap().lanes[0].name = "broker 4".into();
    });
}

#[test]
fn a_wrong_diagram_is_caught() {
    fn diagram(report: &mut Report) -> &mut Diagram {
        report.findings[0].diagram.as_mut().unwrap()
    }
    is_caught("forget-unsynced", "does not have", |report| {
        diagram(report).events.iter_mut().for_each(|event| event.also.clear());
    });
    is_caught("duplicate-on-retry", "has no damage", |report| {
        for cell in diagram(report).logs.iter_mut().flat_map(|log| &mut log.cells) {
            (cell.first, cell.last) = (77_777, 77_777);
        }
    });
}
