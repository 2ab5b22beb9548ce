//! Rate limits: requests are counted per token, or per address without one. So a client without a token cannot use up the
//! quota of others behind the same address.

use crate::error::ApiError;
use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};
use std::net::IpAddr;
use std::num::NonZeroU32;

/// With more clients than this, those whose quota is full again are forgotten.
const ASKERS_MAX: usize = 10_000;

const fn quota(burst: u32, per_minute: u32) -> Quota {
    Quota::per_minute(NonZeroU32::new(per_minute).expect("a rate"))
        .allow_burst(NonZeroU32::new(burst).expect("a burst"))
}

/// A page makes some ten requests at once, and a script that watches a campaign a few per second.
const REQUESTS: Quota = quota(600, 6000);
/// Only wrong tokens are counted: tokens cannot be guessed, and a client with a valid one gets in whatever others try.
const WRONG_TOKENS: Quota = quota(20, 30);

/// Who is counted, and for what.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum ClientKey {
    /// Requests with this token.
    Token(String),
    /// Requests without one from this address.
    Address(IpAddr),
    /// Wrong tokens from this address.
    WrongToken(IpAddr),
}

/// What is left of the quotas of all clients.
#[derive(Debug)]
pub(crate) struct Rates {
    requests: DefaultKeyedRateLimiter<ClientKey>,
    wrong_tokens: DefaultKeyedRateLimiter<ClientKey>,
}

impl Default for Rates {
    fn default() -> Rates {
        Rates {
            requests: RateLimiter::keyed(REQUESTS),
            wrong_tokens: RateLimiter::keyed(WRONG_TOKENS),
        }
    }
}

impl Rates {
    /// Lets a request pass, or says when to come back.
    pub(crate) fn admit(&self, client_key: ClientKey) -> Result<(), ApiError> {
        let limiter = match client_key {
            ClientKey::WrongToken(_) => &self.wrong_tokens,
            ClientKey::Token(_) | ClientKey::Address(_) => &self.requests,
        };
        if limiter.len() >= ASKERS_MAX {
            limiter.retain_recent();
        }
        limiter.check_key(&client_key).map_err(|refusal| {
            let wait_s = refusal.quota().replenish_interval().as_millis().div_ceil(1000);
            ApiError::too_many(u32::try_from(wait_s).unwrap_or(u32::MAX))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;
    use std::time::Duration;

    #[test]
    fn a_burst_passes_and_what_follows_waits_for_time() {
        let clock = governor::clock::FakeRelativeClock::default();
        let limiter = RateLimiter::direct_with_clock(WRONG_TOKENS, clock.clone());
        let admitted = || (0..30).filter(|_| limiter.check().is_ok()).count();
        assert_eq!(admitted(), 20);
        clock.advance(Duration::from_secs(2));
        assert_eq!(admitted(), 1);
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
