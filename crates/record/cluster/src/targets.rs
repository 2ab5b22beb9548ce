//! Choosing the nodes that a fault hits by the role that they have at that moment.
//!
//! There is no randomness in here: a random choice comes in as a number that the caller drew from
//! its seed, so that the whole schedule follows from one seed.

use crate::node::NodeId;
use crate::own_topics::INTERNAL_TOPICS;
use crate::probe::ClusterMetadata;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// Which nodes a fault hits, by their role at that moment. Its form in plans and histories is its
/// name, such as `leader` or `node:2`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Target {
    /// The leader of the fault's topic-partition.
    Leader,
    /// A follower of the fault's topic-partition.
    Follower,
    /// Every follower of the fault's topic-partition.
    Followers,
    /// Every node.
    All,
    /// The controller.
    Controller,
    /// A coordinator of groups or transactions: a leader of Kafka's own topics for them.
    Coordinator,
    /// A node that stores the state of share groups.
    ShareCoordinator,
    /// Any node.
    Random,
    /// The node of the event on which the fault fires.
    Involved,
    /// This node.
    Node(NodeId),
}

/// The roles by their names.
const ROLES: [(&str, Target); 9] = [
    ("leader", Target::Leader),
    ("follower", Target::Follower),
    ("followers", Target::Followers),
    ("controller", Target::Controller),
    ("coordinator", Target::Coordinator),
    ("share-coordinator", Target::ShareCoordinator),
    ("random", Target::Random),
    ("all", Target::All),
    ("involved", Target::Involved),
];

impl Target {
    /// The nodes among `nodes` that have the role according to `metadata`, ascending and at least one. Leaders and
    /// followers are those of partition `partition` of `topic`; `pick`, modulo their number, chooses among several
    /// candidates.
    ///
    /// # Errors
    /// Why no node has it.
    pub fn resolve(
        self,
        (topic, partition): (&str, i32),
        pick: u32,
        metadata: &ClusterMetadata,
        nodes: &[NodeId],
    ) -> Result<Vec<NodeId>, String> {
        let known = || {
            let found = metadata.partition(topic, partition);
            found.ok_or_else(|| format!("the metadata has no partition {topic}-{partition}"))
        };
        let (role, mut found) = match self {
            Self::Leader => ("leader", Vec::from_iter(known()?.leader)),
            Self::Follower | Self::Followers => {
                let (leader, replicas) = (known()?.leader, &known()?.replicas);
                let followers = replicas.iter().copied().filter(|node| Some(*node) != leader);
                ("follower", followers.collect())
            }
            Self::Controller => ("controller", Vec::from_iter(metadata.controller)),
            Self::Coordinator => ("coordinator", coordinators(metadata, &INTERNAL_TOPICS)),
            Self::ShareCoordinator => {
                ("share coordinator", coordinators(metadata, &["__share_group_state"]))
            }
            Self::All | Self::Random => ("there", nodes.to_vec()),
            Self::Involved => ("involved", Vec::new()),
            Self::Node(node) => ("there", vec![node]),
        };
        // A single node has every role that a fault can be aimed at.
        if found.is_empty() && nodes.len() == 1 && self != Self::Involved {
            found = nodes.to_vec();
        }
        if found.is_empty() {
            return Err(format!("no node is {role} now"));
        }
        found.sort_unstable();
        if matches!(
            self,
            Self::Follower | Self::Coordinator | Self::ShareCoordinator | Self::Random
        ) {
            found = vec![found[pick as usize % found.len()]];
        }
        match found.iter().find(|node| !nodes.contains(node)) {
            Some(stranger) => Err(format!("there is no node {stranger}")),
            None => Ok(found),
        }
    }
}

/// The leaders of the topics that Kafka keeps offsets and transactions in. Their partitions' leaders
/// coordinate the groups and transactional ids that hash to them.
fn coordinators(metadata: &ClusterMetadata, topics: &[&str]) -> Vec<NodeId> {
    let own = metadata.partitions.iter().filter(|p| topics.contains(&p.topic.as_str()));
    let leaders: BTreeSet<_> = own.filter_map(|p| p.leader).collect();
    leaders.into_iter().collect()
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self, ROLES.iter().find(|(_, role)| role == self)) {
            (Target::Node(node), _) => write!(f, "node:{node}"),
            (_, role) => f.write_str(role.map_or("", |(name, _)| name)),
        }
    }
}

impl From<Target> for String {
    fn from(target: Target) -> String {
        target.to_string()
    }
}

impl TryFrom<String> for Target {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl std::str::FromStr for Target {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        if let Some(node) = s.strip_prefix("node:").and_then(|node| node.parse().ok()) {
            return Ok(Target::Node(NodeId(node)));
        }
        ROLES.iter().find(|(name, _)| *name == s).map(|(_, role)| *role).ok_or_else(|| {
            let names = ROLES.map(|(name, _)| name).join(", ");
            format!("there is no target {s:?}; the targets are: {names} and node:NUMBER")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::PartitionMetadata;

    const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

    fn metadata(leaders: &[Option<i32>]) -> ClusterMetadata {
        let partition = |(index, leader): (usize, &Option<i32>)| PartitionMetadata {
            topic: "t".into(),
            partition: i32::try_from(index).unwrap(),
            leader: leader.map(NodeId),
            leader_epoch: Some(0),
            isr: NODES.to_vec(),
            replicas: vec![NodeId(3), NodeId(1), NodeId(2)],
            offline: vec![],
            error: 0,
        };
        ClusterMetadata {
            controller: Some(NodeId(2)),
            partitions: leaders.iter().enumerate().map(partition).collect(),
            ..ClusterMetadata::default()
        }
    }

    #[test]
    fn each_role_finds_its_nodes() {
        let metadata = metadata(&[Some(1), Some(3)]);
        let cases = [
            (Target::Leader, 0, vec![3]),
            (Target::Follower, 0, vec![1]),
            (Target::Follower, 7, vec![2]),
            (Target::Followers, 0, vec![1, 2]),
            (Target::Controller, 0, vec![2]),
            (Target::All, 0, vec![1, 2, 3]),
            (Target::Random, 3, vec![1]),
            (Target::Node(NodeId(3)), 0, vec![3]),
        ];
        for (target, pick, expected) in cases {
            let nodes: Vec<_> = expected.into_iter().map(NodeId).collect();
            assert_eq!(target.resolve(("t", 1), pick, &metadata, &NODES), Ok(nodes), "{target}");
        }
    }

    #[test]
    fn a_role_that_nobody_has_is_an_error_and_not_a_guess() {
        let leaderless = metadata(&[None]);
        let cases = [
            (Target::Leader, ("t", 0)),
            (Target::Leader, ("t", 1)),
            (Target::Follower, ("other", 0)),
            (Target::Followers, ("other", 0)),
            (Target::Node(NodeId(9)), ("t", 0)),
        ];
        for (target, of) in cases {
            assert!(target.resolve(of, 0, &leaderless, &NODES).is_err(), "{target}");
        }
        assert!(Target::All.resolve(("t", 0), 0, &leaderless, &[]).is_err());
        assert!(Target::Random.resolve(("t", 0), 0, &leaderless, &[]).is_err());
        assert!(Target::Controller.resolve(("t", 0), 0, &leaderless, &NODES[..1]).is_err());
    }

    #[test]
    fn names_survive_their_json_form_and_unknown_ones_are_told_what_exists() {
        for name in ["leader", "followers", "controller", "coordinator", "random", "all", "node:2"]
        {
            let target: Target = name.parse().unwrap();
            assert_eq!(serde_json::to_value(target).unwrap(), name);
        }
        assert!("node:two".parse::<Target>().unwrap_err().contains("node:NUMBER"));
    }
}
