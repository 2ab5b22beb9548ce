//! Members of groups. A group has at most one at a time, so that no step waits for a rebalance.

use super::offsets::GROUPS;
use super::{Effect, Operation, is_default, named};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::generator::Draw;
use crate::model::Model;
use perjury_report::catalogue::sequences::CHANGED_DATA;
use serde::{Deserialize, Serialize};
use std::fmt;

const CONSUMER_PROTOCOL: &str = "ConsumerGroupHeartbeat";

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

    fn features(&self) -> Vec<String> {
        named([(true, "a member of a group"), (self.consumer_protocol, "the protocol of KIP-848")])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.topics.get(&self.topic)?;
        model.groups.get(&self.group).is_none_or(|group| group.member.is_none()).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        if let Some(error) = &answer.error {
            return Err(Departure::Unknown(format!("joining a group ended with {error}")));
        }
        model.groups.entry(self.group.clone()).or_default().member = Some(self.consumer_protocol);
        if self.consumer_protocol || answer.value.as_deref() == Some(JoinGroup::OWN_ASSIGNMENT) {
            return Ok(());
        }
        let expected =
            Expected::OneOf { field: "value", values: vec![JoinGroup::OWN_ASSIGNMENT.into()] };
        Err(expected
            .violated(&CHANGED_DATA, "a member does not get the assignment that its leader made"))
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

    fn features(&self) -> Vec<String> {
        named([(true, "a member that leaves")])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.consumer_protocol = model.groups.get(&self.group)?.member?;
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        // A broker may have forgotten the member at a restart, or after its session.
        if let Some(error) =
            answer.error.as_ref().filter(|_| !answer.has_error(&["UNKNOWN_MEMBER_ID"]))
        {
            return Err(Departure::Unknown(format!("leaving a group ended with {error}")));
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
