//! Detects and reads histories in any supported format.

mod arrange;
mod elle_json;
mod etcd_report;
mod intervals;
mod kafka_tools;
mod text_log;
mod txn_text;
mod unnamed;

use crate::columns::History;
use crate::jsonl::{self, ReadOptions};
use crate::lines::as_text;
use crate::numbering::Numbering;
use crate::read_error::{ReadError, ReadErrorKind};
use std::io::BufRead;

/// A history file format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Format {
    /// The native format: a header, then one event per line.
    Jsonl,
    /// Jepsen's `history.edn`: operation maps, one a line or in one vector, tagged or not.
    JepsenEdn,
    /// Jepsen's `history.txt`: process, type, function and value, separated by tabs.
    JepsenTxt,
    /// elle-cli's JSON: operations in one array or one a line.
    ElleJson,
    /// Porcupine's key-value logs: one EDN map a line with `:key`.
    PorcupineKv,
    /// Jepsen's `jepsen.log`: operations that `jepsen.util` logged, other lines in between.
    JepsenLog,
    /// Logs of Jepsen's etcd test of 2014: the same behind `INFO jepsen.util -`, without a date.
    EtcdLog,
    /// The client reports of etcd's robustness tests, in JSON.
    EtcdReport,
    /// Operations with the times of their call and return, as Porcupine takes them: one JSON object each.
    Intervals,
    /// Knossos' data, in EDN.
    KnossosEdn,
    /// The transaction text of IsoVista and PolySI: one read or write of a register a line.
    TxnText,
    /// What Kafka's tools print: VerifiableProducer and VerifiableConsumer, `kcat -J`, console consumers with offsets, log dumps.
    Verifiable,
    /// The native format as Parquet.
    Parquet,
}

impl Format {
    /// All formats.
    pub const ALL: [Format; 13] = [
        Format::Jsonl,
        Format::JepsenEdn,
        Format::JepsenTxt,
        Format::ElleJson,
        Format::PorcupineKv,
        Format::JepsenLog,
        Format::EtcdLog,
        Format::EtcdReport,
        Format::Intervals,
        Format::KnossosEdn,
        Format::TxnText,
        Format::Verifiable,
        Format::Parquet,
    ];

    /// Its name in every interface.
    pub fn as_str(self) -> &'static str {
        match self {
            Format::Jsonl => "jsonl",
            Format::JepsenEdn => "jepsen-edn",
            Format::JepsenTxt => "jepsen-txt",
            Format::ElleJson => "elle-json",
            Format::PorcupineKv => "porcupine-kv",
            Format::JepsenLog => "jepsen-log",
            Format::EtcdLog => "etcd-log",
            Format::EtcdReport => "etcd-report",
            Format::Intervals => "intervals",
            Format::KnossosEdn => "knossos-edn",
            Format::TxnText => "txn-text",
            Format::Verifiable => "verifiable",
            Format::Parquet => "parquet",
        }
    }
}

impl std::fmt::Display for Format {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for Format {
    type Err = String;
    fn from_str(name: &str) -> Result<Self, Self::Err> {
        // elle-cli's EDN is the same as Jepsen's.
        let name = if name == "elle-edn" { "jepsen-edn" } else { name };
        Format::ALL.into_iter().find(|f| f.as_str() == name).ok_or_else(|| {
            let names = Format::ALL.map(Format::as_str).join(", ");
            format!("{name:?} is not a format; there are {names}")
        })
    }
}

/// The header field for the format that a history was imported from, set where the semantics depend on it. In logs of the etcd test
/// a register is initially empty, and a failed compare-and-set found another value; in transaction text a register initially holds
/// 0.
pub const SOURCE: &str = "source";

/// The format recorded in [`SOURCE`].
pub fn source(history: &History) -> Option<Format> {
    history.header.other.get(SOURCE)?.as_str()?.parse().ok()
}

/// The header field that lists what the recording leaves undecided, as `{"code", "message"}` objects. Such a run cannot be valid.
pub const OPEN: &str = "open";

/// The header field that marks an eventually consistent system whose recording stopped before the nodes had time to converge.
pub const UNSETTLED: &str = "unsettled";

/// The names of the history file in a run directory or a Jepsen store directory, in order of preference.
pub fn candidates() -> &'static [&'static str] {
    &[
        "history.jsonl",
        "history.parquet",
        "history.edn",
        "history.json",
        "history.txt",
        "jepsen.log",
    ]
}

/// Detects the format from the first bytes of a file or, if they are ambiguous, from its name. `None` if neither identifies it.
pub fn detect(first: &[u8], name: &str) -> Option<Format> {
    if first.starts_with(b"PAR1") {
        return Some(Format::Parquet);
    }
    let valid = match std::str::from_utf8(first) {
        Ok(text) => text,
        // The cut may go through a character.
        Err(e) if e.valid_up_to() + 4 > first.len() => {
            std::str::from_utf8(&first[..e.valid_up_to()]).unwrap_or_default()
        }
        Err(_) if text_log::hole(first).is_some() => return None,
        // Logs may quote anything.
        Err(_) => return of_log(&String::from_utf8_lossy(first)),
    };
    let text = valid.trim_start_matches('\u{feff}').trim_start();
    let begins = uncommented(text);
    let inside = uncommented(begins.trim_start_matches(['[', '(']));
    if inside.starts_with("{'") {
        // What Python prints of a dictionary is neither JSON nor EDN.
        return None;
    }
    if (is_json_object(begins) && json_format(begins) == Format::Jsonl)
        || (jsonl::is_spread(first) && jsonl::spread::begins_with_header(inside))
    {
        Some(Format::Jsonl)
    } else if kafka_tools::is_spread(text) {
        Some(Format::Verifiable)
    } else if let Some(format) = of_log(text) {
        Some(format)
    } else if is_text_row(begins) {
        Some(Format::JepsenTxt)
    } else if begins
        .lines()
        .find(|line| !txn_text::is_comment(line))
        .is_some_and(|line| txn_text::access(line).is_some())
    {
        Some(Format::TxnText)
    } else if is_json_object(inside) {
        Some(json_format(inside))
    } else if inside.starts_with('{')
        || (inside.starts_with('#') && !txn_text::is_comment(first_line(inside)))
    {
        Some(edn_format(inside))
    } else {
        by_name(name)
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

/// What follows the comments at the beginning.
fn uncommented(text: &str) -> &str {
    let mut rest = text.trim_start();
    while rest.starts_with(';') {
        rest = rest.split_once('\n').map_or("", |(_, rest)| rest.trim_start());
    }
    rest
}

fn is_json_object(text: &str) -> bool {
    let Some(fields) = text.strip_prefix('{') else { return false };
    let fields = fields.trim_start();
    fields.starts_with('"')
        && text
            .split('\n')
            .next()
            .is_some_and(|line| line.contains("\":") || line.trim() == "{" || line.contains("\" :"))
}

fn json_format(text: &str) -> Format {
    let line = first_line(text);
    if line.contains("\"perjury\"") {
        Format::Jsonl
    } else if etcd_report::is_one(text) {
        Format::EtcdReport
    } else if intervals::is_one(text) {
        Format::Intervals
    } else {
        Format::ElleJson
    }
}

fn edn_format(text: &str) -> Format {
    let line = first_line(text);
    let kv = [":f :get", ":f :put", ":f :append"].iter().any(|f| line.contains(f));
    if kv && line.contains(":key ") { Format::PorcupineKv } else { Format::JepsenEdn }
}

/// Whether this begins like a row of `history.txt`. Processes are numbers, keywords or names.
fn is_text_row(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let process = words.next().unwrap_or_default();
    let is_process =
        process.starts_with(|c: char| c == ':' || c == '"' || c.is_ascii_alphanumeric());
    is_process && is_type(words.next())
}

fn is_type(word: Option<&str>) -> bool {
    matches!(word, Some(":invoke" | ":ok" | ":fail" | ":info"))
}

/// The format of a log, by the first line that says what a client did.
fn of_log(text: &str) -> Option<Format> {
    match text.lines().find_map(log_format)? {
        Format::EtcdLog if text_log::is_of_another_system(text) => Some(Format::JepsenLog),
        format => Some(format),
    }
}

/// The format of a log of which this is a line that says what a client did.
fn log_format(line: &str) -> Option<Format> {
    if kafka_tools::is_printed(line) {
        return Some(Format::Verifiable);
    }
    let line = &*text_log::as_logged(line);
    let operation = text_log::logged(line).filter(|rest| is_text_row(rest))?;
    let before = &line[..line.len() - operation.len()];
    let dated = before.contains(|c: char| c.is_ascii_digit()) || !before.trim_end().ends_with('-');
    Some(if dated || before.contains("jepsen.print") { Format::JepsenLog } else { Format::EtcdLog })
}

fn by_name(name: &str) -> Option<Format> {
    match name.rsplit('.').next()? {
        "jsonl" | "ndjson" => Some(Format::Jsonl),
        "parquet" => Some(Format::Parquet),
        "edn" => Some(Format::JepsenEdn),
        "json" => Some(Format::ElleJson),
        "log" => Some(Format::JepsenLog),
        _ => None,
    }
}

/// What some editors put before a text in UTF-8.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// Reads the named logs of several clients as one history. They may come from Kafka clients, from etcd's robustness tests, or from
/// any client that records operations as Jepsen does. In all other formats, each file is a separate history.
///
/// # Errors
/// Reports the file, line and column of the first error, or that a source is not such a client log.
pub fn read_logs(
    sources: &mut [(&str, &mut dyn BufRead)],
    options: &ReadOptions,
) -> Result<History, ReadError> {
    // A client that did nothing leaves an empty file.
    let begins = sources.iter_mut().map(|(_, source)| source.fill_buf().unwrap_or_default());
    let mut begins = begins.filter(|first| !first.is_empty()).peekable();
    if begins.peek().is_some() && begins.all(is_recorded) {
        return read_clients(sources, options);
    }
    let mut reports = false;
    for (at, (name, source)) in sources.iter_mut().enumerate() {
        let error = |kind| ReadError { name: (*name).into(), line: 1, column: 1, kind };
        let first = source.fill_buf().map_err(|e| error(ReadErrorKind::Io(e)))?;
        match detect(first, "") {
            Some(Format::EtcdReport) if reports || at == 0 => reports = true,
            Some(Format::Verifiable) if !reports => {}
            // Objects of other programs, such as the report of a test that keeps the logs of its clients.
            Some(Format::ElleJson | Format::JepsenEdn) if !has_operations(first) => {}
            Some(format) => return Err(error(ReadErrorKind::NotTogether(format.as_str()))),
            // A client that did nothing but warn.
            None if !first.contains(&0) => {}
            None => return Err(unrecognised(first, name)),
        }
        if first.starts_with(BYTE_ORDER_MARK) {
            source.consume(BYTE_ORDER_MARK.len());
        }
    }
    if reports { etcd_report::read(sources, options) } else { kafka_tools::read(sources, options) }
}

/// Whether a text holds operations as Jepsen records them.
fn is_recorded(text: &[u8]) -> bool {
    matches!(detect(text, ""), Some(Format::ElleJson | Format::JepsenEdn)) && has_operations(text)
}

/// Reads the files of single clients.
fn read_clients(
    sources: &mut [(&str, &mut dyn BufRead)],
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut clients = Vec::new();
    for (name, source) in sources.iter_mut() {
        match read_with(&mut **source, name, None, options) {
            Err(ReadError { kind: ReadErrorKind::Empty, .. }) => {}
            client => clients.push((*name, client?)),
        }
    }
    arrange::together(&clients).ok_or_else(|| {
        let (name, format) = (clients[0].0, Format::ElleJson.as_str());
        ReadError {
            name: name.into(),
            line: 1,
            column: 1,
            kind: ReadErrorKind::NotTogether(format),
        }
    })
}

/// Whether a text of objects or maps may hold the operations of a history: each has a type.
fn has_operations(text: &[u8]) -> bool {
    [&b"\"type\""[..], b":type"].iter().any(|name| memchr::memmem::find(text, name).is_some())
}

/// Reads a history in the given format, or detects the format. `name` is used in messages, and for detection if the content is
/// ambiguous.
///
/// # Errors
/// Reports the line and column of the first error, or that the format is not recognised.
pub fn read_any(
    source: impl BufRead,
    name: &str,
    format: Option<Format>,
) -> Result<History, ReadError> {
    read_with(source, name, format, &ReadOptions::default())
}

/// As [`read_any`], within these limits.
///
/// # Errors
/// As [`read_any`].
pub fn read_with(
    mut source: impl BufRead,
    name: &str,
    format: Option<Format>,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    read_format(&mut source, name, format, options)
}

/// Without a type parameter the readers of all formats are compiled once, and with this crate's optimisation.
fn read_format(
    mut source: &mut dyn BufRead,
    name: &str,
    format: Option<Format>,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let error = |kind| ReadError { name: name.into(), line: 1, column: 1, kind };
    let first = loop {
        match source.fill_buf() {
            Ok(first) => break first,
            Err(e) if e.kind() == std::io::ErrorKind::Interrupted => {}
            Err(e) => return Err(error(ReadErrorKind::Io(e))),
        }
    };
    if first.is_empty() {
        return Err(error(ReadErrorKind::Empty));
    }
    let Some(format) = format.or_else(|| detect(first, name)) else {
        return Err(unrecognised(first, name));
    };
    let is_spread = jsonl::is_spread(first);
    if first.starts_with(BYTE_ORDER_MARK) {
        source.consume(BYTE_ORDER_MARK.len());
    }
    match format {
        Format::Jsonl if is_spread => jsonl::spread::read(source, name, options),
        Format::Jsonl => jsonl::read(source, name, options),
        Format::JepsenEdn | Format::PorcupineKv | Format::KnossosEdn => {
            crate::edn::read_numbered(source, name, options).map(|read| recorded(read, format))
        }
        Format::JepsenLog => text_log::read(source, name, true, options),
        Format::JepsenTxt | Format::EtcdLog => {
            let mut history = text_log::read(source, name, format == Format::EtcdLog, options)?;
            history.header.other.insert(SOURCE.into(), format.as_str().into());
            Ok(history)
        }
        Format::ElleJson => {
            elle_json::read(source, name, options).map(|read| recorded(read, format))
        }
        Format::EtcdReport => etcd_report::read(&mut [(name, source)], options),
        Format::Intervals => intervals::read(source, name, options),
        Format::TxnText => {
            let mut history = txn_text::read(source, name, options)?;
            history.header.other.insert(SOURCE.into(), format.as_str().into());
            Ok(history)
        }
        Format::Verifiable => kafka_tools::read(&mut [(name, &mut source)], options),
        Format::Parquet => Err(error(ReadErrorKind::Parquet("it must be a single file".into()))),
    }
}

/// Merges the logs of several clients into one order, unless their recorder numbered the rows. Otherwise records the source if
/// clocks go back, since the native reader accepts that only in imported histories.
fn recorded((history, numbering): (History, Numbering), format: Format) -> History {
    let mut history = unnamed::attribute(history);
    if !numbering.is_used()
        && let Some(merged) = arrange::merged(&history)
    {
        return merged;
    }
    let times: Vec<i64> = (0..history.len()).filter_map(|i| history.time(i)).collect();
    if !times.is_sorted() {
        // What was converted from another format claims no more than that one.
        history.header.other.entry(SOURCE).or_insert(format.as_str().into());
    }
    history
}

fn unrecognised(first: &[u8], name: &str) -> ReadError {
    let packed = [
        (&b"\x1f\x8b"[..], "gzip"),
        (b"PK\x03\x04", "zip"),
        (b"\x28\xb5\x2f\xfd", "zstd"),
        (b"\xfd7zXZ", "xz"),
        (b"BZh", "bzip2"),
    ];
    let packed = packed.iter().find(|(magic, _)| first.starts_with(magic));
    let kind = match (packed, as_text(first)) {
        (Some((_, what)), _) => ReadErrorKind::NotText(format!("it is packed with {what}")),
        (None, Err((_, kind))) => kind,
        (None, Ok(text)) if text.trim_start().starts_with("Metadata for ") => {
            ReadErrorKind::Metadata
        }
        (None, Ok(text)) => {
            let line = text.lines().find(|l| !l.trim().is_empty()).unwrap_or_default();
            let begin = crate::read_error::excerpt(line.trim());
            ReadErrorKind::UnknownFormat(format!("it begins with {:?}", begin.to_string()))
        }
    };
    ReadError { name: name.into(), line: 1, column: 1, kind }
}
