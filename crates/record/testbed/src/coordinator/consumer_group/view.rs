//! A group of KIP-848 as administrators see it.

use kafka_protocol::messages::TopicName;
use kafka_protocol::messages::consumer_group_describe_response::{
    self as wire, Assignment, DescribedGroup, TopicPartitions,
};
use kafka_protocol::protocol::StrBytes;

use super::{ConsumerGroup, Member, Partitions, SESSION};
use crate::control::image::Image;

impl ConsumerGroup {
    /// The members whose sessions last. The others are removed only with the next heartbeat of any.
    fn living(&self) -> impl Iterator<Item = (&String, &Member)> {
        self.record
            .members
            .iter()
            .filter(|(id, _)| self.heard.get(*id).is_none_or(|at| at.elapsed() < SESSION))
    }

    /// Kafka's name for its state.
    pub(crate) fn state(&self) -> &'static str {
        let is_there = |(_, member): (&String, &Member)| {
            member.epoch == self.record.epoch && member.owned == member.target
        };
        match self.living().next() {
            None => "Empty",
            Some(_) if self.living().all(is_there) => "Stable",
            Some(_) => "Reconciling",
        }
    }

    /// The group as ConsumerGroupDescribe has it.
    pub(crate) fn described(&self, image: &Image) -> DescribedGroup {
        let text = |text: &String| StrBytes::from_string(text.clone());
        let assignment = |all: &Partitions| {
            let topics = image.topics.iter().map(|(name, topic)| {
                let own = all.iter().filter(|(id, _)| *id == topic.id).map(|(_, index)| *index);
                TopicPartitions::default()
                    .with_topic_id(topic.id)
                    .with_topic_name(TopicName(text(name)))
                    .with_partitions(own.collect())
            });
            Assignment::default().with_topic_partitions(
                topics.filter(|topic| !topic.partitions.is_empty()).collect(),
            )
        };
        let member = |(id, member): (&String, &Member)| {
            wire::Member::default()
                .with_member_id(text(id))
                .with_member_epoch(member.epoch)
                .with_subscribed_topic_names(
                    member.topics.iter().map(|name| TopicName(text(name))).collect(),
                )
                .with_subscribed_topic_regex(member.pattern.as_ref().map(text))
                .with_assignment(assignment(&member.assigned))
                .with_target_assignment(assignment(&member.target))
        };
        DescribedGroup::default()
            .with_group_state(self.state().into())
            .with_group_epoch(self.record.epoch)
            .with_assignment_epoch(self.record.epoch)
            .with_assignor_name("uniform".into())
            .with_members(self.living().map(member).collect())
    }
}
