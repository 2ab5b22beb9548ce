//! Keeps other people's topics out of what a run records of a cluster that it shares with them.

use crate::probe::ClusterMetadata;
use parking_lot::Mutex;
use perjury_history::note::Observation;
use std::collections::BTreeSet;

/// Kafka's own topics. Their leaders are the coordinators and the controller.
pub const INTERNAL_TOPICS: [&str; 3] =
    ["__consumer_offsets", "__transaction_state", "__cluster_metadata"];

/// The topics of a run, and the names of the others that it has come across.
#[derive(Debug)]
pub(crate) struct OwnTopics {
    prefix: String,
    others: Mutex<BTreeSet<String>>,
}

impl OwnTopics {
    pub(crate) fn new(prefix: &str) -> Self {
        Self { prefix: prefix.to_owned(), others: Mutex::default() }
    }

    fn has(&self, topic: &str) -> bool {
        topic.starts_with(&self.prefix) || INTERNAL_TOPICS.contains(&topic)
    }

    /// Takes the other topics out of a broker's answer.
    pub(crate) fn narrow(&self, metadata: &mut ClusterMetadata) {
        let others = metadata.partitions.extract_if(.., |partition| !self.has(&partition.topic));
        self.others.lock().extend(others.map(|partition| partition.topic));
        metadata.topic_ids.retain(|topic, _| self.has(topic));
        metadata.topic_errors.retain(|topic, _| self.has(topic));
    }

    /// Whether an observation may be recorded. A broker can log a topic before any metadata has listed it.
    pub(crate) fn admits(&self, seen: &Observation) -> bool {
        match seen {
            Observation::Replica(note) => self.has(&note.topic),
            Observation::TopicDiscarded { topic, .. } => self.has(topic),
            _ => true,
        }
    }

    /// A broker's log line without the names of other topics.
    pub(crate) fn mask(&self, line: &str) -> String {
        let others = self.others.lock();
        let is_of_name = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        let mut masked = String::with_capacity(line.len());
        for piece in line.split_inclusive(|c| !is_of_name(c)) {
            let word = piece.trim_end_matches(|c| !is_of_name(c));
            // A partition's number, the suffix of a folder or a full stop may follow the name.
            let ends = word.rmatch_indices(['-', '.']).map(|(at, _)| at);
            let end =
                [word.len()].into_iter().chain(ends).find(|end| others.contains(&word[..*end]));
            match end.filter(|_| !word.starts_with(&self.prefix)) {
                Some(end) => masked.extend(["other-topic", &piece[end..]]),
                None => masked.push_str(piece),
            }
        }
        masked
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_line_keeps_only_the_names_of_the_runs_topics() {
        let own = OwnTopics::new("perjury-queue-1a");
        own.others.lock().extend(["pay.roll", "perjury"].map(String::from));
        assert_eq!(
            own.mask(
                "Set(pay.roll-3, perjury-queue-1a-0) in /d/pay.roll-3.9f-delete of pay.roll. é"
            ),
            "Set(other-topic-3, perjury-queue-1a-0) in /d/other-topic-3.9f-delete of other-topic. é"
        );
        let discarded =
            |topic: &str| Observation::TopicDiscarded { topic: topic.into(), line: String::new() };
        assert!(own.admits(&discarded("perjury-queue-1a-out")) && !own.admits(&discarded("new")));
    }
}
