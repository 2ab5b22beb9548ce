//! `cargo xtask tidy`: the project's rules that no compiler checks.

use crate::process::{cargo, root};
use crate::{features, layers, macos, purity, typed};
use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The maximum length of a source file, in lines.
const LINES_MAX: usize = 600;
/// The maximum size of a file in the golden corpus, in bytes. Anything larger should be a seed for the simulator.
const CORPUS_BYTES_MAX: u64 = 256 * 1024;

/// The additional crates that tests may depend on: for histories with a known verdict, for their columnar form, and for their tickets.
const FOR_TESTS: [&str; 3] = ["perjury-sim", "perjury-parquet", "perjury-render"];

/// The entries allowed at the top level; anything else needs a reason and a line here.
const TOP: [&str; 16] = [
    ".cargo",
    ".ci",
    ".clippy.toml",
    ".gitattributes",
    ".github",
    ".gitignore",
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE",
    "README.md",
    // GitHub looks for an Action here.
    "action.yml",
    "crates",
    "histories",
    "rust-toolchain.toml",
    "rustfmt.toml",
    "web",
];

/// Checks everything and reports each violation.
pub(crate) fn run() -> Result<()> {
    let files = tracked()?;
    let mut breaches = Vec::new();
    breaches.extend(dependencies()?);
    breaches.extend(purity::dependencies()?);
    breaches.extend(without_readme(&files));
    breaches.extend(manifests(&files)?);
    breaches.extend(top_level(&files));
    for file in &files {
        breaches.extend(one_file(file)?);
    }
    breaches.extend(corpus(&files));
    // A file that is deleted and not yet committed has no text.
    let text = |file: &Path| std::fs::read_to_string(root().join(file)).unwrap_or_default();
    breaches.extend(layers::cycles(&files, text));
    if breaches.is_empty() {
        println!("tidy: {} files, no problems", files.len());
        return Ok(());
    }
    for breach in &breaches {
        println!("tidy: {breach}");
    }
    bail!("{} violations of the project's rules", breaches.len())
}

/// The files that git tracks or would track, relative to the root.
pub(crate) fn tracked() -> Result<Vec<PathBuf>> {
    let listed = Command::new("git")
        .args(["ls-files", "--cached", "--others", "--exclude-standard"])
        .current_dir(root())
        .output()
        .context("git is needed to list the files")?;
    let files =
        String::from_utf8_lossy(&listed.stdout).lines().map(PathBuf::from).collect::<Vec<_>>();
    Ok(files.into_iter().filter(|f| root().join(f).is_file()).collect())
}

/// Checks that our crates depend on one another as the code map says.
fn dependencies() -> Result<Vec<String>> {
    let output = Command::new(cargo())
        .args(["metadata", "--format-version", "1", "--no-deps"])
        .current_dir(root())
        .output()?;
    let metadata: Value =
        serde_json::from_slice(&output.stdout).context("cargo metadata printed no JSON")?;
    let map = code_map(&read(Path::new("crates/README.md"))?);
    let mut breaches = Vec::new();
    let members = metadata["packages"].as_array().context("no packages")?;
    breaches.extend(features::differences(&Vec::from_iter(
        members.iter().filter_map(|member| Some(member["name"].as_str()?.to_owned())),
    ))?);
    for member in members {
        let manifest = Path::new(member["manifest_path"].as_str().context("no manifest")?);
        let folder = manifest.parent().and_then(Path::file_name).unwrap_or_default();
        let folder = folder.to_string_lossy();
        let Some(allowed) = map.get(&*folder) else {
            breaches
                .push(format!("the code map in crates/README.md does not name crates/{folder}"));
            continue;
        };
        let all = || member["dependencies"].as_array().into_iter().flatten();
        let known = ours(all().filter(|dependency| dependency["kind"] != "dev"));
        breaches.extend(arrows(&folder, allowed, &known, &ours(all())));
    }
    Ok(breaches)
}

/// The crates that have no README.md.
fn without_readme(files: &[PathBuf]) -> Vec<String> {
    let manifests = files.iter().filter(|file| file.ends_with("Cargo.toml"));
    manifests
        .filter_map(|manifest| manifest.parent())
        .filter(|folder| folder.parent() == Some(Path::new("crates")))
        .filter(|folder| !files.contains(&folder.join("README.md")))
        .map(|folder| format!("{} has no README.md", folder.display()))
        .collect()
}

/// The package that lives in a folder of `crates`.
fn package(folder: &str) -> String {
    match folder {
        "cli" => "perjury".to_owned(),
        "xtask" => "xtask".to_owned(),
        folder => format!("perjury-{folder}"),
    }
}

/// Our own packages among these dependencies.
fn ours<'m>(dependencies: impl Iterator<Item = &'m Value>) -> BTreeSet<String> {
    let names = dependencies.filter_map(|dependency| dependency["name"].as_str());
    let is_ours = |name: &&str| name.starts_with("perjury") && *name != features::UNIFIER;
    names.filter(is_ours).map(ToString::to_string).collect()
}

/// The code map: each folder of `crates` with the packages on which it may depend, `None` where that is all of them.
fn code_map(readme: &str) -> BTreeMap<String, Option<BTreeSet<String>>> {
    let rows = readme.lines().filter_map(|line| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let [_, folder, _, depends, _] = cells[..] else { return None };
        let folder = folder.strip_prefix("`crates/")?.strip_suffix('`')?;
        let depends = match depends {
            "all" => None,
            "–" => Some(BTreeSet::new()),
            names => Some(names.split(',').map(|n| package(n.trim())).collect()),
        };
        Some((folder.to_owned(), depends))
    });
    rows.collect()
}

/// Where the manifest of a crate and the code map differ, in either direction. Tests may also use [`FOR_TESTS`].
fn arrows(
    folder: &str,
    allowed: &Option<BTreeSet<String>>,
    known: &BTreeSet<String>,
    with_tests: &BTreeSet<String>,
) -> Vec<String> {
    let Some(allowed) = allowed else { return Vec::new() };
    let too_much =
        known.difference(allowed).map(|d| format!("crates/{folder} may not depend on {d}"));
    let has_histories = folder == "history" || allowed.contains("perjury-history");
    let in_tests = with_tests
        .difference(known)
        .filter(|d| !(allowed.contains(*d) || has_histories && FOR_TESTS.contains(&d.as_str())));
    let in_tests = in_tests.map(|d| format!("tests of crates/{folder} may not depend on {d}"));
    let stale = allowed.difference(known);
    let stale = stale.map(|d| {
        format!("the code map says that crates/{folder} depends on {d}, which it does not")
    });
    too_much.chain(in_tests).chain(stale).collect()
}

fn manifests(files: &[PathBuf]) -> Result<Vec<String>> {
    let mut breaches = Vec::new();
    for file in files.iter().filter(|f| f.starts_with("crates") && f.ends_with("Cargo.toml")) {
        if !read(file)?.contains("[lints]\nworkspace = true") {
            breaches.push(format!("{} does not inherit the workspace's lints", file.display()));
        }
    }
    Ok(breaches)
}

fn top_level(files: &[PathBuf]) -> Vec<String> {
    let tops: BTreeSet<String> = files
        .iter()
        .filter_map(|f| f.components().next())
        .map(|c| c.as_os_str().to_string_lossy().into_owned())
        .collect();
    tops.iter()
        .filter(|t| !TOP.contains(&t.as_str()))
        .map(|t| format!("{t} does not belong at the top level"))
        .collect()
}

fn one_file(file: &Path) -> Result<Vec<String>> {
    let bytes = std::fs::metadata(root().join(file))?.len();
    let text = std::fs::read_to_string(root().join(file)).unwrap_or_default();
    Ok(contents(file, bytes, &text))
}

/// What is wrong with a file of this size and text.
fn contents(file: &Path, bytes: u64, text: &str) -> Vec<String> {
    let mut breaches = Vec::new();
    let name = file.display();
    if file.starts_with("histories") && bytes > CORPUS_BYTES_MAX {
        breaches.push(format!(
            "{name} is larger than {CORPUS_BYTES_MAX} bytes: make it a seed of the simulator"
        ));
    }
    let extension = file.extension().and_then(|e| e.to_str()).unwrap_or_default();
    if extension == "rs" {
        breaches.extend(layers::breaches(file, text));
        breaches.extend(macos::breaches(file, text));
        breaches.extend(purity::source(file, text));
        breaches.extend(typed::breaches(file, text));
    }
    if matches!(extension, "rs" | "ts" | "tsx" | "css" | "py") {
        let lines = text.lines().count();
        if lines > LINES_MAX {
            breaches.push(format!("{name} has {lines} lines, more than {LINES_MAX}"));
        }
        // Written in halves, so that this file does not break its own rule. A test may be ignored with a stated reason: it needs
        // something that not every machine has.
        for word in [
            concat!("TO", "DO"),
            concat!("FIX", "ME"),
            concat!("to", "do!("),
            concat!("unimple", "mented!("),
            concat!("#[ig", "nore]"),
            concat!("test.", "skip("),
            concat!("test.", "only("),
        ] {
            if let Some(line) = text.lines().position(|l| l.contains(word)) {
                breaches.push(format!(
                    "{name}:{}: {word} is unfinished or switched-off work",
                    line + 1
                ));
            }
        }
    }
    if file.ends_with("package-lock.json") && text.contains("\"resolved\": \"http") {
        breaches.push(format!(
            "{name} holds download addresses: install with omit-lockfile-registry-resolved=true"
        ));
    }
    breaches
}

/// Checks that every history of the corpus has an expected verdict.
fn corpus(files: &[PathBuf]) -> Vec<String> {
    let mut breaches = Vec::new();
    for file in files.iter().filter(|f| f.starts_with("histories") && is_history(f)) {
        if !files.contains(&file.with_extension("expected.json")) {
            breaches.push(format!("{} has no .expected.json next to it", file.display()));
        }
    }
    breaches
}

/// Whether a file of the corpus is a history: native, EDN or, among the malformed ones, elle-cli's JSON.
fn is_history(file: &Path) -> bool {
    let name = file.to_string_lossy();
    let known = [".jsonl", ".edn", ".json"].iter().any(|ending| name.ends_with(ending));
    known && !name.ends_with(".expected.json")
}

fn read(file: &Path) -> Result<String> {
    std::fs::read_to_string(root().join(file))
        .with_context(|| format!("cannot read {}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(ToString::to_string).collect()
    }

    fn paths(names: &[&str]) -> Vec<PathBuf> {
        names.iter().map(PathBuf::from).collect()
    }

    #[test]
    fn a_crate_without_a_readme_is_a_breach() {
        let files = paths(&[
            "Cargo.toml",
            "crates/a/Cargo.toml",
            "crates/a/README.md",
            "crates/a/benches/others/Cargo.toml",
            "crates/b/Cargo.toml",
            "crates/b/python/README.md",
        ]);
        assert_eq!(without_readme(&files), ["crates/b has no README.md"]);
    }

    #[test]
    fn a_stray_file_and_a_history_without_expectation_are_breaches() {
        let files = paths(&[
            "README.md",
            "notes.txt",
            "histories/a.jsonl",
            "histories/a.expected.json",
            "histories/b.edn",
        ]);
        assert_eq!(top_level(&files), ["notes.txt does not belong at the top level"]);
        assert_eq!(corpus(&files), ["histories/b.edn has no .expected.json next to it"]);
    }

    #[test]
    fn long_files_unfinished_work_and_download_addresses_are_breaches() {
        let count = |file: &str, bytes, text: &str| contents(Path::new(file), bytes, text).len();
        assert_eq!(count("web/a.ts", 0, &"\n".repeat(LINES_MAX)), 0);
        assert_eq!(count("web/a.ts", 0, &"\n".repeat(LINES_MAX + 1)), 1);
        assert_eq!(count("histories/a.jsonl", CORPUS_BYTES_MAX, ""), 0);
        assert_eq!(count("histories/a.jsonl", CORPUS_BYTES_MAX + 1, ""), 1);
        assert_eq!(count("crates/operate/run/src/a.rs", 0, concat!("#[ig", "nore]")), 1);
        assert_eq!(count("crates/operate/run/src/a.rs", 0, "#[ignore = \"needs java\"]"), 0);
        assert_eq!(count("web/package-lock.json", 0, "\"resolved\": \"https://a.example\""), 1);
    }

    #[test]
    fn the_code_map_is_read_from_its_table() {
        let map = code_map(
            "| crate | what it is | may depend on |\n|---|---|---|\n| `crates/core/history` | rows | – |\n\
             | `crates/present/render/src/view` | windows | history, store |\n| `crates/cli` | all of it | all |\n| `web/` | pages | |\n",
        );
        assert_eq!(map.keys().collect::<Vec<_>>(), ["cli", "history", "view"]);
        assert_eq!(map["history"], Some(set(&[])));
        assert_eq!(map["view"], Some(set(&["perjury-history", "perjury-store"])));
        assert_eq!(map["cli"], None);
    }

    #[test]
    fn a_map_that_says_less_or_more_than_the_manifest_is_a_breach() {
        let allowed = Some(set(&["perjury-history", "perjury-store"]));
        let known = set(&["perjury-history", "perjury-worker"]);
        let with_tests =
            set(&["perjury-history", "perjury-worker", "perjury-sim", "perjury-cluster"]);
        assert_eq!(
            arrows("view", &allowed, &known, &with_tests),
            [
                "crates/present/render/src/view may not depend on perjury-worker",
                "tests of crates/present/render/src/view may not depend on perjury-cluster",
                "the code map says that crates/present/render/src/view depends on perjury-store, which it does not",
            ]
        );
        let none = Some(set(&[]));
        assert_eq!(
            arrows("secrets", &none, &set(&[]), &set(&["perjury-sim"])),
            ["tests of crates/core/secrets may not depend on perjury-sim"]
        );
        assert_eq!(arrows("cli", &None, &known, &with_tests), Vec::<String>::new());
    }
}
