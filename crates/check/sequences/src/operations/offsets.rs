//! The committed offsets of groups.

use super::{ANY_VERSION, Effect, Operation, accepted, is_default, named};
use crate::answer::{Answer, Committed};
use crate::departure::{Expected, Judged};
use crate::generator::Draw;
use crate::model::{Model, PendingCommit, Place, Position};
use perjury_report::catalogue::sequences::{CHANGED_DATA, MISSING_DATA, UNEXPECTED_DATA};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fmt;
use std::ops::RangeInclusive;

/// The names of a sequence's groups. One is likelier, so that steps meet.
pub(super) const GROUPS: [&str; 4] = ["g1", "g1", "g1", "g2"];
/// From this version on, OffsetCommit has the epoch of a member of KIP-848.
const MEMBER_EPOCH_VERSION: i16 = 9;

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
            Self { by: Committer::Outsider, ..self.clone() },
            Self { producer: None, ..self.clone() },
        ]
    }
}

impl Effect for CommitOffset {
    fn api(&self) -> Option<&'static str> {
        Some(if self.producer.is_some() { "TxnOffsetCommit" } else { "OffsetCommit" })
    }

    fn features(&self) -> Vec<String> {
        named([
            (self.producer.is_none(), "OffsetCommit"),
            (self.producer.is_some(), "TxnOffsetCommit"),
            (!self.metadata.is_empty(), "metadata in a commit"),
            (self.by == Committer::FormerMember, "a former member"),
        ])
    }

    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        match &self.producer {
            Some(name) => super::transactions::versions_for(model.producers.get(name)),
            None if self.member(model) == Some(true) => MEMBER_EPOCH_VERSION..=i16::MAX,
            None => ANY_VERSION,
        }
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.log(&self.place)?;
        match (&self.producer, self.by) {
            (Some(name), _) => model.producers.get(name).map(drop),
            (None, Committer::Outsider) => Some(()),
            (None, _) => self.member(model).map(drop),
        }
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let has_member = model.groups.get(&self.group).is_some_and(|group| group.member.is_some());
        if let Some(producer) =
            self.producer.as_ref().and_then(|name| model.producers.get_mut(name))
        {
            producer.is_in_transaction = true;
        }
        match (self.by, &answer.error) {
            (Committer::FormerMember, None) => {
                return Err(Expected::Refusal
                    .violated(&UNEXPECTED_DATA, "a member that has left can commit"));
            }
            // A group with a member refuses outsiders, and a broker may forget a member.
            (by, Some(_)) if has_member || by != Committer::Outsider => return Ok(()),
            _ => accepted(self.api().unwrap_or_default(), answer)?,
        }
        let committed = Committed { offset: self.offset, metadata: self.metadata.clone() };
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
            None => model.position(&self.group, &self.place).possible = vec![committed],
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

    fn features(&self) -> Vec<String> {
        named([(true, "OffsetFetch")])
    }

    fn is_read(&self) -> bool {
        true
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.log(&self.place).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let position =
            model.groups.get(&self.group).and_then(|group| group.positions.get(&self.place));
        let Position { possible, .. } = position.cloned().unwrap_or_default();
        let expected = Expected::OneOf {
            field: "committed",
            values: possible.iter().map(|one| json!([one.offset, one.metadata])).collect(),
        };
        match answer.committed.as_ref().filter(|_| answer.error.is_none()) {
            Some(got) if possible.contains(got) => Ok(()),
            None if possible.contains(&Committed::NONE) => accepted("OffsetFetch", answer),
            None => {
                Err(Expected::Success.violated(&MISSING_DATA, "a committed offset cannot be read"))
            }
            Some(got) if possible.iter().any(|one| one.offset == got.offset) => {
                Err(expected.violated(&CHANGED_DATA, "the metadata of a commit has changed"))
            }
            Some(got) if got.offset < 0 => {
                Err(expected.violated(&MISSING_DATA, "a committed offset is lost"))
            }
            Some(_) => {
                Err(expected.violated(&CHANGED_DATA, "a group has a wrong committed offset"))
            }
        }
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

    fn features(&self) -> Vec<String> {
        self.api().map(str::to_owned).into_iter().collect()
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.groups.get(&self.group)?;
        self.place.as_ref().map_or(Some(()), |place| model.log(place).map(drop))
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        // Kafka refuses this for a group that has a member, or that has nothing left.
        let Some(group) = model.groups.get_mut(&self.group).filter(|_| answer.error.is_none())
        else {
            return Ok(());
        };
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
