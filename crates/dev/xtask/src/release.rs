//! `cargo xtask release`: keeps what this release writes in `crates/cli/tests/releases`, where every later release must open it.

use crate::process::{Ended, cargo, code, command, root, run as step, sh, target};
use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Options that keep a run, and so its files, small.
const SMALL: &str = "--rate 60 --concurrency 4 --partitions 2 --nemesis-interval 2s --fault-duration 1s --target leader";
/// The runs: name, exit code, options.
const RUNS: [(&str, i32, &str); 4] = [
    ("valid", 0, "--time-limit 6s"),
    ("invalid", 1, "--time-limit 6s --bug duplicate-on-retry --nemesis drop-response"),
    ("txn", 0, "--time-limit 12s --workload txn"),
    ("segments", 0, "--time-limit 6s"),
];
/// How many seeds a run is tried with. Runs this small do not reach their verdict every time.
const SEEDS: u32 = 12;
const CAMPAIGN: &str = r#"name = "nightly"
seeds = { from = 1, count = 2 }
[run]
time_limit = "4s"
rate = 40
concurrency = 4
partitions = 2
nemesis_interval = "1s"
fault_duration = "1s"
target = ["leader"]
[keep]
days = 36500
"#;
const AUDIT: &str =
    "audit --workload queue --time-limit 30s --rate 40 --concurrency 4 --partitions 2";
const UPLOAD: &str = "histories/duplicate/retried-batch.jsonl";

/// What to keep.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// Use this build of the current version, instead of building one.
    #[arg(long)]
    program: Option<PathBuf>,
}

/// Adds the folder of the current version.
pub(crate) fn run(args: &Args) -> Result<()> {
    let folder = root().join("crates/cli/tests/releases").join(env!("CARGO_PKG_VERSION"));
    if folder.exists() {
        bail!("{} exists, and a release is never rewritten: raise the version", folder.display());
    }
    let program = match &args.program {
        Some(program) => program.clone(),
        None => {
            sh(&cargo(), &["build", "--workspace", "--bin", "perjury"])?;
            target("debug").join("perjury")
        }
    };
    // A history names the program and the brokers' folders. Here these paths tell nothing about the machine or its user.
    let scratch = tempfile::Builder::new().prefix("perjury-release-").tempdir_in("/tmp")?;
    let scratch = scratch.path();
    fs::copy(&program, scratch.join("perjury"))
        .with_context(|| format!("cannot copy {}", program.display()))?;
    fill_store(scratch)?;
    step(&mut perjury(scratch, "evidence store/invalid/latest --out evidence.zip"))?;
    step(&mut perjury(scratch, "convert store/invalid/latest invalid.parquet"))?;
    let card = fs::File::create(scratch.join("scorecard.json"))?;
    code(perjury(scratch, "audit --show --output json").stdout(card))?;
    pack(scratch, "store", scratch)?;
    pack(&root(), "histories", scratch)?;
    fs::create_dir(&folder)?;
    for file in
        ["store.tar.gz", "histories.tar.gz", "evidence.zip", "invalid.parquet", "scorecard.json"]
    {
        fs::copy(scratch.join(file), folder.join(file))?;
    }
    println!("added {}", folder.display());
    sh(&cargo(), &["xtask", "test", "releases::"])
}

/// The program in `scratch`, on the store there.
fn perjury(scratch: &Path, words: &str) -> Command {
    let mut command = Command::new(scratch.join("perjury"));
    command.args(words.split_whitespace()).arg("--quiet").current_dir(scratch).env_clear();
    command.envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    // A new token is printed, and must not reach a log.
    command.stdin(Stdio::null()).stdout(Stdio::null());
    command
}

/// Makes one of everything that a store holds.
fn fill_store(scratch: &Path) -> Result<()> {
    for (name, exit, options) in RUNS {
        make_run(scratch, name, exit, options)?;
    }
    fs::write(scratch.join("plan.toml"), CAMPAIGN)?;
    let exit = code(&mut perjury(scratch, "campaign run plan.toml"))?;
    ensure!(matches!(exit, 0 | 2), "the campaign ended with exit code {exit}");
    let exit = code(&mut perjury(scratch, AUDIT))?;
    ensure!(matches!(exit, 0 | 2), "the audit ended with exit code {exit}");
    let calibrate = "calibrate --bugs duplicate-on-retry --workloads queue --seeds 1 --clean 1";
    step(&mut perjury(scratch, calibrate))?;
    use_server(scratch)?;
    for words in
        ["campaign run plan.toml --name queued --detach", "token create ci --role read", "reindex"]
    {
        step(&mut perjury(scratch, words))?;
    }
    // It signs sessions. Of a token, the store has only a hash.
    Ok(fs::remove_file(scratch.join("store/.access/key"))?)
}

fn make_run(scratch: &Path, name: &str, exit: i32, options: &str) -> Result<()> {
    for seed in 1..=SEEDS {
        let mut run =
            perjury(scratch, &format!("run --name {name} --seed {seed} {SMALL} {options}"));
        if name == "segments" {
            run.env("PERJURY_SEGMENT_BYTES", "50000");
        }
        if code(&mut run)? == exit {
            return Ok(());
        }
        fs::remove_dir_all(scratch.join("store").join(name))?;
    }
    bail!("none of {SEEDS} seeds gave the run {name} the exit code {exit}")
}

/// Uploads a history, marks a finding as reported, and pins a run.
fn use_server(scratch: &Path) -> Result<()> {
    let mut serve = perjury(scratch, "serve --bind 127.0.0.1:0 --no-token");
    let mut server = Ended(serve.stdout(Stdio::piped()).spawn()?);
    let mut line = String::new();
    BufReader::new(server.0.stdout.take().context("the server has no output")?)
        .read_line(&mut line)?;
    let url = line.split_whitespace().find(|word| word.starts_with("http://"));
    let url = url.with_context(|| format!("the server printed no address: {line:?}"))?;
    let ask = |method: &str, path: &str, kind: &str, body: &str| -> Result<Value> {
        let mut curl = command("curl", &["--silent", "--show-error", "--fail", "--noproxy", "*"]);
        curl.args(["--request", method, "--data-binary", body, "--header"]);
        curl.arg(format!("content-type: application/{kind}")).arg(format!("{url}api/v1/{path}"));
        let output = curl.stderr(Stdio::inherit()).output().context("cannot start curl")?;
        ensure!(output.status.success(), "the server refused {method} {path}");
        Ok(serde_json::from_slice(&output.stdout).unwrap_or_default())
    };
    let upload = ask("POST", "histories", "octet-stream", &format!("@{UPLOAD}"))?;
    let id = upload["id"].as_str().context("the upload has no id")?;
    ask("PUT", &format!("runs/{id}/pin"), "json", "")?;
    let finding = &ask("GET", "findings", "json", "")?["findings"][0];
    let decision = json!({
        "cluster": finding["cluster"], "signature": finding["signature"],
        "status": "reported", "ticket": "https://tracker.example/1",
    });
    ask("PUT", "findings", "json", &decision.to_string()).map(drop)
}

/// Packs the folder `name` of `parent` into `scratch`, without the nodes' data, which no release reads again.
fn pack(parent: &Path, name: &str, scratch: &Path) -> Result<()> {
    let mut tar = command("tar", &["--sort=name", "--owner=0", "--group=0", "--numeric-owner"]);
    tar.args(["--exclude=nodes/*/data", "--exclude=.calibrations/*/runs", "--exclude=README.md"]);
    step(
        tar.arg("-czf").arg(scratch.join(format!("{name}.tar.gz"))).arg("-C").arg(parent).arg(name),
    )
}
