//! The values of operations that are neither sends nor polls, and the forms in which recorders write them.

use super::keys::topic;
use super::operation::Op;
use super::recording::Recording;
use perjury_history::{Kind, Payload, Scalar};
use serde::Deserialize;
use serde_json::{Map, Value};

/// A number, alone or as the `offset` of an object. Clients in JavaScript write numbers of 64 bits as text.
pub(super) fn figure(value: &Value) -> Option<i64> {
    let value = value.get("offset").unwrap_or(value);
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

/// What a `list-offsets` asks for.
pub(super) enum Asked {
    End,
    Beginning,
    /// Such as the offset for a time.
    Other,
}

/// What the query that completed in this row asked about a topic-partition, by the name or the number of its request (Kafka protocol
/// guide, ListOffsets).
pub(super) fn asked_end(history: &Recording<'_>, row: usize, key: &str) -> Asked {
    /// No offset that a recorder repeats in an invocation is as large as a time in milliseconds.
    const TIMES: i64 = 1_000_000_000_000;
    let own = history.pair(row).and_then(|invoked| history.json(invoked)?.get(key));
    let spec = own.filter(|own| !own.is_null()).or_else(|| extension(history, row, "spec"));
    let Some(spec) = spec.filter(|spec| !spec.is_object()) else { return Asked::End };
    let name = to_text(spec).trim_start_matches(':').to_lowercase();
    match (figure(spec), name.as_str()) {
        (Some(-2), _) | (_, "earliest" | "beginning" | "oldest") => Asked::Beginning,
        (Some(-1..TIMES), _) | (_, "latest" | "end" | "newest") => Asked::End,
        _ => Asked::Other,
    }
}

/// Whether this is the name of the topic-partition, or of its topic.
pub(super) fn covers(name: &str, key: &str) -> bool {
    name == key || name == topic(key)
}

/// The names in a list of topic-partitions; `None` if they are written in another form.
pub(super) fn names(list: &Value) -> Option<Vec<String>> {
    let name = |one: &Value| (one.is_string() || one.is_number()).then(|| to_text(one));
    list.as_array()?.iter().map(name).collect()
}

/// An offset, alone or with metadata. For none the protocol says -1, and librdkafka -1001.
pub(super) fn offset_in(value: &Value) -> Option<i64> {
    figure(value).filter(|offset| *offset >= 0)
}

/// Whether this is an offset, or says that there is none. An error, or a form that is not understood, says neither.
pub(super) fn is_offset_or_none(value: &Value) -> bool {
    let has_error =
        value.get("error").is_some_and(|error| error.is_string() || error.as_i64() > Some(0));
    let is_none = value.get("offset").unwrap_or(value).is_null() || figure(value).is_some();
    offset_in(value).is_some() || (is_none && !has_error)
}

/// A key or value as text.
pub(super) fn to_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn object<'h>(history: &'h Recording<'_>, row: usize) -> Option<&'h Map<String, Value>> {
    let pair = || history.pair(row).and_then(|row| history.json(row));
    history.json(row).or_else(pair).and_then(Value::as_object)
}

/// The keys that a row's value names, as an array or below `keys`.
pub fn keys(history: &Recording<'_>, row: usize) -> Vec<String> {
    match history.extra(row).map(|e| &e.payload) {
        Some(Payload::Keys(keys)) => keys.iter().map(Scalar::to_string).collect(),
        Some(Payload::Json(value)) => {
            let keys = value.get("keys").unwrap_or(value).as_array();
            keys.into_iter().flatten().map(to_text).collect()
        }
        _ => Vec::new(),
    }
}

/// The names that a row's value lists.
pub(crate) fn listed_names<'h>(
    history: &'h Recording<'_>,
    row: usize,
) -> impl Iterator<Item = &'h str> {
    history.json(row).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
}

/// Offsets by topic-partition.
#[derive(Debug, Clone, Copy)]
pub struct Offsets<'h>(pub(super) &'h Map<String, Value>);

impl<'h> Offsets<'h> {
    /// Whether it names this topic-partition, with an offset or without.
    pub fn names(self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    /// The offset of this topic-partition.
    pub fn of(self, key: &str) -> Option<i64> {
        offset_in(self.0.get(key)?)
    }

    /// The topic-partitions that it names, with an offset or without.
    pub fn keys(self) -> impl Iterator<Item = &'h str> {
        self.0.keys().map(String::as_str)
    }

    /// Those that have an offset, with it.
    pub fn iter(self) -> impl Iterator<Item = (&'h str, i64)> {
        self.0.iter().filter_map(|(key, offset)| Some((key.as_str(), offset_in(offset)?)))
    }
}

/// The high watermark of a topic-partition that the `list-offsets` of this row reports, or else its end.
pub(crate) fn told_end(history: &Recording<'_>, row: usize, key: &str) -> Option<i64> {
    let told = history.json(row)?.get(key)?;
    told["high_watermark"].as_i64().or_else(|| told["end"].as_i64()).or_else(|| told.as_i64())
}

/// The records that the `peek` of this row returned: topic-partition, offset and value.
pub fn peeked<'h>(
    history: &'h Recording<'_>,
    row: usize,
) -> impl Iterator<Item = (&'h str, i64, Scalar)> {
    let seen = history.json(row).and_then(Value::as_object);
    seen.into_iter().flatten().flat_map(|(key, records)| {
        records.as_array().into_iter().flatten().filter_map(move |record| {
            let value = Scalar::deserialize(record.get(1)?).ok()?;
            Some((key.as_str(), record.get(0)?.as_i64()?, value))
        })
    })
}

/// A query for the first record of one topic-partition at or after a time, with its result.
#[derive(Debug, Clone, Copy)]
pub struct TimeLookup<'h> {
    /// The topic-partition.
    pub key: &'h str,
    /// The time, in milliseconds.
    pub asked: i64,
    /// Whether it asked for the record with the largest timestamp instead (KIP-734). The time is then the one in the answer.
    pub is_for_largest: bool,
    /// The offset of the record; nothing if there is none.
    pub offset: Option<i64>,
    /// Its timestamp, if that was reported.
    pub ts: Option<i64>,
    /// The row of the invocation.
    pub invoked: usize,
    /// The row of the answer.
    pub row: usize,
}

/// All of them that were answered, in order.
pub fn time_lookups<'h>(history: &'h Recording<'_>) -> Vec<TimeLookup<'h>> {
    const MAX_TIMESTAMP: i64 = -3;
    let mut all = Vec::new();
    let questions = history.rows_of_ops(|op| op == Op::OffsetsForTimes);
    // Figures below 0 are how the protocol asks for the ends of a log, and says that there is no record.
    let figure = |value: &Value| value.as_i64().filter(|figure| *figure >= 0);
    for row in questions.filter(|row| history.kind(*row) == Kind::Ok) {
        let Some(invoked) = history.pair(row) else { continue };
        for (key, reply) in history.json(row).and_then(Value::as_object).into_iter().flatten() {
            let Some(asked) = history.json(invoked).map(|asked| &asked[key]) else { continue };
            let (offset, ts) = (figure(reply).or(figure(&reply["offset"])), figure(&reply["ts"]));
            let is_for_largest = *asked == MAX_TIMESTAMP;
            let asked = if is_for_largest { offset.and(ts) } else { figure(asked) };
            all.extend(asked.map(|asked| TimeLookup {
                key,
                asked,
                is_for_largest,
                offset,
                ts,
                invoked,
                row,
            }));
        }
    }
    all
}

/// A further field of the row, else of its invocation.
pub(super) fn extension<'h>(
    history: &'h Recording<'_>,
    row: usize,
    name: &str,
) -> Option<&'h Value> {
    let said = |row: usize| history.extra(row)?.ext.get(name);
    said(row).or_else(|| history.pair(row).and_then(said))
}
