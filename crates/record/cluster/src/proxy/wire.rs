//! Tells listeners what passes between one client and the brokers, partition by partition.
//!
//! A request is told when the proxy reads it, and a response as the client gets it: after any fault has changed it, and not if it is
//! dropped, or still held when the connection ends.

use super::capture::{Packet, Way, is_captured};
use super::frame::{Frame, RequestHead};
use super::reply::Reply;
use crate::client_id::{ClientId, NUMBERED};
use kafka_protocol::messages::ApiKey;
use parking_lot::Mutex;
use perjury_wire::records::Batches;
use perjury_wire::{
    Partition, PartitionResult, Request, RequestBody, Response, TopicIds, Undecodable,
};
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

/// What a request or a response says of one topic-partition, its `key`. Fields have the protocol's names.
#[derive(Debug)]
#[expect(missing_docs, reason = "Kafka's protocol guide describes them")]
pub enum Message {
    /// `number` pairs it with its response.
    ProduceRequest {
        key: String,
        number: u64,
        acks: i16,
        batches: Batches,
    },
    ProduceResponse {
        key: String,
        number: u64,
        error_code: i16,
        base_offset: i64,
    },
    FetchResponse(Fetched),
    EndTxnRequest {
        transactional_id: String,
        producer_id: i64,
        producer_epoch: i16,
        committed: bool,
    },
    EndTxnResponse {
        committed: bool,
        error_code: i16,
    },
    /// Also for TxnOffsetCommit.
    OffsetCommitRequest {
        key: String,
        offset: i64,
    },
    OffsetCommitResponse {
        key: String,
        offset: i64,
        error_code: i16,
    },
    /// An error at the top level has no key.
    OffsetFetchResponse {
        key: Option<String>,
        offset: i64,
        error_code: i16,
    },
    /// The isolation level is the request's. Versions 0 and 1 have none, and read uncommitted records.
    ListOffsetsResponse {
        key: String,
        offset: i64,
        isolation_level: i8,
        error_code: i16,
    },
    /// Also for the diverging epoch of a fetch.
    OffsetForLeaderEpochResponse {
        key: String,
        end_offset: i64,
    },
    /// A request of any other API.
    Other,
    /// One of these APIs in a form that cannot be read.
    Unreadable {
        api: i16,
        version: i16,
    },
}

/// One partition of a Fetch response, with what its request had asked.
#[derive(Debug, Default)]
#[expect(missing_docs, reason = "Kafka's protocol guide describes them")]
pub struct Fetched {
    pub key: String,
    pub fetch_offset: i64,
    pub isolation_level: i8,
    pub error_code: i16,
    /// Absent if the response has none.
    pub log_start_offset: Option<i64>,
    pub aborted_transactions: Vec<Aborted>,
    pub batches: Batches,
}

/// An entry in the aborted transactions of a Fetch response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Aborted {
    /// Where it began.
    pub first_offset: i64,
    /// Whose it is.
    pub producer_id: i64,
}

/// Somebody who follows the traffic of one client.
pub trait Listener: Send + Sync {
    /// Takes in a message.
    fn hear(&self, message: Message);

    /// Whether frames are worth decoding for it.
    fn is_listening(&self) -> bool {
        true
    }

    /// Takes in a frame as it is. The listener knows its time and its client.
    fn capture(&self, packet: Packet);

    /// Hears that its client is about to receive a response of this broker, API and version.
    fn receives(&self, _broker: i32, _api: i16, _version: i16) {}

    /// Hears that its client has sent a request, which has this number among all requests.
    fn sent(&self, _number: u64, _broker: i32, _api: i16) {}

    /// Hears what the response to that request did for its client.
    fn got(&self, _number: u64, _reply: Reply) {}
}

/// Whether a client gets a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// It does, unless a fault interferes.
    Forward,
    /// Its connection ends instead.
    Withhold,
}

/// Somebody who checks responses as the brokers send them, before any fault changes or drops them.
pub trait Inspector: Send + Sync {
    /// Checks a response against its request.
    fn inspect(
        &self,
        broker: i32,
        request: &Request,
        response: Result<&Response, &Undecodable>,
    ) -> Delivery;

    /// Hears of a response that is not the one due on its connection. `detail` completes the sentence "The response …".
    fn out_of_turn(&self, broker: i32, api: i16, version: i16, detail: &str);
}

#[derive(Debug)]
struct Subscription {
    /// Every client if there is none.
    client: Option<ClientId>,
    inspector: Weak<dyn Inspector>,
}

/// Which connection to which broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Route {
    pub(super) broker: i32,
    pub(super) connection: u64,
}

/// Offsets by topic-partition.
type Offsets = BTreeMap<String, i64>;

#[derive(Debug)]
struct Followed {
    listener: Weak<dyn Listener>,
    /// By broker, where it fetched last. In a session a request leaves out what has not changed.
    positions: Mutex<BTreeMap<i32, Offsets>>,
}

/// The listeners of a proxy.
#[derive(Debug, Default)]
pub struct Wire {
    clients: Mutex<HashMap<u64, Arc<Followed>>>,
    inspectors: Mutex<Vec<Subscription>>,
    pub(super) topic_ids: TopicIds,
    /// Numbers clients and requests.
    last: AtomicU64,
}

impl Wire {
    /// Returns the `client.id` whose traffic the listener hears for as long as it lives. Faults take it for `workload`.
    pub fn follow(&self, workload: &str, listener: Weak<dyn Listener>) -> String {
        let (number, mut clients) =
            (self.last.fetch_add(1, Ordering::Relaxed), self.clients.lock());
        clients.retain(|_, one| one.listener.strong_count() > 0);
        clients.insert(number, Arc::new(Followed { listener, positions: Mutex::default() }));
        format!("{workload}{NUMBERED}{number}")
    }

    /// Has an inspector check the responses to the clients with this id, or to all, for as long as it lives.
    pub fn inspect(&self, client: Option<ClientId>, inspector: Weak<dyn Inspector>) {
        let mut all = self.inspectors.lock();
        all.retain(|one| one.inspector.strong_count() > 0);
        all.push(Subscription { client, inspector });
    }

    pub(super) fn inspector_of(&self, client: ClientId) -> Option<Arc<dyn Inspector>> {
        let all = self.inspectors.lock();
        let mut own = all.iter().filter(|one| one.client.is_none_or(|only| only == client));
        own.find_map(|one| one.inspector.upgrade())
    }

    /// Has a listener hear the client that has this number in a capture.
    pub(super) fn follow_again(&self, number: u64, listener: Weak<dyn Listener>) {
        self.clients
            .lock()
            .entry(number)
            .or_insert_with(|| Arc::new(Followed { listener, positions: Mutex::default() }));
    }

    /// Tells of a request, if anybody listens to its client.
    pub(super) fn request(
        &self,
        route: Route,
        head: RequestHead,
        (frame, request): (&Frame, Option<&Arc<Request>>),
    ) -> Option<Exchange> {
        let client = head.number.and_then(|number| self.clients.lock().get(&number).cloned())?;
        let number = self.last.fetch_add(1, Ordering::Relaxed);
        let (request, offsets) = (request.cloned(), Offsets::new());
        let mut exchange = Exchange { client, route, head, number, request, offsets };
        if let Some(listener) = exchange.client.listener.upgrade() {
            listener.sent(number, route.broker, head.api);
        }
        if exchange.capture(frame, Way::Request) {
            exchange.ask().unwrap_or_else(|| exchange.give_up());
        }
        Some(exchange)
    }
}

/// A request that waits for its response.
#[derive(Clone, Debug)]
pub(super) struct Exchange {
    client: Arc<Followed>,
    route: Route,
    head: RequestHead,
    number: u64,
    /// There is none if its API is unknown.
    pub(super) request: Option<Arc<Request>>,
    /// The offsets of a fetch, with the partitions that its session remembers.
    offsets: Offsets,
}

/// A request that the proxy holds back.
pub(super) struct Held {
    pub(super) exchange: Exchange,
    _listener: Option<Arc<dyn Listener>>,
}

impl Exchange {
    fn tell(&self, message: Message) {
        if let Some(listener) = self.client.listener.upgrade() {
            listener.hear(message);
        }
    }

    /// What captures the arrival of its request, even if its client has ended by then.
    pub(super) fn held(&self) -> Held {
        Held { exchange: self.clone(), _listener: self.client.listener.upgrade() }
    }

    /// Hands over one of its frames, and says whether its messages are wanted too.
    pub(super) fn capture(&self, frame: &Frame, way: Way) -> bool {
        /// Wireshark expects no other protocol at the ports from here on.
        const FIRST_PORT: u16 = 49_152;
        let Some(listener) = self.client.listener.upgrade() else { return false };
        if is_captured(self.head.api) {
            let port = FIRST_PORT
                + u16::try_from(self.route.connection % u64::from(u16::MAX - FIRST_PORT))
                    .unwrap_or(0);
            let named = self
                .request
                .iter()
                .filter(|_| way == Way::Request)
                .flat_map(|one| one.partitions());
            let by_id = named.filter(|one| !one.topic_id.is_nil() && !one.topic.is_empty());
            listener.capture(Packet {
                time: std::time::Duration::ZERO,
                client: 0,
                broker: self.route.broker,
                port,
                way,
                frame: frame.0.clone(),
                topics: by_id.map(|one| (one.topic_id, one.topic.clone())).collect(),
            });
        }
        listener.is_listening()
    }

    /// Says that a message cannot be read, if a listener would have been told what it holds.
    fn give_up(&self) {
        use ApiKey::*;
        let RequestHead { api, version, .. } = self.head;
        self.tell(match ApiKey::try_from(api) {
            Ok(
                Produce | Fetch | EndTxn | OffsetCommit | TxnOffsetCommit | OffsetFetch
                | ListOffsets | OffsetForLeaderEpoch,
            ) => Message::Unreadable { api, version },
            _ => Message::Other,
        });
    }

    fn ask(&mut self) -> Option<()> {
        match &self.request.clone()?.body {
            RequestBody::Unreadable(_) => return None,
            RequestBody::Produce { acks, records } => {
                for (partition, records) in records {
                    let (key, batches) = (partition.to_string(), Batches::read(records.clone())?);
                    self.tell(Message::ProduceRequest {
                        key,
                        number: self.number,
                        acks: *acks,
                        batches,
                    });
                }
            }
            RequestBody::Fetch { session_epoch, offsets, forgotten, .. } => {
                self.ask_to_fetch(*session_epoch, offsets, forgotten);
            }
            &RequestBody::EndTxn {
                ref transactional_id,
                producer_id,
                producer_epoch,
                committed,
            } => {
                let transactional_id = transactional_id.to_string();
                self.tell(Message::EndTxnRequest {
                    transactional_id,
                    producer_id,
                    producer_epoch,
                    committed,
                });
            }
            RequestBody::Commit { offsets, .. } => {
                for (partition, offset) in offsets {
                    self.tell(Message::OffsetCommitRequest {
                        key: partition.to_string(),
                        offset: *offset,
                    });
                }
            }
            _ => self.tell(Message::Other),
        }
        Some(())
    }

    fn ask_to_fetch(
        &mut self,
        session_epoch: i32,
        offsets: &[(Partition, i64)],
        forgotten: &[Partition],
    ) {
        let mut positions = self.client.positions.lock();
        let own = positions.entry(self.route.broker).or_default();
        // Only an incremental fetch builds on the one before it.
        if session_epoch <= 0 {
            own.clear();
        }
        for partition in forgotten {
            own.remove(&partition.to_string());
        }
        own.extend(offsets.iter().map(|(partition, offset)| (partition.to_string(), *offset)));
        self.offsets = own.clone();
    }

    /// Tells of its response. There is no `response` if the frame does not decode.
    pub(super) fn answered(&self, frame: &Frame, response: Option<&Response>, way: Way) {
        let Some(listener) = self.client.listener.upgrade() else { return };
        listener.receives(self.route.broker, self.head.api, self.head.version);
        if !self.capture(frame, way) {
            return;
        }
        let read = self.request.as_deref().zip(response);
        read.and_then(|(request, response)| self.answer(request, response))
            .unwrap_or_else(|| self.give_up());
        let reply =
            read.map(|(request, response)| Reply::of(request.api, response, self.offsets.keys()));
        listener.got(self.number, reply.unwrap_or_default());
    }

    fn answer(&self, request: &Request, response: &Response) -> Option<()> {
        match (&request.body, response.error_code) {
            (&RequestBody::EndTxn { committed, .. }, error_code) => {
                self.tell(Message::EndTxnResponse { committed, error_code });
            }
            (RequestBody::OffsetFetch { .. }, error_code) if error_code != 0 => {
                self.tell(Message::OffsetFetchResponse { key: None, offset: -1, error_code });
            }
            _ => response
                .partitions
                .iter()
                .try_for_each(|result| self.answer_for(request, result))?,
        }
        Some(())
    }

    fn answer_for(&self, request: &Request, result: &PartitionResult) -> Option<()> {
        let (key, &PartitionResult { error_code, offset, .. }) =
            (result.partition.to_string(), result);
        self.tell(match &request.body {
            RequestBody::Produce { .. } => Message::ProduceResponse {
                key,
                number: self.number,
                error_code,
                base_offset: offset,
            },
            RequestBody::Fetch { isolation_level, .. } => {
                return self.fetched(key, *isolation_level, result);
            }
            RequestBody::Commit { offsets, .. } => {
                let (_, offset) =
                    offsets.iter().find(|(partition, _)| *partition == result.partition)?;
                Message::OffsetCommitResponse { key, offset: *offset, error_code }
            }
            RequestBody::OffsetFetch { .. } => {
                Message::OffsetFetchResponse { key: Some(key), offset, error_code }
            }
            &RequestBody::ListOffsets { isolation_level, .. } => {
                Message::ListOffsetsResponse { key, offset, isolation_level, error_code }
            }
            _ if request.api == ApiKey::OffsetForLeaderEpoch && error_code == 0 => {
                Message::OffsetForLeaderEpochResponse { key, end_offset: offset }
            }
            _ => return Some(()),
        });
        Some(())
    }

    fn fetched(&self, key: String, isolation_level: i8, result: &PartitionResult) -> Option<()> {
        if let end_offset @ 0.. = result.offset {
            self.tell(Message::OffsetForLeaderEpochResponse { key: key.clone(), end_offset });
        }
        // An inspector reports a partition that nobody asked for.
        let Some(&fetch_offset) = self.offsets.get(&key) else { return Some(()) };
        let aborted = result.aborted_transactions.iter();
        self.tell(Message::FetchResponse(Fetched {
            fetch_offset,
            key,
            isolation_level,
            error_code: result.error_code,
            log_start_offset: Some(result.log_start_offset).filter(|offset| *offset >= 0),
            aborted_transactions: aborted
                .map(|one| Aborted {
                    first_offset: one.first_offset,
                    producer_id: one.producer_id.0,
                })
                .collect(),
            batches: Batches::read(result.records.clone())?,
        }));
        Some(())
    }
}
