//! The steps of a first contact that write a record and read it.

use super::ContactError;
use super::session::{Broken, Session};
use crate::probe::{Connection, NewRecord, Producer, produce_request, topic_name};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::{
    ApiKey, BrokerId, FetchRequest, InitProducerIdRequest, ListOffsetsRequest,
};
use perjury_wire::records::Header;
use std::time::Duration;

/// The timestamp with which ListOffsets asks for the start of a log.
const EARLIEST: i64 = -2;
const FETCH_BYTES: i32 = 1 << 20;
const FETCH_WAIT_MS: i32 = 100;
const PRODUCE_TIMEOUT: Duration = Duration::from_secs(5);

/// Writes to partition 0, with a producer id if the cluster gives one, and reads from its start.
pub(super) async fn write_and_read(session: &mut Session<'_>, topic: &str) -> Result<(), Broken> {
    session.step(async |session| write(session, topic, None).await).await?;
    session.step(async |session| read(session, topic).await).await?;
    let idempotent = session.step(async |session| write_idempotently(session, topic).await).await;
    session.contact.no_idempotence = session.definite(idempotent);
    Ok(())
}

async fn leader(session: &Session<'_>, topic: &str) -> Result<Connection, Broken> {
    let metadata = session.metadata(&[topic.to_owned()]).await?;
    let leader = metadata.partition(topic, 0).and_then(|partition| partition.leader);
    match metadata.brokers.iter().find(|broker| Some(broker.id) == leader) {
        Some(broker) => session.connect(&format!("{}:{}", broker.host, broker.port)).await,
        None => Err(Broken::NotYet(ContactError {
            problem:
                "Metadata: the response names no leader of the new topic that is among its brokers"
                    .into(),
            fix: "list the leader of each partition among the brokers".into(),
        })),
    }
}

async fn write(
    session: &mut Session<'_>,
    topic: &str,
    producer: Option<Producer>,
) -> Result<(), Broken> {
    let record = NewRecord { topic, partition: 0, key: b"perjury", value: b"first contact" };
    let request = produce_request(record, producer, PRODUCE_TIMEOUT)
        .map_err(|error| Broken::of("Produce", &error))?;
    let answer = session.ask(&mut leader(session, topic).await?, 3..=12, &request).await?;
    answer.accept_partition()
}

async fn write_idempotently(session: &mut Session<'_>, topic: &str) -> Result<(), Broken> {
    session.contact.apis.require(&[ApiKey::InitProducerId]).map_err(Broken::Failed)?;
    let request = InitProducerIdRequest::default()
        .with_transactional_id(None)
        .with_transaction_timeout_ms(-1);
    let answer = session.ask(&mut leader(session, topic).await?, 0..=4, &request).await?;
    answer.accept(Some(answer.body.error_code))?;
    let producer = Producer { id: answer.body.producer_id.0, epoch: answer.body.producer_epoch };
    write(session, topic, Some(producer)).await
}

async fn read(session: &mut Session<'_>, topic: &str) -> Result<(), Broken> {
    let mut connection = leader(session, topic).await?;
    let start = ListOffsetsPartition::default().with_timestamp(EARLIEST);
    let start =
        ListOffsetsTopic::default().with_name(topic_name(topic)).with_partitions(vec![start]);
    let request =
        ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![start]);
    let answer = session.ask(&mut connection, 1..=7, &request).await?;
    answer.accept_partition()?;
    let offset = answer.response.partitions.first().map_or(0, |one| one.offset.max(0));
    let wanted =
        FetchPartition::default().with_fetch_offset(offset).with_partition_max_bytes(FETCH_BYTES);
    let wanted = FetchTopic::default().with_topic(topic_name(topic)).with_partitions(vec![wanted]);
    let request = FetchRequest::default()
        .with_max_wait_ms(FETCH_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES)
        .with_topics(vec![wanted]);
    // Later versions need the id of the topic, which not every broker has.
    let answer = session.ask(&mut connection, 4..=12, &request).await?;
    answer.accept(Some(answer.response.first_error()))?;
    if answer.response.partitions.iter().any(|one| one.records.len() >= Header::BYTES) {
        return Ok(());
    }
    Err(Broken::NotYet(ContactError {
        problem: format!(
            "{}: the broker returns no record from offset {offset}, after it has acknowledged one",
            answer.request
        ),
        fix: "make a record readable when it is acknowledged".into(),
    }))
}
