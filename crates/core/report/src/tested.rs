//! The last part of a headline, which names the tested cluster.

/// What precedes the cluster's name.
pub const TESTED: &str = " · tested: ";

/// A headline without that part, and the part itself, which may be empty.
#[must_use]
pub fn split(headline: &str) -> (&str, &str) {
    headline.split_at(headline.rfind(TESTED).unwrap_or(headline.len()))
}
