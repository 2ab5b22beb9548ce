//! The life of topics and partitions.

use super::{ANY_VERSION, Effect, Operation, is_default, named};
use crate::answer::{Answer, Committed};
use crate::departure::{Departure, Expected, Judged, demand_within, worst};
use crate::errors::{accepted, refused};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use crate::problem::*;
use perjury_report::words::counted;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

/// Few names, so that they are used again.
const NAMES: [&str; 3] = ["a", "a", "b"];
pub(crate) const PARTITIONS_MAX: i64 = 4;
const EXISTS: &str = "TOPIC_ALREADY_EXISTS";
/// By these errors a broker refuses a topic that is beyond its limits.
const OF_LIMITS: [&str; 2] = ["INVALID_REPLICATION_FACTOR", "INVALID_PARTITIONS"];

/// Whether a request about a topic was carried out. It may be refused with one of the `legal` errors, or for a limit.
fn administered(answer: &Answer, legal: &[&'static str]) -> Result<bool, Departure> {
    match answer.error.as_ref().filter(|_| answer.has_error(&OF_LIMITS)) {
        Some(error) => Err(Departure::Refused(error.clone())),
        None => accepted(answer, legal),
    }
}

/// Checks that a topic keeps its id, and has not that of a deleted topic with its name.
fn check_id(model: &mut Model<'_>, name: &str, answer: &Answer) -> Judged {
    let Some((got, topic)) = answer.topic_id.as_ref().zip(model.topics.get_mut(name)) else {
        return Ok(());
    };
    let is_former = model.former_ids.get(name).is_some_and(|former| former.as_ref() == Some(got));
    match !is_former && topic.id.get_or_insert_with(|| got.clone()) == got {
        true => Ok(()),
        false => {
            Err(Expected::OneOf { field: "has_own_id", values: vec![true.into()] }
                .violated(&TOPIC_ID))
        }
    }
}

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

    fn features(&self) -> Vec<Feature> {
        named([
            (self.validate_only, Feature::ValidateOnly),
            (self.automatically, Feature::AutomaticCreation),
            (!self.settings.is_empty(), Feature::Setting),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.settings.iter().all(|(name, value)| model.space.accepts(name, value)).then_some(())?;
        (!self.automatically || !model.topics.contains_key(&self.topic)).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let exists = model.topics.contains_key(&self.topic);
        self.settings.iter().for_each(|(name, value)| model.note_request(&self.topic, name, value));
        let mut legal = Vec::from_iter((!self.settings.is_empty()).then_some("INVALID_CONFIG"));
        match &answer.error {
            _ if exists => {
                legal.insert(0, EXISTS);
                return refused(answer, &legal, &CREATED_TWICE);
            }
            Some(error) if self.automatically => {
                return Err(Departure::Unknown(format!(
                    "a topic may still be created after {error}"
                )));
            }
            Some(_) if answer.has_error(&[EXISTS]) => {
                return Err(Expected::Success
                    .violated(&TOPIC_UNEXPECTED)
                    .unless(model.deleted.contains(&self.topic)));
            }
            _ if !administered(answer, &legal)? => return Ok(()),
            _ => {}
        }
        let partitions =
            answer.partitions.filter(|_| self.automatically).unwrap_or(self.partitions);
        let count = demand_within(
            ("partitions", answer.partitions.or(Some(partitions))),
            partitions..=partitions,
            &PARTITION_COUNT,
        );
        if self.validate_only {
            return count;
        }
        let topic = model.create_topic(&self.topic, partitions);
        self.settings.iter().for_each(|(name, value)| topic.set(name, value));
        worst([count, check_id(model, &self.topic, answer)])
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

    fn features(&self) -> Vec<Feature> {
        vec![Feature::Metadata]
    }

    fn is_read(&self) -> bool {
        true
    }

    /// Before version 4, asking for a topic may create it.
    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        if model.topics.contains_key(&self.topic) { ANY_VERSION } else { 4..=i16::MAX }
    }

    fn is_about_missing_topic(&self, model: &Model<'_>) -> bool {
        !model.topics.contains_key(&self.topic)
    }

    fn fit(&mut self, _: &Model<'_>) -> Option<()> {
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let Some(topic) = model.topics.get(&self.topic) else {
            let may_lag = answer.error.is_none() && model.deleted.contains(&self.topic);
            return refused(answer, &["UNKNOWN_TOPIC_OR_PARTITION"], &TOPIC_UNEXPECTED)
                .map_err(|one| one.unless(may_lag));
        };
        if answer.error.is_some() {
            return Err(Expected::Success.violated(&TOPIC_MISSING));
        }
        let count = i64::try_from(topic.logs.len()).unwrap_or(i64::MAX);
        let may_lag = answer.partitions.is_some_and(|stated| (1..count).contains(&stated));
        let judged =
            demand_within(("partitions", answer.partitions), count..=count, &PARTITION_COUNT);
        worst([judged.map_err(|one| one.unless(may_lag)), check_id(model, &self.topic, answer)])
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
    /// Whether it asks for no more partitions than the topic has, which must be refused.
    #[serde(default, skip_serializing_if = "is_default")]
    pub too_few: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub validate_only: bool,
}

impl Operation for AddPartitions {
    const WEIGHT: u32 = 2;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(AddPartitions {
            topic: draw.pick(model.topics.keys())?.clone(),
            count: 0,
            too_few: draw.one_in(6),
            validate_only: draw.one_in(6),
        })
    }
}

impl Effect for AddPartitions {
    fn api(&self) -> Option<&'static str> {
        Some("CreatePartitions")
    }

    fn features(&self) -> Vec<Feature> {
        named([
            (true, Feature::CreatePartitions),
            (self.validate_only, Feature::ValidateOnly),
            (self.too_few, Feature::TooFewPartitions),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.count = i64::try_from(model.topics.get(&self.topic)?.logs.len()).ok()?
            + i64::from(!self.too_few);
        (self.count <= PARTITIONS_MAX).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        if self.too_few {
            return refused(answer, &["INVALID_PARTITIONS"], &CREATED_TWICE);
        }
        if administered(answer, &[])? && !self.validate_only {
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

    fn features(&self) -> Vec<Feature> {
        vec![Feature::DeleteTopics]
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        if let Some(error) =
            answer.error.as_ref().filter(|error| *error == "TOPIC_DELETION_DISABLED")
        {
            return Err(Departure::Refused(error.clone()));
        }
        accepted(answer, &[])?;
        let judged = check_id(model, &self.topic, answer);
        let id = model.topics.remove(&self.topic).and_then(|topic| topic.id);
        model.former_ids.insert(self.topic.clone(), id);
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
        judged
    }
}

impl fmt::Display for DeleteTopic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delete topic {}", self.topic)
    }
}
