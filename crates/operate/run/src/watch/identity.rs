//! Tells whether the topic is still the one that the history's records were written to.

use perjury_cluster::probe::ClusterMetadata;
use perjury_history::watch::{Ids, TopicLoss};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// For how long no broker must have known a topic. One that has just started may lag behind the controller.
const UNKNOWN_FOR: Duration = Duration::from_secs(5);
const UNKNOWN_TOPIC: i16 = 3;

pub(super) struct Identity {
    /// Those that were seen first, or in an earlier run.
    pub(super) ids: Ids,
    unknown_since: Option<Instant>,
}

impl Identity {
    pub(super) fn new(ids: Ids) -> Self {
        Identity { ids, unknown_since: None }
    }

    /// Compares with the metadata of the brokers that are not `away`.
    pub(super) fn see(
        &mut self,
        topic: &str,
        known: &ClusterMetadata,
        away: &BTreeSet<i32>,
    ) -> Option<TopicLoss> {
        let differs = |first: &mut Option<String>, now: Option<&String>| {
            now.is_some_and(|now| first.get_or_insert_with(|| now.clone()) != now)
        };
        if differs(&mut self.ids.cluster_id, known.cluster_id.as_ref()) {
            return Some(TopicLoss::NewClusterId);
        } else if differs(&mut self.ids.topic_id, known.topic_ids.get(topic)) {
            return Some(TopicLoss::NewTopicId);
        }
        let all_answer =
            !known.brokers.is_empty() && known.brokers.iter().all(|one| !away.contains(&one.id.0));
        let is_unknown = all_answer && known.topic_errors.get(topic) == Some(&UNKNOWN_TOPIC);
        self.unknown_since = is_unknown.then(|| self.unknown_since.unwrap_or_else(Instant::now));
        self.unknown_since
            .filter(|since| since.elapsed() >= UNKNOWN_FOR)
            .map(|_| TopicLoss::Vanished)
    }
}
