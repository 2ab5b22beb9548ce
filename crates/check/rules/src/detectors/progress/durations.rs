//! Shared code of the rules about waiting. Each has a budget, and a generous threshold where none is declared.

pub(crate) fn ns(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000)
}
