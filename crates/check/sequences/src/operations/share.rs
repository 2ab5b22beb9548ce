//! Share groups (KIP-932). A member lives for one step, so that no step waits for a lock to expire.

use super::fetch::check_record;
use super::{Effect, Operation, named};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::errors::{NO_MEMBER, accepted};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::{Log, Model, Place};
use crate::problem::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

const NEEDED: [&str; 3] = ["ShareGroupHeartbeat", "ShareAcknowledge", "IncrementalAlterConfigs"];

/// The errors about sessions, locks and limits that a slow member may get.
const OF_SESSIONS: [&str; 7] = [
    "SHARE_SESSION_NOT_FOUND",
    "INVALID_SHARE_SESSION_EPOCH",
    "SHARE_SESSION_LIMIT_REACHED",
    "INVALID_RECORD_STATE",
    "FENCED_STATE_EPOCH",
    "GROUP_MAX_SIZE_REACHED",
    "INVALID_CONFIG",
];

/// What a member does with its records, with the numbers of Kafka's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Acknowledgement {
    Accept = 1,
    Release = 2,
    Reject = 3,
}

/// Joins a share group that begins at the earliest offset, acquires the records of a partition, acknowledges them, and leaves.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ShareFetch {
    pub group: String,
    #[serde(flatten)]
    pub place: Place,
    pub acknowledge: Acknowledgement,
    /// The offsets that the member waits for. An empty response does not say that there is nothing more.
    pub due: Vec<i64>,
}

impl ShareFetch {
    fn check(&self, log: &Log, answer: &Answer, has_restarted: bool) -> Judged {
        // A broker hands out whole batches, and the first may begin before the start of the log.
        for got in answer.records.iter().filter(|got| got.offset >= log.start) {
            check_record(log, got, false)?;
            if !self.due.contains(&got.offset) {
                let expected = Expected::Record { offset: got.offset, content: None };
                return Err(expected.violated(&DELIVERED_AGAIN).unless(has_restarted));
            }
        }
        // A lock may have run out while the member was waiting for other records.
        if BTreeSet::from_iter(answer.records.iter().map(|got| got.offset)).len()
            < answer.records.len()
        {
            return Err(Expected::Order.violated(&RECORD_TWICE).unless(true));
        }
        let is_missing = |offset: &&i64| answer.records.iter().all(|got| got.offset != **offset);
        let Some(&offset) = self.due.iter().find(is_missing) else { return Ok(()) };
        let content = log.at(offset).map(|one| one.record.content.clone());
        Err(Expected::Record { offset, content }.violated(&NOT_DELIVERED).unless(true))
    }
}

impl Operation for ShareFetch {
    const WEIGHT: u32 = 3;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        use Acknowledgement::{Accept, Reject, Release};
        (model.space.serves(&NEEDED) && draw.uses("share groups")).then_some(())?;
        Some(ShareFetch {
            group: draw.pick(["s1", "s1", "s1", "s2"])?.to_owned(),
            place: draw.place(model)?,
            acknowledge: draw.pick([Accept, Accept, Release, Reject])?,
            due: Vec::new(),
        })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![Self { acknowledge: Acknowledgement::Accept, ..self.clone() }]
    }
}

impl Effect for ShareFetch {
    fn api(&self) -> Option<&'static str> {
        Some("ShareFetch")
    }

    fn features(&self) -> Vec<Feature> {
        named([
            (true, Feature::ShareGroup),
            (self.acknowledge == Acknowledgement::Release, Feature::Release),
            (self.acknowledge == Acknowledgement::Reject, Feature::Rejection),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        let (topic, log) = model.log(&self.place)?;
        let share = log.shares.get(&self.group).cloned().unwrap_or_default();
        let offsets = log.records.iter().map(|one| one.record.offset);
        self.due = offsets.filter(|offset| *offset >= share.settled_end).collect();
        // A broker may give up on a record after its second delivery.
        let is_last_delivery = share.has_released && self.acknowledge == Acknowledgement::Release;
        (topic.keeps_all() && log.end > 0 && !is_last_delivery).then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        if let Some(error) = answer.error.as_ref().filter(|_| !answer.records.is_empty()) {
            return Err(Departure::Unknown(format!("an acknowledgement ended with {error}")));
        }
        if !accepted(answer, &[&OF_SESSIONS[..], &NO_MEMBER].concat())? {
            return Ok(());
        }
        let has_restarted = !model.restarts.is_empty();
        let Some(log) = model.log_mut(&self.place) else { return Ok(()) };
        self.check(log, answer, has_restarted)?;
        let share = log.shares.entry(self.group.clone()).or_default();
        share.has_released = self.acknowledge == Acknowledgement::Release;
        if !share.has_released {
            share.settled_end = log.end;
        }
        Ok(())
    }
}

impl fmt::Display for ShareFetch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = format!("{:?}", self.acknowledge).to_lowercase();
        write!(
            f,
            "acquire the records of {} in share group {}, and {verb} them",
            self.place, self.group
        )
    }
}
