//! `perjury app` from its options to its evidence.

use super::consumer;
use crate::support::service::Service;
use crate::support::{binary, ended, latest, processes_of, stderr, stdout, turn};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};
use tempfile::TempDir;

/// Few records, and patience for a machine that runs other tests.
pub(super) const SMALL: [&str; 7] =
    ["--input", "orders", "--records", "40", "--no-confirm", "--patience", "20s"];
pub(super) const TOPIC: [&str; 2] = ["--effects", "topic:invoices"];

/// A working directory, which also holds the store and everything temporary.
pub(super) struct Home(TempDir);

impl Home {
    pub(super) fn new() -> Home {
        Home(tempfile::tempdir().unwrap())
    }

    pub(super) fn path(&self) -> &Path {
        self.0.path()
    }

    fn command(&self) -> Command {
        let mut command = binary();
        command.current_dir(self.path()).env("TMPDIR", self.path()).arg("--quiet");
        command
    }

    pub(super) fn perjury(&self, args: &[&str]) -> Output {
        let output = ended(self.command().args(args));
        assert_eq!(processes_of(self.path()), [0; 0], "processes are left");
        output
    }

    /// The exit code and the report of a sweep.
    pub(super) fn sweep(&self, run: &str, args: &[&[&str]]) -> (i32, Value) {
        let _turn = turn();
        let output =
            self.perjury(&[&["app", "-o", "json", "--run", run], &args.concat()[..]].concat());
        let report = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{}", stderr(&output)));
        (output.status.code().unwrap(), report)
    }
}

#[test]
fn an_application_that_filters_and_has_several_effects_is_valid_at_every_point() {
    let home = Home::new();
    // One of its processes leaves the process group.
    let run = format!("setsid sh -c 'sleep 600; : {{dir}}' & {}", consumer::command("right"));
    let options = ["--promise", "at-least-once,order", "--value", r#"{"id":{id}}"#];
    let (code, report) = home.sweep(&run, &[&SMALL, &TOPIC, &options]);
    assert_eq!((code, &report["verdict"]), (0, &"valid".into()), "{report:#}");
    assert_eq!(report["ledger"]["removed"], 14);
    assert!(
        report["ledger"]["duplicated"].as_u64() > Some(0),
        "no kill came between an effect and its commit"
    );
    assert!(
        report["headline"]
            .as_str()
            .unwrap()
            .contains("14 records had no effect and 26 records had several")
    );
    assert!(report["story"].to_string().contains("Not tried: failures of other services"));
    let points = report["availability"]["faults"].as_array().unwrap();
    assert!(points.iter().all(|point| point["witnessed"] == true));
    for action in [
        "hold",
        "delay",
        "kill-before",
        "kill-after",
        "kill-twice",
        "term",
        "refuse",
        "cut",
        "fail",
        "outage",
        "down-fetch@start",
        "term-during-outage",
        "kill@rest",
        "kill-after-commit@backlog",
    ] {
        assert!(
            points.iter().any(|point| point["f"].as_str().unwrap().starts_with(action)),
            "{action}"
        );
    }
}

#[test]
fn a_loss_is_explained_recounted_replayed_and_packed() {
    let home = Home::new();
    std::fs::write(home.path().join("app.py"), "while True:\r\n\tbill()\r\n").unwrap();
    let points =
        ["--at", "delay-commit@12", "--at", "hold-produce:invoices@1", "--attach", "app.py"];
    let (code, report) = home.sweep(&consumer::command("no-flush"), &[&SMALL, &TOPIC, &points]);
    assert_eq!(
        (code, &report["findings"][0]["cause"]),
        (1, &"commit-before-flush".into()),
        "{report:#}"
    );

    let run = latest(&home.path().join("store"));
    let history = std::fs::read_to_string(run.join("history.jsonl")).unwrap();
    let rows: Vec<Value> =
        history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let with_effects = |trial: &Value| -> Vec<u64> {
        let end =
            rows.iter().find(|row| row["f"] == "ended" && row["value"]["trial"] == *trial).unwrap();
        let streams = end["value"]["effects"].as_array().unwrap().iter();
        streams
            .flat_map(|stream| stream["ids"].as_array().unwrap())
            .map(|id| id.as_u64().unwrap())
            .collect()
    };
    let got = with_effects(&report["anomalies"]["lost-effect"]["examples"][0]["trial"]);
    let lacks = |id: &u64| got.iter().filter(|one| *one == id).count() < 2;
    let lost: BTreeSet<u64> = with_effects(&1.into()).into_iter().filter(lacks).collect();
    assert_eq!(report["ledger"]["lost"], lost.len());

    let said = |args: &[&str], code: i32| {
        let output = home.perjury(args);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {}", stderr(&output));
        stdout(&output) + &stderr(&output)
    };
    let ticket = said(&["check", "store/latest", "-o", "markdown"], 1);
    assert!(
        ticket.starts_with("## Records lost under at-least-once: committed before a flush"),
        "{ticket}"
    );
    assert!(
        ticket.contains("sequenceDiagram")
            && !ticket.contains("perjury app --run")
            && !ticket.contains("roker"),
        "{ticket}"
    );
    assert!(ticket.contains("```\nwhile True:\n    bill()\n```"), "{ticket}");
    assert!(
        said(&["check", "store/latest", "-o", "junit", "--include-private"], 1)
            .contains(r#"name="hold-produce:invoices@1">"#)
    );
    for options in [
        &["--redact", "hosts", "-o", "hosts.zip"][..],
        &["--include-private", "--yes", "-o", "loss.zip"],
    ] {
        said(&[&["evidence", "store/latest"], options].concat(), 0);
        said(&["verify", options[options.len() - 1]], 0);
    }
    assert!(
        said(&["evidence", "store/latest", "--redact=keys", "--include-private", "--yes"], 254)
            .contains("leave out one of the two")
    );
    assert!(said(&["replay", "loss.zip"], 254).contains("command MODE=no-flush"));
    let id = run.strip_prefix(run.ancestors().nth(2).unwrap()).unwrap().display();
    let service = Service::start(&home.path().join("store"), &[]);
    let (status, refusal) = service.post(&format!("/api/v1/runs/{id}/replay"), b"");
    assert!(status >= 400 && refusal.to_string().contains("this: command; "), "{status} {refusal}");
    drop(service);
    let _turn = turn();
    assert!(
        said(&["replay", "loss.zip", "--yes", "--at", "hold-produce:invoices@1"], 1)
            .contains("1 of 1 crash point reached")
    );
}

#[test]
fn what_a_file_had_before_a_trial_is_no_effect_of_it() {
    let home = Home::new();
    let options = ["--effects", "file:invoices", "--promise", "exactly-once"];
    let points = ["--at", "kill-before-sync@1", "--at", "kill-before-commit@12"];
    std::fs::write(home.path().join("invoices"), "net of 7310001\n").unwrap();
    let (code, report) = home.sweep(&consumer::command("file"), &[&SMALL, &options, &points[..2]]);
    assert_eq!(code, 0, "{report:#}");
    // Every third record has no effect to repeat, so one of three neighbours may be harmless.
    let more = ["--at", "kill-before-commit@13", "--at", "kill-before-commit@14"];
    let (code, report) =
        home.sweep(&consumer::command("file"), &[&SMALL, &options, &points[2..], &more]);
    assert_eq!(
        (code, &report["findings"][0]["cause"]),
        (1, &"effect-not-idempotent".into()),
        "{report:#}"
    );
}

#[test]
fn an_application_that_does_not_work_gets_a_diagnosis_with_its_output() {
    let diagnosis = |run: &str, options: &[&str], reason: &str, words: &str| {
        let (code, report) = Home::new().sweep(run, &[&SMALL[..5], options]);
        assert_eq!((code, &report["reasons"][0]), (2, &reason.into()), "{report:#}");
        assert!(
            report["reason_details"][0]["message"].as_str().unwrap().contains(words),
            "{report:#}"
        );
    };
    diagnosis("echo no such module >&2; exit 3", &TOPIC, "application-exited", "no such module");
    let hasty = [&TOPIC[..], &["--patience", "1s"]].concat();
    diagnosis(
        "echo trying localhost; sleep 600; : {dir}",
        &hasty,
        "application-not-connected",
        "KAFKA_BOOTSTRAP_SERVERS",
    );
    diagnosis(
        "true",
        &[&TOPIC[..], &["--reset", "echo locked >&2; false"]].concat(),
        "reset-failed",
        "locked",
    );
    diagnosis(
        &consumer::command("stuck"),
        &[&TOPIC[..], &["--patience", "8s"]].concat(),
        "application-stuck",
        "waiting for a lock",
    );
}

#[test]
fn a_plan_from_the_network_names_an_application_and_never_its_program() {
    let home = Home::new();
    let described = format!(
        "[billing]\nrun = {:?}\ninput = [\"orders\"]\neffects = [\"topic:invoices\"]\nrecords = 40\npatience = \"20s\"\n\
         at = [\"kill-before-commit@1\"]\nno_confirm = true\n",
        consumer::command("latest")
    );
    std::fs::write(home.path().join("applications.toml"), described).unwrap();
    std::fs::write(home.path().join("clusters.toml"), "").unwrap();
    let campaign = |plan: &str| {
        std::fs::write(home.path().join("plan.toml"), format!("name = \"apps\"\n[run]\n{plan}"))
            .unwrap();
        let mut command = home.command();
        ended(command.env("PERJURY_CLUSTERS", home.path().join("clusters.toml")).args([
            "campaign",
            "run",
            "plan.toml",
        ]))
    };
    for (plan, words) in [
        ("app = \"other\"", "it describes billing"),
        ("app = \"billing\"\nacks = \"1\"", "acks has no meaning"),
    ] {
        let refused = campaign(plan);
        assert!(
            refused.status.code() == Some(254) && stderr(&refused).contains(words),
            "{}",
            stderr(&refused)
        );
    }
    let _turn = turn();
    let ran = campaign("app = \"billing\"");
    assert_eq!(ran.status.code(), Some(1), "{}{}", stdout(&ran), stderr(&ran));
    let report =
        std::fs::read_to_string(latest(&home.path().join("store")).join("report.json")).unwrap();
    assert!(report.contains("resumed-beyond-commit"), "{report}");
}
