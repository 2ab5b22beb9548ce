//! Takes in the rows of the nemesis and of the cluster.

use super::cluster::Cluster;
use super::faults::{ForeignFault, Nature};
use super::leaders::{Election, ObservedPartition};
use crate::brokers::exposure::Exposures;
use crate::brokers::leaders::ElectionRequest;
use perjury_history::note::{ClusterNote, FaultNote, FaultPhase, Observation};
use perjury_history::stored::{LateEnd, StoredLog};
use std::collections::BTreeMap;

/// What a recorder guarantees, and when its history ends.
#[derive(Debug, Clone, Copy)]
pub struct Recorded {
    /// Whether it watched the leaders of the partitions whose leaders it names.
    pub watches_leaders: bool,
    /// Whether there were no further faults.
    pub has_all_faults: bool,
}

/// A cluster while its history is read. Rows have to come in their order.
#[derive(Debug, Default)]
pub struct Builder {
    cluster: Cluster,
    /// The current leader of each partition.
    leading: BTreeMap<String, i32>,
    /// Rows about leaders that have no time, or that are the first of their partition and name a predecessor.
    other_elections: BTreeMap<String, Vec<Election>>,
    /// The leader epoch in the last answer to a client about each partition.
    answered_epochs: BTreeMap<String, i64>,
    /// Answers to clients with another leader epoch than the answer before.
    elections_in_answers: BTreeMap<String, Vec<Election>>,
    requests: Vec<ElectionRequest>,
}

impl Builder {
    /// Takes in a step of a fault.
    pub fn fault(&mut self, row: usize, time: Option<i64>, note: FaultNote, nature: Nature) {
        let healing = (note.phase == FaultPhase::Healed).then_some(note.witnessed != Some(false));
        let fault = self.cluster.faults.see(row, time, note, nature, &self.leading);
        // The end of a fault between clients and brokers says nothing about a broker's start.
        if let Some(is_witnessed) = healing.filter(|_| !fault.is_of_frames()) {
            self.cluster.brokers.healed(&fault.nodes, is_witnessed);
        }
    }

    /// Takes in a row of another tool's nemesis.
    pub fn foreign_fault(&mut self, fault: ForeignFault) {
        self.cluster.faults.see_foreign(fault);
    }

    /// Takes in an observation of the cluster.
    pub fn cluster(&mut self, row: usize, time: Option<i64>, note: &ClusterNote) {
        let seen_at = note.at.and_then(|at| i64::try_from(at).ok()).or(time);
        seen_at.inspect(|time| self.cluster.logs.see(row, *time, note));
        self.cluster.brokers.see(row, seen_at, note, self.cluster.faults.timeline());
        match &note.seen {
            Observation::Leader(change) if let Some(to) = change.to => {
                let known = self.leading.insert(change.key(), to);
                if known.or(change.from).is_some_and(|before| before != to) {
                    if known.is_none() || time.is_none() {
                        let elections = self.other_elections.entry(change.key()).or_default();
                        elections.push(Election { time, row, leader: Some(to) });
                    }
                    self.cluster.leader_changes.add(change.key(), time);
                }
            }
            Observation::Election(election) => self.cluster.faults.see_election(election),
            _ => {}
        }
    }

    /// Takes in the leader epoch that a client was told about a partition.
    pub fn answered_epoch(&mut self, row: usize, time: Option<i64>, key: &str, epoch: i64) {
        if self.answered_epochs.insert(key.to_owned(), epoch).is_some_and(|before| before != epoch)
        {
            let elections = self.elections_in_answers.entry(key.to_owned()).or_default();
            elections.push(Election { time, row, leader: None });
        }
    }

    /// Takes in a request for an unclean election.
    pub fn unclean_election(&mut self, request: ElectionRequest) {
        self.requests.push(request);
    }

    /// Takes in a part of a log that the run has read from segments.
    pub fn stored_log(&mut self, row: usize, log: StoredLog) {
        self.cluster.stored.see(row, log);
    }

    /// Takes in all EndTxn requests that the proxy delivered late.
    pub fn late_ends(&mut self, requests: Vec<LateEnd>) {
        self.cluster.late_ends.get_or_insert_default().extend(requests);
    }

    /// Says whether clients are at work from now on. Before and after that, Perjury starts and stops brokers without a fault.
    pub fn set_running(&mut self, is_running: bool) {
        self.cluster.brokers.set_running(is_running);
    }

    /// What the rows have shown.
    #[must_use]
    pub fn finish(self, Recorded { watches_leaders, has_all_faults }: Recorded) -> Cluster {
        let Builder { mut cluster, other_elections, elections_in_answers, requests, .. } = self;
        cluster.logs.finish();
        let replicas = cluster.logs.brokers_with_replicas().filter(|_| watches_leaders);
        cluster.faults.finish(|node| replicas.as_ref().is_none_or(|all| all.contains(&node)));
        cluster.leader_changes.finish();
        let mut partitions = BTreeMap::<String, ObservedPartition>::new();
        for (key, mut one) in cluster.logs.observed() {
            let is_led = !one.leaders.is_empty();
            let holders = || replicas.clone().filter(|_| is_led);
            one.replicas = one.replicas.filter(|_| watches_leaders).or_else(holders);
            (one.is_watched, one.has_all_faults) = (watches_leaders, has_all_faults);
            partitions.insert(key.clone(), one);
        }
        for (key, elections) in elections_in_answers {
            let partition = partitions.entry(key).or_default();
            // A client may ask long after the election that the recorder has seen.
            if !(watches_leaders && partition.leaders.iter().any(|leader| leader.epoch.is_some())) {
                partition.elections.extend(elections);
            }
        }
        for (key, elections) in other_elections {
            partitions.entry(key).or_default().elections.extend(elections);
        }
        cluster.exposures =
            Exposures::new(partitions, replicas, requests, (&cluster.faults, &cluster.logs));
        cluster
    }
}
