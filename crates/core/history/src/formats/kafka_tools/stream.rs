//! Follows the clients that print into one file, and turns what they say into rows.

use super::commits::Commits;
use super::line::{Entry, Offsets, Printed, Settlement, Span};
use super::seen::{Place, Printer, Seen};
use super::{Act, Logs, ReportedEnd, Row, dump};
use crate::event::Scalar;
use crate::formats::reading::Role;
use crate::printed::{Remark, Shared};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeSet;

/// The processes that print to a file, by source and name.
#[derive(Debug, Default)]
pub(super) struct Streams {
    /// The source of each heading.
    headings: FxHashMap<String, usize>,
    /// The source of the current line.
    pub(super) source: usize,
    all: FxHashMap<(usize, String), Stream>,
    /// Where kcat last found the ends of partitions.
    ends: FxHashMap<Scalar, i64>,
}

impl Streams {
    pub(super) fn new(source: usize) -> Self {
        Streams { source, ..Streams::default() }
    }

    /// From here on the lines are of this file.
    pub(super) fn turn_to(&mut self, name: &str, source: impl FnOnce() -> usize) {
        self.source = *self.headings.entry(name.to_owned()).or_insert_with(source);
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
    /// The last offset of each topic-partition in the last poll, and the time of its last line.
    polled: FxHashMap<Scalar, i64>,
    polled_at: Option<i64>,
    /// The records that a verifiable consumer printed since its last summary, with their processes.
    uncounted: Vec<(u32, Place)>,
    /// The numbers of rebalances and of other moves in its source at its last record.
    moves: (u64, u64),
    /// The last offset of each topic-partition, and how many lines of its source were unexplained then.
    explained: FxHashMap<Scalar, (i64, usize)>,
    /// The dump that it is printing.
    listing: Option<usize>,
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
        if let Entry::Read(Seen { key, offset, .. }) = said {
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
            Entry::Acknowledged(_) | Entry::GivenUp(..) => (Side::Sends, true),
            Entry::Read(Seen { key, offset, .. }) => {
                (Side::Reads, self.stood.get(&(Side::Reads, key.clone())) < Some(offset))
            }
            Entry::Counted(..) => (Side::Reads, !self.named),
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

impl Logs {
    /// Adds what a line says. `is_cut` says that a message interrupted it.
    pub(super) fn add(&mut self, streams: &mut Streams, printed: Printed, is_cut: bool) {
        let Printed { mut process, time, said } = printed;
        self.began = self.began.into_iter().chain(time).min();
        let source = streams.source;
        if let Entry::End { key, offset, .. } = &said {
            self.ends.insert(key.clone(), ReportedEnd { offset: *offset, source });
            if streams.ends.insert(key.clone(), *offset) > Some(*offset) {
                self.shorter.insert(key.clone());
            }
        }
        self.sources[source].note(&said);
        // An error may name a record long after the line that showed its arrival.
        if matches!(said, Entry::Read(Seen { by: Printer::Complaint, .. })) {
            process.push('!');
        }
        let stream = streams.all.entry((source, process)).or_default();
        stream.hear(&said, is_cut);
        self.follow(stream, At { source, time }, said);
    }

    fn follow(&mut self, stream: &mut Stream, at: At, said: Entry) {
        let (At { source, time }, polling) = (at, stream.polling.take());
        match said {
            Entry::Began => stream.begin(),
            Entry::Ended => stream.end(),
            Entry::End { key, offset, is_last } => {
                stream.reached.insert(key, offset);
                // Where this message falls among the records depends on buffering, so it ends no poll.
                (stream.is_exiting, stream.polling) = (is_last, polling);
            }
            Entry::Acknowledged(Seen { key, value, offset, record_key, .. }) => {
                let offset = Some(offset).filter(|offset| *offset >= 0);
                self.keyed.extend(
                    offset.zip(record_key).map(|(o, name)| ((key.clone(), o), name.into())),
                );
                stream.separate(Side::Sends, &key, offset.unwrap_or(i64::MAX));
                let process = *stream.producer.get_or_insert_with(|| self.process(source));
                let act = Act::Send { key, value, offset, error: None };
                self.rows.push(Row { time, process, act });
            }
            Entry::GivenUp(Seen { key, value, .. }, error) => {
                let process = *stream.producer.get_or_insert_with(|| self.process(source));
                let act = Act::Send { key, value, offset: None, error: Some(error) };
                self.rows.push(Row { time, process, act });
            }
            Entry::Read(seen) => self.given(stream, polling, at, seen),
            Entry::Committed { offsets, is_ok } => stream.committed(time, offsets, is_ok),
            Entry::Counted(_, spans) => self.counted(stream, at, spans),
            Entry::Assigned(keys) => {
                // A partition that it had and is assigned again was revoked silently: where it resumes is unknown.
                if keys.iter().any(|key| stream.assigned.contains(key)) {
                    stream.assigned.retain(|key| !keys.contains(key));
                    self.subscribe(stream, at);
                }
                stream.commits.assigned(&keys);
                stream.assigned.extend(keys);
                self.subscribe(stream, at);
            }
            Entry::Revoked(keys) => {
                stream.assigned.retain(|key| !keys.contains(key));
                self.subscribe(stream, at);
            }
            // kcat leaves its group before it writes its last records.
            Entry::Rebalanced if stream.is_exiting => stream.polling = polling,
            // A client whose other lines report its assignments continues with those.
            Entry::Rebalanced | Entry::Reassigned | Entry::Sought { .. }
                if stream.assigned.is_empty() =>
            {
                stream.consumer = None;
            }
            Entry::Reset(key) => drop(self.reset.insert(key)),
            Entry::Shares => {
                *stream = Stream {
                    is_mixed: stream.is_mixed,
                    running: stream.running,
                    ..Stream::default()
                };
                self.share(stream, at, Remark::SharePoll, Offsets::new());
            }
            Entry::SharePoll { count, offsets } => self.share_poll(stream, at, count, offsets),
            Entry::ShareAnswer(settlement, offsets) => match settlement {
                Settlement::Final => self.share(stream, at, Remark::ShareSettled, offsets),
                Settlement::Refused => self.share(stream, at, Remark::ShareRefused, offsets),
                Settlement::Open => self.share(stream, at, Remark::ShareSettled, Offsets::new()),
            },
            Entry::Dump(line) => dump::add(&mut self.listings, &mut stream.listing, source, *line),
            Entry::Other | Entry::Rebalanced | Entry::Reassigned | Entry::Sought { .. } => {}
        }
    }

    fn consumer(&mut self, stream: &mut Stream, at: At) -> u32 {
        *stream.consumer.get_or_insert_with(|| self.process(at.source))
    }

    /// A consumer received a record.
    fn given(&mut self, stream: &mut Stream, mut polling: Option<usize>, at: At, seen: Seen) {
        (stream.named, stream.polled_at) = (true, at.time);
        stream.listed.extend(stream.assigned.get(&seen.key).cloned());
        stream.separate(Side::Reads, &seen.key, seen.offset);
        // A client library logs under another name than its application, so its messages count for all of the file.
        let source = &mut self.sources[at.source];
        let now = (source.rebalances, source.moves);
        let before = std::mem::replace(&mut stream.moves, now);
        if before != now && source.is_application(seen.by) {
            (stream.consumer, polling) = (None, None);
        }
        // An unexplained line may stand for records, or for a rebalance.
        if let Some((before, lines)) =
            stream.explained.insert(seen.key.clone(), (seen.offset, source.unexplained.len()))
            && lines < source.unexplained.len()
            && before.saturating_add(1) != seen.offset
        {
            source.holes.extend((before < seen.offset).then(|| (seen.place(), (before, lines))));
            stream.commits.forget(&seen.key);
            (stream.consumer, polling) = (None, None);
        }
        let process = self.consumer(stream, at);
        self.rebalanced.extend((before.0 != now.0).then_some(process));
        self.sharing.extend(seen.is_shared.then_some(process));
        stream.uncounted.extend((seen.by == Printer::Consumer).then(|| (process, seen.place())));
        let behind = stream.commits.behind(process, at.time, (&seen.key, seen.offset));
        let polling = polling.filter(|_| behind.is_none());
        self.rows.extend(behind.into_iter().flatten());
        // A record belongs to the poll of the line before, unless it is at or below one of that poll: no poll goes back, so another
        // consumer printed it.
        if let Some(row) = polling
            && let Act::Poll(records) = &mut self.rows[row].act
            && stream.polled.insert(seen.key.clone(), seen.offset) < Some(seen.offset)
        {
            records.push(seen);
            stream.polling = Some(row);
            return;
        }
        stream.polling = Some(self.rows.len());
        stream.polled = FxHashMap::from_iter([seen.place()]);
        self.rows.push(Row { time: at.time, process, act: Act::Poll(vec![seen]) });
    }

    fn counted(&mut self, stream: &mut Stream, at: At, mut spans: Vec<Span>) {
        spans.retain(|(key, ..)| !stream.listed.contains(key));
        stream.uncounted.clear();
        let named = stream.named;
        // The count of one client may follow that of another, which named its records as well.
        stream.named &= stream.is_mixed;
        if !named && !spans.is_empty() {
            let process = self.consumer(stream, at);
            self.rows.push(Row { time: at.time, process, act: Act::Count(spans) });
        }
    }

    fn subscribe(&mut self, stream: &mut Stream, at: At) {
        stream.listed.clear();
        // It is unknown whose partitions these are, and which client continues.
        if stream.is_mixed {
            stream.consumer = None;
            return;
        }
        let process = self.consumer(stream, at);
        let act = Act::Subscribe(stream.assigned.iter().cloned().collect());
        self.rows.push(Row { time: at.time, process, act });
    }

    /// A member of a share group sums up a poll. The summary has each offset once and in order, whatever the poll returned.
    fn share_poll(&mut self, stream: &mut Stream, at: At, count: usize, mut offsets: Offsets) {
        let printed = std::mem::take(&mut stream.uncounted);
        self.sharing.extend(printed.iter().map(|(process, _)| *process));
        if printed.is_empty() {
            let records = offsets.iter().flat_map(|(key, offsets)| {
                offsets.iter().map(|offset| Seen::at(key.clone(), *offset, Printer::ShareConsumer))
            });
            let (process, act) = (self.consumer(stream, at), Act::Poll(records.collect()));
            self.rows.push(Row { time: at.time, process, act });
        } else if printed.len() == count && !stream.is_mixed && stream.polled_at <= at.time {
            offsets.clear();
            printed.into_iter().for_each(|(_, (key, at))| offsets.entry(key).or_default().push(at));
        }
        self.share(stream, at, Remark::SharePoll, offsets);
    }

    /// Notes what a member of a share group says of these records.
    fn share(&mut self, stream: &mut Stream, at: At, remark: fn(Shared) -> Remark, all: Offsets) {
        let process = self.consumer(stream, at);
        self.sharing.insert(process);
        // Among clients without names, each line may be another one's.
        let member = if stream.is_mixed { self.process(at.source) } else { process };
        let source = &self.sources[at.source];
        let group = match &source.role {
            Some(Role::Group(name)) if !stream.is_mixed => {
                Some(self.groups.insert_full(name.clone()).0)
            }
            _ => None,
        };
        for (key, offsets) in all {
            let (key, file) = (key.to_string(), source.name.clone());
            self.remarks.push((at.time, remark(Shared { key, file, member, group, offsets })));
        }
    }
}

/// Where and when a line was printed.
#[derive(Debug, Clone, Copy)]
struct At {
    source: usize,
    time: Option<i64>,
}
