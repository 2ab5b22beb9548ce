//! What the broker holds of one sequence: its topics, producers and groups. The operations say how each request changes that.

use crate::answer::{Committed, StoredRecord};
use crate::operations::{Batch, RestartKind};
use crate::space::Space;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// No sequence lasts as long as this, so a longer retention deletes nothing of it.
const LONGEST_SEQUENCE_MS: i64 = 900_000;

/// How many offsets one transaction may take in a log for its markers. Kafka writes one, and repeats it after a timeout.
pub(crate) const MARKERS_MAX: i64 = 3;

/// A partition of one of the sequence's topics.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Place {
    /// The topic's name within the sequence.
    pub topic: String,
    /// The partition.
    pub partition: i32,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// The state of one sequence.
#[derive(Debug, Clone)]
pub struct Model<'s> {
    pub(crate) space: &'s Space,
    pub(crate) topics: BTreeMap<String, Topic>,
    /// The names of the topics that were deleted, and not created again.
    pub(crate) deleted: BTreeSet<String>,
    /// The names of all topics that were ever deleted, each with its last id if that is known.
    pub(crate) former_ids: BTreeMap<String, Option<String>>,
    /// By the names of a topic and of a setting, all values that any request has had for it.
    pub(crate) requested: BTreeMap<String, BTreeMap<String, BTreeSet<String>>>,
    pub(crate) producers: BTreeMap<String, Producer>,
    pub(crate) groups: BTreeMap<String, Group>,
    /// Whether a kill may undo something: a write without acks=all.
    pub(crate) has_volatile_state: bool,
    pub(crate) restarts: Vec<RestartKind>,
    /// How many transactions have begun.
    pub(crate) transactions: i64,
    /// Whether a request that was refused may have taken effect, so that no later answer proves anything by itself.
    pub(crate) is_doubtful: bool,
    /// Whether that goes for an earlier attempt of the present step.
    pub(crate) is_attempt_doubtful: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Topic {
    pub(crate) logs: Vec<Log>,
    pub(crate) settings: BTreeMap<String, Setting>,
    /// Whether it has ever had a setting of its own. Many of them make a broker refuse records.
    pub(crate) had_settings: bool,
    /// Whether a setting has ever let the broker remove older values of a key, or the beginning of a log.
    pub(crate) may_compact: bool,
    pub(crate) may_expire: bool,
    /// Whether one has ever let it give records its own time.
    pub(crate) may_use_append_time: bool,
    /// Whether a producer or the broker may have compressed a batch with zstd.
    pub(crate) may_have_zstd: bool,
    pub(crate) id: Option<String>,
}

#[derive(Debug, Clone)]
pub(crate) struct Setting {
    pub(crate) value: String,
    /// Whether the broker has ever described it so.
    pub(crate) was_described: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Log {
    /// Those from the start offset on.
    pub(crate) records: Vec<Written>,
    pub(crate) start: i64,
    /// Whether a kill may have brought deleted records back. Kafka stores the start of a log only once a minute.
    pub(crate) may_start_earlier: bool,
    /// The offset after the last record.
    pub(crate) end: i64,
    /// The highest end that the broker has stated since its last restart, up to `end`.
    pub(crate) seen_end: i64,
    /// How many offsets transaction markers may take. How many they are, and when they are written, is up to the broker.
    pub(crate) markers_max: i64,
    /// Whether a kill may have aborted its open transactions.
    pub(crate) may_have_aborted: bool,
    /// By producer, the end of the log when its open transaction came to it.
    pub(crate) open: BTreeMap<String, i64>,
    /// By share group.
    pub(crate) shares: BTreeMap<String, Share>,
}

/// What a share group has done with a log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Share {
    /// It has accepted or rejected all records below this offset.
    pub(crate) settled_end: i64,
    /// Whether it has released some of the later records.
    pub(crate) has_released: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Written {
    pub(crate) id: u32,
    pub(crate) record: StoredRecord,
    pub(crate) state: State,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum State {
    Committed,
    /// In the open transaction of this producer.
    Open(String),
    Aborted,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Producer {
    pub(crate) is_transactional: bool,
    pub(crate) has_new_protocol: bool,
    /// The next sequence number in each partition.
    pub(crate) sequences: BTreeMap<Place, i32>,
    /// The same of the instance that the last InitProducerId has fenced.
    pub(crate) fenced_sequences: Option<BTreeMap<Place, i32>>,
    /// The last batch in each partition, if it may be sent again.
    pub(crate) last_batches: BTreeMap<Place, Acknowledged>,
    pub(crate) is_in_transaction: bool,
    /// Whether the brokers were killed during its open transaction. They may abort it then.
    pub(crate) has_met_kill: bool,
    /// Its id and its epoch, as the broker last gave them.
    pub(crate) identity: Option<[i64; 2]>,
    pub(crate) pending: Vec<PendingCommit>,
}

#[derive(Debug, Clone)]
pub(crate) struct Acknowledged {
    pub(crate) batch: Batch,
    pub(crate) offset: i64,
}

/// An offset in an open transaction.
#[derive(Debug, Clone)]
pub(crate) struct PendingCommit {
    pub(crate) group: String,
    pub(crate) place: Place,
    pub(crate) committed: Committed,
    /// The [`Position::changes`] at its time.
    pub(crate) changes: u32,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Group {
    pub(crate) positions: BTreeMap<Place, Position>,
    /// Whether its only member uses the protocol of KIP-848, if it has a member. The same of the last member that left.
    pub(crate) member: Option<bool>,
    pub(crate) former_member: Option<bool>,
    /// The topic to which its member subscribes.
    pub(crate) topic: String,
}

/// What a group has committed for one partition.
#[derive(Debug, Clone)]
pub(crate) struct Position {
    /// More than one where a transaction or a deletion races with a commit.
    pub(crate) possible: Vec<Committed>,
    /// Those that a transaction has committed. Its marker may come after a deletion.
    pub(crate) of_transactions: Vec<Committed>,
    /// What it may still show until the marker of a transaction, or the deletion of a topic, has reached the coordinator.
    pub(crate) meanwhile: Vec<Committed>,
    pub(crate) changes: u32,
}

impl Default for Position {
    fn default() -> Self {
        Position {
            possible: vec![Committed::NONE],
            of_transactions: Vec::new(),
            meanwhile: Vec::new(),
            changes: 0,
        }
    }
}

impl<'s> Model<'s> {
    /// The state before the first step.
    #[must_use]
    pub fn new(space: &'s Space) -> Self {
        let (topics, deleted, former_ids, requested, producers, groups) = Default::default();
        Model {
            space,
            topics,
            deleted,
            former_ids,
            requested,
            producers,
            groups,
            has_volatile_state: false,
            restarts: Vec::new(),
            transactions: 0,
            is_doubtful: false,
            is_attempt_doubtful: false,
        }
    }

    /// Whether partitions have other replicas, one of which may take over at any time.
    pub(crate) fn is_replicated(&self) -> bool {
        self.space.replication_factor > 1
    }

    /// Begins the transaction of a producer, unless it has one.
    pub(crate) fn begin_transaction(&mut self, producer: &str) {
        if let Some(producer) = self.producers.get_mut(producer) {
            self.transactions +=
                i64::from(!std::mem::replace(&mut producer.is_in_transaction, true));
        }
    }

    pub(crate) fn places(&self) -> Vec<Place> {
        let of_topic = |(name, topic): (&String, &Topic)| {
            let place = |(partition, _)| Place { topic: name.clone(), partition };
            Vec::from_iter((0..).zip(&topic.logs).map(place))
        };
        self.topics.iter().flat_map(of_topic).collect()
    }

    pub(crate) fn log(&self, place: &Place) -> Option<(&Topic, &Log)> {
        let topic = self.topics.get(&place.topic)?;
        Some((topic, topic.logs.get(usize::try_from(place.partition).ok()?)?))
    }

    pub(crate) fn log_mut(&mut self, place: &Place) -> Option<&mut Log> {
        self.topics.get_mut(&place.topic)?.logs.get_mut(usize::try_from(place.partition).ok()?)
    }

    pub(crate) fn position(&mut self, group: &str, place: &Place) -> &mut Position {
        self.groups.entry(group.to_owned()).or_default().positions.entry(place.clone()).or_default()
    }

    pub(crate) fn note_request(&mut self, topic: &str, name: &str, value: &str) {
        let of_topic = self.requested.entry(topic.to_owned()).or_default();
        of_topic.entry(name.to_owned()).or_default().insert(value.to_owned());
    }

    pub(crate) fn create_topic(&mut self, name: &str, partitions: i64) -> &mut Topic {
        let mut topic = Topic::default();
        self.space.defaults.iter().for_each(|(name, value)| topic.allow_for(name, value));
        self.deleted.remove(name);
        self.topics.insert(name.to_owned(), topic);
        self.extend_topic(name, partitions);
        self.topics.entry(name.to_owned()).or_default()
    }

    pub(crate) fn extend_topic(&mut self, name: &str, partitions: i64) {
        // A transaction that wrote to an earlier topic of this name sends its markers to the new one.
        let markers_max = MARKERS_MAX * self.transactions;
        if let Some(topic) = self.topics.get_mut(name) {
            topic.logs.resize(
                usize::try_from(partitions).unwrap_or(0),
                Log { markers_max, ..Log::default() },
            );
        }
    }
}

impl Topic {
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        self.had_settings = true;
        self.allow_for(name, value);
        self.settings
            .insert(name.to_owned(), Setting { value: value.to_owned(), was_described: false });
    }

    fn allow_for(&mut self, name: &str, value: &str) {
        let number = value.parse::<i64>().unwrap_or(-1);
        self.may_compact |= name == "cleanup.policy" && value.contains("compact");
        self.may_use_append_time |= name == "message.timestamp.type" && value == "LogAppendTime";
        self.may_have_zstd |= name == "compression.type" && value == "zstd";
        self.may_expire |= name == "retention.bytes" && number >= 0;
        self.may_expire |= name == "retention.ms" && (0..LONGEST_SEQUENCE_MS).contains(&number);
    }

    /// Whether its logs keep every record until it is deleted on request.
    pub(crate) fn keeps_all(&self) -> bool {
        !self.may_compact && !self.may_expire
    }
}

impl Log {
    pub(crate) fn lowest_start(&self) -> i64 {
        if self.may_start_earlier { 0 } else { self.start }
    }

    pub(crate) fn has_markers(&self) -> bool {
        self.markers_max > 0
    }

    pub(crate) fn ends(&self) -> RangeInclusive<i64> {
        self.end..=self.end + self.markers_max
    }

    /// The legal values of the log start offset.
    pub(crate) fn starts(&self, topic: &Topic) -> RangeInclusive<i64> {
        self.lowest_start()..=if topic.keeps_all() { self.start } else { *self.ends().end() }
    }

    /// Notes an end that the broker has stated.
    pub(crate) fn see_end(&mut self, end: Option<i64>) {
        self.seen_end = self.seen_end.max(end.unwrap_or(0).min(self.end));
    }

    /// The legal values of the last stable offset.
    pub(crate) fn stable_ends(&self, topic: &Topic) -> RangeInclusive<i64> {
        // After DeleteRecords within an open batch, Kafka states the first offset of that batch, which is below the start.
        let lowest = self.open.values().min().copied().unwrap_or(self.end);
        let first_open = self.records.iter().find(|one| matches!(one.state, State::Open(_)));
        // Retention may move the start past an open transaction, and with it the last stable offset.
        let first_open = first_open.filter(|_| !topic.may_expire && !self.may_have_aborted);
        lowest..=first_open.map_or(*self.ends().end(), |one| one.record.offset)
    }

    pub(crate) fn at(&self, offset: i64) -> Option<&Written> {
        self.records.iter().find(|one| one.record.offset == offset)
    }

    /// Whether the cleaner may remove this record: any but the last value of a key.
    pub(crate) fn is_compactable(&self, written: &Written) -> bool {
        let content = &written.record.content;
        let replaces = |later: &Written| {
            later.record.offset > written.record.offset
                && later.state == State::Committed
                && later.record.content.key == content.key
        };
        written.state == State::Aborted
            || content.key.is_none()
            || content.value.is_none()
            || self.records.iter().any(replaces)
    }
}
