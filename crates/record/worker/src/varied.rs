//! Records as applications write them: without a key, empty, binary, with many headers, near the size limit, and with timestamps of the
//! past and the future.
//!
//! Such a record carries its [payload](crate::payload), which then names its timestamp, in its first header. All else follows from the
//! payload's value, so a reader can compare the whole record with what was sent.

use crate::payload::{self, HEADER, drawn};
use perjury_history::VARIED_PAST_MS;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// With its key and headers, such a value just fits librdkafka's `message.max.bytes`, which is a little below Kafka's default.
const LARGE_BYTES: usize = 990_000;
const LARGE_ONE_IN: u32 = 4_001;
const HEADERS: u32 = 40;
/// Less than the hour that Kafka accepts by default from 4.0 on (`message.timestamp.after.max.ms`).
pub(crate) const FUTURE_MS: u32 = 30 * 60_000;

/// How many forms there are. One is plain, and two differ from it only in their timestamps.
const FORMS: u32 = 9;

type Bytes = Option<Vec<u8>>;

/// The parts of a record besides its payload and its timestamp.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Contents {
    pub(crate) key: Bytes,
    pub(crate) value: Bytes,
    /// Those after the first.
    pub(crate) headers: Vec<(String, Bytes)>,
}

fn noise(value: i64, length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    ChaCha8Rng::seed_from_u64(value.unsigned_abs()).fill_bytes(&mut bytes);
    Some(bytes)
}

impl Contents {
    pub(crate) fn of(value: i64) -> Contents {
        let plain = Contents {
            key: Some(payload::record_key(value).as_bytes().to_vec()),
            value: Some(value.to_string().into_bytes()),
            headers: Vec::new(),
        };
        let header = |number: u32| {
            let bytes = (!number.is_multiple_of(7)).then(|| vec![0xff; number as usize % 3]);
            (format!("h{number}"), bytes)
        };
        match drawn(value, FORMS) {
            0 if drawn(value, LARGE_ONE_IN) < FORMS => {
                Contents { value: noise(value, LARGE_BYTES), ..plain }
            }
            1 => Contents { key: None, ..plain },
            2 => Contents { key: Some(Vec::new()), value: Some(Vec::new()), ..plain },
            3 => Contents { value: None, ..plain },
            4 => Contents { key: None, value: None, ..plain },
            5 => Contents { key: noise(value, 16), value: noise(value, 300), ..plain },
            6 => Contents { headers: (0..HEADERS).map(header).collect(), ..plain },
            _ => plain,
        }
    }
}

/// The timestamp of a record that is sent `now`, at most `future_ms` ahead.
pub(crate) fn timestamp(value: i64, now: i64, future_ms: u32) -> i64 {
    match drawn(value, FORMS) {
        7 => now - i64::from(drawn(value, VARIED_PAST_MS)),
        8 => now + i64::from(drawn(value, future_ms)),
        _ => now,
    }
}

/// A record as it was received. Its timestamp is left out where the broker has replaced it.
#[derive(Debug)]
pub(crate) struct Whole<'a, H> {
    pub(crate) key: Option<&'a [u8]>,
    pub(crate) value: Option<&'a [u8]>,
    pub(crate) headers: H,
    pub(crate) create_time: Option<i64>,
}

impl<'a, H: Iterator<Item = (&'a str, Option<&'a [u8]>)>> Whole<'a, H> {
    /// If it is such a record: its value, and the part that differs from what was sent.
    pub(crate) fn read(mut self, polled_from: &str) -> Option<(i64, Option<String>)> {
        let (_, first) = self.headers.next().filter(|(name, _)| *name == HEADER)?;
        let parsed = payload::parse(std::str::from_utf8(first?).ok()?)?;
        let (timestamp, sent) = (parsed.timestamp?, Contents::of(parsed.value));
        let headers = sent.headers.iter().map(|(name, bytes)| (name.as_str(), bytes.as_deref()));
        let parts = [
            ("key", self.key == sent.key.as_deref()),
            ("value", self.value == sent.value.as_deref()),
            ("list of headers", Vec::from_iter(self.headers) == Vec::from_iter(headers)),
            ("timestamp", self.create_time.is_none_or(|ms| ms == timestamp)),
        ];
        let differing = parts.into_iter().find(|(_, is_equal)| !is_equal);
        let flaw = parsed.flaw_of_payload(polled_from).or(differing.map(|(part, _)| part.into()));
        Some((parsed.value, flaw))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::payload::Payload;

    fn read(value: i64, got: &Contents, create_time: Option<i64>) -> Option<(i64, Option<String>)> {
        let mut text = String::new();
        Payload { value, process: 1, sequence: 2, key: "t-0" }.encode_at(Some(77), 0, &mut text);
        let more = got.headers.iter().map(|(name, bytes)| (name.as_str(), bytes.as_deref()));
        let headers = [(HEADER, Some(text.as_bytes()))].into_iter().chain(more);
        Whole { key: got.key.as_deref(), value: got.value.as_deref(), headers, create_time }
            .read("t-0")
    }

    fn flaw(value: i64, change: impl Fn(&mut Contents)) -> Option<String> {
        let mut got = Contents::of(value);
        change(&mut got);
        read(value, &got, Some(77)).unwrap().1
    }

    fn first(is_it: impl Fn(&Contents) -> bool) -> i64 {
        (0..100_000).find(|value| is_it(&Contents::of(*value))).unwrap()
    }

    #[test]
    fn every_part_is_compared_and_null_is_not_empty() {
        assert!(
            (0..200)
                .all(|value| read(value, &Contents::of(value), Some(77)) == Some((value, None)))
        );
        let (keyless, empty) =
            (first(|one| one.key.is_none()), first(|one| one.value == Some(Vec::new())));
        assert_eq!(flaw(keyless, |got| got.key = Some(Vec::new())).unwrap(), "key");
        assert_eq!(flaw(empty, |got| got.value = None).unwrap(), "value");
        let large = first(|one| one.value.as_ref().is_some_and(|bytes| bytes.len() == LARGE_BYTES));
        assert_eq!(flaw(large, |got| got.value.as_mut().unwrap()[900_000] ^= 1).unwrap(), "value");
        let many = first(|one| !one.headers.is_empty());
        assert_eq!(flaw(many, |got| got.headers.swap(1, 2)).unwrap(), "list of headers");
        assert_eq!(
            flaw(many, |got| got.headers[0].1 = Some(Vec::new())).unwrap(),
            "list of headers"
        );
        assert_eq!(read(1, &Contents::of(1), Some(78)).unwrap().1.unwrap(), "timestamp");
        assert_eq!(read(1, &Contents::of(1), None).unwrap().1, None);
    }

    #[test]
    fn timestamps_lie_on_both_sides_of_now_and_within_their_limits() {
        let all = || (0..1_000).map(|value| timestamp(value, 0, 5_000));
        assert!((-i64::from(VARIED_PAST_MS)..-3_600_000).contains(&all().min().unwrap()));
        assert!((4_000..5_000).contains(&all().max().unwrap()));
    }
}
