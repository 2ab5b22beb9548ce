//! What a change can affect: the tests of its crate and of those that depend on it, and clusters, the browser and Python only if their
//! own code changed. Recorded runs stand in for clusters in the checker's tests. A file that no rule names affects everything.

use crate::process::{cargo, command};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::collections::BTreeSet;

/// The beginnings of the names of the program's tests that spend their time on clusters.
const ON_CLUSTERS: &str = "\
    applications:: audit:: calibrate:: campaign:: clients:: containers:: divided:: drivers:: fault_domains:: kafka:: leftovers:: libraries:: portable:: private:: real:: schedule:: \
    secured:: segments:: settings:: transactions:: workloads:: releases::plans_are_replayed manual::readme \
    manual::getting_started manual::test_my_cluster manual::run_a_campaign manual::run_in_ci";

/// The crates that only read, judge or show what was recorded.
const AFTER_RECORDING: &str = "bucket checker evidence graph intake isolation linear model object-checker pages privacy render report server sim spec spill view";

/// The files among the workloads that all runs share.
const OF_EVERY_RUN: [&str; 3] = ["mod.rs", "final_reads.rs", "observers.rs"];

/// One crate depends on another. Both are named by their folders.
pub(super) struct Dependency {
    of: String,
    on: String,
    only_in_tests: bool,
}

/// A part of the suite besides Rust's tests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Documentation,
    Examples,
    Web,
    Browser,
    Python,
}

/// What is tested.
#[derive(Debug, Default)]
pub(super) struct Selection {
    is_everything: bool,
    crates: BTreeSet<String>,
    /// The beginnings of the names of the tests on clusters.
    on_clusters: BTreeSet<String>,
    parts: BTreeSet<Part>,
}

impl Selection {
    pub(super) fn everything() -> Selection {
        Selection { is_everything: true, ..Selection::default() }
    }

    pub(super) fn of(files: &[String], dependencies: &[Dependency]) -> Selection {
        let mut selection = Selection::default();
        for file in files {
            selection.add(&Vec::from_iter(file.split('/')), dependencies);
        }
        selection
    }

    pub(super) fn has(&self, part: Part) -> bool {
        self.is_everything || self.parts.contains(&part)
    }

    pub(super) fn has_crate(&self, folder: &str) -> bool {
        self.is_everything || self.crates.contains(folder)
    }

    /// Whether this test of the program runs, if any does.
    pub(super) fn has_test(&self, name: &str) -> bool {
        self.is_everything
            || !ON_CLUSTERS.split(' ').any(|start| name.starts_with(start))
            || self.on_clusters.iter().any(|start| name.starts_with(start))
    }

    fn add(&mut self, path: &[&str], dependencies: &[Dependency]) {
        match path {
            ["README.md"] => self.add_on_clusters(&["manual::readme"]),
            ["web", "manual", .., page] => {
                self.parts.insert(Part::Web);
                self.add_on_clusters(&[&format!(
                    "manual::{}",
                    page.trim_end_matches(".md").replace('-', "_")
                )]);
            }
            ["web", "e2e", ..] => self.parts.extend([Part::Web, Part::Browser]),
            ["web", ..] => {
                self.parts.extend([Part::Web, Part::Browser]);
                self.crates.extend(["evidence", "server"].map(String::from));
            }
            ["crates", "cli", "python", ..] => self.parts.extend([Part::Python]),
            ["crates", "app", "examples", ..] => self.parts.extend([Part::Examples, Part::Python]),
            // The program's tests follow its links, and a crate may include it in its documentation.
            [.., "README.md"] => {
                self.parts.insert(Part::Documentation);
                self.add_on_clusters(&[]);
            }
            ["histories", ..] => self.add_dependents("history", dependencies),
            ["crates", "cli", "tests", "it", module, ..]
                if !["support", "main.rs"].contains(module) =>
            {
                self.add_on_clusters(&[&format!("{}::", module.trim_end_matches(".rs"))]);
            }
            ["crates", "cli", "tests", ..] => self.add_on_clusters(&[""]),
            ["crates", folder, "tests" | "benches" | "examples", ..] => {
                self.crates.insert((*folder).to_owned());
            }
            ["crates", folder, inside @ ..] if *folder != "xtask" => {
                self.add_dependents(folder, dependencies);
                self.add_source(folder, inside);
            }
            _ => self.is_everything = true,
        }
    }

    fn add_source(&mut self, folder: &str, inside: &[&str]) {
        self.parts.insert(Part::Documentation);
        self.add_on_clusters(match (folder, inside) {
            ("worker", ["src", "workloads", file, ..]) if !OF_EVERY_RUN.contains(file) => {
                &["real::", "workloads::", "transactions::", "settings::"]
            }
            ("app" | "app-checker", _) => &["applications::"],
            ("explorer" | "sequences", _) => &["protocol::"],
            ("evidence" | "privacy" | "server", _) => &["applications::private::", "private::"],
            ("campaign", _) => &["audit::", "calibrate::", "campaign::", "manual::run_a_campaign"],
            _ if AFTER_RECORDING.split(' ').any(|name| name == folder) => &[],
            _ => &[""],
        });
        self.parts.extend(match (folder, inside) {
            ("server" | "view" | "evidence" | "pages", _) => Some(Part::Browser),
            ("cli", _) | ("checker", ["src", "stages", ..]) => Some(Part::Python),
            _ => None,
        });
    }

    /// Adds the program's tests, and of those on clusters the ones whose names begin so.
    fn add_on_clusters(&mut self, starts: &[&str]) {
        self.crates.insert("cli".into());
        self.on_clusters.extend(starts.iter().map(ToString::to_string));
    }

    fn add_dependents(&mut self, folder: &str, dependencies: &[Dependency]) {
        self.crates.insert(folder.to_owned());
        for user in dependencies.iter().filter(|dependency| dependency.on == folder) {
            if user.only_in_tests {
                self.crates.insert(user.of.clone());
            } else {
                self.add_dependents(&user.of, dependencies);
            }
        }
    }
}

fn printed(program: &str, args: &[&str]) -> Result<String> {
    let output =
        command(program, args).output().with_context(|| format!("cannot start {program}"))?;
    ensure!(
        output.status.success(),
        "{program}: {}",
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8(output.stdout)?)
}

/// The files that differ from the last commit that `HEAD` shares with this one, and those that are new.
pub(super) fn files(since: &str) -> Result<Vec<String>> {
    let changed = printed(
        "git",
        &["diff", "-z", "--name-only", "--no-renames", "--merge-base", since, "--"],
    )?;
    let new = printed("git", &["ls-files", "-z", "--others", "--exclude-standard"])?;
    Ok((changed + &new).split_terminator('\0').map(str::to_owned).collect())
}

/// How the crates of the workspace depend on each other.
pub(super) fn dependencies() -> Result<Vec<Dependency>> {
    let metadata: Value = serde_json::from_str(&printed(
        &cargo(),
        &["metadata", "--format-version=1", "--no-deps"],
    )?)?;
    let one = |package: &Value, dependency: &Value| {
        Some(Dependency {
            of: package["manifest_path"].as_str()?.rsplit('/').nth(1)?.to_owned(),
            on: dependency["path"].as_str()?.rsplit('/').next()?.to_owned(),
            only_in_tests: dependency["kind"] == "dev",
        })
    };
    let mut all = Vec::new();
    for package in metadata["packages"].as_array().context("cargo lists no packages")? {
        let listed = package["dependencies"].as_array().into_iter().flatten();
        all.extend(listed.filter_map(|dependency| one(package, dependency)));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(file: &str) -> Selection {
        Selection::of(&[file.to_owned()], &dependencies().unwrap())
    }

    #[test]
    fn a_rule_reaches_the_crates_above_it_and_no_cluster() {
        let rule = after("crates/check/checker/src/rules/duplicate.rs");
        assert!(["checker", "campaign", "server", "cli"].iter().all(|name| rule.has_crate(name)));
        assert!(!rule.has_crate("worker") && !rule.has(Part::Browser));
        assert!(rule.has_test("files::a") && rule.has_test("new::a") && !rule.has_test("real::a"));
    }

    #[test]
    fn clusters_and_the_browser_run_for_their_own_code() {
        let workload = after("crates/record/worker/src/workloads/txn.rs");
        assert!(workload.has_test("transactions::a") && !workload.has_test("kafka::a"));
        assert!(after("crates/record/worker/src/client.rs").has_test("kafka::a"));
        assert!(after("crates/cli/tests/it/kafka.rs").has_test("kafka::a"));
        assert!(after("web/manual/run-in-ci.md").has_test("manual::run_in_ci"));
        let page = after("web/src/pages/report.tsx");
        assert!(page.has(Part::Browser) && page.has_crate("server") && !page.has_crate("checker"));
    }

    #[test]
    fn a_test_reaches_only_its_crate_and_an_unknown_file_everything() {
        assert_eq!(after("crates/core/history/tests/it/main.rs").crates, ["history".into()].into());
        assert!(after("crates/dev/sim/src/lib.rs").has_crate("checker"));
        assert!(
            after("Cargo.lock").is_everything && after("crates/dev/xtask/src/web.rs").is_everything
        );
    }
}
