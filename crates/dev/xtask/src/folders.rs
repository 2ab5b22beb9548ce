//! The folders of `crates`, and the direction in which their crates may depend on one another.

use crate::features;
use crate::process::{cargo, command, root};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::path::Path;

/// Each folder, and the other folders that its crates may use. `crates/cli` is a crate itself, and may use all.
const USES: [(&str, &[&str]); 8] = [
    ("core", &[]),
    ("import", &["core"]),
    ("check", &["core"]),
    ("record", &["core", "import", "check"]),
    ("present", &["core"]),
    ("operate", &["core", "import", "check", "record", "present"]),
    ("serve", &["core", "import", "check", "present", "operate"]),
    ("dev", &["core", "check"]),
];

/// A recorder may use the vocabulary of applications and of request sequences, but must not know how its histories are judged.
const FOR_RECORDERS: [&str; 2] = ["check/app-checker", "check/sequences"];

/// What the tests of any crate may use: histories with a known verdict, their files, and their tickets.
const FOR_TESTS: [&str; 4] = ["dev/sim", "dev/test-features", "import/formats", "present/render"];

/// A crate of the workspace.
pub(crate) struct Member {
    pub(crate) package: String,
    /// Its path below `crates`, such as `check/model`.
    pub(crate) path: String,
    /// The other members that it depends on.
    pub(crate) dependencies: Vec<Dependency>,
}

pub(crate) struct Dependency {
    /// Its path below `crates`.
    pub(crate) path: String,
    pub(crate) only_in_tests: bool,
}

/// The crates of the workspace.
pub(crate) fn members() -> Result<Vec<Member>> {
    let output = command(&cargo(), &["metadata", "--format-version=1", "--no-deps"]).output()?;
    ensure!(output.status.success(), "cargo metadata: {}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let below = |path: &Value| {
        let inside = Path::new(path.as_str()?).strip_prefix(root().join("crates")).ok()?;
        Some(inside.to_str()?.trim_end_matches("/Cargo.toml").to_owned())
    };
    let dependency = |one: &Value| {
        Some(Dependency { path: below(&one["path"])?, only_in_tests: one["kind"] == "dev" })
    };
    let member = |one: &Value| {
        Some(Member {
            package: one["name"].as_str()?.to_owned(),
            path: below(&one["manifest_path"])?,
            dependencies: one["dependencies"].as_array()?.iter().filter_map(dependency).collect(),
        })
    };
    let packages = metadata["packages"].as_array().context("cargo lists no packages")?;
    packages.iter().map(|one| member(one).context("a package is outside `crates`")).collect()
}

/// The name of the crate that a file of the repository belongs to, and the file's path inside it.
pub(crate) fn crate_of(file: &Path) -> Option<(&str, &Path)> {
    let mut parts = file.strip_prefix("crates").ok()?.iter();
    let first = parts.next()?;
    let name = if first == "cli" { first } else { parts.next()? };
    Some((name.to_str()?, parts.as_path()))
}

/// The last part of a crate's path.
pub(crate) fn name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

fn folder(path: &str) -> &str {
    path.split_once('/').map_or(path, |(folder, _)| folder)
}

/// The dependencies of a crate that go in the wrong direction.
pub(crate) fn breaches(member: &Member) -> Vec<String> {
    let (path, own) = (&member.path, folder(&member.path));
    if own == "cli" || member.package == features::UNIFIER {
        return Vec::new();
    }
    let Some((_, others)) = USES.iter().find(|(name, _)| *name == own) else {
        return vec![format!("crates/{own} has no direction: name it in xtask's folders.rs")];
    };
    let is_allowed = |dependency: &Dependency| {
        let on = dependency.path.as_str();
        match (own, folder(on)) {
            _ if dependency.only_in_tests && FOR_TESTS.contains(&on) => true,
            ("record", "check") => FOR_RECORDERS.contains(&on),
            (_, other) => other == own || others.contains(&other),
        }
    };
    let wrong = member.dependencies.iter().filter(|dependency| !is_allowed(dependency));
    wrong.map(|on| format!("crates/{path} may not depend on crates/{}", on.path)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(path: &str, on: &str, only_in_tests: bool) -> Vec<String> {
        let dependencies = vec![Dependency { path: on.into(), only_in_tests }];
        breaches(&Member { package: String::new(), path: path.into(), dependencies })
    }

    #[test]
    fn a_dependency_against_the_direction_is_a_breach() {
        assert_eq!(
            of("check/checker", "present/render", false),
            ["crates/check/checker may not depend on crates/present/render"]
        );
        assert_eq!(of("operate/run", "serve/server", false).len(), 1);
        assert_eq!(of("core/history", "cli", false).len(), 1);
        assert_eq!(of("misc/tools", "core/history", false).len(), 1);
        assert_eq!(of("check/checker", "check/model", false).len(), 0);
        assert_eq!(of("cli", "serve/server", false).len(), 0);
    }

    #[test]
    fn a_recorder_does_not_know_the_checker() {
        assert_eq!(of("record/worker", "check/checker", false).len(), 1);
        assert_eq!(of("record/explorer", "check/sequences", false).len(), 0);
    }

    #[test]
    fn tests_may_use_a_few_more_crates() {
        assert_eq!(of("check/checker", "dev/sim", true).len(), 0);
        assert_eq!(of("check/checker", "dev/sim", false).len(), 1);
        assert_eq!(of("check/checker", "record/cluster", true).len(), 1);
    }

    #[test]
    fn a_file_belongs_to_the_crate_in_its_folder() {
        let of = |file| crate_of(Path::new(file));
        assert_eq!(of("crates/cli/src/main.rs"), Some(("cli", Path::new("src/main.rs"))));
        assert_eq!(of("crates/core/report/README.md"), Some(("report", Path::new("README.md"))));
        assert_eq!([of("crates/README.md"), of("web/src/main.tsx")], [None, None]);
    }
}
