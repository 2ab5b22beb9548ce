//! Reads what Kafka's tools and applications print, dumps of segments, and tables of records, from any number of clients in one or
//! more files.
//!
//! Every client becomes a process; there are no invocations. An acknowledged record is an ok send. A record that the producer
//! gave up on is a send of unknown outcome, unless its error proves that it was not written. Records that one client received
//! in a row are one ok poll. For consumers in a group, each assignment or revocation becomes a subscription to the resulting
//! partitions.
//!
//! Events of concurrent clients are sorted by their clocks. No verdict depends on that order: without invocations, nothing is
//! checked against real time.
//!
//! Logs show less than a recorder does; [`open`] lists what they leave undecided.

mod build;
mod cells;
mod client;
mod commits;
mod dump;
mod exported;
mod extent;
mod files;
mod gaps;
mod ids;
mod json;
mod line;
mod messages;
mod open;
mod pattern;
mod prefix;
mod readers;
mod records;
mod rows;
mod seen;
mod sides;
mod source;
mod spliced;
mod spread;
mod stored;
mod stream;
mod table;
mod tail;
mod text;
mod values;
mod whole;

pub(super) use exported::is_export;
pub use ids::Id;
pub(super) use line::is_printed;
pub use pattern::Pattern;
pub use sides::read_sides;
pub(super) use spread::is_spread;

use super::Sources;
use super::accounts::short_names;
use super::reading::{Field, Reading};
use crate::columns::History;
use crate::event::{Kind, OpError, Scalar};
use crate::jsonl::ReadOptions;
use crate::printed::{FileAccount, Remark};
use crate::read_error::{ReadError, ReadErrorKind};
use dump::Listing;
use files::Files;
use indexmap::IndexSet;
use line::Span;
use rustc_hash::{FxHashMap, FxHashSet};
use seen::{Place, Printer, Seen};
use serde_json::{Value, json};
use source::Source;
use std::collections::{BTreeMap, BTreeSet};

/// What a client did.
#[derive(Debug)]
enum Act {
    /// The client sent a record; with an error, the outcome is unknown. For a record that it gave up on, the key is the topic.
    Send { key: Scalar, value: Scalar, offset: Option<i64>, error: Option<OpError> },
    /// The client received these records.
    Poll(Vec<Seen>),
    /// The client received records whose values are unknown.
    Count(Vec<Span>),
    /// The client is assigned these partitions.
    Subscribe(Vec<Scalar>),
    /// Any other operation, as function and value.
    Other(&'static str, Value),
}

#[derive(Debug)]
struct Row {
    /// Milliseconds since the Unix epoch.
    time: Option<i64>,
    process: u32,
    act: Act,
}

impl Row {
    fn records(&self) -> &[Seen] {
        if let Act::Poll(records) = &self.act { records } else { &[] }
    }
}

/// The end of a partition, as a tool has reported it.
#[derive(Debug, Clone, Copy)]
struct ReportedEnd {
    offset: i64,
    source: usize,
}

/// What the logs say, client by client.
#[derive(Debug, Default)]
struct Logs {
    rows: Vec<Row>,
    /// The rows that are neither sends nor polls, with their times.
    remarks: Vec<(Option<i64>, Remark)>,
    /// What the files leave undecided.
    open: Vec<Value>,
    sources: Vec<Source>,
    /// The source of each process.
    source_of: Vec<usize>,
    /// The sources that report seeks and have no records.
    messengers: Vec<usize>,
    /// The processes that continue an application after a rebalance.
    rebalanced: BTreeSet<u32>,
    /// The names that the user gave to share groups.
    groups: IndexSet<String>,
    /// The processes that are members of share groups.
    sharing: BTreeSet<u32>,
    listings: Vec<Listing>,
    /// The committed records in dumps.
    stored: FxHashSet<Place>,
    /// Those among them that repeat the producer, sequence number and value of the record at an earlier offset.
    copies: FxHashMap<Place, i64>,
    /// The records in dumps whose transactions were aborted or are open, as sends that failed or have no outcome.
    uncommitted: Vec<(Seen, Kind)>,
    /// Records in batches whose checksum is wrong.
    corrupt: BTreeSet<(Scalar, i64)>,
    /// The record keys of acknowledged records, by their places.
    keyed: BTreeMap<(Scalar, i64), String>,
    /// The earliest time of any line, in milliseconds since the Unix epoch.
    began: Option<i64>,
    /// Where kcat last found the end of each partition, with the source that says so.
    ends: BTreeMap<Scalar, ReportedEnd>,
    /// Partitions whose ends kcat found further back than before.
    shorter: BTreeSet<Scalar>,
    /// Partitions in which some consumer said that it resets its offset.
    reset: BTreeSet<Scalar>,
    torn: u64,
}

impl Logs {
    /// Another process of this source.
    fn process(&mut self, source: usize) -> u32 {
        self.source_of.push(source);
        u32::try_from(self.source_of.len() - 1).unwrap_or(u32::MAX)
    }

    fn source(&self, process: u32) -> &Source {
        &self.sources[self.source_of[process as usize]]
    }

    /// Notes something that the files leave undecided, once for each code.
    fn ask(&mut self, code: &str, message: impl Into<String>) {
        if !self.open.iter().any(|question| question["code"] == code) {
            self.open.push(json!({"code": code, "message": message.into()}));
        }
    }

    /// The accounts of the sources from this one on. A file that has only the parts below its headings needs none of its own.
    fn accounts(&self, from: usize) -> Vec<FileAccount> {
        let sources = self.sources[from..].iter();
        sources.filter(|one| one.lines > 0 || !one.has_headings).map(Source::account).collect()
    }
}

/// Whether a file that begins like this is a table of records.
pub(super) fn is_table(first: &[u8]) -> bool {
    table::Table::find(first, &[], &[Field::Offset]).is_some()
}

/// Whether a pattern would find records in a file that begins like this.
pub(super) fn may_have_records(first: &[u8]) -> bool {
    let lines: Vec<String> =
        String::from_utf8_lossy(first).lines().take(files::SAMPLE_MAX).map(str::to_owned).collect();
    pattern::suggested(&lines).is_some()
}

/// Reads the logs of these files, each with its name, as one history.
pub(super) fn read(
    sources: &mut Sources<'_>,
    reading: &Reading,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let paths: Vec<&str> = sources.iter().map(|(path, _)| *path).collect();
    if let Some(pattern) = reading.patterns.iter().find(|pattern| !pattern.has(Field::Offset)) {
        let what = format!("--pattern {:?} has no offset", pattern.text);
        let advice = "Add %o or a group named offset, or compare by id with --sent and --received";
        return Err(ReadErrorKind::open(what, advice).of_file(&paths.join(", ")));
    }
    let mut files = Files::new(reading, options, None);
    let (mut any, mut unused) = (false, None);
    for ((path, source), name) in sources.iter_mut().zip(short_names(&paths)) {
        let own = files.logs.sources.len();
        let is_used = files.read((path, name), &mut **source)?;
        let parts = &files.logs.sources[own..];
        if let Some(part) = parts.iter().find(|part| part.has_unread_records()) {
            return Err(part.complaint().of_file(if parts.len() > 1 { &part.name } else { path }));
        }
        // A directory also has what nobody meant to give, such as the empty error file of a client.
        match (is_used, reading.names(path)) {
            (true, _) => any = true,
            (false, true) => return Err(parts[0].complaint().of_file(path)),
            (false, false) => unused = unused.or_else(|| Some(parts[0].complaint().of_file(path))),
        }
    }
    if !any {
        return Err(unused.unwrap_or_else(|| ReadErrorKind::Empty.of_file("")));
    }
    files.check_applied(&paths.join(", "))?;
    let mut logs = files.logs;
    let is_member =
        |one: &&Source| one.rebalances > 0 || one.printers.contains(&Printer::ShareConsumer);
    if let Some(member) = logs.sources.iter().filter(|one| one.is_assigned).find(is_member) {
        let what = "--sub-via assign says that no consumer was in a group, but this one was";
        let advice = "Leave the option out, and name those that read alone with --role FILE=alone";
        return Err(ReadErrorKind::open(what, advice).of_file(&member.name));
    }
    let is_messenger =
        |at: &usize| logs.sources[*at].printers.is_empty() && logs.sources[*at].moves > 0;
    logs.messengers = (0..logs.sources.len()).filter(is_messenger).collect();
    Ok(records::history(logs, reading))
}
