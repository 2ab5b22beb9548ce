//! `cargo xtask compare-porcupine`: compares our linearizability checker with others, on the same histories, in one run.

use crate::process::{cargo, command, exists_as, root, run as step, target};
use anyhow::Result;

/// Builds the checkers and prints how long each takes.
pub(crate) fn run() -> Result<()> {
    let folder = root().join("crates/check/linear/benches/others");
    let manifest = folder.join("Cargo.toml").to_string_lossy().into_owned();
    // It shares no dependencies with the other crates here.
    let built = target("checkers").to_string_lossy().into_owned();
    let mut args = vec!["run", "--release", "--quiet", "--locked", "--manifest-path", &manifest];
    args.extend(["--target-dir", &built, "--"]);
    let porcupine = target("checkers/porcupine").to_string_lossy().into_owned();
    if exists_as("go", "version") {
        println!("Porcupine is fetched through the Go module proxy when it is not there yet");
        let build = &mut command("go", &["build", "-o", &porcupine, "."]);
        step(build.current_dir(folder.join("porcupine")))?;
        args.push(&porcupine);
    } else {
        println!("skipping Porcupine: go is not installed");
    }
    step(&mut command(&cargo(), &args))
}
