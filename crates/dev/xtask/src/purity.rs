//! Pure crates have no I/O, no clock and no randomness but a passed seed, in their code and in their dependencies.

use crate::folders::crate_of;
use crate::process::{cargo, command};
use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::path::Path;

/// The names of the pure crates.
pub(crate) const PURE: [&str; 15] = [
    "history",
    "report",
    "secrets",
    "app-checker",
    "causes",
    "checker",
    "linear",
    "model",
    "objects",
    "rules",
    "sequences",
    "spec",
    "privacy",
    "render",
    "sim",
];

/// The crates that must not be in their dependency trees, grouped by the impurity that they bring.
const IMPURE: [(&str, &[&str]); 3] = [
    ("I/O", &["tokio", "rdkafka", "rdkafka-sys", "axum", "hyper", "openraft", "mio", "rusqlite"]),
    ("a clock", &["chrono", "time", "jiff", "quanta", "web-time", "instant", "coarsetime"]),
    ("randomness", &["getrandom", "fastrand", "nanorand"]),
];

/// Turns on Clippy's list of the standard library's clocks and files.
const LINT: &str = "#![warn(clippy::disallowed_methods)]";

/// How `rand` gets a seed from the system.
const UNSEEDED: [&str; 5] = ["rand::rng", "rand::random", "ThreadRng", "SysRng", "make_rng"];

/// What is impure in the dependency trees of the pure crates.
pub(crate) fn dependencies() -> Result<Vec<String>> {
    let mut breaches = BTreeSet::new();
    for name in PURE {
        // Unlike `cargo metadata`, this leaves out optional dependencies that no feature of this package turns on.
        let package = format!("--package=perjury-{name}");
        let args = ["tree", &package, "--edges=normal", "--prefix=depth", "--no-dedupe"];
        let output = command(&cargo(), &args).output()?;
        ensure!(output.status.success(), "cargo tree: {}", String::from_utf8_lossy(&output.stderr));
        breaches.extend(impurities(&String::from_utf8_lossy(&output.stdout)));
    }
    Ok(breaches.into_iter().collect())
}

/// What is impure in a tree whose lines begin with a depth and a name: `2getrandom v0.3.4`.
fn impurities(tree: &str) -> Vec<String> {
    let (mut path, mut breaches) = (Vec::new(), Vec::new());
    for word in tree.lines().filter_map(|line| line.split(' ').next()) {
        let name = word.trim_start_matches(|c: char| c.is_ascii_digit());
        let Ok(depth) = word[..word.len() - name.len()].parse() else { continue };
        path.truncate(depth);
        path.push(name);
        let Some((what, _)) = IMPURE.iter().find(|(_, names)| names.contains(&name)) else {
            continue;
        };
        breaches.push(format!("{} is pure, but depends on {what}: {}", path[0], path.join(" → ")));
    }
    breaches
}

/// What is impure in a source file; nothing for files of other crates.
pub(crate) fn source(file: &Path, text: &str) -> Vec<String> {
    let inside = crate_of(file).filter(|(name, _)| PURE.contains(name));
    let Some(module) = inside.and_then(|(_, path)| path.strip_prefix("src").ok()) else {
        return Vec::new();
    };
    let name = file.display();
    let unseeded = UNSEEDED.iter().filter(|word| text.contains(**word));
    let mut breaches: Vec<String> =
        unseeded.map(|word| format!("{name} is pure, but uses {word}")).collect();
    if module == Path::new("lib.rs") && !text.contains(LINT) {
        breaches.push(format!("{name} does not forbid I/O and clocks with {LINT}"));
    }
    breaches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_or_randomness_anywhere_in_the_tree_is_a_breach() {
        let tree = "0perjury-render v0.1.0 (/a)\n1schemars v1.2.3\n2chrono v0.4.45\n1serde v1.0.1\n1uuid v1.0.0\n2getrandom v0.3.4\n";
        assert_eq!(
            impurities(tree),
            [
                "perjury-render is pure, but depends on a clock: perjury-render → schemars → chrono",
                "perjury-render is pure, but depends on randomness: perjury-render → uuid → getrandom",
            ]
        );
    }

    #[test]
    fn a_seed_from_the_system_and_a_missing_lint_are_breaches() {
        let count = |file: &str, text: &str| source(Path::new(file), text).len();
        assert_eq!(count("crates/dev/sim/src/log.rs", "let seed = rand::random();"), 1);
        assert_eq!(count("crates/cli/src/main.rs", "let seed = rand::random();"), 0);
        assert_eq!(count("crates/present/render/src/lib.rs", ""), 1);
        assert_eq!(count("crates/present/render/src/lib.rs", LINT), 0);
    }
}
