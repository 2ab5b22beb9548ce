//! `perjury app` at stops and starts, and on applications that stop for good or are jobs.

use super::consumer::command;
use super::services::found;
use super::sweeps::{Home, SMALL, TOPIC};
use crate::support::rows::rows;
use crate::support::service::Service;

const SOON: [&str; 2] = ["--patience", "8s"];

#[test]
fn a_start_during_an_outage_loses_what_the_application_then_filters() {
    let (home, elsewhere) = (Home::new(), Home::new());
    let service = Service::start(elsewhere.path(), &[]);
    let downstream = format!("shop={}", service.login_url.split('/').nth(2).unwrap());
    let options = ["--downstream", &downstream, "--at", "outage-call:shop@start"];
    let swept = home.sweep(
        &format!("SERVICE={{shop}} {}", command("cold-start")),
        &[&SMALL[..5], &SOON, &TOPIC, &options],
    );
    assert_eq!(found(&swept), ("lost-effect", "failed-call-ignored"));
    assert!(swept.1["findings"][0]["why"].as_str().unwrap().contains("while it started"));
}

#[test]
fn a_commit_beyond_the_end_loses_a_record_that_arrives_during_a_restart() {
    let swept = Home::new()
        .sweep(&command("one-ahead"), &[&SMALL[..5], &SOON, &TOPIC, &["--at", "kill@rest"]]);
    assert_eq!(found(&swept), ("lost-effect", "commit-beyond-end"));
    assert_eq!(swept.1["ledger"]["lost"], 2, "one in each partition");
}

#[test]
fn a_hang_is_a_violation_once_it_has_shown_alone_unless_a_liveness_probe_would_end_it() {
    let (home, options) =
        (Home::new(), [&SMALL[..5], &SOON, &TOPIC, &["--at", "fail-produce:invoices@1"]].concat());
    let swept = home.sweep(&command("deaf"), &[&options]);
    assert_eq!(found(&swept), ("no-recovery", "idle-until-restart"));
    assert!(swept.1["headline"].as_str().unwrap().contains("did not recover when its first write"));
    let trials = rows(&home.path().join("store")).into_iter().filter(|row| row["f"] == "trial");
    assert_eq!(
        Vec::from_iter(trials.skip(2).map(|row| row["value"]["alone"] == true)),
        [false, true]
    );

    let (code, report) = Home::new().sweep(&command("deaf"), &[&options, &["--liveness-probe"]]);
    assert!(code == 0 && report["notes"].to_string().contains("hung"), "{report:#}");
}

#[test]
fn no_liveness_probe_excuses_an_application_that_ends_at_every_start() {
    let options = ["--at", "kill-after-commit@1", "--liveness-probe"];
    let swept = Home::new().sweep(&command("locked"), &[&SMALL[..5], &SOON, &TOPIC, &options]);
    assert_eq!(found(&swept), ("no-recovery", "ends-at-every-start"));
}

#[test]
fn a_job_is_run_again_and_again_and_gets_a_verdict() {
    let options = [
        &SMALL[..5],
        &SOON,
        &["--effects", "file:{dir}/invoices", "--at", "kill-after-commit@backlog"],
    ]
    .concat();
    let (code, report) = Home::new().sweep(&command("job"), &[&options]);
    assert_eq!(code, 0, "{report:#}");
    assert_eq!(
        found(&Home::new().sweep(&command("hasty-job"), &[&options])),
        ("lost-effect", "commit-before-work")
    );
}
