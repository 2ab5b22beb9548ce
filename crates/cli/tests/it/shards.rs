//! `perjury check` from disk, a few topic-partitions at a time.

use crate::support::{binary, ended, stderr};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

fn generate(path: &Path, more: &[&str]) {
    let made =
        ended(binary().args(["generate", "--defect=lose-acked", "--out"]).arg(path).args(more));
    assert!(made.status.success(), "{}", stderr(&made));
}

/// The report, and what was said on the way.
fn check(path: &Path, more: &[&str]) -> (Value, String) {
    let output = ended(binary().args(["-v", "check", "--output=json"]).arg(path).args(more));
    let mut report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)));
    report["timings"] = output.status.code().into();
    (report, stderr(&output))
}

#[test]
fn a_file_of_several_pieces_and_a_run_in_segments_have_the_report_of_the_whole() {
    let place = tempfile::tempdir().unwrap();
    let long = "--operations=70000";
    for (name, form) in [
        ("a.parquet", [long, "--format=parquet"]),
        ("b.jsonl", [long, "--format=jsonl"]),
        ("run", ["--operations=3000", "--segments=700"]),
    ] {
        let path = place.path().join(name);
        generate(&path, &form);
        if name == "b.jsonl" {
            let torn = std::fs::File::options().write(true).open(&path).unwrap();
            torn.set_len(torn.metadata().unwrap().len() - 9).unwrap();
        }
        let (report, said) = check(&path, &["--shards=5", "--memory=1GiB"]);
        assert!(said.contains("checking a round"), "{said}");
        assert_eq!(report["verdict"], "invalid");
        assert!(report == check(&path, &[]).0, "{name}");
    }
}

#[test]
#[ignore = "700,000 operations: cargo xtask slow"]
fn a_topic_partition_that_exceeds_the_memory_is_paged() {
    let place = tempfile::tempdir().unwrap();
    let run = place.path().join("run");
    generate(&run, &["--keys=1", "--operations=700000", "--segments=50000"]);
    // With the default, the specification would confirm the loss on the whole topic-partition.
    let unconfirmed = "--search-memory=16";
    let (report, said) = check(&run, &["--memory=128MiB", unconfirmed]);
    assert!(said.contains("too large by itself"), "{said}");
    assert_eq!(report["verdict"], "invalid");
    assert!(report == check(&run, &[unconfirmed]).0);
}

#[test]
fn what_cannot_be_divided_is_checked_whole_and_says_so() {
    let place = tempfile::tempdir().unwrap();
    let (run, edn) = (place.path().join("run"), place.path().join("history.edn"));
    generate(&run, &["--segments=500"]);
    generate(&edn, &["--format=jepsen-edn"]);
    let segment = run.join("segments/000001.parquet");
    for (path, why) in [(&segment, "not all the parts"), (&edn, "JSONL or Parquet")] {
        let (report, said) = check(path, &["--shards=2", "--memory=1GiB"]);
        assert!(said.contains(why), "{said}");
        assert_eq!(report, check(path, &[]).0);
    }
    let (report, said) = check(&run, &["--shards=2", "--memory=8MiB"]);
    assert!(said.contains("begins again"), "{said}");
    assert_eq!(report, check(&run, &[]).0);
    std::fs::remove_file(segment).unwrap();
    let output = ended(binary().args(["check", "--shards=2"]).arg(run));
    assert_eq!(output.status.code(), Some(254));
    assert!(stderr(&output).contains("000001.parquet"), "{}", stderr(&output));
}

#[test]
fn a_full_disk_is_named_and_leaves_no_files() {
    let (place, scratch) =
        (tempfile::tempdir().unwrap(), tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap());
    let path = place.path().join("history.jsonl");
    generate(&path, &[]);
    let script = [
        "-c",
        "ulimit -f 10 && exec \"$0\" check --shards=2 \"$1\"",
        env!("CARGO_BIN_EXE_perjury"),
    ];
    let output = ended(Command::new("sh").args(script).arg(path).env("TMPDIR", scratch.path()));
    assert_eq!(output.status.code(), Some(255), "{}", stderr(&output));
    assert!(stderr(&output).contains("no room on disk"), "{}", stderr(&output));
    assert_eq!(std::fs::read_dir(scratch.path()).unwrap().count(), 0);
}

#[test]
fn known_findings_from_a_pipe_outlast_a_check_that_begins_again() {
    let place = tempfile::tempdir().unwrap();
    let run = place.path().join("run");
    generate(&run, &["--segments=500"]);
    let script =
        "echo 'kafka duplicate' | \"$0\" check --shards=2 --memory=8MiB --known=/dev/stdin \"$1\"";
    let said = stderr(&ended(
        Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_perjury")]).arg(run),
    ));
    // Findings are called new only beside a list.
    assert!(said.contains("begins again") && said.contains("new     "), "{said}");
}
