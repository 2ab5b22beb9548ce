//! The ledger: what became of every acknowledged record, and the operator's answer that follows from it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A record that a ledger counts as lost or as duplicated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DamagedRecord {
    /// Whether it is lost. If not, it is duplicated.
    pub is_lost: bool,
    /// The topic-partition to which it was sent, or the file that lists it.
    pub place: String,
    /// Its offset there.
    pub offset: Option<i64>,
    /// Its value, or its id.
    pub value: String,
    /// For an application, the crash point at which that happened.
    pub crash_point: Option<String>,
}

impl DamagedRecord {
    /// One without a crash point.
    #[must_use]
    pub fn new(is_lost: bool, place: String, offset: Option<i64>, value: String) -> Self {
        DamagedRecord { is_lost, place, offset, value, crash_point: None }
    }
}

/// Acknowledged records by their fate. Each is in exactly one of `present`, `lost`, `removed` and `undetermined`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Fates {
    /// Records whose send or transaction was acknowledged.
    pub acknowledged: u64,
    /// Those that were in the log at the end.
    pub present: u64,
    /// Those that are gone, whether the configuration allows that or not.
    pub lost: u64,
    /// Those that are gone because retention, compaction or a deletion was entitled to remove them.
    pub removed: u64,
    /// Those that nobody looked for.
    pub undetermined: u64,
    /// The present records that have more than one copy.
    pub duplicated: u64,
    /// The lost records that a consumer had already received: downstream systems hold data that the log no longer has.
    pub lost_after_read: u64,
    /// The present records that arrived out of order. Only a comparison of two sides counts them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub reordered: u64,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl std::ops::AddAssign for Fates {
    fn add_assign(&mut self, other: Fates) {
        self.acknowledged += other.acknowledged;
        self.present += other.present;
        self.lost += other.lost;
        self.removed += other.removed;
        self.undetermined += other.undetermined;
        self.duplicated += other.duplicated;
        self.lost_after_read += other.lost_after_read;
        self.reordered += other.reordered;
    }
}

/// Offsets as ascending ranges.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct OffsetRanges {
    /// The first and the last offset of each range; the lowest 64 ranges at most.
    pub ranges: Vec<[i64; 2]>,
    /// How many further ranges there are.
    pub more: u64,
}

impl OffsetRanges {
    /// Whether there is no offset.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }
}

/// Offsets while they are collected, in any order. Those that arrive in order take no room.
#[derive(Debug, Clone, Default)]
pub struct Spans(pub Vec<[i64; 2]>);

impl Spans {
    /// Adds an offset.
    pub fn add(&mut self, offset: i64) {
        match self.0.last_mut() {
            Some([first, last]) if (*first..=last.saturating_add(1)).contains(&offset) => {
                *last = offset.max(*last);
            }
            _ => self.0.push([offset, offset]),
        }
    }

    /// Adds the offsets of another.
    pub fn merge(&mut self, other: Spans) {
        self.0.extend(other.0);
    }
}

impl From<Spans> for OffsetRanges {
    fn from(Spans(mut ranges): Spans) -> Self {
        const LISTED_MAX: usize = 64;
        ranges.sort_unstable();
        ranges.dedup_by(|next, last| {
            let joins = next[0] <= last[1].saturating_add(1);
            if joins {
                last[1] = last[1].max(next[1]);
            }
            joins
        });
        let more = ranges.len().saturating_sub(LISTED_MAX) as u64;
        ranges.truncate(LISTED_MAX);
        OffsetRanges { ranges, more }
    }
}

/// The offsets of a partition's records by fate: the lowest at which each was acknowledged or read. A record may have none.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct FateOffsets {
    /// Of present records.
    pub present: OffsetRanges,
    /// Of lost records.
    pub lost: OffsetRanges,
    /// Of removed records.
    pub removed: OffsetRanges,
    /// Of undetermined records.
    pub undetermined: OffsetRanges,
    /// Of every copy of a duplicated record.
    pub duplicated: OffsetRanges,
}

/// The ledger of one topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PartitionLedger {
    /// The topic-partition.
    pub key: String,
    /// Its records by fate.
    #[serde(flatten)]
    pub fates: Fates,
    /// Where they are, or were.
    pub offsets: FateOffsets,
}

/// What became of every acknowledged record.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Ledger {
    /// The records of all topic-partitions by fate.
    #[serde(flatten)]
    pub fates: Fates,
    /// Every topic-partition with an acknowledged record, by name.
    pub partitions: Vec<PartitionLedger>,
}

/// How worried the reader should be. It decides the colour, and never the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    /// Valid, and nothing was lost or duplicated: green.
    Good,
    /// No promise was broken, but records were lost or duplicated: amber.
    Warning,
    /// A promise was broken: red.
    Bad,
    /// Too little was seen, and nothing was lost or duplicated.
    Unknown,
}

/// What an operator wants to know first, whatever the verdict. Each text is one or more whole sentences.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Answer {
    /// How worried the reader should be.
    pub tone: Tone,
    /// What was lost or duplicated, and whether the configuration allows that.
    pub records: String,
    /// For how long writes were unavailable; absent if that was not measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub availability: Option<String>,
    /// The setting that would have prevented the damage; absent without damage, or if no setting would have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

/// Where the cases of an anomaly are in one topic-partition: all of them, not only the listed examples.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Place {
    /// The topic-partition.
    pub key: String,
    /// How many cases it has. If there are violations, legal cases are not counted.
    pub count: u64,
    /// Their offsets; empty if those of all cases are not known.
    pub offsets: OffsetRanges,
}
