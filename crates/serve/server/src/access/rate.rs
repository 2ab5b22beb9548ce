//! Rate limits: requests are counted per token, or per address without one. So a client without a token cannot use up the
//! quota of others behind the same address.

use crate::error::ApiError;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

/// Clients beyond this many evict those that were idle longest.
const ASKERS_MAX: usize = 10_000;

/// A bucket of requests that fills again with time.
#[derive(Debug, Clone, Copy)]
struct Limit {
    /// How many may come at once.
    burst: f64,
    /// How many are refilled per second.
    per_second: f64,
}

impl Limit {
    /// How long an empty bucket takes to hold one request, in whole seconds.
    #[expect(clippy::cast_possible_truncation, reason = "it is a few seconds, rounded up")]
    fn wait_s(self) -> u32 {
        self.per_second.recip().ceil() as u32
    }
}

/// A page makes some ten requests at once, and a script that watches a campaign a few per second.
const REQUESTS: Limit = Limit { burst: 600.0, per_second: 100.0 };
/// Only wrong tokens are counted: tokens cannot be guessed, and a client with a valid one gets in whatever others try.
const WRONG_TOKENS: Limit = Limit { burst: 20.0, per_second: 0.5 };

#[derive(Debug)]
struct Bucket {
    left: f64,
    at: Instant,
}

impl Bucket {
    fn take(&mut self, limit: Limit, now: Instant) -> bool {
        let passed = now.saturating_duration_since(self.at).as_secs_f64();
        self.left = (self.left + passed * limit.per_second).min(limit.burst);
        self.at = now;
        if self.left < 1.0 {
            return false;
        }
        self.left -= 1.0;
        true
    }
}

/// Who is counted, and for what.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ClientKey {
    /// Requests with this token.
    Token(String),
    /// Requests without one from this address.
    Address(IpAddr),
    /// Wrong tokens from this address.
    WrongToken(IpAddr),
}

/// The buckets of all clients.
#[derive(Debug, Default)]
pub(crate) struct Rates {
    buckets: Mutex<BTreeMap<ClientKey, Bucket>>,
}

impl Rates {
    /// Lets a request pass, or says when to come back.
    pub(crate) fn admit(&self, client_key: ClientKey) -> Result<(), ApiError> {
        let limit =
            if matches!(client_key, ClientKey::WrongToken(_)) { WRONG_TOKENS } else { REQUESTS };
        let now = Instant::now();
        // What it guards is counts: after a panic elsewhere they are at worst one off.
        let mut buckets = self.buckets.lock();
        if buckets.len() >= ASKERS_MAX && !buckets.contains_key(&client_key) {
            let quietest = buckets.iter().min_by_key(|(_, b)| b.at).map(|(key, _)| key.clone());
            quietest.map(|key| buckets.remove(&key));
        }
        let bucket = buckets.entry(client_key).or_insert(Bucket { left: limit.burst, at: now });
        if bucket.take(limit, now) { Ok(()) } else { Err(ApiError::too_many(limit.wait_s())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;
    use std::time::Duration;

    #[test]
    fn a_burst_passes_and_what_follows_waits_for_time() {
        let start = Instant::now();
        let limit = Limit { burst: 3.0, per_second: 2.0 };
        let mut bucket = Bucket { left: 3.0, at: start };
        let taken: Vec<bool> = (0..5).map(|_| bucket.take(limit, start)).collect();
        assert_eq!(taken, [true, true, true, false, false]);
        assert!(bucket.take(limit, start + Duration::from_millis(500)));
        assert!(!bucket.take(limit, start + Duration::from_millis(500)));
    }

    #[test]
    fn one_address_does_not_use_up_anothers() {
        let rates = Rates::default();
        let of = |n: u8| IpAddr::V4(Ipv4Addr::new(10, 0, 0, n));
        let admitted =
            (0..1000).filter(|_| rates.admit(ClientKey::WrongToken(of(1))).is_ok()).count();
        assert!(admitted < 1000);
        assert!(rates.admit(ClientKey::WrongToken(of(2))).is_ok());
    }
}
