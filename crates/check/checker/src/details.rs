//! Reads back the details that rules put into an example's `more`.

use crate::report::Example;
use perjury_history::Scalar;
use serde::Deserialize;
use serde_json::Value;

/// The time that a lookup asked for.
pub(crate) fn asked(example: &Example) -> Option<i64> {
    example.more.get("asked")?.as_i64()
}

/// The timestamp that a broker called the largest.
pub(crate) fn largest(example: &Example) -> Option<i64> {
    example.more.get("largest")?.as_i64()
}

/// The offset that a lookup by time returned, if any.
pub(crate) fn told(example: &Example) -> Option<i64> {
    example.more.get("told")?.as_i64()
}

/// For how many milliseconds it lasted.
pub(crate) fn ms(example: &Example) -> Option<i64> {
    example.more.get("ms")?.as_i64()
}

/// The group that starved, or that cannot fetch its offsets.
pub(crate) fn group(example: &Example) -> Option<&str> {
    example.more.get("group")?.as_str()
}

/// The record key whose last value is gone, and the offset of the older value that was returned.
pub(crate) fn older_value(example: &Example) -> Option<(&str, i64)> {
    Some((example.more.get("record_key")?.as_str()?, example.more.get("older_offset")?.as_i64()?))
}

/// Whether the last value that is gone was a tombstone.
pub(crate) fn is_tombstone(example: &Example) -> bool {
    example.more.contains_key("tombstone")
}

/// What of a record differs from what was sent.
pub(crate) fn corrupt(example: &Example) -> Option<&str> {
    example.more.get("corrupt")?.as_str()
}

/// The topic-partition that a record was sent to, if it was read intact from another one.
pub(crate) fn meant_for(example: &Example) -> Option<&str> {
    corrupt(example)?.strip_prefix("partition: sent to ")
}

/// Which figure of a log went back.
pub(crate) fn figure(example: &Example) -> Option<&str> {
    example.more.get("figure")?.as_str()
}

/// The offsets of a duplicate.
pub(crate) fn offsets(example: &Example) -> impl Iterator<Item = i64> {
    example
        .more
        .get("offsets")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_i64)
}

/// The values that it is about.
pub(crate) fn values(example: &Example) -> Option<Vec<Scalar>> {
    Vec::deserialize(example.more.get("values")?).ok()
}

/// How many records a poll passed over before the example's.
pub(crate) fn skipped(example: &Example) -> Option<u32> {
    u32::try_from(example.more.get("delta")?.as_i64()?.checked_sub(1)?).ok()
}
