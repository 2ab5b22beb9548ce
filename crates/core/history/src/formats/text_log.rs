//! Jepsen's `history.txt` and `jepsen.log`: one operation a line, as process, type, function and value, separated by white
//! space; what follows the value is the error.
//!
//! In a log the name of the logger, `jepsen.util`, comes before the operation. The text around it varies between versions:
//! `INFO  jepsen.util - 0 :invoke …`, `INFO [date] thread - jepsen.util 0 :invoke …`, and
//! `date{GMT} INFO [thread] jepsen.util: 0 :invoke …`. Some tests log the time in brackets before the operation. Newer versions
//! of Jepsen call the logger `jepsen.print`. With `--logging-json` a line is an object that has the logger and its message.
//!
//! An error may span several lines. In `history.txt` it extends to the next operation.

use crate::columns::{Extra, History, HistoryBuilder, Row};
use crate::edn::{self, Cursor};
use crate::event::{F, OpError, Payload, Process};
use crate::jsonl::ReadOptions;
use crate::lines::{Lines, as_text, plain};
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use serde_json::Value;
use std::borrow::Cow;
use std::io::BufRead;

/// What a client of Jepsen's etcd test records instead of a value.
const TIMED_OUT: &str = ":timed-out";

/// The loggers of Jepsen itself, by how their names continue after `jepsen.`.
const LOGGERS: [&str; 12] = [
    "checker",
    "client",
    "control",
    "core",
    "db",
    "generator",
    "nemesis",
    "net",
    "os",
    "store",
    "tests",
    "util",
];

/// Whether a log is from the test of a system other than etcd.
pub(super) fn is_of_another_system(log: &str) -> bool {
    let is_jepsens = |name: &str| LOGGERS.iter().any(|logger| name.starts_with(logger));
    !log.contains("etcd") && !log.split(" jepsen.").skip(1).all(is_jepsens)
}

/// Where a run of zero bytes begins, which a crash leaves in the place of lines. Single ones are in what nodes print.
pub(super) fn hole(bytes: &[u8]) -> Option<usize> {
    memchr::memmem::find(bytes, &[0; 16])
}

/// A line of a log as plain text.
pub(super) fn as_logged(line: &str) -> Cow<'_, str> {
    let from_object = || {
        let object: Value = serde_json::from_str(line).ok()?;
        Some(format!("{}: {}", object["logger_name"].as_str()?, object["message"].as_str()?))
    };
    let is_object = line.starts_with('{') && line.contains("\"logger_name\"");
    is_object.then(from_object).flatten().map_or_else(|| plain(line), Cow::Owned)
}

/// The parser state that earlier lines set for later ones.
#[derive(Default)]
struct Course {
    /// Whether the last operation ended in an error.
    after_error: bool,
    is_maelstrom: bool,
    /// Whether Maelstrom has waited for its nodes to agree: only its `history.edn` marks the reads that follow as final.
    is_final: bool,
    /// Whether the test is over.
    is_over: bool,
}

impl Course {
    /// Processes a log line that is not an operation.
    fn follow(&mut self, line: &str) {
        self.is_maelstrom |= line.contains("maelstrom.");
        self.is_final |= self.is_maelstrom && line.contains("Waiting for recovery");
        self.is_over |= line.contains("jepsen.core") && line.contains("Run complete");
    }
}

/// What was logged by the operation logger, without date and level.
pub(super) fn logged(line: &str) -> Option<&str> {
    let (_, rest) = line.split_once("jepsen.util").or_else(|| line.split_once("jepsen.print"))?;
    let rest = rest.trim_start().strip_prefix([':', '-']).unwrap_or(rest).trim_start();
    let stamped = rest.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    Some(stamped.map_or(rest, |(_, rest)| rest.trim_start()))
}

/// Reads such a history; with `log` the operations are mixed with other lines.
pub(super) fn read(
    source: impl BufRead,
    name: &str,
    log: bool,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut lines = Lines::new(source, options.line_bytes_max);
    let mut builder = HistoryBuilder::default();
    let mut any = false;
    let mut course = Course::default();
    loop {
        let number = lines.number + 1;
        let line = match lines.next_line() {
            Ok(Some(line)) => line,
            Ok(None) if any => break,
            Ok(None) => {
                let kind = ReadErrorKind::Empty;
                return Err(ReadError { name: name.into(), line: 1, column: 1, kind });
            }
            Err(kind) => {
                return Err(ReadError { name: name.into(), line: number, column: 1, kind });
            }
        };
        any = true;
        let fault = |f: Fault| f.in_line(name, number, line.bytes);
        match read_line(line.bytes, log, &mut course, &mut builder) {
            Ok(()) => {}
            Err(_) if !line.ended && !builder.is_empty() => {
                builder.mark_torn(line.bytes.len() as u64);
                break;
            }
            Err(f) => return Err(fault(f)),
        }
        if builder.is_full() || builder.len() as u64 > options.events_max {
            let kind = ReadErrorKind::TooMany { limit: options.events_max };
            return Err(fault(Fault { at: 0, kind }));
        }
    }
    let mut history = builder.finish();
    if course.is_maelstrom && !course.is_final && !course.is_over {
        history.header.other.insert(super::UNSETTLED.into(), true.into());
    }
    Ok(history)
}

fn read_line(
    bytes: &[u8],
    log: bool,
    course: &mut Course,
    builder: &mut HistoryBuilder,
) -> Result<(), Fault> {
    // Logs quote what nodes print, in any encoding.
    let text = match log && hole(bytes).is_none() {
        true => String::from_utf8_lossy(bytes),
        false => as_text(bytes).map_err(|(at, kind)| Fault { at, kind })?.into(),
    };
    let text = &*as_logged(&text);
    let from = match logged(text).filter(|rest| log && super::is_text_row(rest)) {
        Some(rest) => text.len() - rest.len(),
        None if log => {
            course.follow(text);
            return Ok(());
        }
        None => 0,
    };
    let goes_on = !log && course.after_error && !super::is_text_row(text);
    if goes_on || text.trim().is_empty() {
        return Ok(());
    }
    // The nemesis may still be healing when the test is over.
    if course.is_over && !text[from..].trim_start_matches(':').starts_with("nemesis") {
        let message = "another test begins here, with new objects; give the log of only one test";
        return Err(Fault::field(from, message));
    }
    operation(text, from, course, builder).inspect_err(|_| builder.abandon_row())
}

fn operation(
    text: &str,
    from: usize,
    course: &mut Course,
    builder: &mut HistoryBuilder,
) -> Result<(), Fault> {
    let mut c = Cursor::part(text, (from, text.len()));
    let process = edn::process(&mut c, builder)?;
    let kind = edn::kind(&mut c)?;
    c.pass_tags()?;
    let f = c.token();
    if f.is_empty() {
        return Err(c.unexpected("the function"));
    }
    let f = F::parse(edn::name(f));
    let rest = text.get(c.at..).unwrap_or_default().trim();
    let mut extra = match read_value(text, c, &f, builder) {
        // A nemesis may return any object, printed over any number of lines.
        Err(_) if process == Some(Process::Nemesis) && !matches!(f, F::Send | F::Poll | F::Txn) => {
            builder.abandon_row();
            Extra { payload: Payload::Json(rest.into()), ..Extra::default() }
        }
        read_value => read_value?,
    };
    course.after_error = extra.error.is_some();
    if course.is_final && f.as_str() == "read" {
        extra.ext.insert("final?".into(), true.into());
    }
    let extra = (extra != Extra::default()).then(|| Box::new(extra));
    builder.finish_row(Row { time: None, process, kind, f, extra });
    Ok(())
}

/// Reads the value and the error after a function.
fn read_value(
    text: &str,
    mut c: Cursor<'_>,
    f: &F,
    builder: &mut HistoryBuilder,
) -> Result<Extra, Fault> {
    let mut extra = Extra::default();
    if c.is_at_end()? {
        return Ok(extra);
    }
    let span = c.skip()?;
    if !edn::read_mops(text, span, f, builder)? {
        match edn::json(&mut Cursor::part(text, span))? {
            Value::Null => {}
            Value::String(s) if s == TIMED_OUT => {
                let code = edn::name(&s).to_owned();
                extra.error = Some(OpError { code, message: String::new() });
            }
            value => extra.payload = payload(f, value),
        }
    }
    let rest = text.get(c.at..).unwrap_or_default().trim();
    if !rest.is_empty() {
        extra.error = Some(error(rest));
    }
    Ok(extra)
}

fn payload(f: &F, value: Value) -> Payload {
    if !matches!(f, F::Assign | F::Subscribe | F::DebugTopicPartitions) {
        return Payload::Json(value);
    }
    match crate::event_json::payload(f, value.clone()) {
        Ok(payload) => payload,
        Err(_) => Payload::Json(value),
    }
}

/// The rest of a line as an error: one EDN datum, or any text.
fn error(rest: &str) -> OpError {
    let mut c = Cursor::new(rest);
    let whole = edn::json(&mut c).ok().filter(|_| c.is_at_end().unwrap_or(false));
    whole
        .and_then(|datum| edn::error(&datum))
        .unwrap_or_else(|| OpError { code: rest.to_owned(), message: String::new() })
}
