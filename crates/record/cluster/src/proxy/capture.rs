//! The traffic of clients as a pcapng file, which Wireshark decodes.
//!
//! The frames are the real ones. The TCP and IP headers around them are made up, so that they say who took part and name no real host:
//! broker N is 10.0.0.N:9092, and client N is 10.64.0.N. A request that the proxy delays is there twice: as the client sent it, and
//! from 10.128.0.N as the broker got it. The first packet is empty, and has the time 0 of the history. The first request
//! that names a topic by its id has a comment with the name.

use bytes::Bytes;
use etherparse::{Ipv4Header, PacketBuilder, TcpHeader};
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::StrBytes;
use pcap_file::DataLink;
use pcap_file::pcapng::blocks::enhanced_packet::{EnhancedPacketBlock, EnhancedPacketOption};
use pcap_file::pcapng::blocks::interface_description::InterfaceDescriptionBlock;
use pcap_file::pcapng::blocks::opt_common::CommonOption;
use pcap_file::pcapng::{Block, PcapNgReader, PcapNgWriter};
use perjury_wire::Uuid;
use std::collections::{HashMap, HashSet};
use std::io::{self, Read, Write};
use std::time::Duration;

const BROKERS: u32 = 0x0a00_0000;
const CLIENTS: u32 = 0x0a40_0000;
const PROXY: u32 = 0x0a80_0000;
/// The bits of an address that number a broker or a client.
const NUMBER: u32 = 0x003f_ffff;
const KAFKA_PORT: u16 = 9092;
/// An IP packet holds less than 64 KiB.
const SEGMENT_BYTES: usize = 60_000;

/// How the comment on a topic id begins. The id and the name follow.
const TOPIC_COMMENT: &str = "Topic ";

/// Whether frames of this API are captured. Logins are not, nor is Metadata, which may name other people's topics.
pub(super) fn is_captured(api: i16) -> bool {
    use ApiKey::*;
    matches!(
        ApiKey::try_from(api),
        Ok(Produce
            | Fetch
            | ListOffsets
            | OffsetForLeaderEpoch
            | OffsetCommit
            | OffsetFetch
            | InitProducerId
            | AddPartitionsToTxn
            | AddOffsetsToTxn
            | TxnOffsetCommit
            | EndTxn)
    )
}

/// Where a frame went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// From the client.
    Request,
    /// From the proxy to the broker, after it had been held.
    Arrival,
    /// To the client.
    Response,
    /// To the client, made or changed by the proxy.
    Forgery,
}

/// One frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// Since the history began.
    pub time: Duration,
    /// The client's process in the history.
    pub client: u32,
    /// The broker's id.
    pub broker: i32,
    /// The client's port, which tells its connections apart.
    pub port: u16,
    /// Its direction.
    pub way: Way,
    /// With its length.
    pub frame: Bytes,
    /// The names of the topics that a request names by their ids. A file has each only once.
    pub topics: Vec<(Uuid, StrBytes)>,
}

impl Packet {
    /// Its version, if it is an EndTxn request, as the client sent it or as the broker got it.
    #[must_use]
    pub fn end_txn_version(&self) -> Option<i16> {
        // The API key and the version follow the frame's length.
        let number =
            |at: usize| self.frame.get(at..)?.first_chunk().copied().map(i16::from_be_bytes);
        let is_request = matches!(self.way, Way::Request | Way::Arrival);
        number(6).filter(|_| is_request && number(4) == Some(ApiKey::EndTxn as i16))
    }
}

/// Writes a capture.
pub struct Capture<W: Write> {
    file: PcapNgWriter<W>,
    /// When the history began, since 1970.
    origin: Duration,
    /// By the two addresses and the client's port, how many bytes have gone up and down.
    streams: HashMap<(u32, u32, u16), [u32; 2]>,
    /// The topic ids whose names it has.
    named: HashSet<Uuid>,
    bytes: usize,
}

impl<W: Write> std::fmt::Debug for Capture<W> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Capture").field("bytes", &self.bytes).finish_non_exhaustive()
    }
}

impl<W: Write> Capture<W> {
    /// Begins one for a history that began this long after 1970.
    ///
    /// # Errors
    /// Those of `to`.
    pub fn new(to: W, origin: Duration) -> io::Result<Self> {
        let mut file = PcapNgWriter::new(to).map_err(io::Error::other)?;
        file.write_pcapng_block(InterfaceDescriptionBlock::new(DataLink::RAW, 0))
            .map_err(io::Error::other)?;
        let mut capture =
            Capture { file, origin, streams: HashMap::new(), named: HashSet::new(), bytes: 0 };
        let first = Packet {
            time: Duration::ZERO,
            client: 0,
            broker: 0,
            port: 0,
            way: Way::Request,
            frame: Bytes::new(),
            topics: Vec::new(),
        };
        capture.segment(&first, &[], Some("Time 0 of the history"))?;
        Ok(capture)
    }

    /// How much it has written.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a frame.
    ///
    /// # Errors
    /// Those of its file.
    pub fn add(&mut self, packet: &Packet) -> io::Result<()> {
        let comment = match packet.way {
            Way::Arrival => Some("The proxy delivers this request now"),
            Way::Forgery => Some("The proxy made or changed this response"),
            Way::Request | Way::Response => None,
        };
        packet.frame.chunks(SEGMENT_BYTES).try_for_each(|part| self.segment(packet, part, comment))
    }

    fn segment(
        &mut self,
        packet: &Packet,
        payload: &[u8],
        comment: Option<&str>,
    ) -> io::Result<()> {
        let near =
            if packet.way == Way::Arrival { PROXY } else { CLIENTS } | packet.client & NUMBER;
        let far = BROKERS | packet.broker.cast_unsigned() & NUMBER;
        let side = usize::from(matches!(packet.way, Way::Response | Way::Forgery));
        let ends = [(near, packet.port), (far, KAFKA_PORT)];
        let ((from, from_port), (to, to_port)) = (ends[side], ends[1 - side]);
        let sent = self.streams.entry((near, far, packet.port)).or_insert([1; 2]);
        let headers = PacketBuilder::ipv4(from.to_be_bytes(), to.to_be_bytes(), 64)
            .tcp(from_port, to_port, sent[side], u16::MAX)
            .ack(sent[1 - side]);
        sent[side] =
            sent[side].wrapping_add(u32::try_from(payload.len()).map_err(io::Error::other)?);
        let mut data = Vec::with_capacity(headers.size(payload.len()));
        headers.write(&mut data, payload).map_err(io::Error::other)?;
        let new = packet.topics.iter().filter(|(id, _)| self.named.insert(*id));
        let comments = new
            .map(|(id, name)| format!("{TOPIC_COMMENT}{id} {name}"))
            .chain(comment.map(str::to_owned));
        let block = EnhancedPacketBlock {
            interface_id: 0,
            timestamp: self.origin + packet.time,
            original_len: u32::try_from(data.len()).map_err(io::Error::other)?,
            data: data.into(),
            options: comments
                .map(|text| EnhancedPacketOption::Common(CommonOption::Comment(text.into())))
                .collect(),
        };
        self.bytes += self.file.write_pcapng_block(block).map_err(io::Error::other)?;
        Ok(())
    }
}

/// The origin and the frames of a file that a [`Capture`] wrote, up to where it is torn.
///
/// # Errors
/// When it is no capture.
pub fn read(file: impl Read) -> io::Result<(Duration, Vec<Packet>)> {
    let mut reader = PcapNgReader::new(file).map_err(io::Error::other)?;
    let (mut origin, mut all, mut frame) = (None, Vec::new(), Vec::new());
    let mut topics = Vec::new();
    while let Some(Ok((block, _))) = reader.next_block() {
        let Block::EnhancedPacket(block) = block else { continue };
        let time = block.timestamp.saturating_sub(*origin.get_or_insert(block.timestamp));
        let (ip, rest) = Ipv4Header::from_slice(&block.data).map_err(io::Error::other)?;
        let (tcp, payload) = TcpHeader::from_slice(rest).map_err(io::Error::other)?;
        frame.extend_from_slice(payload);
        topics.extend(block.options.iter().filter_map(named_topic));
        if frame
            .split_first_chunk()
            .is_none_or(|(length, rest)| rest.len() < u32::from_be_bytes(*length) as usize)
        {
            continue;
        }
        let [from, to] = [ip.source, ip.destination].map(u32::from_be_bytes);
        let (way, near, far, port) = match from & !NUMBER {
            CLIENTS => (Way::Request, from, to, tcp.source_port),
            PROXY => (Way::Arrival, from, to, tcp.source_port),
            _ if block.options.is_empty() => (Way::Response, to, from, tcp.destination_port),
            _ => (Way::Forgery, to, from, tcp.destination_port),
        };
        all.push(Packet {
            time,
            client: near & NUMBER,
            broker: (far & NUMBER).cast_signed(),
            port,
            way,
            frame: std::mem::take(&mut frame).into(),
            topics: std::mem::take(&mut topics),
        });
    }
    Ok((origin.unwrap_or_default(), all))
}

fn named_topic(option: &EnhancedPacketOption<'_>) -> Option<(Uuid, StrBytes)> {
    let EnhancedPacketOption::Common(CommonOption::Comment(text)) = option else { return None };
    let (id, name) = text.strip_prefix(TOPIC_COMMENT)?.split_once(' ')?;
    Some((id.parse().ok()?, StrBytes::from_string(name.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::super::frame::Frame;
    use super::*;

    #[test]
    fn frames_of_any_size_come_back_whole_up_to_a_torn_end() {
        let all = [
            (Way::Request, 9),
            (Way::Arrival, 150_000),
            (Way::Response, SEGMENT_BYTES - 4),
            (Way::Forgery, 70_000),
        ]
        .map(|(way, size)| Packet {
            time: Duration::from_micros(size as u64),
            client: 300,
            broker: 2,
            port: 40_000,
            way,
            frame: Frame::around(&vec![7; size]).0,
            topics: Vec::from_iter(
                (way == Way::Request).then(|| (Uuid::from_u128(7), "orders".into())),
            ),
        });
        let (mut file, origin) = (Vec::new(), Duration::from_secs(1_800_000_000));
        let mut capture = Capture::new(&mut file, origin).unwrap();
        all.iter().for_each(|one| capture.add(one).unwrap());
        assert_eq!(read(&file[..]).unwrap(), (origin, all.to_vec()));
        assert_eq!(read(&file[..file.len() - 50]).unwrap().1, all[..3]);
    }

    #[test]
    fn no_login_is_captured() {
        for api in [
            ApiKey::SaslHandshake,
            ApiKey::SaslAuthenticate,
            ApiKey::CreateDelegationToken,
            ApiKey::Metadata,
        ] {
            assert!(!is_captured(api as i16), "{api:?}");
        }
    }
}
