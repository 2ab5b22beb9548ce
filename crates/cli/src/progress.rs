//! Progress messages on stderr for long-running work.

use crate::output;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

const FIRST_AFTER: Duration = Duration::from_secs(2);
const THEN_EVERY: Duration = Duration::from_secs(10);

/// Does the work, and meanwhile prints how long it has been `doing` it.
pub(crate) fn during<T>(doing: &str, quiet: bool, work: impl FnOnce() -> T) -> T {
    let began = Instant::now();
    std::thread::scope(|scope| {
        let (_working, ended): (Sender<()>, _) = channel();
        scope.spawn(move || {
            let mut wait = FIRST_AFTER;
            while !quiet && ended.recv_timeout(wait) == Err(RecvTimeoutError::Timeout) {
                output::to_stderr(&format!("{doing}: {} s", began.elapsed().as_secs()));
                wait = THEN_EVERY;
            }
        });
        work()
    })
}
