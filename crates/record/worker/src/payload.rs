//! What a record carries, so that a later reader can tell whether it is what was sent.
//!
//! The payload is text, readable with kcat: `v=17 p=3 s=55 k=orders-2 c=1a2b3c4d`, that is value, process, the process's sequence
//! number, the topic-partition it was meant for, and a CRC-32 of all that comes before it. Larger records are padded after the
//! topic-partition, as ` x=....`. That of a varied record has its timestamp there first, as ` t=1700000000000`.

use perjury_history::{RecordMeta, Scalar};
use std::borrow::Cow;
use std::fmt::Write;
use std::sync::LazyLock;

/// A record's payload, as sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payload<'a> {
    /// The unique value.
    pub value: i64,
    /// The process that sends it.
    pub process: u32,
    /// The number of this send among the process's sends, from 0.
    pub sequence: u64,
    /// The topic-partition that it is meant for.
    pub key: &'a str,
}

impl Payload<'_> {
    /// Writes the payload into `text`, padded to a size derived from the value: at most `size` bytes, but at least what it needs.
    pub fn encode(&self, size: usize, text: &mut String) {
        self.encode_at(None, size, text);
    }

    /// The same with the timestamp of its record.
    pub(crate) fn encode_at(&self, timestamp: Option<i64>, size: usize, text: &mut String) {
        text.clear();
        // Writing to memory cannot fail.
        let _ =
            write!(text, "v={} p={} s={} k={}", self.value, self.process, self.sequence, self.key);
        if let Some(ms) = timestamp {
            let _ = write!(text, " t={ms}");
        }
        if size > 0 {
            let drawn = drawn(self.value, u32::try_from(size + 1).unwrap_or(u32::MAX)) as usize;
            let filler = drawn.saturating_sub(text.len() + FILLER.len() + CHECKSUM_LEN);
            if filler > 0 {
                text.push_str(FILLER);
                text.extend(std::iter::repeat_n('.', filler));
            }
        }
        let crc = crc32fast::hash(text.as_bytes());
        let _ = write!(text, " c={crc:08x}");
    }
}

/// What comes before the filler, and how long the checksum after it is.
const FILLER: &str = " x=";
const CHECKSUM_LEN: usize = " c=00000000".len();

/// The header in which a tombstone or a varied record carries what is otherwise the payload.
pub const HEADER: &str = "perjury";

/// How many record keys there are.
pub const RECORD_KEYS: i64 = 16;

/// From this value on, each even value shares its key only with the next one.
const PAIRS: i64 = 1_000_000_000_000;

/// For a unique value, another one whose key only its successor has. That is left for the tombstone.
pub(crate) fn with_own_key(value: i64) -> i64 {
    PAIRS + 2 * value
}

/// Whether this value is such a successor.
pub(crate) fn deletes_own_key(value: i64) -> bool {
    value >= PAIRS && value % 2 == 1
}

/// A number below `bound` that follows from a value, and is far from those of its neighbours.
pub(crate) fn drawn(value: i64, bound: u32) -> u32 {
    // The multiplier is the golden ratio's (Knuth, Fibonacci hashing).
    let drawn = value.unsigned_abs().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 33;
    u32::try_from(drawn).unwrap_or(0) % bound
}

/// The key of a record that carries this value: a few keys repeat, as in real topics.
pub fn record_key(value: i64) -> Cow<'static, str> {
    static KEYS: LazyLock<Vec<String>> =
        LazyLock::new(|| (0..RECORD_KEYS).map(|n| format!("k{n}")).collect());
    if value >= PAIRS {
        return format!("once-{}", (value - PAIRS) / 2).into();
    }
    KEYS[usize::try_from(value.rem_euclid(RECORD_KEYS)).unwrap_or(0)].as_str().into()
}

/// Whether some value has this key.
pub(crate) fn is_record_key(key: &[u8]) -> bool {
    let number = key.strip_prefix(b"k").or_else(|| key.strip_prefix(b"once-"));
    number.is_some_and(|digits| !digits.is_empty() && digits.iter().all(u8::is_ascii_digit))
}

/// Whether a text has the fields of a payload and no others. Its checksum may be wrong.
pub(crate) fn has_form_of_payload(text: &str) -> bool {
    let is_own = |field: &str| {
        ["v=", "p=", "s=", "k=", "t=", "x=", "c="].iter().any(|name| field.starts_with(name))
    };
    parse(text).is_some() && text.split(' ').all(is_own)
}

/// What `meta.corrupt` says of a record without a payload of Perjury's.
pub(crate) const UNREADABLE: &str = "payload";

/// Reads the payload that was polled from this offset: its value, and in `meta.corrupt` what differs from what was sent.
///
/// One that cannot be read may be somebody else's data. Only its offset and its size are kept, as a value that is never taken for
/// another. A key that Perjury does not generate is not kept either.
pub fn decode(bytes: &[u8], polled_from: &str, offset: i64, meta: &mut RecordMeta) -> Scalar {
    meta.key.take_if(|key| !is_record_key(key.as_bytes()));
    let Some(parsed) = std::str::from_utf8(bytes).ok().and_then(parse) else {
        *meta = RecordMeta { corrupt: Some(UNREADABLE.into()), ..RecordMeta::default() };
        return Scalar::from(format!("foreign:offset={offset},bytes={}", bytes.len()));
    };
    if let Some(flaw) = parsed.flaw(meta.key.as_deref().map(str::as_bytes), polled_from) {
        meta.corrupt = Some(flaw);
    }
    Scalar::Int(parsed.value)
}

/// The value of a record in which [`decode`] would find nothing wrong.
pub(crate) fn intact(bytes: &[u8], own_key: &[u8], polled_from: &str) -> Option<i64> {
    let parsed = parse(std::str::from_utf8(bytes).ok()?)?;
    parsed.flaw(Some(own_key), polled_from).is_none().then_some(parsed.value)
}

pub(crate) struct Parsed<'a> {
    pub(crate) value: i64,
    pub(crate) timestamp: Option<i64>,
    sent_to: &'a str,
    matches_checksum: bool,
}

impl Parsed<'_> {
    pub(crate) fn flaw_of_payload(&self, polled_from: &str) -> Option<String> {
        if self.matches_checksum {
            (self.sent_to != polled_from).then(|| format!("partition: sent to {}", self.sent_to))
        } else {
            Some("checksum".into())
        }
    }

    fn flaw(&self, own_key: Option<&[u8]>, polled_from: &str) -> Option<String> {
        let of_key = || (own_key != Some(record_key(self.value).as_bytes())).then(|| "key".into());
        self.flaw_of_payload(polled_from).or_else(of_key)
    }
}

pub(crate) fn parse(text: &str) -> Option<Parsed<'_>> {
    let (body, crc) = text.rsplit_once(' ')?;
    let crc = crc.strip_prefix("c=")?;
    let intact =
        u32::from_str_radix(crc, 16).is_ok_and(|crc| crc == crc32fast::hash(body.as_bytes()));
    let mut fields = body.split(' ');
    let value = fields.next()?.strip_prefix("v=")?.parse().ok()?;
    let key = fields.nth(2)?.strip_prefix("k=")?;
    let timestamp = fields.next().and_then(|field| field.strip_prefix("t=")?.parse().ok());
    Some(Parsed { value, timestamp, sent_to: key, matches_checksum: intact })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENT: Payload<'static> = Payload { value: 17, process: 3, sequence: 55, key: "orders-2" };

    fn text(payload: Payload<'_>, size: usize) -> String {
        let mut text = "left over".to_owned();
        payload.encode(size, &mut text);
        text
    }

    #[test]
    fn an_intact_payload_gives_its_value_and_no_complaint() {
        let mut meta = RecordMeta { key: Some(record_key(17).into()), ..RecordMeta::default() };
        assert_eq!(decode(text(SENT, 0).as_bytes(), "orders-2", 7, &mut meta), Scalar::Int(17));
        assert_eq!(meta.corrupt, None);
    }

    #[test]
    fn a_flipped_byte_another_partition_and_another_key_are_named() {
        let mut flipped = text(SENT, 0).into_bytes();
        flipped[2] = b'9';
        let mut meta = RecordMeta::default();
        assert_eq!(decode(&flipped, "orders-2", 7, &mut meta), Scalar::Int(97));
        assert_eq!(meta.corrupt.as_deref(), Some("checksum"));

        let mut meta = RecordMeta::default();
        decode(text(SENT, 0).as_bytes(), "orders-1", 7, &mut meta);
        assert_eq!(meta.corrupt.as_deref(), Some("partition: sent to orders-2"));

        for key in [Some("k9".into()), None] {
            let mut meta = RecordMeta { key, ..RecordMeta::default() };
            decode(text(SENT, 0).as_bytes(), "orders-2", 7, &mut meta);
            assert_eq!(meta.corrupt.as_deref(), Some("key"));
        }
    }

    #[test]
    fn sizes_spread_up_to_the_limit_and_a_filled_payload_reads_back() {
        let mut lengths = Vec::new();
        for value in 0..1_000 {
            let text = text(Payload { value, ..SENT }, 500);
            let mut meta =
                RecordMeta { key: Some(record_key(value).into()), ..RecordMeta::default() };
            assert_eq!(decode(text.as_bytes(), "orders-2", 7, &mut meta), Scalar::Int(value));
            assert_eq!(meta.corrupt, None);
            lengths.push(text.len());
        }
        lengths.sort_unstable();
        assert!(lengths[999] <= 500 && lengths[999] > 490 && lengths[0] < 50);
        assert!((200..300).contains(&lengths[500]), "{}", lengths[500]);
    }

    #[test]
    fn only_the_offset_and_the_size_of_a_foreign_record_are_kept() {
        let mut meta = RecordMeta { key: Some("ann".into()), ts: Some(5), ..RecordMeta::default() };
        let value = decode(b"her salary", "orders-2", 7, &mut meta);
        assert_eq!(
            (value, meta.key, meta.ts),
            (Scalar::from("foreign:offset=7,bytes=10"), None, None)
        );
        assert_eq!(meta.corrupt.as_deref(), Some("payload"));
    }
}
