//! The life of topics and partitions.

use super::{ANY_VERSION, Effect, Operation, accepted, is_default, named};
use crate::answer::{Answer, Committed};
use crate::departure::{Departure, Expected, Judged, demand_within};
use crate::generator::Draw;
use crate::model::Model;
use perjury_report::catalogue::sequences::{MISSING_DATA, UNEXPECTED_DATA, WRONG_ANSWER};
use perjury_report::words::counted;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

/// Few names, so that they are used again.
const NAMES: [&str; 3] = ["a", "a", "b"];
const PARTITIONS_MAX: i64 = 4;

/// Creates a topic, which may exist already.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CreateTopic {
    pub topic: String,
    pub partitions: i64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub settings: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub validate_only: bool,
    /// Whether a Metadata request creates it, with the broker's defaults.
    #[serde(default, skip_serializing_if = "is_default")]
    pub automatically: bool,
}

impl Operation for CreateTopic {
    const WEIGHT: u32 = 2;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let automatically = model.space.creates_topics && draw.option("automatic creation");
        let count = if draw.uses("settings") && !automatically { draw.range(1..=6) } else { 0 };
        Some(CreateTopic {
            topic: draw.pick(NAMES)?.to_owned(),
            partitions: if draw.uses("partitions") { draw.range(1..=3) } else { 1 },
            settings: (0..count)
                .filter_map(|_| super::settings::draw_setting(model, draw))
                .collect(),
            validate_only: !automatically && draw.one_in(12),
            automatically,
        })
    }

    fn simpler(&self) -> Vec<Self> {
        let without = |name: &String| {
            let mut simpler = self.clone();
            simpler.settings.remove(name);
            simpler
        };
        let others = [
            Self { settings: BTreeMap::new(), ..self.clone() },
            Self { partitions: 1, ..self.clone() },
            Self {
                automatically: false,
                partitions: if self.automatically { PARTITIONS_MAX } else { self.partitions },
                ..self.clone()
            },
        ];
        others.into_iter().chain(self.settings.keys().map(without)).collect()
    }
}

impl Effect for CreateTopic {
    fn api(&self) -> Option<&'static str> {
        Some(if self.automatically { "Metadata" } else { "CreateTopics" })
    }

    fn features(&self) -> Vec<String> {
        let mut all = named([
            (self.validate_only, "validateOnly"),
            (self.automatically, "automatic creation"),
        ]);
        all.extend(self.settings.keys().map(|name| super::settings::feature(name)));
        all
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        (!self.automatically || !model.topics.contains_key(&self.topic)).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let exists = model.topics.contains_key(&self.topic);
        self.settings.iter().for_each(|(name, value)| model.note_request(&self.topic, name, value));
        match &answer.error {
            Some(_) if exists || !self.settings.is_empty() => Ok(()),
            Some(error) if self.automatically => {
                Err(Departure::Unknown(format!("a topic may still be created after {error}")))
            }
            Some(_) if answer.has_error(&["TOPIC_ALREADY_EXISTS"]) => {
                Err(Expected::Success.violated(&UNEXPECTED_DATA, "a topic exists that should not"))
            }
            Some(_) => accepted("CreateTopics", answer),
            None if exists => {
                Err(Departure::Difference("CreateTopics succeeds for a topic that exists".into()))
            }
            None if self.validate_only => Ok(()),
            None => {
                let partitions = answer.partitions.filter(|_| self.automatically);
                let topic = model.create_topic(&self.topic, partitions.unwrap_or(self.partitions));
                self.settings.iter().for_each(|(name, value)| topic.set(name, value));
                Ok(())
            }
        }
    }
}

impl fmt::Display for CreateTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.automatically {
            return write!(f, "let the broker create topic {}", self.topic);
        }
        let verb = if self.validate_only { "only validate" } else { "create" };
        let partitions = counted(self.partitions.unsigned_abs(), "partition", "partitions");
        write!(f, "{verb} topic {} with {partitions}", self.topic)?;
        self.settings.iter().try_for_each(|(name, value)| write!(f, ", {name}={value}"))
    }
}

/// Asks for the partitions of a topic, which may not exist.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DescribeTopic {
    pub topic: String,
}

impl Operation for DescribeTopic {
    const WEIGHT: u32 = 2;

    fn generate(_: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(DescribeTopic { topic: draw.pick(NAMES)?.to_owned() })
    }
}

impl Effect for DescribeTopic {
    fn api(&self) -> Option<&'static str> {
        Some("Metadata")
    }

    fn features(&self) -> Vec<String> {
        named([(true, "Metadata")])
    }

    fn is_read(&self) -> bool {
        true
    }

    /// Before version 4, asking for a topic may create it.
    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        if model.topics.contains_key(&self.topic) { ANY_VERSION } else { 4..=i16::MAX }
    }

    fn fit(&mut self, _: &Model<'_>) -> Option<()> {
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        match (model.topics.get(&self.topic), &answer.error) {
            (None, Some(_)) => Ok(()),
            (None, None) => {
                Err(Expected::Refusal.violated(&UNEXPECTED_DATA, "a topic exists that should not"))
            }
            (Some(_), Some(_)) => {
                Err(Expected::Success.violated(&MISSING_DATA, "a topic is missing"))
            }
            (Some(topic), None) => {
                let count = i64::try_from(topic.logs.len()).unwrap_or(i64::MAX);
                demand_within(
                    ("partitions", answer.partitions),
                    count..=count,
                    &WRONG_ANSWER,
                    "the number of partitions is wrong",
                )
            }
        }
    }
}

impl fmt::Display for DescribeTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "describe topic {}", self.topic)
    }
}

/// Gives a topic one more partition.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AddPartitions {
    pub topic: String,
    pub count: i64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub validate_only: bool,
}

impl Operation for AddPartitions {
    const WEIGHT: u32 = 2;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(AddPartitions {
            topic: draw.pick(model.topics.keys())?.clone(),
            count: 0,
            validate_only: draw.one_in(6),
        })
    }
}

impl Effect for AddPartitions {
    fn api(&self) -> Option<&'static str> {
        Some("CreatePartitions")
    }

    fn features(&self) -> Vec<String> {
        named([(true, "CreatePartitions"), (self.validate_only, "validateOnly")])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.count = i64::try_from(model.topics.get(&self.topic)?.logs.len()).ok()? + 1;
        (self.count <= PARTITIONS_MAX).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        accepted("CreatePartitions", answer)?;
        if !self.validate_only {
            model.extend_topic(&self.topic, self.count);
        }
        Ok(())
    }
}

impl fmt::Display for AddPartitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.validate_only { "only validate extending" } else { "extend" };
        write!(f, "{verb} topic {} to {} partitions", self.topic, self.count)
    }
}

/// Deletes a topic.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DeleteTopic {
    pub topic: String,
}

impl Operation for DeleteTopic {
    const WEIGHT: u32 = 2;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(DeleteTopic { topic: draw.pick(model.topics.keys())?.clone() })
    }
}

impl Effect for DeleteTopic {
    fn api(&self) -> Option<&'static str> {
        Some("DeleteTopics")
    }

    fn features(&self) -> Vec<String> {
        named([(true, "DeleteTopics")])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        accepted("DeleteTopics", answer)?;
        model.topics.remove(&self.topic);
        model.deleted.insert(self.topic.clone());
        for producer in model.producers.values_mut() {
            producer.sequences.retain(|place, _| place.topic != self.topic);
            producer.last_batches.retain(|place, _| place.topic != self.topic);
        }
        // Kafka deletes the topic's committed offsets, but only some time later.
        let positions = model.groups.values_mut().flat_map(|group| &mut group.positions);
        for (_, position) in positions.filter(|(place, _)| place.topic == self.topic) {
            position.possible.push(Committed::NONE);
            position.changes += 1;
        }
        Ok(())
    }
}

impl fmt::Display for DeleteTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delete topic {}", self.topic)
    }
}
