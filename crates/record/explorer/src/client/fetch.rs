//! Reads logs as a consumer does: several partitions in a request, in a fetch session or without, until nothing more comes.

use super::records::visible;
use super::{Client, Outcome, decoded, ended, invalid};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use kafka_protocol::messages::{FetchRequest, ProduceRequest};
use perjury_sequences::operations::{Fetch, LongPoll, Point};
use perjury_sequences::{Answer, Failure, Place};
use perjury_wire::{PartitionResult, Response};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// From this version on, Produce and Fetch name a topic by its id.
pub(super) const TOPIC_ID_VERSION: i16 = 13;
const FETCH_BYTES: i32 = 4 << 20;
const FETCH_WAIT_MS: i32 = 10;
const LONG_POLL_MS: i32 = 1_000;
/// The time that a broker gets to let a long poll wait, before the write that wakes it.
const HEAD_START: Duration = Duration::from_millis(3);
/// No sequence has so many batches, so a broker that goes on beyond this invents them.
const FETCHES_MAX: usize = 400;
/// The epoch of a request without a session. With the id of one, it closes that.
const FINAL_EPOCH: i32 = -1;
/// By these a broker says that it has dropped a session, as it may at any time.
const SESSION_LOST: [ResponseError; 3] = [
    ResponseError::FetchSessionIdNotFound,
    ResponseError::InvalidFetchSessionEpoch,
    ResponseError::FetchSessionTopicIdError,
];

/// A consumer keeps its isolation level, and a session cannot change between names and ids.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Consumer {
    leader: String,
    has_ids: bool,
    read_committed: bool,
}

/// A fetch session (KIP-227). It has not begun while its epoch is 0.
#[derive(Debug, Default)]
pub(super) struct Session {
    id: i32,
    epoch: i32,
    version: i16,
    /// The offset and the limit of each partition, as the broker remembers them.
    known: BTreeMap<Place, (i64, i32)>,
}

/// The read of one partition.
struct Read<'p> {
    place: &'p Place,
    leader: String,
    offset: i64,
    answer: Answer,
    is_done: bool,
}

impl Read<'_> {
    /// Takes in what a response says of its partition, and returns whether it has moved on.
    fn add(
        &mut self,
        result: &PartitionResult,
        read_committed: bool,
        origin_ms: i64,
    ) -> Outcome<bool> {
        let mut new = ended(result.error_code);
        if result.error_code == 0 {
            let (batches, stated) =
                (decoded(result.records.clone())?, |offset: i64| (offset >= 0).then_some(offset));
            let aborted =
                if read_committed { result.aborted_transactions.clone() } else { Vec::new() };
            new = Answer {
                high_watermark: Some(result.high_watermark),
                last_stable_offset: stated(result.last_stable_offset),
                log_start_offset: stated(result.log_start_offset),
                position: batches.end.filter(|end| *end > self.offset),
                records: visible(&batches, self.offset, aborted, origin_ms),
                ..new
            };
        }
        let moved_to = new.position;
        self.offset = moved_to.unwrap_or(self.offset);
        self.is_done = result.error_code != 0 || self.offset >= result.high_watermark;
        self.follow_with(new);
        Ok(moved_to.is_some())
    }

    /// Every response is kept. Those in a row that state the same offsets become one.
    fn follow_with(&mut self, mut new: Answer) {
        let offsets =
            |one: &Answer| [one.high_watermark, one.last_stable_offset, one.log_start_offset];
        let mut old = std::mem::take(&mut self.answer);
        new.earlier = std::mem::take(&mut old.earlier);
        if offsets(&old) == offsets(&new) {
            old.records.append(&mut new.records);
            (new.records, new.position) = (old.records, new.position.or(old.position));
        } else if old.high_watermark.is_some() {
            new.earlier.push(old);
        }
        self.answer = new;
    }
}

impl Client<'_> {
    async fn begin_read<'p>(
        &mut self,
        Point { place, offset, .. }: &'p Point,
    ) -> Outcome<Read<'p>> {
        Ok(Read {
            place,
            leader: self.leader(place).await?,
            offset: *offset,
            answer: Answer::default(),
            is_done: false,
        })
    }

    pub(super) async fn fetch(&mut self, op: &Fetch, version: i16) -> Outcome {
        let mut reads = Vec::new();
        for point in op.points() {
            reads.push(self.begin_read(point).await?);
        }
        while let Some(leader) = reads.iter().find(|one| !one.is_done).map(|one| one.leader.clone())
        {
            let consumer = Consumer {
                leader,
                has_ids: version >= TOPIC_ID_VERSION,
                read_committed: op.read_committed,
            };
            let mut session = match op.session {
                true => self.sessions.remove(&consumer).unwrap_or_default(),
                false => Session { epoch: FINAL_EPOCH, ..Session::default() },
            };
            session.version = version;
            let own = Vec::from_iter(reads.iter_mut().filter(|one| one.leader == consumer.leader));
            self.read_to_end(&consumer, &mut session, own, op.max_bytes.unwrap_or(FETCH_BYTES))
                .await?;
            self.sessions.extend((session.epoch > 0).then_some((consumer, session)));
        }
        let mut batches = Vec::from_iter(reads.into_iter().map(|one| one.answer));
        Ok(if op.also.is_empty() {
            batches.remove(0)
        } else {
            Answer { batches, ..Answer::default() }
        })
    }

    async fn read_to_end(
        &mut self,
        consumer: &Consumer,
        session: &mut Session,
        mut reads: Vec<&mut Read<'_>>,
        max_bytes: i32,
    ) -> Outcome<()> {
        let (deadline, mut requests) = (Instant::now() + self.timeout, 0);
        while !reads.is_empty() && requests < FETCHES_MAX {
            let request = self.fetch_request(consumer, session, &reads, max_bytes);
            let response = self.ask(&consumer.leader, &request, session.version).await?.response;
            // Over its quota, Kafka answers with no partition at all.
            let is_throttled = response.throttle_time_ms > 0 && response.partitions.is_empty();
            if is_throttled && Instant::now() >= deadline {
                return Err(Failure::Throttled.into());
            }
            let may_go_on = self.take_in(consumer, session, &mut reads, &response, max_bytes)?;
            reads.retain(|one| !one.is_done);
            requests += usize::from(!is_throttled);
            if !may_go_on && !is_throttled {
                break;
            }
        }
        reads.into_iter().for_each(|one| one.is_done = true);
        Ok(())
    }

    /// In a session, it names only the partitions that have changed since the last request.
    fn fetch_request(
        &self,
        consumer: &Consumer,
        session: &Session,
        reads: &[&mut Read<'_>],
        max_bytes: i32,
    ) -> FetchRequest {
        let mut changed = BTreeMap::<&str, Vec<FetchPartition>>::new();
        for Read { place, offset, .. } in reads.iter().map(|one| &**one) {
            if session.known.get(*place) != Some(&(*offset, max_bytes)) {
                let partition = FetchPartition::default()
                    .with_partition(place.partition)
                    .with_fetch_offset(*offset);
                changed
                    .entry(&place.topic)
                    .or_default()
                    .push(partition.with_partition_max_bytes(max_bytes));
            }
        }
        let mut forgotten = BTreeMap::<&str, Vec<i32>>::new();
        for place in
            session.known.keys().filter(|place| reads.iter().all(|one| one.place != *place))
        {
            forgotten.entry(&place.topic).or_default().push(place.partition);
        }
        let topics = changed.into_iter().map(|(topic, partitions)| {
            let (name, id) = self.name_or_id(topic, consumer.has_ids);
            FetchTopic::default().with_topic(name).with_topic_id(id).with_partitions(partitions)
        });
        let forgotten = forgotten.into_iter().map(|(topic, partitions)| {
            let (name, id) = self.name_or_id(topic, consumer.has_ids);
            ForgottenTopic::default().with_topic(name).with_topic_id(id).with_partitions(partitions)
        });
        FetchRequest::default()
            .with_max_wait_ms(FETCH_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(max_bytes)
            .with_isolation_level(consumer.read_committed.into())
            .with_session_id(session.id)
            .with_session_epoch(session.epoch)
            .with_topics(topics.collect())
            .with_forgotten_topics_data(forgotten.collect())
    }

    /// Takes in a response, and returns whether another request may bring more.
    fn take_in(
        &self,
        consumer: &Consumer,
        session: &mut Session,
        reads: &mut [&mut Read<'_>],
        response: &Response,
        max_bytes: i32,
    ) -> Outcome<bool> {
        let (is_full, version) = (session.epoch <= 0, session.version);
        if !is_full && SESSION_LOST.iter().any(|error| error.code() == response.error_code) {
            *session = Session { version, ..Session::default() };
            return Ok(true);
        } else if response.error_code != 0 {
            reads.iter_mut().for_each(|one| one.follow_with(ended(response.error_code)));
            return Ok(false);
        } else if !is_full && ![0, session.id].contains(&response.session_id) {
            return Err(invalid("the response has the id of another fetch session"));
        }
        if session.epoch != FINAL_EPOCH {
            let known =
                reads.iter().map(|one| (one.place.clone(), (one.offset, max_bytes))).collect();
            *session = match response.session_id {
                0 => Session { version, ..Session::default() },
                id => Session { id, epoch: session.epoch + 1, version, known },
            };
        }
        let mut has_moved = false;
        for read in reads {
            match self.result_for(response, read.place) {
                Ok(result) => {
                    has_moved |= read.add(result, consumer.read_committed, self.origin_ms)?
                }
                Err(missing) if is_full && response.throttle_time_ms <= 0 => return Err(missing),
                Err(_) => {}
            }
        }
        Ok(has_moved)
    }

    /// A broker has room for only so many sessions.
    pub(super) async fn close_sessions(&mut self) -> Outcome<()> {
        for (consumer, Session { id, version, .. }) in std::mem::take(&mut self.sessions) {
            let request =
                FetchRequest::default().with_session_id(id).with_session_epoch(FINAL_EPOCH);
            self.ask(&consumer.leader, &request, version).await?;
        }
        Ok(())
    }

    pub(super) async fn long_poll(&mut self, op: &LongPoll, version: i16) -> Outcome {
        let mut read = self.begin_read(&op.from).await?;
        let leader = read.leader.clone();
        let consumer = Consumer {
            leader: leader.clone(),
            has_ids: version >= TOPIC_ID_VERSION,
            read_committed: false,
        };
        let mut session = Session { epoch: FINAL_EPOCH, version, ..Session::default() };
        let request = self
            .fetch_request(&consumer, &session, &[&mut read], FETCH_BYTES)
            .with_max_wait_ms(LONG_POLL_MS);
        self.send(&leader, &request, version).await?;
        // A broker handles the requests of a connection in order, so the write needs another.
        let waiting = self.connections.remove_entry(&leader);
        tokio::time::sleep(HEAD_START).await;
        let of_write = self.version_of::<ProduceRequest>(&leader, i16::MAX).await?;
        let mut batches = self.produce(&op.write, of_write).await?.batches;
        if let Some(refusal) = batches.pop_if(|one| one.error.is_some()) {
            return Ok(Answer { ended_by: Some("Produce".into()), ..refusal });
        }
        self.connections.extend(waiting);
        let response = self.receive(&leader, &request, version).await?.response;
        self.take_in(&consumer, &mut session, &mut [&mut read], &response, FETCH_BYTES)?;
        batches.push(read.answer);
        Ok(Answer { batches, ..Answer::default() })
    }
}
