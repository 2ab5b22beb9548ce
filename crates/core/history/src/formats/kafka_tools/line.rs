//! One line of a tool's output, and the client that printed it.
//!
//! | tool | lines |
//! |---|---|
//! | VerifiableProducer, VerifiableConsumer, VerifiableShareConsumer | JSON objects with a `name` |
//! | `kcat -J`, `rpk topic consume` | JSON objects with `topic`, `partition`, `offset` and `payload` or `value` |
//! | `kafka-console-consumer` with `print.offset` | `CreateTime:… Partition:0 Offset:7 key value`, separated by tabs |
//! | clients in Python and Java, printed | `ConsumerRecord(topic='orders', partition=0, offset=7, …, value=b'x', …)` |
//! | `kafka-dump-log --print-data-log` | `Dumping …/orders-0/….log`, then `offset: 7 … payload: …` for each record |
//!
//! Client warnings and human-readable text may appear between and after them. Log collectors put times and names before each
//! line; see [`prefix`].

use super::cells::NO_OFFSET;
use super::client::OBJECT;
use super::seen::{Fidelity, NULL, Printer, Seen};
use super::{dump, json, prefix, text};
use crate::event::{OpError, Scalar};
use crate::lines::plain;
use crate::read_error::Fault;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;

/// What a line says.
#[derive(Debug, PartialEq)]
pub(super) enum Entry {
    /// A client started.
    Began,
    /// A client stopped.
    Ended,
    /// A record was acknowledged, with a negative offset if the acknowledgement had none.
    Acknowledged(Seen),
    /// The producer gave up on a record, which may have been written. Its key is its topic.
    GivenUp(Seen, OpError),
    /// A consumer received a record.
    Read(Seen),
    /// A consumer received this many records, which the line does not list.
    Counted(Printer, Vec<Span>),
    /// kcat reached the end of a partition. If it is the last one, kcat exits, and later reads belong to another client.
    End { key: Scalar, offset: i64, is_last: bool },
    /// A group assigned partitions to a member.
    Assigned(Vec<Scalar>),
    /// A group revoked partitions from a member.
    Revoked(Vec<Scalar>),
    /// A member committed these offsets, or tried to.
    Committed { offsets: Vec<(Scalar, i64)>, is_ok: bool },
    /// A group rebalanced, according to a client's human-readable message.
    Rebalanced,
    /// A consumer's offset is no longer in the log and was reset, according to a human-readable message.
    Reset(Scalar),
    /// An application chose its consumer's partitions.
    Reassigned,
    /// A consumer moves to this offset, or to one that the message does not name.
    Sought { key: Scalar, to: Option<i64> },
    /// A member of a share group begins.
    Shares,
    /// A poll returned this many records to a member of a share group.
    SharePoll { count: usize, offsets: Offsets },
    /// A member of a share group got the answer to its acknowledgements.
    ShareAnswer(Settlement, Offsets),
    /// A line of a dump.
    Dump(Box<dump::Line>),
    /// Something that no check needs.
    Other,
}

/// Offsets by topic-partition.
pub(super) type Offsets = BTreeMap<Scalar, Vec<i64>>;

/// What became of acknowledgements in a share group.
#[derive(Debug, PartialEq)]
pub(super) enum Settlement {
    /// All records were accepted or rejected, so none may come again.
    Final,
    /// Some were released or renewed, and the line does not say which.
    Open,
    Refused,
}

/// Records that were counted: their topic-partition, the first and the last offset, and how many they are.
pub(super) type Span = (Scalar, i64, i64, i64);

/// A line that a tool printed.
#[derive(Debug, PartialEq)]
pub(super) struct Printed {
    /// The process that printed it, according to the line's prefix.
    pub(super) process: String,
    /// Milliseconds since the Unix epoch.
    pub(super) time: Option<i64>,
    pub(super) said: Entry,
}

impl Printed {
    /// A line without a time.
    pub(super) fn by(process: String, said: Entry) -> Self {
        Printed { process, time: None, said }
    }
}

/// The topic of a console consumer, which does not print it.
pub(super) const UNNAMED: &str = "?";
/// Its partition, where it does not print that either.
pub(super) const NO_PARTITION: i64 = i64::MAX;

/// The topic-partition as a key.
pub(super) fn key(topic: &str, partition: i64) -> Scalar {
    Scalar::from(format!("{topic}-{partition}"))
}

#[derive(Debug, Deserialize)]
struct Fields {
    name: Option<String>,
    #[serde(alias = "time_ms")]
    timestamp: Option<Value>,
    topic: Option<String>,
    #[serde(default, deserialize_with = "whole")]
    partition: Option<i64>,
    #[serde(default, deserialize_with = "whole")]
    offset: Option<i64>,
    #[serde(default, deserialize_with = "present")]
    value: Option<Shown>,
    #[serde(default, deserialize_with = "present")]
    payload: Option<Shown>,
    tstype: Option<IgnoredAny>,
    count: Option<Value>,
    #[serde(rename = "ackTypeCounts")]
    ack_types: Option<BTreeMap<String, u64>>,
    #[serde(rename = "key", default, deserialize_with = "text_or_none")]
    record_key: Option<String>,
    message: Option<String>,
    exception: Option<String>,
    #[serde(default)]
    partitions: Vec<Partition>,
    #[serde(default)]
    offsets: Value,
    #[serde(default)]
    success: Value,
}

/// A record's value in an object.
#[derive(Debug)]
enum Shown {
    Null,
    Text(String),
    Decoded(String),
}

/// A field that is there, also if it is null.
fn present<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Shown>, D::Error> {
    let value = <&serde_json::value::RawValue>::deserialize(deserializer)?;
    Ok(Some(match value.get() {
        NULL => Shown::Null,
        other if other.starts_with(['{', '[', 't', 'f']) => Shown::Decoded(json::text(value)),
        _ => Shown::Text(json::text(value)),
    }))
}

/// A whole number, also as `7.0` or `"7"`.
fn whole<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    let Some(value) = Option::<Value>::deserialize(deserializer)? else { return Ok(None) };
    let number = as_whole(&value).map(Some);
    number
        .ok_or_else(|| serde::de::Error::custom("a partition or an offset must be a whole number"))
}

fn as_whole(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| super::cells::without_decimals(&text_of(value)).parse().ok())
}

/// A string; anything else counts as absent.
fn text_or_none<'de, D: serde::Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<String>, D::Error> {
    Value::deserialize(deserializer).map(|value| value.as_str().map(str::to_owned))
}

#[derive(Debug, Deserialize)]
struct Partition {
    topic: String,
    partition: i64,
    #[serde(rename = "minOffset")]
    first: Option<i64>,
    #[serde(rename = "maxOffset")]
    last: Option<i64>,
    count: Option<i64>,
    offsets: Option<Vec<i64>>,
}

/// The fields of `kcat -J` and of `rpk topic consume`. An object with others is a line of some application's log.
const OF_TOOLS: [&str; 12] = [
    "topic",
    "partition",
    "offset",
    "key",
    "payload",
    "value",
    "value_size",
    "headers",
    "timestamp",
    "ts",
    "tstype",
    "broker",
];

/// The names of lines that only Kafka's verifiable clients print.
const NAMES: [&str; 13] = [
    "shutdown_requested",
    "producer_send_success",
    "producer_send_error",
    "startup_complete",
    "shutdown_complete",
    "records_consumed",
    "record_data",
    "partitions_assigned",
    "partitions_revoked",
    "offsets_committed",
    "offsets_acknowledged",
    "offset_reset_strategy_set",
    "tool_data",
];

/// Whether this is a line that one of the tools prints.
pub(in crate::formats) fn is_printed(line: &str) -> bool {
    let json = || {
        let object = &line[line.find("{\"")?..];
        if let Some((_, inner)) = prefix::wrapped(object) {
            return is_printed(&inner).then_some(());
        }
        is_of_tool(object).then_some(())
    };
    // The log of a Jepsen test has the messages of client libraries too.
    let is_own = |(_, said): (usize, Entry)| match said {
        Entry::Dump(line) => *line != dump::Line::Start,
        said => matches!(said, Entry::Read(_) | Entry::Counted(..) | Entry::End { .. }),
    };
    json().is_some() || text::parse(line).is_some_and(is_own)
}

/// Whether this is an object that one of the tools prints.
pub(super) fn is_of_tool(text: &str) -> bool {
    let name = || text.split_once("\"name\":")?.1.trim_start().strip_prefix('"')?.split('"').next();
    is_record(text) || name().is_some_and(|name| NAMES.contains(&name))
}

/// Whether this has the fields of a record that a consumer prints as an object.
fn is_record(text: &str) -> bool {
    let has = |field: &str| text.contains(field);
    ["\"topic\":", "\"partition\":", "\"offset\":"].into_iter().all(has)
        && (has("\"payload\":") || (!has("\"name\":") && (has("\"value\":") || !has("\"type\":"))))
}

/// Parses a line and passes on what tools printed there: nothing for human-readable lines, usually one entry, and several if
/// two programs wrote at once.
///
/// # Errors
/// When a JSON object of a tool is damaged: left out, it could look like a lost record.
pub(super) fn parse(line: &str, found: &mut dyn FnMut(Printed)) -> Result<(), Fault> {
    let plain = plain(line);
    if let Some((at, said)) = text::parse(&plain) {
        let process = prefix::process(&plain[..at]);
        let by = if let Entry::Read(seen) = &said { seen.by } else { Printer::Application };
        if !plain[at..].starts_with(OBJECT) {
            found(Printed::by(process, said));
            return Ok(());
        }
        // A listener for batches prints a list of records.
        for seen in plain[at..].split(OBJECT).filter_map(super::client::record) {
            found(Printed::by(process.clone(), Entry::Read(Seen { by, ..seen })));
        }
        return Ok(());
    }
    let (mut from, mut process) = (0, None);
    while let Some(at) = plain[from..].find("{\"").map(|at| from + at) {
        let text = plain[at..].trim_end();
        let (time, said, length) = object(text).map_err(|mut fault| {
            fault.at += at + line.len() - plain.len();
            fault
        })?;
        let process = process.get_or_insert_with(|| prefix::process(&plain[..at]));
        if let Some(said) = said {
            found(Printed { process: process.clone(), time, said });
        } else if let Some((source, inner)) = prefix::wrapped(text) {
            return parse(&inner, &mut |printed| {
                found(Printed { process: source.clone() + &printed.process, ..printed });
            });
        }
        from = at + length;
    }
    Ok(())
}

/// Parses the JSON object at the start of the text, and returns its length. Objects of other programs are not an error.
fn object(text: &str) -> Result<(Option<i64>, Option<Entry>, usize), Fault> {
    let mut objects = serde_json::Deserializer::from_str(text).into_iter::<Fields>();
    match objects.next() {
        Some(Ok(fields)) => {
            let length = objects.byte_offset();
            // For a record without a name, the timestamp is its creation time.
            let time =
                fields.timestamp.as_ref().filter(|_| fields.name.is_some()).and_then(as_whole);
            Ok((time, fields.entry(&text[..length])?, length))
        }
        Some(Err(e))
            if is_of_tool(text) || (!e.is_data() && text.starts_with("{\"timestamp\":")) =>
        {
            let message = e.to_string();
            let message = message.split(" at line ").next().unwrap_or_default().to_owned();
            let at = e.column().saturating_sub(1);
            Err(if e.is_data() { Fault::field(at, message) } else { Fault::json(at, message) })
        }
        _ => Ok((None, None, text.len())),
    }
}

impl Fields {
    fn entry(self, object: &str) -> Result<Option<Entry>, Fault> {
        let Some(name) = self.name.as_deref() else { return self.record(object) };
        let topic = || Scalar::from(self.topic.as_deref().unwrap_or_default());
        let said = match name {
            "startup_complete" => Entry::Began,
            "shutdown_complete" => Entry::Ended,
            // Partition -1 is not a partition: the record is somewhere in its topic.
            "producer_send_success" if self.partition.is_some_and(|partition| partition < 0) => {
                Entry::Acknowledged(self.seen(name, topic(), NO_OFFSET, Printer::Producer)?)
            }
            "producer_send_success" => {
                let offset = self.offset.unwrap_or(NO_OFFSET);
                Entry::Acknowledged(self.seen(
                    name,
                    self.key(object)?,
                    offset,
                    Printer::Producer,
                )?)
            }
            "producer_send_error" => Entry::GivenUp(
                self.seen(name, topic(), NO_OFFSET, Printer::Producer)?,
                OpError {
                    code: self.exception.unwrap_or_else(|| "error".into()),
                    message: self.message.unwrap_or_default(),
                },
            ),
            "record_data" => {
                let offset =
                    self.offset.ok_or_else(|| Fault::field(0, "record_data has no offset"))?;
                Entry::Read(self.seen(name, self.key(object)?, offset, Printer::Consumer)?)
            }
            "records_consumed" if self.partitions.iter().any(|one| one.offsets.is_some()) => {
                let count = self.count.as_ref().and_then(|count| as_whole(count)?.try_into().ok());
                Entry::SharePoll { count: count.unwrap_or_default(), offsets: self.shared() }
            }
            "records_consumed" => Entry::Counted(
                Printer::Consumer,
                self.partitions
                    .iter()
                    .filter_map(|p| {
                        let (first, last) = (p.first?, p.last?);
                        let count = p.count.unwrap_or(last.saturating_sub(first).saturating_add(1));
                        Some((key(&p.topic, p.partition), first, last, count))
                    })
                    .collect(),
            ),
            "partitions_assigned" => Entry::Assigned(self.keys()),
            "partitions_revoked" => Entry::Revoked(self.keys()),
            "offsets_committed" => {
                let one = |at: &Value| {
                    let key = key(at["topic"].as_str()?, at["partition"].as_i64()?);
                    Some((key, at["offset"].as_i64()?))
                };
                let offsets = self.offsets.as_array().into_iter().flatten().filter_map(one);
                Entry::Committed { offsets: offsets.collect(), is_ok: self.success == true }
            }
            "offset_reset_strategy_set" => Entry::Shares,
            "offsets_acknowledged" => Entry::ShareAnswer(self.settlement(), self.shared()),
            _ if NAMES.contains(&name) => Entry::Other,
            _ => return Ok(None),
        };
        Ok(Some(said))
    }

    fn keys(&self) -> Vec<Scalar> {
        self.partitions.iter().map(|p| key(&p.topic, p.partition)).collect()
    }

    fn key(&self, object: &str) -> Result<Scalar, Fault> {
        match (&self.topic, self.partition) {
            (Some(topic), Some(partition)) => Ok(key(topic, partition)),
            _ => {
                let begin = crate::read_error::excerpt(object);
                Err(Fault::field(0, format!("{begin} names no topic and partition")))
            }
        }
    }

    /// The record of a verifiable client. A value that is there and null is a tombstone.
    fn seen(&self, name: &str, key: Scalar, offset: i64, by: Printer) -> Result<Seen, Fault> {
        let value = match &self.value {
            Some(Shown::Text(text)) => text,
            Some(Shown::Null) => NULL,
            _ => return Err(Fault::field(0, format!("{name} has no value"))),
        };
        let record_key = self.record_key.as_deref().map(Into::into);
        Ok(Seen { record_key, ..Seen::at(key, offset, by) }.showing(value, Fidelity::Bytes))
    }

    /// The record of kcat, rpk or an application. rpk leaves out a value that is empty or that it was told not to print.
    fn record(&self, object: &str) -> Result<Option<Entry>, Fault> {
        let (Some(offset), Some(_)) = (self.offset, &self.topic) else { return Ok(None) };
        let is_of_tool = self.tstype.is_some()
            || serde_json::from_str::<BTreeMap<&str, IgnoredAny>>(object)
                .is_ok_and(|fields| fields.keys().all(|name| OF_TOOLS.contains(name)));
        let by = match (is_of_tool, &self.payload) {
            (false, _) => Printer::Application,
            (true, Some(_)) => Printer::Kcat,
            (true, None) => Printer::Rpk,
        };
        let record_key = self.record_key.as_deref().map(Into::into);
        let seen = Seen { record_key, ..Seen::at(self.key(object)?, offset, by) };
        Ok(Some(Entry::Read(match self.payload.as_ref().or(self.value.as_ref()) {
            Some(Shown::Null) if by == Printer::Kcat => seen.showing(NULL, Fidelity::Bytes),
            None | Some(Shown::Null) => seen,
            Some(Shown::Text(text)) if is_of_tool => seen.showing(text, Fidelity::Bytes),
            // kcat decodes Avro into objects.
            Some(Shown::Decoded(text)) if is_of_tool => seen.showing(text, Fidelity::Binary),
            Some(Shown::Text(text) | Shown::Decoded(text)) => seen.showing(text, Fidelity::Unsure),
        })))
    }

    fn shared(&self) -> Offsets {
        let listed = |one: &Partition| {
            let mut offsets = one.offsets.clone()?;
            offsets.sort_unstable();
            offsets.dedup();
            Some((key(&one.topic, one.partition), offsets))
        };
        self.partitions.iter().filter_map(listed).collect()
    }

    /// Without counts of their types, acknowledgements are implicit, and those accept.
    fn settlement(&self) -> Settlement {
        let records = self.partitions.iter().flat_map(|one| one.offsets.iter().flatten()).count();
        let is_final = self.ack_types.as_ref().is_none_or(|types| {
            let of = |name: &str| types.get(name).copied().unwrap_or_default();
            of("ACCEPT").saturating_add(of("REJECT")) >= records as u64
        });
        match (self.success == true, is_final) {
            (false, _) => Settlement::Refused,
            (true, true) => Settlement::Final,
            (true, false) => Settlement::Open,
        }
    }
}

fn text_of(value: &Value) -> std::borrow::Cow<'_, str> {
    value.as_str().map_or_else(|| value.to_string().into(), Into::into)
}
