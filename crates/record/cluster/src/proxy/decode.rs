//! Reads requests and their answers for a tap.

use super::frame::{Frame, RequestHead};
use bytes::Buf;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, ConsumerGroupHeartbeatRequest, EndTxnRequest, EndTxnResponse,
    FetchRequest, InitProducerIdRequest, JoinGroupRequest, ListOffsetsRequest, OffsetCommitRequest,
    OffsetCommitResponse, ProduceRequest, ProduceResponse, RequestHeader, ResponseHeader,
    ShareAcknowledgeRequest, ShareAcknowledgeResponse, SyncGroupRequest, TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
};
use kafka_protocol::protocol::{Decodable, HeaderVersion, Message, StrBytes};
use perjury_history::wire::{Member, Request};

/// The newest versions that clients of a tap or a listener are offered. Later ones cannot be read here, or name topics by id (KIP-516).
pub(super) const READABLE: [(ApiKey, i16); 11] = [
    (ApiKey::OffsetFetch, 9),
    (ApiKey::ListOffsets, ListOffsetsRequest::VERSIONS.max),
    (ApiKey::Produce, 12),
    (ApiKey::Fetch, 12),
    (ApiKey::OffsetCommit, 9),
    (ApiKey::TxnOffsetCommit, 5),
    (ApiKey::EndTxn, EndTxnRequest::VERSIONS.max),
    (ApiKey::InitProducerId, InitProducerIdRequest::VERSIONS.max),
    (ApiKey::JoinGroup, JoinGroupRequest::VERSIONS.max),
    (ApiKey::SyncGroup, SyncGroupRequest::VERSIONS.max),
    (ApiKey::ConsumerGroupHeartbeat, ConsumerGroupHeartbeatRequest::VERSIONS.max),
];

/// The header and the body of a request.
pub(super) fn body<R: Decodable + HeaderVersion>(
    head: RequestHead,
    frame: &Frame,
) -> Result<(RequestHeader, R), String> {
    let mut rest = frame.message();
    let header = RequestHeader::decode(&mut rest, R::header_version(head.version));
    let both = header.and_then(|header| Ok((header, R::decode(&mut rest, head.version)?)));
    both.map_err(|error| error.to_string())
}

/// The body of a response.
pub(super) fn read<R: Decodable + HeaderVersion>(version: i16, answer: &Frame) -> Option<R> {
    let mut rest = answer.message();
    ResponseHeader::decode(&mut rest, R::header_version(version)).ok()?;
    R::decode(&mut rest, version).ok()
}

/// What a request says; nothing if a tap has no use for it.
pub(super) fn request(head: RequestHead, frame: &Frame, oldest: i16) -> Option<Request> {
    let api = ApiKey::try_from(head.api).ok()?;
    let read = match api {
        _ if head.version < oldest => Err(format!("the broker serves it from version {oldest} on")),
        _ if READABLE.iter().any(|(key, most)| *key == api && head.version > *most) => {
            Err("it is newer than what was offered".to_owned())
        }
        ApiKey::ApiVersions => Ok(body(head, frame).ok().map(greeting)),
        ApiKey::ListOffsets => Ok(body(head, frame).ok().map(|(_, body)| list_offsets(&body))),
        ApiKey::Produce => body(head, frame).map(|(_, body)| Some(produce(&body))),
        ApiKey::Fetch | ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit => offsets(api, head, frame),
        ApiKey::EndTxn => body::<EndTxnRequest>(head, frame)
            .map(|(_, body)| Some(Request::EndTxn { commit: body.committed })),
        ApiKey::InitProducerId => body::<InitProducerIdRequest>(head, frame).map(|(_, body)| {
            let transactional_id = body.transactional_id?.to_string();
            let timeout_ms = body.transaction_timeout_ms;
            Some(Request::InitProducerId { transactional_id, timeout_ms })
        }),
        // Its acknowledgements are what a share group has in place of offsets.
        ApiKey::ShareAcknowledge => {
            body::<ShareAcknowledgeRequest>(head, frame).map(|(_, body)| {
                let group = body.group_id.filter(|_| !body.topics.is_empty())?.to_string();
                Some(Request::Commit { group, offsets: [].into(), transactional: false })
            })
        }
        _ => membership(api, head, frame),
    };
    let why = |problem| format!("{api:?} version {}: {problem}", head.version);
    read.unwrap_or_else(|problem| Some(Request::Unreadable { why: why(problem) }))
}

fn greeting((header, body): (RequestHeader, ApiVersionsRequest)) -> Request {
    let client = if body.client_software_name.is_empty() {
        header.client_id.unwrap_or_default().to_string()
    } else {
        format!("{} {}", body.client_software_name, body.client_software_version)
    };
    Request::ApiVersions { client }
}

fn list_offsets(body: &ListOffsetsRequest) -> Request {
    let partitions = body.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|one| format!("{}-{}", topic.name.0, one.partition_index))
    });
    Request::ListOffsets { partitions: partitions.collect() }
}

fn offsets(api: ApiKey, head: RequestHead, frame: &Frame) -> Result<Option<Request>, String> {
    macro_rules! listed {
        ($body:ident, $name:ident, $index:ident, $offset:ident) => {
            ($body.topics.iter())
                .flat_map(|topic| topic.partitions.iter().map(move |one| (&topic.$name.0, one)))
                .map(|(topic, one)| (format!("{topic}-{}", one.$index), one.$offset))
                .collect()
        };
    }
    macro_rules! commit {
        ($request:ty, $transactional:expr) => {{
            let (_, body) = body::<$request>(head, frame)?;
            let offsets = listed!(body, name, partition_index, committed_offset);
            let group = body.group_id.to_string();
            Request::Commit { group, offsets, transactional: $transactional }
        }};
    }
    Ok(Some(match api {
        ApiKey::OffsetCommit => commit!(OffsetCommitRequest, false),
        ApiKey::TxnOffsetCommit => commit!(TxnOffsetCommitRequest, true),
        _ => {
            let (_, body) = body::<FetchRequest>(head, frame)?;
            Request::Fetch { offsets: listed!(body, topic, partition, fetch_offset) }
        }
    }))
}

fn membership(api: ApiKey, head: RequestHead, frame: &Frame) -> Result<Option<Request>, String> {
    let member = |group: &StrBytes, id: &StrBytes, instance: &Option<StrBytes>| Member {
        group: group.to_string(),
        id: id.to_string(),
        instance: instance.as_ref().map(ToString::to_string),
        classic: api != ApiKey::ConsumerGroupHeartbeat,
    };
    Ok(match api {
        ApiKey::JoinGroup => {
            let (_, body) = body::<JoinGroupRequest>(head, frame)?;
            let member = member(&body.group_id, &body.member_id, &body.group_instance_id);
            Some(Request::Join { member, session_ms: Some(body.session_timeout_ms) })
        }
        ApiKey::SyncGroup => {
            let (_, body) = body::<SyncGroupRequest>(head, frame)?;
            let member = member(&body.group_id, &body.member_id, &body.group_instance_id);
            Some(Request::Sync { member })
        }
        ApiKey::ConsumerGroupHeartbeat => {
            let (_, body) = body::<ConsumerGroupHeartbeatRequest>(head, frame)?;
            let member = member(&body.group_id, &body.member_id, &body.instance_id);
            let owns = body.topic_partitions.is_some_and(|owned| !owned.is_empty());
            match body.member_epoch {
                0 => Some(Request::Join { member, session_ms: None }),
                1.. if owns => Some(Request::Sync { member }),
                _ => None,
            }
        }
        _ => None,
    })
}

/// Only the headers of record batches are read, which are never compressed.
fn produce(body: &ProduceRequest) -> Request {
    const HEADER: usize = 61;
    const TRANSACTIONAL: i16 = 1 << 4;
    let (mut idempotent, mut transactional) = (true, true);
    let mut count = |mut batches: &[u8]| {
        let mut records = 0;
        while let Some(header) = batches.get(..HEADER) {
            let at = |offset: usize| &header[offset..];
            transactional &= at(21).get_i16() & TRANSACTIONAL != 0;
            idempotent &= at(43).get_i64() >= 0;
            records += u64::from(at(57).get_u32());
            batches = batches.get(12 + at(8).get_u32() as usize..).unwrap_or_default();
        }
        records
    };
    let records = body.topic_data.iter().map(|topic| {
        let batches = topic.partition_data.iter().filter_map(|one| one.records.as_deref());
        (topic.name.to_string(), batches.map(&mut count).sum())
    });
    let records = records.collect();
    Request::Produce { records, acks: body.acks, idempotent, transactional }
}

/// The first error code in the answer to a Produce, a commit or an EndTxn; otherwise 0.
pub(super) fn error(head: RequestHead, answer: &Frame) -> i16 {
    const UNKNOWN_SERVER_ERROR: i16 = -1;
    macro_rules! first {
        ($response:ty, $topics:ident, $partitions:ident) => {
            read::<$response>(head.version, answer).map(|body| {
                let all = body.$topics.iter().flat_map(|topic| &topic.$partitions);
                all.map(|one| one.error_code).find(|code| *code != 0).unwrap_or(0)
            })
        };
    }
    let code = match ApiKey::try_from(head.api) {
        Ok(ApiKey::Produce) => first!(ProduceResponse, responses, partition_responses),
        Ok(ApiKey::OffsetCommit) => first!(OffsetCommitResponse, topics, partitions),
        Ok(ApiKey::TxnOffsetCommit) => first!(TxnOffsetCommitResponse, topics, partitions),
        Ok(ApiKey::ShareAcknowledge) => first!(ShareAcknowledgeResponse, responses, partitions),
        Ok(ApiKey::EndTxn) => read::<EndTxnResponse>(head.version, answer).map(|a| a.error_code),
        _ => Some(0),
    };
    code.unwrap_or(UNKNOWN_SERVER_ERROR)
}
