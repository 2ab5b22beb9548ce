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
    let is_headers = command == tools::HEADERS;
    // openssl-sys also finds the headers by these variables.
    if is_headers
        && ["OPENSSL_DIR", "OPENSSL_LIB_DIR"].iter().any(|name| std::env::var_os(name).is_some())
    {
        return Some(String::new());
    }
    let flag = (!is_headers).then_some("--version");
    let output = Command::new(words.next()?).args(words).args(flag).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
