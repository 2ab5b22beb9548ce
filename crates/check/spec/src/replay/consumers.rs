//! The consumers and groups of the obvious execution. Their moves are those of [`model`](crate::model) that change nothing else.

use super::log::Log;
use crate::trace::{
    Change, Consumer, Destination, Group, Offset, Operation, Outcome, Record, Request, Reset, Row,
    Transaction,
};
use perjury_history::Claim;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, BTreeSet};

/// How many of the commits during a look-up are tried.
const COMMITS_MAX: usize = 64;

/// A consumer may look up its group's offset from this row on.
#[derive(Debug, Clone, Copy)]
struct Restart {
    since: Row,
    /// Whether it may disregard that offset.
    may_reset: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Hold {
    #[default]
    New,
    Owned,
    Adrift,
    Open,
}

#[derive(Debug, Clone, Copy, Default)]
struct Reader {
    at: Option<Offset>,
    restart: Option<Restart>,
    hold: Hold,
    is_excluded: bool,
    may_go_back: bool,
    may_go_on: bool,
    /// Its last completion.
    last: Row,
}

/// A consumer that gets to an offset in a way which only the whole log and all commits can explain.
#[derive(Debug, Clone, Copy)]
struct Jump {
    by: Consumer,
    from: Option<Offset>,
    to: Offset,
    restart: Option<Restart>,
    now: Row,
}

/// The last transaction of a process.
#[derive(Debug, Clone, Copy)]
struct Running {
    id: Transaction,
    /// The highest offset that it read with `read_committed`.
    read_to: Offset,
    has_sent: bool,
}

#[derive(Debug, Default)]
pub(super) struct Consumers {
    lacks: BTreeSet<Claim>,
    readers: FxHashMap<u32, Reader>,
    transactions: FxHashMap<u32, Running>,
    jumps: Vec<Jump>,
    /// The confirmed commits, with their completions.
    commits: BTreeMap<Group, Vec<(Row, Offset)>>,
    /// What clients were told of groups, with the rows of their queries.
    answers: Vec<(Group, (Row, Row), Option<Offset>)>,
}

impl Reader {
    fn expect_rebalance(&mut self, since: Row) {
        self.restart.get_or_insert(Restart { since, may_reset: false });
    }

    fn place(&mut self, by: &Operation, consumer: &Consumer, to: Destination) {
        let to = match by.outcome {
            Outcome::Ok => to,
            Outcome::Unknown => Destination::Anywhere,
            Outcome::Fail => return,
        };
        match to {
            Destination::Earlier => self.may_go_back = true,
            Destination::Later => self.may_go_on = true,
            Destination::Partition | Destination::Group => {
                let pending = self.restart.filter(|_| self.hold != Hold::New);
                let since = pending.map_or(by.invoked, |restart| restart.since);
                self.restart = Some(Restart { since, may_reset: true });
                self.hold = if self.hold == Hold::New { Hold::Open } else { self.hold };
            }
            Destination::Elsewhere => (self.at, self.hold) = (None, Hold::New),
            Destination::Anywhere => self.hold = Hold::Adrift,
            Destination::Beginning | Destination::Offset(_) => {
                self.at = Some(if let Destination::Offset(offset) = to { offset } else { 0 });
                let restart = Restart { since: by.invoked, may_reset: false };
                self.restart = consumer.is_silent.then_some(restart);
                self.hold = if self.hold == Hold::Owned { Hold::Owned } else { Hold::Open };
            }
        }
        if !matches!(to, Destination::Earlier | Destination::Later) {
            self.is_excluded = to == Destination::Elsewhere;
        }
    }

    /// Whether it may get to this offset whatever the log holds. Something unrecorded may have moved it if it `begins` a poll.
    fn is_free(&self, by: &Consumer, to: Offset, begins: bool, lacks: &BTreeSet<Claim>) -> bool {
        let is_ahead = self.at.is_none_or(|at| at <= to);
        let restarts = |restart: Restart| {
            (restart.may_reset && by.reset == Reset::Anywhere) || lacks.contains(&Claim::AllCommits)
        };
        let is_unrecorded = |claim: &Claim| match claim {
            Claim::AllSeeks | Claim::OneConsumer => true,
            Claim::AllPolls => is_ahead,
            _ => false,
        };
        self.hold == Hold::Adrift
            || (self.may_go_back && self.at.is_none_or(|at| to < at))
            || (self.may_go_on && is_ahead)
            || self.restart.is_some_and(restarts)
            || (begins && lacks.iter().any(is_unrecorded))
    }
}

/// One consumer during one of its operations.
struct Turn<'a> {
    reader: &'a mut Reader,
    by: Consumer,
    lacks: &'a BTreeSet<Claim>,
    jumps: &'a mut Vec<Jump>,
    log: &'a mut Log,
    now: Row,
}

impl Turn<'_> {
    /// Takes it to an offset other than its position. `cell` is that of the record which it receives there.
    fn arrive(&mut self, to: Offset, cell: Option<usize>, begins: bool) {
        let Reader { at: from, restart, .. } = *self.reader;
        if self.reader.is_free(&self.by, to, begins, self.lacks) {
            return;
        }
        let passed = from.and_then(|from| u8::try_from(to.checked_sub(from)?).ok());
        match cell.zip(passed).filter(|_| restart.is_none()) {
            Some((cell, passed)) => self.log.pass(cell, passed, self.by.passes()),
            None => self.jumps.push(Jump { by: self.by, from, to, restart, now: self.now }),
        }
    }

    /// Returns the highest offset of these records.
    fn poll(&mut self, since: Row, changes: &[Change], records: &[Record]) -> Option<Offset> {
        let (by_group, level) = (Restart { since, may_reset: false }, self.by.passes());
        let reader = &mut *self.reader;
        let is_gained = reader.hold != Hold::Owned && changes.first() == Some(&Change::Assigned);
        let is_shaken = changes.len() > usize::from(is_gained);
        if is_gained && reader.hold != Hold::Adrift {
            reader.at = reader.at.filter(|_| self.by.may_stay);
            (reader.restart, reader.hold) = (Some(by_group), Hold::Owned);
        } else if is_shaken {
            reader.expect_rebalance(since);
        }
        if reader.is_excluded && !records.is_empty() {
            self.log.give_up();
        }
        let (mut next, mut highest) = (reader.at, None);
        for record in records {
            let cell = self.log.show(*record, level);
            if next != Some(record.offset) {
                self.reader.at = next;
                self.arrive(record.offset, cell, highest.is_none() || is_shaken);
            }
            if highest.is_none() {
                let reader = &mut *self.reader;
                (reader.may_go_back, reader.may_go_on) = (false, false);
                reader.hold = if reader.hold == Hold::Adrift { Hold::Open } else { reader.hold };
                reader.restart = is_shaken.then_some(by_group);
            }
            (next, highest) =
                (Some(record.offset.saturating_add(1)), highest.max(Some(record.offset)));
        }
        if let Some(last) = highest {
            self.log.reach(self.now, last.saturating_add(1), level);
        }
        let reader = &mut *self.reader;
        reader.at = next;
        if self.by.is_silent {
            reader.expect_rebalance(since);
        }
        let Some(&last) = changes.last() else { return highest };
        if reader.hold != Hold::Adrift {
            reader.hold = if last == Change::Assigned { Hold::Owned } else { Hold::Open };
        }
        if last == Change::Assigned && is_shaken && records.is_empty() {
            reader.restart = Some(by_group);
            reader.at = next.filter(|_| self.by.may_stay || !changes.contains(&Change::Revoked));
        }
        highest
    }
}

impl Consumers {
    pub(super) fn new(lacks: BTreeSet<Claim>) -> Self {
        Consumers { lacks, ..Consumers::default() }
    }

    /// The highest offset that the transaction of this send has read. Its own records are hidden from it.
    pub(super) fn read_in(&mut self, send: &Operation) -> Offset {
        let Some(id) = send.transaction else { return -1 };
        let own = self.transaction(send.process, id);
        own.has_sent = true;
        own.read_to
    }

    fn transaction(&mut self, process: u32, id: Transaction) -> &mut Running {
        let new = Running { id, read_to: -1, has_sent: false };
        let last = self.transactions.entry(process).or_insert(new);
        *last = if last.id == id { *last } else { new };
        last
    }

    /// Adds an operation of a consumer or about a group, which completes in this row.
    pub(super) fn add(&mut self, log: &mut Log, operation: &Operation, now: Row) {
        let since = operation.invoked;
        let by = match operation.request {
            Request::Poll(by, ..) | Request::Place(by, _) | Request::Position(by, _) => by,
            Request::Commit(group, offset) if operation.outcome == Outcome::Ok => {
                return self.commits.entry(group).or_default().push((now, offset));
            }
            Request::Committed(group, _, offset) => {
                return self.answers.push((group, (since, now), offset));
            }
            _ => return,
        };
        let new =
            || Reader { restart: Some(Restart { since, may_reset: true }), ..Reader::default() };
        let reader = self.readers.entry(operation.process).or_insert_with(new);
        if std::mem::replace(&mut reader.last, now) > now {
            log.give_up();
        }
        let mut turn = Turn { reader, by, lacks: &self.lacks, jumps: &mut self.jumps, log, now };
        match &operation.request {
            Request::Place(_, to) => turn.reader.place(operation, &by, *to),
            Request::Position(_, to) if turn.reader.at.is_none_or(|at| at < *to) => {
                turn.arrive(*to, None, true);
            }
            Request::Poll(_, changes, records) => {
                let highest = turn.poll(since, changes, records);
                let id = operation.transaction.filter(|_| by.passes() == ReadCommitted);
                if let Some((id, highest)) = id.zip(highest) {
                    let own = self.transaction(operation.process, id);
                    own.read_to = own.read_to.max(highest);
                    if own.has_sent {
                        log.give_up();
                    }
                }
            }
            _ => {}
        }
    }

    /// Checks the jumps and the answers about groups.
    pub(super) fn verify(mut self, log: &mut Log) {
        self.commits.values_mut().for_each(|all| all.sort_by_key(|(row, _)| *row));
        for jump in &self.jumps {
            if !self.explains(log, jump) {
                log.fail_to_read(jump.to);
            }
        }
        for &(group, rows, offset) in &self.answers {
            if !self.stored(group, rows).any(|stored| stored == offset) {
                log.give_up();
            }
        }
    }

    /// The offsets that a group had at some time between two rows, the latest first.
    fn stored(
        &self,
        group: Group,
        (since, now): (Row, Row),
    ) -> impl Iterator<Item = Option<Offset>> {
        let all = self.commits.get(&group).map_or(&[][..], Vec::as_slice);
        let first = all.partition_point(|(row, _)| *row <= since);
        let counts = (first..=all.partition_point(|(row, _)| *row < now)).rev().take(COMMITS_MAX);
        counts.map(|count| count.checked_sub(1).map(|last| all[last].1))
    }

    fn explains(&self, log: &Log, &Jump { by, from, to, restart, now }: &Jump) -> bool {
        let starts = log.lowest_start(to, by.passes())..=to;
        if from.is_some_and(|from| starts.contains(&from)) {
            return true;
        }
        let Some(Restart { since, may_reset }) = restart else { return false };
        let is_end = || log.may_end_at(since, to, ReadUncommitted);
        let is_reset = match by.reset {
            Reset::Anywhere => true,
            Reset::Earliest => starts.contains(&0),
            Reset::Latest => is_end(),
            Reset::Either => starts.contains(&0) || is_end(),
        };
        let fits = |stored: Option<Offset>| stored.map_or(is_reset, |at| starts.contains(&at));
        (is_reset && may_reset) || self.stored(by.group, (since, now)).any(fits)
    }
}
