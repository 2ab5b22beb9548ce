//! Follows the quorum of KRaft controllers. Brokers serve clients without it, until the first of them needs an election.

use perjury_cluster::probe::{ProbeError, Quorum};
use perjury_history::recovery::Task;
use perjury_worker::session::Shared;
use perjury_worker::workloads::watch::any_broker;
use std::time::Duration;
use tokio::time::Instant;

/// A broker that finds no controller keeps trying for a minute, and does not answer meanwhile.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
const NOT_LEADER_OR_FOLLOWER: i16 = 6;
const REQUEST_TIMED_OUT: i16 = 7;
const CLUSTER_AUTHORIZATION_FAILED: i16 = 31;
const NOT_CONTROLLER: i16 = 41;

pub(super) const QUORUM: &str = "the controller quorum";
/// The log that the controllers replicate.
pub(super) const METADATA_LOG: &str = "__cluster_metadata-0";

async fn describe(shared: &Shared) -> Result<Quorum, ProbeError> {
    any_broker(shared).await?.quorum(Instant::now() + ANSWER_LIMIT).await
}

/// Whether the quorum can be watched.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Sight {
    /// It can, even if it has no leader from the start.
    Described,
    /// The cluster has no KRaft controllers.
    Absent,
    /// Why it cannot, as the end of a sentence.
    Hidden(String),
}

pub(super) async fn sight(shared: &Shared) -> Sight {
    match describe(shared).await {
        Ok(_)
        | Err(
            ProbeError::Timeout { .. }
            | ProbeError::Refused {
                code: NOT_LEADER_OR_FOLLOWER | REQUEST_TIMED_OUT | NOT_CONTROLLER,
                ..
            },
        ) => Sight::Described,
        Err(ProbeError::Version { .. }) => Sight::Absent,
        Err(ProbeError::Refused { code: CLUSTER_AUTHORIZATION_FAILED, .. }) => {
            Sight::Hidden("the ACLs deny Describe on the cluster".to_owned())
        }
        Err(error) => Sight::Hidden(format!("DescribeQuorum failed: {error}")),
    }
}

/// Tells whether the quorum is whole again.
#[derive(Debug, Default)]
pub(super) struct QuorumCheck {
    /// The high watermark of the first answer. It moves on twice a second, so voters only have to reach this one.
    target: Option<i64>,
}

impl QuorumCheck {
    /// Asks once. Returns what the quorum has not done yet, if anything.
    pub(super) async fn missing(&mut self, shared: &Shared) -> Option<Task> {
        self.judge(describe(shared).await.ok())
    }

    fn judge(&mut self, quorum: Option<Quorum>) -> Option<Task> {
        // A new leader has no high watermark until a majority follows it.
        let Some(quorum) = quorum.filter(|one| one.leader.0 >= 0 && one.high_watermark >= 0) else {
            return Some(Task::Quorum);
        };
        let target = *self.target.get_or_insert(quorum.high_watermark);
        quorum.voter_ends.iter().any(|end| *end < target).then_some(Task::Replicate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_cluster::NodeId;

    #[test]
    fn a_quorum_needs_a_leader_and_voters_that_have_caught_up() {
        let quorum = |leader, high_watermark, ends: [i64; 3]| {
            Some(Quorum { leader: NodeId(leader), high_watermark, voter_ends: ends.into() })
        };
        let mut check = QuorumCheck::default();
        assert_eq!(check.judge(None), Some(Task::Quorum));
        assert_eq!(check.judge(quorum(-1, 9, [9, 9, 9])), Some(Task::Quorum));
        assert_eq!(check.judge(quorum(1, -1, [9, -1, -1])), Some(Task::Quorum));
        assert_eq!(check.judge(quorum(1, 10, [10, 10, 4])), Some(Task::Replicate));
        assert_eq!(check.judge(quorum(1, 12, [12, 12, 11])), None);
    }
}
