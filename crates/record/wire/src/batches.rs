//! The record batches in a Fetch response have to ascend, and to pass their checksums.

use crate::records::Header;
use bytes::Buf;
use perjury_history::responses::Defect;

/// Positions in a batch (Kafka's documentation, message format). The checksum covers all that follows it.
const MAGIC: usize = 16;
const CHECKSUM: usize = 17;
const CHECKED: usize = 21;

/// What is wrong with the batches of one partition.
pub(crate) struct Problem {
    pub(crate) defect: Defect,
    /// It completes "The response has, for this partition, …".
    pub(crate) detail: String,
    /// The first and the last offset that a consumer may get wrong because of it.
    pub(crate) offsets: Option<[i64; 2]>,
}

/// The whole batches in these bytes. The last one of a response may be cut short.
pub(crate) fn whole_batches(mut bytes: &[u8]) -> impl Iterator<Item = Batch<'_>> {
    std::iter::from_fn(move || {
        let header = Header::read(bytes)?;
        let (own, rest) = bytes.split_at_checked(header.size)?;
        bytes = rest;
        Some(Batch { header, bytes: own })
    })
}

/// The headers of the whole batches in these bytes. They are never compressed.
pub fn headers(bytes: &[u8]) -> impl Iterator<Item = Header> {
    whole_batches(bytes).map(|batch| batch.header)
}

pub(crate) struct Batch<'b> {
    pub(crate) header: Header,
    bytes: &'b [u8],
}

impl Batch<'_> {
    fn damage(&self) -> Option<String> {
        let Header { base_offset, last_offset, count, .. } = self.header;
        let (stated, actual) =
            ((&self.bytes[CHECKSUM..]).get_u32(), crc32c::crc32c(&self.bytes[CHECKED..]));
        // Compaction removes records and keeps the range of offsets, so a batch may have fewer records than offsets.
        let offsets = last_offset.saturating_sub(base_offset).saturating_add(1);
        if stated != actual {
            Some(format!("states the checksum {stated:#010x}, but has {actual:#010x}"))
        } else if base_offset < 0 || !(0..=offsets).contains(&count.into()) {
            Some(format!("has {count} records, and ends at offset {last_offset}"))
        } else {
            None
        }
    }
}

/// The first problem of the batches in these bytes.
pub(crate) fn problem(bytes: &[u8]) -> Option<Problem> {
    let (mut previous, mut length) = (None::<Header>, 0);
    for batch in whole_batches(bytes) {
        let Header { base_offset, last_offset, size, .. } = batch.header;
        if let Some(damage) = batch.damage() {
            let detail = format!("a batch at offset {base_offset} that {damage}");
            let offsets = Some([base_offset, last_offset.max(base_offset)]);
            return Some(Problem { defect: Defect::DamagedBatch, detail, offsets });
        }
        if let Some(before) = previous.filter(|before| base_offset <= before.last_offset) {
            let detail = format!(
                "the batch with offsets {base_offset} to {last_offset} after the batch with offsets {} to {}",
                before.base_offset, before.last_offset
            );
            let offsets =
                whole_batches(bytes).fold([base_offset, last_offset], |[low, high], one| {
                    [low.min(one.header.base_offset), high.max(one.header.last_offset)]
                });
            return Some(Problem {
                defect: Defect::DisorderedBatches,
                detail,
                offsets: Some(offsets),
            });
        }
        (previous, length) = (Some(batch.header), length + size);
    }
    // Magic 0 and 1 are the message sets from before Kafka 0.11, which are not checked.
    let rest = &bytes[length..];
    let is_garbage = rest.len() >= Header::BYTES && rest[MAGIC] > 1 && Header::read(rest).is_none();
    is_garbage.then(|| Problem {
        defect: Defect::DamagedBatch,
        detail: format!("bytes that are no record batch, from byte {length} of its records on"),
        offsets: None,
    })
}
