//! Which requests are understood, in which versions, and who handles them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use kafka_protocol::error::ResponseError;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{ApiKey, ApiVersionsResponse};
use kafka_protocol::protocol::{
    Decodable, Encodable, HeaderVersion, decode_request_header_from_buffer,
};

use super::{
    Context, Pending, Reply, admin, configs, fetch, group_admin, groups, metadata, offsets,
    produce, topics, transaction_admin, transactions,
};
use crate::wire::response_frame;

/// Every request with its lowest and highest version. Produce stays below 10 and Fetch below 13, so
/// that neither topic ids nor the node endpoints of KIP-951 appear in them. EndTxn stays below 5,
/// with which clients would leave it to the server to add partitions (KIP-890).
const SUPPORTED: [(ApiKey, i16, i16); 35] = [
    (ApiKey::Produce, 3, 9),
    (ApiKey::Fetch, 4, 12),
    (ApiKey::ListOffsets, 1, 7),
    (ApiKey::Metadata, 0, 12),
    (ApiKey::OffsetCommit, 2, 8),
    (ApiKey::OffsetFetch, 1, 8),
    (ApiKey::FindCoordinator, 0, 3),
    (ApiKey::JoinGroup, 0, 9),
    (ApiKey::Heartbeat, 0, 4),
    (ApiKey::LeaveGroup, 0, 5),
    (ApiKey::SyncGroup, 0, 5),
    (ApiKey::ApiVersions, 0, 3),
    (ApiKey::CreateTopics, 2, 7),
    (ApiKey::DeleteTopics, 1, 5),
    (ApiKey::DeleteRecords, 0, 2),
    (ApiKey::InitProducerId, 0, 4),
    (ApiKey::OffsetForLeaderEpoch, 2, 4),
    (ApiKey::AddPartitionsToTxn, 0, 4),
    (ApiKey::AddOffsetsToTxn, 0, 3),
    (ApiKey::EndTxn, 0, 3),
    (ApiKey::WriteTxnMarkers, 1, 1),
    (ApiKey::TxnOffsetCommit, 0, 3),
    (ApiKey::DescribeConfigs, 1, 4),
    (ApiKey::AlterConfigs, 0, 2),
    (ApiKey::CreatePartitions, 0, 3),
    (ApiKey::DescribeCluster, 0, 0),
    (ApiKey::ConsumerGroupHeartbeat, 1, 1),
    (ApiKey::IncrementalAlterConfigs, 0, 1),
    (ApiKey::ListGroups, 0, 5),
    (ApiKey::DescribeGroups, 0, 5),
    (ApiKey::ConsumerGroupDescribe, 0, 0),
    (ApiKey::DeleteGroups, 0, 2),
    (ApiKey::ListTransactions, 0, 1),
    (ApiKey::DescribeTransactions, 0, 0),
    (ApiKey::DescribeProducers, 0, 0),
];

/// How long a request waits for a node that has just started to catch up on the metadata. Without a quorum it cannot.
const CATCH_UP: Duration = Duration::from_secs(2);

/// How to answer one request.
#[derive(Debug, Clone, Copy)]
pub(super) struct Answer {
    pub(super) correlation_id: i32,
    pub(super) version: i16,
    /// Counts the connections of this node; a later one has a higher number.
    pub(super) connection: u64,
}

impl Answer {
    /// Encodes a response. One that cannot be encoded is a defect of this broker; the connection is
    /// closed, so that the client does not wait.
    pub(super) fn with<M: Encodable + HeaderVersion>(self, message: &M) -> Reply {
        let header_version = M::header_version(self.version);
        match response_frame(self.correlation_id, header_version, message, self.version) {
            Ok(frame) => Reply::Send(frame),
            Err(error) => {
                tracing::error!(%error, "response cannot be encoded");
                Reply::Close
            }
        }
    }
}

/// A request that is to be decoded and handed to its handler.
struct Call<'a> {
    context: &'a Arc<Context>,
    body: Bytes,
    answer: Answer,
}

impl Call<'_> {
    fn decode<M: Decodable>(&mut self) -> io::Result<M> {
        M::decode(&mut self.body, self.answer.version)
            .map_err(|error| io::Error::other(format!("bad request: {error}")))
    }

    /// Takes effect now.
    fn now<M: Decodable>(
        mut self,
        handle: impl FnOnce(&Context, &M, Answer) -> Reply,
    ) -> io::Result<Pending> {
        let request = self.decode()?;
        Ok(std::future::ready(handle(self.context, &request, self.answer)).boxed())
    }

    /// Takes effect when all before it were answered.
    fn later<M: Decodable, F: Future<Output = Reply> + Send + 'static>(
        mut self,
        handle: impl FnOnce(Arc<Context>, M, Answer) -> F,
    ) -> io::Result<Pending> {
        let request = self.decode()?;
        Ok(handle(Arc::clone(self.context), request, self.answer).boxed())
    }
}

/// Lets one request take effect and returns its answer to come. `None` closes the connection, as for
/// a request or version that was never offered.
///
/// # Errors
/// The request cannot be decoded.
pub(super) async fn dispatch(
    context: &Arc<Context>,
    mut frame: Bytes,
    connection: u64,
) -> io::Result<Option<Pending>> {
    if frame.len() < 8 {
        return Err(io::Error::other("request without a header"));
    }
    let header = decode_request_header_from_buffer(&mut frame).map_err(io::Error::other)?;
    let version = header.request_api_version;
    let answer = Answer { correlation_id: header.correlation_id, version, connection };
    let offered = SUPPORTED.iter().find(|(key, ..)| *key as i16 == header.request_api_key);
    let Some((key, min, max)) = offered else { return Ok(None) };
    if version < *min || version > *max {
        // A client that is too new starts with ApiVersions and expects this answer in version 0.
        let old = Answer { version: 0, ..answer };
        let reply = old.with(&api_versions(ResponseError::UnsupportedVersion.code()));
        return Ok((*key == ApiKey::ApiVersions).then(|| std::future::ready(reply).boxed()));
    }
    let (api, quirks) = (*key, &context.plane.config.quirks);
    if api != ApiKey::ApiVersions
        && tokio::time::timeout(CATCH_UP, context.plane.caught_up()).await.is_err()
    {
        return Ok(None);
    }
    // Followers get correct responses.
    if quirks.is_empty()
        || header
            .client_id
            .is_some_and(|id| id.starts_with("replica-") || id.starts_with("coordinator-"))
    {
        return handle(api, Call { context, body: frame, answer }).await.map(Some);
    }
    let pending = match quirks.refusal(api, &frame, answer) {
        Some(refusal) => std::future::ready(refusal).boxed(),
        None => handle(api, Call { context, body: frame, answer }).await?,
    };
    let quirks = quirks.clone();
    Ok(Some(pending.map(move |reply| quirks.apply(api, answer, reply)).boxed()))
}

async fn handle(key: ApiKey, mut call: Call<'_>) -> io::Result<Pending> {
    let (context, answer) = (call.context, call.answer);
    match key {
        // Batches take effect in the order of their arrival, whatever they have to wait for.
        ApiKey::Produce => Ok(produce::handle(context, call.decode()?, answer).await),
        ApiKey::Fetch => call.later(fetch::handle),
        ApiKey::ListOffsets => call.now(offsets::list_offsets),
        ApiKey::OffsetForLeaderEpoch => call.now(offsets::offset_for_leader_epoch),
        ApiKey::Metadata if context.plane.config.properties.creates_topics() => {
            call.later(metadata::creating)
        }
        ApiKey::Metadata => call.now(metadata::handle),
        ApiKey::FindCoordinator => call.later(groups::find_coordinator),
        ApiKey::JoinGroup => call.later(groups::join),
        ApiKey::SyncGroup => call.later(groups::sync),
        ApiKey::Heartbeat => call.later(groups::heartbeat),
        ApiKey::ConsumerGroupHeartbeat => call.later(groups::consumer_heartbeat),
        ApiKey::LeaveGroup => call.later(groups::leave),
        ApiKey::OffsetCommit => call.later(groups::commit),
        ApiKey::OffsetFetch => call.later(groups::fetch_offsets),
        ApiKey::InitProducerId => call.later(transactions::init_producer_id),
        ApiKey::AddPartitionsToTxn => call.later(transactions::add_partitions),
        ApiKey::AddOffsetsToTxn => call.later(transactions::add_offsets),
        ApiKey::TxnOffsetCommit => call.later(transactions::commit_offsets),
        ApiKey::WriteTxnMarkers => call.later(transactions::write_markers),
        ApiKey::EndTxn => call.later(transactions::end),
        ApiKey::CreateTopics => call.later(topics::create),
        ApiKey::DeleteTopics => call.later(topics::delete),
        ApiKey::CreatePartitions => call.later(admin::create_partitions),
        ApiKey::DeleteRecords => call.later(admin::delete_records),
        ApiKey::AlterConfigs => call.later(configs::alter),
        ApiKey::IncrementalAlterConfigs => call.later(configs::alter_incrementally),
        ApiKey::DescribeConfigs => call.now(configs::describe),
        ApiKey::ListGroups => call.later(group_admin::list),
        ApiKey::DescribeGroups => call.later(group_admin::describe),
        ApiKey::ConsumerGroupDescribe => call.later(group_admin::describe_consumers),
        ApiKey::DeleteGroups => call.later(group_admin::delete),
        ApiKey::ListTransactions => call.later(transaction_admin::list),
        ApiKey::DescribeTransactions => call.later(transaction_admin::describe),
        ApiKey::DescribeProducers => call.now(transaction_admin::describe_producers),
        ApiKey::DescribeCluster => call.now(admin::describe_cluster),
        _ => Ok(std::future::ready(answer.with(&api_versions(0))).boxed()),
    }
}

fn api_versions(error_code: i16) -> ApiVersionsResponse {
    let offered = SUPPORTED.iter().map(|(key, min, max)| {
        // Older releases of librdkafka compress only for a broker that lists Produce 0, which they never send. Kafka 4 does the same.
        ApiVersion::default()
            .with_api_key(*key as i16)
            .with_min_version(if *key == ApiKey::Produce { 0 } else { *min })
            .with_max_version(*max)
    });
    ApiVersionsResponse::default().with_error_code(error_code).with_api_keys(offered.collect())
}
