//! The native format: JSONL. The first line is the [`Header`], every other line is one event.
//!
//! The reader fills the columns directly: a row without extra fields needs no allocation. An
//! incomplete last line, left by a recorder that was killed while writing, is dropped and reported. Any other defect is
//! an error with line and column.

mod chunks;
mod cursor;
mod row;
pub(crate) mod spread;
mod usual;
mod write;

pub use spread::is_spread;
pub use write::{write, write_event, write_header, write_row};

use crate::claims::{self, Flaw};
use crate::columns::{History, HistoryBuilder};
use crate::event::Event;
use crate::formats::SOURCE;
use crate::header::{FORMAT, Header};
use crate::lines::{LINE_BYTES_MAX, Line, Lines, as_text};
use crate::read_error::{Fault, ReadError, ReadErrorKind, position};
use row::RowReader;
use std::io::BufRead;

/// How many bytes a thread parses at a time.
const CHUNK_BYTES: usize = 2 << 20;

/// Limits for reading a history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadOptions {
    /// The longest line, in bytes. Reading never holds more than this of the file.
    pub line_bytes_max: usize,
    /// The greatest number of events.
    pub events_max: u64,
    /// In a file in columns with at least this many events, a second thread decodes ahead.
    pub ahead_from: u64,
}

impl Default for ReadOptions {
    fn default() -> Self {
        ReadOptions {
            line_bytes_max: LINE_BYTES_MAX,
            events_max: u64::from(u32::MAX) - 1,
            ahead_from: 1 << 20,
        }
    }
}

/// Reads a native history. `name` is used only in messages.
///
/// # Errors
/// Reports the line and column of the first error: see [`ReadErrorKind`].
pub fn read(
    mut source: impl BufRead,
    name: &str,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    read_on(&mut source, name, 1, options)
}

/// As [`read`], with this many threads that parse. They change neither the result nor any error.
///
/// # Errors
/// As [`read`].
pub fn read_on(
    source: &mut dyn BufRead,
    name: &str,
    threads: usize,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut lines = Lines::new(source, options.line_bytes_max);
    let mut builder = HistoryBuilder::new(read_header_line(&mut lines, name)?);
    if threads > 1 {
        let line = lines.number + 1;
        return chunks::read(
            lines.into_rest(),
            builder,
            (name, line),
            (threads, CHUNK_BYTES),
            options,
        );
    }
    let mut order = Order { first: 0, last_time: i64::MIN, salvages: true };
    read_rows(&mut lines, &mut builder, (name, 1), &mut order, options)?;
    Ok(builder.finish())
}

/// Reads only the header.
///
/// # Errors
/// As [`read`].
pub fn read_header(
    source: impl BufRead,
    name: &str,
    options: &ReadOptions,
) -> Result<Header, ReadError> {
    read_header_line(&mut Lines::new(source, options.line_bytes_max), name)
}

/// The start of a range of events, for [`read_stretch`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// The index of its first event.
    pub index: u64,
    /// The number of its first line, counted from 1; only for messages.
    pub line: u64,
    /// The latest time before it, in nanoseconds; `i64::MIN` when there is none.
    pub time: i64,
}

/// Reads consecutive whole lines from the middle of a native history, for readers that keep only a window of it. Row `i`
/// of the result is the event with index `place.index + i`. Completions whose invocation is outside the range have no
/// pair.
///
/// # Errors
/// As [`read`], but an incomplete line is an error.
pub fn read_stretch(
    mut text: &[u8],
    name: &str,
    place: Place,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut lines = Lines::new(&mut text as &mut dyn BufRead, options.line_bytes_max);
    let mut builder = HistoryBuilder::default();
    let mut order = Order { first: place.index, last_time: place.time, salvages: false };
    read_rows(&mut lines, &mut builder, (name, place.line), &mut order, options)?;
    Ok(builder.finish())
}

/// Reads the lines that are left as events. `first` is the number in its file of the line with which `lines` began.
fn read_rows(
    lines: &mut Lines<&mut dyn BufRead>,
    builder: &mut HistoryBuilder,
    (name, first): (&str, u64),
    order: &mut Order,
    options: &ReadOptions,
) -> Result<(), ReadError> {
    let mut reader = RowReader::default();
    loop {
        let number = first + lines.number;
        let line = match lines.next_line() {
            Ok(Some(line)) => line,
            Ok(None) => return Ok(()),
            Err(kind) => {
                return Err(ReadError { name: name.into(), line: number, column: 1, kind });
            }
        };
        let fault = |f: Fault| f.in_line(name, number, line.bytes);
        let parsed = match parse(&line, &mut reader, builder) {
            Ok(Some(parsed)) => parsed,
            Ok(None) => continue,
            Err(_) if order.salvages && !line.ended => {
                builder.mark_torn(line.bytes.len() as u64);
                return Ok(());
            }
            Err(f) => return Err(fault(f)),
        };
        order.append(&parsed, builder, options).map_err(fault)?;
    }
}

/// What the next event must follow.
struct Order {
    /// The index of the first event.
    first: u64,
    /// The latest time so far.
    last_time: i64,
    /// Whether a torn last line is left out and reported, and is no error.
    salvages: bool,
}

impl Order {
    /// Finishes the row that was parsed, if it is the next one.
    fn append(
        &mut self,
        parsed: &row::Parsed,
        builder: &mut HistoryBuilder,
        options: &ReadOptions,
    ) -> Result<(), Fault> {
        if let Some(part) = builder.so_far().header.part.filter(|_| builder.is_empty()) {
            self.first = parsed.index.map_or(self.first.max(part.first), |(index, _)| index);
            builder.begins_at(self.first);
        }
        check_order(parsed, self.first, builder, self.last_time, options)?;
        let time = parsed.time.map(|(time, _)| time);
        self.last_time = time.map_or(self.last_time, |time| self.last_time.max(time));
        builder.finish_row_shared(time, parsed.process, parsed.kind, &parsed.f, parsed.extra);
        if builder.is_full() {
            return Err(Fault {
                at: 0,
                kind: ReadErrorKind::TooMany { limit: options.events_max },
            });
        }
        Ok(())
    }
}

/// Parses one event line, for example in a live check that follows a growing file.
///
/// # Errors
/// The parse error, located by `name` and `line`.
pub fn read_event(text: &[u8], name: &str, line: u64) -> Result<Event, ReadError> {
    let mut builder = HistoryBuilder::default();
    let whole = Line { bytes: text, ended: true };
    let parsed = parse(&whole, &mut RowReader::default(), &mut builder);
    let missing = || Fault::json(0, "the line is empty");
    let parsed =
        parsed.and_then(|p| p.ok_or_else(missing)).map_err(|f| f.in_line(name, line, text))?;
    let time = parsed.time.map(|(t, _)| t);
    builder.finish_row_shared(time, parsed.process, parsed.kind, &parsed.f, parsed.extra);
    let mut event = builder.so_far().event(0);
    event.index = parsed.index.map_or(0, |(i, _)| i);
    Ok(event)
}

/// `None` for a blank line.
fn parse(
    line: &Line<'_>,
    reader: &mut RowReader,
    builder: &mut HistoryBuilder,
) -> Result<Option<row::Parsed>, Fault> {
    let text = as_text(line.bytes).map_err(|(at, kind)| Fault { at, kind })?;
    if line.bytes.iter().all(u8::is_ascii_whitespace) {
        return Ok(None);
    }
    reader.read(text, builder).map(Some)
}

fn check_order(
    parsed: &row::Parsed,
    first: u64,
    builder: &HistoryBuilder,
    last_time: i64,
    options: &ReadOptions,
) -> Result<(), Fault> {
    let expected = first.saturating_add(builder.len() as u64);
    if builder.len() as u64 >= options.events_max {
        return Err(Fault { at: 0, kind: ReadErrorKind::TooMany { limit: options.events_max } });
    }
    if let Some((found, at)) = parsed.index.filter(|(i, _)| *i != expected) {
        return Err(Fault { at, kind: ReadErrorKind::Index { expected, found } });
    }
    // An imported history keeps its original times: their order is judged with everything else.
    let is_ours = || !builder.so_far().header.other.contains_key(SOURCE);
    if let Some((time, at)) = parsed.time.filter(|(t, _)| *t < last_time && is_ours()) {
        return Err(Fault { at, kind: ReadErrorKind::ReversedTime { time, before: last_time } });
    }
    Ok(())
}

fn read_header_line<R: BufRead>(lines: &mut Lines<R>, name: &str) -> Result<Header, ReadError> {
    loop {
        let number = lines.number + 1;
        let line = match lines.next_line() {
            Ok(Some(line)) => line,
            Ok(None) => {
                let kind = ReadErrorKind::Empty;
                return Err(ReadError { name: name.into(), line: 1, column: 1, kind });
            }
            Err(kind) => {
                return Err(ReadError { name: name.into(), line: number, column: 1, kind });
            }
        };
        if line.bytes.iter().all(u8::is_ascii_whitespace) {
            continue;
        }
        return parse_header(line.bytes).map_err(|f| f.in_line(name, number, line.bytes));
    }
}

/// Parses a header: one JSON object of a version that is known.
pub(crate) fn parse_header(bytes: &[u8]) -> Result<Header, Fault> {
    let bad = |at, m: String| Fault { at, kind: ReadErrorKind::BadHeader(m) };
    let text = as_text(bytes).map_err(|(at, kind)| Fault { at, kind })?;
    let skipped = text.len() - text.trim_start_matches('\u{feff}').len();
    let text = &text[skipped..];
    let at = |e: &serde_json::Error| skipped + position(text, e);
    // The version comes first: a newer major may have changed everything else.
    let mut raw: serde_json::Value =
        serde_json::from_str(text).map_err(|e| bad(at(&e), format!("it is not JSON ({e})")))?;
    if raw.get("perjury").and_then(|v| v.as_str()) != Some("history") {
        return Err(bad(skipped, "it has no field \"perjury\":\"history\"".into()));
    }
    let found = raw.get("format").and_then(|v| v.as_str()).unwrap_or_default();
    let place = text.find("\"format\"").map_or(skipped, |n| n + skipped);
    let (stated, known) = (version(found), version(FORMAT));
    match stated {
        None => return Err(bad(place, format!("format {found:?} is not major.minor"))),
        Some((major, _)) if known.is_some_and(|(known, _)| major > known) => {
            let kind = ReadErrorKind::NewerVersion { found: found.into(), known: FORMAT };
            return Err(Fault { at: place, kind });
        }
        Some(_) => {}
    }
    // Only the text can show the column of a mistake.
    let header = match raw.get_mut("config").is_some_and(crate::config::retype) {
        true => serde_json::from_value(raw.clone()),
        false => serde_json::from_str(text),
    };
    let mut header: Header = header.map_err(|e| bad(at(&e), e.to_string()))?;
    header.config.set_named(&raw["config"]).map_err(|e| bad(skipped, e.to_string()))?;
    // A newer minor version may have claims that this one does not know.
    let is_tolerated = |flaw: &Flaw| stated > known && matches!(flaw, Flaw::Unknown(_));
    if let Some(flaw) = claims::flaws(&header).into_iter().find(|flaw| !is_tolerated(flaw)) {
        let at = skipped + text.find("\"claims\"").unwrap_or(0);
        return Err(Fault { at, kind: ReadErrorKind::BadClaims(flaw.to_string()) });
    }
    Ok(header)
}

fn version(text: &str) -> Option<(u32, u32)> {
    let (major, minor) = text.split_once('.')?;
    major.parse().ok().zip(minor.parse().ok())
}
