//! Asks where a log begins and ends.

use super::reader;
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::{Offset, TopicPartitionList};
use std::time::{Duration, Instant};

/// The log start offset and the high watermark.
///
/// librdkafka sends a request for each. If only one fails, it may forget the error and return the other's offset as both, which
/// would accuse the broker of a loss. So the two offsets of a log that seems empty are asked for again, one at a time.
pub(super) fn fetch<C: ConsumerContext>(
    consumer: &BaseConsumer<C>,
    topic: &str,
    partition: i32,
    limit: Duration,
) -> KafkaResult<(i64, i64)> {
    let began = Instant::now();
    let one = |which: Offset| {
        let mut asked = TopicPartitionList::new();
        asked.add_partition_offset(topic, partition, which)?;
        let answer = consumer.offsets_for_times(asked, limit.saturating_sub(began.elapsed()))?;
        let own = answer.find_partition(topic, partition);
        own.map_or(Ok(None), |own| reader::known(&own))?
            .ok_or(KafkaError::MetadataFetch(RDKafkaErrorCode::NoOffset))
    };
    match consumer.fetch_watermarks(topic, partition, limit)? {
        (low, high) if low == high => Ok((one(Offset::Beginning)?, one(Offset::End)?)),
        both => Ok(both),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rdkafka::ClientConfig;
    use rdkafka::mocking::MockCluster;
    use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
    use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};

    #[test]
    fn a_refused_request_does_not_make_a_log_seem_empty() {
        const LIMIT: Duration = Duration::from_secs(30);
        let cluster = MockCluster::new(1).unwrap();
        cluster.create_topic("t", 1, 1).unwrap();
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", cluster.bootstrap_servers());
        let consumer: BaseConsumer = config.create().unwrap();
        assert_eq!(fetch(&consumer, "t", 0, LIMIT), Ok((0, 0)));
        let producer: BaseProducer = config.create().unwrap();
        producer.send(BaseRecord::<str, str>::to("t").payload("v")).unwrap();
        producer.flush(LIMIT).unwrap();
        // The error is forgotten only if both responses are handled together, so it takes many tries.
        for _ in 0..200 {
            let refusal = RDKafkaRespErr::RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
            cluster.request_errors(RDKafkaApiKey::ListOffsets, &[refusal]);
            let answer = fetch(&consumer, "t", 0, LIMIT);
            assert!(matches!(answer, Err(_) | Ok((0, 1))), "{answer:?}");
            assert_eq!(fetch(&consumer, "t", 0, LIMIT), Ok((0, 1)));
        }
    }
}
