//! How much memory the program takes, and where it takes it from.

use crate::support::{HEADER, binary, ended, stderr};
use serde_json::Value;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

#[test]
fn all_of_the_program_allocates_where_free_pages_go_back_to_the_system() {
    // This variable is read by an allocator that replaces `malloc` itself, also for librdkafka; a Rust-only allocator would read another
    // one.
    let told = ended(binary().arg("--version").env("MALLOC_CONF", "stats_print:true"));
    let told = stderr(&told);
    for setting in ["opt.narenas: 2", "opt.dirty_decay_ms: 1000", "opt.muzzy_decay_ms: 0"] {
        assert!(
            told.lines().any(|line| line.trim_start().starts_with(setting)),
            "{setting}: {told}"
        );
    }
}

#[test]
fn a_line_of_a_gigabyte_is_refused_within_bounded_memory() {
    // 1.5 GB of address space is less than the line plus some room for the program itself.
    let mut child = Command::new("sh")
        .args(["-c", "ulimit -v 1500000 && exec \"$0\" check -", env!("CARGO_BIN_EXE_perjury")])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let writing = std::thread::spawn(move || {
        let chunk = vec![b'a'; 1 << 20];
        let _ = stdin.write_all(format!("{HEADER}\"").as_bytes());
        // The reader gives up early; then the pipe is closed and writing ends.
        (0..1024).take_while(|_| stdin.write_all(&chunk).is_ok()).count()
    });
    let output = child.wait_with_output().unwrap();
    let written = writing.join().unwrap();
    assert_eq!(output.status.code(), Some(254), "{}", stderr(&output));
    assert!(stderr(&output).contains("line 2"), "{}", stderr(&output));
    assert!(written < 1024, "the reader took the whole line");
}

#[test]
fn what_does_not_fit_into_the_memory_is_judged_alike() {
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("history.parquet");
    let path = path.to_str().unwrap();
    let made = ["generate", "--shape", "sized", "--operations", "40000", "--format", "parquet"];
    let made = ended(binary().args(made).args(["--memory", "32MiB", "--out", path]));
    assert!(made.status.success(), "{}", stderr(&made));
    let report = |more: &[&str]| {
        let output = ended(binary().args(["check", "--output", "json", path]).args(more));
        let mut report: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|error| panic!("{error}: {}", stderr(&output)));
        report.as_object_mut().unwrap().remove("timings");
        report
    };
    assert_eq!(report(&["--memory", "8MiB"]), report(&[]));
}

/// The limit of the next tests. The code of a development build takes about half of it.
const LIMIT_MIB: u64 = 128;

/// The report on a history, and the largest resident set of its check in MiB.
fn measured(history: &Path, more: &[&str]) -> (Value, u64) {
    // The kernel reports the largest of all children of a process, so the check gets a parent of its own.
    let parent = "import resource, subprocess, sys; subprocess.run(sys.argv[1:]); \
                  print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, file=sys.stderr)";
    let check = ["-c", parent, env!("CARGO_BIN_EXE_perjury"), "check", "--output=json"];
    let output = ended(Command::new("python3").args(check).arg(history).args(more));
    let said = stderr(&output);
    let mut report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {said}"));
    report.as_object_mut().unwrap().remove("timings");
    let kib: u64 = said.lines().next_back().unwrap().parse().unwrap();
    (report, kib >> 10)
}

/// Checks a history in memory and within the limit, and returns how many MiB it takes without the limit.
fn assert_paged_alike(history: &Path, more: &[&str]) -> u64 {
    let (expected, needed) = measured(history, more);
    let limit = format!("--memory={LIMIT_MIB}MiB");
    let (report, taken) = measured(history, &[more, &[limit.as_str()][..]].concat());
    assert!(taken <= LIMIT_MIB, "the check took {taken} MiB");
    assert_eq!(report["verdict"], "invalid");
    assert!(report == expected, "paging changed the report");
    needed
}

fn generate_with_loss(path: &Path, more: &[&str]) {
    let made =
        ended(binary().args(["generate", "--defect=lose-acked", "--out"]).arg(path).args(more));
    assert!(made.status.success(), "{}", stderr(&made));
}

#[test]
fn a_history_of_ten_times_the_limit_is_checked_within_it() {
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("history.jsonl");
    generate_with_loss(&path, &["--operations=5000"]);
    // The seven million operations that need as much memory take minutes in a development build. Parsed JSON is fifty times its text.
    let plain = std::fs::read_to_string(&path).unwrap();
    let lines = plain.lines().enumerate().map(|(at, line)| {
        if at % 500 != 250 {
            return format!("{line}\n");
        }
        let spans = vec![format!(r#"{{"id":{}}}"#, at / 500); 160_000].join(",");
        format!("{},\"spans\":[{spans}]}}\n", line.strip_suffix('}').unwrap())
    });
    std::fs::write(&path, String::from_iter(lines)).unwrap();
    let needed = assert_paged_alike(&path, &[]);
    assert!(needed >= 10 * LIMIT_MIB, "the history needs only {needed} MiB");
}

#[test]
#[ignore = "700,000 operations: cargo xtask slow"]
fn a_topic_partition_that_exceeds_the_memory_is_paged() {
    let place = tempfile::tempdir().unwrap();
    let run = place.path().join("run");
    generate_with_loss(&run, &["--keys=1", "--operations=700000", "--segments=50000"]);
    // With the default, the specification would confirm the loss on the whole topic-partition.
    let needed = assert_paged_alike(&run, &["--search-memory=16"]);
    assert!(needed > LIMIT_MIB, "the history needs only {needed} MiB");
}

#[test]
fn a_disk_without_room_for_the_rest_is_named_and_is_no_verdict() {
    let script = "ulimit -f 1000 && exec \"$0\" generate --operations 40000 --memory 32MiB";
    let output = ended(Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_perjury")]));
    assert_eq!(output.status.code(), Some(255), "{}", stderr(&output));
    assert!(stderr(&output).contains("no room on disk"), "{}", stderr(&output));
}
