//! The wall clock of this process, which a file can move.
//!
//! It is the file that libfaketime reads, named by `FAKETIME_TIMESTAMP_FILE`, with one offset such as `+60.000` in seconds.
//! Nodes read it themselves, because that library and the allocator that these nodes are linked with deadlock at startup.
//! Nothing but the wall clock is moved: leases and time-outs use the monotonic one.

use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::events;

/// The environment variable that names the file.
const FILE: &str = "FAKETIME_TIMESTAMP_FILE";

/// How often the file is read and the clock looked at.
const PERIOD: Duration = Duration::from_millis(100);

/// A clock that gains or loses more within a period has jumped.
const JUMP_MS: u64 = 50;

/// Two clocks that are read within this time are read at one moment.
const MOMENT: Duration = Duration::from_millis(5);

/// By how many milliseconds the clock is ahead of the system's.
static AHEAD_MS: AtomicI64 = AtomicI64::new(0);

/// Milliseconds since the epoch, as Kafka's timestamps have it.
pub(crate) fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let system = i64::try_from(since.as_millis()).unwrap_or(i64::MAX);
    system.saturating_add(AHEAD_MS.load(Ordering::Relaxed))
}

/// Follows the file, if one is set, and logs when the clock has jumped, whatever moved it.
pub(crate) async fn watch() {
    let file = std::env::var_os(FILE).map(PathBuf::from);
    let origin = Instant::now();
    let mut before = lead_ms(origin);
    loop {
        let text = file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
        if let Some(ahead) = text.as_deref().and_then(offset) {
            AHEAD_MS.store(ahead, Ordering::Relaxed);
        }
        let now = lead_ms(origin);
        let by_ms = now.saturating_sub(before);
        if by_ms.unsigned_abs() > JUMP_MS {
            tracing::warn!(by_ms, "{}", events::CLOCK_JUMPED);
        }
        before = now;
        tokio::time::sleep(PERIOD).await;
    }
}

/// By how many milliseconds the wall clock is ahead of the monotonic one since `origin`. Both are read at one moment: this
/// thread may be stopped between two looks.
fn lead_ms(origin: Instant) -> i64 {
    loop {
        let (before, wall) = (origin.elapsed(), now_ms());
        if origin.elapsed() - before < MOMENT {
            return wall.saturating_sub(i64::try_from(before.as_millis()).unwrap_or(i64::MAX));
        }
    }
}

/// The milliseconds of an offset in seconds; `None` if the text is none.
fn offset(text: &str) -> Option<i64> {
    let seconds: f64 = text.trim().parse().ok()?;
    #[expect(
        clippy::cast_possible_truncation,
        reason = "a cast of a float stops at the ends of the range"
    )]
    let ms = (seconds * 1000.0).round() as i64;
    Some(ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_are_read_as_libfaketime_reads_them() {
        let cases =
            [("+60.000\n", Some(60_000)), ("-0.250", Some(-250)), ("+0.000", Some(0)), ("", None)];
        for (text, ms) in cases {
            assert_eq!(offset(text), ms, "{text:?}");
        }
    }
}
