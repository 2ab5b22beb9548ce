//! Every bug of the embedded cluster, under every workload that it can affect, is given no other bug's cause.

use super::CRATES;
use super::recording::{OF_EMBEDDED_CLUSTER, Recording, recordings, setting};
use perjury_campaign::calibrate::Design;
use perjury_checker::{Judgement, Report};
use perjury_report::harm;
use perjury_report::party::Party;
use perjury_testbed::Bug;
use serde_json::json;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::{fs, thread};

/// Runs mostly wait, so two cores manage this many at once.
const RUNS_AT_ONCE: usize = 5;
/// The share of the invalid runs that has to have exactly one finding.
const SINGLE_PERCENT_MIN: usize = 80;

struct Trial {
    bug: Bug,
    workload: &'static str,
    seed: u64,
}

/// Whether a workload uses the part of a broker that has the bug.
fn can_affect(bug: Bug, workload: &str) -> bool {
    match bug.needs().workloads[0] {
        "queue" => true,
        _ if matches!(bug, Bug::SkipOnWakeup | Bug::EmptyAnswerKept) => true,
        "txn" => ["txn", "fencing", "exactly-once"].contains(&workload),
        "group" => ["group", "exactly-once"].contains(&workload),
        "list-offsets" | "admin" => ["list-offsets", "admin"].contains(&workload),
        own => own == workload,
    }
}

impl Trial {
    /// Runs the bug with the options of its stored history, and leaves the store in `folder`.
    fn run(&self, folder: &Path) -> Option<Report> {
        let list = fs::read_to_string(format!("{CRATES}/{OF_EMBEDDED_CLUSTER}/runs.txt")).unwrap();
        let line = list.lines().find(|line| line.starts_with(&format!("{} |", self.bug))).unwrap();
        let options = line.split(" --").skip(1).filter(|option| !option.starts_with("workload"));
        let output = Command::new(env!("CARGO_BIN_EXE_perjury"))
            .args(["run", "--output", "json", "--workload", self.workload, "--store"])
            .arg(folder.join(format!("{}@{}", self.bug, self.workload)))
            .arg(format!("--seed={}", self.seed))
            .args(options.map(|option| format!("--{}", option.replacen(' ', "=", 1))))
            .output()
            .unwrap();
        // Some schedules wait for an event that this workload does not have, and are refused.
        serde_json::from_slice(&output.stdout).ok()
    }
}

/// These histories have no rows about the logs' contents, as those of earlier releases and of clusters whose segments are out of reach.
#[test]
fn no_stored_history_is_given_the_cause_of_a_bug_that_was_not_switched_on() {
    let mut named = 0;
    for (name, run) in recordings().filter(|(_, run)| run.0[0]["cluster"]["bugs"].is_array()) {
        let bugs: Vec<Bug> = serde_json::from_value(run.0[0]["cluster"]["bugs"].clone()).unwrap();
        for finding in
            run.checked().findings.iter().filter(|one| one.judgement == Judgement::Violation)
        {
            let Some(cause) = finding.cause.as_deref().filter(|_| !bugs.is_empty()) else {
                continue;
            };
            assert!(bugs.iter().any(|bug| bug.causes().contains(&cause)), "{name}: {cause}");
            named += 1;
        }
    }
    assert!(named > 40, "{named}");
}

#[test]
fn a_late_end_is_the_protocols_on_any_broker_unless_the_wire_shows_kip_890() {
    let (_, run) = recordings().find(|(name, _)| name == "unordered-end-txn").unwrap();
    for (version, party) in [(4, Party::Protocol), (5, Party::Broker)] {
        let (mut run, value) =
            (run.clone(), json!({"what": "late-ends", "requests": [], "version": version}));
        let time = run.0.last().unwrap()["time"].clone();
        run.0.push(json!({"time": time, "process": "cluster", "type": "info", "f": "client-witness", "value": value}));
        let finding = &run.checked().findings[0];
        assert_eq!(finding.signature, "late-end-of-transaction");
        assert_eq!(finding.at_fault.as_ref().unwrap().probably, Some(party));
        assert_eq!(harm::published(finding).is_some(), party == Party::Protocol);
    }
}

/// A recorder that crashes leaves the beginning of a history, without a final read.
#[test]
fn no_beginning_of_a_history_is_given_the_cause_of_a_bug_that_was_not_switched_on() {
    let (mut named, mut wrong) = (0, Vec::new());
    for (name, run) in recordings().filter(|(_, run)| run.0[0]["cluster"]["bugs"].is_array()) {
        let bugs: Vec<Bug> = serde_json::from_value(run.0[0]["cluster"]["bugs"].clone()).unwrap();
        for fifths in (1..5).filter(|_| !bugs.is_empty()) {
            let report = Recording(run.0[..run.0.len() * fifths / 5].to_vec()).checked();
            let findings =
                report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
            for cause in findings.filter_map(|one| one.cause.as_deref()) {
                named += 1;
                if !bugs.iter().any(|bug| bug.causes().contains(&cause)) {
                    wrong.push(format!("{name}, {fifths} fifths: {cause}"));
                }
            }
        }
    }
    assert!(wrong.is_empty() && named > 40, "of {named}:\n{}", wrong.join("\n"));
}

#[test]
#[ignore = "makes more than 200 runs"]
fn no_bug_is_given_the_cause_of_another_under_any_workload() {
    let folder =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("bugs-{}", setting("PERJURY_SEED")));
    let _ = fs::remove_dir_all(&folder);
    let mut trials = Vec::new();
    for bug in Bug::ALL {
        for workload in Design::workloads().into_iter().filter(|one| can_affect(bug, one)) {
            trials.push(Trial {
                bug,
                workload,
                seed: 1_000 * setting("PERJURY_SEED") + trials.len() as u64,
            });
        }
    }
    let (waiting, done) = (Mutex::new(trials.iter()), Mutex::new(Vec::new()));
    let next = || waiting.lock().unwrap().next();
    thread::scope(|scope| {
        for _ in 0..RUNS_AT_ONCE {
            scope.spawn(|| {
                while let Some(trial) = next() {
                    let report = trial.run(&folder);
                    done.lock().unwrap().extend(report.map(|report| (trial, report)));
                }
            });
        }
    });
    let (done, mut invalid, mut single, mut wrong) = (done.into_inner().unwrap(), 0, 0, Vec::new());
    for (Trial { bug, workload, seed }, report) in &done {
        let findings = Vec::from_iter(
            report.findings.iter().filter(|one| one.judgement == Judgement::Violation),
        );
        invalid += usize::from(!findings.is_empty());
        single += usize::from(findings.len() == 1);
        let causes = findings.iter().filter_map(|one| one.cause.as_deref());
        let others = causes.filter(|cause| !bug.causes().contains(cause));
        wrong.extend(others.map(|cause| format!("{bug} under {workload}, seed {seed}: {cause}")));
    }
    println!(
        "{} runs of {}, {invalid} invalid, {single} with one finding",
        done.len(),
        trials.len()
    );
    assert!(wrong.is_empty(), "the stores are in {}:\n{}", folder.display(), wrong.join("\n"));
    assert!(2 * invalid > trials.len() && 100 * single >= SINGLE_PERCENT_MIN * invalid);
    fs::remove_dir_all(folder).unwrap();
}
