//! The requests about producer ids and transactions.

use super::records::Writer;
use super::{Client, Outcome, ended, succeeded};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use perjury_sequences::operations::{Attempt, CommitOffset, EndTransaction, InitProducer, Produce};
use perjury_sequences::{Answer, Failure, Place};
use std::collections::BTreeSet;

/// Later versions of AddPartitionsToTxn are for brokers.
const ADD_PARTITIONS_OF_CLIENTS: i16 = 3;

#[derive(Debug, Clone)]
struct Instance {
    writer: Writer,
    /// Whether it has to add its partitions and groups to a transaction itself.
    adds: bool,
    /// The partitions that it has added to its open transaction.
    added: BTreeSet<Place>,
    may_be_in_transaction: bool,
}

/// A producer, and the one that it has fenced.
#[derive(Debug)]
pub(super) struct Instances {
    present: Instance,
    fenced: Option<Instance>,
}

impl Client<'_> {
    fn instance(&mut self, name: &str, is_fenced: bool) -> Outcome<&mut Instance> {
        let found = self
            .producers
            .get_mut(name)
            .and_then(|one| if is_fenced { one.fenced.as_mut() } else { Some(&mut one.present) });
        Ok(found.ok_or_else(|| Failure::NotSent(format!("producer {name} has no id")))?)
    }

    pub(super) async fn init_producer(&mut self, op: &InitProducer, version: i16) -> Outcome {
        let address = if op.transactional {
            self.coordinator(&op.producer, true).await?
        } else {
            self.controller().await?
        };
        let id = op.transactional.then(|| TransactionalId(self.name(&op.producer)));
        let request = InitProducerIdRequest::default()
            .with_transactional_id(id)
            .with_transaction_timeout_ms(self.settings.transaction_timeout_ms);
        let response = self.ask(&address, &request, version).await?.body;
        succeeded(response.error_code)?;
        let writer = Writer {
            id: response.producer_id.0,
            epoch: response.producer_epoch,
            is_transactional: op.transactional,
        };
        let present = Instance {
            writer,
            adds: op.transactional && !op.new_protocol,
            added: BTreeSet::new(),
            may_be_in_transaction: false,
        };
        let fenced = self.producers.remove(&op.producer).map(|earlier| earlier.present);
        self.producers.insert(op.producer.clone(), Instances { present, fenced });
        Ok(Answer { producer: Some([writer.id, writer.epoch.into()]), ..Answer::default() })
    }

    /// Who writes the batches of a step. Their partitions are in its transaction afterwards.
    pub(super) async fn prepare_to_write(&mut self, op: &Produce) -> Outcome<Writer> {
        let Some(name) = &op.producer else { return Ok(Writer::ANONYMOUS) };
        let is_fenced = op.attempt == Attempt::Fenced;
        let instance = self.instance(name, is_fenced)?;
        instance.writer.epoch =
            instance.writer.epoch.saturating_add((op.attempt == Attempt::RaisedEpoch).into());
        instance.may_be_in_transaction = instance.writer.is_transactional;
        let Instance { writer, adds, added, .. } = instance.clone();
        for place in op
            .batches
            .iter()
            .map(|batch| &batch.place)
            .filter(|place| adds && !added.contains(place))
        {
            let topic = AddPartitionsToTxnTopic::default()
                .with_name(self.topic_name(&place.topic))
                .with_partitions(vec![place.partition]);
            let request = AddPartitionsToTxnRequest::default()
                .with_v3_and_below_transactional_id(TransactionalId(self.name(name)))
                .with_v3_and_below_producer_id(ProducerId(writer.id))
                .with_v3_and_below_producer_epoch(writer.epoch)
                .with_v3_and_below_topics(vec![topic]);
            let address = self.coordinator(name, true).await?;
            let version = self
                .version_of::<AddPartitionsToTxnRequest>(&address, ADD_PARTITIONS_OF_CLIENTS)
                .await?;
            let response = self.ask(&address, &request, version).await?.response;
            succeeded(self.result_for(&response, place)?.error_code)?;
            self.instance(name, is_fenced)?.added.insert(place.clone());
        }
        Ok(writer)
    }

    pub(super) async fn end_transaction(&mut self, op: &EndTransaction, version: i16) -> Outcome {
        let writer = self.instance(&op.producer, op.fenced)?.writer;
        let request = EndTxnRequest::default()
            .with_transactional_id(TransactionalId(self.name(&op.producer)))
            .with_producer_id(ProducerId(writer.id))
            .with_producer_epoch(writer.epoch)
            .with_committed(op.commit);
        let address = self.coordinator(&op.producer, true).await?;
        let response = self.ask(&address, &request, version).await?.body;
        if response.error_code != 0 || op.fenced {
            return Ok(ended(response.error_code));
        }
        let instance = self.instance(&op.producer, false)?;
        (instance.added, instance.may_be_in_transaction) = Default::default();
        // Only the new protocol begins an epoch with each transaction.
        if instance.adds {
            return Ok(Answer::default());
        }
        instance.writer =
            Writer { id: response.producer_id.0, epoch: response.producer_epoch, ..writer };
        Ok(Answer {
            producer: Some([response.producer_id.0, response.producer_epoch.into()]),
            ..Answer::default()
        })
    }

    pub(super) async fn commit_in_transaction(
        &mut self,
        op: &CommitOffset,
        producer: &str,
        version: i16,
    ) -> Outcome {
        let instance = self.instance(producer, false)?;
        instance.may_be_in_transaction = true;
        let (Writer { id, epoch, .. }, adds) = (instance.writer, instance.adds);
        let (transaction, group) =
            (TransactionalId(self.name(producer)), GroupId(self.name(&op.group)));
        if adds {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(transaction.clone())
                .with_producer_id(ProducerId(id))
                .with_producer_epoch(epoch)
                .with_group_id(group.clone());
            let address = self.coordinator(producer, true).await?;
            succeeded(self.ask_in_newest(&address, &request).await?.response.error_code)?;
        }
        let partition = TxnOffsetCommitRequestPartition::default()
            .with_partition_index(op.place.partition)
            .with_committed_offset(op.offset)
            .with_committed_leader_epoch(op.leader_epoch.unwrap_or(-1))
            .with_committed_metadata(Some(StrBytes::from_string(op.metadata.clone())));
        let (name, topic_id) = self.name_or_id(&op.place.topic, version >= 6);
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(name)
            .with_topic_id(topic_id)
            .with_partitions(vec![partition]);
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(transaction)
            .with_group_id(group)
            .with_producer_id(ProducerId(id))
            .with_producer_epoch(epoch)
            .with_topics(vec![topic]);
        let address = self.coordinator(&op.group, false).await?;
        let response = self.ask(&address, &request, version).await?.response;
        Ok(ended(self.result_for(&response, &op.place)?.error_code))
    }

    pub(super) async fn abort_transactions(&mut self) -> Outcome<()> {
        let open = self.producers.iter().filter(|(_, one)| one.present.may_be_in_transaction);
        for producer in Vec::from_iter(open.map(|(name, _)| name.clone())) {
            let version = self.version_of::<InitProducerIdRequest>(&self.any_broker(), 4).await?;
            // The coordinator aborts before it answers that the caller has to try again.
            let _ = self
                .init_producer(
                    &InitProducer { producer, transactional: true, new_protocol: false },
                    version,
                )
                .await;
        }
        Ok(())
    }
}
