//! Follows the EndTxn requests that the proxy holds back, so that a late end can be told from one that belongs to another producer.

use perjury_cluster::proxy::calls::calls;
use perjury_cluster::proxy::capture::{Packet, Way};
use perjury_cluster::proxy::wire::Message;
use perjury_history::stored::LateEnd;
use perjury_history::witness::Testimony;
use std::collections::BTreeMap;

/// A client's connection to a broker.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Connection {
    process: u32,
    broker: i32,
    port: u16,
}

#[derive(Debug, Default)]
pub(super) struct LateEnds {
    /// When the last EndTxn request of each connection was sent. A client sends no second one before the first is answered.
    sent: BTreeMap<Connection, i64>,
    delivered: Vec<LateEnd>,
    /// The highest version of any EndTxn request. A control client may use an older protocol than the tested clients.
    version: Option<i16>,
}

impl LateEnds {
    /// Takes in a packet that passed the proxy at this time.
    pub(super) fn see(&mut self, packet: &Packet, now: i64) {
        let Some(version) = packet.end_txn_version() else { return };
        self.version = self.version.max(Some(version));
        let Packet { client: process, broker, port, .. } = *packet;
        let connection = Connection { process, broker, port };
        if packet.way == Way::Request {
            self.sent.insert(connection, now);
        } else if let Some(&sent) = self.sent.get(&connection) {
            let decoded = calls(&[Packet { way: Way::Request, ..packet.clone() }]);
            for message in decoded.into_iter().flat_map(|call| call.messages) {
                if let Message::EndTxnRequest { committed, .. } = message {
                    self.delivered.push(LateEnd { process, committed, sent, arrived: now });
                }
            }
        }
    }

    /// The row for the history, unless no EndTxn request passed the proxy. An empty list shows that none was late.
    pub(super) fn testimony(self) -> Option<Testimony> {
        let LateEnds { sent, delivered: requests, version } = self;
        (!sent.is_empty()).then_some(Testimony::LateEnds { requests, version })
    }
}
