//! Stale metadata: what brokers really said of each partition before its leader last changed.

use super::frame::{Frame, RequestHead};
use super::rewrite::{RewriteError, edit};
use kafka_protocol::messages::MetadataResponse;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition as Partition;
use std::collections::HashMap;

/// A client may ask about every topic of somebody's cluster.
const PARTITIONS_MAX: usize = 10_000;

#[derive(Debug)]
struct Known {
    now: Partition,
    before: Option<Partition>,
}

#[derive(Debug, Default)]
pub(super) struct Leaders(HashMap<(String, i32), Known>);

impl Leaders {
    /// Notes the leaders in a Metadata response. If it `goes_back`, returns the response with the previous ones.
    pub(super) fn pass(
        &mut self,
        head: RequestHead,
        response: &Frame,
        goes_back: bool,
    ) -> Result<Option<Frame>, RewriteError> {
        edit("Metadata", head, response, |body| self.see(body, goes_back))
    }

    fn see(&mut self, body: &mut MetadataResponse, goes_back: bool) -> bool {
        let mut is_changed = false;
        for topic in &mut body.topics {
            let name = topic.name.as_ref().map(|name| name.to_string()).unwrap_or_default();
            for now in topic.partitions.iter_mut().filter(|one| one.leader_id.0 >= 0) {
                if self.0.len() >= PARTITIONS_MAX {
                    self.0.clear();
                }
                let known = self
                    .0
                    .entry((name.clone(), now.partition_index))
                    .or_insert_with(|| Known { now: now.clone(), before: None });
                if known.now.leader_id != now.leader_id {
                    known.before = Some(std::mem::replace(&mut known.now, now.clone()));
                }
                // No broker names a leader without its address.
                let is_listed = |old: &&Partition| {
                    goes_back && body.brokers.iter().any(|one| one.node_id == old.leader_id)
                };
                if let Some(before) = known.before.as_ref().filter(is_listed) {
                    (*now, is_changed) = (before.clone(), true);
                }
            }
        }
        is_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::metadata_response::{
        MetadataResponseBroker, MetadataResponseTopic,
    };

    #[test]
    fn only_a_listed_broker_that_has_led_is_named() {
        let mut leaders = Leaders::default();
        let mut stale = |leader: i32, brokers: &[i32]| {
            let topic = MetadataResponseTopic::default()
                .with_partitions(vec![Partition::default().with_leader_id(leader.into())]);
            let brokers =
                brokers.iter().map(|&id| MetadataResponseBroker::default().with_node_id(id.into()));
            let mut body = MetadataResponse::default()
                .with_topics(vec![topic])
                .with_brokers(brokers.collect());
            leaders.see(&mut body, true);
            body.topics[0].partitions[0].leader_id.0
        };
        assert_eq!([stale(1, &[1, 2]), stale(2, &[2]), stale(2, &[1, 2])], [1, 2, 1]);
    }
}
