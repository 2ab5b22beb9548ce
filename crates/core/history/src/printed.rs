//! What a history that was made of printed files holds besides sends and polls.
//!
//! The reader of such files writes these types into rows and into the header, and the checks read them from there. So a converted or stored
//! history is judged as its files were.

use crate::columns::History;
use crate::event::{F, Payload};
use crate::header::Header;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::ops::Not;

/// The header field that lists a [`FileAccount`] for each file that the history was made of.
pub const FILES: &str = "files";

/// The header field of two [`Sides`] that are compared by id.
pub const SIDES: &str = "sides";

/// The marks around a line of a file where a text of the header quotes one, so that redaction can remove it.
pub const QUOTATION: [char; 2] = ['“', '”'];

/// What a file was taken for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileAccount {
    /// Its name, without the directories that all files share.
    pub name: String,
    /// What it was taken for, such as `kcat's output`.
    pub taken_for: String,
    /// How many lines it has.
    pub lines: u64,
    /// How many of them were used.
    pub lines_used: u64,
    /// What it can prove, each as a clause.
    pub claims: Vec<String>,
}

impl FileAccount {
    /// The accounts in a header. A history that was recorded in the native format has none.
    pub fn all(header: &Header) -> Vec<FileAccount> {
        header.other.get(FILES).and_then(|all| Vec::deserialize(all).ok()).unwrap_or_default()
    }
}

/// What is promised of the way from one side to the other. The values of the history's sends and polls are ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Sides {
    /// Every record arrives.
    pub at_least_once: bool,
    /// No record arrives twice.
    pub at_most_once: bool,
    /// Records that share a partition or a file on both sides keep their order.
    pub order: bool,
}

impl Sides {
    /// The promises in the header of such a comparison.
    pub fn of(header: &Header) -> Option<Sides> {
        Sides::deserialize(header.other.get(SIDES)?).ok()
    }
}

/// One row: its function is the name of the variant, and its value the content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Remark {
    /// A batch in a dump.
    DumpedBatch(Batch),
    /// Records that a reader's output lacks between two that it has.
    PassedOver(Passage),
    /// A reader printed a record that a dump shows as aborted, or in an open transaction.
    AbortedRead(HiddenRead),
    /// A reader printed what a dump shows as a transaction marker.
    MarkerRead(HiddenRead),
    /// What one poll returned to a member of a share group, in its order.
    SharePoll(Shared),
    /// The broker confirmed that a member accepted or rejected these records.
    ShareSettled(Shared),
    /// A member's acknowledgement of these records failed.
    ShareRefused(Shared),
}

impl Remark {
    /// What this row says, if it is such a row.
    pub fn of(history: &History, row: usize) -> Option<Remark> {
        serde_json::from_value(json!({history.f(row).as_str(): history.json(row)?})).ok()
    }

    /// The function and the value of its row.
    pub(crate) fn row(&self) -> Option<(F, Payload)> {
        let Value::Object(tagged) = json!(self) else { return None };
        tagged.into_iter().next().map(|(f, value)| (F::parse(&f), Payload::Json(value)))
    }
}

/// A record batch as `kafka-dump-log` lists it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Batch {
    /// The topic-partition.
    pub key: String,
    /// The number of the replica's dump. Its batches are in the order of the log.
    pub replica: usize,
    /// The name of that dump in sentences.
    pub file: String,
    /// Its first offset.
    pub first: i64,
    /// Its last offset.
    pub last: i64,
    /// How many records it has. Compaction leaves fewer than it has offsets.
    pub count: i64,
    /// The first and last offsets of committed records that no file lists. The history has no sends and polls for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub omitted: Vec<[i64; 2]>,
    /// The last offset of the batch that lies right before it in its segment, if there is a gap between their offsets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<i64>,
    /// The epoch of the leader that appended it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader_epoch: Option<i64>,
    /// The id and the epoch of its producer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub producer: Option<(i64, i64)>,
    /// The sequence number of its first offset.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sequence: Option<i64>,
    /// Its highest timestamp, in milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<i64>,
    /// A number that batches with the same values share, if the dump shows all of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<usize>,
    /// A number that batches with the same checksum share, unless compaction has rewritten it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub checksum: Option<usize>,
    /// Whether it has a record without a key, which no compacted topic accepts.
    #[serde(skip_serializing_if = "Not::not")]
    pub keyless: bool,
    /// Whether it belongs to a transaction.
    #[serde(skip_serializing_if = "Not::not")]
    pub transactional: bool,
    /// Whether it is a control batch, such as the marker that ends a transaction.
    #[serde(skip_serializing_if = "Not::not")]
    pub control: bool,
}

impl Batch {
    /// Whether nothing of the log can be missing from the dump between that batch and this one.
    pub fn follows(&self, before: &Batch) -> bool {
        self.after == Some(before.last) || before.last.checked_add(1) == Some(self.first)
    }

    /// Whether the two have the same records, if their dumps show that.
    pub fn has_records_of(&self, other: &Batch) -> Option<bool> {
        let numbers = self.content.zip(other.content).or(self.checksum.zip(other.checksum));
        numbers.map(|(own, other)| own == other)
    }

    /// Whether the two, which share an offset, cannot be copies of one batch.
    pub fn differs_from(&self, other: &Batch) -> bool {
        let has_bounds = (self.first, self.last) == (other.first, other.last);
        self.leader_epoch.zip(other.leader_epoch).is_some_and(|(own, other)| own != other)
            || self.producer.zip(other.producer).is_some_and(|(own, other)| own != other)
            || self.control != other.control
            || (has_bounds && self.has_records_of(other) == Some(false))
    }
}

/// Adjacent records that a reader went past.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passage {
    /// The topic-partition.
    pub key: String,
    /// The files of the reader, or of its group.
    pub file: String,
    /// The offset of the first of them.
    pub first: i64,
    /// The offset of the last.
    pub last: i64,
    /// Whether the files are known to have every record that the reader or its group received.
    pub complete: bool,
    /// Whether the files show that no aborted transaction wrote the records.
    pub committed: bool,
    /// Whether the reader is an application, and not one of Kafka's tools.
    pub application: bool,
}

/// An offset that a reader printed, and at which a dump has no committed record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HiddenRead {
    /// The topic-partition.
    pub key: String,
    /// The file of the reader.
    pub file: String,
    /// The offset.
    pub offset: i64,
    /// The offset of the marker that ended the transaction, unless the dump ends before it.
    pub marker: Option<i64>,
    /// Whether the reader used `read_committed`, if the user said that of its file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_committed: Option<bool>,
}

/// Records in the log of a share group's member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shared {
    /// The topic-partition.
    pub key: String,
    /// The file of the member.
    pub file: String,
    /// The number of the member.
    pub member: u32,
    /// The number of its group, if the user said which files belong together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<usize>,
    /// The offsets.
    pub offsets: Vec<i64>,
}
