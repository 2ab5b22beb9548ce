//! Parses a history on several threads.
//!
//! Each thread makes a small history of some lines, and these are appended in order. A chunk with any flaw is read again line by line, so
//! that the result and every error are those of one thread.

use super::row::RowReader;
use super::{Order, ReadOptions, read_rows};
use crate::columns::{Heads, History, HistoryBuilder, NO_TIME, ProcessCode};
use crate::lines::{Lines, as_text};
use crate::read_error::{ReadError, ReadErrorKind};
use std::collections::VecDeque;
use std::io::{self, BufRead, Read};
use std::panic::resume_unwind;
use std::thread;

/// Appending does not keep up with more threads.
const THREADS_MAX: usize = 8;
/// Chunks beyond one for each thread. They keep the cores busy while appending pauses to enlarge a column.
const CHUNKS_AHEAD: usize = 3;

/// No event is shorter, so blank lines reserve no memory.
const LINE_BYTES_MIN: usize = 16;

/// The events of some lines, one for each.
struct Parsed {
    events: History,
    /// The index of the first one, if any states its own.
    first: Option<u64>,
}

/// The events of these lines; nothing if any of them is blank, wrong or out of order.
fn parse(chunk: &[u8], options: &ReadOptions) -> Option<Parsed> {
    let text = as_text(chunk)
        .ok()
        .filter(|text| text.len() <= options.line_bytes_max && text.ends_with('\n'))?;
    let (mut builder, mut reader) = (HistoryBuilder::default(), RowReader::default());
    let rows = memchr::memchr_iter(b'\n', chunk).count().min(chunk.len() / LINE_BYTES_MIN);
    builder.reserve(rows);
    let (mut times, mut processes) = (Vec::with_capacity(rows), Vec::with_capacity(rows));
    let (mut kinds, mut functions) = (Vec::with_capacity(rows), Vec::with_capacity(rows));
    let mut extras = Vec::new();
    let (mut first, mut from) = (None, 0);
    for (row, end) in memchr::memchr_iter(b'\n', chunk).enumerate() {
        let event = reader.read(&text[from..end], &mut builder).ok()?;
        from = end + 1;
        if let Some((index, _)) = event.index {
            let own = index.checked_sub(row as u64)?;
            (*first.get_or_insert(own) == own).then_some(())?;
        }
        builder.end_mops();
        builder.begin_row();
        times.push(event.time.map_or(NO_TIME, |(time, _)| time));
        processes.push(event.process.map_or(Some(ProcessCode::NONE), ProcessCode::new)?);
        kinds.push(event.kind);
        functions.push(builder.function(&event.f));
        extras.extend(event.extra.map(|extra| (row, extra)));
    }
    builder.finish_rows(Heads {
        times: &times,
        processes: &processes,
        kinds: &kinds,
        functions: &functions,
        extras: &extras,
    });
    let is_whole = !builder.is_full() && builder.so_far().f_of(u8::MAX).is_none();
    (is_whole && times.iter().filter(|time| **time != NO_TIME).is_sorted())
        .then(|| Parsed { events: builder.finish(), first })
}

/// Fills a buffer with about this many bytes, up to the end of a line unless that is too long.
fn fill(
    source: &mut dyn BufRead,
    chunk: &mut Vec<u8>,
    bytes: usize,
    options: &ReadOptions,
) -> io::Result<()> {
    chunk.clear();
    source.take(bytes as u64).read_to_end(chunk)?;
    source
        .take((options.line_bytes_max as u64).saturating_add(1))
        .read_until(b'\n', chunk)
        .map(drop)
}

/// Reads the events after the header, the first of which is on this line, in chunks of about `bytes`.
pub(super) fn read(
    source: &mut dyn BufRead,
    mut builder: HistoryBuilder,
    (name, mut line): (&str, u64),
    (threads, bytes): (usize, usize),
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut order = Order { first: 0, last_time: i64::MIN, salvages: true };
    let threads = threads.clamp(1, THREADS_MAX);
    thread::scope(|scope| {
        let (mut parsing, mut spare, mut has_more) = (VecDeque::new(), Vec::new(), true);
        loop {
            while has_more && parsing.len() < threads + CHUNKS_AHEAD {
                let mut chunk = std::mem::take(&mut spare);
                fill(source, &mut chunk, bytes, options)
                    .map_err(|why| ReadErrorKind::Io(why).of_file(name))?;
                has_more = chunk.len() >= bytes && chunk.ends_with(b"\n");
                // The first event may set the numbering, and most histories end with their first chunk.
                let is_first = builder.is_empty() && parsing.is_empty();
                parsing.push_back(if is_first {
                    Err(chunk)
                } else {
                    Ok(scope.spawn(|| (parse(&chunk, options), chunk)))
                });
            }
            let (parsed, chunk) = match parsing.pop_front() {
                None => return Ok(builder.finish()),
                Some(Ok(thread)) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
                Some(Err(chunk)) => (None, chunk),
            };
            let fits = |Parsed { events, first }: &Parsed| {
                let before = builder.len() as u64;
                let begins = (0..events.len()).find_map(|row| events.time(row));
                before > 0
                    && before + events.len() as u64 <= options.events_max
                    && first.is_none_or(|first| first == order.first.saturating_add(before))
                    && begins.is_none_or(|time| time >= order.last_time)
            };
            if let Some(Parsed { events, .. }) = parsed.filter(fits) {
                line += events.len() as u64;
                order.last_time = events.latest().unwrap_or(order.last_time);
                builder.append(events);
            } else {
                let mut text = chunk.as_slice();
                let mut lines = Lines::new(&mut text as &mut dyn BufRead, options.line_bytes_max);
                read_rows(&mut lines, &mut builder, (name, line), &mut order, options)?;
                line += lines.number;
            }
            if builder.is_full() {
                return Err(ReadErrorKind::TooMany { limit: options.events_max }.of_file(name));
            }
            spare = chunk;
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jsonl;

    fn shown(read: Result<History, ReadError>) -> String {
        let whole = |history: History| {
            let rows = (0..history.len()).map(|row| (history.event(row), history.pair(row)));
            format!("{:?} {}", rows.collect::<Vec<_>>(), history.torn_bytes)
        };
        read.map_or_else(|error| error.to_string(), whole)
    }

    #[test]
    fn chunks_change_neither_a_history_nor_its_errors() {
        let operations = [
            r#""invoke","f":"send","value":[["send","t-0","a"]]"#,
            r#""invoke","f":"poll","value":[["poll"]],"group":"g""#,
            r#""invoke","f":"txn","value":[["send","u-0",1],["r",1,null]]"#,
            r#""ok","f":"send","value":[["send","t-0",[0,"a"]]]"#,
            r#""ok","f":"poll","value":[["poll",{"t-0":[[0,"a"],[1,7],[2,8,{"ts":1}]],"3":[[0,12345678901]]}]]"#,
            r#""info","f":"txn","error":"timeout""#,
        ];
        let row = |at: usize| {
            format!(
                "{{\"index\":{at},\"time\":{at},\"process\":{},\"type\":{}}}\n",
                at % 3,
                operations[at % 6]
            )
        };
        let flaws: [fn(&str) -> String; 7] = [
            |row| row.into(),
            |_| String::new(),
            |row| format!("\n{row}"),
            |row| row[..30].into(),
            |row| row.replace("\"time\":", "\"time\":-1"),
            |row| row.replace('\n', "\0\n"),
            |row| " ".repeat(2000) + row,
        ];
        let options = ReadOptions { line_bytes_max: 1000, ..ReadOptions::default() };
        for (flaw, at) in flaws.into_iter().flat_map(|flaw| (0..18).map(move |at| (flaw, at))) {
            let rows: String =
                (0..18).map(|n| if n == at { flaw(&row(n)) } else { row(n) }).collect();
            let text = format!("{{\"perjury\":\"history\",\"format\":\"1.0\"}}\n{rows}");
            let expected = shown(jsonl::read(text.as_bytes(), "h", &options));
            for bytes in [1, 250, 600] {
                let chunked = read(
                    &mut rows.as_bytes(),
                    HistoryBuilder::default(),
                    ("h", 2),
                    (2, bytes),
                    &options,
                );
                assert_eq!(shown(chunked), expected, "{bytes}: {rows}");
            }
        }
        assert!(
            parse([row(4), row(5)].concat().as_bytes(), &options)
                .is_some_and(|parsed| parsed.first == Some(4))
        );
    }
}
