//! Histories in several files, as long runs write them.
//!
//! A run directory holds `history.jsonl`, to which the recorder appends. Earlier events are stored next to it in *segments*.
//! Each is a history with the run's header, in which [`Header::part`] gives its position. [`Parts`] joins them, with the same
//! result as one file with all events.

use crate::columns::{History, HistoryBuilder};
use crate::formats::SOURCE;
use crate::header::Header;
use crate::read_error::{ReadError, ReadErrorKind};
use serde::{Deserialize, Serialize};

/// The folder of a run directory that holds the segments.
pub const SEGMENTS: &str = "segments";

/// Which part of a history a file holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// How many parts are before it.
    pub number: u64,
    /// The index of its first event. If event lines follow, the first one determines it.
    #[serde(default)]
    pub first: u64,
    /// The approximate size of all earlier parts as JSONL, in bytes.
    #[serde(default)]
    pub bytes: u64,
    /// Whether other parts follow.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub goes_on: bool,
}

/// The possible file names of this segment in its run directory, in order of preference. A segment is written as JSONL and
/// converted to columns later.
#[must_use]
pub fn segment_names(number: u64) -> [String; 2] {
    ["parquet", "jsonl"].map(|form| format!("{SEGMENTS}/{number:06}.{form}"))
}

/// Joins the separately read parts of a history.
#[derive(Debug, Default)]
pub struct Parts {
    builder: HistoryBuilder,
    /// Where the first and the last part belong.
    ends: Option<[Part; 2]>,
}

impl Parts {
    /// Appends the next part; `name` is used only in messages. A part that was already appended is skipped: after a crash the
    /// same part may exist under two names.
    ///
    /// # Errors
    /// If the part belongs to another history, if an earlier part is missing, or if its time goes backwards.
    pub fn push(&mut self, part: History, name: &str) -> Result<(), ReadError> {
        let error = |kind| ReadError { name: name.into(), line: 1, column: 1, kind };
        let place = part.header.part.unwrap_or_default();
        match self.ends {
            None => {
                self.builder = HistoryBuilder::new(Header { part: None, ..part.header.clone() });
            }
            Some(_) if part.header.part.is_some() && !self.is_of_same_run(&part.header) => {
                return Err(error(ReadErrorKind::ForeignPart));
            }
            Some([_, last]) if part.header.part.is_some() && place.number <= last.number => {
                return Ok(());
            }
            Some([first, last]) => {
                let expected = first.first + self.builder.len() as u64;
                // A part without events has no first index to check.
                let found = if part.is_empty() { expected } else { place.first };
                // A crash may leave a second name also for what is not marked yet.
                if part.header.started.is_some() && part.header == self.builder.so_far().header {
                    return Ok(());
                }
                if part.header.part.is_none() {
                    return Err(error(ReadErrorKind::NotTogether("jsonl")));
                }
                if place.number != last.number + 1 || found != expected {
                    return Err(error(ReadErrorKind::MissingPart { expected, found }));
                }
            }
        }
        let ours = !part.header.other.contains_key(SOURCE);
        let first = (0..part.len()).find_map(|row| part.time(row));
        let before = self.builder.so_far().latest().unwrap_or(i64::MIN);
        if let Some(time) = first.filter(|time| ours && *time < before) {
            return Err(error(ReadErrorKind::ReversedTime { time, before }));
        }
        self.ends = Some([self.ends.map_or(place, |[first, _]| first), place]);
        if part.torn {
            self.builder.mark_torn(part.torn_bytes);
        }
        self.builder.append(part);
        if self.builder.is_full() {
            let limit = u64::from(u32::MAX) - 1;
            return Err(error(ReadErrorKind::TooMany { limit }));
        }
        Ok(())
    }

    /// Two runs use the same offsets for different values: combined, they would show false violations on a correct cluster.
    fn is_of_same_run(&self, other: &Header) -> bool {
        let own = &self.builder.so_far().header;
        (&own.started, own.seed) == (&other.started, other.seed)
    }

    /// Returns the joined history. It is itself a part if earlier or later parts are missing.
    #[must_use]
    pub fn finish(self) -> History {
        let mut history = self.builder.finish();
        let part = self.ends.map(|[first, last]| Part { goes_on: last.goes_on, ..first });
        history.header.part = part.filter(|part| part.number > 0 || part.goes_on);
        history
    }
}
