//! Detects and reads histories in any supported format.

mod accounts;
mod arrange;
mod elle_json;
mod etcd_report;
mod intervals;
mod kafka_tools;
mod read;
mod reading;
mod stated_model;
mod text_log;
pub mod times;
mod txn_text;
mod unnamed;

pub use kafka_tools::{Id, Pattern, read_sides};
pub use read::{Sources, read_any, read_files, read_with};
pub use reading::{BadOption, Column, FileRole, Reading, TimeUnit};

use crate::columns::History;
use crate::jsonl;

/// A history file format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum FileFormat {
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
    /// What Kafka's tools print: VerifiableProducer and VerifiableConsumer, `kcat -J`, console consumers with offsets, log dumps;
    /// and applications' logs and tables of records.
    Verifiable,
    /// The native format as Parquet.
    Parquet,
}

impl FileFormat {
    /// All formats.
    pub const ALL: &[FileFormat] = &[
        FileFormat::Jsonl,
        FileFormat::JepsenEdn,
        FileFormat::JepsenTxt,
        FileFormat::ElleJson,
        FileFormat::PorcupineKv,
        FileFormat::JepsenLog,
        FileFormat::EtcdLog,
        FileFormat::EtcdReport,
        FileFormat::Intervals,
        FileFormat::KnossosEdn,
        FileFormat::TxnText,
        FileFormat::Verifiable,
        FileFormat::Parquet,
    ];

    /// Whether its rows have times as numbers, which a recorder may have written in any unit.
    fn has_times(self) -> bool {
        matches!(
            self,
            FileFormat::Jsonl
                | FileFormat::ElleJson
                | FileFormat::JepsenEdn
                | FileFormat::PorcupineKv
                | FileFormat::KnossosEdn
        )
    }

    /// Its name in every interface.
    pub fn as_str(self) -> &'static str {
        match self {
            FileFormat::Jsonl => "jsonl",
            FileFormat::JepsenEdn => "jepsen-edn",
            FileFormat::JepsenTxt => "jepsen-txt",
            FileFormat::ElleJson => "elle-json",
            FileFormat::PorcupineKv => "porcupine-kv",
            FileFormat::JepsenLog => "jepsen-log",
            FileFormat::EtcdLog => "etcd-log",
            FileFormat::EtcdReport => "etcd-report",
            FileFormat::Intervals => "intervals",
            FileFormat::KnossosEdn => "knossos-edn",
            FileFormat::TxnText => "txn-text",
            FileFormat::Verifiable => "verifiable",
            FileFormat::Parquet => "parquet",
        }
    }
}

impl std::fmt::Display for FileFormat {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for FileFormat {
    type Err = String;
    fn from_str(name: &str) -> Result<Self, Self::Err> {
        // elle-cli's EDN is the same as Jepsen's.
        let name = if name == "elle-edn" { "jepsen-edn" } else { name };
        FileFormat::ALL.iter().copied().find(|f| f.as_str() == name).ok_or_else(|| {
            let names = Vec::from_iter(FileFormat::ALL.iter().map(|one| one.as_str())).join(", ");
            format!("{name:?} is not a format; there are {names}")
        })
    }
}

/// The header field for the format that a history was imported from, set where the semantics depend on it. In logs of the etcd test
/// a register is initially empty, and a failed compare-and-set found another value; in transaction text a register initially holds
/// 0.
pub const SOURCE: &str = "source";

/// The format recorded in [`SOURCE`].
pub fn source(history: &History) -> Option<FileFormat> {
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
pub fn detect(first: &[u8], name: &str) -> Option<FileFormat> {
    if first.starts_with(b"PAR1") {
        return Some(FileFormat::Parquet);
    }
    let valid = match std::str::from_utf8(first) {
        Ok(text) => text,
        // The cut may go through a character.
        Err(e) if e.valid_up_to() + 4 > first.len() => {
            std::str::from_utf8(&first[..e.valid_up_to()]).unwrap_or_default()
        }
        Err(_) if text_log::hole(first).is_some() => {
            // A dump prints binary values as they are.
            return first.starts_with(b"Dumping ").then_some(FileFormat::Verifiable);
        }
        Err(_) if kafka_tools::is_table(first) => return Some(FileFormat::Verifiable),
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
    if (is_json_object(begins) && json_format(begins) == FileFormat::Jsonl)
        || (jsonl::is_spread(first) && jsonl::spread::begins_with_header(inside))
    {
        Some(FileFormat::Jsonl)
    } else if kafka_tools::is_spread(text) || kafka_tools::is_export(text) {
        Some(FileFormat::Verifiable)
    } else if let Some(format) = of_log(text) {
        Some(format)
    } else if is_text_row(begins) {
        Some(FileFormat::JepsenTxt)
    } else if begins
        .lines()
        .find(|line| !txn_text::is_comment(line))
        .is_some_and(|line| txn_text::access(line).is_some())
    {
        Some(FileFormat::TxnText)
    } else if is_json_object(inside) {
        Some(json_format(inside))
    } else if inside.starts_with('{')
        || (inside.starts_with('#') && !txn_text::is_comment(first_line(inside)))
    {
        Some(edn_format(inside))
    } else if kafka_tools::is_table(first) {
        Some(FileFormat::Verifiable)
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

fn json_format(text: &str) -> FileFormat {
    let line = first_line(text);
    if line.contains("\"perjury\"") {
        FileFormat::Jsonl
    } else if etcd_report::is_one(text) {
        FileFormat::EtcdReport
    } else if intervals::is_one(text) {
        FileFormat::Intervals
    } else {
        FileFormat::ElleJson
    }
}

fn edn_format(text: &str) -> FileFormat {
    let line = first_line(text);
    let kv = [":f :get", ":f :put", ":f :append"].iter().any(|f| line.contains(f));
    if kv && line.contains(":key ") { FileFormat::PorcupineKv } else { FileFormat::JepsenEdn }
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
fn of_log(text: &str) -> Option<FileFormat> {
    match text.lines().find_map(log_format)? {
        FileFormat::EtcdLog if text_log::is_of_another_system(text) => Some(FileFormat::JepsenLog),
        format => Some(format),
    }
}

/// The format of a log of which this is a line that says what a client did.
fn log_format(line: &str) -> Option<FileFormat> {
    if kafka_tools::is_printed(line) {
        return Some(FileFormat::Verifiable);
    }
    let line = &*text_log::as_logged(line);
    let operation = text_log::logged(line).filter(|rest| is_text_row(rest))?;
    let before = &line[..line.len() - operation.len()];
    let dated = before.contains(|c: char| c.is_ascii_digit()) || !before.trim_end().ends_with('-');
    Some(if dated || before.contains("jepsen.print") {
        FileFormat::JepsenLog
    } else {
        FileFormat::EtcdLog
    })
}

fn by_name(name: &str) -> Option<FileFormat> {
    match name.rsplit('.').next()? {
        "jsonl" | "ndjson" => Some(FileFormat::Jsonl),
        "parquet" => Some(FileFormat::Parquet),
        "edn" => Some(FileFormat::JepsenEdn),
        "json" => Some(FileFormat::ElleJson),
        "log" => Some(FileFormat::JepsenLog),
        _ => None,
    }
}

/// What some editors put before a text in UTF-8.
const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
