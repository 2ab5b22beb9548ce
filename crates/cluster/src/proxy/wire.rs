//! Tells listeners what passes between one client and the brokers, partition by partition.
//!
//! A request is told when the proxy reads it, and a response as the client gets it: after any fault has changed it, and not if it is
//! dropped.

use super::decode::{body, read};
use super::frame::{Frame, RequestHead};
use crate::client_id::NUMBERED;
use kafka_protocol::messages::*;
use parking_lot::Mutex;
use perjury_records::Batches;
use serde::{Serialize, Serializer};
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

/// What a request or a response says of one topic-partition, its `key`. Fields have the protocol's names.
#[derive(Debug, Serialize)]
#[serde(tag = "message")]
#[expect(missing_docs, reason = "Kafka's protocol guide describes them")]
pub enum Message {
    /// `number` pairs it with its response.
    ProduceRequest {
        key: String,
        number: u64,
        acks: i16,
        #[serde(serialize_with = "headers")]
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
    ListOffsetsResponse {
        key: String,
        offset: i64,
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
#[derive(Debug, Default, Serialize)]
#[expect(missing_docs, reason = "Kafka's protocol guide describes them")]
pub struct Fetched {
    pub key: String,
    pub fetch_offset: i64,
    pub isolation_level: i8,
    pub error_code: i16,
    pub aborted_transactions: Vec<Aborted>,
    #[serde(serialize_with = "headers")]
    pub batches: Batches,
}

/// An entry in the aborted transactions of a Fetch response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Aborted {
    /// Where it began.
    pub first_offset: i64,
    /// Whose it is.
    pub producer_id: i64,
}

/// Writes each run of one producer's consecutive records, without their contents.
fn headers<S: Serializer>(batches: &Batches, to: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Header {
        offset: i64,
        records: usize,
        producer_id: i64,
        producer_epoch: i16,
        sequence: i32,
        transactional: bool,
        control: bool,
    }
    to.collect_seq(batches.runs().into_iter().map(|all| {
        let perjury_records::Record {
            offset,
            producer_id,
            producer_epoch,
            sequence,
            transactional,
            control,
            ..
        } = all[0];
        Header {
            offset,
            records: all.len(),
            producer_id,
            producer_epoch,
            sequence,
            transactional,
            control,
        }
    }))
}

/// Somebody who follows the traffic of one client.
pub trait Listener: Send + Sync {
    /// Takes in a message to or from this broker.
    fn hear(&self, broker: i32, message: Message);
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

    /// Tells of a request, if anybody listens to its client.
    pub(super) fn request(
        &self,
        broker: i32,
        head: RequestHead,
        frame: &Frame,
    ) -> Option<Exchange> {
        let client = head.number.and_then(|number| self.clients.lock().get(&number).cloned())?;
        let number = self.last.fetch_add(1, Ordering::Relaxed);
        let mut exchange = Exchange {
            client,
            broker,
            head,
            number,
            offsets: Offsets::new(),
            isolation_level: 0,
            committed: false,
        };
        exchange.ask(frame).unwrap_or_else(|| exchange.give_up());
        Some(exchange)
    }
}

/// A request that waits for its response.
#[derive(Debug)]
pub(super) struct Exchange {
    client: Arc<Followed>,
    broker: i32,
    head: RequestHead,
    number: u64,
    /// Those of a fetch or a commit.
    offsets: Offsets,
    isolation_level: i8,
    committed: bool,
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
            listener.hear(self.broker, message);
        }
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
            Ok(ApiKey::Fetch) => {
                let (_, FetchRequest { isolation_level, topics, .. }) = body(head, frame).ok()?;
                let mut positions = self.client.positions.lock();
                let own = positions.entry(self.broker).or_default();
                own.extend(
                    keyed!(topics, topic, partitions, partition)
                        .map(|(key, one)| (key, one.fetch_offset)),
                );
                (self.offsets, self.isolation_level) = (own.clone(), isolation_level);
            }
            Ok(ApiKey::EndTxn) => {
                let (_, EndTxnRequest { producer_id, producer_epoch, committed, .. }) =
                    body(head, frame).ok()?;
                self.committed = committed;
                self.tell(Message::EndTxnRequest {
                    producer_id: producer_id.0,
                    producer_epoch,
                    committed,
                });
            }
            Ok(ApiKey::OffsetCommit) => commit!(OffsetCommitRequest),
            Ok(ApiKey::TxnOffsetCommit) => commit!(TxnOffsetCommitRequest),
            _ => self.tell(Message::Other),
        }
        Some(())
    }

    /// Tells of its response.
    pub(super) fn answered(&self, frame: &Frame) {
        self.answer(frame).unwrap_or_else(|| self.give_up());
    }

    fn answer(&self, frame: &Frame) -> Option<()> {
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
                    self.tell(Message::OffsetCommitResponse {
                        key,
                        offset,
                        error_code: one.error_code,
                    });
                }
            };
        }
        match ApiKey::try_from(self.head.api) {
            Ok(ApiKey::Produce) => {
                let ProduceResponse { responses, .. } = read(version, frame)?;
                for (key, one) in keyed!(responses, name, partition_responses, index) {
                    let (number, error_code, base_offset) =
                        (self.number, one.error_code, one.base_offset);
                    self.tell(Message::ProduceResponse { key, number, error_code, base_offset });
                }
            }
            Ok(ApiKey::Fetch) => self.fetched(read(version, frame)?)?,
            Ok(ApiKey::EndTxn) => {
                let EndTxnResponse { error_code, .. } = read(version, frame)?;
                self.tell(Message::EndTxnResponse { committed: self.committed, error_code });
            }
            Ok(ApiKey::OffsetCommit) => commit!(OffsetCommitResponse),
            Ok(ApiKey::TxnOffsetCommit) => commit!(TxnOffsetCommitResponse),
            Ok(ApiKey::OffsetFetch) => self.offsets_fetched(read(version, frame)?),
            Ok(ApiKey::ListOffsets) => {
                let ListOffsetsResponse { topics, .. } = read(version, frame)?;
                for (key, one) in keyed!(topics, name, partitions, partition_index) {
                    self.tell(Message::ListOffsetsResponse {
                        key,
                        offset: one.offset,
                        error_code: one.error_code,
                    });
                }
            }
            Ok(ApiKey::OffsetForLeaderEpoch) => {
                let OffsetForLeaderEpochResponse { topics, .. } = read(version, frame)?;
                for (key, one) in keyed!(topics, topic, partitions, partition)
                    .filter(|(_, one)| one.error_code == 0)
                {
                    self.tell(Message::OffsetForLeaderEpochResponse {
                        key,
                        end_offset: one.end_offset,
                    });
                }
            }
            _ => {}
        }
        Some(())
    }

    fn fetched(&self, response: FetchResponse) -> Option<()> {
        for (key, one) in keyed!(response.responses, topic, partitions, partition_index) {
            if let end_offset @ 0.. = one.diverging_epoch.end_offset {
                self.tell(Message::OffsetForLeaderEpochResponse { key: key.clone(), end_offset });
            }
            let aborted = one.aborted_transactions.iter().flatten();
            self.tell(Message::FetchResponse(Fetched {
                fetch_offset: *self.offsets.get(&key)?,
                key,
                isolation_level: self.isolation_level,
                error_code: one.error_code,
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

    fn offsets_fetched(&self, response: OffsetFetchResponse) {
        macro_rules! group {
            ($group:ident) => {
                if $group.error_code != 0 {
                    return self.tell(Message::OffsetFetchResponse {
                        key: None,
                        offset: -1,
                        error_code: $group.error_code,
                    });
                }
                for (key, one) in keyed!($group.topics, name, partitions, partition_index) {
                    self.tell(Message::OffsetFetchResponse {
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
