//! Responses with an error or a throttle time, in the form that Apache Kafka gives them in each version.

use super::frame::{Frame, RequestHead};
use super::rewrite::{self, RewriteError, edit, encode};
use super::rules::Scope;
use super::tap::Fate;
use bytes::Bytes;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::messages::*;
use perjury_wire::decode_request;

type Forged = Result<Option<Frame>, RewriteError>;

/// The error for a Produce or an OffsetCommit that a tap turns down, of a kind that says that nothing was written.
pub(super) fn for_tap(head: RequestHead, request: &Frame, fate: Fate) -> Forged {
    let error = match (ApiKey::try_from(head.api), fate) {
        // Clients split a batch that is too large, and give up a topic that they may not write. This error only fails the batch.
        (Ok(ApiKey::Produce), Fate::Fail) => ResponseError::PolicyViolation,
        (Ok(ApiKey::Produce), _) => ResponseError::NotEnoughReplicas,
        (Ok(ApiKey::OffsetCommit), _) => ResponseError::CoordinatorLoadInProgress,
        _ => return Err(RewriteError::of(head, format!("API {} cannot be refused", head.api))),
    };
    refusal(head, request, error.code())
}

/// The response that denies a whole request; none if the request wants no answer.
pub(super) fn refusal(head: RequestHead, request: &Frame, code: i16) -> Forged {
    let failed = |problem| RewriteError::of(head, problem);
    let header = ResponseHeader::default().with_correlation_id(head.correlation);
    macro_rules! answer {
        ($body:expr) => {
            encode(head.version, &header, &$body, &Bytes::new()).map(Some).map_err(failed)
        };
    }
    macro_rules! commit {
        ($request:ty, $response:ty, $topic:ty, $partition:ty) => {{
            let (_, body) =
                decode_request::<$request>(request.message(), head.version).map_err(failed)?;
            let topics = body.topics.into_iter().map(|topic| {
                let denied = |index| {
                    <$partition>::default().with_partition_index(index).with_error_code(code)
                };
                let partitions =
                    topic.partitions.iter().map(|one| denied(one.partition_index)).collect();
                <$topic>::default()
                    .with_name(topic.name)
                    .with_topic_id(topic.topic_id)
                    .with_partitions(partitions)
            });
            answer!(<$response>::default().with_topics(topics.collect()))
        }};
    }
    match ApiKey::try_from(head.api) {
        Ok(ApiKey::Produce) => rewrite::forge_produce(head, request, code),
        Ok(ApiKey::OffsetCommit) => {
            commit!(
                OffsetCommitRequest,
                OffsetCommitResponse,
                OffsetCommitResponseTopic,
                OffsetCommitResponsePartition
            )
        }
        Ok(ApiKey::TxnOffsetCommit) => {
            commit!(
                TxnOffsetCommitRequest,
                TxnOffsetCommitResponse,
                TxnOffsetCommitResponseTopic,
                TxnOffsetCommitResponsePartition
            )
        }
        Ok(ApiKey::AddPartitionsToTxn) if head.version < 4 => {
            let (_, body) = decode_request(request.message(), head.version).map_err(failed)?;
            answer!(partitions_denied(body, code))
        }
        Ok(ApiKey::JoinGroup) => {
            let (_, body) = decode_request::<JoinGroupRequest>(request.message(), head.version)
                .map_err(failed)?;
            answer!(
                JoinGroupResponse::default().with_error_code(code).with_member_id(body.member_id)
            )
        }
        Ok(ApiKey::SyncGroup) => answer!(SyncGroupResponse::default().with_error_code(code)),
        Ok(ApiKey::Heartbeat) => answer!(HeartbeatResponse::default().with_error_code(code)),
        Ok(ApiKey::ConsumerGroupHeartbeat) => {
            answer!(ConsumerGroupHeartbeatResponse::default().with_error_code(code))
        }
        Ok(ApiKey::InitProducerId) => {
            let (_, body) = decode_request(request.message(), head.version).map_err(failed)?;
            answer!(producer_id_denied(&body, code))
        }
        Ok(ApiKey::AddOffsetsToTxn) => {
            answer!(AddOffsetsToTxnResponse::default().with_error_code(code))
        }
        Ok(ApiKey::EndTxn) => answer!(EndTxnResponse::default().with_error_code(code)),
        _ => Err(failed(format!("API {} cannot be refused", head.api))),
    }
}

fn producer_id_denied(request: &InitProducerIdRequest, code: i16) -> InitProducerIdResponse {
    // A producer without a transactional id has no coordinator, so only a broker that is starting can refuse it.
    let is_impossible =
        request.transactional_id.is_none() && code != ResponseError::UnknownServerError.code();
    let code = if is_impossible { ResponseError::CoordinatorLoadInProgress.code() } else { code };
    InitProducerIdResponse::default().with_error_code(code).with_producer_epoch(-1)
}

fn partitions_denied(request: AddPartitionsToTxnRequest, code: i16) -> AddPartitionsToTxnResponse {
    let denied = |index| {
        AddPartitionsToTxnPartitionResult::default()
            .with_partition_index(index)
            .with_partition_error_code(code)
    };
    let topics = request.v3_and_below_topics.into_iter().map(|topic| {
        let results = topic.partitions.into_iter().map(denied).collect();
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name)
            .with_results_by_partition(results)
    });
    AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(topics.collect())
}

/// An error that is to replace the result of a request.
#[derive(Clone, Copy)]
pub(super) struct Failure<'a> {
    pub(super) head: RequestHead,
    pub(super) request: &'a Frame,
    pub(super) code: i16,
    pub(super) scope: Scope,
}

impl Failure<'_> {
    /// The response with the error; none if no broker would give it to this request.
    pub(super) fn in_place_of(self, response: &Frame) -> Forged {
        let Failure { head, code, .. } = self;
        let is_too_new =
            |error: ResponseError, since: i16| code == error.code() && head.version < since;
        match ApiKey::try_from(head.api) {
            Ok(ApiKey::Produce) if is_too_new(ResponseError::KafkaStorageError, 4) => Ok(None),
            Ok(ApiKey::Fetch) if is_too_new(ResponseError::KafkaStorageError, 6) => Ok(None),
            Ok(ApiKey::ListOffsets) if is_too_new(ResponseError::OffsetNotAvailable, 5) => Ok(None),
            Ok(ApiKey::Produce) => edit("Produce", head, response, |body: &mut ProduceResponse| {
                let all =
                    body.responses.iter_mut().flat_map(|topic| &mut topic.partition_responses);
                self.some(all.filter(|one| one.error_code == 0), |one| {
                    (one.error_code, one.base_offset) = (code, -1)
                })
            }),
            Ok(ApiKey::Fetch) => edit("Fetch", head, response, |body| self.of_fetch(body)),
            Ok(ApiKey::OffsetFetch) => {
                edit("OffsetFetch", head, response, |body| self.of_offsets(body))
            }
            Ok(ApiKey::ListOffsets) => {
                edit("ListOffsets", head, response, |body: &mut ListOffsetsResponse| {
                    self.some(
                        body.topics.iter_mut().flat_map(|topic| &mut topic.partitions),
                        |one| {
                            (one.error_code, one.offset, one.timestamp, one.leader_epoch) =
                                (code, -1, -1, -1);
                        },
                    )
                })
            }
            Ok(ApiKey::Metadata) => {
                edit("Metadata", head, response, |body: &mut MetadataResponse| {
                    let all = body.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
                    self.some(all, |one| (one.error_code, one.leader_id) = (code, BrokerId(-1)))
                })
            }
            Ok(ApiKey::FindCoordinator) => {
                edit("FindCoordinator", head, response, |body: &mut FindCoordinatorResponse| {
                    let nobody = || (code, BrokerId(-1), "".into(), -1);
                    if body.coordinators.is_empty() {
                        (body.error_code, body.node_id, body.host, body.port) = nobody();
                    }
                    body.coordinators.iter_mut().for_each(|one| {
                        (one.error_code, one.node_id, one.host, one.port) = nobody()
                    });
                    true
                })
            }
            _ => refusal(head, self.request, code),
        }
    }

    /// Changes the partitions in its scope, and says whether there were any.
    fn some<T>(self, all: impl Iterator<Item = T>, change: impl FnMut(T)) -> bool {
        let mut all = Vec::from_iter(all);
        let count = all.len();
        if self.scope == Scope::OnePartition && count > 1 {
            all = vec![all.swap_remove(self.head.correlation.unsigned_abs() as usize % count)];
        }
        all.into_iter().for_each(change);
        count > 0
    }

    fn of_fetch(self, body: &mut FetchResponse) -> bool {
        let Ok((_, asked)) =
            decode_request::<FetchRequest>(self.request.message(), self.head.version)
        else {
            return false;
        };
        if self.scope == Scope::Request {
            *body = FetchResponse::default().with_error_code(self.code);
            return asked.session_epoch > 0;
        }
        let has_epoch = asked
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .any(|one| one.current_leader_epoch >= 0);
        let failed = PartitionData::default().with_error_code(self.code).with_high_watermark(-1);
        let of_epochs = [ResponseError::UnknownLeaderEpoch, ResponseError::FencedLeaderEpoch];
        (has_epoch || of_epochs.iter().all(|error| error.code() != self.code))
            && self.some(body.responses.iter_mut().flat_map(|topic| &mut topic.partitions), |one| {
                *one = failed.clone().with_partition_index(one.partition_index);
            })
    }

    fn of_offsets(self, body: &mut OffsetFetchResponse) -> bool {
        let Failure { head, request, code, scope } = self;
        match (scope, head.version) {
            (Scope::Request, 8..) => {
                return self.some(body.groups.iter_mut(), |one| {
                    (one.error_code, one.topics) = (code, Vec::new())
                });
            }
            (Scope::Request, 2..) => {
                (body.error_code, body.topics) = (code, Vec::new());
                return true;
            }
            (Scope::Request, _) => {}
            _ if decode_request::<OffsetFetchRequest>(request.message(), head.version)
                .is_ok_and(|(_, asked)| asked.require_stable) => {}
            _ => return false,
        }
        let old = body
            .topics
            .iter_mut()
            .flat_map(|topic| &mut topic.partitions)
            .map(|one| (&mut one.error_code, &mut one.committed_offset));
        let new = body
            .groups
            .iter_mut()
            .flat_map(|group| &mut group.topics)
            .flat_map(|topic| &mut topic.partitions);
        let all = old.chain(new.map(|one| (&mut one.error_code, &mut one.committed_offset)));
        self.some(all, |(error, offset)| (*error, *offset) = (code, -1))
    }
}

/// The response with a throttle time, after which the client is to wait by itself (KIP-219).
pub(super) fn throttled(head: RequestHead, request: &Frame, response: &Frame, ms: i32) -> Forged {
    if head.api == ApiKey::Fetch as i16 {
        let (_, asked) = decode_request::<FetchRequest>(request.message(), head.version)
            .map_err(|problem| RewriteError::of(head, problem))?;
        // Kafka sends a throttled consumer no records, and creates no fetch session for it.
        return edit("Fetch", head, response, |body: &mut FetchResponse| {
            body.responses.clear();
            body.throttle_time_ms = ms;
            if asked.session_epoch <= 0 {
                body.session_id = 0;
            }
            true
        });
    }
    macro_rules! any_of {
        ($($api:ident: $response:ty),*) => {
            match ApiKey::try_from(head.api) {
                $(Ok(ApiKey::$api) => edit(stringify!($api), head, response, |body: &mut $response| {
                    std::mem::replace(&mut body.throttle_time_ms, ms) != ms
                }),)*
                _ => Ok(None),
            }
        };
    }
    any_of!(Produce: ProduceResponse, Metadata: MetadataResponse, OffsetCommit: OffsetCommitResponse, EndTxn: EndTxnResponse)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::offset_fetch_response::{
        OffsetFetchResponsePartition, OffsetFetchResponseTopic,
    };
    use perjury_wire::decode_response;

    #[test]
    fn a_throttled_fetch_has_no_records_and_starts_no_session() {
        let topics = vec![fetch_response::FetchableTopicResponse::default()];
        let body = FetchResponse::default().with_session_id(5).with_responses(topics);
        let response = encode(11, &ResponseHeader::default(), &body, &Bytes::new()).unwrap();
        for (session_epoch, session_id) in [(0, 0), (3, 5)] {
            use kafka_protocol::protocol::Encodable;
            let mut message = vec![0, 1, 0, 11, 0, 0, 0, 1, 0, 0];
            let asked = FetchRequest::default().with_session_epoch(session_epoch);
            asked.encode(&mut message, 11).unwrap();
            let request = Frame::around(&message);
            let forged = throttled(request.request_head().unwrap(), &request, &response, 200);
            let read: FetchResponse =
                decode_response(forged.unwrap().unwrap().message(), 11).unwrap().1;
            let expected = FetchResponse::default().with_throttle_time_ms(200);
            assert_eq!(read, expected.with_session_id(session_id));
        }
    }

    #[test]
    fn an_error_of_the_coordinator_stands_where_each_version_has_it() {
        let partition = OffsetFetchResponsePartition::default().with_committed_offset(7);
        let body = OffsetFetchResponse::default().with_topics(vec![
            OffsetFetchResponseTopic::default().with_partitions(vec![partition]),
        ]);
        let failed = |version: u8, scope| {
            let request = &Frame::around(&[0, 9, 0, version, 0, 0, 0, 1]);
            let head = request.request_head().unwrap();
            let response =
                encode(head.version, &ResponseHeader::default(), &body, &Bytes::new()).unwrap();
            let forged =
                Failure { head, request, code: 16, scope }.in_place_of(&response).unwrap()?;
            let read: OffsetFetchResponse =
                decode_response(forged.message(), head.version).unwrap().1;
            let partitions = read.topics.iter().flat_map(|topic| &topic.partitions);
            Some((
                read.error_code,
                Vec::from_iter(partitions.map(|one| (one.error_code, one.committed_offset))),
            ))
        };
        assert_eq!(failed(1, Scope::Request), Some((0, vec![(16, -1)])));
        assert_eq!(failed(3, Scope::Request), Some((16, vec![])));
        assert_eq!(
            failed(3, Scope::Partitions),
            None,
            "only who asks for stable offsets hears of unstable ones"
        );
    }
}
