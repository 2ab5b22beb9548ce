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

use super::{prefix, text};
use crate::event::{OpError, Scalar};
use crate::event_json::json_key;
use crate::lines::plain;
use crate::read_error::Fault;
use serde::Deserialize;
use serde_json::Value;

/// What a line says.
#[derive(Debug, PartialEq)]
pub(super) enum Entry {
    /// A client started.
    Began,
    /// A client stopped.
    Ended,
    /// A record was acknowledged.
    Acknowledged { key: Scalar, value: Scalar, offset: Option<i64>, record_key: Option<String> },
    /// The producer gave up on a record, which may have been written.
    GivenUp { topic: String, value: Scalar, error: OpError },
    /// A consumer received a record.
    Read { key: Scalar, offset: i64, value: Scalar },
    /// A consumer received this many records, which the line does not list.
    Counted(Vec<Span>),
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
    /// The consumer belongs to a share group; `begins` if this is its first line.
    Shares { begins: bool },
    /// The dump of another log file starts here. Without a folder, its partition is unknown.
    Dumping { folder: String, key: Scalar },
    /// A batch of the dumped log file, and whether its checksum is valid.
    Batch { is_valid: bool },
    /// A record of the dumped log file.
    Dumped { offset: i64, value: Option<Scalar> },
    /// Something that no check needs.
    Other,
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
    timestamp: Option<i64>,
    topic: Option<String>,
    partition: Option<i64>,
    offset: Option<i64>,
    #[serde(default, deserialize_with = "present")]
    value: Option<Value>,
    payload: Option<Value>,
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

/// A field that is there, also if it is null.
fn present<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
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
}

/// The names of lines that only Kafka's verifiable clients print.
const NAMES: [&str; 12] = [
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
    json().is_some() || text::parse(line).is_some_and(|(_, said)| !matches!(said, Entry::Reset(_)))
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
        && (has("\"payload\":") || (has("\"value\":") && !has("\"name\":")))
}

/// Parses a line and passes on what tools printed there: nothing for human-readable lines, usually one entry, and several if
/// two programs wrote at once.
///
/// # Errors
/// When a JSON object of a tool is damaged: left out, it could look like a lost record.
pub(super) fn parse(line: &str, found: &mut dyn FnMut(Printed)) -> Result<(), Fault> {
    let plain = plain(line);
    if let Some((at, said)) = text::parse(&plain) {
        found(Printed { process: prefix::process(&plain[..at]), time: None, said });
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
            let time = fields.timestamp.filter(|_| fields.name.is_some());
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
        let Some(name) = self.name.as_deref() else {
            let (Some(offset), Some(_)) = (self.offset, &self.topic) else { return Ok(None) };
            let value = self.payload.as_ref().or(self.value.as_ref());
            let value = value.map_or_else(|| Scalar::from("null"), scalar);
            return Ok(Some(Entry::Read { key: self.key(object)?, offset, value }));
        };
        let said = match name {
            "startup_complete" => Entry::Began,
            "shutdown_complete" => Entry::Ended,
            // Partition -1 is not a partition: the record is somewhere in its topic.
            "producer_send_success" if self.partition.is_some_and(|partition| partition < 0) => {
                Entry::Acknowledged {
                    value: self.value(name)?,
                    key: self.topic.unwrap_or_default().into(),
                    offset: None,
                    record_key: self.record_key,
                }
            }
            "producer_send_success" => Entry::Acknowledged {
                key: self.key(object)?,
                value: self.value(name)?,
                // An acknowledgement without an offset says -1.
                offset: self.offset.filter(|offset| *offset >= 0),
                record_key: self.record_key,
            },
            "producer_send_error" => Entry::GivenUp {
                value: self.value(name)?,
                topic: self.topic.unwrap_or_default(),
                error: OpError {
                    code: self.exception.unwrap_or_else(|| "error".into()),
                    message: self.message.unwrap_or_default(),
                },
            },
            "record_data" => Entry::Read {
                key: self.key(object)?,
                offset: self.offset.ok_or_else(|| Fault::field(0, "record_data has no offset"))?,
                value: self.value(name)?,
            },
            "records_consumed" => Entry::Counted(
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
            "offset_reset_strategy_set" => Entry::Shares { begins: true },
            "offsets_acknowledged" => Entry::Shares { begins: false },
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

    fn value(&self, name: &str) -> Result<Scalar, Fault> {
        match &self.value {
            Some(value @ (Value::String(_) | Value::Number(_))) => Ok(scalar(value)),
            // A tombstone, where the field is there at all.
            Some(Value::Null) => Ok(Scalar::from("null")),
            _ => Err(Fault::field(0, format!("{name} has no value"))),
        }
    }
}

fn scalar(value: &Value) -> Scalar {
    match value {
        Value::String(text) => named(text),
        Value::Number(n) => n.as_i64().map_or_else(|| n.to_string().into(), Scalar::Int),
        other => Scalar::from(other.to_string()),
    }
}

/// Normalises a value so that readers' records can be matched: printing loses trailing white space and everything after the
/// first line.
pub(super) fn named(text: &str) -> Scalar {
    json_key(text.lines().next().unwrap_or_default().trim_end())
}
