//! Records inside batches: what the coordinators write and read, transaction markers, and the
//! rewriting that compaction does.
//!
//! A record is: length, attributes (one byte), timestamp delta, offset delta, key length (-1: none),
//! key, value length (-1: none), value, header count and headers; all numbers are zig-zag varints
//! (Kafka protocol, "Record"). Records are read here and not by `kafka-protocol`, because compaction must keep their bytes.

use bytes::Bytes;
use kafka_protocol::records::{
    Compression, Record, RecordBatchEncoder, RecordEncodeOptions, TimestampType,
};

use super::batch::{self, BatchHeader, HEADER_BYTES, Marker, parse_header};

/// One record of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordView<'a> {
    pub(crate) offset: i64,
    pub(super) timestamp_delta: i64,
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    /// The whole record, its length included.
    raw: &'a [u8],
}

/// A key and a value to write; no value is a tombstone.
pub(crate) type KeyValue = (Vec<u8>, Option<Vec<u8>>);

/// A zig-zag varint of up to 64 bits and what follows it.
fn read_varint(bytes: &[u8]) -> Option<(i64, &[u8])> {
    let mut value: u64 = 0;
    for (index, byte) in bytes.iter().take(10).enumerate() {
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            let decoded = (value >> 1).cast_signed() ^ -((value & 1).cast_signed());
            return Some((decoded, &bytes[index + 1..]));
        }
    }
    None
}

fn take_bytes(bytes: &[u8]) -> Option<(Option<&[u8]>, &[u8])> {
    let (length, rest) = read_varint(bytes)?;
    if length < 0 {
        return Some((None, rest));
    }
    let (field, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
    Some((Some(field), rest))
}

fn take_record(bytes: &[u8], base_offset: i64) -> Option<(RecordView<'_>, &[u8])> {
    let (length, behind) = read_varint(bytes)?;
    let (record, rest) = behind.split_at_checked(usize::try_from(length).ok()?)?;
    let (timestamp_delta, fields) = read_varint(record.get(1..)?)?;
    let (offset_delta, fields) = read_varint(fields)?;
    let (key, fields) = take_bytes(fields)?;
    let (value, _) = take_bytes(fields)?;
    let raw = &bytes[..bytes.len() - rest.len()];
    Some((
        RecordView { offset: base_offset + offset_delta, timestamp_delta, key, value, raw },
        rest,
    ))
}

/// The records of one whole batch. Compressed ones are not opened: the list is empty then.
pub(crate) fn records(batch: &[u8]) -> Vec<RecordView<'_>> {
    let mut found = Vec::new();
    let Ok(header) = parse_header(batch) else { return found };
    if header.is_compressed() {
        return found;
    }
    let mut rest = batch.get(HEADER_BYTES..header.size).unwrap_or_default();
    while let Some((record, behind)) = take_record(rest, header.base_offset) {
        found.push(record);
        rest = behind;
    }
    found
}

/// Splits what a log read returned into batches.
pub(crate) fn batches(mut bytes: &[u8]) -> Vec<(BatchHeader, &[u8])> {
    let mut found = Vec::new();
    while let Ok(header) = parse_header(bytes) {
        let Some((batch, rest)) = bytes.split_at_checked(header.size) else { break };
        found.push((header, batch));
        bytes = rest;
    }
    found
}

/// A record at offset 0, without contents and without a sequence number.
pub(super) fn blank(timestamp: i64, transaction: Option<(i64, i16)>) -> Record {
    let (producer_id, producer_epoch) = transaction.unwrap_or((-1, -1));
    Record {
        transactional: transaction.is_some(),
        control: false,
        delete_horizon: false,
        partition_leader_epoch: 0,
        producer_id,
        producer_epoch,
        timestamp_type: TimestampType::Creation,
        offset: 0,
        sequence: -1,
        timestamp,
        key: None,
        value: None,
        headers: Default::default(),
    }
}

/// Records of one producer as a batch. Their sequence numbers must rise with their offsets, or a second batch begins.
pub(super) fn assemble(records: &[Record]) -> Vec<u8> {
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    let mut bytes = Vec::new();
    RecordBatchEncoder::encode(&mut bytes, records, &options).expect("a batch below 2 GiB");
    bytes
}

/// One batch of at least one record. With a producer (id and epoch) it belongs to that producer's
/// transaction and has no sequence numbers, as Kafka's transactional offset commits have none.
pub(crate) fn encode(
    records: &[KeyValue],
    timestamp: i64,
    transaction: Option<(i64, i16)>,
) -> Bytes {
    let record = |((key, value), delta): (&KeyValue, i32)| Record {
        offset: delta.into(),
        sequence: delta - 1,
        key: Some(key.clone().into()),
        value: value.clone().map(Bytes::from),
        ..blank(timestamp, transaction)
    };
    assemble(&Vec::from_iter(records.iter().zip(0..).map(record))).into()
}

/// A batch with one transaction marker.
pub(crate) fn marker(
    producer_id: i64,
    producer_epoch: i16,
    marker: Marker,
    timestamp: i64,
) -> Bytes {
    let kind = i16::from(marker.commit);
    let key = [0_i16.to_be_bytes(), kind.to_be_bytes()].concat();
    let mut value = 0_i16.to_be_bytes().to_vec();
    value.extend_from_slice(&marker.coordinator_epoch.to_be_bytes());
    value.extend_from_slice(&marker.ordinal.to_be_bytes());
    let blank = blank(timestamp, Some((producer_id, producer_epoch)));
    assemble(&[Record { control: true, key: Some(key.into()), value: Some(value.into()), ..blank }])
        .into()
}

/// The batch without the records that are not to be kept. It keeps its offsets, its producer and its
/// sequence numbers, also when no record is left, so that nothing derived from headers changes.
pub(crate) fn retain(batch: &[u8], keep: impl Fn(&RecordView<'_>) -> bool) -> Vec<u8> {
    let kept: Vec<RecordView<'_>> = records(batch).into_iter().filter(keep).collect();
    let mut bytes = batch[..HEADER_BYTES].to_vec();
    for record in &kept {
        bytes.extend_from_slice(record.raw);
    }
    let count = i32::try_from(kept.len()).unwrap_or(i32::MAX);
    bytes[57..61].copy_from_slice(&count.to_be_bytes());
    reframe(&mut bytes);
    bytes
}

/// Corrects the length and the checksum of a batch whose records have changed.
pub(super) fn reframe(bytes: &mut [u8]) {
    let length = i32::try_from(bytes.len() - 12).unwrap_or(i32::MAX);
    bytes[8..12].copy_from_slice(&length.to_be_bytes());
    batch::seal(bytes);
}

/// Flips a bit of the last record's value and makes the checksum fit again, which is what
/// [`Bug::CorruptRecord`](crate::Bug::CorruptRecord) does. A batch whose last record has no value or
/// has headers stays as it is.
pub(crate) fn corrupt(batch: &mut [u8]) {
    let plain = records(batch).last().is_some_and(|record| {
        let value = record.value.unwrap_or_default();
        !value.is_empty() && record.raw.ends_with(&[value, &[0]].concat())
    });
    if plain && let Some(at) = batch.len().checked_sub(2) {
        batch[at] ^= 1;
        batch::seal(batch);
    }
}

#[cfg(test)]
mod tests {
    use super::super::batch::{MARKER_BYTES, check, stamp};
    use super::*;

    fn sample() -> Bytes {
        let pair = |key: &str, value: Option<&str>| (key.into(), value.map(Into::into));
        encode(&[pair("a", Some("1")), pair("b", None), pair("a", Some("2"))], 77, Some((9, 3)))
    }

    #[test]
    fn what_is_encoded_is_read_back() {
        let mut bytes = sample().to_vec();
        stamp(&mut bytes, 10, 4);
        let header = check(&bytes).unwrap();
        assert_eq!((header.last_offset(), header.max_timestamp), (12, 77));
        assert!(header.is_transactional() && !header.is_control());
        let found: Vec<_> = records(&bytes).iter().map(|r| (r.offset, r.key, r.value)).collect();
        let (a, b) = (Some(&b"a"[..]), Some(&b"b"[..]));
        let (one, two) = (Some(&b"1"[..]), Some(&b"2"[..]));
        assert_eq!(found, [(10, a, one), (11, b, None), (12, a, two)]);
    }

    #[test]
    fn a_marker_is_seen_in_the_header() {
        let ended = Marker { commit: true, coordinator_epoch: 5, ordinal: 1 << 40 };
        let bytes = marker(9, 3, ended, 77);
        assert_eq!(bytes.len(), MARKER_BYTES);
        let header = check(&bytes).unwrap();
        assert!(header.is_transactional() && header.is_control());
        assert_eq!(header.marker, Some(ended));
        let aborted = Marker { commit: false, ..ended };
        assert_eq!(check(&marker(9, 3, aborted, 77)).unwrap().marker, Some(aborted));
    }

    #[test]
    fn retaining_keeps_offsets_also_of_an_empty_batch() {
        let mut bytes = sample().to_vec();
        stamp(&mut bytes, 10, 4);
        let some = retain(&bytes, |record| record.offset == 12);
        assert_eq!(check(&some).unwrap().last_offset(), 12);
        assert_eq!(records(&some).len(), 1);
        assert_eq!(records(&some)[0].offset, 12);
        let none = retain(&bytes, |_| false);
        assert_eq!(none.len(), HEADER_BYTES);
        assert_eq!(check(&none).unwrap().next_offset(), 13);
    }

    #[test]
    fn a_corrupted_record_passes_the_checksum() {
        let mut bytes = sample().to_vec();
        corrupt(&mut bytes);
        check(&bytes).unwrap();
        assert_eq!(records(&bytes)[2].value, Some(&b"3"[..]));
    }
}
