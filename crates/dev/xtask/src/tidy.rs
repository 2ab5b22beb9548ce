//! `cargo xtask tidy`: the project's rules that no compiler checks.

use crate::folders::{self, Member};
use crate::process::root;
use crate::{features, layers, macos, purity, typed};
use anyhow::{Context, Result, bail};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The maximum length of a source file, in lines.
const LINES_MAX: usize = 600;
/// The maximum size of a file in the golden corpus, in bytes. Anything larger should be a seed for the simulator.
const CORPUS_BYTES_MAX: u64 = 256 * 1024;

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
    let members = folders::members()?;
    breaches.extend(members.iter().flat_map(folders::breaches));
    breaches.extend(features::differences(&members)?);
    breaches.extend(purity::dependencies()?);
    breaches.extend(undocumented(&members, &files, &read(Path::new("crates/README.md"))?));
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

/// The crates that have no README.md, or that the code map does not link to.
fn undocumented(members: &[Member], files: &[PathBuf], map: &str) -> Vec<String> {
    let mut breaches = Vec::new();
    for Member { path, .. } in members {
        if !files.contains(&format!("crates/{path}/README.md").into()) {
            breaches.push(format!("crates/{path} has no README.md"));
        }
        if !map.contains(&format!("]({path}/README.md)")) {
            breaches.push(format!("the code map in crates/README.md does not name crates/{path}"));
        }
    }
    breaches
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

    fn paths(names: &[&str]) -> Vec<PathBuf> {
        names.iter().map(PathBuf::from).collect()
    }

    #[test]
    fn a_crate_without_a_readme_or_a_place_in_the_map_is_a_breach() {
        let members = ["core/a", "core/b", "core/c"].map(|path| Member {
            package: String::new(),
            path: path.into(),
            dependencies: Vec::new(),
        });
        let files = paths(&[
            "crates/core/a/README.md",
            "crates/core/b/python/README.md",
            "crates/core/c/README.md",
        ]);
        assert_eq!(
            undocumented(&members, &files, "[a](core/a/README.md) [b](core/b/README.md)"),
            [
                "crates/core/b has no README.md",
                "the code map in crates/README.md does not name crates/core/c"
            ]
        );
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
}
