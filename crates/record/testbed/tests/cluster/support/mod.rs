//! A cluster to break and a client to observe it with.

pub(crate) mod client;
pub(crate) mod nodes;
pub(crate) mod txn;

use std::future::Future;
use std::io::Write;
use std::time::Duration;

/// Attempts at catching a bug that shows only within a short window. Calibration measures whole runs, not these
/// staged moments; a bug that half of the attempts catch is missed by all of them once in a thousand times.
pub(crate) const ATTEMPTS: u32 = 10;

/// Reports which attempt, counted from 0, caught a bug. The harness would capture what `eprintln!` prints.
pub(crate) fn caught(bug: &str, attempt: u32) {
    let line = format!("tries: {bug}: {} of {ATTEMPTS}\n", attempt + 1);
    std::io::stderr().write_all(line.as_bytes()).unwrap();
}

/// Tries of [`eventually`]; with its pause about 40 s.
const TRIES: usize = 800;

/// Retries until `look` returns something.
pub(crate) async fn eventually<T, F: Future<Output = Option<T>>>(
    what: &str,
    mut look: impl FnMut() -> F,
) -> T {
    for _ in 0..TRIES {
        if let Some(found) = look().await {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("never happened: {what}");
}
