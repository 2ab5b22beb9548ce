//! The committed offsets of groups.

use super::{ANY_VERSION, Effect, Operation, is_default, named};
use crate::answer::{Answer, Committed};
use crate::departure::{Departure, Expected, Judged};
use crate::errors::{FENCING, NO_MEMBER, accepted, refused};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::{Model, PendingCommit, Place, Position};
use crate::problem::*;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fmt;
use std::ops::RangeInclusive;

/// The names of a sequence's groups. One is likelier, so that steps meet.
pub(super) const GROUPS: [&str; 4] = ["g1", "g1", "g1", "g2"];
/// From this version on, OffsetCommit has the epoch of a member of KIP-848.
const MEMBER_EPOCH_VERSION: i16 = 9;
/// From these versions on, OffsetCommit and TxnOffsetCommit have a leader epoch.
const LEADER_EPOCH_VERSIONS: [i16; 2] = [6, 2];

/// Whether a group has a member, or may have got its former one back at a restart.
fn may_have_member(model: &Model<'_>, group: &str) -> bool {
    let group = model.groups.get(group);
    group.is_some_and(|one| {
        one.member.is_some() || (one.former_member.is_some() && !model.restarts.is_empty())
    })
}

/// Who commits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Committer {
    /// A consumer with assigned partitions, or a transaction.
    #[default]
    Outsider,
    Member,
    /// The last member that has left.
    FormerMember,
}

/// Commits an offset. In a transaction, AddOffsetsToTxn comes first where the protocol needs it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CommitOffset {
    pub group: String,
    #[serde(flatten)]
    pub place: Place,
    pub offset: i64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub metadata: String,
    /// The leader epoch of the last record that was read, by which a consumer detects truncation (KIP-320).
    #[serde(default, skip_serializing_if = "is_default")]
    pub leader_epoch: Option<i32>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub by: Committer,
    /// The producer in whose transaction it is.
    #[serde(default, skip_serializing_if = "is_default")]
    pub producer: Option<String>,
}

impl CommitOffset {
    /// Whether its member uses the protocol of KIP-848, if it has that member.
    fn member(&self, model: &Model<'_>) -> Option<bool> {
        let group = model.groups.get(&self.group)?;
        match self.by {
            Committer::Outsider => None,
            Committer::Member => group.member,
            Committer::FormerMember => group.former_member,
        }
    }

    /// Whether the commit was accepted.
    fn check(&self, model: &Model<'_>, answer: &Answer) -> Result<bool, Departure> {
        let (producer, is_active) = (
            self.producer.as_ref().and_then(|name| model.producers.get(name)),
            answer.has_member == Some(true),
        );
        match (self.by, producer) {
            (Committer::FormerMember, _) => {
                let may_be_back = answer.error.is_none() && !model.restarts.is_empty();
                refused(answer, &NO_MEMBER, &FORMER_MEMBER_COMMITS)
                    .map(|()| false)
                    .map_err(|one| one.unless(may_be_back))
            }
            (_, Some(producer)) if answer.has_error(&FENCING) => Err(match producer.has_met_kill {
                true => super::transactions::aborted_by_kill(),
                false => Expected::Success.violated(&PRODUCER_REFUSED),
            }),
            (Committer::Outsider, None) if is_active => {
                refused(answer, &NO_MEMBER, &OUTSIDER_COMMITS).map(|()| false)
            }
            (Committer::Member, _) if is_active && answer.has_error(&NO_MEMBER) => {
                Err(Expected::Success.violated(&MEMBER_REFUSED))
            }
            // A broker may forget a member.
            _ => {
                accepted(answer, if may_have_member(model, &self.group) { &NO_MEMBER } else { &[] })
            }
        }
    }
}

impl Operation for CommitOffset {
    const WEIGHT: u32 = 6;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let has_requests = model.space.serves(&["AddOffsetsToTxn", "TxnOffsetCommit"]);
        let transactional =
            model.producers.iter().filter(|(_, one)| one.is_transactional && has_requests);
        let producer =
            draw.pick(transactional).filter(|_| draw.one_in(2)).map(|(name, _)| name.clone());
        let members = [Committer::Member, Committer::Member, Committer::FormerMember];
        Some(CommitOffset {
            group: draw.pick(GROUPS)?.to_owned(),
            place: draw.place(model)?,
            offset: draw.range(0..=20),
            metadata: if draw.option("metadata") {
                format!("m{}", draw.next_id())
            } else {
                String::new()
            },
            leader_epoch: (draw.uses("leader epochs") && draw.one_in(2)).then_some(0),
            by: draw
                .pick(members)
                .filter(|_| producer.is_none() && draw.one_in(2))
                .unwrap_or_default(),
            producer,
        })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![
            Self { metadata: String::new(), ..self.clone() },
            Self { leader_epoch: None, ..self.clone() },
            Self { by: Committer::Outsider, ..self.clone() },
            Self { producer: None, ..self.clone() },
        ]
    }
}

impl Effect for CommitOffset {
    fn api(&self) -> Option<&'static str> {
        Some(if self.producer.is_some() { "TxnOffsetCommit" } else { "OffsetCommit" })
    }

    fn features(&self) -> Vec<Feature> {
        named([
            (self.producer.is_none(), Feature::OffsetCommit),
            (self.producer.is_some(), Feature::TxnOffsetCommit),
            (!self.metadata.is_empty(), Feature::CommitMetadata),
            (self.leader_epoch.is_some(), Feature::CommitEpoch),
            (self.by == Committer::FormerMember, Feature::FormerMember),
        ])
    }

    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        let (oldest, newest) = match &self.producer {
            Some(name) => super::transactions::versions_for(model.producers.get(name)),
            None if self.member(model) == Some(true) => MEMBER_EPOCH_VERSION..=i16::MAX,
            None => ANY_VERSION,
        }
        .into_inner();
        let with_epoch =
            self.leader_epoch.map(|_| LEADER_EPOCH_VERSIONS[usize::from(self.producer.is_some())]);
        oldest.max(with_epoch.unwrap_or(0))..=newest
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.log(&self.place)?;
        match (&self.producer, self.by) {
            (Some(name), _) => model.producers.get(name).map(drop),
            (None, Committer::Outsider) => Some(()),
            (None, _) => self.member(model).map(drop),
        }
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        self.producer.iter().for_each(|name| model.begin_transaction(name));
        if !self.check(model, answer)? {
            return Ok(());
        }
        let leader_epoch = Some(self.leader_epoch.unwrap_or(-1));
        let committed =
            Committed { offset: self.offset, metadata: self.metadata.clone(), leader_epoch };
        let position = model.position(&self.group, &self.place);
        position.changes += 1;
        let changes = position.changes;
        match self.producer.as_ref().and_then(|name| model.producers.get_mut(name)) {
            Some(producer) => {
                producer
                    .pending
                    .retain(|one| (&one.group, &one.place) != (&self.group, &self.place));
                producer.pending.push(PendingCommit {
                    group: self.group.clone(),
                    place: self.place.clone(),
                    committed,
                    changes,
                });
            }
            None => {
                let position = model.position(&self.group, &self.place);
                position.possible = vec![committed];
                // A marker that is still on its way may bring its offset after this one.
                position.meanwhile.clone_from(&position.of_transactions);
            }
        }
        Ok(())
    }
}

impl fmt::Display for CommitOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "commit offset {} of {} for group {}", self.offset, self.place, self.group)?;
        if !self.metadata.is_empty() {
            write!(f, ", with metadata {:?}", self.metadata)?;
        }
        if let Some(epoch) = self.leader_epoch {
            write!(f, ", with leader epoch {epoch}")?;
        }
        match (&self.producer, self.by) {
            (Some(producer), _) => write!(f, ", in the transaction of producer {producer}"),
            (None, Committer::Outsider) => Ok(()),
            (None, Committer::Member) => f.write_str(", as its member"),
            (None, Committer::FormerMember) => f.write_str(", as the member that has left"),
        }
    }
}

/// Asks what a group has committed for a partition.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FetchOffset {
    pub group: String,
    #[serde(flatten)]
    pub place: Place,
}

impl Operation for FetchOffset {
    const WEIGHT: u32 = 4;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(FetchOffset { group: draw.pick(GROUPS)?.to_owned(), place: draw.place(model)? })
    }
}

impl Effect for FetchOffset {
    fn api(&self) -> Option<&'static str> {
        Some("OffsetFetch")
    }

    fn features(&self) -> Vec<Feature> {
        vec![Feature::OffsetFetch]
    }

    fn is_read(&self) -> bool {
        true
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.log(&self.place).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let position =
            model.groups.get(&self.group).and_then(|group| group.positions.get(&self.place));
        let Position { possible, mut meanwhile, .. } = position.cloned().unwrap_or_default();
        let Some(got) = answer.committed.as_ref().filter(|_| answer.error.is_none()) else {
            return match accepted(answer, &["GROUP_ID_NOT_FOUND"]) {
                judged if possible.contains(&Committed::NONE) => judged.map(drop),
                _ => Err(Expected::Success.violated(&COMMIT_UNREADABLE).unless(
                    meanwhile.contains(&Committed::NONE)
                        && answer.has_error(&["GROUP_ID_NOT_FOUND"]),
                )),
            };
        };
        // The deletion of an earlier topic with this name reaches the coordinator some time later.
        meanwhile
            .extend(model.former_ids.contains_key(&self.place.topic).then_some(Committed::NONE));
        let is_alike =
            |one: &&Committed| (one.offset, &one.metadata) == (got.offset, &got.metadata);
        let is_it = |one: &Committed| {
            is_alike(&one) && got.leader_epoch.is_none_or(|epoch| Some(epoch) == one.leader_epoch)
        };
        let values = possible.iter().map(|one| json!([one.offset, one.metadata])).collect();
        let expected = Expected::OneOf { field: "committed", values };
        let departure = match possible.iter().find(is_alike) {
            _ if possible.iter().any(is_it) => return Ok(()),
            Some(one) => {
                Expected::OneOf { field: "leader_epoch", values: vec![one.leader_epoch.into()] }
                    .violated(&COMMIT_EPOCH)
            }
            None if possible.iter().any(|one| one.offset == got.offset) => {
                expected.violated(&COMMIT_METADATA)
            }
            None if got.offset < 0 => expected.violated(&COMMIT_LOST),
            None => expected.violated(&COMMIT_WRONG),
        };
        Err(departure.unless(meanwhile.iter().any(is_it)))
    }
}

impl fmt::Display for FetchOffset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ask what group {} has committed for {}", self.group, self.place)
    }
}

/// Deletes what a group has committed for one partition, or the whole group.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DeleteOffsets {
    pub group: String,
    #[serde(flatten)]
    pub place: Option<Place>,
}

impl Operation for DeleteOffsets {
    const WEIGHT: u32 = 2;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let group = draw.pick(model.groups.keys())?.clone();
        Some(DeleteOffsets { group, place: draw.place(model).filter(|_| draw.one_in(2)) })
    }
}

impl Effect for DeleteOffsets {
    fn api(&self) -> Option<&'static str> {
        Some(if self.place.is_some() { "OffsetDelete" } else { "DeleteGroups" })
    }

    fn features(&self) -> Vec<Feature> {
        vec![if self.place.is_some() { Feature::OffsetDelete } else { Feature::DeleteGroups }]
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.groups.get(&self.group)?;
        self.place.as_ref().map_or(Some(()), |place| model.log(place).map(drop))
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        const IN_USE: [&str; 2] = ["NON_EMPTY_GROUP", "GROUP_SUBSCRIBED_TO_TOPIC"];
        let mut legal =
            Vec::from_iter(IN_USE.into_iter().filter(|_| may_have_member(model, &self.group)));
        let Some(group) = model.groups.get_mut(&self.group) else { return Ok(()) };
        if answer.has_member == Some(true)
            && self.place.as_ref().is_none_or(|only| only.topic == group.topic)
        {
            return refused(answer, &IN_USE, &ACTIVE_GROUP_DELETED);
        }
        let may_be_gone = |one: &Position| {
            one.possible.iter().chain(&one.meanwhile).any(|one| *one == Committed::NONE)
        };
        legal.extend(group.positions.values().all(may_be_gone).then_some("GROUP_ID_NOT_FOUND"));
        if !accepted(answer, &legal)? {
            return Ok(());
        }
        let is_meant = |place: &Place| self.place.as_ref().is_none_or(|only| only == place);
        for (_, position) in group.positions.iter_mut().filter(|(place, _)| is_meant(place)) {
            position.possible = [&[Committed::NONE], &position.of_transactions[..]].concat();
            position.changes += 1;
        }
        Ok(())
    }
}

impl fmt::Display for DeleteOffsets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            Some(place) => write!(f, "delete what group {} has committed for {place}", self.group),
            None => write!(f, "delete group {}", self.group),
        }
    }
}
