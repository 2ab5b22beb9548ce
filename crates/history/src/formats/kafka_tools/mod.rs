//! Reads the output of Kafka's own tools: VerifiableProducer and VerifiableConsumer, kcat, console consumers and log dumps,
//! from any number of clients in one or more files.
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

mod commits;
mod line;
mod open;
mod prefix;
mod readers;
mod records;
mod spliced;
mod spread;
mod text;

pub(super) use line::is_printed;
pub(super) use spread::is_spread;

use crate::columns::History;
use crate::event::{OpError, Scalar};
use crate::jsonl::ReadOptions;
use crate::lines::{Lines, as_text};
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use commits::Commits;
use line::{Entry, Printed, Span};
use rustc_hash::{FxHashMap, FxHashSet};
use spliced::Spliced;
use spread::Spread;
use std::collections::{BTreeMap, BTreeSet};
use std::io::BufRead;

/// What a client did.
#[derive(Debug)]
enum Act {
    /// The client sent a record; with an error, the outcome is unknown. For a record that it gave up on, the key is the topic.
    Send { key: Scalar, value: Scalar, offset: Option<i64>, error: Option<OpError> },
    /// The client received these records.
    Poll(Vec<(Scalar, i64, Scalar)>),
    /// The client received records whose values are unknown.
    Count(Vec<Span>),
    /// The client is assigned these partitions.
    Subscribe(Vec<Scalar>),
    /// Any other operation, as function and value.
    Other(&'static str, serde_json::Value),
}

#[derive(Debug)]
struct Row {
    /// Milliseconds since the Unix epoch.
    time: Option<i64>,
    process: u32,
    act: Act,
}

/// What the logs say, client by client.
#[derive(Debug, Default)]
struct Logs {
    rows: Vec<Row>,
    /// How many processes there are.
    processes: u32,
    /// The processes that are members of share groups.
    sharing: BTreeSet<u32>,
    /// The processes that printed what a replica has.
    listing: BTreeSet<u32>,
    /// The process that represents the dump of each folder of log files.
    folders: FxHashMap<String, u32>,
    /// Records in batches whose checksum is wrong.
    corrupt: BTreeSet<(Scalar, i64)>,
    /// The record keys of acknowledged records, by their places.
    keyed: BTreeMap<(Scalar, i64), String>,
    /// The earliest time of any line, in milliseconds since the Unix epoch.
    began: Option<i64>,
    /// Partitions whose ends kcat found further back than before.
    shorter: BTreeSet<Scalar>,
    /// Partitions in which some consumer said that it resets its offset.
    reset: BTreeSet<Scalar>,
    torn: u64,
}

/// The processes that print to a source, by heading and name.
#[derive(Debug, Default)]
struct Streams {
    headings: Vec<String>,
    /// The current heading.
    heading: usize,
    all: FxHashMap<(usize, String), Stream>,
    /// Where kcat last found the ends of partitions.
    ends: FxHashMap<Scalar, i64>,
}

impl Streams {
    /// From here on the lines are of this file.
    fn turn_to(&mut self, name: &str) {
        let known = self.headings.iter().position(|heading| heading == name);
        self.heading = 1 + known.unwrap_or_else(|| {
            self.headings.push(name.to_owned());
            self.headings.len() - 1
        });
    }

    fn of(&mut self, process: String) -> &mut Stream {
        self.all.entry((self.heading, process)).or_default()
    }
}

/// What one process prints: clients one after the other.
#[derive(Debug, Default)]
struct Stream {
    producer: Option<u32>,
    consumer: Option<u32>,
    assigned: BTreeSet<Scalar>,
    /// Whether the last line was a record of the poll that is the last row of the consumer.
    polling: Option<usize>,
    /// Whether records were named since the last count.
    named: bool,
    /// The assigned topic-partitions of which records were named since the last rebalance: their counts add nothing.
    listed: BTreeSet<Scalar>,
    /// The topic-partition of the log file that is listed.
    dumping: Option<Scalar>,
    /// Whether the checksum of the batch that is listed is wrong.
    is_corrupt: bool,
    /// Whether a client began and has not printed anything else yet.
    is_new: bool,
    /// How many clients began and did not end: they are running, or crashed.
    running: u32,
    /// The kinds of clients that printed something since one ended.
    sides: FxHashSet<Side>,
    /// Whether several clients may print side by side without names.
    is_mixed: bool,
    /// The positions of the producer and the consumer, now and when the last client began.
    stands: FxHashMap<(Side, Scalar), i64>,
    stood: FxHashMap<(Side, Scalar), i64>,
    commits: Commits,
    /// The ends of partitions that kcat has reached.
    reached: FxHashMap<Scalar, i64>,
    /// Whether kcat said that it exits.
    is_exiting: bool,
    /// Whether it has written records since.
    is_flushing: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Side {
    Sends,
    Reads,
}

impl Stream {
    /// A client began. Where another one did just before, both are running.
    fn begin(&mut self) {
        let is_mixed = self.is_new || (self.is_mixed && self.running > 0);
        let (running, sides) = (self.running + 1, std::mem::take(&mut self.sides));
        let commits = std::mem::take(&mut self.commits);
        let stood = std::mem::take(&mut self.stands);
        *self =
            Stream { is_new: true, is_mixed, running, sides, stood, commits, ..Stream::default() };
    }

    fn end(&mut self) {
        self.running = self.running.saturating_sub(1);
        self.sides.clear();
    }

    /// After kcat said that it exits, it still writes the records in its buffer. Anything else comes from the next client.
    /// `is_cut` says that a message interrupted this line.
    fn after_exit(&mut self, said: &Entry, is_cut: bool) {
        if let Entry::Read { key, offset, .. } = said {
            let stand = self.stands.get(&(Side::Reads, key.clone()));
            // A gap right after the message may as well lie between two clients.
            self.is_flushing |= is_cut || stand.is_none_or(|at| at.checked_add(1) == Some(*offset));
            if self.is_flushing && stand < Some(offset) && Some(offset) < self.reached.get(key) {
                return;
            }
        }
        if *said != Entry::Rebalanced {
            *self = Stream::default();
        }
    }

    /// Records which client printed this. It may be one that began earlier and did not end, unless that one had read further.
    fn hear(&mut self, said: &Entry, is_cut: bool) {
        if self.is_exiting {
            self.after_exit(said, is_cut);
        }
        self.is_new &= *said == Entry::Began;
        let (side, may_be_former) = match said {
            Entry::Acknowledged { .. } | Entry::GivenUp { .. } => (Side::Sends, true),
            Entry::Read { key, offset, .. } => {
                (Side::Reads, self.stood.get(&(Side::Reads, key.clone())) < Some(offset))
            }
            Entry::Counted(_) => (Side::Reads, !self.named),
            _ => return,
        };
        self.sides.insert(side);
        self.running = self.running.max(1);
        if may_be_former && !self.is_mixed && self.running as usize > self.sides.len() {
            (self.is_mixed, self.consumer, self.polling) = (true, None, None);
        }
    }

    /// Its consumer committed these offsets, or tried to.
    fn committed(&mut self, time: Option<i64>, offsets: Vec<(Scalar, i64)>, is_ok: bool) {
        for (key, offset) in offsets {
            match self.consumer.filter(|_| !self.is_mixed) {
                Some(process) if is_ok => self.commits.commit(process, time, key, offset),
                Some(_) => self.commits.unanswered(key, offset),
                None => self.commits.forget(&key),
            }
        }
    }

    /// No client goes backwards, so among several unnamed ones this is another client.
    fn separate(&mut self, side: Side, key: &Scalar, offset: i64) {
        if self.stands.insert((side, key.clone()), offset) >= Some(offset) && self.is_mixed {
            self.stands.retain(|(other, at), _| *other != side || at == key);
            match side {
                Side::Sends => self.producer = None,
                Side::Reads => self.consumer = None,
            }
        }
    }
}

/// Reads the logs of these files, each with its name, as one history.
pub(super) fn read(
    sources: &mut [(&str, &mut dyn BufRead)],
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut logs = Logs::default();
    // A separate error file of a client is usually empty.
    let mut any = false;
    for (name, source) in sources.iter_mut() {
        let mut streams = Streams::default();
        let mut lines = Lines::new(&mut **source, options.line_bytes_max);
        let (mut spliced, mut spread) = (Spliced::default(), Spread::default());
        let begin = logs.rows.len();
        loop {
            let number = lines.number + 1;
            let at = |kind| ReadError { name: (*name).into(), line: number, column: 1, kind };
            let Some(line) = lines.next_line().map_err(at)? else { break };
            any = true;
            if spliced.waiting() > options.line_bytes_max {
                return Err(at(ReadErrorKind::LineTooLong { limit: options.line_bytes_max }));
            }
            let is_cut = spliced.waiting() > 0;
            let bytes = spliced.join(line.bytes);
            // Messages and values may be in any encoding. Zero bytes are what a crash leaves of records.
            let text = String::from_utf8_lossy(bytes);
            let text = as_text(text.as_bytes()).map_err(|(at, kind)| Fault { at, kind });
            if let Some(name) = text.as_ref().ok().and_then(|text| prefix::heading(text)) {
                streams.turn_to(name);
                continue;
            }
            let mut add = |printed| logs.add(&mut streams, printed, is_cut);
            match text
                .and_then(|text| spread.join(text).map_or(Ok(()), |t| line::parse(t, &mut add)))
            {
                Ok(()) => {}
                Err(_) if !line.ended && !logs.rows.is_empty() => {
                    logs.torn += bytes.len() as u64;
                }
                Err(fault) => return Err(fault.in_line(name, number, bytes)),
            }
            if logs.rows.len() as u64 > options.events_max {
                return Err(at(ReadErrorKind::TooMany { limit: options.events_max }));
            }
        }
        logs.torn += spliced.waiting() as u64;
        oldest_first(&mut logs.rows[begin..]);
    }
    if !any {
        let name = sources.first().map_or("", |(name, _)| *name).into();
        return Err(ReadError { name, line: 1, column: 1, kind: ReadErrorKind::Empty });
    }
    Ok(records::history(logs))
}

/// Reverses the rows of a file whose newest line comes first, as in exports from log collectors.
fn oldest_first(rows: &mut [Row]) {
    let times: Vec<i64> = rows.iter().filter_map(|row| row.time).collect();
    let steps = |is_step: fn(&[i64]) -> bool| times.windows(2).filter(|pair| is_step(pair)).count();
    if times.first() > times.last()
        && steps(|pair| pair[0] > pair[1]) > steps(|pair| pair[0] < pair[1])
    {
        rows.reverse();
    }
}

impl Logs {
    fn add(&mut self, streams: &mut Streams, printed: Printed, is_cut: bool) {
        let Printed { process, time, said } = printed;
        self.began = self.began.into_iter().chain(time).min();
        if let Entry::End { key, offset, .. } = &said
            && streams.ends.insert(key.clone(), *offset) > Some(*offset)
        {
            self.shorter.insert(key.clone());
        }
        let stream = streams.of(process);
        stream.hear(&said, is_cut);
        let polling = stream.polling.take();
        match said {
            Entry::Began => stream.begin(),
            Entry::Ended => stream.end(),
            Entry::End { key, offset, is_last } => {
                stream.reached.insert(key, offset);
                // Where this message falls among the records depends on buffering, so it ends no poll.
                (stream.is_exiting, stream.polling) = (is_last, polling);
            }
            Entry::Acknowledged { key, value, offset, record_key } => {
                self.keyed.extend(offset.zip(record_key).map(|(o, name)| ((key.clone(), o), name)));
                stream.separate(Side::Sends, &key, offset.unwrap_or(i64::MAX));
                let process = *stream.producer.get_or_insert_with(|| self.process());
                let act = Act::Send { key, value, offset, error: None };
                self.rows.push(Row { time, process, act });
            }
            Entry::GivenUp { topic, value, error } => {
                let process = *stream.producer.get_or_insert_with(|| self.process());
                let act = Act::Send { key: topic.into(), value, offset: None, error: Some(error) };
                self.rows.push(Row { time, process, act });
            }
            Entry::Read { key, offset, value } => {
                self.given(stream, polling, time, (key, offset, value));
            }
            Entry::Committed { offsets, is_ok } => stream.committed(time, offsets, is_ok),
            Entry::Counted(mut spans) => {
                spans.retain(|(key, ..)| !stream.listed.contains(key));
                let named = stream.named;
                // The count of one client may follow that of another, which named its records as well.
                stream.named &= stream.is_mixed;
                if !named && !spans.is_empty() {
                    let process = *stream.consumer.get_or_insert_with(|| self.process());
                    self.rows.push(Row { time, process, act: Act::Count(spans) });
                }
            }
            Entry::Assigned(keys) => {
                // A partition that it had and is assigned again was revoked silently: where it resumes is unknown.
                if keys.iter().any(|key| stream.assigned.contains(key)) {
                    stream.assigned.retain(|key| !keys.contains(key));
                    self.subscribe(stream, time);
                }
                stream.commits.assigned(&keys);
                stream.assigned.extend(keys);
                self.subscribe(stream, time);
            }
            Entry::Revoked(keys) => {
                stream.assigned.retain(|key| !keys.contains(key));
                self.subscribe(stream, time);
            }
            // kcat leaves its group before it writes its last records.
            Entry::Rebalanced if stream.is_exiting => stream.polling = polling,
            // A client whose other lines report its assignments continues with those.
            Entry::Rebalanced if stream.assigned.is_empty() => stream.consumer = None,
            Entry::Reset(key) => drop(self.reset.insert(key)),
            Entry::Shares { begins } => {
                if begins {
                    *stream = Stream::default();
                }
                let process = *stream.consumer.get_or_insert_with(|| self.process());
                self.sharing.insert(process);
            }
            Entry::Dumping { folder, key } => self.dumping(stream, folder, key),
            Entry::Batch { is_valid } => stream.is_corrupt = !is_valid,
            Entry::Dumped { offset, value } => self.dumped(stream, polling, offset, value),
            Entry::Other | Entry::Rebalanced => {}
        }
    }

    /// A consumer received a record.
    fn given(
        &mut self,
        stream: &mut Stream,
        polling: Option<usize>,
        time: Option<i64>,
        record: (Scalar, i64, Scalar),
    ) {
        stream.named = true;
        stream.listed.extend(stream.assigned.get(&record.0).cloned());
        stream.separate(Side::Reads, &record.0, record.1);
        let process = *stream.consumer.get_or_insert_with(|| self.process());
        let behind = stream.commits.behind(process, time, (&record.0, record.1));
        let polling = polling.filter(|_| behind.is_none());
        self.rows.extend(behind.into_iter().flatten());
        self.read(stream, polling, time, record);
    }

    fn dumping(&mut self, stream: &mut Stream, folder: String, key: Scalar) {
        let process = match folder.as_str() {
            "" => stream.consumer.filter(|_| stream.dumping.is_some()),
            // All files in a folder are one log.
            _ => Some(*self.folders.entry(folder).or_insert(self.processes)),
        };
        self.processes = self.processes.max(process.map_or(0, |process| process + 1));
        *stream = Stream { consumer: process, dumping: Some(key), ..Stream::default() };
    }

    fn dumped(
        &mut self,
        stream: &mut Stream,
        polling: Option<usize>,
        offset: i64,
        value: Option<Scalar>,
    ) {
        let key = stream.dumping.clone();
        let key = key.unwrap_or_else(|| line::key(line::UNNAMED, line::NO_PARTITION));
        let process = *stream.consumer.get_or_insert_with(|| self.process());
        self.listing.insert(process);
        if stream.is_corrupt {
            self.corrupt.insert((key.clone(), offset));
        }
        match value {
            Some(value) => self.read(stream, polling, None, (key, offset, value)),
            None => {
                let act = Act::Count(vec![(key, offset, offset, 1)]);
                self.rows.push(Row { time: None, process, act });
            }
        }
    }

    fn process(&mut self) -> u32 {
        self.processes += 1;
        self.processes - 1
    }

    fn subscribe(&mut self, stream: &mut Stream, time: Option<i64>) {
        stream.listed.clear();
        // It is unknown whose partitions these are, and which client continues.
        if stream.is_mixed {
            stream.consumer = None;
            return;
        }
        let process = *stream.consumer.get_or_insert_with(|| self.process());
        let act = Act::Subscribe(stream.assigned.iter().cloned().collect());
        self.rows.push(Row { time, process, act });
    }

    /// A record belongs to the poll of the line before, unless it is at or below one of that poll: no poll goes back, so
    /// another consumer printed it.
    fn read(
        &mut self,
        stream: &mut Stream,
        polling: Option<usize>,
        time: Option<i64>,
        record: (Scalar, i64, Scalar),
    ) {
        let process = *stream.consumer.get_or_insert_with(|| self.process());
        if let Some(at) = polling
            && let Act::Poll(records) = &mut self.rows[at].act
            && records.iter().rev().find(|r| r.0 == record.0).is_none_or(|r| r.1 < record.1)
        {
            records.push(record);
            stream.polling = Some(at);
            return;
        }
        stream.polling = Some(self.rows.len());
        self.rows.push(Row { time, process, act: Act::Poll(vec![record]) });
    }
}
