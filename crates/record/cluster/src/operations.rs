//! Reassignments, transfers of leadership and upgrades of a supervised cluster. The nodes' metadata is their witness.

use crate::broker_override::BrokerOverride;
use crate::cluster::Cluster;
use crate::fault::FaultType;
use crate::identity::ProcessIdentity;
use crate::node::NodeId;
use crate::own_topics::INTERNAL_TOPICS;
use crate::probe::{PartitionMetadata, ProbeError};
use futures::{StreamExt, TryStreamExt};
use perjury_history::Maintenance;
use std::time::Duration;
use tokio::time::Instant;

/// How long a change may take to show, and replicas to be in sync again. Other faults may be in force meanwhile.
const LIMIT: Duration = Duration::from_secs(30);
/// How long a node that was killed during its upgrade may take to answer: the other fault ends first, and then it recovers its logs.
const RECOVERY_LIMIT: Duration = Duration::from_secs(120);
/// How long one node may take to accept a request.
const REQUEST: Duration = Duration::from_secs(3);
/// How often the metadata is looked at.
const POLL: Duration = Duration::from_millis(50);

/// How many partitions change their leader at a time.
const AT_ONCE: usize = 16;

/// What came of maintenance.
#[derive(Debug)]
pub struct Operated {
    /// What was seen, or why nothing was.
    pub seen: Result<String, String>,
    /// What to change back afterwards.
    pub restore: Option<Restore>,
}

/// A change that maintenance takes back.
#[derive(Debug)]
pub enum Restore {
    /// The partition gets these replicas again.
    Replicas(Vec<NodeId>),
    /// This setting is deleted.
    BrokerSetting(BrokerOverride),
}

impl Cluster {
    /// Does maintenance on the first of `nodes`, or upgrades all of them. `pick` chooses the successor, the directory or the setting.
    pub async fn operate(
        &self,
        what: Maintenance,
        nodes: &[NodeId],
        of: (&str, i32),
        pick: u32,
    ) -> Operated {
        let failed = |why: String| Operated { seen: Err(why), restore: None };
        let lasting = match (what, nodes.first().copied()) {
            (Maintenance::Upgrade, _) => Some(self.upgrade(nodes, of.0).await),
            (Maintenance::Reassign | Maintenance::TransferLeadership, _) => None,
            (_, None) => Some(Err("no node has that role".to_owned())),
            (Maintenance::MoveLogDir, Some(node)) => Some(self.move_log_dir(node, of, pick).await),
            (Maintenance::AlterTopic, Some(node)) => Some(self.alter_topic(node, of.0, pick).await),
            (_, Some(node)) => return self.alter_broker(node, pick).await,
        };
        if let Some(seen) = lasting {
            return Operated { seen, restore: None };
        }
        let Some(now) = self.metadata().partition(of.0, of.1).cloned() else {
            return failed(format!("the metadata has no partition {}-{}", of.0, of.1));
        };
        let wanted = match (what, nodes.first()) {
            (Maintenance::Reassign, Some(node)) => {
                without(&now, *node, &self.driver().nodes(), pick)
            }
            _ => led_by_another(&now, pick),
        };
        match wanted {
            Err(why) => failed(why),
            Ok(wanted) if what == Maintenance::Reassign => Operated {
                seen: self.assign(of, &wanted, false).await,
                restore: Some(Restore::Replicas(now.replicas)),
            },
            Ok(wanted) => Operated { seen: self.assign(of, &wanted, true).await, restore: None },
        }
    }

    /// Takes back what maintenance did to this partition or to a broker.
    ///
    /// # Errors
    /// Why that was not seen.
    pub async fn restore(&self, of: (&str, i32), what: &Restore) -> Result<String, String> {
        match what {
            Restore::Replicas(replicas) => self.assign(of, replicas, false).await,
            Restore::BrokerSetting(setting) => self.delete_override(setting).await,
        }
    }

    /// Moves a partition to these replicas, and waits until they are in sync. With `elect` the first is made its leader.
    ///
    /// # Errors
    /// Why that was not seen.
    pub async fn assign(
        &self,
        of: (&str, i32),
        replicas: &[NodeId],
        elect: bool,
    ) -> Result<String, String> {
        let deadline = Instant::now() + LIMIT;
        let has = |holds: &dyn Fn(&PartitionMetadata) -> bool| {
            self.metadata().partition(of.0, of.1).is_some_and(holds)
        };
        let ids: Vec<i32> = replicas.iter().map(|node| node.0).collect();
        self.ask(of, Some(replicas), deadline).await?;
        let moved =
            || has(&|now| now.replicas == replicas && (elect || now.isr.len() == replicas.len()));
        if !becomes(deadline, moved).await {
            return Err(format!(
                "the replicas {ids:?} were not in sync within {} s",
                LIMIT.as_secs()
            ));
        }
        if !elect {
            return Ok(format!("the metadata has the replicas {ids:?}, all in sync"));
        }
        self.ask(of, None, deadline).await?;
        if becomes(deadline, || has(&|now| now.leader == replicas.first().copied())).await {
            Ok(format!("the metadata has the replicas {ids:?}, and the first leads"))
        } else {
            Err(format!(
                "the first of the replicas {ids:?} did not lead within {} s",
                LIMIT.as_secs()
            ))
        }
    }

    /// Whether every partition of a topic has a leader, and all its replicas in sync.
    #[must_use]
    pub fn is_in_sync(&self, topic: &str) -> bool {
        let mut all = self.metadata().partitions.into_iter().filter(|one| one.topic == topic);
        all.all(|one| one.leader.is_some() && one.isr.len() == one.replicas.len())
    }

    /// Lets the next replica, in the order of node ids, lead each partition of a topic.
    ///
    /// # Errors
    /// Why that was not seen.
    pub async fn rotate_leaders(&self, topic: &str) -> Result<(), String> {
        let all = self.metadata().partitions.into_iter().filter(|one| one.topic == topic);
        let rotated = all.map(|mut one| async move {
            one.replicas.sort_by_key(|node| (Some(*node) <= one.leader, *node));
            self.assign((topic, one.partition), &one.replicas, true).await.map(drop)
        });
        futures::stream::iter(rotated).buffer_unordered(AT_ONCE).try_collect().await
    }

    /// Gives every group and every transactional id another coordinator.
    pub async fn move_coordinators(&self) -> Operated {
        let known = self.metadata().partitions;
        let used =
            Vec::from_iter(INTERNAL_TOPICS.into_iter().filter(|topic| {
                known.iter().any(|one| one.topic == *topic && one.replicas.len() > 1)
            }));
        let seen = if used.is_empty() {
            Err("no internal topic has a follower".to_owned())
        } else {
            let moved =
                futures::future::try_join_all(used.iter().map(|topic| self.rotate_leaders(topic)))
                    .await;
            moved.map(|_| format!("the metadata has new leaders for {}", used.join(" and ")))
        };
        Operated { seen, restore: None }
    }

    /// Goes round the nodes until one accepts a reassignment, or else an election.
    async fn ask(
        &self,
        of: (&str, i32),
        replicas: Option<&[NodeId]>,
        deadline: Instant,
    ) -> Result<(), String> {
        loop {
            let mut why = "the cluster has no node".to_owned();
            let mut worth_repeating = false;
            for address in
                self.driver().nodes().into_iter().filter_map(|node| self.driver().address(node))
            {
                let soon = Instant::now() + REQUEST;
                let asked = async {
                    let mut connection = self.security().connect(&address, soon).await?;
                    match replicas {
                        Some(replicas) => connection.reassign(of, replicas, soon).await,
                        None => connection.elect_preferred(of, soon).await,
                    }
                };
                let Err(error) = asked.await else { return Ok(()) };
                worth_repeating |= is_passing(&error);
                why = error.to_string();
            }
            if !worth_repeating || Instant::now() >= deadline {
                return Err(why);
            }
            tokio::time::sleep(4 * POLL).await;
        }
    }

    /// As operators do it: the next node is stopped only when all replicas of the topic are in sync again.
    async fn upgrade(&self, nodes: &[NodeId], topic: &str) -> Result<String, String> {
        let mut seen = Vec::new();
        for node in nodes {
            let runs = || self.driver().exit_of(*node).is_none();
            if !becomes(Instant::now() + LIMIT, || self.is_in_sync(topic) && runs()).await {
                return Err(format!(
                    "node {node} keeps its version: replicas were out of sync for {} s",
                    LIMIT.as_secs()
                ));
            }
            let old = self.driver().process_of(*node);
            let version = self.driver().upgrade(*node).map_err(|error| error.to_string())?;
            let why = match self.inject(FaultType::Restart, &[*node]).await.pop() {
                Some((_, Ok(witness))) if witness.witnessed => {
                    seen.push(format!("node {node} runs {version}: {}", witness.why));
                    continue;
                }
                Some((_, Ok(witness))) => witness.why,
                Some((_, Err(error))) => error.to_string(),
                None => continue,
            };
            // Another fault may hit the node while it starts. Healing that one starts the new version.
            let Some(new) = self.successor(*node, old).await else {
                return Err(format!("node {node} with {version}: {why}"));
            };
            seen.push(format!("node {node} runs {version}: {why}; later {new} answers"));
        }
        Ok(seen.join("; "))
    }

    /// Waits until the node answers, with another process than `old`.
    async fn successor(
        &self,
        node: NodeId,
        old: Option<ProcessIdentity>,
    ) -> Option<ProcessIdentity> {
        let (address, deadline) = (self.driver().address(node)?, Instant::now() + RECOVERY_LIMIT);
        while Instant::now() < deadline {
            let new = self.driver().process_of(node);
            if new != old
                && self.security().connect(&address, Instant::now() + REQUEST).await.is_ok()
            {
                return new;
            }
            tokio::time::sleep(4 * POLL).await;
        }
        None
    }
}

/// Whether the same request may succeed later.
fn is_passing(error: &ProbeError) -> bool {
    match error {
        ProbeError::Refused { code, .. } => kafka_protocol::ResponseError::try_from_code(*code)
            .is_some_and(|error| error.is_retriable()),
        ProbeError::Version { .. } => false,
        _ => true,
    }
}

pub(crate) async fn becomes(deadline: Instant, holds: impl Fn() -> bool) -> bool {
    while !holds() {
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(POLL).await;
    }
    true
}

/// The replicas with a spare node in the place of this one. Where there is none it is left out, as long as two replicas remain.
fn without(
    now: &PartitionMetadata,
    node: NodeId,
    all: &[NodeId],
    pick: u32,
) -> Result<Vec<NodeId>, String> {
    let spare: Vec<NodeId> =
        all.iter().copied().filter(|one| !now.replicas.contains(one)).collect();
    let successor = spare.get(pick as usize % spare.len().max(1)).copied();
    let replicas: Vec<NodeId> = now
        .replicas
        .iter()
        .filter_map(|one| if *one == node { successor } else { Some(*one) })
        .collect();
    if replicas == now.replicas {
        Err(format!("node {node} has no replica of the partition"))
    } else if successor.is_none() && replicas.len() < 2 {
        Err("there is no node to move the replica to".to_owned())
    } else {
        Ok(replicas)
    }
}

/// The same replicas, with an in-sync follower first.
fn led_by_another(now: &PartitionMetadata, pick: u32) -> Result<Vec<NodeId>, String> {
    let fit: Vec<NodeId> = now.isr.iter().copied().filter(|one| Some(*one) != now.leader).collect();
    let first = *fit.get(pick as usize % fit.len().max(1)).ok_or("no follower is in sync")?;
    let mut replicas = now.replicas.clone();
    replicas.sort_by_key(|one| *one != first);
    Ok(replicas)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(all: &[i32]) -> Vec<NodeId> {
        all.iter().copied().map(NodeId).collect()
    }

    fn partition(replicas: &[i32], isr: &[i32]) -> PartitionMetadata {
        PartitionMetadata {
            topic: "t".into(),
            partition: 0,
            leader: Some(NodeId(replicas[0])),
            leader_epoch: None,
            isr: ids(isr),
            replicas: ids(replicas),
            offline: vec![],
            error: 0,
        }
    }

    #[test]
    fn a_replica_moves_to_a_spare_node_and_the_last_two_are_never_taken() {
        let (three, two) = (partition(&[1, 2, 3], &[1, 2, 3]), partition(&[1, 2], &[1, 2]));
        assert_eq!(without(&three, NodeId(2), &ids(&[1, 2, 3, 4]), 7), Ok(ids(&[1, 4, 3])));
        assert_eq!(without(&three, NodeId(1), &ids(&[1, 2, 3]), 7), Ok(ids(&[2, 3])));
        assert!(without(&two, NodeId(1), &ids(&[1, 2]), 0).is_err());
        assert!(without(&two, NodeId(3), &ids(&[1, 2, 3]), 0).is_err());
    }

    #[test]
    fn leadership_goes_only_to_a_follower_that_is_in_sync() {
        for pick in 0..3 {
            assert_eq!(led_by_another(&partition(&[1, 2, 3], &[1, 3]), pick), Ok(ids(&[3, 1, 2])));
        }
        assert!(led_by_another(&partition(&[1, 2, 3], &[1]), 0).is_err());
    }
}
