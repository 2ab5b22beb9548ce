//! How long a sequence waits for the broker. That grows while the broker is slow, so that a busy machine neither accuses it nor misleads
//! the shrinking.

use parking_lot::Mutex;
use perjury_sequences::Purpose;
use std::time::Duration;
use tokio::time::Instant;

/// A longer lag does not lengthen the waits further.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(2);
/// For how long a lag counts.
const MEMORY: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Patience {
    /// For a broker to catch up: to write markers, or to learn of a topic.
    pub(crate) catching_up: Duration,
    /// For a response. It does not grow, since a broker that hangs is restarted only when all requests have ended.
    pub(crate) response: Duration,
}

/// The longest time that the broker has lately needed to create a topic, or to come to a right answer.
#[derive(Debug, Default)]
pub(crate) struct Lag(Mutex<Option<Observed>>);

#[derive(Debug, Clone, Copy)]
struct Observed {
    lag: Duration,
    at: Instant,
}

impl Lag {
    fn current(&self) -> Duration {
        self.0.lock().filter(|one| one.at.elapsed() < MEMORY).map_or(Duration::ZERO, |one| one.lag)
    }

    pub(crate) fn observe(&self, lag: Duration) {
        let lag = lag.min(LAG_MAX);
        if lag >= self.current() {
            *self.0.lock() = Some(Observed { lag, at: Instant::now() });
        }
    }

    pub(crate) fn patience(&self, purpose: &Purpose) -> Patience {
        let (catching_up, response) = match purpose {
            Purpose::Explore => (1_000, 5_000),
            // A wrong guess here only leads to a sequence that is not confirmed.
            Purpose::Shrink => (300, 4_000),
            Purpose::Confirm(_) => (4_000, 20_000),
        };
        Patience {
            catching_up: Duration::from_millis(catching_up) + 2 * self.current(),
            response: Duration::from_millis(response),
        }
    }
}
