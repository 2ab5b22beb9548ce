//! Tells listeners what passes between one client and the brokers, partition by partition.
//!
//! A request is told when the proxy reads it, and a response as the client gets it: after any fault has changed it, and not if it is
//! dropped, or still held when the connection ends.

use super::capture::{Packet, Way, is_captured};
use super::decode::{body, read};
use super::frame::{Frame, RequestHead};
use super::reply::Reply;
use crate::client_id::{ClientId, NUMBERED};
use bytes::Bytes;
use kafka_protocol::messages::*;
use parking_lot::Mutex;
use perjury_wire::records::Batches;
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
    /// Checks a response against its request. Both are messages without the length of their frames.
    fn inspect(&self, broker: i32, request: Bytes, response: Bytes) -> Delivery;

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
        frame: &Frame,
    ) -> Option<Exchange> {
        let client = head.number.and_then(|number| self.clients.lock().get(&number).cloned())?;
        let number = self.last.fetch_add(1, Ordering::Relaxed);
        let mut exchange = Exchange {
            client,
            route,
            head,
            number,
            offsets: Offsets::new(),
            isolation_level: 0,
            committed: false,
        };
        if let Some(listener) = exchange.client.listener.upgrade() {
            listener.sent(number, route.broker, head.api);
        }
        if exchange.capture(frame, Way::Request) {
            exchange.ask(frame).unwrap_or_else(|| exchange.give_up());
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
    /// Those of a fetch or a commit.
    offsets: Offsets,
    isolation_level: i8,
    committed: bool,
}

/// A request that the proxy holds back.
pub(super) struct Held {
    pub(super) exchange: Exchange,
    _listener: Option<Arc<dyn Listener>>,
}

/// The partitions of some topics, each with its key.
macro_rules! keyed {
    ($topics:expr, $name:ident, $partitions:ident, $index:ident) => {
        $topics.into_iter().flat_map(|topic| {
            let name = topic.$name.0;
            topic.$partitions.into_iter().map(move |one| (format!("{name}-{}", one.$index), one))
        })
    };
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
            listener.capture(Packet {
                time: std::time::Duration::ZERO,
                client: 0,
                broker: self.route.broker,
                port,
                way,
                frame: frame.0.clone(),
            });
        }
        listener.is_listening()
    }

    fn give_up(&self) {
        self.tell(Message::Unreadable { api: self.head.api, version: self.head.version });
    }

    fn ask(&mut self, frame: &Frame) -> Option<()> {
        let head = self.head;
        macro_rules! commit {
            ($request:ty) => {
                for (key, one) in keyed!(
                    body::<$request>(head, frame).ok()?.1.topics,
                    name,
                    partitions,
                    partition_index
                ) {
                    self.offsets.insert(key.clone(), one.committed_offset);
                    self.tell(Message::OffsetCommitRequest { key, offset: one.committed_offset });
                }
            };
        }
        match ApiKey::try_from(head.api) {
            Ok(api)
                if super::decode::READABLE
                    .iter()
                    .any(|(key, most)| *key == api && head.version > *most) =>
            {
                return None;
            }
            Ok(ApiKey::Produce) => {
                let (_, ProduceRequest { acks, topic_data, .. }) = body(head, frame).ok()?;
                for (key, one) in keyed!(topic_data, name, partition_data, index) {
                    let batches = Batches::read(one.records.unwrap_or_default())?;
                    self.tell(Message::ProduceRequest { key, number: self.number, acks, batches });
                }
            }
            Ok(ApiKey::Fetch) => self.ask_to_fetch(body(head, frame).ok()?.1),
            Ok(ApiKey::EndTxn) => {
                let (
                    _,
                    EndTxnRequest {
                        transactional_id, producer_id, producer_epoch, committed, ..
                    },
                ) = body(head, frame).ok()?;
                self.committed = committed;
                self.tell(Message::EndTxnRequest {
                    transactional_id: transactional_id.to_string(),
                    producer_id: producer_id.0,
                    producer_epoch,
                    committed,
                });
            }
            Ok(ApiKey::ListOffsets) => {
                self.isolation_level =
                    body::<ListOffsetsRequest>(head, frame).ok()?.1.isolation_level;
                self.tell(Message::Other);
            }
            Ok(ApiKey::OffsetCommit) => commit!(OffsetCommitRequest),
            Ok(ApiKey::TxnOffsetCommit) => commit!(TxnOffsetCommitRequest),
            _ => self.tell(Message::Other),
        }
        Some(())
    }

    fn ask_to_fetch(&mut self, request: FetchRequest) {
        let FetchRequest { isolation_level, topics, .. } = request;
        let mut positions = self.client.positions.lock();
        let own = positions.entry(self.route.broker).or_default();
        // Only an incremental fetch builds on the one before it.
        if request.session_epoch <= 0 {
            own.clear();
        }
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                own.remove(&format!("{}-{partition}", topic.topic.0));
            }
        }
        own.extend(
            keyed!(topics, topic, partitions, partition).map(|(key, one)| (key, one.fetch_offset)),
        );
        (self.offsets, self.isolation_level) = (own.clone(), isolation_level);
    }

    /// Tells of its response.
    pub(super) fn answered(&self, frame: &Frame, way: Way) {
        let Some(listener) = self.client.listener.upgrade() else { return };
        listener.receives(self.route.broker, self.head.api, self.head.version);
        if self.capture(frame, way) {
            let is_fetch = self.head.api == ApiKey::Fetch as i16;
            let mut reply = Reply::of(self.head, frame, self.offsets.keys().filter(|_| is_fetch));
            let mut tell = |message| {
                reply.add(&message);
                listener.hear(message);
            };
            self.answer(frame, &mut tell).unwrap_or_else(|| self.give_up());
            listener.got(self.number, reply);
        }
    }

    fn answer(&self, frame: &Frame, tell: &mut impl FnMut(Message)) -> Option<()> {
        let version = self.head.version;
        macro_rules! commit {
            ($response:ty) => {
                for (key, one) in keyed!(
                    read::<$response>(version, frame)?.topics,
                    name,
                    partitions,
                    partition_index
                ) {
                    let offset = *self.offsets.get(&key)?;
                    tell(Message::OffsetCommitResponse { key, offset, error_code: one.error_code });
                }
            };
        }
        match ApiKey::try_from(self.head.api) {
            Ok(ApiKey::Produce) => {
                let ProduceResponse { responses, .. } = read(version, frame)?;
                for (key, one) in keyed!(responses, name, partition_responses, index) {
                    let (number, error_code, base_offset) =
                        (self.number, one.error_code, one.base_offset);
                    tell(Message::ProduceResponse { key, number, error_code, base_offset });
                }
            }
            Ok(ApiKey::Fetch) => self.fetched(read(version, frame)?, tell)?,
            Ok(ApiKey::EndTxn) => {
                let EndTxnResponse { error_code, .. } = read(version, frame)?;
                tell(Message::EndTxnResponse { committed: self.committed, error_code });
            }
            Ok(ApiKey::OffsetCommit) => commit!(OffsetCommitResponse),
            Ok(ApiKey::TxnOffsetCommit) => commit!(TxnOffsetCommitResponse),
            Ok(ApiKey::OffsetFetch) => Self::offsets_fetched(read(version, frame)?, tell),
            Ok(ApiKey::ListOffsets) => {
                let ListOffsetsResponse { topics, .. } = read(version, frame)?;
                for (key, one) in keyed!(topics, name, partitions, partition_index) {
                    tell(Message::ListOffsetsResponse {
                        key,
                        offset: one.offset,
                        isolation_level: self.isolation_level,
                        error_code: one.error_code,
                    });
                }
            }
            Ok(ApiKey::OffsetForLeaderEpoch) => {
                let OffsetForLeaderEpochResponse { topics, .. } = read(version, frame)?;
                for (key, one) in keyed!(topics, topic, partitions, partition)
                    .filter(|(_, one)| one.error_code == 0)
                {
                    tell(Message::OffsetForLeaderEpochResponse { key, end_offset: one.end_offset });
                }
            }
            _ => {}
        }
        Some(())
    }

    fn fetched(&self, response: FetchResponse, tell: &mut impl FnMut(Message)) -> Option<()> {
        for (key, one) in keyed!(response.responses, topic, partitions, partition_index) {
            if let end_offset @ 0.. = one.diverging_epoch.end_offset {
                tell(Message::OffsetForLeaderEpochResponse { key: key.clone(), end_offset });
            }
            // An inspector reports a partition that nobody asked for.
            let Some(&fetch_offset) = self.offsets.get(&key) else { continue };
            let aborted = one.aborted_transactions.iter().flatten();
            tell(Message::FetchResponse(Fetched {
                fetch_offset,
                key,
                isolation_level: self.isolation_level,
                error_code: one.error_code,
                log_start_offset: (one.log_start_offset >= 0).then_some(one.log_start_offset),
                aborted_transactions: aborted
                    .map(|one| Aborted {
                        first_offset: one.first_offset,
                        producer_id: one.producer_id.0,
                    })
                    .collect(),
                batches: Batches::read(one.records.unwrap_or_default())?,
            }));
        }
        Some(())
    }

    fn offsets_fetched(response: OffsetFetchResponse, tell: &mut impl FnMut(Message)) {
        macro_rules! group {
            ($group:ident) => {
                if $group.error_code != 0 {
                    return tell(Message::OffsetFetchResponse {
                        key: None,
                        offset: -1,
                        error_code: $group.error_code,
                    });
                }
                for (key, one) in keyed!($group.topics, name, partitions, partition_index) {
                    tell(Message::OffsetFetchResponse {
                        key: Some(key),
                        offset: one.committed_offset,
                        error_code: one.error_code,
                    });
                }
            };
        }
        group!(response);
        for group in response.groups {
            group!(group);
        }
    }
}
