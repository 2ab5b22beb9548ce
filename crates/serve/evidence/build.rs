//! Names the checker by a hash of its sources. A version number would stay the same when a rule or a sentence changes.

use sha2::{Digest, Sha256};
use std::path::Path;
use std::{fs, io};

/// All that decides a report or its text. The checkers can depend on no other folder.
const SOURCES: [&str; 4] = ["../../core", "../../check", "../../present/render", "src"];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let mut hash = Sha256::new();
    for sources in SOURCES {
        add(&mut hash, Path::new(sources))?;
    }
    let digits: String = hash.finalize()[..6].iter().map(|byte| format!("{byte:02x}")).collect();
    println!("cargo::rustc-env=PERJURY_CHECKER={digits}");
    Ok(())
}

/// Adds the Rust files of the program at or below this path, in the order of their names.
fn add(hash: &mut Sha256, path: &Path) -> io::Result<()> {
    if ["tests", "benches", "examples"].iter().any(|folder| path.ends_with(folder)) {
        return Ok(());
    }
    if path.is_dir() {
        if path.ends_with("src") {
            println!("cargo::rerun-if-changed={}", path.display());
        }
        let entries = fs::read_dir(path)?.map(|entry| entry.map(|entry| entry.path()));
        let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
        paths.sort();
        return paths.iter().try_for_each(|path| add(hash, path));
    }
    if path.extension().is_some_and(|extension| extension == "rs") {
        hash.update(fs::read(path)?);
    }
    Ok(())
}
