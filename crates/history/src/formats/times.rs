//! The unit of other recorders' times. It is what the user says, else nanoseconds as in Jepsen, and `1000.0` is the same as `1000`.
//!
//! No clock counts parts of a nanosecond, so a time with a fraction has another unit. Its size tells which only if it is Unix time in
//! seconds. Otherwise a history of Kafka, whose verdict depends on durations, is refused; in any other only the order of times counts.

use super::reading::TimeUnit;
use crate::columns::{History, HistoryBuilder};
use crate::read_error::{ReadError, ReadErrorKind};
use serde_json::Number;
use std::ops::Range;

/// From 2001 to 2096.
const UNIX_SECONDS: Range<i64> = 1_000_000_000..4_000_000_000;

/// The fractions of a history's times by row, in order. The rows have the whole parts.
#[derive(Debug, Default)]
pub(crate) struct Fractions(Vec<(usize, f64)>);

impl Fractions {
    /// The whole part of the time of this row.
    pub(crate) fn whole(&mut self, row: usize, time: &Number) -> Option<i64> {
        time.as_i64().or_else(|| {
            let time = time.as_f64()?;
            self.0.extend((time.fract() != 0.0).then_some((row, time.fract())));
            Some(rounded(time.trunc()))
        })
    }

    /// The unit that follows from the fractions, if there are any.
    pub(super) fn unit(
        &self,
        history: &History,
        name: &str,
    ) -> Result<Option<TimeUnit>, ReadError> {
        let Some(&(row, _)) = self.0.first() else { return Ok(None) };
        let lowest = if history.mops_len() > 0 { UNIX_SECONDS.start } else { -UNIX_SECONDS.end };
        let mut times = (0..history.len()).filter_map(|row| history.time(row));
        if times.all(|time| (lowest..UNIX_SECONDS.end).contains(&time)) {
            return Ok(Some(TimeUnit::SECONDS));
        }
        let what = format!("the time of event {row} has a fraction, so it is not in nanoseconds");
        Err(ReadErrorKind::open(what, "Give its unit with --time-unit s, ms or us").of_file(name))
    }

    /// The history with its times in nanoseconds.
    pub(super) fn apply(
        self,
        history: History,
        unit: TimeUnit,
        name: &str,
    ) -> Result<History, ReadError> {
        if unit == TimeUnit::NANOSECONDS {
            return Ok(history);
        }
        let mut builder = HistoryBuilder::new(history.marked_header().into_owned());
        let mut fractions = self.0.into_iter().peekable();
        for (row, mut event) in history.events().enumerate() {
            let fraction = fractions.next_if(|(at, _)| *at == row).map_or(0.0, |(_, part)| part);
            if let Some(time) = &mut event.time {
                let part = rounded(fraction * f64::from(unit.nanoseconds));
                let scaled = time.checked_mul(unit.nanoseconds.into());
                *time = scaled.and_then(|whole| whole.checked_add(part)).ok_or_else(|| {
                    let what = format!("{time} {} are more than 292 years", unit.name);
                    ReadErrorKind::open(what, "Give a smaller unit with --time-unit").of_file(name)
                })?;
            }
            builder.push(&event);
        }
        Ok(builder.finish())
    }
}

#[expect(clippy::cast_possible_truncation, reason = "times beyond are cut to the range")]
fn rounded(time: f64) -> i64 {
    time.round() as i64
}
