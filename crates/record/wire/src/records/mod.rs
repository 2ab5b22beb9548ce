//! Kafka's record batches, as they travel in Produce requests and Fetch responses.

mod codec;
mod header;

pub use crate::batches::headers;
pub use codec::{compressed, expanded};
pub use header::Header;
pub use kafka_protocol::records::{Record, TimestampType};

use bytes::{Buf, Bytes};
use kafka_protocol::records::{Compression, RecordBatchDecoder};

/// Where a batch has its length, which counts the bytes after it, and its last offset delta.
const LENGTH: std::ops::Range<usize> = 8..12;
const LAST_OFFSET_DELTA: usize = 23;

/// The whole batches in some bytes.
#[derive(Debug, Default)]
pub struct Batches {
    /// Their records, among them transaction markers.
    pub records: Vec<Record>,
    /// The header of each. Its `count` says how many of the records are its own.
    pub headers: Vec<Header>,
    /// The offset after the last batch. Compaction may have removed the records before it.
    pub end: Option<i64>,
    /// Where a batch ends that follows them in part. Some libraries return its first records.
    pub partial_end: Option<i64>,
}

fn end_of(mut batch: &[u8]) -> Option<i64> {
    let delta = batch.get(LAST_OFFSET_DELTA..)?.try_get_i32().ok()?;
    batch.get_i64().checked_add(i64::from(delta) + 1)
}

impl Batches {
    /// Reads up to a batch that is cut short, as the last one of a fetch may be. Returns none if one is damaged or has an old format.
    #[must_use]
    pub fn read(mut bytes: Bytes) -> Option<Batches> {
        let expand = |packed: &mut Bytes, codec| match codec {
            Compression::None => Ok(std::mem::take(packed)),
            _ => Ok(expanded(codec as i16, packed)
                .ok_or_else(|| std::io::Error::other("damaged records"))?
                .into()),
        };
        let mut all = Batches::default();
        while let Some(mut length) = bytes.get(LENGTH) {
            let size = LENGTH.end + length.get_u32() as usize;
            if size > bytes.len() {
                all.partial_end = end_of(&bytes);
                break;
            }
            let mut batch = bytes.split_to(size);
            all.end = Some(end_of(&batch)?);
            all.headers.push(Header::read(&batch)?);
            let set = RecordBatchDecoder::decode_with_custom_compression(&mut batch, Some(expand))
                .ok()?;
            if all.records.is_empty() {
                all.records = set.records;
            } else {
                all.records.extend(set.records);
            }
        }
        Some(all)
    }

    /// The runs of consecutive records that have one producer and one kind.
    #[must_use]
    pub fn runs(&self) -> Vec<&[Record]> {
        let kind = |one: &Record| (one.producer_id, one.producer_epoch, one.control);
        self.records
            .chunk_by(|a, b| kind(a) == kind(b) && a.offset.checked_add(1) == Some(b.offset))
            .collect()
    }
}
