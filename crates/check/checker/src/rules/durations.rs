//! Shared code of the rules about waiting. Each has a budget, and a generous threshold where none is declared.

use crate::facts::availability::ms;
use crate::report::Example;
use serde_json::json;

pub(super) fn ns(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000)
}

/// The example of something that took this many nanoseconds.
pub(super) fn lasting(mut example: Example, ns: i64) -> Example {
    example.more.insert("ms".into(), json!(ms(ns).unwrap_or(0)));
    example
}
