//! A response has to decode in the version of its request.

use crate::Check;
use bytes::Buf;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, HeaderVersion};
use perjury_history::responses::Defect;

impl Check<'_> {
    /// The body of the request.
    pub(crate) fn request<Q: Decodable + HeaderVersion>(&self) -> Option<Q> {
        let mut rest = self.exchange.request.clone();
        RequestHeader::decode(&mut rest, Q::header_version(self.version)).ok()?;
        Q::decode(&mut rest, self.version).ok()
    }

    /// The body of the response. One that does not decode is reported.
    pub(crate) fn response<R: Decodable + HeaderVersion>(&mut self) -> Option<R> {
        let mut rest = self.exchange.response.clone();
        let header = ResponseHeader::decode(&mut rest, R::header_version(self.version));
        match header.and_then(|_| R::decode(&mut rest, self.version)) {
            Ok(body) => {
                if rest.has_remaining() {
                    let detail = format!("has {} bytes after its end", rest.remaining());
                    self.report(Defect::TrailingBytes, None, detail);
                }
                Some(body)
            }
            Err(error) => {
                let at = self.exchange.response.len() - rest.remaining();
                self.report(
                    Defect::Undecodable,
                    None,
                    format!("does not decode at byte {at}: {error}"),
                );
                None
            }
        }
    }
}

/// Decodes the response to any request that clients send.
pub(crate) fn any_response(check: &mut Check<'_>) -> Option<()> {
    macro_rules! decode {
        ($($api:ident => $response:ty,)*) => {
            match check.api {
                $(ApiKey::$api => check.response::<$response>().map(drop),)*
                _ => None,
            }
        };
    }
    // A broker refuses a version of ApiVersions that it lacks in version 0 (KIP-511).
    let unsupported = ResponseError::UnsupportedVersion.code().to_be_bytes();
    if check.api == ApiKey::ApiVersions && check.exchange.response.get(4..6) == Some(&unsupported) {
        return None;
    }
    decode! {
        AddOffsetsToTxn => AddOffsetsToTxnResponse,
        AddPartitionsToTxn => AddPartitionsToTxnResponse,
        AlterConfigs => AlterConfigsResponse,
        ApiVersions => ApiVersionsResponse,
        ConsumerGroupDescribe => ConsumerGroupDescribeResponse,
        ConsumerGroupHeartbeat => ConsumerGroupHeartbeatResponse,
        CreatePartitions => CreatePartitionsResponse,
        CreateTopics => CreateTopicsResponse,
        DeleteGroups => DeleteGroupsResponse,
        DeleteRecords => DeleteRecordsResponse,
        DeleteTopics => DeleteTopicsResponse,
        DescribeCluster => DescribeClusterResponse,
        DescribeConfigs => DescribeConfigsResponse,
        DescribeGroups => DescribeGroupsResponse,
        EndTxn => EndTxnResponse,
        FindCoordinator => FindCoordinatorResponse,
        Heartbeat => HeartbeatResponse,
        IncrementalAlterConfigs => IncrementalAlterConfigsResponse,
        InitProducerId => InitProducerIdResponse,
        JoinGroup => JoinGroupResponse,
        LeaveGroup => LeaveGroupResponse,
        ListGroups => ListGroupsResponse,
        Metadata => MetadataResponse,
        OffsetDelete => OffsetDeleteResponse,
        OffsetForLeaderEpoch => OffsetForLeaderEpochResponse,
        ShareAcknowledge => ShareAcknowledgeResponse,
        ShareFetch => ShareFetchResponse,
        ShareGroupHeartbeat => ShareGroupHeartbeatResponse,
        SyncGroup => SyncGroupResponse,
    }
}
