//! What happened around the clients: faults, phases of the run, settings and topics.

use super::watched::Watched;
use super::witness::Witnessed;
use crate::brokers::cluster::Cluster;
use crate::brokers::faults::Fault;
use perjury_history::note::Setting;
use perjury_history::recovery::Recovery;
use perjury_history::tiers::RemoteOffsets;
use std::collections::{BTreeMap, BTreeSet};

/// The phase in which every topic-partition is read once more from its beginning.
#[derive(Debug, Clone, Default)]
pub struct FinalRead {
    /// The row in which it began.
    pub begin: usize,
    /// The row in which it ended.
    pub end: usize,
    /// Whether it ended with every target reached.
    pub completed: bool,
    /// Why not.
    pub reason: Option<String>,
    /// The offset up to which each key had to be read, by the name of the key.
    pub targets: BTreeMap<String, i64>,
    /// The offset up to which each key was read, by the name of the key.
    pub reached: BTreeMap<String, i64>,
    /// The offset of the first record that each key may have, by the name of the key, where the cluster reported it.
    pub beginnings: BTreeMap<String, i64>,
}

/// Settings that the cluster described at one time.
#[derive(Debug, Clone)]
pub struct Described {
    /// The row that says so.
    pub row: usize,
    /// The topic; absent for settings of brokers.
    pub topic: Option<String>,
    /// Each by Kafka's name.
    pub values: BTreeMap<String, Setting>,
}

impl Described {
    /// Whether `flush.messages` is the topic's own, by the source that a run records for such a setting.
    pub(crate) fn sets_fsync_for_topic(&self) -> bool {
        self.values.get("flush.messages").is_some_and(|one| one.source == "set for the topic")
    }
}

/// Everything that the rows of nemesis and cluster say.
#[derive(Debug, Default)]
pub struct FaultTimeline {
    /// What the rows about faults, leaders, replicas and brokers show. It is empty until the history's claims are settled.
    pub cluster: Cluster,
    /// The first row that may have removed records, topics or offsets, without naming them in a known form.
    pub unfollowed: Option<usize>,
    /// How long the cluster took to form.
    pub formation_ms: Option<u64>,
    /// The last final read phase.
    pub final_read: Option<FinalRead>,
    /// What went wrong with the recording, by row.
    pub recorder_errors: Vec<(usize, String)>,
    /// Why the run was cut short.
    pub interrupted: Option<String>,
    /// Whether the history is that of a watch.
    pub is_watch: bool,
    /// What only a watch records.
    pub watched: Watched,
    /// Whether the recorder says that it has finished.
    pub is_done: bool,
    /// The time spans in which the recorder itself stalled, in order.
    pub stalls: Vec<(i64, i64)>,
    /// What the cluster said of its settings, in order.
    pub described: Vec<Described>,
    /// Where the cluster said that logs begin, with the row that says so.
    pub beginnings: Vec<(usize, BTreeMap<String, i64>)>,
    /// What was seen of the clients besides their own results.
    pub witnessed: Witnessed,
    /// What the recorder saw once all faults were healed, with its rows.
    pub recoveries: Vec<(usize, Recovery)>,
    /// The records that were only in remote storage when the final read began.
    pub remote: RemoteOffsets,
    /// The topics that clients deleted, each with the row by which that may have been done; `None` while the deletion is in progress.
    pub(super) deleted: BTreeMap<String, Option<usize>>,
    pub(super) successors: BTreeMap<String, Successor>,
    /// The first row in which clients worked with each topic, or with one that they do not name. Empty unless a topic is deleted.
    pub(super) first_uses: BTreeMap<Option<String>, usize>,
    /// The topics that were deleted and recreated since.
    pub recreated: BTreeSet<String>,
    /// Their final ids, if the cluster reported them.
    pub new_ids: BTreeMap<String, String>,
    /// The highest version of the EndTxn requests that the proxy saw.
    pub(crate) end_txn_version: Option<i16>,
    /// The time of the last row.
    pub end: Option<i64>,
}

impl FaultTimeline {
    /// When a fault was healed, or else when the history ended.
    pub fn end_of(&self, fault: &Fault) -> Option<i64> {
        fault.healed.or(self.end)
    }

    /// The level of the feature `transaction.version` that the brokers reported last.
    pub fn transaction_version(&self) -> Option<u16> {
        let mut of_brokers = self.described.iter().rev().filter(|one| one.topic.is_none());
        let feature = perjury_report::transaction_version::FEATURE;
        of_brokers.find_map(|one| one.values.get(feature)?.value.parse().ok())
    }

    /// The time between two instants, minus the recorder's stalls, during which it cannot know what the cluster did.
    pub fn between(&self, from: i64, to: i64) -> i64 {
        let asleep = self.stalls.iter().map(|(began, ended)| {
            let (began, ended) = ((*began).max(from), (*ended).min(to));
            ended.saturating_sub(began).max(0)
        });
        to.saturating_sub(from).saturating_sub(asleep.sum())
    }
}

/// A topic that has replaced another one. Every broker knew it before any client used it, so no stale answer can be about the old one.
#[derive(Debug)]
pub(super) struct Successor {
    /// The row that says so.
    pub(super) row: usize,
    pub(super) id: String,
}
