//! `cargo xtask bench --shards`: what the tasks of a check on Spark cost, against one check of the whole history. It needs GNU time.

use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::Path;
use std::process::Command;

/// CPU seconds, and the largest resident set in MiB.
type Cost = (f64, f64);

fn cost(program: &Path, folder: &Path, args: &[&str]) -> Result<Cost> {
    let mut timed = Command::new("time");
    timed.args(["--format=%U %S %M", "--output=cost"]).arg(program).arg("--quiet").args(args);
    let done = timed.current_dir(folder).output().context("cannot start GNU time")?;
    ensure!(done.status.success(), "{args:?}: {}", String::from_utf8_lossy(&done.stderr));
    let figures = fs::read_to_string(folder.join("cost"))?;
    let figures: Vec<f64> = figures.split_whitespace().map(str::parse).collect::<Result<_, _>>()?;
    let [user, system, kib] = figures[..].try_into()?;
    Ok((user + system, kib / 1024.0))
}

/// Prints the cost of each stage for a valid history of this many operations, in 8 and in 32 shards.
pub(crate) fn run(operations: u64, program: &Path) -> Result<()> {
    let place = tempfile::tempdir()?;
    let (size, history) =
        (format!("--operations={operations}"), place.path().join("history.parquet"));
    let history = &*history.to_string_lossy();
    cost(
        program,
        place.path(),
        &["generate", "--shape=sized", &size, "--format=parquet", "--out", history],
    )?;
    let whole = cost(program, place.path(), &["check", "--threads=1", history])?;
    println!(
        "{:>6}  {:<8}{:>8}{:>10}{:>10}{:>10}",
        "shards", "stage", "CPU s", "of whole", "peak MiB", "of whole"
    );
    let print = |shards: u32, stage: &str, (cpu, mib): Cost| {
        println!(
            "{shards:>6}  {stage:<8}{cpu:>8.2}{:>10.2}{mib:>10.0}{:>10.3}",
            cpu / whole.0,
            mib / whole.1
        );
    };
    print(1, "whole", whole);
    for shards in [8, 32] {
        let (folder, count) = (tempfile::tempdir()?, format!("--shards={shards}"));
        let task = |stage: &str| {
            cost(
                program,
                folder.path(),
                &["check", "--threads=1", &count, "--stage", stage, history],
            )
        };
        for stage in ["outline", "plan", "project"] {
            print(shards, stage, task(stage)?);
        }
        let (tasks, mut all) = (folder.path().join("tasks"), (0.0, 0.0));
        for one in fs::read_to_string(&tasks)?.lines() {
            fs::write(&tasks, one)?;
            let (cpu, mib) = task("examine")?;
            all = (all.0 + cpu, mib.max(all.1));
        }
        print(shards, "examine", all);
        fs::remove_file(&tasks)?;
        print(shards, "join", task("join")?);
        ensure!(!tasks.exists(), "the history takes a further round");
    }
    Ok(())
}
