//! The times in which the machine kept Perjury's proxies and its feeder waiting. The application may have worked on meanwhile.

use parking_lot::Mutex;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

const STEP: Duration = Duration::from_millis(5);

/// Measures how late a timer fires, until it is dropped.
pub(crate) struct Stalls {
    seen: Arc<Mutex<Seen>>,
    _timer: AbortOnDropHandle<()>,
}

struct Seen {
    ended: Vec<Range<Instant>>,
    due: Instant,
}

impl Stalls {
    pub(crate) fn watch() -> Stalls {
        let seen = Arc::new(Mutex::new(Seen { ended: Vec::new(), due: Instant::now() }));
        let own = Arc::clone(&seen);
        let timer = tokio::spawn(async move {
            loop {
                let due = own.lock().due;
                tokio::time::sleep_until(due).await;
                let (mut own, now) = (own.lock(), Instant::now());
                own.ended.extend((now > due + STEP).then_some(due..now));
                own.due = now + STEP;
            }
        });
        Stalls { seen, _timer: AbortOnDropHandle::new(timer) }
    }

    /// The longest that anything which was handled within this time can have waited.
    pub(crate) fn during(&self, time: Range<Instant>) -> Duration {
        let seen = self.seen.lock();
        let all = seen.ended.iter().cloned().chain(std::iter::once(seen.due..Instant::now()));
        all.filter(|stall| stall.end + STEP >= time.start)
            .map(|stall| stall.end.min(time.end).saturating_duration_since(stall.start))
            .max()
            .unwrap_or_default()
    }

    /// How long something that was handled at this moment can have waited.
    pub(crate) fn before(&self, moment: Instant) -> Duration {
        self.during(moment..moment)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stall_counts_only_for_what_had_to_wait_for_it() {
        let (stalls, second) = (Stalls::watch(), Duration::from_secs(1));
        tokio::time::sleep(second).await;
        let early = Instant::now();
        tokio::time::advance(second).await;
        let late = Instant::now();
        assert!(stalls.before(late) >= second - STEP);
        tokio::time::sleep(second).await;
        assert!(stalls.before(late) >= second - STEP);
        assert!(stalls.during(early..Instant::now()) >= second - STEP);
        assert!(stalls.before(early) <= STEP && stalls.before(Instant::now()) <= STEP);
    }
}
