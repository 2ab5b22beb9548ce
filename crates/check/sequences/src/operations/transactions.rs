//! Producer ids and the ends of transactions.

use super::{Effect, Operation, is_default, named};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::generator::Draw;
use crate::model::{Model, Producer, State};
use perjury_report::catalogue::sequences::REFUSED_REQUEST;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// From this version on, EndTxn and TxnOffsetCommit belong to the protocol of KIP-890.
const NEW_PROTOCOL_VERSION: i16 = 5;

/// The versions of these two requests for a producer. A client never mixes the protocols.
pub(super) fn versions_for(producer: Option<&Producer>) -> RangeInclusive<i16> {
    match producer.is_some_and(|one| one.has_new_protocol) {
        true => NEW_PROTOCOL_VERSION..=i16::MAX,
        false => 0..=NEW_PROTOCOL_VERSION - 1,
    }
}

/// Ends the open transaction of a producer.
fn end(model: &mut Model<'_>, name: &str, is_commit: bool) {
    for log in model.topics.values_mut().flat_map(|topic| &mut topic.logs) {
        log.open.remove(name);
        for one in log
            .records
            .iter_mut()
            .filter(|one| matches!(&one.state, State::Open(own) if own == name))
        {
            one.state = if is_commit { State::Committed } else { State::Aborted };
        }
    }
    let Some(producer) = model.producers.get_mut(name) else { return };
    producer.is_in_transaction = false;
    producer.last_batches.clear();
    for pending in std::mem::take(&mut producer.pending).into_iter().filter(|_| is_commit) {
        let position = model.position(&pending.group, &pending.place);
        if position.changes == pending.changes {
            position.possible.clear();
        }
        position.possible.push(pending.committed.clone());
        position.of_transactions.push(pending.committed);
        position.changes += 1;
    }
}

/// Gets a producer id. For a transactional id, that aborts its open transaction and fences its earlier instance.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct InitProducer {
    pub producer: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub transactional: bool,
    /// Whether it uses the transaction protocol of KIP-890.
    #[serde(default, skip_serializing_if = "is_default")]
    pub new_protocol: bool,
}

impl Operation for InitProducer {
    const WEIGHT: u32 = 5;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let transactional =
            model.space.serves(&["AddPartitionsToTxn", "EndTxn"]) && draw.uses("transactions");
        let producer =
            draw.pick(if transactional { ["tx1", "tx1", "tx2"] } else { ["p1", "p1", "p2"] })?;
        let new_protocol = transactional && model.space.has_new_transactions && draw.one_in(2);
        Some(InitProducer { producer: producer.to_owned(), transactional, new_protocol })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![Self { new_protocol: false, ..self.clone() }]
    }
}

impl Effect for InitProducer {
    fn api(&self) -> Option<&'static str> {
        Some("InitProducerId")
    }

    fn features(&self) -> Vec<String> {
        named([
            (true, super::PRODUCER_ID),
            (self.transactional, super::TRANSACTION),
            (self.new_protocol, "the protocol of KIP-890"),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.new_protocol = model
            .producers
            .get(&self.producer)
            .map_or(self.new_protocol, |one| one.has_new_protocol);
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        if answer.error.is_some() {
            return match model.producers.contains_key(&self.producer) && self.transactional {
                true => Err(Expected::Success
                    .violated(&REFUSED_REQUEST, "a transactional id cannot be taken over")),
                false => super::accepted("InitProducerId", answer),
            };
        }
        end(model, &self.producer, false);
        let earlier = model.producers.remove(&self.producer).filter(|_| self.transactional);
        let producer = Producer {
            is_transactional: self.transactional,
            has_new_protocol: self.new_protocol,
            fenced_sequences: earlier.map(|one| one.sequences),
            ..Producer::default()
        };
        model.producers.insert(self.producer.clone(), producer);
        Ok(())
    }
}

impl fmt::Display for InitProducer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.transactional { "transactional" } else { "idempotent" };
        write!(f, "start the {kind} producer {}", self.producer)
    }
}

/// Commits or aborts a transaction.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct EndTransaction {
    pub producer: String,
    pub commit: bool,
    /// Whether the fenced instance asks, which must have no effect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fenced: bool,
}

impl Operation for EndTransaction {
    const WEIGHT: u32 = 6;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let producer = draw.pick(model.producers.keys())?.clone();
        Some(EndTransaction { producer, commit: !draw.one_in(3), fenced: draw.one_in(6) })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![Self { commit: true, ..self.clone() }]
    }
}

impl Effect for EndTransaction {
    fn api(&self) -> Option<&'static str> {
        Some("EndTxn")
    }

    fn features(&self) -> Vec<String> {
        named([
            (self.commit, "a commit"),
            (!self.commit, "an abort"),
            (self.fenced, "a fenced producer"),
        ])
    }

    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        versions_for(model.producers.get(&self.producer))
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        let producer = model.producers.get(&self.producer)?;
        (producer.is_in_transaction && (!self.fenced || producer.fenced_sequences.is_some()))
            .then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        if self.fenced {
            return Ok(());
        }
        if let Some(error) = &answer.error {
            let mut records =
                model.topics.values().flat_map(|topic| &topic.logs).flat_map(|log| &log.records);
            return Err(
                match records
                    .any(|one| matches!(&one.state, State::Open(own) if *own == self.producer))
                {
                    true => Expected::Success
                        .violated(&REFUSED_REQUEST, "a transaction cannot be ended"),
                    false => Departure::Unknown(format!(
                        "a transaction without records ended with {error}"
                    )),
                },
            );
        }
        end(model, &self.producer, self.commit);
        // The new protocol begins an epoch with each transaction.
        if let Some(producer) =
            model.producers.get_mut(&self.producer).filter(|one| one.has_new_protocol)
        {
            producer.sequences.clear();
        }
        Ok(())
    }
}

impl fmt::Display for EndTransaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.commit { "commit" } else { "abort" };
        write!(
            f,
            "{verb}, as producer {}{}",
            self.producer,
            if self.fenced { " in its fenced epoch" } else { "" }
        )
    }
}
