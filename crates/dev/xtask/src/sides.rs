//! `cargo xtask bench --sides`: two plain lists of ids, compared by Perjury and by `sort` with `comm`.

use crate::growth::time;
use anyhow::{Result, ensure};
use serde_json::Value;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

const RUNS: usize = 5;
/// Every id with a multiple of this as its position is lost.
const LOST_EVERY: u64 = 1000;
/// Multiplying by an odd number permutes the numbers of 64 bits.
const SCATTER: u64 = 0x9E37_79B9_7F4A_7C15;
const RIVAL: &str = "sort sent > a && sort received > b && comm -23 a b";

/// Prints the median CPU times for each kind of list.
pub(crate) fn run(count: u64, program: &Path) -> Result<()> {
    println!(
        "| ids | received | Perjury, CPU s | sort and comm, CPU s | ratio |\n|---|---|---|---|---|"
    );
    let counted: fn(u64) -> String = |n| format!("order-{n}\n");
    let random: fn(u64) -> String = |n| format!("{:016x}\n", n.wrapping_mul(SCATTER));
    for (kind, id) in [("counted", counted), ("random", random)] {
        for order in ["in order", "shuffled"] {
            let folder = tempfile::tempdir()?;
            let mut received = Vec::from_iter((1..=count).filter(|n| n % LOST_EVERY > 0));
            if order == "shuffled" {
                received
                    .sort_by_key(|n| n.wrapping_mul(SCATTER).swap_bytes().wrapping_mul(SCATTER));
            }
            fs::write(folder.path().join("sent"), String::from_iter((1..=count).map(id)))?;
            fs::write(
                folder.path().join("received"),
                String::from_iter(received.into_iter().map(id)),
            )?;
            let [own, rival] = medians(program, folder.path())?;
            println!("| {kind} | {order} | {own:.2} | {rival:.2} | {:.1} |", own / rival);
        }
    }
    Ok(())
}

/// Runs both in turn, and holds their results against each other.
fn medians(program: &Path, folder: &Path) -> Result<[f64; 2]> {
    let (mut own, mut rival) = (Command::new(program), Command::new("sh"));
    own.args(["check", "--quiet", "--output=json", "--sent=sent", "received"]);
    rival.args(["-c", RIVAL]).env("LC_ALL", "C.UTF-8");
    let (report, lost, mut times) =
        (folder.join("report"), folder.join("lost"), [Vec::new(), Vec::new()]);
    for _ in 0..RUNS {
        times[0].push(time(own.current_dir(folder).stdout(File::create(&report)?))?);
        times[1].push(time(rival.current_dir(folder).stdout(File::create(&lost)?))?);
    }
    let report: Value = serde_json::from_slice(&fs::read(report)?)?;
    ensure!(
        report["ledger"]["lost"] == fs::read_to_string(lost)?.lines().count(),
        "the two disagree on what is lost"
    );
    Ok(times.map(|mut all| {
        all.sort_by(f64::total_cmp);
        all[RUNS / 2]
    }))
}
