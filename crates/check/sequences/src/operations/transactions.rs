//! Producer ids and the ends of transactions.

use super::{Effect, Operation, is_default, named};
use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::errors::{FENCING, accepted, is_declined, refused};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::{Model, Producer, State};
use crate::problem::*;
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
    (producer.is_in_transaction, producer.has_met_kill) = (false, false);
    producer.last_batches.clear();
    for pending in std::mem::take(&mut producer.pending).into_iter().filter(|_| is_commit) {
        let position = model.position(&pending.group, &pending.place);
        if position.changes == pending.changes {
            position.meanwhile.append(&mut position.possible);
        }
        position.possible.push(pending.committed.clone());
        position.of_transactions.push(pending.committed);
        position.changes += 1;
    }
}

pub(super) fn aborted_by_kill() -> Departure {
    Departure::Unknown("a kill of the brokers aborted an open transaction".into())
}

/// Checks the id and the epoch that a producer gets. No other instance may have had them.
fn check_identity(model: &Model<'_>, name: &str, answer: &Answer) -> Judged {
    let Some([id, epoch]) = answer.producer else { return Ok(()) };
    let is_taken = |(other, producer): &(&String, &Producer)| {
        producer.identity.is_some_and(|[own_id, own_epoch]| {
            own_id == id && (*other != name || own_epoch >= epoch)
        })
    };
    let taken = model.producers.iter().find(is_taken).and_then(|(_, producer)| producer.identity);
    match taken.is_some() || id < 0 || epoch < 0 {
        true => Err(Expected::OneOf { field: "is_new", values: vec![true.into()] }
            .violated(&PRODUCER_EPOCH)),
        false => Ok(()),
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

    fn features(&self) -> Vec<Feature> {
        named([
            (true, Feature::ProducerId),
            (self.transactional, Feature::Transaction),
            (self.new_protocol, Feature::NewTransactions),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.new_protocol = model
            .producers
            .get(&self.producer)
            .map_or(self.new_protocol, |one| one.has_new_protocol);
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let is_takeover = model.producers.contains_key(&self.producer) && self.transactional;
        match accepted(answer, &[]) {
            Err(_) if is_takeover => return Err(Expected::Success.violated(&TAKEOVER_REFUSED)),
            Err(_) if answer.has_error(&["INVALID_TRANSACTION_TIMEOUT"]) => {
                return Err(Departure::Refused(answer.error.clone().unwrap_or_default()));
            }
            other => other?,
        };
        check_identity(model, &self.producer, answer)?;
        end(model, &self.producer, false);
        let earlier = model.producers.remove(&self.producer).filter(|_| self.transactional);
        let producer = Producer {
            is_transactional: self.transactional,
            has_new_protocol: self.new_protocol,
            identity: answer.producer,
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

    fn features(&self) -> Vec<Feature> {
        named([
            (self.commit, Feature::Commit),
            (!self.commit, Feature::Abort),
            (self.fenced, Feature::Fenced),
        ])
    }

    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        versions_for(model.producers.get(&self.producer))
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        let producer = model.producers.get(&self.producer)?;
        (if self.fenced { producer.fenced_sequences.is_some() } else { producer.is_in_transaction })
            .then_some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        if self.fenced {
            return refused(answer, &FENCING, &FENCED_ENDS);
        }
        if let Some((error, producer)) =
            answer.error.as_ref().zip(model.producers.get(&self.producer))
        {
            let mut records =
                model.topics.values().flat_map(|topic| &topic.logs).flat_map(|log| &log.records);
            let has_records =
                records.any(|one| matches!(&one.state, State::Open(own) if *own == self.producer));
            return Err(if producer.has_met_kill && answer.has_error(&FENCING) {
                aborted_by_kill()
            } else if has_records || !producer.pending.is_empty() {
                Expected::Success.violated(&TRANSACTION_STUCK)
            } else if answer.has_error(&FENCING) || is_declined(answer) {
                Departure::Unknown(format!("a transaction without records ended with {error}"))
            } else {
                return accepted(answer, &FENCING).map(drop);
            });
        }
        check_identity(model, &self.producer, answer)?;
        end(model, &self.producer, self.commit);
        // The new protocol begins an epoch with each transaction.
        if let Some(producer) =
            model.producers.get_mut(&self.producer).filter(|one| one.has_new_protocol)
        {
            producer.sequences.clear();
            producer.identity = answer.producer;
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
