//! The commands with the means that macOS has. `cargo xtask macos` also runs the ignored tests.

use crate::applications::consumer;
use crate::support::{binary, ended, processes_of, stderr, stdout, turn};
use serde_json::Value;
use std::path::Path;
use std::process::Output;

fn portably(home: &Path, line: &str, more: &[&str]) -> Output {
    let (_turn, mut command) = (turn(), binary());
    command.current_dir(home).env("TMPDIR", home).env(perjury_platform::PORTABLE, "1");
    let output = ended(command.args(line.split(' ')).args(more));
    assert_eq!(processes_of(home), [0; 0], "processes are left");
    output
}

fn report(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(output)))
}

#[test]
fn a_pause_and_a_kill_are_witnessed() {
    let home = tempfile::tempdir().unwrap();
    let schedule =
        ["--schedule=pause all at 500ms for 300ms", "--schedule=kill all at 1500ms for 300ms"];
    let ran = portably(home.path(), "run --nodes 1 --rate 50 --time-limit 3s -o json", &schedule);
    let report = report(&ran);
    let faults = report["availability"]["faults"].as_array().unwrap();
    assert_eq!(Vec::from_iter(faults.iter().map(|fault| &fault["witnessed"])), [true, true]);
    assert_ne!(report["verdict"], "invalid");
}

#[test]
fn what_needs_linux_says_so() {
    let home = tempfile::tempdir().unwrap();
    for line in [
        "run --faults disk-full",
        "run --faults loss",
        "generate --operations 10 --memory 64MiB --out one.jsonl",
        "check --memory 64MiB -",
    ] {
        let refused = portably(home.path(), line, &[]);
        assert_eq!(refused.status.code(), Some(254), "{line}");
        assert!(stderr(&refused).contains("needs Linux"), "{line}: {}", stderr(&refused));
    }
}

#[test]
#[ignore = "takes a minute: cargo xtask macos"]
fn the_demo_tells_the_two_clusters_apart() {
    let home = tempfile::tempdir().unwrap();
    let demo = portably(home.path(), "demo --no-serve", &[]);
    let printed = stdout(&demo);
    assert!(demo.status.success(), "{printed}{}", stderr(&demo));
    assert!(printed.starts_with("VALID") && printed.contains("\nINVALID"), "{printed}");
}

#[test]
#[ignore = "takes two minutes: cargo xtask macos"]
fn a_sweep_tells_a_right_application_from_a_wrong_one() {
    let line = "app -o json --input orders --records 40 --effects topic:invoices --run";
    let home = tempfile::tempdir().unwrap();
    let right = report(&portably(home.path(), line, &[&consumer::command("right")]));
    assert_eq!(right["verdict"], "valid", "{right:#}");
    let wrong =
        report(&portably(home.path(), line, &[&consumer::command("no-flush"), "--fail-fast"]));
    assert_eq!(wrong["findings"][0]["cause"], "commit-before-flush", "{wrong:#}");
}

#[test]
#[ignore = "takes a minute: cargo xtask macos"]
fn an_audit_finds_a_bug_and_a_watch_counts_its_records() {
    let home = tempfile::tempdir().unwrap();
    let audit = "audit --bug ack-before-replication -w queue --seed 1 --time-limit 40s";
    let audited = portably(home.path(), audit, &[]);
    assert_eq!(audited.status.code(), Some(1), "{}", stdout(&audited));
    let watch = [
        env!("CARGO_BIN_EXE_perjury"),
        "watch",
        "-o",
        "json",
        "-b",
        "{bootstrap}",
        "--",
        "sleep",
        "3",
    ];
    let watched = report(&portably(home.path(), "testbed start --", &watch));
    assert!(
        watched["verdict"] == "valid" && watched["ledger"]["present"].as_u64() > Some(0),
        "{watched:#}"
    );
}
