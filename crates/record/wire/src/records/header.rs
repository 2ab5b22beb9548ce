//! The header of a record batch (Kafka's documentation, message format). Compaction keeps it when it removes the records.

use bytes::Buf;

/// Its fields, by Kafka's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "Kafka's documentation describes them")]
pub struct Header {
    pub base_offset: i64,
    pub last_offset: i64,
    /// Of the whole batch, in bytes.
    pub size: usize,
    pub partition_leader_epoch: i32,
    pub is_transactional: bool,
    pub is_control: bool,
    pub max_timestamp: i64,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub base_sequence: i32,
    pub count: i32,
}

impl Header {
    /// Its size.
    pub const BYTES: usize = 61;

    /// That at the beginning of these bytes, unless it is torn or of an old format.
    #[must_use]
    pub fn read(bytes: &[u8]) -> Option<Header> {
        let bytes = bytes.get(..Header::BYTES).filter(|bytes| bytes[16] == 2)?;
        let at = |position: usize| &bytes[position..];
        let (base_offset, attributes) = (at(0).get_i64(), at(21).get_i16());
        Some(Header {
            base_offset,
            last_offset: base_offset.checked_add(at(23).get_i32().into())?,
            size: Some(12 + usize::try_from(at(8).get_i32()).ok()?)
                .filter(|size| *size >= Header::BYTES)?,
            partition_leader_epoch: at(12).get_i32(),
            is_transactional: attributes & 0x10 != 0,
            is_control: attributes & 0x20 != 0,
            max_timestamp: at(35).get_i64(),
            producer_id: at(43).get_i64(),
            producer_epoch: at(51).get_i16(),
            base_sequence: at(53).get_i32(),
            count: at(57).get_i32(),
        })
    }
}
