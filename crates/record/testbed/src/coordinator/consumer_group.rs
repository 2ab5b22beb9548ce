//! One consumer group of the protocol of KIP-848: the coordinator assigns, and members follow one heartbeat at a time.
//!
//! Each change of members or partitions makes a new *target* with a higher group epoch. A member first gives up what is not in its
//! target, in its old epoch. Then it moves to the group's epoch, and is given the partitions of its target as they become free. A static
//! member leaves and joins like any other.

mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use kafka_protocol::error::ResponseError;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// How long a member may be silent, or take to confirm an assignment (`group.consumer.session.timeout.ms`).
const SESSION: Duration = Duration::from_secs(6);

/// Partitions by topic id and number.
pub(crate) type Partitions = BTreeSet<(Uuid, i32)>;

/// What a member says. It may leave out what has not changed.
#[derive(Debug, Clone, Default)]
pub(crate) struct Heartbeat {
    pub(crate) member_id: String,
    /// 0 to join, less to leave.
    pub(crate) epoch: i32,
    pub(crate) topics: Option<BTreeSet<String>>,
    pub(crate) owned: Option<Partitions>,
    /// The pattern that it subscribes to, if that has changed; empty for none.
    pub(crate) pattern: Option<String>,
    /// The topics that a pattern may match.
    pub(crate) existing: Vec<String>,
}

/// What the coordinator sends to a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Instruction {
    pub(crate) epoch: i32,
    /// What it is to own, until it has confirmed that.
    pub(crate) assignment: Option<Partitions>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Member {
    epoch: i32,
    /// The epoch before: the answer with the new one may have been lost.
    previous_epoch: i32,
    topics: BTreeSet<String>,
    /// The pattern that it subscribes to, and the topics that matched at its last heartbeat.
    #[serde(default)]
    pattern: Option<String>,
    #[serde(default)]
    matched: BTreeSet<String>,
    target: Partitions,
    /// The assignment that it was last sent.
    assigned: Partitions,
    /// What it confirmed last.
    owned: Partitions,
}

/// A group as the log has it: written whenever it changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConsumerGroupRecord {
    epoch: i32,
    members: BTreeMap<String, Member>,
}

/// A group.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConsumerGroup {
    pub(crate) record: ConsumerGroupRecord,
    /// When the session of each member began anew. With a new coordinator all of them do.
    heard: BTreeMap<String, Instant>,
}

impl ConsumerGroup {
    /// Takes a heartbeat. `partitions_of` says what a topic has.
    ///
    /// # Errors
    /// The member is unknown or of another epoch: it has lost what it owned, and joins again.
    pub(crate) fn heartbeat(
        &mut self,
        request: Heartbeat,
        now: Instant,
        partitions_of: impl Fn(&str) -> Partitions,
    ) -> Result<Instruction, ResponseError> {
        let Heartbeat { member_id: id, epoch, topics, owned, pattern, existing } = request;
        pattern.as_deref().map(whole_name).transpose()?;
        self.expire(now);
        let (group, heard) = (&mut self.record, &mut self.heard);
        if epoch < 0 {
            group.members.remove(&id);
            return Ok(Instruction { epoch, assignment: None });
        }
        if epoch == 0 {
            group.members.insert(id.clone(), Member::default());
            group.epoch += 1;
        }
        let member = group.members.get_mut(&id).ok_or(ResponseError::UnknownMemberId)?;
        if epoch != member.epoch && epoch != member.previous_epoch {
            return Err(ResponseError::FencedMemberEpoch);
        }
        if let Some(topics) = topics {
            member.topics = topics;
        }
        member.pattern = pattern.or(member.pattern.take()).filter(|pattern| !pattern.is_empty());
        let pattern = member.pattern.as_deref().map(whole_name).transpose()?;
        member.matched = existing
            .into_iter()
            .filter(|name| pattern.as_ref().is_some_and(|pattern| pattern.is_match(name)))
            .collect();
        if let Some(owned) = owned.filter(|owned| *owned == member.assigned) {
            member.owned = owned;
        }
        if member.owned == member.assigned {
            heard.insert(id.clone(), now);
            group.assign(partitions_of);
            group.reconcile(&id);
        }
        let member = &group.members[&id];
        let assignment = (member.owned != member.assigned).then(|| member.assigned.clone());
        Ok(Instruction { epoch: member.epoch, assignment })
    }

    /// Removes the members whose sessions have ended.
    pub(crate) fn expire(&mut self, now: Instant) {
        let (group, heard) = (&mut self.record, &mut self.heard);
        group.members.retain(|id, _| now - *heard.entry(id.clone()).or_insert(now) < SESSION);
        heard.retain(|id, _| group.members.contains_key(id));
    }

    /// Whether it has no members.
    pub(crate) fn is_empty(&self) -> bool {
        self.record.members.is_empty()
    }

    /// The group epoch, which takes the place of a generation.
    pub(crate) fn epoch(&self) -> i32 {
        self.record.epoch
    }

    /// Whether a member of an epoch may commit offsets.
    ///
    /// # Errors
    /// The member is unknown or of another epoch.
    pub(crate) fn check_committer(&self, id: &str, epoch: i32) -> Result<(), ResponseError> {
        let member = self.record.members.get(id).ok_or(ResponseError::UnknownMemberId)?;
        if epoch == member.epoch { Ok(()) } else { Err(ResponseError::StaleMemberEpoch) }
    }
}

/// A subscription's pattern, which has to match the whole name of a topic.
fn whole_name(pattern: &str) -> Result<regex::Regex, ResponseError> {
    regex::Regex::new(&format!("^(?:{pattern})$"))
        .map_err(|_| ResponseError::InvalidRegularExpression)
}

impl ConsumerGroupRecord {
    /// Deals the partitions of each topic out to its subscribers in turn.
    fn assign(&mut self, partitions_of: impl Fn(&str) -> Partitions) {
        let mut targets = vec![Partitions::new(); self.members.len()];
        let topics: BTreeSet<&String> =
            self.members.values().flat_map(|m| m.topics.union(&m.matched)).collect();
        for topic in topics {
            let members = self.members.values().enumerate();
            let subscribers = members.filter(|(_, member)| {
                member.topics.contains(topic) || member.matched.contains(topic)
            });
            for (partition, (at, _)) in partitions_of(topic).into_iter().zip(subscribers.cycle()) {
                targets[at].insert(partition);
            }
        }
        if self.members.values().map(|member| &member.target).ne(&targets) {
            self.epoch += 1;
            self.members.values_mut().zip(targets).for_each(|(member, new)| member.target = new);
        }
    }

    /// Takes a member that has confirmed its assignment one step towards its target.
    fn reconcile(&mut self, id: &str) {
        let held = self.members.values().flat_map(|member| member.owned.union(&member.assigned));
        let held: Partitions = held.copied().collect();
        let Some(member) = self.members.get_mut(id) else { return };
        if !member.assigned.is_subset(&member.target) {
            member.assigned = &member.assigned & &member.target;
            return;
        }
        if member.epoch != self.epoch {
            member.previous_epoch = std::mem::replace(&mut member.epoch, self.epoch);
        }
        member.assigned.extend(member.target.difference(&held));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partitions(numbers: &[i32]) -> Partitions {
        numbers.iter().map(|n| (Uuid::nil(), *n)).collect()
    }

    fn beat(
        group: &mut ConsumerGroup,
        (id, epoch): (&str, i32),
        owned: &[i32],
        now: Instant,
    ) -> Result<Instruction, ResponseError> {
        let (topics, owned) = (Some(["t".to_owned()].into()), Some(partitions(owned)));
        let request =
            Heartbeat { member_id: id.into(), epoch, topics, owned, ..Heartbeat::default() };
        group.heartbeat(request, now, |_| partitions(&[0, 1]))
    }

    #[test]
    fn a_partition_moves_only_after_its_owner_has_given_it_up() {
        let (group, now) = (&mut ConsumerGroup::default(), Instant::now());
        let a = beat(group, ("a", 0), &[], now).unwrap();
        assert_eq!(a.assignment, Some(partitions(&[0, 1])));
        let b = beat(group, ("b", 0), &[], now).unwrap();
        let revoked = beat(group, ("a", a.epoch), &[0, 1], now).unwrap();
        assert_eq!(revoked, Instruction { epoch: a.epoch, assignment: Some(partitions(&[0])) });
        assert_eq!(beat(group, ("b", b.epoch), &[], now).unwrap().assignment, None);
        assert_eq!(group.check_committer("a", a.epoch), Ok(()));
        assert_eq!(beat(group, ("a", a.epoch), &[0], now).unwrap().epoch, b.epoch);
        assert_eq!(group.check_committer("a", a.epoch), Err(ResponseError::StaleMemberEpoch));
        let given = beat(group, ("b", b.epoch), &[], now).unwrap();
        assert_eq!(given.assignment, Some(partitions(&[1])));
    }

    #[test]
    fn a_silent_member_loses_its_partitions_and_may_not_commit() {
        let (group, now) = (&mut ConsumerGroup::default(), Instant::now());
        let a = beat(group, ("a", 0), &[], now).unwrap();
        let b = beat(group, ("b", 0), &[], now + SESSION).unwrap();
        assert!(b.epoch > a.epoch && b.assignment == a.assignment);
        assert_eq!(group.check_committer("a", a.epoch), Err(ResponseError::UnknownMemberId));
        let late = beat(group, ("a", a.epoch), &[0, 1], now + SESSION);
        assert_eq!(late, Err(ResponseError::UnknownMemberId));
    }
}
