//! The requests that write, read and trim logs.

use super::records::{Writer, encode, visible};
use super::{Client, Interrupted, Outcome, TIMEOUT_MS, decoded, ended, result, succeeded};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::*;
use perjury_sequences::operations::{Batch, DeleteRecords, Fetch, ListOffsets, Produce, Target};
use perjury_sequences::{Answer, Failure};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// From this version on, Produce and Fetch name a topic by its id.
const TOPIC_ID_VERSION: i16 = 13;
const FETCH_BYTES: i32 = 4 << 20;
const FETCH_WAIT_MS: i32 = 10;
/// No log of a sequence has so many batches, so a broker that goes on beyond this invents them.
const FETCHES_MAX: usize = 200;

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
            let response = self.ask(&leader, &request, version).await?;
            for Batch { place, .. } in batches {
                let (name, id) = (self.topic_name(&place.topic), self.topic_id(&place.topic));
                let topics = response.responses.iter().filter(|one| {
                    if version < TOPIC_ID_VERSION { one.name == name } else { one.topic_id == id }
                });
                let found = result(
                    topics
                        .flat_map(|one| &one.partition_responses)
                        .find(|one| one.index == place.partition),
                )?;
                let timestamp = (found.log_append_time_ms > 0)
                    .then(|| found.log_append_time_ms - self.origin_ms);
                let written =
                    Answer { offset: Some(found.base_offset), timestamp, ..Answer::default() };
                answers.insert(
                    place,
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
            let records = encode(batch, op.codec, writer, self.origin_ms);
            let records = records.ok_or_else(|| {
                Interrupted::Failed(Failure::NotSent("a batch cannot be encoded".into()))
            })?;
            let data = PartitionProduceData::default()
                .with_index(batch.place.partition)
                .with_records(Some(records));
            topics.entry(&batch.place.topic).or_default().push(data);
        }
        let named = |(topic, partitions)| {
            let data = TopicProduceData::default().with_partition_data(partitions);
            if version < TOPIC_ID_VERSION {
                data.with_name(self.topic_name(topic))
            } else {
                data.with_topic_id(self.topic_id(topic))
            }
        };
        let id = op
            .producer
            .as_ref()
            .filter(|_| writer.is_transactional)
            .map(|name| TransactionalId(self.name(name)));
        Ok(ProduceRequest::default()
            .with_transactional_id(id)
            .with_acks(op.acks.unwrap_or(-1))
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
        let deadline = Instant::now() + self.timeout;
        self.connection(leader).await?.send(request, version, deadline).await?;
        self.ask(leader, &ApiVersionsRequest::default(), 0).await?;
        Ok(Answer::default())
    }

    pub(super) async fn fetch(&mut self, op: &Fetch, version: i16) -> Outcome {
        let (leader, max_bytes) =
            (self.leader(&op.place).await?, op.max_bytes.unwrap_or(FETCH_BYTES));
        let (mut answer, mut offset) = (Answer::default(), op.offset);
        for _ in 0..FETCHES_MAX {
            let partition = FetchPartition::default()
                .with_partition(op.place.partition)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(max_bytes);
            let topic = FetchTopic::default().with_partitions(vec![partition]);
            let topic = match version {
                ..TOPIC_ID_VERSION => topic.with_topic(self.topic_name(&op.place.topic)),
                _ => topic.with_topic_id(self.topic_id(&op.place.topic)),
            };
            let request = FetchRequest::default()
                .with_max_wait_ms(FETCH_WAIT_MS)
                .with_min_bytes(1)
                .with_max_bytes(max_bytes)
                .with_isolation_level(op.read_committed.into())
                .with_topics(vec![topic]);
            let response = self.ask(&leader, &request, version).await?;
            succeeded(response.error_code)?;
            let found =
                result(response.responses.into_iter().flat_map(|topic| topic.partitions).next())?;
            succeeded(found.error_code)?;
            let batches = decoded(found.records)?;
            let aborted =
                found.aborted_transactions.filter(|_| op.read_committed).unwrap_or_default();
            answer.records.extend(visible(&batches, offset, aborted, self.origin_ms));
            answer.high_watermark = Some(found.high_watermark);
            match batches.end.filter(|end| *end > offset && *end < found.high_watermark) {
                Some(end) => offset = end,
                None => break,
            }
        }
        Ok(answer)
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
        let response = self.ask(&leader, &request, version).await?;
        let found = result(response.topics.iter().flat_map(|topic| &topic.partitions).next())?;
        Ok(Answer {
            offset: (found.error_code == 0).then_some(found.offset),
            ..ended(found.error_code)
        })
    }

    pub(super) async fn delete_records(&mut self, op: &DeleteRecords, version: i16) -> Outcome {
        let partition = DeleteRecordsPartition::default()
            .with_partition_index(op.place.partition)
            .with_offset(op.offset);
        let topic = DeleteRecordsTopic::default()
            .with_name(self.topic_name(&op.place.topic))
            .with_partitions(vec![partition]);
        let request =
            DeleteRecordsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
        let leader = self.leader(&op.place).await?;
        let response = self.ask(&leader, &request, version).await?;
        let found = result(response.topics.iter().flat_map(|topic| &topic.partitions).next())?;
        succeeded(found.error_code)?;
        Ok(Answer { offset: Some(found.low_watermark), ..Answer::default() })
    }
}
