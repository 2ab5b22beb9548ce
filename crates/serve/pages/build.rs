//! Builds a copy of `web/` with npm.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

const WEB: &str = "../../../web";
const PACKAGES: &str = "node_modules";
/// What tools write into `web/`, and what only tests read.
const NO_SOURCES: [&str; 8] = [
    PACKAGES,
    "dist",
    "dist-report",
    "test-results",
    "playwright-report",
    "e2e",
    "openapi.json",
    "src/api/types.ts",
];
/// The folders in which a new file counts although no other file names it.
const LISTED: [&str; 2] = ["manual", "public"];

fn main() -> Result<(), String> {
    build().map_err(|error| format!("cannot build the pages: {error}"))
}

fn build() -> io::Result<()> {
    let out = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default());
    let web = out.join("web");
    fs::create_dir_all(&web)?;
    for entry in fs::read_dir(&web)? {
        let path = entry?.path();
        if path.is_file() {
            fs::remove_file(path)?;
        } else if !path.ends_with(PACKAGES) {
            fs::remove_dir_all(path)?;
        }
    }
    copy(Path::new(""), &web)?;
    for folder in LISTED {
        println!("cargo::rerun-if-changed={WEB}/{folder}");
    }
    let (lock, stamp) =
        (fs::read(web.join("package-lock.json"))?, web.join(PACKAGES).join(".lock"));
    if !fs::read(&stamp).is_ok_and(|installed| installed == lock) {
        // Vite is a development dependency, which NODE_ENV=production would leave out.
        npm(&web, &["ci", "--include=dev", "--ignore-scripts"])?;
        fs::write(stamp, lock)?;
    }
    npm(&web, &["run", "bundle"])?;
    let dist = web.join("dist");
    let pages = format!("#[derive(rust_embed::RustEmbed)]\n#[folder = {dist:?}]\nstruct Pages;\n");
    fs::write(out.join("pages.rs"), pages)
}

/// Copies the sources at or below this path of `web/`, and has cargo watch each.
fn copy(path: &Path, to: &Path) -> io::Result<()> {
    let source = Path::new(WEB).join(path);
    if NO_SOURCES.iter().any(|name| path == Path::new(name)) {
        return Ok(());
    }
    if source.is_file() {
        println!("cargo::rerun-if-changed={}", source.display());
        // Not `fs::copy`, which would keep a source's read-only mode.
        return fs::write(to.join(path), fs::read(source)?);
    }
    fs::create_dir_all(to.join(path))?;
    fs::read_dir(source)?.try_for_each(|entry| copy(&path.join(entry?.file_name()), to))
}

fn npm(web: &Path, args: &[&str]) -> io::Result<()> {
    let mut npm = Command::new("npm");
    // Cargo reads instructions from stdout, and shows stderr only if this script fails.
    let status = npm.args(args).current_dir(web).stdout(io::stderr()).status();
    if !status.is_ok_and(|status| status.success()) {
        return Err(io::Error::other(format!("`npm {}` failed", args.join(" "))));
    }
    Ok(())
}
