//! What a change can affect: the tests of its crate and of those that depend on it, and clusters, the browser and Python only if their
//! own code changed. Recorded runs stand in for clusters in the checker's tests. A file that no rule names affects everything.

use crate::folders::{self, Member, crate_of};
use crate::process::command;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::path::Path;

/// The beginnings of the names of the program's tests that spend their time on clusters.
const ON_CLUSTERS: &str = "\
    applications:: audit:: calibrate:: campaign:: clients:: containers:: divided:: drivers:: fault_domains:: kafka:: leftovers:: libraries:: portable:: private:: real:: schedule:: \
    secured:: segments:: settings:: transactions:: workloads:: releases::plans_are_replayed manual::readme \
    manual::getting_started manual::test_my_cluster manual::run_a_campaign manual::run_in_ci";

/// The crates that only read, judge or show what was recorded.
const AFTER_RECORDING: &str = "causes checker evidence formats linear model objects pages privacy reader render report rules server sim spec";

/// The files among the workloads that all runs share.
const OF_EVERY_RUN: [&str; 3] = ["mod.rs", "final_reads.rs", "observers.rs"];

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

    pub(super) fn of(files: &[String], members: &[Member]) -> Selection {
        let mut selection = Selection::default();
        for file in files {
            match crate_of(Path::new(file)) {
                Some((name, inside)) => {
                    let inside = Vec::from_iter(inside.iter().filter_map(|part| part.to_str()));
                    selection.add_of_crate(name, &inside, members);
                }
                None => selection.add(&Vec::from_iter(file.split('/')), members),
            }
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

    fn add(&mut self, path: &[&str], members: &[Member]) {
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
            [.., "README.md"] => self.add_readme(),
            ["histories", ..] => self.add_dependents("history", members),
            _ => self.is_everything = true,
        }
    }

    fn add_of_crate(&mut self, name: &str, inside: &[&str], members: &[Member]) {
        match (name, inside) {
            ("cli", ["python", ..]) => self.parts.extend([Part::Python]),
            ("app", ["examples", ..]) => self.parts.extend([Part::Examples, Part::Python]),
            (_, [.., "README.md"]) => self.add_readme(),
            ("cli", ["tests", "it", module, ..]) if !["support", "main.rs"].contains(module) => {
                self.add_on_clusters(&[&format!("{}::", module.trim_end_matches(".rs"))]);
            }
            ("cli", ["tests", ..]) => self.add_on_clusters(&[""]),
            (_, ["tests" | "benches" | "examples", ..]) => {
                self.crates.insert(name.to_owned());
            }
            ("xtask", _) => self.is_everything = true,
            _ => {
                self.add_dependents(name, members);
                self.add_source(name, inside);
            }
        }
    }

    /// The program's tests follow its links, and a crate may include it in its documentation.
    fn add_readme(&mut self) {
        self.parts.insert(Part::Documentation);
        self.add_on_clusters(&[]);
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
            ("server" | "evidence" | "pages", _) | ("render", ["src", "view", ..]) => {
                Some(Part::Browser)
            }
            ("cli", _) => Some(Part::Python),
            _ => None,
        });
    }

    /// Adds the program's tests, and of those on clusters the ones whose names begin so.
    fn add_on_clusters(&mut self, starts: &[&str]) {
        self.crates.insert("cli".into());
        self.on_clusters.extend(starts.iter().map(ToString::to_string));
    }

    fn add_dependents(&mut self, folder: &str, members: &[Member]) {
        self.crates.insert(folder.to_owned());
        for member in members {
            let user = folders::name(&member.path);
            for dependency in
                member.dependencies.iter().filter(|on| folders::name(&on.path) == folder)
            {
                if dependency.only_in_tests {
                    self.crates.insert(user.to_owned());
                } else {
                    self.add_dependents(user, members);
                }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn after(file: &str) -> Selection {
        Selection::of(&[file.to_owned()], &folders::members().unwrap())
    }

    #[test]
    fn a_rule_reaches_the_crates_above_it_and_no_cluster() {
        let rule = after("crates/check/rules/src/detectors/log/duplicate.rs");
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
