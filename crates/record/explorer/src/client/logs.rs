//! The requests that write to logs, look up their offsets, and trim them.

use super::fetch::TOPIC_ID_VERSION;
use super::records::{Writer, encode};
use super::{Client, Outcome, TIMEOUT_MS, ended, succeeded};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::*;
use perjury_sequences::operations::{
    Batch, DeleteRecords, Flaw, ListOffsets, Point, Produce, Target,
};
use perjury_sequences::{Answer, Failure, Place};
use std::collections::BTreeMap;

/// No topic of a sequence has a partition with this number.
const UNKNOWN_PARTITION: i32 = 99;
const INVALID_ACKS: i16 = 2;

/// Where the request sends a batch.
fn addressed(op: &Produce, Batch { place, .. }: &Batch) -> Place {
    let partition =
        if op.flaw == Some(Flaw::Partition) { UNKNOWN_PARTITION } else { place.partition };
    Place { topic: place.topic.clone(), partition }
}

impl Client<'_> {
    pub(super) async fn produce(&mut self, op: &Produce, version: i16) -> Outcome {
        let mut by_leader = BTreeMap::<String, Vec<&Batch>>::new();
        for batch in &op.batches {
            by_leader.entry(self.leader(&batch.place).await?).or_default().push(batch);
        }
        let writer = self.prepare_to_write(op).await?;
        let mut answers = BTreeMap::new();
        for (leader, batches) in by_leader {
            let request = self.produce_request(op, &batches, writer, version)?;
            if op.acks == Some(0) {
                return self.produce_without_response(&leader, &request, version).await;
            }
            let response = self.ask(&leader, &request, version).await?.response;
            for batch in batches {
                let found = self.result_for(&response, &addressed(op, batch))?;
                let written = Answer {
                    offset: Some(found.offset),
                    timestamp: (found.timestamp > 0).then(|| found.timestamp - self.origin_ms),
                    log_start_offset: (found.log_start_offset >= 0)
                        .then_some(found.log_start_offset),
                    ..Answer::default()
                };
                answers.insert(
                    &batch.place,
                    if found.error_code == 0 { written } else { ended(found.error_code) },
                );
            }
        }
        let batches = op.batches.iter().filter_map(|batch| answers.remove(&batch.place)).collect();
        Ok(Answer { batches, ..Answer::default() })
    }

    fn produce_request(
        &self,
        op: &Produce,
        batches: &[&Batch],
        writer: Writer,
        version: i16,
    ) -> Outcome<ProduceRequest> {
        let mut topics = BTreeMap::<&str, Vec<PartitionProduceData>>::new();
        for batch in batches {
            let records = encode(op, batch, writer, self.origin_ms);
            let records =
                records.ok_or_else(|| Failure::NotSent("a batch cannot be encoded".into()))?;
            let data = PartitionProduceData::default()
                .with_index(addressed(op, batch).partition)
                .with_records(Some(records));
            topics.entry(&batch.place.topic).or_default().push(data);
        }
        let named = |(topic, partitions)| {
            let (name, id) = self.name_or_id(topic, version >= TOPIC_ID_VERSION);
            TopicProduceData::default()
                .with_name(name)
                .with_topic_id(id)
                .with_partition_data(partitions)
        };
        let id = op
            .producer
            .as_ref()
            .filter(|_| writer.is_transactional)
            .map(|name| TransactionalId(self.name(name)));
        Ok(ProduceRequest::default()
            .with_transactional_id(id)
            .with_acks(if op.flaw == Some(Flaw::Acks) {
                INVALID_ACKS
            } else {
                op.acks.unwrap_or(-1)
            })
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(topics.into_iter().map(named).collect()))
    }

    /// A broker handles the requests of a connection in order, so the response to a later one shows that it has handled this one.
    async fn produce_without_response(
        &mut self,
        leader: &str,
        request: &ProduceRequest,
        version: i16,
    ) -> Outcome {
        self.send(leader, request, version).await?;
        self.ask(leader, &ApiVersionsRequest::default(), 0).await?;
        Ok(Answer::default())
    }

    pub(super) async fn list_offsets(&mut self, op: &ListOffsets, version: i16) -> Outcome {
        let timestamp = match op.target {
            Target::End | Target::StableEnd => -1,
            Target::Start => -2,
            Target::LargestTimestamp => -3,
            Target::Time(ms) => self.origin_ms + ms,
        };
        let partition = ListOffsetsPartition::default()
            .with_partition_index(op.place.partition)
            .with_timestamp(timestamp);
        let topic = ListOffsetsTopic::default()
            .with_name(self.topic_name(&op.place.topic))
            .with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_isolation_level((op.target == Target::StableEnd).into())
            .with_timeout_ms(TIMEOUT_MS)
            .with_topics(vec![topic]);
        let leader = self.leader(&op.place).await?;
        let response = self.ask(&leader, &request, version).await?.response;
        let found = self.result_for(&response, &op.place)?;
        succeeded(found.error_code)?;
        let has_record =
            found.offset >= 0 && matches!(op.target, Target::Time(_) | Target::LargestTimestamp);
        let timestamp = has_record.then(|| found.timestamp.saturating_sub(self.origin_ms));
        Ok(Answer { offset: Some(found.offset), timestamp, ..Answer::default() })
    }

    pub(super) async fn delete_records(&mut self, op: &DeleteRecords, version: i16) -> Outcome {
        let Point { place, offset, .. } = &op.below;
        let partition = DeleteRecordsPartition::default()
            .with_partition_index(place.partition)
            .with_offset(*offset);
        let topic = DeleteRecordsTopic::default()
            .with_name(self.topic_name(&place.topic))
            .with_partitions(vec![partition]);
        let request =
            DeleteRecordsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
        let leader = self.leader(place).await?;
        let response = self.ask(&leader, &request, version).await?.response;
        let found = self.result_for(&response, place)?;
        succeeded(found.error_code)?;
        Ok(Answer { offset: Some(found.offset), ..Answer::default() })
    }
}
