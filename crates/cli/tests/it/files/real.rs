//! What real tools and applications print. `tests/tools` has the script that runs them, and one recording.

use super::Desk;
use crate::support::{alone, ended, stderr, turn};
use std::collections::BTreeSet;
use std::process::Command;

const TOOLS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/tools");

fn recorded() -> Desk {
    let desk = Desk::with(&[]);
    let archive = format!("{TOOLS}/recorded.tar.gz");
    assert!(
        ended(Command::new("tar").args(["-xzf", &archive]).current_dir(desk.0.path()))
            .status
            .success()
    );
    desk
}

fn names(desk: &Desk, folder: &str) -> BTreeSet<String> {
    let files = std::fs::read_dir(desk.0.path().join(folder)).unwrap();
    files.map(|file| format!("{folder}/{}", file.unwrap().file_name().display())).collect()
}

/// Checks all files of each topic together, and every combination of at most this many.
fn convicts_nobody(desk: &Desk, most: u32) {
    let settings = "--config isolation.level=read_committed --config auto.offset.reset=earliest --config cleanup.policy=delete";
    for names in [names(desk, "orders"), names(desk, "payments")] {
        let all = (1u32 << names.len()) - 1;
        for chosen in (1..=all).filter(|chosen| chosen.count_ones() <= most || *chosen == all) {
            let files = names.iter().enumerate().filter(|(at, _)| chosen >> at & 1 == 1);
            let line = files.fold(settings.to_owned(), |line, (_, name)| format!("{line} {name}"));
            let report = desk.report(&line);
            assert!(
                report["verdict"] != "invalid" && report["ledger"]["lost"] == 0,
                "{line}: {}",
                report["headline"]
            );
        }
    }
    // Python logs its seek only at the level DEBUG.
    assert_eq!(desk.result("orders --role python.log=group"), "valid");
    assert_eq!(desk.result("payments"), "valid");
    assert_eq!(desk.result("--sent payments/dump-1.log --received payments/kcat.log"), "valid");
}

#[test]
fn no_two_recorded_outputs_convict_a_correct_broker() {
    convicts_nobody(&recorded(), 2);
}

#[test]
#[ignore = "starts Apache Kafka, its tools and two applications: cargo xtask tools"]
fn no_combination_of_outputs_convicts_a_correct_broker() {
    let (_turn, desk) = (alone(), Desk::with(&[]));
    let cache = concat!(env!("CARGO_TARGET_TMPDIR"), "/tools");
    let output = ended(Command::new(format!("{TOOLS}/record.sh")).arg(desk.0.path()).arg(cache));
    assert!(output.status.success(), "{}", stderr(&output));
    convicts_nobody(&desk, u32::MAX);
}

#[test]
fn awkward_records_are_the_same_whoever_printed_them() {
    let desk = recorded();
    for name in names(&desk, "odd") {
        assert_eq!(desk.result(&format!("odd/odd-dump.log {name}")), "valid", "{name}");
    }
    assert_eq!(desk.result("odd others/odd-kcat-format.log --pattern '%t %p %o %s'"), "valid");
}

#[test]
fn compaction_expiry_seeks_and_releases_are_no_violations() {
    let desk = recorded();
    for name in names(&desk, "others").iter().filter(|name| !name.contains("format")) {
        assert_ne!(desk.report(&format!("{name} --role group"))["verdict"], "invalid", "{name}");
    }
    assert_eq!(desk.result("others/compacted-before.log others/compacted-after.log"), "valid");
    let expired = desk.report("others/expired-producer-dump.log");
    assert_eq!(expired["anomalies"]["duplicate-sequence"]["judgement"], "allowed");
}

#[test]
#[ignore = "needs kcat: cargo xtask tools"]
fn a_loss_is_found_from_kcats_output_and_a_list_of_ids() {
    let ids: Vec<String> = (0..300).map(|n| format!("order-{n}")).collect();
    let (_turn, desk) = (turn(), Desk::with(&[("sent.txt", &ids.join("\n"))]));
    let clients = "kcat -b {bootstrap} -P -t orders -X enable.idempotence=true -X batch.num.messages=10 -l sent.txt && \
                   kcat -b {bootstrap} -C -t orders -J -e > kcat.log";
    for (bug, result) in [("", "valid"), ("--bug sequence-wrap", "missing-record")] {
        let output = desk.run(&format!("testbed start {bug} -- sh -c '{clients}'"));
        assert!(output.status.success(), "{}", stderr(&output));
        assert_eq!(desk.result("--sent sent.txt kcat.log"), result);
        let printed = desk.text("kcat.log");
        let lost = ids.iter().filter(|id| !printed.contains(&format!("\"{id}\""))).count();
        assert_eq!(desk.report("--sent sent.txt kcat.log")["ledger"]["lost"], lost);
    }
}
