//! Former names of options and plan keys keep their meaning, and name their successors.

use crate::support::{perjury, stderr, stdout};
use serde_json::{Value, json};
use std::fs;

/// What a successful command prints as JSON, and its notes about deprecated names.
fn said(args: &[&str]) -> (Value, Vec<String>) {
    let output = perjury(args);
    let notes = stderr(&output);
    assert_eq!(output.status.code(), Some(0), "{notes}");
    let notes = notes.lines().filter(|line| line.contains("deprecated")).map(str::to_owned);
    (serde_json::from_str(&stdout(&output)).unwrap(), notes.collect())
}

#[test]
fn pace_is_the_time_scale_as_an_option_and_as_a_field() {
    let folder = tempfile::tempdir().unwrap();
    let calibrate = ["calibrate", "-q", "-o", "json", "--store", folder.path().to_str().unwrap()];
    let with = |more: &[&str]| said(&[&calibrate, more].concat());
    let (_, notes) = with(&["--bugs=none", "--clean=0", "--time-scale=300"]);
    assert_eq!(notes, [""; 0]);
    let (made, notes) = with(&["--bugs=none", "--clean=0", "--pace=250"]);
    assert_eq!(notes, ["note    --pace is deprecated; use --time-scale"]);
    assert_eq!((&made["pace"], &made["time_scale"]), (&json!(250), &json!(250)));

    let id = made["id"].as_str().unwrap();
    let file = folder.path().join(".calibrations").join(id).join("calibration.json");
    assert_eq!(with(&["--show", id]).0, made);
    // Each earlier release stored only one of the two.
    for absent in ["pace", "time_scale"] {
        let mut stored = made.clone();
        stored.as_object_mut().unwrap().remove(absent).unwrap();
        fs::write(&file, stored.to_string()).unwrap();
        assert_eq!(with(&["--show", id]).0, made, "without {absent}");
    }
}

#[test]
fn only_former_names_of_options_get_a_note() {
    let (plan, notes) = said(&["run", "--dry-run", "--formation-limit", "7s", "--duration", "9s"]);
    assert_eq!(plan["cluster"]["formation_limit_ms"], 7_000);
    assert_eq!(notes, ["note    --formation-limit is deprecated; use --formation-time-limit"]);
}
