//! The end of the process, at which clients may still be closing.
#![cfg(target_os = "linux")]

use crate::support::{binary, ended, stderr, turn};
use std::process::Command;

/// Does what a thread of librdkafka does when it reconnects, but at a fixed moment: after the exit handlers.
const LATE_CLIENT: &str = r#"
#include <stdio.h>
int RAND_priv_bytes(unsigned char *, int) __attribute__((weak));
__attribute__((destructor)) static void reconnect(void) {
    unsigned char bytes[4];
    if (RAND_priv_bytes) fprintf(stderr, "random bytes: %d\n", RAND_priv_bytes(bytes, 4));
}
"#;

#[test]
fn a_client_that_reconnects_while_a_run_exits_does_not_crash_it() {
    let (_turn, folder) = (turn(), tempfile::tempdir().unwrap());
    std::fs::write(folder.path().join("late.c"), LATE_CLIENT).unwrap();
    let mut compile = Command::new("cc");
    compile.args(["-shared", "-fPIC", "-o", "late.so", "late.c"]).current_dir(folder.path());
    assert!(compile.status().unwrap().success());

    let mut run = binary();
    run.args(["--quiet", "run", "--cluster", "testbed", "--time-limit", "1s", "--store", "store"]);
    let output =
        ended(run.env("LD_PRELOAD", folder.path().join("late.so")).current_dir(folder.path()));
    assert!(matches!(output.status.code(), Some(0 | 2)), "{}: {}", output.status, stderr(&output));
    assert!(stderr(&output).ends_with("random bytes: 1\n"), "{}", stderr(&output));
}
