//! A plan that somebody else wrote starts nothing until the user has seen what it would start.

use crate::support::{binary, ended, perjury, stderr, stdout};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// A program that leaves a file behind when it is started.
fn program(folder: &Path) -> (PathBuf, PathBuf) {
    let (path, trace) = (folder.join("server"), folder.join("was-here"));
    std::fs::write(&path, format!("#!/bin/sh\ntouch {}\n", trace.display())).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    (path, trace)
}

#[test]
fn a_plan_from_elsewhere_is_shown_and_starts_nothing_unasked() {
    let folder = tempfile::tempdir().unwrap();
    let (path, trace) = program(folder.path());
    let store = folder.path().join("store");
    let (path, store) = (path.to_str().unwrap(), store.to_str().unwrap());
    let dry = ["run", "--dry-run", "--cluster", "chronik", "--binary", path, "--network", "direct"];
    let plan = folder.path().join("plan.json");
    std::fs::write(&plan, stdout(&perjury(&dry))).unwrap();
    let campaign = folder.path().join("plan.toml");
    let text = format!("name = \"a\"\n[run]\ncluster = \"chronik\"\nbinary = {path:?}\n");
    std::fs::write(&campaign, text).unwrap();
    let (plan, campaign) = (plan.to_str().unwrap(), campaign.to_str().unwrap());
    let given = folder.path().to_str().unwrap();
    for words in [
        vec!["run", "--store", store, "--plan", plan],
        vec!["replay", "--store", store, given],
        vec!["campaign", "--store", store, "run", campaign],
        vec!["campaign", "--store", store, "run", "--detach", campaign],
    ] {
        let refused = perjury(&words);
        let said = stderr(&refused);
        assert_eq!(refused.status.code(), Some(254), "{words:?}: {said}");
        assert!(said.contains(path), "{words:?}: {said}");
        assert!(!trace.exists(), "{words:?} started the program");
    }
    // A user who names the program explicitly is not asked about it.
    let named = ["run", "--store", store, "--plan", plan, "--binary", path, "--dry-run"];
    assert_eq!(perjury(&named).status.code(), Some(0));
}

#[test]
fn a_cluster_is_chosen_by_the_name_under_which_this_machine_describes_it() {
    let folder = tempfile::tempdir().unwrap();
    let (path, _) = program(folder.path());
    let clusters = folder.path().join("clusters.toml");
    std::fs::write(&clusters, "[mine]\ncluster = \"chronik\"\nbinary = \"server\"\nnodes = 1\n")
        .unwrap();
    let run = |cluster: &str| {
        let words = ["run", "--dry-run", "--network", "direct", "--cluster", cluster];
        ended(binary().env("PERJURY_CLUSTERS", &clusters).args(words))
    };
    let plan: serde_json::Value = serde_json::from_slice(&run("mine").stdout).unwrap();
    assert_eq!(plan["cluster"]["binary"], path.to_str().unwrap());
    assert_eq!(
        (&plan["cluster"]["driver"], &plan["name"]),
        (&"chronik".into(), &"mine-queue".into())
    );
    let unknown = stderr(&run("yours"));
    assert!(unknown.contains("testbed") && unknown.contains("mine"), "{unknown}");
}
