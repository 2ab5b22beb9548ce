//! The APIs that clients send, and how the messages of each become a [`Request`] and a [`Response`].

use crate::request::{self, Request, RequestBody};
use crate::response::{self, Response, Undecodable, decode_response, ended};
use crate::topics::TopicIds;
use bytes::Bytes;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{self, Decodable, HeaderVersion, Message};

/// The request of an API that is known here.
pub trait Api: protocol::Request {
    /// What it says in this version.
    fn request(&self, version: i16, ids: &TopicIds) -> Request;

    /// What its response says.
    fn response(body: &Self::Response, ids: &TopicIds) -> Response;
}

/// The header and the body of a request. The message lacks the length of its frame.
///
/// # Errors
/// Why it does not decode in this version.
pub fn decode_request<Q: Decodable + HeaderVersion>(
    mut message: Bytes,
    version: i16,
) -> Result<(RequestHeader, Q), String> {
    let header = RequestHeader::decode(&mut message, Q::header_version(version));
    let both = header.and_then(|header| Ok((header, Q::decode(&mut message, version)?)));
    both.map_err(|error| error.to_string())
}

fn decoded<Q: Decodable + HeaderVersion>(
    (message, version, ids): (Bytes, i16, &TopicIds),
    body_of: fn(&Q, &TopicIds) -> RequestBody,
) -> Result<RequestBody, String> {
    let (header, body) = decode_request(message, version)?;
    Ok(match body_of(&body, ids) {
        RequestBody::ApiVersions { client } if client.is_empty() => {
            RequestBody::ApiVersions { client: header.client_id.unwrap_or_default().to_string() }
        }
        other => other,
    })
}

/// Each line has an API and its request, the function for the request's fields if anybody needs them, and that for the response.
macro_rules! apis {
    ($($api:ident: $request:ty $(, $asks:path)? => $answers:expr;)*) => {
        $(impl Api for $request {
            fn request(&self, version: i16, _ids: &TopicIds) -> Request {
                let body = None$(.or(Some($asks(self, _ids))))?.unwrap_or(RequestBody::Other);
                Request { api: ApiKey::$api, version, body }
            }

            fn response(body: &Self::Response, ids: &TopicIds) -> Response {
                let answers: fn(&Self::Response, &TopicIds) -> Response = $answers;
                Response { throttle_time_ms: body.throttle_time_ms, ..answers(body, ids) }
            }
        })*

        pub(crate) fn read_request(api: ApiKey, version: i16, message: Bytes, ids: &TopicIds) -> Result<RequestBody, String> {
            match api {
                $($(ApiKey::$api => decoded((message, version, ids), $asks),)?)*
                _ => Ok(RequestBody::Other),
            }
        }

        pub(crate) fn read_response(api: ApiKey, version: i16, message: Bytes, ids: &TopicIds) -> Option<Result<Response, Undecodable>> {
            match api {
                $(ApiKey::$api if (<$request>::VERSIONS.min..=<$request>::VERSIONS.max).contains(&version) => {
                    Some(decode_response(message, version).map(|(_, body, rest)| {
                        Response { trailing_bytes: rest.len(), ..<$request>::response(&body, ids) }
                    }))
                })*
                _ => None,
            }
        }
    };
}

/// For a response whose results are about topics, groups or settings.
fn nothing<R>(_: &R, _: &TopicIds) -> Response {
    Response::default()
}

apis! {
    AddOffsetsToTxn: AddOffsetsToTxnRequest => |body, _| ended(body.error_code);
    AddPartitionsToTxn: AddPartitionsToTxnRequest => response::add_partitions;
    AlterConfigs: AlterConfigsRequest => nothing;
    ApiVersions: ApiVersionsRequest, request::api_versions => |body, _| ended(body.error_code);
    ConsumerGroupDescribe: ConsumerGroupDescribeRequest => nothing;
    ConsumerGroupHeartbeat: ConsumerGroupHeartbeatRequest, request::heartbeat => |body, _| ended(body.error_code);
    CreatePartitions: CreatePartitionsRequest => nothing;
    CreateTopics: CreateTopicsRequest => nothing;
    DeleteGroups: DeleteGroupsRequest => nothing;
    DeleteRecords: DeleteRecordsRequest => response::delete_records;
    DeleteTopics: DeleteTopicsRequest => nothing;
    DescribeCluster: DescribeClusterRequest => |body, _| ended(body.error_code);
    DescribeConfigs: DescribeConfigsRequest => nothing;
    DescribeGroups: DescribeGroupsRequest => nothing;
    EndTxn: EndTxnRequest, request::end_txn => |body, _| ended(body.error_code);
    Fetch: FetchRequest, request::fetch => response::fetch;
    FindCoordinator: FindCoordinatorRequest => response::find_coordinator;
    Heartbeat: HeartbeatRequest => |body, _| ended(body.error_code);
    IncrementalAlterConfigs: IncrementalAlterConfigsRequest => nothing;
    InitProducerId: InitProducerIdRequest, request::init_producer_id => |body, _| ended(body.error_code);
    JoinGroup: JoinGroupRequest, request::join_group => |body, _| ended(body.error_code);
    LeaveGroup: LeaveGroupRequest => |body, _| ended(body.error_code);
    ListGroups: ListGroupsRequest => |body, _| ended(body.error_code);
    ListOffsets: ListOffsetsRequest, request::list_offsets => response::list_offsets;
    Metadata: MetadataRequest => response::metadata;
    OffsetCommit: OffsetCommitRequest, request::offset_commit => response::offset_commit;
    OffsetDelete: OffsetDeleteRequest => response::offset_delete;
    OffsetFetch: OffsetFetchRequest, request::offset_fetch => response::offset_fetch;
    OffsetForLeaderEpoch: OffsetForLeaderEpochRequest => response::epoch_ends;
    Produce: ProduceRequest, request::produce => response::produce;
    ShareAcknowledge: ShareAcknowledgeRequest, request::share_acknowledge => response::share_acknowledge;
    ShareFetch: ShareFetchRequest => response::share_fetch;
    ShareGroupHeartbeat: ShareGroupHeartbeatRequest => |body, _| ended(body.error_code);
    SyncGroup: SyncGroupRequest, request::sync_group => |body, _| ended(body.error_code);
    TxnOffsetCommit: TxnOffsetCommitRequest, request::txn_offset_commit => response::txn_offset_commit;
}
