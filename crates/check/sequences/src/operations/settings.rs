//! The settings of topics.

use super::{Effect, Operation, accepted, named};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::generator::Draw;
use crate::model::Model;
use perjury_report::catalogue::sequences::{MISSING_DATA, UNEXPECTED_DATA};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// How the features begin that are settings.
const SETTING_PREFIX: &str = "the setting ";

/// Replaces a feature that names a setting with "a setting". Other features stay unchanged.
pub(crate) fn general(feature: String) -> String {
    if feature.starts_with(SETTING_PREFIX) { "a setting".to_owned() } else { feature }
}

pub(super) fn feature(name: &str) -> String {
    format!("{SETTING_PREFIX}{name}")
}

/// The name of a setting, and a value that the broker accepts for it.
pub(super) fn draw_setting(model: &Model<'_>, draw: &mut Draw) -> Option<(String, String)> {
    let (name, values) = draw.pick(&model.space.settings)?;
    Some((name.clone(), draw.pick(values)?.clone()))
}

/// Sets a setting of a topic, or removes it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AlterSetting {
    pub topic: String,
    pub name: String,
    pub value: Option<String>,
}

impl Operation for AlterSetting {
    const WEIGHT: u32 = 3;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let (topic, state) = draw.pick(&model.topics)?;
        let (name, value) = match draw.pick(state.settings.keys()).filter(|_| draw.one_in(3)) {
            Some(name) => (name.clone(), None),
            None => draw_setting(model, draw).map(|(name, value)| (name, Some(value)))?,
        };
        Some(AlterSetting { topic: topic.clone(), name, value })
    }
}

impl Effect for AlterSetting {
    fn api(&self) -> Option<&'static str> {
        Some("IncrementalAlterConfigs")
    }

    fn features(&self) -> Vec<String> {
        vec![feature(&self.name)]
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        self.value.iter().for_each(|value| model.note_request(&self.topic, &self.name, value));
        // A value that is legal by itself may conflict with another setting.
        let Some(topic) = model.topics.get_mut(&self.topic).filter(|_| answer.error.is_none())
        else {
            return Ok(());
        };
        match &self.value {
            Some(value) => topic.set(&self.name, value),
            None => drop(topic.settings.remove(&self.name)),
        }
        Ok(())
    }
}

impl fmt::Display for AlterSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.value {
            Some(value) => write!(f, "set {}={value} for topic {}", self.name, self.topic),
            None => write!(f, "remove {} from topic {}", self.name, self.topic),
        }
    }
}

/// Asks for a setting that some request has had for a topic of this name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DescribeSetting {
    pub topic: String,
    pub name: String,
}

impl DescribeSetting {
    /// One step for each setting that must have its default, since its value was refused or removed, or went with a deleted topic.
    pub(crate) fn of_defaults(model: &Model<'_>) -> Vec<Self> {
        let mut all = Vec::new();
        for (topic, state) in &model.topics {
            let names = model.requested.get(topic).into_iter().flat_map(|all| all.keys());
            let unset = names.filter(|name| !state.settings.contains_key(*name));
            all.extend(
                unset.map(|name| DescribeSetting { topic: topic.clone(), name: name.clone() }),
            );
        }
        all
    }

    fn requested<'m>(&self, model: &'m Model<'_>) -> Option<&'m BTreeSet<String>> {
        model.requested.get(&self.topic)?.get(&self.name)
    }

    fn check_default(&self, model: &Model<'_>, answer: &Answer) -> Judged {
        let default = model.space.defaults.get(&self.name);
        let other = answer.value.as_ref().filter(|value| Some(*value) != default);
        if other.zip(self.requested(model)).is_some_and(|(value, all)| all.contains(value)) {
            let expected =
                Expected::OneOf { field: "value", values: vec![default.cloned().into()] };
            return Err(expected
                .violated(&UNEXPECTED_DATA, "a topic has a setting that it should not have"));
        }
        Ok(())
    }
}

impl Operation for DescribeSetting {
    const WEIGHT: u32 = 3;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let (topic, names) = draw.pick(&model.requested)?;
        Some(DescribeSetting { topic: topic.clone(), name: draw.pick(names.keys())?.clone() })
    }
}

impl Effect for DescribeSetting {
    fn api(&self) -> Option<&'static str> {
        Some("DescribeConfigs")
    }

    fn features(&self) -> Vec<String> {
        named([(true, "DescribeConfigs")])
    }

    fn is_read(&self) -> bool {
        true
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic).and(self.requested(model)).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let topic = model.topics.get_mut(&self.topic);
        let Some(setting) = topic.and_then(|topic| topic.settings.get_mut(&self.name)) else {
            return self.check_default(model, answer);
        };
        if answer.value.as_ref() == Some(&setting.value) {
            setting.was_described = true;
            return Ok(());
        }
        if setting.was_described {
            let expected =
                Expected::OneOf { field: "value", values: vec![setting.value.clone().into()] };
            return Err(expected.violated(&MISSING_DATA, "a setting of a topic is lost"));
        }
        accepted("DescribeConfigs", answer)?;
        Err(Departure::Difference(
            "DescribeConfigs does not show a setting that was just accepted".into(),
        ))
    }
}

impl fmt::Display for DescribeSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ask for {} of topic {}", self.name, self.topic)
    }
}
