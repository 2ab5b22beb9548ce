//! Makes the crate compile before the pages are built: rust-embed wants the folder to exist. The page that is written then
//! says how to build the right one, and still carries the data.
//!
//! Also names the checker by a hash of its sources. A version number would stay the same when a rule or a sentence changes.

use sha2::{Digest, Sha256};
use std::path::Path;
use std::{fs, io};

/// The crates that decide what evidence says about a history.
const JUDGES: [&str; 5] = ["history", "isolation", "linear", "checker", "evidence"];

const NOT_BUILT: &str = "<!doctype html>\n<meta charset=\"utf-8\">\n<meta name=\"perjury-pages\" \
content=\"not-built\">\n<title>Perjury</title>\n<p>The report page is not built into the program that made this file: run <code>cargo \
xtask web</code>, then build it again. The data is still here, and <code>perjury verify</code> checks it.</p>\n<script \
type=\"application/json\" id=\"perjury-data\">null</script>\n";

fn main() -> io::Result<()> {
    let dist = Path::new("../../web/dist-report");
    let page = dist.join("report.html");
    if !page.exists() {
        let written = fs::create_dir_all(dist).and_then(|()| fs::write(&page, NOT_BUILT));
        if let Err(e) = written {
            println!("cargo::warning=cannot write {}: {e}", page.display());
        }
    }
    println!("cargo::rerun-if-changed={}", dist.display());
    println!("cargo::rerun-if-changed=build.rs");
    let mut hash = Sha256::new();
    for name in JUDGES {
        let sources = format!("../{name}/src");
        add(&mut hash, Path::new(&sources))?;
        println!("cargo::rerun-if-changed={sources}");
    }
    let digits: String = hash.finalize()[..6].iter().map(|byte| format!("{byte:02x}")).collect();
    println!("cargo::rustc-env=PERJURY_CHECKER={digits}");
    Ok(())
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
