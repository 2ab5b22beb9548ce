//! Checks that the tests of each crate use the same features of dependencies as the tests of the workspace, so that both share one build.

use crate::folders::Member;
use crate::process::{cargo, command};
use anyhow::{Result, ensure};
use std::collections::BTreeSet;

/// The package whose manifest asks for all features.
pub(crate) const UNIFIER: &str = "perjury-test-features";

/// A sentence for each dependency that the tests of one of these packages would compile a second time.
pub(crate) fn differences(members: &[Member]) -> Result<Vec<String>> {
    let workspace = tree("--workspace")?;
    let mut breaches = BTreeSet::new();
    for Member { package, .. } in members.iter().filter(|member| member.package != UNIFIER) {
        breaches.extend(compare(&tree(&format!("--package={package}"))?, &workspace));
    }
    Ok(breaches.into_iter().collect())
}

/// The dependencies of these packages' tests, one on each line as `NAME VERSION|FEATURES`.
fn tree(selection: &str) -> Result<String> {
    let args = ["tree", selection, "--edges=normal,build,dev", "--prefix=none", "--format={p}|{f}"];
    let output = command(&cargo(), &args).output()?;
    ensure!(output.status.success(), "cargo tree: {}", String::from_utf8_lossy(&output.stderr));
    // Cargo marks the dependencies that it has listed before.
    Ok(String::from_utf8_lossy(&output.stdout).replace(" (*)", ""))
}

fn compare(of_package: &str, of_workspace: &str) -> Vec<String> {
    let shared = BTreeSet::from_iter(of_workspace.lines());
    let differing = of_package.lines().filter(|line| !shared.contains(line));
    let advice = |line: &str| {
        let (dependency, _) = line.split_once('|')?;
        let features =
            shared.iter().find_map(|one| one.strip_prefix(dependency)?.strip_prefix('|'))?;
        Some(format!(
            "the tests of one crate would compile {dependency} again: give it the features {features} in crates/dev/test-features/Cargo.toml"
        ))
    };
    differing.filter_map(advice).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dependency_with_fewer_features_than_in_the_workspace_is_named() {
        let workspace = "log v0.4.1|std\ntokio v1.0.0|fs,net\n";
        assert_eq!(compare("log v0.4.1|std\n", workspace), [""; 0]);
        let advice = compare("log v0.4.1|std\ntokio v1.0.0|fs\n", workspace);
        assert!(
            advice.len() == 1
                && advice[0].contains("tokio v1.0.0 again: give it the features fs,net")
        );
    }
}
