//! Members of groups. A group has at most one at a time, so that no step waits for a rebalance.

use super::offsets::GROUPS;
use super::{Effect, Operation, is_default, named};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::errors::{NO_MEMBER, accepted};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use crate::problem::*;
use serde::{Deserialize, Serialize};
use std::fmt;

const CONSUMER_PROTOCOL: &str = "ConsumerGroupHeartbeat";

/// After any error, the model cannot tell whether the group has a member. The `legal` ones end the sequence without a finding.
fn unless_refused(answer: &Answer, legal: &[&'static str], doing: &str) -> Judged {
    match (accepted(answer, legal), &answer.error) {
        (Ok(false) | Err(Departure::Refused(_)), Some(error)) => {
            Err(Departure::Unknown(format!("{doing} a group ended with {error}")))
        }
        (judged, _) => judged.map(drop),
    }
}

/// Joins a group. With the classic protocol, the member then assigns partition 0 of its topic to itself by SyncGroup.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct JoinGroup {
    pub group: String,
    pub topic: String,
    /// Whether it uses the protocol of KIP-848.
    #[serde(default, skip_serializing_if = "is_default")]
    pub consumer_protocol: bool,
}

impl JoinGroup {
    /// The value of an answer that has the assignment which the member made.
    pub const OWN_ASSIGNMENT: &str = "its own assignment";
}

impl Operation for JoinGroup {
    const WEIGHT: u32 = 3;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let consumer_protocol = model.space.serves(&[CONSUMER_PROTOCOL]) && draw.one_in(2);
        (consumer_protocol || model.space.serves(&["SyncGroup"])).then_some(())?;
        let (group, topic) =
            (draw.pick(GROUPS)?.to_owned(), draw.pick(model.topics.keys())?.clone());
        Some(JoinGroup { group, topic, consumer_protocol })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![Self { consumer_protocol: false, ..self.clone() }]
    }
}

impl Effect for JoinGroup {
    fn api(&self) -> Option<&'static str> {
        Some(if self.consumer_protocol { CONSUMER_PROTOCOL } else { "JoinGroup" })
    }

    fn features(&self) -> Vec<Feature> {
        named([(true, Feature::Member), (self.consumer_protocol, Feature::ConsumerProtocol)])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic)?;
        model.groups.get(&self.group).is_none_or(|group| group.member.is_none()).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        // On a busy machine, the rebalance may time out between JoinGroup and SyncGroup.
        let legal = [
            "UNKNOWN_MEMBER_ID",
            "REBALANCE_IN_PROGRESS",
            "GROUP_ID_NOT_FOUND",
            "INCONSISTENT_GROUP_PROTOCOL",
            "INVALID_SESSION_TIMEOUT",
        ];
        unless_refused(answer, &legal, "joining")?;
        let group = model.groups.entry(self.group.clone()).or_default();
        (group.member, group.topic) = (Some(self.consumer_protocol), self.topic.clone());
        if self.consumer_protocol || answer.value.as_deref() == Some(JoinGroup::OWN_ASSIGNMENT) {
            return Ok(());
        }
        let expected =
            Expected::OneOf { field: "value", values: vec![JoinGroup::OWN_ASSIGNMENT.into()] };
        Err(expected.violated(&ASSIGNMENT_CHANGED))
    }
}

impl fmt::Display for JoinGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "join group {}, subscribing to topic {}", self.group, self.topic)
    }
}

/// Lets the member of a group leave.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LeaveGroup {
    pub group: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub consumer_protocol: bool,
}

impl Operation for LeaveGroup {
    const WEIGHT: u32 = 3;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(LeaveGroup {
            group: draw.pick(model.groups.keys())?.clone(),
            consumer_protocol: false,
        })
    }
}

impl Effect for LeaveGroup {
    fn api(&self) -> Option<&'static str> {
        Some(if self.consumer_protocol { CONSUMER_PROTOCOL } else { "LeaveGroup" })
    }

    fn features(&self) -> Vec<Feature> {
        vec![Feature::Leaving]
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.consumer_protocol = model.groups.get(&self.group)?.member?;
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        // A broker may have forgotten the member at a restart, or after its session.
        if !answer.has_error(&["UNKNOWN_MEMBER_ID"]) {
            unless_refused(answer, &NO_MEMBER, "leaving")?;
        }
        if let Some(group) = model.groups.get_mut(&self.group) {
            group.former_member = group.member.take();
        }
        Ok(())
    }
}

impl fmt::Display for LeaveGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "leave group {}", self.group)
    }
}
