//! How much memory the program takes, and where it takes it from.

use crate::support::{HEADER, binary, ended, stderr};
use std::io::Write;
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
        let mut report: serde_json::Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|error| panic!("{error}: {}", stderr(&output)));
        report.as_object_mut().unwrap().remove("timings");
        report
    };
    assert_eq!(report(&["--memory", "8MiB"]), report(&[]));
}

#[test]
fn a_disk_without_room_for_the_rest_is_named_and_is_no_verdict() {
    let script = "ulimit -f 1000 && exec \"$0\" generate --operations 40000 --memory 32MiB";
    let output = ended(Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_perjury")]));
    assert_eq!(output.status.code(), Some(255), "{}", stderr(&output));
    assert!(stderr(&output).contains("no room on disk"), "{}", stderr(&output));
}
