//! A proxy in front of one broker, which changes some of its responses.

use bytes::{Buf, Bytes, BytesMut};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request};
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

/// A change to a response. It returns whether it had the occasion.
#[derive(Clone, Copy)]
pub(super) enum Change {
    Fetch(fn(&mut FetchResponse) -> bool),
    Partition(fn(&mut PartitionData) -> bool),
    Produce(fn(&mut ProduceResponse) -> bool),
    ListOffsets(fn(&mut ListOffsetsResponse) -> bool),
    EndTxn(fn(&mut EndTxnResponse) -> bool),
    OffsetCommit(fn(&mut OffsetCommitResponse) -> bool),
    OffsetFetch(fn(&mut OffsetFetchResponse) -> bool),
    DeleteGroups(fn(&mut DeleteGroupsResponse) -> bool),
}

pub(super) struct Liar {
    port: u16,
    change: Change,
    /// Whether it lies on the occasion with this number.
    is_due: fn(u32) -> bool,
    occasions: AtomicU32,
    pub(super) told: AtomicU32,
    is_over: AtomicBool,
}

fn next_frame(from: &mut TcpStream) -> Option<Bytes> {
    let mut size = [0; 4];
    from.read_exact(&mut size).ok()?;
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    from.read_exact(&mut frame).ok()?;
    Some(frame.into())
}

/// Passes frames on until either side closes its connection.
fn pump(mut from: TcpStream, mut to: TcpStream, mut pass: impl FnMut(Bytes) -> Bytes) {
    to.set_nodelay(true).unwrap();
    while let Some(frame) = next_frame(&mut from).map(&mut pass) {
        let size = u32::try_from(frame.len()).unwrap().to_be_bytes();
        if to.write_all(&[&size[..], &frame].concat()).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Both);
}

fn changed<R: Decodable + Encodable + HeaderVersion>(
    frame: &Bytes,
    version: i16,
    change: impl FnOnce(&mut R) -> bool,
) -> Option<Bytes> {
    let mut body = frame.clone();
    ResponseHeader::decode(&mut body, R::header_version(version)).unwrap();
    let mut new = BytesMut::from(&frame[..frame.len() - body.len()]);
    let mut response = R::decode(&mut body, version).unwrap();
    change(&mut response).then(|| response.encode(&mut new, version).unwrap())?;
    Some(new.freeze())
}

impl Liar {
    pub(super) fn start(broker: &str, change: Change, is_due: fn(u32) -> bool) -> Arc<Liar> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, (occasions, told, is_over)) =
            (listener.local_addr().unwrap().port(), Default::default());
        let liar = Arc::new(Liar { port, change, is_due, occasions, told, is_over });
        let (own, broker) = (liar.clone(), broker.to_owned());
        std::thread::spawn(move || {
            for client in listener.incoming().flatten().take_while(|_| !own.is_over.load(Relaxed)) {
                own.clone().serve(client, TcpStream::connect(&broker).unwrap());
            }
        });
        liar
    }

    pub(super) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    pub(super) fn stop(&self) {
        self.is_over.store(true, Relaxed);
        TcpStream::connect(self.address()).unwrap();
    }

    fn serve(self: Arc<Self>, client: TcpStream, broker: TcpStream) {
        let asked = Arc::new(Mutex::new(BTreeMap::new()));
        let (from, to, noted) =
            (client.try_clone().unwrap(), broker.try_clone().unwrap(), asked.clone());
        std::thread::spawn(move || {
            pump(from, to, |frame| {
                let mut header = &frame[..];
                let (api, correlation) = ((header.get_i16(), header.get_i16()), header.get_i32());
                noted.lock().unwrap().insert(correlation, api);
                frame
            });
        });
        std::thread::spawn(move || {
            pump(broker, client, |frame| {
                let (key, version) = asked.lock().unwrap().remove(&(&frame[..]).get_i32()).unwrap();
                let lie = || {
                    self.lie(&frame, key, version)
                        .filter(|_| (self.is_due)(self.occasions.fetch_add(1, Relaxed) + 1))
                };
                let lie = || lie().inspect(|_| _ = self.told.fetch_add(1, Relaxed));
                self.with_own_port(&frame, key, version).or_else(lie).unwrap_or(frame)
            });
        });
    }

    fn with_own_port(&self, frame: &Bytes, key: i16, version: i16) -> Option<Bytes> {
        let port = self.port.into();
        match key {
            MetadataRequest::KEY => changed(frame, version, |response: &mut MetadataResponse| {
                response.brokers.iter_mut().for_each(|one| one.port = port);
                true
            }),
            FindCoordinatorRequest::KEY => {
                changed(frame, version, |response: &mut FindCoordinatorResponse| {
                    response.coordinators.iter_mut().for_each(|one| one.port = port);
                    response.port = if version < 4 { port } else { response.port };
                    true
                })
            }
            _ => None,
        }
    }

    fn lie(&self, frame: &Bytes, key: i16, version: i16) -> Option<Bytes> {
        match (key, self.change) {
            (FetchRequest::KEY, Change::Fetch(change)) => changed(frame, version, change),
            (FetchRequest::KEY, Change::Partition(change)) => {
                changed(frame, version, |response: &mut FetchResponse| {
                    response
                        .responses
                        .iter_mut()
                        .flat_map(|topic| &mut topic.partitions)
                        .filter(|one| one.error_code == 0)
                        .any(change)
                })
            }
            (ProduceRequest::KEY, Change::Produce(change)) => changed(frame, version, change),
            (ListOffsetsRequest::KEY, Change::ListOffsets(change)) => {
                changed(frame, version, change)
            }
            (EndTxnRequest::KEY, Change::EndTxn(change)) => changed(frame, version, change),
            (OffsetCommitRequest::KEY, Change::OffsetCommit(change)) => {
                changed(frame, version, change)
            }
            (OffsetFetchRequest::KEY, Change::OffsetFetch(change)) => {
                changed(frame, version, change)
            }
            (DeleteGroupsRequest::KEY, Change::DeleteGroups(change)) => {
                changed(frame, version, change)
            }
            _ => None,
        }
    }
}
