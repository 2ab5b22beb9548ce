//! The settings of topics.

use super::{Effect, Operation};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::errors::{accepted, is_declined};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use crate::problem::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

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

    fn features(&self) -> Vec<Feature> {
        vec![Feature::Setting]
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        let is_drawn = model.space.settings.contains_key(&self.name);
        (is_drawn && self.value.iter().all(|value| model.space.accepts(&self.name, value)))
            .then_some(())?;
        model.topics.get(&self.topic).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        self.value.iter().for_each(|value| model.note_request(&self.topic, &self.name, value));
        // A value that is legal by itself may conflict with another setting.
        let is_accepted = accepted(answer, &["INVALID_CONFIG", "INVALID_REQUEST"])?;
        let Some(topic) = model.topics.get_mut(&self.topic).filter(|_| is_accepted) else {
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
            // Brokers learn of the removal a moment after the controller.
            return Err(expected.violated(&SETTING_UNEXPECTED).unless(true));
        }
        accepted(answer, &[]).map(drop)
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

    fn features(&self) -> Vec<Feature> {
        vec![Feature::DescribeConfigs]
    }

    fn is_read(&self) -> bool {
        true
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic).and(self.requested(model)).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        if !is_declined(answer) {
            accepted(answer, &[])?;
        }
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
            // A broker that starts may answer before it has read all settings.
            return Err(expected.violated(&SETTING_LOST).unless(!model.restarts.is_empty()));
        }
        accepted(answer, &[])?;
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
