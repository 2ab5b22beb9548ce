//! Topic-partitions, which the newest versions of some APIs name by the id of their topic (KIP-516).

use kafka_protocol::protocol::StrBytes;
use parking_lot::RwLock;
use std::collections::HashMap;
use std::fmt;
use uuid::Uuid;

/// A topic-partition as a message names it. It is written `orders-2`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Partition {
    /// The name of its topic; empty if the message has only an id, and that is unknown.
    pub topic: StrBytes,
    /// The id of its topic; nil if the message has the name.
    pub topic_id: Uuid,
    /// Its number.
    pub index: i32,
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.topic.as_str() {
            "" => write!(f, "{}-{}", self.topic_id.simple(), self.index),
            name => write!(f, "{name}-{}", self.index),
        }
    }
}

/// The names of topics by their ids. It learns them from every Metadata response that is read with it.
#[derive(Debug, Default)]
pub struct TopicIds(RwLock<HashMap<Uuid, StrBytes>>);

impl TopicIds {
    /// Notes the name of an id.
    pub fn insert(&self, id: Uuid, name: &str) {
        if !id.is_nil() && !self.0.read().contains_key(&id) {
            // A copy, since the name would otherwise keep its whole message in memory.
            self.0.write().insert(id, StrBytes::from_string(name.to_owned()));
        }
    }

    /// A partition of the topic with this name, or else with this id.
    pub(crate) fn partition(&self, name: &StrBytes, topic_id: Uuid, index: i32) -> Partition {
        let known = || self.0.read().get(&topic_id).cloned().unwrap_or_default();
        Partition { topic: if name.is_empty() { known() } else { name.clone() }, topic_id, index }
    }
}

/// Each partition in a list of topics, with its entry. The arguments name the fields that the message has.
macro_rules! by_partition {
    ($ids:expr, $topics:expr, $(name $name:ident,)? $(id $id:ident,)? each $partitions:ident $(. $index:ident)?) => {
        $topics.iter().flat_map(|topic| {
            topic.$partitions.iter().map(|one| {
                let name = [$(&topic.$name.0,)? &$crate::topics::NO_NAME][0];
                let id = [$(topic.$id,)? uuid::Uuid::nil()][0];
                ($ids.partition(name, id, (*one)$(.$index)?), one)
            })
        })
    };
}

pub(crate) use by_partition;

pub(crate) static NO_NAME: StrBytes = StrBytes::from_static_str("");
