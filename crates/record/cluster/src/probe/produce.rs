//! Writes a single record without a producer, so that nothing retries it later.

use super::security::Security;
use super::types::ProbeError;
use super::wire::{Connection, topic_name};
use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ProduceRequest;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::records::{
    Compression, NO_PARTITION_LEADER_EPOCH, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, Record,
    RecordBatchEncoder, RecordEncodeOptions, TimestampType,
};
use std::time::Duration;
use tokio::time::Instant;

/// The only client id under which Kafka takes records for its internal topics.
const ADMIN_CLIENT: &str = "__admin_client";
const ALL_REPLICAS: i16 = -1;

/// A record to write.
#[derive(Debug, Clone, Copy)]
pub struct NewRecord<'a> {
    /// Its topic, which may be an internal one.
    pub topic: &'a str,
    /// Its partition.
    pub partition: i32,
    /// Its key.
    pub key: &'a [u8],
    /// Its value.
    pub value: &'a [u8],
}

impl Security {
    /// Writes a record with `acks=all` to the leader that the broker at `address` names.
    ///
    /// # Errors
    /// [`ProbeError::Refused`] while there is no leader, and as for every request.
    pub async fn produce(
        &self,
        address: &str,
        record: NewRecord<'_>,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let (mut any, topics) = (self.connect(address, deadline).await?, [record.topic.to_owned()]);
        let metadata = any.metadata(Some(&topics), deadline).await?;
        let leader = metadata.partition(record.topic, record.partition).and_then(|one| one.leader);
        let Some(leader) = metadata.brokers.iter().find(|one| Some(one.id) == leader) else {
            return any.check(ResponseError::LeaderNotAvailable.code(), None);
        };
        let mut leader =
            self.connect(&format!("{}:{}", leader.host, leader.port), deadline).await?;
        if record.topic.starts_with("__") {
            leader.client.client_id = ADMIN_CLIENT;
        }
        leader.produce(record, deadline).await
    }
}

impl Connection {
    async fn produce(
        &mut self,
        record: NewRecord<'_>,
        deadline: Instant,
    ) -> Result<(), ProbeError> {
        let version = self.version::<ProduceRequest>(3, 8)?;
        let request =
            produce_request(record, None, deadline.saturating_duration_since(Instant::now()))?;
        let answer = self.request(&request, version, deadline).await?;
        let Some(result) = answer.responses.iter().flat_map(|one| &one.partition_responses).next()
        else {
            return Err(ProbeError::malformed(&self.address, "no result for the record"));
        };
        self.check(result.error_code, result.error_message.as_ref())
    }
}

/// The id and the epoch of an idempotent producer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Producer {
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

/// The request that writes a record with `acks=all`, as the first of this producer.
pub(crate) fn produce_request(
    record: NewRecord<'_>,
    producer: Option<Producer>,
    timeout: Duration,
) -> Result<ProduceRequest, ProbeError> {
    let batch = batch_of(record, producer).map_err(|why| ProbeError::malformed("Perjury", why))?;
    let partition =
        PartitionProduceData::default().with_index(record.partition).with_records(Some(batch));
    let topic = TopicProduceData::default()
        .with_name(topic_name(record.topic))
        .with_partition_data(vec![partition]);
    Ok(ProduceRequest::default()
        .with_acks(ALL_REPLICAS)
        .with_timeout_ms(i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX))
        .with_topic_data(vec![topic]))
}

fn batch_of(
    NewRecord { key, value, .. }: NewRecord<'_>,
    producer: Option<Producer>,
) -> Result<Bytes, String> {
    let record = Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: NO_PARTITION_LEADER_EPOCH,
        producer_id: producer.map_or(NO_PRODUCER_ID, |own| own.id),
        producer_epoch: producer.map_or(NO_PRODUCER_EPOCH, |own| own.epoch),
        timestamp_type: TimestampType::Creation,
        offset: 0,
        sequence: producer.map_or(NO_SEQUENCE, |_| 0),
        timestamp: chrono::Utc::now().timestamp_millis(),
        key: Some(Bytes::copy_from_slice(key)),
        value: Some(Bytes::copy_from_slice(value)),
        headers: std::iter::empty().collect(),
    };
    let (mut bytes, options) =
        (BytesMut::new(), RecordEncodeOptions { version: 2, compression: Compression::None });
    RecordBatchEncoder::encode(&mut bytes, &[record], &options).map_err(|why| why.to_string())?;
    Ok(bytes.freeze())
}
