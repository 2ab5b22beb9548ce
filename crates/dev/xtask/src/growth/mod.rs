//! `cargo xtask bench --growth`: whether ten times the input costs about ten times the CPU time, whatever the history is like.

mod groups;
mod logs;
mod script;

use crate::process::Ended;
use anyhow::{Context, Result, bail, ensure};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use script::Script;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Sorting and larger tables take a little more than ten times as long; a scan within a loop takes up to a hundred times.
const RATIO_MAX: f64 = 15.0;
/// A command that takes longer is stopped.
const PATIENCE: Duration = Duration::from_secs(120);

/// A name, what writes a history of some size, and the smaller of the two sizes.
type Shape = (&'static str, fn(&mut Script, u64), u64);

const CHECKED: &[Shape] = &[
    ("lost-ranges", logs::lost_ranges, 10_000),
    ("lost-without-offsets", logs::lost_without_offsets, 10_000),
    ("lost-tail", logs::lost_tail, 10_000),
    ("mixed-acks", logs::mixed_acks, 5_000),
    ("duplicates-between-markers", logs::duplicates_between_markers, 10_000),
    ("compaction", logs::compaction, 5_000),
    ("deletions", logs::deletions, 2_000),
    ("stale-ends", logs::stale_ends, 3_000),
    ("lookups-by-time", logs::lookups_by_time, 3_000),
    ("failovers", logs::failovers, 1_500),
    ("one-cause-and-others", logs::one_cause_and_others, 10_000),
    ("many-findings", logs::many_findings, 100),
    ("unhealed-faults", logs::unhealed_faults, 3_000),
    ("many-partitions", logs::many_partitions, 2_000),
    ("long-search", logs::long_search, 4_000),
    ("failing-members", groups::failing_members, 500),
    ("redeliveries", groups::redeliveries, 2_000),
    ("commits-timed-out", groups::commits_timed_out, 2_000),
    ("commits-without-offsets", groups::commits_without_offsets, 2_000),
    ("auto-commit", groups::auto_commit, 2_000),
    ("stale-offset-fetches", groups::stale_offset_fetches, 2_000),
    ("short-retention", groups::short_retention, 2_000),
    ("zombie-commits", groups::zombie_commits, 2_000),
    ("aborts-and-rewinds", groups::aborts_and_rewinds, 2_000),
    ("seeks", groups::seeks, 2_000),
    ("many-groups", groups::many_groups, 1_000),
    ("wide-group", groups::wide_group, 1_000),
    ("transactions", groups::transactions, 2_000),
];

/// The other commands that read a whole history.
const OTHERS: &[(&[&str], Shape)] = &[
    (&["check", "--explain"], ("explain", groups::auto_commit, 2_000)),
    (&["shrink"], ("shrink-lost-ranges", logs::lost_ranges, 5_000)),
    (&["shrink"], ("shrink-redeliveries", groups::redeliveries, 500)),
    (&["evidence", "-o", "out.zip"], ("evidence", logs::lost_ranges, 5_000)),
];

/// Prints the ratio of each of these shapes, or of all.
pub(crate) fn run(wanted: &[String], program: Option<&Path>) -> Result<()> {
    let checked = CHECKED.iter().map(|shape| (&["check"][..], *shape));
    let mut all: Vec<_> = checked.chain(OTHERS.iter().copied()).collect();
    let names: Vec<&str> = all.iter().map(|(_, shape)| shape.0).collect();
    if let Some(unknown) = wanted.iter().find(|name| !names.contains(&name.as_str())) {
        bail!("there is no shape {unknown}; there are {}", names.join(", "));
    }
    all.retain(|(_, shape)| wanted.is_empty() || wanted.iter().any(|name| name == shape.0));
    let program = crate::bench::program(program)?;
    println!("{:<28}{:>8}{:>10}{:>10}{:>7}", "shape", "size", "once", "ten times", "ratio");
    let mut steep = Vec::new();
    for (args, (name, write, size)) in all {
        let cost = |size| {
            cost(&program, args, write, size).with_context(|| format!("{name} of size {size}"))
        };
        let (once, ten_times) = (cost(size)?, cost(10 * size)?);
        let ratio = ten_times / once;
        println!("{name:<28}{size:>8}{once:>8.3} s{ten_times:>8.3} s{ratio:>7.1}");
        steep.extend((ratio > RATIO_MAX).then_some(name));
    }
    ensure!(steep.is_empty(), "above {RATIO_MAX} times the time: {}", steep.join(", "));
    Ok(())
}

/// The CPU seconds of a command. Other work on the machine only adds to them, so a short one counts with the least of three runs.
fn cost(program: &Path, args: &[&str], write: fn(&mut Script, u64), size: u64) -> Result<f64> {
    let (folder, mut script) = (tempfile::tempdir()?, Script::default());
    write(&mut script, size);
    std::fs::write(folder.path().join("in.jsonl"), script.text())?;
    let mut perjury = Command::new(program);
    perjury.args(args).arg("in.jsonl").current_dir(folder.path());
    perjury.stdout(Stdio::null()).stderr(Stdio::null());
    let first = time(&mut perjury)?;
    if first > 1.0 {
        return Ok(first);
    }
    Ok(first.min(time(&mut perjury)?).min(time(&mut perjury)?))
}

/// The CPU seconds of a command and its children.
pub(crate) fn time(command: &mut Command) -> Result<f64> {
    let used = || -> Result<i64> {
        let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
        Ok((usage.user_time() + usage.system_time()).num_microseconds())
    };
    let (before, began, mut child) = (used()?, Instant::now(), Ended(command.spawn()?));
    loop {
        if let Some(status) = child.0.try_wait()? {
            ensure!(matches!(status.code(), Some(0..=2)), "it gave no verdict: {status}");
            return Ok((used()? - before) as f64 / 1e6);
        }
        ensure!(began.elapsed() < PATIENCE, "it takes more than {} s", PATIENCE.as_secs());
        std::thread::sleep(Duration::from_millis(10));
    }
}
