//! What only a watch records.

use perjury_history::note::Observation;
use perjury_history::watch::{Risk, TopicLoss};

/// The topic of a watch is no longer there.
#[derive(Debug)]
pub struct LostTopic {
    /// The row that says so.
    pub row: usize,
    /// Its name.
    pub topic: String,
    how: TopicLoss,
}

impl LostTopic {
    /// What shows that, as a clause.
    pub fn clause(&self) -> String {
        let topic = &self.topic;
        match self.how {
            TopicLoss::NewTopicId => format!("the topic {topic} was deleted and created again"),
            TopicLoss::NewClusterId => "the cluster has a new id".to_owned(),
            TopicLoss::Vanished => format!("the topic {topic} has vanished"),
        }
    }
}

/// What only a watch records.
#[derive(Debug, Default)]
pub struct Watched {
    /// The first loss of its topic.
    pub lost_topic: Option<LostTopic>,
    /// What was not watched, what was at risk and which settings changed, as sentences.
    pub notes: Vec<String>,
    /// Whether committed offsets had a single copy.
    pub has_unreplicated_offsets: bool,
}

impl Watched {
    pub(super) fn see(&mut self, row: usize, seen: Observation) {
        match seen {
            Observation::TopicLost { topic, how } => {
                self.lost_topic.get_or_insert(LostTopic { row, topic, how });
            }
            Observation::NotWatched { what, why } => {
                self.notes.push(format!("Not watched: {what}, since {why}."));
            }
            Observation::Risk { topic, kind, text } => {
                self.has_unreplicated_offsets |=
                    kind == Risk::OneReplica && topic == "__consumer_offsets";
                self.notes.push(text);
            }
            Observation::SettingChanged { text, .. } => {
                self.notes.push(format!("The setting {text}."))
            }
            _ => {}
        }
    }
}
