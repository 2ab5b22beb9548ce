//! An observation of the cluster as a row: its name is the function, and its fields are the value.

use crate::event::Process;
use crate::note::{
    Exit, Failure, NodeProcess, NodeProgress, Setting, fit, fitting, tagged, untagged,
};
use crate::recovery::Recovery;
use crate::replica::{Election, LeaderChange, ReplicaNote, StoredEpoch};
use crate::tiers::RemoteOffsets;
use crate::watch::{Ids, Risk, TopicLoss};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// An observation of the cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterNote {
    /// When it was observed; the row's own time is when it was recorded.
    pub at: Option<u64>,
    /// The node that it is about.
    pub node: Option<i32>,
    /// What was seen.
    pub seen: Observation,
}

impl ClusterNote {
    /// Parses the function and the value of a cluster row; `None` if it is of another kind.
    pub(crate) fn of_row(f: &str, value: &Value) -> Option<Self> {
        let seen = tagged(f, value)?;
        Some(ClusterNote {
            at: value.get("at").and_then(fit),
            node: value.get("node").and_then(fit),
            seen,
        })
    }

    /// Converts it to a row's process, function and value.
    pub(crate) fn into_row(self) -> (Process, String, Value) {
        let (f, mut value) = untagged(json!(self.seen));
        if let Some(fields) = value.as_object_mut() {
            fields.extend(self.at.map(|at| ("at".to_owned(), json!(at))));
            fields.extend(self.node.map(|node| ("node".to_owned(), json!(node))));
        }
        (Process::Cluster, f, value)
    }
}

/// The kinds of cluster observations. The variant's name is the row's function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Observation {
    /// The composition of the cluster once it is up, in its driver's own format.
    Configuration(Value),
    /// Settings of a topic or of the brokers, as the cluster describes them: initially, and whenever they have changed.
    Settings {
        /// The topic; absent for settings that brokers have for all.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        topic: Option<String>,
        /// Each by Kafka's name.
        values: BTreeMap<String, Setting>,
    },
    /// Log start offsets have changed, according to the leaders (ListOffsets, EARLIEST).
    Beginnings {
        /// The log start offsets by topic-partition.
        offsets: BTreeMap<String, i64>,
    },
    /// A process was started for the node.
    NodeStarted {
        /// The process.
        #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
        process: Option<NodeProcess>,
    },
    /// The node has started to respond.
    NodeUp {},
    /// The node's process is alive but does not respond.
    NodeSilent {
        /// For how long, in milliseconds.
        silent_ms: u64,
    },
    /// The node's process has ended.
    NodeDown {
        /// The process.
        #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
        process: Option<NodeProcess>,
        /// How it ended.
        #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
        exit: Option<Exit>,
    },
    /// The progress of the nodes while the cluster forms.
    FormationProgress {
        /// Milliseconds since the nodes were started.
        ms: u64,
        /// The state of each node.
        #[serde(default, deserialize_with = "fitting")]
        nodes: Vec<NodeProgress>,
    },
    /// The cluster is ready.
    Formation {
        /// Milliseconds from the start of the first process to readiness.
        ms: u64,
    },
    /// A port was taken: the cluster is started again on other ones.
    FormationRetried(Failure),
    /// The cluster did not become ready.
    FormationFailed(Failure),
    /// A topic-partition has another leader or a newer leader epoch.
    Leader(LeaderChange),
    /// The nodes agree on another controller.
    Controller {
        /// The controller before, where there was one.
        from: Option<i32>,
        /// The controller now, where there is one.
        to: Option<i32>,
    },
    /// The in-sync replicas of a topic-partition changed.
    Isr {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// The in-sync replicas now, ascending.
        isr: Vec<i32>,
    },
    /// The node logged a change to its replica of a topic-partition.
    Replica(ReplicaNote),
    /// The node logged that it is deleting its logs of a topic that is missing from its metadata.
    TopicDiscarded {
        /// The topic.
        topic: String,
        /// The logged line.
        line: String,
    },
    /// The topic has a new id: it was deleted and recreated.
    TopicRecreated {
        /// The topic.
        topic: String,
        /// Its id now.
        id: String,
    },
    /// A topic-partition whose leader was hit by a fault has a new one.
    Election(Election),
    /// A topic-partition kept its leader through a fault on it.
    LeaderKept {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// The leader.
        leader: i32,
        /// The number of the fault.
        fault: Option<u64>,
    },
    /// An idempotent producer began a new epoch, as its client logged it.
    ProducerEpoch {
        /// The process whose producer it is.
        producer: u32,
        /// The logged line that says why.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
        /// The logged line.
        line: String,
    },
    /// The batches of one such producer epoch in the node's log of a topic-partition, at the end of the run.
    StoredEpoch(StoredEpoch),
    /// The node leads the Raft group.
    RaftLeader {
        /// Who leads the topic-partition under test.
        partition_leader: Option<i32>,
    },
    /// The node logged a change of its role in the Raft group.
    RaftState {
        /// The role, such as `raft-leader`.
        state: String,
        /// The logged line.
        line: String,
    },
    /// The node logged a lifecycle event.
    Milestone {
        /// The step, such as `ready`.
        what: String,
        /// The logged line.
        line: String,
    },
    /// The node logged a warning or an error.
    Log {
        /// `warn` or `error`.
        level: String,
        /// `stdout` or `stderr`.
        stream: String,
        /// The logged line.
        line: String,
    },
    /// The node logged more warnings and errors than the history keeps.
    LogDropped {
        /// How many lines are only in its log files.
        count: u64,
    },
    /// Observations are missing.
    EventsDropped {
        /// How many.
        count: u64,
    },
    /// The cluster sent a response that does not conform to the protocol.
    Quirk {
        /// What was seen, as a sentence.
        finding: String,
    },
    /// Whether everything worked again after the last fault.
    Recovery(Recovery),
    /// Which records were only in remote storage when the final reads began.
    RemoteOffsets(RemoteOffsets),
    /// The ids of the cluster and of the topic that hold the records of a watch.
    Ids(Ids),
    /// That topic is no longer there, although no client of the history has deleted it.
    TopicLost {
        /// Its name.
        topic: String,
        /// What shows that.
        how: TopicLoss,
    },
    /// The verdict of a watch leaves something out.
    NotWatched {
        /// Such as "committed offsets".
        what: String,
        /// The reason, as the end of a sentence.
        why: String,
    },
    /// A watched cluster was at risk before it was operated.
    Risk {
        /// The topic that is at risk.
        topic: String,
        /// In which way.
        kind: Risk,
        /// The same as a sentence.
        text: String,
    },
    /// A setting of the topic or of brokers differs from that at the start of a watch, and is not known to be weaker.
    SettingChanged {
        /// Kafka's name for it.
        name: String,
        /// Its two values and its place, as a clause.
        text: String,
    },
}

impl Observation {
    /// Whether the node has logged that it now leads the Raft quorum.
    #[must_use]
    pub fn is_raft_election_won(&self) -> bool {
        matches!(self, Observation::RaftState { state, .. } if state == "raft-leader")
    }
}
