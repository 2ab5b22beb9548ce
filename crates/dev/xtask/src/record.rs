//! `cargo xtask record`: records the stored histories of `crates/operate/campaign/tests/recorded` on the embedded cluster.

use crate::process::{cargo, debian, exists, root, run as step, sh, target};
use anyhow::{Context, Result, bail};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Where the histories and their list are.
const FOLDER: &str = "crates/operate/campaign/tests/recorded";
/// How many seeds a run is tried with. Runs this small do not show their bug every time.
const SEEDS: u32 = 12;

/// What to record.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Record only the histories with these names [default: all].
    names: Vec<String>,
    /// Record with this program, instead of building one.
    #[arg(long)]
    program: Option<PathBuf>,
}

/// A line of `runs.txt`.
struct Run<'t> {
    name: &'t str,
    /// The verdict that its report must have, and the causes or anomalies that it must name.
    shows: Vec<&'t str>,
    /// Options of `perjury run`, each with its value.
    options: Vec<String>,
}

/// Records each run until its report shows what the list asks for.
pub(crate) fn run(args: &Args) -> Result<()> {
    let list = std::fs::read_to_string(root().join(FOLDER).join("runs.txt"))?;
    let lines = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut runs = lines.map(parse).collect::<Result<Vec<Run>>>()?;
    if let Some(name) = args.names.iter().find(|name| runs.iter().all(|run| run.name != *name)) {
        bail!("{FOLDER}/runs.txt has no run {name:?}");
    }
    runs.retain(|run| args.names.is_empty() || args.names.iter().any(|name| name == run.name));
    if !exists("zstd") {
        debian("zstd")?;
    }
    let program = match &args.program {
        Some(program) => program.clone(),
        None => {
            sh(&cargo(), &["build", "--workspace", "--bin", "perjury"])?;
            target("debug").join("perjury")
        }
    };
    // A history names the program and the brokers' folders. Here these paths tell nothing about the machine or its user.
    let scratch = tempfile::Builder::new().prefix("perjury-record-").tempdir_in("/tmp")?;
    std::fs::copy(&program, scratch.path().join("perjury"))
        .with_context(|| format!("cannot copy {}", program.display()))?;
    let mut missed = Vec::new();
    for run in &runs {
        if !record(scratch.path(), run)? {
            missed.push(run.name);
        }
    }
    if !missed.is_empty() {
        bail!("none of {SEEDS} seeds showed what runs.txt asks for: {}", missed.join(", "));
    }
    Ok(())
}

fn parse(line: &str) -> Result<Run<'_>> {
    let [name, shows, options] = line.split('|').collect::<Vec<_>>()[..] else {
        bail!("a line of runs.txt must be NAME | SHOWS | OPTIONS, not {line:?}");
    };
    let options =
        options.split(" --").skip(1).map(|one| format!("--{}", one.replacen(' ', "=", 1)));
    let shows = shows.split_whitespace().collect();
    Ok(Run { name: name.trim(), shows, options: options.collect() })
}

/// Whether one of the seeds gave a history to keep. The program is in `scratch`.
fn record(scratch: &Path, run: &Run) -> Result<bool> {
    let program = scratch.join("perjury");
    for seed in 1..=SEEDS {
        let output = Command::new(&program)
            .args(["run", "--store", "store", "--output", "json", "--name", run.name])
            .args(["--seed", &seed.to_string()])
            .args(&run.options)
            .current_dir(scratch)
            .stdin(Stdio::null())
            .output()
            .with_context(|| format!("cannot start {}", program.display()))?;
        let report: Value = serde_json::from_slice(&output.stdout).with_context(|| {
            format!("{} left no report: {}", run.name, String::from_utf8_lossy(&output.stderr))
        })?;
        println!("{}, seed {seed}: {}", run.name, report["headline"].as_str().unwrap_or_default());
        if run.shows.iter().all(|word| shows(&report, word)) {
            let mut zstd = Command::new("zstd");
            zstd.args(["-19", "--quiet", "--force", "-o"]);
            zstd.arg(root().join(FOLDER).join(format!("{}.jsonl.zst", run.name)));
            step(zstd.arg(scratch.join("store/latest/history.jsonl")))?;
            return Ok(true);
        }
    }
    Ok(false)
}

fn shows(report: &Value, word: &str) -> bool {
    let mut findings = report["findings"].as_array().into_iter().flatten();
    report["verdict"] == word
        || report["anomalies"].get(word).is_some()
        || findings.any(|finding| finding["cause"] == word)
}
