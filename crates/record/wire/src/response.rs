//! What a response says, in one form for all APIs and versions.

use crate::request::Request;
use crate::topics::{Partition, TopicIds, by_partition};
use bytes::{Buf, Bytes};
use kafka_protocol::messages::fetch_response::AbortedTransaction;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, HeaderVersion, StrBytes};

/// A response.
#[derive(Debug, Clone, Default)]
pub struct Response {
    /// For how long its client has to wait before its next request (KIP-219).
    pub throttle_time_ms: i32,
    /// The error of the whole request, or of its first group or coordinator that has one.
    pub error_code: i16,
    /// The result for each partition.
    pub partitions: Vec<PartitionResult>,
    /// The groups of an OffsetFetch, from version 8 on.
    pub groups: Vec<StrBytes>,
    /// The session of a Fetch.
    pub session_id: i32,
    /// Whether it names new leaders with their addresses (KIP-951).
    pub names_leaders: bool,
    /// How many bytes follow its end. Clients ignore them.
    pub trailing_bytes: usize,
}

/// What a response says of one partition. A number that its API or version lacks is -1.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "Kafka's protocol guide describes the other fields")]
pub struct PartitionResult {
    pub partition: Partition,
    pub error_code: i16,
    /// The offset of a batch, of a lookup or of a commit, the end of an epoch, or the new start of a log. In a Fetch, it is the end of
    /// the diverging epoch.
    pub offset: i64,
    /// The append time of a batch, or the timestamp that a lookup has found.
    pub timestamp: i64,
    /// The leader epoch of a commit.
    pub leader_epoch: i32,
    /// The metadata of a commit.
    pub metadata: StrBytes,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    pub log_start_offset: i64,
    pub aborted_transactions: Vec<AbortedTransaction>,
    pub records: Bytes,
}

/// Why a response does not decode. It completes the sentence "The response …".
#[derive(Debug, Clone, thiserror::Error)]
#[error("does not decode at byte {at}: {problem}")]
pub struct Undecodable {
    at: usize,
    problem: String,
}

/// The header and the body of a response, and the bytes after its end. The message lacks the length of its frame.
///
/// # Errors
/// When it does not decode in this version.
pub fn decode_response<R: Decodable + HeaderVersion>(
    message: Bytes,
    version: i16,
) -> Result<(ResponseHeader, R, Bytes), Undecodable> {
    let (length, mut rest) = (message.len(), message);
    let header = ResponseHeader::decode(&mut rest, R::header_version(version));
    match header.and_then(|header| Ok((header, R::decode(&mut rest, version)?))) {
        Ok((header, body)) => Ok((header, body, rest)),
        Err(error) => {
            Err(Undecodable { at: length - rest.remaining(), problem: error.to_string() })
        }
    }
}

impl Response {
    /// Reads the response to a request. There is none if its API or its version is unknown here.
    #[must_use]
    pub fn read(
        request: &Request,
        message: Bytes,
        ids: &TopicIds,
    ) -> Option<Result<Response, Undecodable>> {
        // A broker refuses a version of ApiVersions that it lacks in version 0 (KIP-511).
        let unsupported = kafka_protocol::ResponseError::UnsupportedVersion.code().to_be_bytes();
        if request.api == ApiKey::ApiVersions && message.get(4..6) == Some(&unsupported) {
            return None;
        }
        crate::apis::read_response(request.api, request.version, message, ids)
    }

    /// Its own error code, or else the first one of a partition; 0 if it has none.
    #[must_use]
    pub fn first_error(&self) -> i16 {
        first_error(
            [self.error_code].into_iter().chain(self.partitions.iter().map(|one| one.error_code)),
        )
    }

    /// The result for a partition of the topic with this name.
    #[must_use]
    pub fn result(&self, topic: &str, index: i32) -> Option<&PartitionResult> {
        self.partitions
            .iter()
            .find(|one| one.partition.topic.as_str() == topic && one.partition.index == index)
    }
}

fn first_error(mut codes: impl Iterator<Item = i16>) -> i16 {
    codes.find(|code| *code != 0).unwrap_or(0)
}

fn result(partition: Partition, error_code: i16) -> PartitionResult {
    PartitionResult {
        partition,
        error_code,
        offset: -1,
        timestamp: -1,
        leader_epoch: -1,
        metadata: StrBytes::default(),
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        aborted_transactions: Vec::new(),
        records: Bytes::new(),
    }
}

pub(crate) fn ended(error_code: i16) -> Response {
    Response { error_code, ..Response::default() }
}

fn with(partitions: impl Iterator<Item = PartitionResult>) -> Response {
    Response { partitions: partitions.collect(), ..Response::default() }
}

pub(crate) fn metadata(body: &MetadataResponse, ids: &TopicIds) -> Response {
    for topic in &body.topics {
        topic.name.iter().for_each(|name| ids.insert(topic.topic_id, name));
    }
    ended(body.error_code)
}

pub(crate) fn find_coordinator(body: &FindCoordinatorResponse, _: &TopicIds) -> Response {
    ended(body.coordinators.first().map_or(body.error_code, |one| one.error_code))
}

pub(crate) fn produce(body: &ProduceResponse, ids: &TopicIds) -> Response {
    let all =
        by_partition!(ids, body.responses, name name, id topic_id, each partition_responses.index);
    let results = all.map(|(partition, one)| PartitionResult {
        offset: one.base_offset,
        timestamp: one.log_append_time_ms,
        log_start_offset: one.log_start_offset,
        ..result(partition, one.error_code)
    });
    Response { names_leaders: !body.node_endpoints.is_empty(), ..with(results) }
}

pub(crate) fn fetch(body: &FetchResponse, ids: &TopicIds) -> Response {
    let all = by_partition!(ids, body.responses, name topic, id topic_id, each partitions.partition_index);
    let results = all.map(|(partition, one)| PartitionResult {
        offset: one.diverging_epoch.end_offset,
        high_watermark: one.high_watermark,
        last_stable_offset: one.last_stable_offset,
        log_start_offset: one.log_start_offset,
        aborted_transactions: one.aborted_transactions.clone().unwrap_or_default(),
        records: one.records.clone().unwrap_or_default(),
        ..result(partition, one.error_code)
    });
    Response {
        error_code: body.error_code,
        session_id: body.session_id,
        names_leaders: !body.node_endpoints.is_empty(),
        ..with(results)
    }
}

pub(crate) fn list_offsets(body: &ListOffsetsResponse, ids: &TopicIds) -> Response {
    let all = by_partition!(ids, body.topics, name name, each partitions.partition_index);
    with(all.map(|(partition, one)| PartitionResult {
        offset: one.offset,
        timestamp: one.timestamp,
        ..result(partition, one.error_code)
    }))
}

pub(crate) fn epoch_ends(body: &OffsetForLeaderEpochResponse, ids: &TopicIds) -> Response {
    let all = by_partition!(ids, body.topics, name topic, each partitions.partition);
    with(all.map(|(partition, one)| PartitionResult {
        offset: one.end_offset,
        ..result(partition, one.error_code)
    }))
}

pub(crate) fn delete_records(body: &DeleteRecordsResponse, ids: &TopicIds) -> Response {
    let all = by_partition!(ids, body.topics, name name, each partitions.partition_index);
    with(all.map(|(partition, one)| PartitionResult {
        offset: one.low_watermark,
        ..result(partition, one.error_code)
    }))
}

pub(crate) fn offset_commit(body: &OffsetCommitResponse, ids: &TopicIds) -> Response {
    let all =
        by_partition!(ids, body.topics, name name, id topic_id, each partitions.partition_index);
    with(all.map(|(partition, one)| result(partition, one.error_code)))
}

pub(crate) fn txn_offset_commit(body: &TxnOffsetCommitResponse, ids: &TopicIds) -> Response {
    let all =
        by_partition!(ids, body.topics, name name, id topic_id, each partitions.partition_index);
    with(all.map(|(partition, one)| result(partition, one.error_code)))
}

pub(crate) fn offset_delete(body: &OffsetDeleteResponse, ids: &TopicIds) -> Response {
    let all = by_partition!(ids, body.topics, name name, each partitions.partition_index);
    Response {
        error_code: body.error_code,
        ..with(all.map(|(partition, one)| result(partition, one.error_code)))
    }
}

pub(crate) fn offset_fetch(body: &OffsetFetchResponse, ids: &TopicIds) -> Response {
    // The partitions of the versions with groups have a type of their own, with the same fields.
    macro_rules! committed {
        ($all:expr) => {
            $all.map(|(partition, one)| PartitionResult {
                offset: one.committed_offset,
                leader_epoch: one.committed_leader_epoch,
                metadata: one.metadata.clone().unwrap_or_default(),
                ..result(partition, one.error_code)
            })
        };
    }
    let old =
        committed!(by_partition!(ids, body.topics, name name, each partitions.partition_index));
    let new = body.groups.iter().flat_map(|group| {
        committed!(by_partition!(ids, group.topics, name name, id topic_id, each partitions.partition_index))
    });
    let codes = body.groups.iter().map(|group| group.error_code);
    Response {
        error_code: first_error(codes.chain([body.error_code])),
        groups: body.groups.iter().map(|group| group.group_id.0.clone()).collect(),
        ..with(old.chain(new))
    }
}

pub(crate) fn add_partitions(body: &AddPartitionsToTxnResponse, ids: &TopicIds) -> Response {
    let topics = &body.results_by_topic_v3_and_below;
    let all = by_partition!(ids, topics, name name, each results_by_partition.partition_index);
    with(all.map(|(partition, one)| result(partition, one.partition_error_code)))
}

/// The two responses have the same fields.
macro_rules! of_share_group {
    ($name:ident, $response:ty) => {
        pub(crate) fn $name(body: &$response, ids: &TopicIds) -> Response {
            let all = by_partition!(ids, body.responses, id topic_id, each partitions.partition_index);
            Response {
                error_code: body.error_code,
                names_leaders: !body.node_endpoints.is_empty(),
                ..with(all.map(|(partition, one)| result(partition, one.error_code)))
            }
        }
    };
}

of_share_group!(share_fetch, ShareFetchResponse);
of_share_group!(share_acknowledge, ShareAcknowledgeResponse);
