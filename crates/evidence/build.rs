//! Names the checker by a hash of its sources. A version number would stay the same when a rule or a sentence changes.

use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let (mut hash, mut judges) = (Sha256::new(), BTreeSet::from(["evidence".to_owned()]));
    add_with_dependencies(&mut judges, "checker")?;
    for name in judges {
        let sources = format!("../{name}/src");
        add(&mut hash, Path::new(&sources))?;
        println!("cargo::rerun-if-changed={sources}");
    }
    let digits: String = hash.finalize()[..6].iter().map(|byte| format!("{byte:02x}")).collect();
    println!("cargo::rustc-env=PERJURY_CHECKER={digits}");
    Ok(())
}

/// Adds a crate of this workspace and all of them that it is built from.
fn add_with_dependencies(all: &mut BTreeSet<String>, name: &str) -> io::Result<()> {
    if !all.insert(name.to_owned()) {
        return Ok(());
    }
    let manifest = fs::read_to_string(format!("../{name}/Cargo.toml"))?;
    let below = manifest.lines().skip_while(|line| *line != "[dependencies]").skip(1);
    below
        .take_while(|line| !line.starts_with('['))
        .filter_map(|line| line.strip_prefix("perjury-")?.split([' ', '.']).next())
        .try_for_each(|name| add_with_dependencies(all, name))
}

/// Adds the Rust files at or below this path, in the order of their names.
fn add(hash: &mut Sha256, path: &Path) -> io::Result<()> {
    if path.is_dir() {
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
