//! Tells the program its version, with the commit and the features that it is built from.

use std::path::Path;
use std::process::Command;

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// The commit that is checked out, if these sources are a checkout and do not merely lie inside another project's.
fn commit() -> Option<String> {
    git(&["ls-files", "--error-unmatch", "Cargo.toml"])?;
    // The reflog stands in for a branch whose file was packed away.
    let moved_by_commits = ["HEAD", "logs/HEAD"].map(String::from).into_iter();
    for name in moved_by_commits.chain(git(&["symbolic-ref", "--quiet", "HEAD"])) {
        let path = git(&["rev-parse", "--git-path", &name])?;
        // Cargo takes a missing file for one that has changed, in every build.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=10", "HEAD"])
}

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = commit().unwrap_or_else(|| "unknown".to_owned());
    let features = std::env::var("CARGO_CFG_FEATURE").unwrap_or_default();
    let features =
        Vec::from_iter(features.split(',').filter(|name| !["", "default"].contains(name)));
    let features = if features.is_empty() { "none".to_owned() } else { features.join(" ") };
    let version = env!("CARGO_PKG_VERSION");
    println!("cargo::rustc-env=PERJURY_VERSION={version} (commit {commit}, features: {features})");
}
