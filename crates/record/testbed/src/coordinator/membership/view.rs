//! A classic group as administrators see it.

use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use kafka_protocol::protocol::StrBytes;

use super::{Group, Member, Phase};

impl Group {
    /// What the log has to hold of a group without members.
    pub(crate) fn record_if_empty(&self) -> Option<super::GroupRecord> {
        self.members.is_empty().then(|| self.record(|_, _| Vec::new()))
    }

    /// Kafka's name for its phase.
    pub(crate) fn state(&self) -> &'static str {
        match self.phase {
            Phase::Empty => "Empty",
            Phase::Joining => "PreparingRebalance",
            Phase::Syncing => "CompletingRebalance",
            Phase::Stable => "Stable",
        }
    }

    /// The group as DescribeGroups has it. Its members' client ids and hosts are not kept.
    pub(crate) fn described(&self) -> DescribedGroup {
        let text = |text: &String| StrBytes::from_string(text.clone());
        let is_stable = self.phase == Phase::Stable;
        let member = |(id, member): (&String, &Member)| {
            let named = DescribedGroupMember::default()
                .with_member_id(text(id))
                .with_group_instance_id(member.instance.as_ref().map(text));
            if is_stable {
                named
                    .with_member_metadata(self.metadata_of(member))
                    .with_member_assignment(member.assignment.clone())
            } else {
                named
            }
        };
        DescribedGroup::default()
            .with_group_state(self.state().into())
            .with_protocol_type(text(&self.protocol_type))
            .with_protocol_data(if is_stable { text(&self.protocol) } else { StrBytes::default() })
            .with_members(self.members.iter().map(member).collect())
    }
}
