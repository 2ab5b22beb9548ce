//! Fetch sessions (KIP-227): a request names only the partitions whose position has changed, and a response only those with news.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};

use kafka_protocol::error::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::FetchableTopicResponse;
use kafka_protocol::messages::{FetchRequest, FetchResponse, TopicName};

/// Kafka's `max.incremental.fetch.session.cache.slots`.
const SLOTS: usize = 1000;

#[derive(Debug)]
struct Cached {
    topic: TopicName,
    wanted: FetchPartition,
    /// The high watermark and the start of the log that the client knows.
    known: Option<(i64, i64)>,
}

#[derive(Debug)]
struct Session {
    id: i32,
    next_epoch: i32,
    partitions: Vec<Cached>,
}

impl Session {
    fn position(&self, topic: &TopicName, partition: i32) -> Option<usize> {
        self.partitions
            .iter()
            .position(|one| one.topic == *topic && one.wanted.partition == partition)
    }

    fn update(&mut self, request: &FetchRequest) {
        for FetchTopic { topic, partitions, .. } in &request.topics {
            for wanted in partitions.iter().cloned() {
                match self.position(topic, wanted.partition) {
                    Some(at) => self.partitions[at].wanted = wanted,
                    None => {
                        self.partitions.push(Cached { topic: topic.clone(), wanted, known: None })
                    }
                }
            }
        }
        for gone in &request.forgotten_topics_data {
            self.partitions.retain(|one| {
                one.topic != gone.topic || !gone.partitions.contains(&one.wanted.partition)
            });
        }
        self.next_epoch = self.next_epoch.checked_add(1).unwrap_or(1);
    }
}

/// The sessions of one broker, the most recently used first.
#[derive(Debug, Default)]
pub(super) struct Sessions(VecDeque<Session>);

impl Sessions {
    /// Gives a request all partitions of its session, and the id of a new one.
    pub(super) fn complete(&mut self, request: &mut FetchRequest) -> Result<(), ResponseError> {
        let at = self.0.iter().position(|one| one.id == request.session_id);
        if request.session_epoch > 0
            && self.0[at.ok_or(ResponseError::FetchSessionIdNotFound)?].next_epoch
                != request.session_epoch
        {
            return Err(ResponseError::InvalidFetchSessionEpoch);
        }
        let kept = at.and_then(|at| self.0.remove(at)).filter(|_| request.session_epoch > 0);
        if request.session_epoch < 0 || request.replica_id.0 >= 0 {
            request.session_id = 0;
            return Ok(());
        }
        let mut session = kept.unwrap_or_else(|| {
            // With a counter, a client would get somebody else's session after a restart.
            let id = i32::try_from(RandomState::new().hash_one(()) >> 33).unwrap_or(0).max(1);
            Session { id, next_epoch: 0, partitions: Vec::new() }
        });
        session.update(request);
        let topic = |all: &[Cached]| {
            let partitions = all.iter().map(|one| one.wanted.clone()).collect();
            FetchTopic::default().with_topic(all[0].topic.clone()).with_partitions(partitions)
        };
        request.topics =
            session.partitions.chunk_by(|a, b| a.topic == b.topic).map(topic).collect();
        request.session_id = session.id;
        self.0.push_front(session);
        self.0.truncate(SLOTS);
        Ok(())
    }

    /// The response to a completed request, without what the client knows.
    pub(super) fn respond(
        &mut self,
        request: &FetchRequest,
        mut topics: Vec<FetchableTopicResponse>,
    ) -> FetchResponse {
        if let Some(session) = self.0.iter_mut().find(|one| one.id == request.session_id) {
            for FetchableTopicResponse { topic, partitions, .. } in &mut topics {
                partitions.retain(|data| {
                    let Some(at) = session.position(topic, data.partition_index) else {
                        return false;
                    };
                    let now = (data.high_watermark, data.log_start_offset);
                    let has_moved = session.partitions[at].known.replace(now) != Some(now);
                    let has_records = data.records.as_ref().is_some_and(|all| !all.is_empty());
                    if has_records {
                        // The others come first next time, so that none starves.
                        session.partitions[at..].rotate_left(1);
                    }
                    has_moved
                        || has_records
                        || data.error_code != 0
                        || data.preferred_read_replica.0 >= 0
                });
            }
            topics.retain(|topic| !topic.partitions.is_empty());
        }
        FetchResponse::default().with_session_id(request.session_id).with_responses(topics)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::fetch_response::PartitionData;

    #[test]
    fn a_session_remembers_positions_and_sends_only_news() {
        let mut sessions = Sessions::default();
        let mut fetch = |id, epoch, offsets: &[(i32, i64)], watermarks: [i64; 2]| {
            let wanted = offsets.iter().map(|&(at, offset)| {
                FetchPartition::default().with_partition(at).with_fetch_offset(offset)
            });
            let topics = vec![FetchTopic::default().with_partitions(wanted.collect())];
            let mut request = FetchRequest::default()
                .with_session_id(id)
                .with_session_epoch(epoch)
                .with_topics(topics);
            sessions.complete(&mut request)?;
            let data = (0..).zip(watermarks).map(|(at, end)| {
                PartitionData::default().with_partition_index(at).with_high_watermark(end)
            });
            let response = sessions.respond(
                &request,
                vec![FetchableTopicResponse::default().with_partitions(data.collect())],
            );
            let read =
                Vec::from_iter(request.topics[0].partitions.iter().map(|one| one.fetch_offset));
            let sent = response
                .responses
                .iter()
                .flat_map(|one| &one.partitions)
                .map(|one| one.partition_index);
            Ok::<_, ResponseError>((response.session_id, read, Vec::from_iter(sent)))
        };
        let (id, _, sent) = fetch(0, 0, &[(0, 3), (1, 4)], [3, 4]).unwrap();
        assert_eq!(sent, [0, 1]);
        assert_eq!(fetch(id, 1, &[(1, 6)], [3, 6]), Ok((id, vec![3, 6], vec![1])));
        assert_eq!(fetch(id, 1, &[], [3, 6]), Err(ResponseError::InvalidFetchSessionEpoch));
        assert_eq!(fetch(id, -1, &[(0, 3), (1, 6)], [3, 6]), Ok((0, vec![3, 6], vec![0, 1])));
        assert_eq!(fetch(id, 2, &[], [3, 6]), Err(ResponseError::FetchSessionIdNotFound));
    }
}
