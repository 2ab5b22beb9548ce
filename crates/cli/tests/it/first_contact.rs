//! What the author of a young broker meets first. The quirks of the embedded cluster stand in for such brokers.

use crate::support::{
    Ran, binary, ended, latest, perjury, processes_of, run, stderr, stdout, turn,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use perjury_checker::finding::Finding;
use perjury_checker::{Judgement, Report};
use perjury_report::party::Party;
use serde_json::Value;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

const SMALL: [&str; 8] = ["--nodes", "1", "--rate", "200", "--concurrency", "4", "--seed", "1"];

fn with_quirks(store: &Path, quirks: &str, more: &[&str]) -> Ran {
    let quirks = format!("quirks={quirks}");
    run(store, &[&SMALL[..], &["--cluster-set", &quirks], more].concat())
}

fn doctor(quirks: &str) -> (i32, String) {
    let store = tempfile::tempdir().unwrap();
    let (quirks, store) = (format!("quirks={quirks}"), store.path().to_str().unwrap());
    let output = perjury(&["doctor", "--nodes", "1", "--cluster-set", &quirks, "--store", store]);
    (output.status.code().unwrap(), stdout(&output) + &stderr(&output))
}

fn report_of(ran: &Ran) -> Report {
    serde_json::from_value(ran.report.clone()).unwrap()
}

#[test]
fn doctor_run_and_audit_name_the_request_that_no_client_gets_past() {
    let _turn = turn();
    for (quirk, named) in [
        ("newer-tag", "Produce v9: "),
        ("newer-tag", "Tag 0 is not valid for version 9"),
        ("wrong-advertised-port", "advertises broker 1 at 127.0.0.1:1, but"),
    ] {
        let (code, said) = doctor(quirk);
        assert!(code == 1 && said.contains(named) && said.contains("to fix"), "{said}");
        let store = tempfile::tempdir().unwrap();
        let ran = with_quirks(store.path(), quirk, &[]);
        assert_eq!((ran.code, ran.reasons()[0]), (2, "first-contact-failed"), "{}", ran.said);
        assert!(ran.report["headline"].as_str().unwrap().contains(named), "{:#}", ran.report);
        let quirks = format!("quirks={quirk}");
        let args = ["audit", "--nodes", "1", "--cluster-set", &quirks, "-o", "json", "--store"];
        let card = stdout(&ended(binary().args(args).arg(store.path())));
        assert!(card.contains(named), "{card}");
        assert_eq!(processes_of(store.path()), Vec::<i32>::new());
    }
}

#[test]
fn the_doctor_tries_every_step_and_a_mistyped_quirk_is_refused() {
    let _turn = turn();
    let (code, said) = doctor("");
    assert_eq!(code, 0, "{said}");
    for request in
        ["Produce v9", "Fetch v12", "InitProducerId v4", "JoinGroup v5", "OffsetCommit v8"]
    {
        assert!(said.contains(request), "{request}: {said}");
    }
    let (code, said) = doctor("newer-tags");
    assert!(code == 254 && said.contains("unknown quirk"), "{said}");
}

#[test]
fn a_run_does_without_what_its_broker_lacks_and_says_so() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let quirks = "refuses-topic-settings,no-producer-ids,trailing-bytes";
    let ran = with_quirks(
        store.path(),
        quirks,
        &["--time-limit", "5s", "--schedule", "kill follower at 2s for 300ms"],
    );
    assert_eq!(ran.code, 0, "{}\n{:#}", ran.said, ran.report);
    let notes = ran.report["notes"].to_string();
    for note in [
        "refuses min.insync.replicas, unclean.leader.election.enable",
        "not idempotent, so duplicates",
        "has 4 bytes after its end, which clients ignore",
    ] {
        assert!(notes.contains(note), "{note}: {notes}");
    }
    let history = std::fs::read_to_string(latest(store.path()).join("history.jsonl")).unwrap();
    let header: Value = history.lines().next().unwrap().parse().unwrap();
    assert_eq!(header["config"]["idempotence"], false);
    assert!(header["config"]["min_insync_replicas"].is_null());
    assert!(
        !history
            .lines()
            .skip(1)
            .any(|row| row.contains("\"leader\"") && row.contains("first-contact"))
    );
}

#[test]
fn what_the_user_or_the_workload_demands_is_not_dropped() {
    let _turn = turn();
    for (quirk, demand, named) in [
        ("refuses-topic-settings", ["--min-insync-replicas", "1"], "INVALID_CONFIG"),
        ("no-producer-ids", ["-X", "enable.idempotence=true"], "does not serve InitProducerId"),
        ("no-producer-ids", ["--workload", "txn"], "does not serve InitProducerId"),
        ("only-new-find-coordinator", ["--workload", "group"], "FindCoordinator only from v3 on"),
    ] {
        let store = tempfile::tempdir().unwrap();
        let ran = with_quirks(store.path(), quirk, &demand);
        let headline = ran.report["headline"].as_str().unwrap();
        assert!(
            ran.code == 2 && headline.contains(named) && headline.contains("to fix"),
            "{headline}"
        );
    }
}

#[test]
fn an_invalid_response_is_a_finding_against_the_broker_and_clears_the_client() {
    let _turn = turn();
    for (quirk, cause) in [
        ("damaged-batch", "fetched-batch-damaged"),
        ("disordered-batches", "fetched-batches-disordered"),
        ("missing-offset", "success-without-offset"),
        ("missing-partition", "response-mismatches-request"),
        ("newer-tag-later", "response-undecodable"),
        ("overlapping-offsets", "offsets-acknowledged-twice"),
    ] {
        let store = tempfile::tempdir().unwrap();
        let limits = [
            "--time-limit",
            "2s",
            "--final-time-limit",
            "3s",
            "--recovery-time-limit",
            "3s",
            "--faults",
            "none",
        ];
        let ran = with_quirks(store.path(), quirk, &limits);
        assert_eq!(ran.code, 1, "{quirk}: {}\n{:#}", ran.said, ran.report);
        let report = report_of(&ran);
        let party = |finding: &Finding| finding.at_fault.as_ref().unwrap().party;
        let own = report.findings.iter().find(|one| one.signature == cause);
        assert_eq!(own.map(party), Some(Some(Party::Broker)), "{quirk}: {:#?}", report.findings);
        for finding in report.findings.iter().filter(|one| one.judgement == Judgement::Violation) {
            assert_ne!(party(finding), Some(Party::Client), "{quirk}: {finding:#?}");
        }
    }
}

/// The id of a thread in which librdkafka talks to broker 1.
fn thread_of_librdkafka(pid: u32) -> Option<i32> {
    let mut threads = std::fs::read_dir(format!("/proc/{pid}/task")).ok()?.flatten();
    let name =
        |thread: &std::fs::DirEntry| std::fs::read_to_string(thread.path().join("comm")).ok();
    let thread = threads.find(|thread| name(thread).as_deref() == Some("rdk:broker1\n"))?;
    thread.file_name().to_str()?.parse().ok()
}

#[test]
#[cfg(target_os = "linux")]
fn a_crash_of_librdkafka_ends_in_a_report_that_names_the_last_response() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let mut command = binary();
    command.arg("run").args(SMALL).args([
        "--faults",
        "none",
        "--time-limit",
        "60s",
        "-o",
        "json",
        "--store",
    ]);
    let child =
        command.arg(store.path()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let has_written = || {
        let history = std::fs::read_to_string(store.path().join("latest/history.jsonl"));
        history.is_ok_and(|rows| rows.contains("under-way"))
    };
    let thread = (0..1_200).find_map(|_| {
        std::thread::sleep(Duration::from_millis(50));
        thread_of_librdkafka(child.id()).filter(|_| has_written())
    });
    // The kernel gives a signal to the thread with this id, unless that blocks it.
    kill(Pid::from_raw(thread.unwrap()), Signal::SIGSEGV).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let sentence = report["anomalies"]["client-crash"]["examples"][0]["sentence"].as_str().unwrap();
    assert!(
        sentence.contains("inside librdkafka with \"SIGSEGV in the thread rdk:broker1\""),
        "{sentence}"
    );
    assert!(sentence.contains("The last response that it had received was the "), "{sentence}");
    assert_eq!(processes_of(store.path()), Vec::<i32>::new());
}
