//! The tests of the pages in Chromium.

use crate::process::{Ended, code, command, debian, exists, run as step};
use crate::web::npm;
use anyhow::{Context, Result, bail};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Finds Chromium, or installs Debian's package.
pub(crate) fn chromium() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("CHROMIUM") {
        return Ok(path.into());
    }
    let is_usable = |name: &&str| exists(name) || debian(name).is_ok();
    // The shell has no windows and toolbars to draw for each test.
    let name = ["chromium-headless-shell", "chromium"].into_iter().find(is_usable).context(
        "Chromium could not be installed: install it by hand, or name one with CHROMIUM=/path, or give --skip-browser",
    )?;
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut places = std::env::split_paths(&path).map(|folder| folder.join(name));
    places.find(|place| place.is_file()).with_context(|| format!("{name} is not on PATH"))
}

/// Starts a command that serves the pages, and runs these files of tests against it, or all if none is named.
pub(crate) fn walk(serve: &mut Command, chromium: &Path, files: &[&str]) -> Result<()> {
    let mut server = Ended(serve.stdout(Stdio::piped()).spawn().context("cannot start perjury")?);
    let stdout = server.0.stdout.take().context("the server has no stdout")?;
    let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
    let url = lines.find_map(|line| {
        let mut words = line.strip_prefix("serving ")?.split(' ');
        words.find(|word| word.starts_with("http://")).map(ToOwned::to_owned)
    });
    let url = url.context("perjury ended without printing its address")?;
    let mut tests = npm(&["run", "e2e", "--"]);
    step(
        tests
            .args(files)
            .env("PERJURY_PROGRAM", serve.get_program())
            .env("PERJURY_URL", url)
            .env("CHROMIUM", chromium),
    )
}

/// Makes a store with one valid and one invalid run on real processes, serves it and walks its pages.
pub(crate) fn test(binary: &Path, chromium: &Path, files: &[&str]) -> Result<()> {
    let store = tempfile::tempdir()?;
    let root = store.path().to_string_lossy().into_owned();
    let binary_name = binary.to_string_lossy();
    run_until(&binary_name, &root, "e2e-correct", &[], 0)?;
    run_until(&binary_name, &root, "e2e-broken", &["--bug", "ack-before-replication"], 1)?;
    let mut serve = command(&binary_name, &["serve", "--store", &root, "--bind", "127.0.0.1:0"]);
    walk(&mut serve, chromium, files)
}

/// Makes a run with this name that ends as expected. If a busy machine prevents a verdict, the run is removed from the store and
/// repeated, twice as long and with another seed.
fn run_until(binary: &str, store: &str, name: &str, more: &[&str], expected: i32) -> Result<()> {
    let mut ended = 0;
    for (seed, limit) in [("7", "16s"), ("8", "32s"), ("9", "64s")] {
        let load = ["--rate", "400", "--concurrency", "12", "--seed", seed, "--time-limit", limit];
        let faults = ["--nemesis", "kill", "--target", "leader"];
        let run = ["run", "--name", name, "--cluster", "testbed", "--store", store];
        ended = code(&mut command(binary, &[&run[..], &load, &faults, more].concat()))?;
        if ended == expected && (expected == 0 || cause_is_proved(store)?) {
            return Ok(());
        }
        println!("the run {name} ended with exit code {ended}: not {expected}, or without a cause");
        std::fs::remove_dir_all(Path::new(store).join(name))?;
    }
    bail!("the run {name} never ended as expected, at last with exit code {ended}");
}

/// Whether the newest run has the causal chain that the browser tests follow. Not every loss has one.
fn cause_is_proved(store: &str) -> Result<bool> {
    let report = std::fs::read_to_string(Path::new(store).join("latest/report.json"))?;
    Ok(report.contains("\"acknowledged-early\""))
}
