//! `perjury app` on applications that do more than copy a topic.

use super::consumer::command;
use super::sweeps::{Home, SMALL, TOPIC};
use crate::support::rows::rows;
use crate::support::service::Service;
use crate::support::{latest, stderr, stdout};
use serde_json::Value;
use std::process::Command;

pub(super) fn found((code, report): &(i32, Value)) -> (&str, &str) {
    assert_eq!(*code, 1, "{report:#}");
    ["anomaly", "cause"]
        .map(|field| report["findings"][0][field].as_str().unwrap_or_default())
        .into()
}

#[test]
fn a_call_that_fails_and_is_ignored_loses_its_record() {
    let (home, elsewhere) = (Home::new(), Home::new());
    let service = Service::start(elsewhere.path(), &[]);
    let downstream = format!("shop={}", service.login_url.split('/').nth(2).unwrap());
    let options = [
        "--downstream",
        &downstream,
        "--at",
        "down-call:shop@1",
        "--at",
        "refuse-call:shop@9",
        "--at",
        "kill-after-call:shop@1",
        "--at",
        "http-429-call:shop@1",
        "-j4",
    ];
    let swept = home
        .sweep(&format!("SERVICE={{shop}} {}", command("webhook")), &[&SMALL, &TOPIC, &options]);
    assert_eq!(found(&swept), ("lost-effect", "failed-call-ignored"));
    let points = &swept.1["availability"]["faults"];
    assert_eq!([&points[1]["why"], &points[2]["why"]], ["1 lost.", "No damage."]);
    let throttled =
        &swept.1["anomalies"]["lost-effect"]["examples"][0]["points"]["http-429-call:shop@1"];
    assert!(throttled["why"].as_str().unwrap().contains("status 429"), "{throttled:#}");
}

#[test]
fn a_kill_between_two_writes_to_files_leaves_a_wrong_state_that_exports_do_not_quote() {
    let home = Home::new();
    // The first write marks the record, and its invoices follow.
    let options = ["--state", "file:{dir}/invoices", "--at", "kill-after-write@1"];
    let swept = home.sweep(&command("seen-first"), &[&SMALL, &options]);
    assert_eq!(found(&swept), ("wrong-state", ""));
    assert!(swept.1["notes"][0].as_str().unwrap().contains("of 7310001"), "{:#}", swept.1);
    assert!(
        !stdout(&home.perjury(&["check", "store/latest", "-o", "markdown"])).contains("of 7310001")
    );
    assert!(home.perjury(&["evidence", "store/latest", "-o", "state.zip"]).status.success());
    assert!(home.perjury(&["verify", "state.zip"]).status.success());
    let history =
        std::fs::read_to_string(latest(&home.path().join("store")).join("history.jsonl")).unwrap();
    assert_eq!(
        history.matches(r#""f":"settled""#).count(),
        3,
        "a third rehearsal rules out the clock"
    );
}

#[test]
fn the_writes_of_an_application_that_waits_for_a_batch_are_reached() {
    let options = ["--effects", "file:{dir}/invoices", "--at", "kill-after-write@2"];
    let (code, report) = Home::new().sweep(&command("batching"), &[&SMALL, &options]);
    assert_eq!(code, 0, "{report:#}");
}

#[test]
fn a_pause_meets_a_worker_with_all_but_the_first_record_in_its_queue() {
    let home = Home::new();
    let options = ["--effects", "file:{dir}/invoices", "--at", "pause-fetch@1"];
    assert_eq!(found(&home.sweep(&command("worker"), &[&SMALL, &options])).0, "lost-effect");
    let fed = rows(&home.path().join("store")).into_iter().filter(|row| row["f"] == "fed");
    let sizes = Vec::from_iter(fed.map(|row| row["value"]["records"].as_array().unwrap().len()));
    assert!(sizes.ends_with(&[1, 31, 8]), "{sizes:?}");
}

#[test]
fn a_worker_that_commits_its_whole_queue_just_before_the_pause_gets_no_time_to_finish() {
    let options = ["--effects", "file:{dir}/invoices", "--at", "pause-fetch@1"];
    // The burst ends with this offset in both partitions.
    let run = format!("COMMIT_AT=15 {}", command("worker"));
    assert_eq!(found(&Home::new().sweep(&run, &[&SMALL, &options])).0, "lost-effect");
}

#[test]
fn aborted_input_needs_no_fault_to_show() {
    let swept = Home::new().sweep(&command("uncommitted"), &[&SMALL, &TOPIC, &["--aborted"]]);
    assert_eq!(found(&swept), ("aborted-effect", "reads-aborted-input"));
}

#[test]
fn options_that_cannot_work_together_are_refused_before_anything_starts() {
    for (options, words) in [
        ("--input a --joined", "two or more topics"),
        ("--input a --feed {id}", "takes the place of --input"),
        ("--input a --downstream db=localhost:5432", "must have {db}"),
        ("--input a --downstream db=postgres://u:secret@h:1", "needs HOST:PORT"),
        ("--input a --schema b=b.avsc", "none of a, invoices"),
        ("--input a --schema a=gone.avsc", "gone.avsc cannot be used"),
        ("--input a --port 9092 --instances 2", "one instance"),
    ] {
        let output = Home::new().perjury(
            &[
                &["app", "--dry-run", "--run", "true"][..],
                &TOPIC,
                &Vec::from_iter(options.split(' ')),
            ]
            .concat(),
        );
        assert!(
            output.status.code() == Some(254) && stderr(&output).contains(words),
            "{options}: {}",
            stderr(&output)
        );
    }
}

#[test]
fn the_next_start_ends_what_a_killed_sweep_has_left_of_an_application() {
    let home = Home::new();
    // No process has this pid together with this time of its start.
    let mark = format!("{}-1-0", std::process::id());
    let mut orphan = Command::new("sleep").arg("60").env("PERJURY_PROGRAM", mark).spawn().unwrap();
    home.perjury(&["doctor", "--no-start"]);
    assert_eq!(std::os::unix::process::ExitStatusExt::signal(&orphan.wait().unwrap()), Some(9));
}
