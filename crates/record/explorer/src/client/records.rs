//! Record batches, from the records of a step and back.

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::messages::fetch_response::AbortedTransaction;
use kafka_protocol::protocol::StrBytes;
use kafka_protocol::records::{Compression, RecordBatchEncoder, RecordEncodeOptions};
use perjury_sequences::operations::{Batch, Codec, Flaw, Produce};
use perjury_sequences::{Content, StoredRecord};
use perjury_wire::records::{Batches, Record, TimestampType};

/// What a broker returns may be somebody else's data, so only its beginning is recorded.
const TEXT_CHARS_MAX: usize = 24;
/// The key of an abort marker: its version, and its type.
const ABORT: [u8; 4] = [0; 4];

/// Who writes a batch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Writer {
    pub(super) id: i64,
    pub(super) epoch: i16,
    pub(super) is_transactional: bool,
}

impl Writer {
    pub(super) const ANONYMOUS: Writer = Writer { id: -1, epoch: -1, is_transactional: false };
}

fn to_bytes(text: &str) -> Bytes {
    let (start, dots) = text.split_once('+').unwrap_or((text, "0"));
    (start.to_owned() + &".".repeat(dots.parse().unwrap_or(0))).into()
}

fn to_text(bytes: &Bytes) -> String {
    let dots = bytes.iter().rev().take_while(|byte| **byte == b'.').count();
    let start = String::from_utf8_lossy(&bytes[..bytes.len() - dots]);
    let start = String::from_iter(start.chars().take(TEXT_CHARS_MAX));
    if dots == 0 { start } else { format!("{start}+{dots}") }
}

pub(super) fn encode(op: &Produce, batch: &Batch, writer: Writer, origin_ms: i64) -> Option<Bytes> {
    let base_sequence = if writer.id < 0 { -1 } else { batch.sequence };
    let records = (0..).zip(&batch.records).map(|(delta, one): (i32, _)| {
        let header = |(name, value): &(String, Option<String>)| {
            (StrBytes::from_string(name.clone()), value.as_deref().map(to_bytes))
        };
        Record {
            transactional: writer.is_transactional,
            control: false,
            delete_horizon: false,
            partition_leader_epoch: -1,
            producer_id: writer.id,
            producer_epoch: writer.epoch,
            timestamp_type: TimestampType::Creation,
            offset: delta.into(),
            sequence: base_sequence + delta,
            timestamp: origin_ms + one.timestamp,
            key: one.content.key.as_deref().map(to_bytes),
            value: one.content.value.as_deref().map(to_bytes),
            headers: one.content.headers.iter().map(header).collect(),
        }
    });
    let compression = match op.codec {
        None => Compression::None,
        Some(Codec::Gzip) => Compression::Gzip,
        Some(Codec::Snappy) => Compression::Snappy,
        Some(Codec::Lz4) => Compression::Lz4,
        Some(Codec::Zstd) => Compression::Zstd,
    };
    let compress = |plain: &mut BytesMut, out: &mut BytesMut, codec: Compression| {
        out.put_slice(
            perjury_wire::records::compressed(codec as i16, plain).as_deref().unwrap_or(plain),
        );
        Ok(())
    };
    let (mut bytes, options) = (BytesMut::new(), RecordEncodeOptions { version: 2, compression });
    RecordBatchEncoder::encode_with_custom_compression(
        &mut bytes,
        &Vec::from_iter(records),
        &options,
        Some(compress),
    )
    .ok()?;
    op.flaw.inspect(|flaw| damage(&mut bytes, *flaw));
    Some(bytes.freeze())
}

/// Gives a batch a flaw. Only that of the checksum leaves the checksum wrong.
fn damage(batch: &mut [u8], flaw: Flaw) {
    /// The last bytes of these fields (Kafka's documentation, message format).
    const CHECKSUM: usize = 20;
    const ATTRIBUTES: usize = 22;
    const COUNT: usize = 60;
    match flaw {
        Flaw::Control => batch[ATTRIBUTES] |= 0x20,
        Flaw::Count => batch[COUNT] += 1,
        Flaw::Checksum | Flaw::Acks | Flaw::Partition => {}
    }
    let checksum = crc32c::crc32c(&batch[CHECKSUM + 1..]) ^ u32::from(flaw == Flaw::Checksum);
    batch[CHECKSUM - 3..=CHECKSUM].copy_from_slice(&checksum.to_be_bytes());
}

/// The records from this offset on that a consumer returns, given the aborted transactions that their response lists.
pub(super) fn visible(
    batches: &Batches,
    from: i64,
    mut aborted: Vec<AbortedTransaction>,
    origin_ms: i64,
) -> Vec<StoredRecord> {
    let (mut all, mut records) = (Vec::new(), batches.records.iter());
    for header in &batches.headers {
        for record in records.by_ref().take(usize::try_from(header.count).unwrap_or(0)) {
            let is_own = |one: &AbortedTransaction| {
                one.producer_id.0 == record.producer_id && one.first_offset <= record.offset
            };
            if record.control {
                aborted.retain(|one| !(is_own(one) && record.key.as_deref() == Some(&ABORT)));
            } else if record.offset >= from && !(record.transactional && aborted.iter().any(is_own))
            {
                let timestamp = match record.timestamp_type {
                    TimestampType::LogAppend => header.max_timestamp,
                    TimestampType::Creation => record.timestamp,
                };
                let headers = record.headers.iter().map(|(name, value)| {
                    (to_text(&name.clone().into_bytes()), value.as_ref().map(to_text))
                });
                let content = Content {
                    key: record.key.as_ref().map(to_text),
                    value: record.value.as_ref().map(to_text),
                    headers: headers.collect(),
                };
                all.push(StoredRecord {
                    offset: record.offset,
                    timestamp: timestamp.saturating_sub(origin_ms),
                    content,
                });
            }
        }
    }
    all
}
