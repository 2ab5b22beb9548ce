//! `perjury calibrate` through the real binary: a reduced set of what a calibration does.

use crate::support;
use crate::support::{alone, perjury, processes_of, stderr, stdout};
use serde_json::Value;
use std::fs;
use std::path::Path;

/// Bugs that show within a few seconds under any machine load, each of a different kind.
const BUGS: [&str; 4] = ["duplicate-on-retry", "sequence-wrap", "corrupt-record", "index-mixup"];

fn json(output: &std::process::Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|e| panic!("no JSON ({e}): {}\n{}", stdout(output), stderr(output)))
}

/// Where the campaign of a calibration has its outcomes.
const OUTCOMES: &str = "/calibration/outcomes";

/// Changes the campaign of a calibration, and returns its outcomes.
fn edited(folder: &Path, edit: impl FnOnce(&mut Value)) -> Vec<Value> {
    let entries = fs::read_dir(folder.join("runs/.campaigns")).unwrap();
    let mut files = entries.map(|entry| entry.unwrap().path().join("campaign.json"));
    let path = files.find(|file| file.exists()).unwrap();
    let mut campaign: Value = fs::read_to_string(&path).unwrap().parse().unwrap();
    edit(&mut campaign);
    fs::write(path, campaign.to_string()).unwrap();
    campaign.pointer(OUTCOMES).unwrap().as_array().unwrap().clone()
}

/// Makes a campaign look as if its executor was killed after so many outcomes.
fn cut_short(campaign: &mut Value, after: usize) {
    let lost = campaign.pointer_mut(OUTCOMES).unwrap().as_array_mut().unwrap().split_off(after);
    let open = OUTCOMES.replace("outcomes", "open");
    for outcome in lost {
        let mut runs = campaign["runs"].as_array().unwrap().iter();
        let at = runs.position(|run| run["summary"] == outcome["key"]).unwrap();
        campaign["runs"][at]["state"] = "running".into();
        campaign.pointer_mut(&open).unwrap()[at] = outcome;
    }
    campaign["state"] = "running".into();
}

/// A ledger that differs from the recount fails the calibration in this folder.
fn a_miscount_fails_the_calibration(folder: &Path, store: &str) {
    let wrong = vec!["lost on orders-0: 0 in the ledger, 2 in the recount"];
    edited(folder, |campaign| {
        campaign.pointer_mut(OUTCOMES).unwrap()[0]["ledger_differences"] = wrong.into()
    });
    let failed = perjury(&["calibrate", "--resume", "--store", store]);
    assert_eq!(failed.status.code(), Some(1), "{}", stderr(&failed));
    assert!(stdout(&failed).contains("lost on orders-0: 0 in the ledger"), "{}", stdout(&failed));
}

#[test]
fn a_reduced_calibration_finds_bugs_accuses_no_correct_cluster_and_goes_on_where_it_was_cut_short()
{
    calibrated(&BUGS[2..], 1);
}

#[test]
#[ignore = "ten runs: cargo xtask slow"]
fn a_larger_calibration_does_the_same() {
    calibrated(&BUGS, 6);
}

fn calibrated(bugs: &[&str], clean: usize) {
    let (_turn, runs) = (alone(), bugs.len() + clean);
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().to_str().unwrap();
    let asked = format!(
        "calibrate --quick --seed 11 --seeds 1 --bugs {} --workloads queue --clean {clean} --parallel 3 --time-scale 200 --output json",
        bugs.join(",")
    );
    let first = perjury(&Vec::from_iter(asked.split(' ').chain(["--store", store])));
    let result = json(&first);
    let said = stderr(&first);
    assert_eq!(first.status.code(), Some(0), "{said}");
    assert_eq!(result["schema"], "perjury.calibration/1");
    assert_eq!((&result["complete"], &result["runs"]), (&Value::Bool(true), &Value::from(runs)));
    assert_eq!(result["accused"]["found"], 0, "{said}");
    assert_eq!(result["accused"]["runs"], clean);
    assert_eq!(result["recounted"], runs);
    assert_eq!(result["miscounts"], serde_json::json!([]));
    let cells = result["cells"].as_array().unwrap();
    assert_eq!(cells.len(), bugs.len());
    for cell in cells {
        assert_eq!(cell["recall"]["found"], 1, "{cell}\n{said}");
        assert_eq!(cell["as_expected"], 1, "{cell}");
        let (ms, operations) = (&cell["median_ms"], &cell["median_operations"]);
        assert!(ms.as_u64().unwrap() > 0 && operations.as_u64().unwrap() > 0, "{cell}");
    }
    assert!(said.contains(&format!("{runs} of {runs} runs")), "progress is told: {said}");

    // Simulate an interruption: a third of the outcomes are missing. Only those runs are repeated.
    let folder = dir.path().join(".calibrations").join(result["id"].as_str().unwrap());
    let kept = edited(&folder, |campaign| cut_short(campaign, runs * 2 / 3));
    let again = perjury(&["calibrate", "--resume", "--store", store, "--parallel", "3"]);
    let told = stdout(&again);
    assert_eq!(again.status.code(), Some(0), "{told}{}", stderr(&again));
    assert!(
        told.contains(&format!("{runs} runs")) && told.contains("1/1") && told.contains("0/"),
        "{told}"
    );
    let outcomes = edited(&folder, |_| ());
    assert_eq!(outcomes.len(), runs);
    assert!(outcomes.starts_with(&kept), "kept outcomes stay");

    a_miscount_fails_the_calibration(&folder, store);

    // Its measurements appear next to the verdict of a run in this store that is long enough for such a trial.
    let run = support::run(
        dir.path(),
        &["--time-limit", "12s", "--nemesis", "pause", "--target", "follower", "--seed", "3"],
    );
    let stated = run.report["calibration"]["statement"].as_str().unwrap();
    assert!(
        stated.starts_with("this plan finds ")
            && stated.contains(&format!("of {} known", bugs.len())),
        "{stated}"
    );
    assert!(run.report["calibration"]["chances"]["index-mixup"].as_f64().unwrap() > 0.0);
    assert!(processes_of(dir.path()).is_empty(), "nothing is left running");
    // Calibration runs are not listed among the runs.
    let listed: Vec<_> =
        fs::read_dir(dir.path()).unwrap().flatten().map(|e| e.file_name()).collect();
    assert!(!listed.iter().any(|name| name == "clean"), "{listed:?}");
}

#[test]
fn what_cannot_be_calibrated_is_said_before_any_run() {
    let dir = tempfile::tempdir().unwrap();
    let store = dir.path().to_str().unwrap();
    let refused = |args: &[&str], word: &str| {
        let all: Vec<&str> = ["calibrate", "--store", store].iter().chain(args).copied().collect();
        let output = perjury(&all);
        assert_eq!(output.status.code(), Some(254), "{args:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(word), "{args:?}: {}", stderr(&output));
    };
    refused(&["--bugs", "gremlins"], "gremlins");
    refused(&["--workloads", "juggling"], "juggling");
    refused(&["--resume"], "no calibration");
    refused(&["--show", "20200101T000000.000Z"], "20200101T000000.000Z");
    refused(&["--show", "../secret"], "../secret");
    refused(&["--resume", "--seed", "3"], "--seed");
}
