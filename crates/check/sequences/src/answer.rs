//! What a broker answered to a step, in terms that are the same in all versions of a request.

use perjury_report::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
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
    /// The leader epoch that was committed with it, or -1. Older versions of OffsetFetch have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader_epoch: Option<i32>,
}

impl Committed {
    pub(crate) const NONE: Committed =
        Committed { offset: -1, metadata: String::new(), leader_epoch: Some(-1) };
}

/// Why a request has no usable response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failure {
    /// The request was not sent, for this reason.
    NotSent(String),
    /// The brokers lag so far behind the changes of topics that their answers say nothing.
    Lagging,
    /// A quota would keep the step waiting for too long.
    Throttled,
    /// A broker ended while it got the requests of this sequence alone.
    Crashed,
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
    /// The time that the broker gave to a batch, or that of the record which a lookup has found, in milliseconds since T.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<i64>,
    /// The end of the log, as a Fetch response states it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub high_watermark: Option<i64>,
    /// The last stable offset, if a Fetch response states one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_stable_offset: Option<i64>,
    /// The start of the log, if a Fetch or Produce response states one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_start_offset: Option<i64>,
    /// The offset after the last batch of a Fetch, at which a consumer would go on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub position: Option<i64>,
    /// The id of a topic.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// The id and the epoch that a producer has from now on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub producer: Option<[i64; 2]>,
    /// Whether a heartbeat right after the request still found the member of its group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_member: Option<bool>,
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
    /// The answer for each partition, if a step is about several, or is a Produce.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub batches: Vec<Answer>,
    /// The earlier responses of a read, with their records, where they stated other offsets than the last one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier: Vec<Answer>,
    /// The versions of the other requests that the step has needed, by their names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub also_sent: BTreeMap<String, i16>,
    /// Which of these got the error, or no usable response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_by: Option<String>,
    /// Whether the step was sent again after this answer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_asked_again: bool,
}

impl Answer {
    /// The answer of a step without a usable response.
    #[must_use]
    pub fn failed(failure: Failure) -> Answer {
        Answer { failure: Some(failure), ..Answer::default() }
    }

    /// All responses of a read, in order.
    pub(crate) fn responses(&self) -> impl Iterator<Item = &Answer> + Clone {
        self.earlier.iter().chain([self])
    }

    /// The records of all of them.
    pub(crate) fn all_records(&self) -> impl Iterator<Item = &StoredRecord> + Clone {
        self.responses().flat_map(|one| &one.records)
    }

    /// Whether the broker has carried out the request, at least for one partition.
    pub(crate) fn is_served(&self) -> bool {
        self.failure.is_none()
            && self.error.is_none()
            && self.parts().iter().any(|part| part.error.is_none())
    }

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
            Failure::Throttled => "throttled".to_owned(),
            Failure::Crashed => "the broker ended".to_owned(),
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
            self.ended_by.as_ref().map(|api| format!("in {api}")),
            self.offset.map(|offset| format!("offset {offset}")),
            self.timestamp.map(|ms| format!("timestamp {}", time(ms))),
            records,
            self.high_watermark.map(|offset| format!("high watermark {offset}")),
            // These two mostly say nothing new.
            self.last_stable_offset
                .filter(|offset| Some(*offset) != self.high_watermark)
                .map(|offset| format!("last stable offset {offset}")),
            self.log_start_offset
                .filter(|offset| *offset != 0)
                .map(|offset| format!("log start offset {offset}")),
            self.producer.map(|[id, epoch]| format!("producer id {id}, epoch {epoch}")),
            self.partitions
                .map(|count| words::counted(count.unsigned_abs(), "partition", "partitions")),
            self.value.as_ref().map(|value| format!("{value:?}")),
            self.committed
                .as_ref()
                .map(|one| format!("offset {} with metadata {:?}", one.offset, one.metadata)),
            self.committed
                .as_ref()
                .and_then(|one| Some(format!("leader epoch {}", one.leader_epoch?))),
        ];
        let earlier = self.earlier.iter().map(|one| format!("first {one}"));
        let all = earlier
            .chain(fields.into_iter().flatten())
            .chain(self.batches.iter().map(Answer::to_string));
        match Vec::from_iter(all).join("; ") {
            text if text.is_empty() => f.write_str("no error"),
            text => f.write_str(&text),
        }
    }
}
