//! Responses that are built by hand, each beside a correct one.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Encodable, HeaderVersion, Request};
use kafka_protocol::records::{
    Compression, Record, RecordBatchEncoder, RecordEncodeOptions, TimestampType,
};
use perjury_history::responses::Defect;
use perjury_history::responses::InvalidResponse;
use perjury_wire::{Demand, Response, ResponseChecker, TopicIds, Uuid};

/// A request and its response, each without the length of its frame.
#[derive(Clone)]
struct Exchange {
    request: Bytes,
    response: Bytes,
}

fn checked_with(
    checker: &ResponseChecker,
    exchange: &Exchange,
    ids: &TopicIds,
) -> Vec<InvalidResponse> {
    let request = &perjury_wire::Request::read(exchange.request.clone(), ids).unwrap();
    let response = Response::read(request, exchange.response.clone(), ids).unwrap();
    checker.check(perjury_wire::Exchange {
        broker: 1,
        time: 0,
        request,
        response: response.as_ref(),
    })
}

fn checked(checker: &ResponseChecker, exchange: &Exchange) -> Vec<InvalidResponse> {
    checked_with(checker, exchange, &TopicIds::default())
}

fn topic() -> TopicName {
    TopicName("t".into())
}

fn exchange<Q: Request>(version: i16, request: &Q, response: &Q::Response) -> Exchange {
    let (mut asked, mut answered) = (BytesMut::new(), BytesMut::new());
    let header =
        RequestHeader::default().with_request_api_key(Q::KEY).with_request_api_version(version);
    header.encode(&mut asked, Q::header_version(version)).unwrap();
    request.encode(&mut asked, version).unwrap();
    ResponseHeader::default().encode(&mut answered, Q::Response::header_version(version)).unwrap();
    response.encode(&mut answered, version).unwrap();
    Exchange { request: asked.freeze(), response: answered.freeze() }
}

fn defects(checker: &ResponseChecker, exchange: &Exchange) -> Vec<Defect> {
    checked(checker, exchange).into_iter().map(|one| one.defect).collect()
}

fn alone(exchange: &Exchange) -> Vec<Defect> {
    defects(&ResponseChecker::default(), exchange)
}

/// A batch of two records.
fn batch(offset: i64, producer_id: i64) -> Vec<u8> {
    let record = |delta: i32| Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: 0,
        producer_id,
        producer_epoch: 0,
        timestamp_type: TimestampType::Creation,
        offset: offset + i64::from(delta),
        sequence: delta,
        timestamp: 0,
        key: None,
        value: Some("value".into()),
        headers: Default::default(),
    };
    let mut bytes = BytesMut::new();
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    RecordBatchEncoder::encode(&mut bytes, &[record(0), record(1)], &options).unwrap();
    bytes.to_vec()
}

fn produced(producer_id: i64, result: PartitionProduceResponse) -> Exchange {
    let data = PartitionProduceData::default().with_records(Some(batch(0, producer_id).into()));
    let data = TopicProduceData::default().with_name(topic()).with_partition_data(vec![data]);
    let results =
        TopicProduceResponse::default().with_name(topic()).with_partition_responses(vec![result]);
    let request = ProduceRequest::default().with_topic_data(vec![data]);
    exchange(9, &request, &ProduceResponse::default().with_responses(vec![results]))
}

fn at(offset: i64) -> PartitionProduceResponse {
    PartitionProduceResponse::default().with_base_offset(offset)
}

fn fetched(records: Vec<u8>) -> Exchange {
    let asked =
        FetchTopic::default().with_topic(topic()).with_partitions(vec![FetchPartition::default()]);
    let data = PartitionData::default().with_records(Some(records.into()));
    let data = FetchableTopicResponse::default().with_topic(topic()).with_partitions(vec![data]);
    let request = FetchRequest::default().with_topics(vec![asked]);
    exchange(11, &request, &FetchResponse::default().with_responses(vec![data]))
}

#[test]
fn a_response_has_to_decode_in_its_own_version() {
    let correct = produced(-1, at(0));
    assert_eq!(alone(&correct), []);
    let with = |response: Bytes| Exchange { response, ..correct.clone() };
    for length in 0..correct.response.len() {
        assert_eq!(alone(&with(correct.response.slice(..length))), [Defect::Undecodable]);
    }
    assert_eq!(
        alone(&with([&correct.response[..], &[0; 4]].concat().into())),
        [Defect::TrailingBytes]
    );
    // One tagged field with tag 0, which exists from version 10 on.
    let tagged = [&correct.response[..correct.response.len() - 1], &[1, 0, 1, 1]].concat();
    let found = checked(&ResponseChecker::default(), &with(tagged.into()));
    let sentence = found[0].to_string();
    assert!(
        sentence.starts_with("the Produce v9 response of broker 1 does not decode"),
        "{sentence}"
    );
    assert!(sentence.ends_with("Tag 0 is not valid for version 9"), "{sentence}");
}

#[test]
fn a_produce_response_has_an_offset_or_an_error_for_its_own_partition() {
    assert_eq!(alone(&produced(-1, at(-1).with_error_code(6))), []);
    assert_eq!(alone(&produced(-1, at(-1))), [Defect::MissingOffset]);
    assert_eq!(alone(&produced(-1, at(0).with_index(1))), [Defect::WrongAnswer; 2]);
}

#[test]
fn only_a_retry_may_be_acknowledged_at_offsets_that_are_taken() {
    let checker = ResponseChecker::default();
    for (producer_id, offset) in [(7, 2), (8, 0), (7, 2), (-1, 4)] {
        assert_eq!(defects(&checker, &produced(producer_id, at(offset))), []);
    }
    let found = checked(&checker, &produced(-1, at(5)));
    assert_eq!(
        (found[0].defect, &found[0].offsets[..]),
        (Defect::OverlappingOffsets, &[[4, 6]][..])
    );
    assert_eq!(defects(&checker, &produced(9, at(0))), [Defect::OverlappingOffsets]);
    assert_eq!(defects(&checker, &produced(10, at(2))), [], "the log was cut once");
    checked(
        &checker,
        &exchange(3, &DeleteTopicsRequest::default(), &DeleteTopicsResponse::default()),
    );
    assert_eq!(defects(&checker, &produced(11, at(0))), []);
}

#[test]
fn batches_ascend_and_pass_their_checksums_and_the_last_may_be_cut_short() {
    let correct = [batch(0, -1), batch(5, -1)].concat();
    for length in 0..=correct.len() {
        assert_eq!(alone(&fetched(correct[..length].to_vec())), [], "{length} bytes");
    }
    for next in [0, 5, 6] {
        let records = [batch(5, -1), batch(next, -1)].concat();
        assert_eq!(alone(&fetched(records)), [Defect::DisorderedBatches]);
    }
    let mut flipped = correct.clone();
    *flipped.last_mut().unwrap() ^= 1;
    assert_eq!(alone(&fetched(flipped)), [Defect::DamagedBatch]);
    assert_eq!(alone(&fetched([correct, vec![0xff; 80]].concat())), [Defect::DamagedBatch]);
}

#[test]
fn an_offset_fetch_response_without_an_error_has_every_partition() {
    let asked =
        OffsetFetchRequestTopic::default().with_name(topic()).with_partition_indexes(vec![0]);
    let request = OffsetFetchRequest::default().with_topics(Some(vec![asked]));
    let empty = OffsetFetchResponse::default();
    assert_eq!(alone(&exchange(1, &request, &empty)), [Defect::WrongAnswer]);
    assert_eq!(alone(&exchange(2, &request, &empty.clone().with_error_code(16))), []);
    assert_eq!(alone(&exchange(2, &request.with_topics(None), &empty)), []);
}

#[test]
fn responses_without_progress_are_counted_until_one_serves_the_demand() {
    let checker = ResponseChecker::default();
    let after = |exchange: Exchange, demand: &Demand| {
        checked(&checker, &exchange);
        checker.unserved(demand).map(|one| (one.responses, one.last_error))
    };
    let (write, refusal) = (Demand::Write { key: "t-0".into() }, at(-1).with_error_code(6));
    let error = Some("NOT_LEADER_OR_FOLLOWER".to_owned());
    assert_eq!(after(produced(-1, refusal.clone()), &write), Some((1, error.clone())));
    assert_eq!(after(produced(-1, refusal), &write), Some((2, error)));
    assert_eq!(after(produced(-1, at(0)), &write), None);
    let read = Demand::Read { key: "t-0".into(), offset: 0 };
    assert_eq!(after(fetched(Vec::new()), &read), Some((1, None)));
    assert_eq!(after(fetched(batch(0, -1)), &read), None);
}

#[test]
fn a_topic_id_gets_the_name_that_metadata_has_given_it() {
    let (checker, ids, id) = (ResponseChecker::default(), TopicIds::default(), Uuid::from_u128(7));
    let asked =
        FetchTopic::default().with_topic_id(id).with_partitions(vec![FetchPartition::default()]);
    let fetch =
        exchange(17, &FetchRequest::default().with_topics(vec![asked]), &FetchResponse::default());
    let unserved = || {
        assert_eq!(checked_with(&checker, &fetch, &ids), []);
        checker.unserved(&Demand::Read { key: "t-0".into(), offset: 0 }).map(|one| one.responses)
    };
    assert_eq!(unserved(), None);
    let named = metadata_response::MetadataResponseTopic::default()
        .with_name(Some(topic()))
        .with_topic_id(id);
    let metadata = exchange(
        12,
        &MetadataRequest::default(),
        &MetadataResponse::default().with_topics(vec![named]),
    );
    checked_with(&checker, &metadata, &ids);
    assert_eq!(unserved(), Some(1));
}

#[test]
fn only_a_produce_request_without_acks_has_no_response() {
    for version in 3..=13 {
        for acks in [0, 1, -1] {
            let sent = exchange(
                version,
                &ProduceRequest::default().with_acks(acks),
                &ProduceResponse::default(),
            );
            let request = perjury_wire::Request::read(sent.request, &TopicIds::default()).unwrap();
            assert_eq!(request.has_response(), acks != 0, "version {version}");
        }
    }
}
