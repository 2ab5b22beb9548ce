//! The steps that are no requests. They change nothing in the model, so later answers have to stay the same.

use super::{Effect, Operation, named};
use crate::answer::Answer;
use crate::departure::Judged;
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A wait outlasts a limit by this much.
const MARGIN_MS: u64 = 50;
const WAIT_MAX_MS: u64 = 1_500;

/// Waits until one of the times in the topics' settings has passed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Wait {
    pub ms: u64,
}

impl Operation for Wait {
    const WEIGHT: u32 = 1;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let settings = model.topics.values().flat_map(|topic| &topic.settings);
        let times = settings
            .filter(|(name, _)| name.ends_with(".ms"))
            .filter_map(|(_, one)| one.value.parse::<u64>().ok());
        let ms = draw.pick(times.filter(|ms| *ms < WAIT_MAX_MS)).unwrap_or(0);
        Some(Wait { ms: ms + MARGIN_MS })
    }
}

impl Effect for Wait {
    fn api(&self) -> Option<&'static str> {
        None
    }

    fn features(&self) -> Vec<Feature> {
        vec![Feature::Wait]
    }

    fn fit(&mut self, _: &Model<'_>) -> Option<()> {
        Some(())
    }

    fn apply(&self, _: &mut Model<'_>, _: &Answer, _: i16) -> Judged {
        Ok(())
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Wait for {} ms", self.ms)
    }
}

/// How the brokers end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestartKind {
    Stop,
    Kill,
}

/// Ends all brokers, and starts them again. A sequence shares its restarts with others.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Restart {
    pub how: RestartKind,
}

impl Operation for Restart {
    const WEIGHT: u32 = 2;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        (model.restarts.is_empty() || draw.uses("a second restart")).then_some(())?;
        Some(Restart { how: draw.next_restart? })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![Restart { how: RestartKind::Stop }]
    }
}

impl Effect for Restart {
    fn api(&self) -> Option<&'static str> {
        None
    }

    fn features(&self) -> Vec<Feature> {
        named([(true, Feature::Restart), (self.how == RestartKind::Kill, Feature::Kill)])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        let may_lose_data = self.how == RestartKind::Kill && model.has_volatile_state;
        let kinds = &model.space.restarts;
        // The kinds take turns, so only the first can be chosen.
        let is_next = match model.restarts[..] {
            [] => true,
            [first] => first != self.how || kinds.len() == 1,
            _ => false,
        };
        (kinds.contains(&self.how) && is_next && !may_lose_data).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, _: &Answer, _: i16) -> Judged {
        let is_kill = self.how == RestartKind::Kill;
        model.restarts.push(self.how);
        for log in model.topics.values_mut().flat_map(|topic| &mut topic.logs) {
            log.may_start_earlier |= is_kill && log.start > 0;
            log.may_have_aborted |= is_kill && !log.open.is_empty();
            // A coordinator that starts sends the markers of its last transactions again.
            (log.seen_end, log.markers_max) = (0, 2 * log.markers_max);
        }
        model
            .producers
            .values_mut()
            .for_each(|one| one.has_met_kill |= is_kill && one.is_in_transaction);
        Ok(())
    }
}

impl fmt::Display for Restart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.how {
            RestartKind::Stop => "Stop all brokers cleanly, and start them again",
            RestartKind::Kill => "Kill all brokers, and start them again",
        })
    }
}
