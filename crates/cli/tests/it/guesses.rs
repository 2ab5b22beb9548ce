//! What users type and read after an audit, tried on recorded runs of Apache Kafka.

use crate::support::{binary, ended, latest, stderr, stdout};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

const TESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests");
/// The audit in the store of release 0.4.0.
const AUDIT: &str = "audit-20270101T070141.227Z";

/// What a command prints in this directory, where it must exit with this code.
fn said(home: &Path, line: &str, code: i32) -> String {
    let output = ended(binary().current_dir(home).arg("-q").args(line.split(' ')));
    assert_eq!(output.status.code(), Some(code), "{line}: {}", stderr(&output));
    if code == 254 { stderr(&output) } else { stdout(&output) }
}

/// Keeps a recording as a run, and returns its NAME/TIME.
fn keep(home: &Path, name: &str) -> String {
    fs::copy(format!("{TESTS}/recordings/{name}.jsonl.gz"), home.join("h.jsonl.gz")).unwrap();
    said(home, &format!("check h.jsonl.gz --keep {name}"), 1);
    format!("{name}/{}", latest(&home.join("store")).file_name().unwrap().display())
}

/// Unpacks a store with an audit, and changes its campaign.
fn audit(home: &Path, change: impl FnOnce(&mut Value)) {
    let archive = format!("{TESTS}/releases/0.4.0/store.tar.gz");
    assert!(ended(Command::new("tar").current_dir(home).arg("xzf").arg(archive)).status.success());
    let path = home.join(format!("store/.campaigns/{AUDIT}/campaign.json"));
    let mut campaign: Value = fs::read_to_string(&path).unwrap().parse().unwrap();
    change(&mut campaign);
    fs::write(path, campaign.to_string()).unwrap();
}

#[test]
fn an_audit_stands_for_its_scorecard_or_its_worst_run() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path();
    audit(home, |campaign| {
        let runs = campaign["runs"].as_array_mut().unwrap();
        for name in ["k44-compacted", "k36-txn"] {
            let mut run = runs[0].clone();
            run["index"] = json!(runs.len());
            run["run"] = json!(keep(home, name));
            runs.push(run);
        }
    });
    for (line, code, expected) in [
        ("check audit", 1, "4 deleted keys came back"),
        (format!("check {AUDIT}").as_str(), 1, "4 deleted keys came back"),
        ("open audit --no-browser", 0, "/scorecard.html"),
        ("evidence audit --anomaly late-offset-commit", 0, "k36-txn-"),
        ("evidence audit --anomaly zombie-write", 254, "no run of the audit"),
        ("evidence -o lost.csv", 0, "lost.csv"),
        ("audit --show -o junit", 2, "<failure type=\"lost-last-value\""),
        ("campaign list -o json", 0, "\"name\": \"audit\""),
        ("audit -h", 0, "--accept-published"),
    ] {
        let text = said(home, line, code);
        assert!(text.contains(expected), "{line}: {text}");
    }
}

#[test]
fn tickets_promises_reasons_and_faults_are_explained() {
    for (line, expected) in [
        ("explain KAFKA-17754", "Cause late-end-of-transaction"),
        ("explain durability", "lost-write"),
        ("explain no-duplicates", "no second copy"),
        ("explain no-fault-witnessed", "--nemesis kill"),
        ("explain no-producer-log", "What to do: No file shows what was sent."),
        ("explain late-effects", "What to do: Your application did not finish"),
        ("faults", "late-request: "),
    ] {
        let text = said(Path::new("."), line, 0);
        assert!(text.contains(expected), "{line}: {text}");
    }
}

#[test]
fn a_summary_has_its_whole_remedy_and_names_the_run_to_replay() {
    let home = tempfile::tempdir().unwrap();
    let run = keep(home.path(), "k44-compacted");
    fs::write(home.path().join("store/latest/plan.json"), "{}").unwrap();
    let text = said(home.path(), "check latest", 1);
    assert!(text.contains(&format!("perjury replay store/{run} --client java\n")), "{text}");
    assert!(text.contains(" rejoins.\n") && text.lines().count() < 24, "{text}");
    assert!(!text.contains("RUN") && !text.contains("poll-skip"), "{text}");
}

#[test]
fn a_scorecard_names_the_party_once() {
    let home = tempfile::tempdir().unwrap();
    audit(home.path(), |campaign| {
        campaign["audit"]["rounds"][0]["outcome"]["broken"]["durability"] = json!({
            "run": "a/b", "anomaly": "lost-write", "title": "lost", "cases": 1,
            "party": "protocol", "at_fault": "the protocol: the traffic shows it",
        });
    });
    let text = said(home.path(), "audit --show", 1);
    assert_eq!(text.matches("the protocol").count(), 1, "{text}");
}

#[test]
fn a_finding_has_a_title_its_harm_and_its_published_bug() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path();
    keep(home, "k44-compacted");
    let all: Value = said(home, "findings -o json", 0).parse().unwrap();
    assert_eq!(all[0]["title"], "A replica was away until its tombstones had been removed");
    assert_eq!(all[0]["harm"], "4 deleted keys came back");
    assert_eq!(all[0]["status"], "open");
    let text = said(home, "findings", 0);
    assert!(text.contains("# known upstream, "), "{text}");
    assert!(text.contains(all[0]["upstream"].as_str().unwrap()), "{text}");
    fs::write(home.join("known"), text).unwrap();
    said(home, "check latest --known known", 0);
}
