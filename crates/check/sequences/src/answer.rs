//! What a broker answered to a step, in terms that are the same in all versions of a request.

use perjury_report::words;
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many records the text of an answer lists.
const RECORDS_SHOWN: usize = 6;

/// What a record holds. In a text, `+N` at the end stands for N dots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Content {
    /// Its key, unless that is null.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Its value, unless that is null.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The name and the value of each header.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(String, Option<String>)>,
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => write!(f, "{value:?}")?,
            None => write!(f, "null")?,
        }
        if let Some(key) = &self.key {
            write!(f, " with key {key:?}")?;
        }
        if !self.headers.is_empty() {
            write!(f, " with headers {}", serde_json::json!(self.headers))?;
        }
        Ok(())
    }
}

/// A record in a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRecord {
    /// Its offset.
    pub offset: i64,
    /// In milliseconds since the sequence began, which is called T.
    pub timestamp: i64,
    /// What it holds.
    #[serde(flatten)]
    pub content: Content,
}

/// What a group has committed for a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Committed {
    /// The offset, or -1 if there is none.
    pub offset: i64,
    /// The text that was committed with it.
    pub metadata: String,
}

impl Committed {
    pub(crate) const NONE: Committed = Committed { offset: -1, metadata: String::new() };
}

/// Why a request has no usable response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failure {
    /// The request was not sent, for this reason.
    NotSent(String),
    /// The brokers lag so far behind the changes of topics that their answers say nothing.
    Lagging,
    /// The broker closed the connection.
    Closed,
    /// No response came in time.
    TimedOut,
    /// The response breaks the protocol, as this sentence says.
    Invalid(String),
}

/// The answer to a step. Each operation fills the fields that it has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// Why there is no usable response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// The name of Kafka's error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The offset of a batch, the result of a lookup, or the new start of a log.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,
    /// The time that the broker gave to a batch, in milliseconds since T.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<i64>,
    /// The end of the log, as a Fetch response states it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub high_watermark: Option<i64>,
    /// How many partitions a topic has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partitions: Option<i64>,
    /// The value of a setting, or a member's assignment.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// What a group has committed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub committed: Option<Committed>,
    /// The records that a consumer would return.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<StoredRecord>,
    /// The answer to each batch of a Produce request.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub batches: Vec<Answer>,
}

impl Answer {
    /// Whether it has one of these errors.
    pub(crate) fn has_error(&self, names: &[&str]) -> bool {
        self.error.as_deref().is_some_and(|error| names.contains(&error))
    }

    /// The answers to its batches, or else itself.
    pub(crate) fn parts(&self) -> &[Answer] {
        if self.batches.is_empty() { std::slice::from_ref(self) } else { &self.batches }
    }
}

/// A time as T, T+500 or T-100.
pub(crate) fn time(ms: i64) -> String {
    if ms == 0 { "T".to_owned() } else { format!("T{ms:+}") }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failure = self.failure.as_ref().map(|failure| match failure {
            Failure::NotSent(why) => format!("not sent: {why}"),
            Failure::Lagging => "the brokers lag".to_owned(),
            Failure::Closed => "the connection was closed".to_owned(),
            Failure::TimedOut => "no response".to_owned(),
            Failure::Invalid(sentence) => sentence.clone(),
        });
        let record = |one: &StoredRecord| format!("{} at offset {}", one.content, one.offset);
        let records = match &self.records[..] {
            [] => self.high_watermark.map(|_| "no records".to_owned()),
            all => Some(words::list_some(&Vec::from_iter(all.iter().map(record)), RECORDS_SHOWN)),
        };
        let fields = [
            failure,
            self.error.clone(),
            self.offset.map(|offset| format!("offset {offset}")),
            records,
            self.high_watermark.map(|offset| format!("high watermark {offset}")),
            self.partitions
                .map(|count| words::counted(count.unsigned_abs(), "partition", "partitions")),
            self.value.as_ref().map(|value| format!("{value:?}")),
            self.committed
                .as_ref()
                .map(|one| format!("offset {} with metadata {:?}", one.offset, one.metadata)),
        ];
        let all = fields.into_iter().flatten().chain(self.batches.iter().map(Answer::to_string));
        match Vec::from_iter(all).join("; ") {
            text if text.is_empty() => f.write_str("no error"),
            text => f.write_str(&text),
        }
    }
}
