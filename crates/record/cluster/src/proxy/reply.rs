//! Sums up a response: whether it refused its request, and which partitions it had records for.

use super::decode::read;
use super::frame::{Frame, RequestHead};
use super::wire::Message;
use kafka_protocol::messages::*;

/// What a response did for its client.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reply {
    /// The first error code outside the partitions of a Fetch, or 0.
    pub error_code: i16,
    /// The partitions that a Fetch asked for, including the partitions that its session remembers.
    pub fetched: Vec<FetchedPartition>,
}

/// What a Fetch response had for one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FetchedPartition {
    /// The topic-partition.
    pub key: String,
    /// Its error code, or 0.
    pub error_code: i16,
    /// Whether the response had at least a part of a batch.
    pub has_records: bool,
}

impl Reply {
    /// Starts the summary of a response to a request that fetched these partitions, if any.
    pub(super) fn of<'a>(
        head: RequestHead,
        response: &Frame,
        fetched: impl Iterator<Item = &'a String>,
    ) -> Reply {
        let partition = |key: &String| FetchedPartition { key: key.clone(), ..Default::default() };
        Reply {
            error_code: error_of_coordinator(head, response).unwrap_or(0),
            fetched: fetched.map(partition).collect(),
        }
    }

    /// Adds what one message of the response says.
    pub(super) fn add(&mut self, message: &Message) {
        match message {
            Message::FetchResponse(part) => {
                if let Some(own) = self.fetched.iter_mut().find(|own| own.key == part.key) {
                    own.error_code = part.error_code;
                    own.has_records =
                        part.batches.end.is_some() || part.batches.partial_end.is_some();
                }
            }
            Message::ProduceResponse { error_code, .. }
            | Message::EndTxnResponse { error_code, .. }
            | Message::OffsetCommitResponse { error_code, .. }
            | Message::OffsetFetchResponse { error_code, .. }
            | Message::ListOffsetsResponse { error_code, .. }
                if self.error_code == 0 =>
            {
                self.error_code = *error_code;
            }
            _ => {}
        }
    }
}

/// The error of a response about groups or transactions that has no [`Message`].
fn error_of_coordinator(head: RequestHead, frame: &Frame) -> Option<i16> {
    macro_rules! top_level {
        ($response:ty) => {
            read::<$response>(head.version, frame)?.error_code
        };
    }
    Some(match ApiKey::try_from(head.api).ok()? {
        ApiKey::JoinGroup => top_level!(JoinGroupResponse),
        ApiKey::SyncGroup => top_level!(SyncGroupResponse),
        ApiKey::Heartbeat => top_level!(HeartbeatResponse),
        ApiKey::ConsumerGroupHeartbeat => top_level!(ConsumerGroupHeartbeatResponse),
        ApiKey::InitProducerId => top_level!(InitProducerIdResponse),
        ApiKey::AddOffsetsToTxn => top_level!(AddOffsetsToTxnResponse),
        ApiKey::FindCoordinator => {
            let body: FindCoordinatorResponse = read(head.version, frame)?;
            body.coordinators.first().map_or(body.error_code, |one| one.error_code)
        }
        ApiKey::AddPartitionsToTxn => {
            let body: AddPartitionsToTxnResponse = read(head.version, frame)?;
            let topics = body.results_by_topic_v3_and_below.iter();
            let partitions = topics.flat_map(|topic| &topic.results_by_partition);
            partitions.map(|one| one.partition_error_code).find(|code| *code != 0)?
        }
        _ => return None,
    })
}
