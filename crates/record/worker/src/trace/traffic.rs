//! The capture of a run, decoded.

use super::fetched_logs::FetchedLog;
use super::requests::{self, Numbered};
use super::{Wanted, record};
use crate::foreign::has_foreign_bytes;
use perjury_cluster::proxy::calls::{Call, calls};
use perjury_cluster::proxy::capture::{self, Capture, Packet, Way};
use perjury_cluster::proxy::error_name;
use perjury_cluster::proxy::wire::{Fetched, Message};
use perjury_history::stored::StoredLog;
use perjury_history::trace::{Aborted, Body, Fetch, Produce, Record, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Duration;

/// The requests of a run's clients.
#[derive(Debug, Default)]
pub struct Traffic {
    origin: Duration,
    packets: Vec<Packet>,
    calls: Vec<Call>,
    /// Whether the batches that cannot be read may hold bytes of others too.
    distrusts_unread: bool,
}

impl Traffic {
    /// Reads the capture of a run on a cluster that `is_shared` with others, or not.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn read(file: &Path, is_shared: bool) -> io::Result<Traffic> {
        let (origin, packets) = capture::read(std::fs::File::open(file)?)?;
        let mut traffic =
            Traffic { origin, calls: calls(&packets), packets, distrusts_unread: false };
        traffic.distrusts_unread = is_shared || traffic.has_foreign_bytes();
        Ok(traffic)
    }

    /// Whether some record has bytes that Perjury did not generate.
    #[must_use]
    pub fn has_foreign_bytes(&self) -> bool {
        self.calls.iter().flat_map(|call| &call.messages).any(|message| !is_own(message, false))
    }

    /// The logs as the Fetch responses from this time on show them. `wanted` has the start and the end of each.
    #[must_use]
    pub fn logs(&self, since: Duration, wanted: &BTreeMap<String, [i64; 2]>) -> Vec<StoredLog> {
        let started_ms = i64::try_from(self.origin.as_millis()).unwrap_or(i64::MAX);
        let is_genuine = |call: &&Call| {
            self.packets[call.request].time >= since
                && call.response.is_some_and(|at| self.packets[at].way == Way::Response)
        };
        let mut logs = BTreeMap::<&str, FetchedLog>::new();
        for call in self.calls.iter().filter(is_genuine) {
            for message in &call.messages {
                let Message::FetchResponse(fetched @ Fetched { error_code: 0, .. }) = message
                else {
                    continue;
                };
                let log = logs.entry(&fetched.key).or_default();
                log.broker = self.packets[call.request].broker;
                log.add(fetched, started_ms);
            }
        }
        logs.into_iter().filter_map(|(key, log)| log.into_log(key, *wanted.get(key)?)).collect()
    }

    fn is_own(&self, call: &Call) -> bool {
        call.messages.iter().all(|message| is_own(message, self.distrusts_unread))
    }

    /// The requests that tell what is wanted, and a capture of them and of all that their clients wrote meanwhile. The offsets of
    /// wanted values become wanted too. The capture leaves out the calls that may hold bytes of others, and there is none if one of
    /// the requests is among those calls.
    ///
    /// # Errors
    /// When a frame cannot be written.
    pub fn look_up(&self, wanted: &mut Wanted) -> io::Result<(Vec<Request>, Option<Vec<u8>>)> {
        let each = self.calls.iter().enumerate().flat_map(|(at, call)| {
            self.requests(call, &wanted.key).map(move |request| Numbered { call: at, request })
        });
        let all = Vec::from_iter(each);
        let chosen = requests::choose(&all, wanted);
        let is_near = |at: usize, call: &Call| {
            let of_client = || {
                chosen
                    .iter()
                    .filter(|one| one.request.client == self.packets[call.request].client)
                    .map(|one| one.call)
            };
            if call.api == "Fetch" {
                of_client().any(|one| one == at)
            } else {
                of_client().any(|one| one <= at) && of_client().any(|one| one >= at)
            }
        };
        let near = self
            .calls
            .iter()
            .enumerate()
            .filter(|(at, call)| is_near(*at, call) && self.is_own(call));
        let packets = BTreeSet::from_iter(
            near.flat_map(|(_, call)| [Some(call.request), call.arrival, call.response]).flatten(),
        );
        let mut file = Vec::new();
        let mut excerpt = Capture::new(&mut file, self.origin)?;
        let topics = Vec::from_iter(self.packets.iter().flat_map(|one| one.topics.clone()));
        for packet in packets.into_iter().map(|at| &self.packets[at]) {
            let topics = if packet.way == Way::Request { topics.clone() } else { Vec::new() };
            excerpt.add(&Packet { topics, ..packet.clone() })?;
        }
        let is_whole =
            !chosen.is_empty() && chosen.iter().all(|one| self.is_own(&self.calls[one.call]));
        Ok((chosen.into_iter().map(|one| one.request).collect(), is_whole.then_some(file)))
    }

    fn requests<'a>(&'a self, call: &'a Call, key: &'a str) -> impl Iterator<Item = Request> + 'a {
        let time =
            |packet: usize| i64::try_from(self.packets[packet].time.as_nanos()).unwrap_or(i64::MAX);
        let Packet { client, broker, .. } = self.packets[call.request];
        call.messages.iter().filter_map(move |message| {
            let (body, code) = body(message, &call.messages, key)?;
            Some(Request {
                client,
                broker,
                api: call.api.clone(),
                correlation_id: call.correlation_id,
                sent: time(call.request),
                arrived: call.arrival.map(time),
                answered: call.response.map(time),
                is_forged: call.response.is_some_and(|at| self.packets[at].way == Way::Forgery),
                error: code.filter(|code| *code != 0).map(error_name),
                body,
            })
        })
    }
}

/// Whether Perjury generated all records of a message.
fn is_own(message: &Message, distrusts_unread: bool) -> bool {
    match message {
        Message::FetchResponse(Fetched { key, batches, .. })
        | Message::ProduceRequest { key, batches, .. } => {
            let has_unread_bytes = distrusts_unread && batches.partial_end.is_some();
            let is_foreign = batches.records.iter().any(|record| has_foreign_bytes(record, key));
            !has_unread_bytes && !is_foreign
        }
        Message::Unreadable { .. } => !distrusts_unread,
        _ => true,
    }
}

/// What a message among `all` of its call says, and the error code of the response. Only writes matter outside the `wanted` partition.
fn body(message: &Message, all: &[Message], wanted: &str) -> Option<(Body, Option<i16>)> {
    let response = |of: &str| {
        all.iter()
            .find_map(|one| match one {
                Message::ProduceResponse { key, error_code, base_offset, .. } if key == of => {
                    Some((*error_code, *base_offset))
                }
                Message::OffsetCommitResponse { key, error_code, offset } if key == of => {
                    Some((*error_code, *offset))
                }
                Message::EndTxnResponse { error_code, .. } => Some((*error_code, -1)),
                _ => None,
            })
            .unzip()
    };
    Some(match message {
        Message::ProduceRequest { key, batches, .. } => {
            let (first, (code, offset)) = (batches.records.first()?, response(key));
            let records = (0..).zip(&batches.records).filter(|_| key == wanted);
            let body = Produce {
                key: key.clone(),
                producer_id: first.producer_id,
                producer_epoch: first.producer_epoch,
                base_sequence: first.sequence,
                count: u32::try_from(batches.records.len()).ok()?,
                is_transactional: first.transactional,
                base_offset: offset.filter(|offset| *offset >= 0 && code == Some(0)),
                records: records
                    .map(|(offset, one)| Record { offset, ..record(one, key) })
                    .collect(),
            };
            (Body::Produce(body), code)
        }
        &Message::EndTxnRequest {
            ref transactional_id,
            producer_id,
            producer_epoch,
            committed,
        } => (
            Body::EndTxn {
                transactional_id: transactional_id.clone(),
                producer_id,
                producer_epoch,
                committed,
            },
            response("").0,
        ),
        Message::FetchResponse(part) if part.key == wanted => {
            (Body::Fetch(fetch(part)?), Some(part.error_code))
        }
        Message::OffsetCommitRequest { key, offset } if key == wanted => {
            (Body::Commit { offset: *offset }, response(key).0)
        }
        Message::OffsetFetchResponse { key, offset, error_code }
            if key.as_ref().is_none_or(|key| key == wanted) =>
        {
            (Body::Answer { offset: *offset }, Some(*error_code))
        }
        Message::ListOffsetsResponse { key, offset, error_code, .. } if key == wanted => {
            (Body::Answer { offset: *offset }, Some(*error_code))
        }
        _ => return None,
    })
}

fn fetch(part: &Fetched) -> Option<Fetch> {
    let (markers, records): (Vec<_>, Vec<_>) =
        part.batches.records.iter().partition(|one| one.control);
    let aborted = part.aborted_transactions.iter().map(|one| Aborted {
        producer_id: one.producer_id,
        first_offset: one.first_offset,
        last_offset: markers
            .iter()
            .find(|marker| {
                marker.producer_id == one.producer_id && marker.offset > one.first_offset
            })
            .map(|marker| marker.offset),
    });
    Some(Fetch {
        fetch_offset: part.fetch_offset,
        end: part.batches.end?,
        aborted: (part.isolation_level == 1).then(|| aborted.collect()),
        records: records.into_iter().map(|one| record(one, &part.key)).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_wire::records::{Batches, TimestampType};

    #[test]
    fn a_fetch_of_a_strangers_record_or_of_half_a_batch_is_not_the_runs_own() {
        let fetch = |records, partial_end| {
            Message::FetchResponse(Fetched {
                key: "t-0".into(),
                batches: Batches { records, end: Some(1), partial_end, ..Batches::default() },
                ..Fetched::default()
            })
        };
        let foreign = perjury_wire::records::Record {
            transactional: false,
            control: false,
            delete_horizon: false,
            partition_leader_epoch: 0,
            producer_id: -1,
            producer_epoch: -1,
            timestamp_type: TimestampType::Creation,
            offset: 0,
            sequence: -1,
            timestamp: 0,
            key: Some("ann".into()),
            value: Some("her salary".into()),
            headers: Default::default(),
        };
        assert_eq!(record(&foreign, "t-0").record_key, None);
        assert!(is_own(&fetch(vec![], None), true));
        assert!(!is_own(&fetch(vec![foreign], None), false));
        assert!(!is_own(&fetch(vec![], Some(5)), true));
    }
}
