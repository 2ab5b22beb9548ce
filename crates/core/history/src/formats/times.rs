//! The unit of a history's times. It is what the user says, or what the times show beyond doubt; `1000.0` is the same as `1000`.
//!
//! Times show their unit by their size, if they are Unix times, and by how long operations take: nothing crosses a network in a few
//! thousand nanoseconds, and no clock counts parts of one. Where that leaves several units, the times stay as they are and the header says
//! so. A check then tries [each of them](in_other_units).

use super::reading::TimeUnit;
use crate::columns::{History, HistoryBuilder};
use crate::event::Kind;
use crate::header::Header;
use crate::read_error::{ReadError, ReadErrorKind};
use serde_json::Number;
use std::ops::Range;

/// The header field that says what is known of the unit of the times: `unknown`, or `ns` where they look like those of another unit.
pub const TIME_UNIT: &str = "time_unit";
const UNKNOWN: &str = "unknown";

/// From 2001 to 2096.
const UNIX_SECONDS: Range<i64> = 1_000_000_000..4_000_000_000;
const SECOND_NS: i64 = 1_000_000_000;
/// Operations that take less are too quick for nanoseconds.
const QUICK: i64 = 10_000;
/// Operations that take this long would take a second even in microseconds.
const SLOW: i64 = 1_000_000;
/// No unit is possible in which even the quick operations take longer, or the history does.
const OPERATION_MAX_NS: i64 = 600 * SECOND_NS;
const HISTORY_MAX_NS: i64 = 366 * 86_400 * SECOND_NS;
/// How many operations are measured.
const SAMPLE_MAX: usize = 10_000;

/// What a format says of the unit of its times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Convention {
    /// Perjury's own specifies nanoseconds. Only Unix times in another unit override that.
    Specified,
    /// Jepsen writes nanoseconds, and other recorders imitate its files.
    Usual,
    /// Every recorder chooses.
    Free,
}

fn times(history: &History) -> impl Iterator<Item = i64> {
    (0..history.len()).filter_map(|row| history.time(row))
}

/// The unit in which all times are Unix times.
fn by_size(history: &History) -> Option<TimeUnit> {
    let fits = |unit: &TimeUnit, time: i64| {
        UNIX_SECONDS.contains(&(time / (SECOND_NS / i64::from(unit.nanoseconds))))
    };
    let first = times(history).next()?;
    let unit = TimeUnit::ALL.into_iter().find(|unit| fits(unit, first))?;
    times(history).all(|time| fits(&unit, time)).then_some(unit)
}

/// How long the quicker operations take, as the lower quartile. Without invocations, the steps between rows stand in for them.
fn pace(history: &History) -> Option<i64> {
    let between = |(from, to): (usize, usize)| {
        Some(history.time(to)?.saturating_sub(history.time(from)?)).filter(|taken| *taken > 0)
    };
    let ended = (0..history.len()).filter(|row| history.kind(*row) == Kind::Ok);
    let operations = ended.filter_map(|row| Some((history.pair(row)?, row)));
    let mut all = Vec::from_iter(operations.take(SAMPLE_MAX).filter_map(between));
    if all.is_empty() {
        all.extend((0..).zip(1..history.len()).take(SAMPLE_MAX).filter_map(between));
    }
    all.sort_unstable();
    all.get(all.len() / 4).copied()
}

/// Whether operations of this pace may be timed in this unit.
fn may_take(pace: i64, unit: TimeUnit) -> bool {
    pace.saturating_mul(unit.nanoseconds.into()) <= OPERATION_MAX_NS
}

/// Whether a verdict may depend on durations: those of Kafka do, and those of locks with leases. In any other only the order counts.
fn has_durations(history: &History) -> bool {
    history.mops_len() > 0 || history.has(|f| f.as_str() == "acquire")
}

/// The unit of whole times, unless several are possible.
fn of_whole_times(history: &History, convention: Convention) -> Option<TimeUnit> {
    let unix = by_size(history);
    let is_settled = match unix {
        Some(unit) => unit == TimeUnit::NANOSECONDS,
        None => convention == Convention::Specified,
    };
    let Some(pace) = (!is_settled).then(|| pace(history)).flatten() else {
        return Some(TimeUnit::NANOSECONDS);
    };
    // A monotonic clock counts nanoseconds since its machine started, which may be as many as a Unix time has.
    let unix = unix.filter(|unit| may_take(pace, *unit));
    match (pace, unix, convention) {
        (..QUICK, Some(unit), _) => Some(unit),
        (SLOW.., ..) | (_, None, Convention::Specified) | (QUICK.., None, Convention::Usual) => {
            Some(TimeUnit::NANOSECONDS)
        }
        _ => None,
    }
}

/// Whether the times of a native history are certainly the nanoseconds that its format specifies.
pub fn is_in_nanoseconds(history: &History) -> bool {
    let Header { versions, other, .. } = &history.header;
    match other.get(TIME_UNIT) {
        Some(unit) => unit != UNKNOWN,
        None => {
            versions.contains_key("perjury")
                || of_whole_times(history, Convention::Specified) == Some(TimeUnit::NANOSECONDS)
        }
    }
}

/// A native history with its times in nanoseconds, also if its recorder wrote Unix times in another unit.
///
/// # Errors
/// If a time is too large for the unit.
pub fn in_nanoseconds(history: History, name: &str) -> Result<History, ReadError> {
    Ok(Fractions::default().settle(history, None, Convention::Specified, name)?.0)
}

/// Where the unit of a history's times is unknown, the history in each possible unit other than nanoseconds.
pub fn in_other_units(history: &History) -> impl Iterator<Item = (TimeUnit, History)> {
    let is_unknown = history.header.other.get(TIME_UNIT).is_some_and(|unit| unit == UNKNOWN);
    let measures = is_unknown.then(|| {
        Some((pace(history)?, times(history).max()?.saturating_sub(times(history).min()?)))
    });
    let is_possible = move |unit: &TimeUnit| {
        measures.flatten().is_some_and(|(pace, length)| {
            *unit != TimeUnit::NANOSECONDS
                && may_take(pace, *unit)
                && length.saturating_mul(unit.nanoseconds.into()) <= HISTORY_MAX_NS
        })
    };
    let units = TimeUnit::ALL.into_iter().filter(is_possible);
    units.filter_map(|unit| Some((unit, Fractions::default().scaled(history, unit).ok()?)))
}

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

    /// The history with its times in nanoseconds, and the unit that they had. If that is unknown, they stay as they are.
    pub(super) fn settle(
        self,
        history: History,
        given: Option<TimeUnit>,
        convention: Convention,
        name: &str,
    ) -> Result<(History, Option<TimeUnit>), ReadError> {
        let unit = match (given, self.0.first()) {
            (Some(unit), _) => Some(unit),
            (None, Some((row, _))) => Some(of_fractions(&history, *row, name)?),
            _ if history.header.other.get(TIME_UNIT).is_some_and(|unit| unit == UNKNOWN) => None,
            _ if convention == Convention::Specified && is_in_nanoseconds(&history) => {
                return Ok((history, Some(TimeUnit::NANOSECONDS)));
            }
            _ => of_whole_times(&history, convention),
        };
        let mut history = match unit.filter(|unit| *unit != TimeUnit::NANOSECONDS) {
            None => history,
            Some(unit) => self.scaled(&history, unit).map_err(|time| {
                let what = format!("{time} {} are more than 292 years", unit.name);
                ReadErrorKind::open(what, "Give a smaller unit with --time-unit").of_file(name)
            })?,
        };
        // A converted or stored history is judged as its file was.
        history.header.other.shift_remove(TIME_UNIT);
        let mark = match unit {
            None => has_durations(&history).then_some(UNKNOWN),
            Some(_) => (!is_in_nanoseconds(&history)).then_some("ns"),
        };
        history.header.other.extend(mark.map(|mark| (TIME_UNIT.to_owned(), mark.into())));
        Ok((history, unit))
    }

    /// The history with its times in nanoseconds, or a time that is too large for that.
    fn scaled(self, history: &History, unit: TimeUnit) -> Result<History, i64> {
        let mut builder = HistoryBuilder::new(history.marked_header().into_owned());
        let mut fractions = self.0.into_iter().peekable();
        for (row, mut event) in history.events().enumerate() {
            let fraction = fractions.next_if(|(at, _)| *at == row).map_or(0.0, |(_, part)| part);
            if let Some(time) = &mut event.time {
                let part = rounded(fraction * f64::from(unit.nanoseconds));
                let scaled = time.checked_mul(unit.nanoseconds.into());
                *time = scaled.and_then(|whole| whole.checked_add(part)).ok_or(*time)?;
            }
            builder.push(&event);
        }
        Ok(builder.finish())
    }
}

/// The unit of times of which that of this row has a fraction. Seconds keep the order of any others.
fn of_fractions(history: &History, row: usize, name: &str) -> Result<TimeUnit, ReadError> {
    let is_small = |time: i64| (-UNIX_SECONDS.end..UNIX_SECONDS.end).contains(&time);
    let by_order = || !has_durations(history) && times(history).all(is_small);
    by_size(history).or_else(|| by_order().then_some(TimeUnit::SECONDS)).ok_or_else(|| {
        let what = format!("the time of event {row} has a fraction, so it is not in nanoseconds");
        ReadErrorKind::open(what, "Give its unit with --time-unit s, ms or us").of_file(name)
    })
}

#[expect(clippy::cast_possible_truncation, reason = "times beyond are cut to the range")]
fn rounded(time: f64) -> i64 {
    time.round() as i64
}
