//! What a tap is told of requests and their answers.

use kafka_protocol::messages::*;
use kafka_protocol::protocol::Message;
use perjury_history::wire::{Member, Request};
use perjury_wire::records::headers;
use perjury_wire::{Partition, RequestBody, Response};
use std::collections::BTreeMap;

/// The newest versions that clients of a tap or a listener are offered. Later ones cannot be read here.
pub(super) const READABLE: [(ApiKey, i16); 9] = [
    (ApiKey::OffsetFetch, OffsetFetchRequest::VERSIONS.max),
    (ApiKey::ListOffsets, ListOffsetsRequest::VERSIONS.max),
    (ApiKey::OffsetCommit, OffsetCommitRequest::VERSIONS.max),
    (ApiKey::TxnOffsetCommit, TxnOffsetCommitRequest::VERSIONS.max),
    (ApiKey::EndTxn, EndTxnRequest::VERSIONS.max),
    (ApiKey::InitProducerId, InitProducerIdRequest::VERSIONS.max),
    (ApiKey::JoinGroup, JoinGroupRequest::VERSIONS.max),
    (ApiKey::SyncGroup, SyncGroupRequest::VERSIONS.max),
    (ApiKey::ConsumerGroupHeartbeat, ConsumerGroupHeartbeatRequest::VERSIONS.max),
];

/// A request as the history of an application has it; nothing if a tap has no use for it. The broker serves its API from the version
/// `oldest` on.
pub(super) fn request(read: &perjury_wire::Request, oldest: i16) -> Option<Request> {
    let perjury_wire::Request { api, version, body } = read;
    let unreadable = |problem: &str| Request::Unreadable {
        why: format!("{api:?} version {version}: {problem}"),
    };
    let by_key =
        |all: &[(Partition, i64)]| all.iter().map(|(key, at)| (key.to_string(), *at)).collect();
    let member = |perjury_wire::Member { group, id, instance }: &perjury_wire::Member| Member {
        group: group.to_string(),
        id: id.to_string(),
        instance: instance.as_ref().map(ToString::to_string),
        classic: *api != ApiKey::ConsumerGroupHeartbeat,
    };
    Some(match body {
        _ if *version < oldest => {
            unreadable(&format!("the broker serves it from version {oldest} on"))
        }
        // A client that is newer than the broker greets again.
        RequestBody::Unreadable(_) if *api == ApiKey::ApiVersions => return None,
        RequestBody::Unreadable(problem) => unreadable(problem),
        RequestBody::ApiVersions { client } => Request::ApiVersions { client: client.clone() },
        RequestBody::ListOffsets { .. } => Request::ListOffsets {
            partitions: read.partitions().iter().map(ToString::to_string).collect(),
        },
        RequestBody::Produce { acks, records } => produce(*acks, records),
        RequestBody::Fetch { offsets, .. } => Request::Fetch { offsets: by_key(offsets) },
        RequestBody::Commit { group, offsets } => Request::Commit {
            group: group.to_string(),
            offsets: by_key(offsets),
            transactional: *api == ApiKey::TxnOffsetCommit,
        },
        // Its acknowledgements are what a share group has in place of offsets.
        RequestBody::ShareAcknowledge { group } => Request::Commit {
            group: group.as_ref()?.to_string(),
            offsets: [].into(),
            transactional: false,
        },
        RequestBody::EndTxn { committed, .. } => Request::EndTxn { commit: *committed },
        RequestBody::InitProducerId { transactional_id, transaction_timeout_ms } => {
            Request::InitProducerId {
                transactional_id: transactional_id.as_ref()?.to_string(),
                timeout_ms: *transaction_timeout_ms,
            }
        }
        RequestBody::JoinGroup { member: own, session_timeout_ms } => {
            Request::Join { member: member(own), session_ms: Some(*session_timeout_ms) }
        }
        RequestBody::ConsumerGroupHeartbeat { member: own, member_epoch: 0, .. } => {
            Request::Join { member: member(own), session_ms: None }
        }
        RequestBody::SyncGroup { member: own }
        | RequestBody::ConsumerGroupHeartbeat {
            member: own,
            member_epoch: 1..,
            owns_partitions: true,
        } => Request::Sync { member: member(own) },
        _ => return None,
    })
}

fn produce(acks: i16, sent: &[(Partition, bytes::Bytes)]) -> Request {
    let (mut records, mut idempotent, mut transactional) = (BTreeMap::new(), true, true);
    for (partition, batches) in sent {
        let count: &mut u64 = records.entry(partition.topic.to_string()).or_default();
        for header in headers(batches) {
            *count += u64::from(header.count.unsigned_abs());
            idempotent &= header.producer_id >= 0;
            transactional &= header.is_transactional;
        }
    }
    Request::Produce { records, acks, idempotent, transactional }
}

/// The first error code in the answer to a Produce, a commit or an EndTxn; otherwise 0. There is no answer if it does not decode.
pub(super) fn error(api: i16, answer: Option<&Response>) -> i16 {
    use ApiKey::{EndTxn, OffsetCommit, Produce, ShareAcknowledge, TxnOffsetCommit};
    const UNKNOWN_SERVER_ERROR: i16 = -1;
    match ApiKey::try_from(api) {
        Ok(Produce | OffsetCommit | TxnOffsetCommit | ShareAcknowledge | EndTxn) => {
            answer.map_or(UNKNOWN_SERVER_ERROR, Response::first_error)
        }
        _ => 0,
    }
}
