//! Collects the words of Perjury's own code. They are public, so an export may repeat them.

#[path = "src/pseudonyms/tokens.rs"]
mod tokens;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The crates that write or read what is in a history or a report.
const CRATES: &str = "\
    core/history core/report core/secrets check/app-checker check/causes check/checker check/linear check/model check/objects \
    check/rules check/sequences \
    record/app record/cluster record/explorer record/testbed record/wire record/worker present/privacy present/render \
    operate/campaign operate/reader operate/run operate/store";

fn main() -> io::Result<()> {
    let mut words = BTreeSet::new();
    for name in CRATES.split(' ') {
        let sources = format!("../../{name}/src");
        add(&mut words, Path::new(&sources))?;
        println!("cargo::rerun-if-changed={sources}");
    }
    let out = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default());
    fs::write(out.join("vocabulary.txt"), Vec::from_iter(words).join("\n"))
}

/// Tests, comments and the examples of causes are left out: they are made to look like users' data.
fn add(words: &mut BTreeSet<String>, path: &Path) -> io::Result<()> {
    if path.file_stem().is_some_and(|name| name == "tests") {
        return Ok(());
    }
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| add(words, &entry?.path()));
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return Ok(());
    }
    let source = fs::read_to_string(path)?.replace("\\n", " ").replace("\\t", " ");
    let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let mut is_example = false;
    for line in code.lines().map(str::trim_start).filter(|line| !line.starts_with("//")) {
        is_example =
            line.starts_with("example: Example::") || (is_example && !line.starts_with("source: "));
        if is_example {
            continue;
        }
        for token in tokens::tokens(line).map(|range| &line[range]) {
            words.extend(tokens::parts(token).map(str::to_lowercase));
            words.insert(tokens::canonical(token));
        }
    }
    Ok(())
}
