//! Stops a build that lacks a tool, with one sentence.

#[path = "src/tools.rs"]
mod tools;

use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let compiler = std::env::var("CXX").unwrap_or_else(|_| "c++".to_owned());
    let openssl = std::env::var_os("CARGO_FEATURE_OPENSSL").is_some();
    if let Some(sentence) = tools::sentence(&compiler, openssl, version) {
        println!("cargo::error={sentence}");
    }
}

/// What a command line answers to `--version`, if it does.
fn version(command: &str) -> Option<String> {
    let mut words = command.split_whitespace();
    let output = Command::new(words.next()?).args(words).arg("--version").output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
