//! Clients of any library whose calls pass the witness.

use super::reading::Reading;
use super::recent::RequestLog;
use super::writing::{Asked, Writing};
use super::{LastResponse, Witness};
use crate::client::Setup;
use crate::seam::{
    Answer, AskError, Batch, CommitError, GroupEvent, Identity, Pair, Polled, Positions,
    Subscriber, TxnCall, TxnError,
};
use crate::session::SessionError;
use async_trait::async_trait;
use futures::StreamExt;
use futures::stream::BoxStream;
use parking_lot::Mutex;
use perjury_cluster::proxy::capture::Packet;
use perjury_cluster::proxy::reply::Reply;
use perjury_cluster::proxy::wire::{Listener, Message};
use perjury_history::witness::Mismatch;
use perjury_history::{Acks, IsolationLevel};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

/// How many records of one client may wait to be compared. librdkafka fetches a fifth of this ahead.
const RECORDS_MAX: usize = 500_000;

/// Whose client it is.
#[derive(Clone, Copy)]
pub(crate) struct Owner<'a> {
    pub(crate) witness: Option<&'a Arc<Witness>>,
    /// The name and the version of its library.
    pub(crate) library: &'a str,
    pub(crate) process: u32,
}

struct Traffic {
    reading: Reading,
    writing: Writing,
    /// A driver may ignore the `client.id`, also for only its producers or its consumers.
    has_produced: bool,
    has_fetched: bool,
    was_heard: bool,
}

struct Followed {
    witness: Arc<Witness>,
    library: String,
    process: u32,
    topic: String,
    /// Its [`LastResponse`], until that is recorded.
    last_response: AtomicU64,
    request_log: Arc<RequestLog>,
    /// None once something could not be followed.
    traffic: Mutex<Option<Traffic>>,
}

impl Listener for Followed {
    fn capture(&self, packet: Packet) {
        self.witness.write(Packet { client: self.process, ..packet });
    }

    fn receives(&self, broker: i32, api: i16, version: i16) {
        let LastResponse(last) = LastResponse::new(self.process, broker, api, version);
        self.last_response.store(last, Relaxed);
        if self.library == *crate::libraries::LIBRDKAFKA {
            perjury_platform::crash::remember(last);
        } else {
            self.witness.last_response.store(last, Relaxed);
        }
    }

    fn sent(&self, number: u64, broker: i32, api: i16) {
        // Responses are decoded only for a listener, and a request without a decoded response would look unanswered.
        if self.is_listening() {
            self.request_log.sent(number, self.witness.recorder.now(), broker, api);
        }
    }

    fn got(&self, number: u64, reply: Reply) {
        self.request_log.got(number, reply);
    }

    fn is_listening(&self) -> bool {
        self.traffic.lock().is_some()
    }

    fn hear(&self, message: Message) {
        let mut traffic = self.traffic.lock();
        let Some(Traffic { reading, writing, has_produced, has_fetched, was_heard }) =
            &mut *traffic
        else {
            return;
        };
        *was_heard = true;
        *has_fetched |= matches!(message, Message::FetchResponse(_));
        let mut is_lost = reading.size() + writing.size() > RECORDS_MAX;
        match message {
            Message::ProduceRequest { key, number, acks, batches } => {
                *has_produced = true;
                self.note(writing.requested(&key, number, acks, &batches.records));
            }
            Message::ProduceResponse { key, number, error_code, base_offset } => {
                let now = self.witness.recorder.now();
                is_lost |= writing.responded(&key, number, error_code, base_offset, now).is_none();
            }
            Message::EndTxnRequest { committed, .. } => self.note(writing.end_requested(committed)),
            Message::EndTxnResponse { committed: true, error_code: 0 } => {
                writing.commit_confirmed()
            }
            Message::Unreadable { .. } => is_lost = true,
            other => self.note(reading.hear(other)),
        }
        if traffic.take_if(|_| is_lost).is_some() {
            self.request_log.forget();
        }
    }
}

impl Followed {
    /// Makes a client with a `client.id` of its own, and follows that.
    fn open<C>(
        owner: Owner<'_>,
        setup: Setup<'_>,
        make: impl FnOnce(Setup<'_>) -> C,
    ) -> (C, Option<Arc<Self>>) {
        let Some(witness) = owner.witness else { return (make(setup), None) };
        let mut settings = setup.settings.clone();
        let acks = match settings.acks {
            Acks::None => 0,
            Acks::Leader => 1,
            Acks::All => -1,
        };
        let traffic = Traffic {
            reading: Reading::new(
                settings.isolation_level == IsolationLevel::ReadCommitted,
                settings.commits_by_itself(),
            ),
            writing: Writing::new(Asked {
                acks,
                is_idempotent: settings.idempotence,
                is_transactional: setup.transactional.is_some(),
            }),
            has_produced: false,
            has_fetched: false,
            was_heard: false,
        };
        let followed = Arc::new(Followed {
            witness: witness.clone(),
            library: owner.library.to_owned(),
            process: owner.process,
            topic: setup.topic.topic.clone(),
            last_response: AtomicU64::default(),
            request_log: witness.request_logs.open(owner.process),
            traffic: Mutex::new(witness.compares.then_some(traffic)),
        });
        let id = settings
            .properties
            .expose_mut()
            .entry("client.id".into())
            .or_insert_with(|| "perjury".into());
        *id = witness.wire.follow(id, Arc::<Self>::downgrade(&followed));
        (make(Setup { settings: &settings, ..setup }), Some(followed))
    }

    fn key(&self, partition: i32) -> String {
        format!("{}-{partition}", self.topic)
    }

    fn note(&self, found: impl IntoIterator<Item = Mismatch>) {
        found.into_iter().for_each(|one| self.witness.note(&self.library, one));
    }

    fn tell(&self, change: impl FnOnce(&mut Traffic)) {
        if let Some(traffic) = &mut *self.traffic.lock() {
            change(traffic);
        }
    }

    /// Compares so many results. `with` returns none if their traffic was not seen.
    fn compare<I: IntoIterator<Item = Mismatch>>(
        &self,
        results: usize,
        with: impl FnOnce(&mut Traffic) -> Option<I>,
    ) {
        let found = self.traffic.lock().as_mut().and_then(with);
        let counter = if found.is_some() { &self.witness.compared } else { &self.witness.missed };
        counter.fetch_add(results as u64, Relaxed);
        self.note(found.into_iter().flatten());
    }

    /// Marks these as the result of the present call.
    fn timed(&self, found: impl IntoIterator<Item = Mismatch>) -> Vec<Mismatch> {
        let (now, mut found) = (self.witness.recorder.now(), Vec::from_iter(found));
        found.iter_mut().for_each(|one| one.times.push(now));
        found
    }

    fn polled(&self, polled: &Polled) {
        self.compare(polled.len(), |Traffic { reading, has_fetched, .. }| {
            has_fetched.then(|| match polled.is_empty() {
                true => self.timed(reading.idled(self.witness.recorder.now())),
                false => self.timed(
                    polled
                        .records
                        .iter()
                        .flat_map(|(at, records)| reading.polled(&self.key(*at), records)),
                ),
            })
        });
    }

    /// Makes a call, whose `offsets` by partition the responses meanwhile must bear out.
    async fn query<T, E>(
        &self,
        call: impl Future<Output = Result<T, E>>,
        offsets: impl FnOnce(&T) -> Vec<(i32, Option<i64>)>,
    ) -> Result<T, E> {
        self.tell(|traffic| traffic.reading.begin_call());
        let result = call.await?;
        self.compare(1, |Traffic { reading, was_heard, .. }| {
            let all = offsets(&result).into_iter();
            was_heard.then(|| {
                self.timed(all.filter_map(|(at, offset)| reading.answered(&self.key(at), offset)))
            })
        });
        Ok(result)
    }

    fn ask_to_commit(&self, offsets: &BTreeMap<i32, i64>) {
        self.tell(|traffic| {
            offsets
                .iter()
                .for_each(|(at, offset)| traffic.reading.ask_to_commit(&self.key(*at), *offset))
        });
    }

    /// The client has reported a commit of offsets or of a transaction.
    fn committed(&self) {
        self.compare(1, |Traffic { reading, writing, was_heard, .. }| {
            was_heard.then(|| [self.timed(reading.committed()), writing.committed()].concat())
        });
    }
}

struct Witnessed<C: ?Sized> {
    client: Box<C>,
    followed: Arc<Followed>,
}

type Made<C> = Result<Box<C>, SessionError>;

/// Makes a pair, behind the witness if there is one.
pub(crate) fn pair(
    owner: Owner<'_>,
    setup: Setup<'_>,
    make: impl FnOnce(Setup<'_>) -> Made<dyn Pair>,
) -> Made<dyn Pair> {
    match Followed::open(owner, setup, make) {
        (Ok(client), Some(followed)) => Ok(Box::new(Witnessed { client, followed })),
        (made, _) => made,
    }
}

/// The same for a member of a group.
pub(crate) fn member(
    owner: Owner<'_>,
    setup: Setup<'_>,
    make: impl FnOnce(Setup<'_>) -> Made<dyn Subscriber>,
) -> Made<dyn Subscriber> {
    match Followed::open(owner, setup, make) {
        (Ok(client), Some(followed)) => Ok(Box::new(Witnessed { client, followed })),
        (made, _) => made,
    }
}

#[async_trait]
impl Pair for Witnessed<dyn Pair> {
    fn send(&self, batch: Batch<'_>) -> BoxStream<'static, Answer> {
        let (followed, key) =
            (self.followed.clone(), format!("{}-{}", batch.topic, batch.partition));
        followed.tell(|traffic| traffic.writing.enqueue(&key, batch.values));
        let mut values = Vec::from(batch.values).into_iter();
        let compare = move |answer: &Answer| {
            let value = values.next();
            followed.compare(answer.is_ok().into(), |traffic| {
                let found = traffic.writing.answered(&key, value?, answer);
                traffic.has_produced.then_some(found)
            });
        };
        self.client.send(batch).inspect(compare).boxed()
    }

    async fn transact(&self, call: TxnCall<'_>, wait: Duration) -> Result<(), TxnError> {
        let (followed, calling) = (&self.followed, self.client.transact(call, wait));
        match call {
            // A library may keep them until the commit.
            TxnCall::SendOffsets(offsets) => followed.ask_to_commit(offsets),
            TxnCall::Begin => followed.tell(|traffic| {
                traffic.writing.begin();
                traffic.reading.begin_commit();
            }),
            TxnCall::Commit => followed.tell(|traffic| traffic.writing.ask_to_commit()),
            TxnCall::Init | TxnCall::Abort => {}
        }
        calling.await?;
        match call {
            TxnCall::Commit => followed.committed(),
            TxnCall::Abort => {
                followed.compare(1, |traffic| traffic.was_heard.then(|| traffic.writing.aborted()))
            }
            _ => {}
        }
        Ok(())
    }

    fn take_unanswered_end(&self) -> bool {
        self.client.take_unanswered_end()
    }

    fn is_fatal(&self) -> bool {
        self.client.is_fatal()
    }

    fn end_producer(&mut self) {
        self.client.end_producer();
    }

    async fn assign(&mut self, starts: &Positions) -> Result<(), AskError> {
        let followed = &self.followed;
        followed.tell(|traffic| {
            traffic.reading.assign(starts.iter().map(|(at, start)| (followed.key(*at), *start)))
        });
        self.client.assign(starts).await
    }

    async fn poll(&mut self, wait: Duration, most: usize) -> Polled {
        let polled = self.client.poll(wait, most).await;
        self.followed.polled(&polled);
        polled
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.followed
            .query(self.client.committed(partitions, limit), |all| Vec::from_iter(all.clone()))
            .await
    }

    async fn watermarks(&self, partition: i32, limit: Duration) -> Result<(i64, i64), AskError> {
        let both =
            |&(low, high): &(i64, i64)| vec![(partition, Some(low)), (partition, Some(high))];
        self.followed.query(self.client.watermarks(partition, limit), both).await
    }

    async fn offset_for_time(
        &self,
        partition: i32,
        ms: i64,
        limit: Duration,
    ) -> Result<Option<i64>, AskError> {
        let asking = self.client.offset_for_time(partition, ms, limit);
        self.followed.query(asking, |offset| vec![(partition, *offset)]).await
    }

    fn is_stuck(&self) -> bool {
        let is_stuck = self.client.is_stuck();
        let Followed { last_response, witness, .. } = &*self.followed;
        if is_stuck && let Some(last) = LastResponse(last_response.swap(0, Relaxed)).testimony() {
            // A failed recorder also fails its next caller.
            let _ = super::record(&witness.recorder, &last);
        }
        is_stuck
    }

    async fn close(self: Box<Self>) {
        self.client.close().await;
    }
}

#[async_trait]
impl Subscriber for Witnessed<dyn Subscriber> {
    async fn subscribe(&self) -> Result<(), AskError> {
        self.client.subscribe().await
    }

    async fn poll(&mut self, wait: Duration, most: usize) -> (Polled, Vec<GroupEvent>) {
        let ((polled, events), followed) = (self.client.poll(wait, most).await, &self.followed);
        followed.polled(&polled);
        let moved = events.iter().flat_map(|event| &event.partitions);
        followed.tell(|traffic| traffic.reading.end_group_poll(moved.map(|at| followed.key(*at))));
        (polled, events)
    }

    fn holds_records(&self) -> bool {
        self.client.holds_records()
    }

    fn identity(&self) -> Identity {
        self.client.identity()
    }

    async fn commit(
        &self,
        offsets: &BTreeMap<i32, i64>,
        limit: Duration,
    ) -> Result<(), CommitError> {
        self.followed.tell(|traffic| traffic.reading.begin_commit());
        self.followed.ask_to_commit(offsets);
        self.client.commit(offsets, limit).await.inspect(|()| self.followed.committed())
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.followed
            .query(self.client.committed(partitions, limit), |all| Vec::from_iter(all.clone()))
            .await
    }

    fn abandon(self: Box<Self>, silent: Duration) {
        self.client.abandon(silent);
    }

    async fn close(self: Box<Self>) {
        self.client.close().await;
    }
}
