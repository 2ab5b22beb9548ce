//! What the whole trace of a partition says, arranged for look-up. It tells the search which moves are worth trying: an offset that a
//! consumer will read has to be filled with the value that it will find there.

use crate::trace::{
    Ack, Change, Consumer, Datum, Destination, Group, Offset, Operation, Outcome, Partition,
    Producer, Request, Reset, Row, Topic, Transaction, Write,
};
use perjury_history::{Acks, Claim, IsolationLevel};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A write, by its place in [`Known::writes`].
pub(crate) type WriteId = usize;

/// The outcomes given to transactions whose clients did not learn them.
pub(crate) type Fates = BTreeMap<Transaction, Outcome>;

/// A write with its operation.
#[derive(Debug, Clone)]
pub(crate) struct Sent<'t> {
    pub(crate) operation: &'t Operation,
    pub(crate) producer: Producer,
    pub(crate) write: Write,
    /// All writes of the operation.
    pub(crate) batch: Range<WriteId>,
}

impl Sent<'_> {
    /// Whether it was acknowledged once every in-sync replica had it.
    pub(crate) fn is_durable(&self) -> bool {
        self.producer.acks == Acks::All && self.write.ack != Ack::None
    }

    /// Whether no attempt to send it reached a log.
    pub(crate) fn is_refused(&self) -> bool {
        self.operation.outcome == Outcome::Fail
            && self.operation.transaction.is_none()
            && self.write.ack == Ack::None
    }
}

/// What an offset must hold.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shown {
    pub(crate) value: Datum,
    /// The write that was acknowledged there.
    pub(crate) write: Option<WriteId>,
}

/// An operation that moves a consumer which commits by itself.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Moving<'t> {
    pub(crate) by: &'t Consumer,
    /// The positions through which it may go.
    pub(crate) from: Offset,
    pub(crate) to: Offset,
}

/// Things that last from one row to before another, by the number of bits of their durations. So a long one slows no look-up of the others.
#[derive(Debug)]
pub(crate) struct InProgress<T>(BTreeMap<u32, Vec<(Range<Row>, T)>>);

impl<T> Default for InProgress<T> {
    fn default() -> Self {
        InProgress(BTreeMap::new())
    }
}

impl<T> InProgress<T> {
    /// Adds one that begins no earlier than the last.
    fn add(&mut self, rows: Range<Row>, one: T) {
        self.0.entry(Row::BITS - rows.len().leading_zeros()).or_default().push((rows, one));
    }

    /// The items that are in progress in this row.
    pub(crate) fn at(&self, row: Row) -> impl Iterator<Item = &T> {
        self.0.iter().flat_map(move |(&bits, all)| {
            let begun = &all[..all.partition_point(|(rows, _)| rows.start <= row)];
            let near = begun
                .iter()
                .rev()
                .take_while(move |(rows, _)| (row - rows.start).unbounded_shr(bits) == 0);
            near.filter(move |(rows, _)| row < rows.end).map(|(_, one)| one)
        })
    }
}

/// An offset that only grows, by the row from which it holds.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rising(pub(crate) Vec<(Row, Offset)>);

impl Rising {
    fn of(mut steps: Vec<(Row, Offset)>) -> Self {
        steps.sort_unstable();
        let mut rising = Rising::default();
        steps.into_iter().for_each(|(row, offset)| rising.raise(row, offset));
        rising
    }

    pub(crate) fn raise(&mut self, row: Row, offset: Offset) {
        if offset > self.last() {
            self.0.push((row, offset));
        }
    }

    pub(crate) fn last(&self) -> Offset {
        self.0.last().map_or(0, |(_, offset)| *offset)
    }

    /// Its height before this row.
    pub(crate) fn before(&self, row: Row) -> Offset {
        let steps = self.0.partition_point(|(from, _)| *from < row);
        steps.checked_sub(1).map_or(0, |last| self.0[last].1)
    }
}

/// One partition's trace, under the assumptions of one search.
#[derive(Debug, Default)]
pub(crate) struct Known<'t> {
    pub(crate) topic: Topic,
    pub(crate) lacks: BTreeSet<Claim>,
    pub(crate) fates: Fates,
    /// The operations that completed, in that order, each with its writes.
    pub(crate) completions: Vec<(Row, &'t Operation, Range<WriteId>)>,
    /// For each completion, the earliest invocation among it and those after it.
    pub(crate) open_since: Vec<Row>,
    /// All writes, in the order of their invocations; the lists below keep that order.
    pub(crate) writes: Vec<Sent<'t>>,
    pub(crate) by_value: FxHashMap<Datum, Vec<WriteId>>,
    pub(crate) by_key: FxHashMap<Option<Datum>, Vec<WriteId>>,
    /// The writes that must be in the log, at an offset that nobody may have seen.
    pub(crate) floating: Vec<WriteId>,
    pub(crate) shown: FxHashMap<Offset, Shown>,
    /// The highest offset at which each value is shown.
    pub(crate) last_shown: FxHashMap<Datum, Offset>,
    /// The offsets of the records that `read_committed` consumers received, where some sends are not recorded.
    pub(crate) not_aborted: FxHashSet<Offset>,
    /// Every offset that the trace names. Between two of them all offsets are alike.
    pub(crate) landmarks: BTreeSet<Offset>,
    /// The offsets between two records of one poll, as ranges by their starts.
    spanned: BTreeMap<Offset, Offset>,
    /// The first invocation of a commit of each offset that may have been stored.
    pub(crate) first_commits: FxHashMap<(Group, Offset), Row>,
    /// These commits, by whether their clients learned that they were.
    pub(crate) confirmed: InProgress<((Group, Offset), &'t Operation)>,
    pub(crate) unconfirmed: BTreeMap<(Group, Offset), Vec<&'t Operation>>,
    /// Below which offset a deletion was requested, and was confirmed.
    pub(crate) deleting: Rising,
    pub(crate) deleted: Rising,
    /// Rows until which the log of the steady replica began at an offset or earlier. Both rise.
    uncut: Vec<(Row, Offset)>,
    /// The invocation of the operation that moved each consumer to the beginning, until it receives a record.
    rewound: FxHashMap<u32, Row>,
    /// How far leaders alone have acknowledged records.
    pub(crate) told: Rising,
    /// How far the log may extend, by the records that were sent.
    pub(crate) extent: Rising,
    /// From when a transaction may have a record at an offset that nobody saw.
    pub(crate) unplaced_transaction: Option<Row>,
    /// The first invocation and the last completion of each process.
    first_use: FxHashMap<u32, Row>,
    pub(crate) last_use: FxHashMap<u32, Row>,
    /// The groups whose members commit by themselves.
    pub(crate) automatic: BTreeSet<Group>,
    /// What moves these members.
    pub(crate) moving: InProgress<Moving<'t>>,
    /// Whether the log may have records of aborted transactions.
    pub(crate) may_abort: bool,
    /// Whether somebody looks up committed offsets without waiting for transactions.
    pub(crate) reads_unstable: bool,
}

impl<'t> Known<'t> {
    pub(crate) fn new(
        of: &'t Partition,
        topic: Topic,
        lacks: &BTreeSet<Claim>,
        fates: &Fates,
    ) -> Self {
        let mut known =
            Known { topic, lacks: lacks.clone(), fates: fates.clone(), ..Known::default() };
        let mut operations: Vec<(usize, &Operation)> = of.operations.iter().enumerate().collect();
        operations.sort_by_key(|(_, operation)| operation.invoked);
        let mut completions = Vec::new();
        for (place, operation) in operations {
            let batch = known.add_writes(operation);
            known.add(operation);
            known.add_moving(operation);
            completions.extend(operation.completed.map(|row| (place, (row, operation, batch))));
        }
        completions.sort_by_key(|(place, (row, ..))| (*row, *place));
        known.completions = completions.into_iter().map(|(_, completion)| completion).collect();
        let mut since = Row::MAX;
        for (row, operation, _) in known.completions.iter().rev() {
            since = since.min(operation.invoked);
            known.open_since.push(since);
            known.last_use.entry(operation.process).or_insert(*row);
        }
        known.open_since.reverse();
        known.deleting = Rising::of(std::mem::take(&mut known.deleting.0));
        known.deleted = Rising::of(std::mem::take(&mut known.deleted.0));
        known.told = Rising::of(std::mem::take(&mut known.told.0));
        known.uncut.sort_unstable();
        for at in (1..known.uncut.len()).rev() {
            known.uncut[at - 1].1 = known.uncut[at - 1].1.min(known.uncut[at].1);
        }
        known.place_writes();
        known
    }

    /// Whether the log that this operation saw may have been replaced.
    pub(crate) fn is_lossy(&self, row: Row) -> bool {
        self.topic.lossy_from.is_some_and(|from| from <= row)
    }

    /// Whether the log in which this process reads is known to begin at this offset or earlier in this row.
    pub(crate) fn is_uncut(&self, process: u32, row: Row, offset: Offset) -> bool {
        let next = self.uncut.get(self.uncut.partition_point(|(until, _)| *until < row));
        next.is_some_and(|(_, beginning)| *beginning <= offset)
            && self.topic.steady_from.is_some_and(|from| from <= self.first_use[&process])
    }

    /// Whether anything but an abort may keep a record from consumers.
    pub(crate) fn removes_records(&self) -> bool {
        let Topic { compacted, ages, keeps, .. } = self.topic;
        compacted || ages || keeps.is_some() || !self.deleting.0.is_empty()
    }

    /// Whether one poll has records on both sides of this offset, and none there.
    pub(crate) fn is_spanned(&self, offset: Offset) -> bool {
        self.spanned.range(..=offset).next_back().is_some_and(|(_, to)| offset < *to)
    }

    /// How the transaction of this operation, or else the operation, ends.
    pub(crate) fn outcome(&self, operation: &Operation) -> Outcome {
        let given = operation.transaction.and_then(|id| self.fates.get(&id));
        given.copied().unwrap_or(operation.outcome)
    }

    /// Those of these writes that were invoked before this row.
    pub(crate) fn invoked<'a>(&self, all: Option<&'a Vec<WriteId>>, row: Row) -> &'a [WriteId] {
        let all = all.map_or(&[][..], Vec::as_slice);
        &all[..all.partition_point(|id| self.writes[*id].operation.invoked <= row)]
    }

    fn add_writes(&mut self, operation: &'t Operation) -> Range<WriteId> {
        let Request::Send(producer, writes) = &operation.request else { return 0..0 };
        let batch = self.writes.len()..self.writes.len() + writes.len();
        for (id, write) in batch.clone().zip(writes.iter().copied()) {
            let sent = Sent { operation, producer: *producer, write, batch: batch.clone() };
            if let (Ack::At(offset), true) = (write.ack, sent.is_durable()) {
                self.show(operation, offset, Shown { value: write.value, write: Some(id) });
            } else if let Ack::At(offset) = write.ack {
                self.told.0.extend(operation.completed.map(|row| (row, offset.saturating_add(1))));
            }
            if !sent.is_refused() {
                self.by_value.entry(write.value).or_default().push(id);
                self.by_key.entry(write.key).or_default().push(id);
            }
            self.writes.push(sent);
        }
        batch
    }

    fn add(&mut self, operation: &'t Operation) {
        let may_happen = operation.outcome != Outcome::Fail;
        let is_new = !self.first_use.contains_key(&operation.process);
        self.first_use.entry(operation.process).or_insert(operation.invoked);
        if let Request::Place(_, to) = operation.request
            && operation.outcome == Outcome::Ok
            && (to == Destination::Beginning
                || (matches!(to, Destination::Partition | Destination::Group) && is_new))
        {
            self.rewound.insert(operation.process, operation.invoked);
        }
        if let Request::Place(by, _) | Request::Poll(by, ..) = &operation.request {
            self.automatic.extend(by.commits_itself.then_some(by.group));
        }
        match &operation.request {
            Request::Send(..) => {
                self.may_abort |=
                    operation.transaction.is_some() && operation.outcome != Outcome::Ok
            }
            Request::Poll(consumer, changes, records) => {
                let is_whole = operation.completed.is_some_and(|row| !self.is_lossy(row));
                let pairs = records.windows(2).filter(|_| changes.is_empty() && is_whole);
                let gaps = pairs.map(|pair| (pair[0].offset.saturating_add(1), pair[1].offset));
                self.spanned.extend(gaps.filter(|(from, to)| from < to));
                for record in records {
                    self.show(operation, record.offset, Shown { value: record.value, write: None });
                }
                let is_partial = [Claim::AllProducers, Claim::StartedEmpty]
                    .iter()
                    .any(|claim| self.lacks.contains(claim));
                if is_partial && consumer.isolation == IsolationLevel::ReadCommitted {
                    self.not_aborted.extend(records.iter().map(|record| record.offset));
                }
                if let Some(first) = records.first().filter(|_| is_whole)
                    && let Some(since) = self.rewound.remove(&operation.process)
                {
                    self.uncut.push((since, first.offset));
                }
                self.reads_unstable |= consumer.isolation == IsolationLevel::ReadUncommitted;
            }
            Request::Commit(group, offset) if may_happen => {
                self.add_commit(operation, (*group, *offset))
            }
            Request::Committed(_, isolation, offset) => {
                self.reads_unstable |= *isolation == IsolationLevel::ReadUncommitted;
                self.landmarks.extend(*offset);
            }
            Request::Delete(below) if may_happen => {
                self.deleting.0.push((operation.invoked, below.unwrap_or(Offset::MAX)));
                let confirmed = operation.completed.filter(|_| operation.outcome == Outcome::Ok);
                self.deleted.0.extend(confirmed.zip(*below));
                self.landmarks.extend(*below);
            }
            Request::Beginning(offset) => {
                self.uncut.extend(operation.completed.map(|_| (operation.invoked, *offset)));
                self.landmarks.insert(*offset);
            }
            Request::Place(_, Destination::Offset(offset))
            | Request::Position(_, offset)
            | Request::End(_, _, offset) => drop(self.landmarks.insert(*offset)),
            Request::Place(..) | Request::Commit(..) | Request::Delete(_) => {}
        }
    }

    fn add_commit(&mut self, commit: &'t Operation, at: (Group, Offset)) {
        self.first_commits.entry(at).or_insert(commit.invoked);
        self.landmarks.insert(at.1);
        if commit.outcome != Outcome::Ok {
            self.unconfirmed.entry(at).or_default().push(commit);
        } else if let Some(row) = commit.completed {
            self.confirmed.add(commit.invoked..row, (at, commit));
        }
    }

    fn add_moving(&mut self, operation: &'t Operation) {
        let start = |by: &Consumer| if by.reset == Reset::Earliest { 0 } else { Offset::MAX };
        let (by, from, to) = match &operation.request {
            Request::Poll(by, changes, records) => {
                let offsets = || records.iter().map(|record| record.offset);
                let to = offsets().max().map(|last| last.saturating_add(1));
                match offsets().min().zip(to) {
                    _ if changes.contains(&Change::Assigned) => (by, 0, to.unwrap_or(start(by))),
                    Some((from, to)) => (by, from, to),
                    None => return,
                }
            }
            Request::Place(by, Destination::Partition) => (by, 0, start(by)),
            Request::Place(by, Destination::Beginning) => (by, 0, 0),
            Request::Place(by, Destination::Offset(offset)) => (by, *offset, *offset),
            Request::Place(by, Destination::Anywhere) => (by, 0, Offset::MAX),
            _ => return,
        };
        if by.commits_itself {
            let rows = operation.invoked..operation.completed.unwrap_or(Row::MAX);
            self.moving.add(rows, Moving { by, from, to });
        }
    }

    fn show(&mut self, by: &Operation, offset: Offset, shown: Shown) {
        let is_old = |there: &Shown| there.value == shown.value && shown.write.is_none();
        if by.completed.is_none_or(|row| self.is_lossy(row))
            || self.shown.get(&offset).is_some_and(is_old)
        {
            return;
        }
        let there = self.shown.entry(offset).or_insert(shown);
        if there.write.is_none() && shown.write.is_some() {
            *there = shown;
        }
        let last = self.last_shown.entry(shown.value).or_insert(offset);
        *last = offset.max(*last);
        self.landmarks.insert(offset);
    }

    /// Notes what follows from the writes whose offsets nobody was told.
    fn place_writes(&mut self) {
        let (mut highest, mut unplaced) = (0, 0);
        for (id, sent) in self.writes.iter().enumerate().filter(|(_, sent)| !sent.is_refused()) {
            let (operation, value) = (sent.operation, sent.write.value);
            let seen = self.last_shown.get(&value).copied();
            let told = if let Ack::At(offset) = sent.write.ack { Some(offset) } else { None };
            let is_plain = !sent.producer.repeats && self.by_value[&value].len() == 1;
            let is_placed = told.is_some() || (seen.is_some() && is_plain);
            let is_committed =
                operation.transaction.is_some() && self.outcome(operation) == Outcome::Ok;
            if !is_placed && (sent.is_durable() || is_committed) {
                self.floating.push(id);
            }
            if !is_placed && operation.transaction.is_some() {
                self.unplaced_transaction.get_or_insert(operation.invoked);
            }
            highest = told.max(seen).map_or(highest, |last| last.saturating_add(1).max(highest));
            unplaced += i64::from(!is_placed || sent.producer.repeats);
            self.extent.raise(operation.invoked, highest.saturating_add(unplaced));
        }
    }
}
