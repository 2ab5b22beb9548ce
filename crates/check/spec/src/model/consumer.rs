//! A consumer: it receives every record from its position on, in order, and what else may change that position.

use super::group::{Lookup, Offsets, Source};
use super::removal::Passage;
use super::{Impossible, Model, Step};
use crate::moves::{Ground, Move};
use crate::trace::{Change, Consumer, Destination, Offset, Operation, Outcome, Record, Reset, Row};
use perjury_history::{Claim, IsolationLevel};

/// What is known of a consumer's position.
#[derive(Debug, Clone, Copy, Hash)]
pub(super) struct Reader {
    /// The position from which it may go on.
    pub(super) at: Option<Offset>,
    /// How it may take a new one instead.
    pub(super) restart: Option<Restart>,
    /// Whether its application may have moved it back since its last record.
    may_go_back: bool,
    /// Whether it may have received more since then.
    may_go_on: bool,
    hold: Hold,
    /// Whether it uses `read_committed`, once that has been chosen for one that [may](Consumer::may_hide).
    hides: Option<bool>,
    /// The rows between which its group last gave it the partition.
    pub(super) assigned: (Row, Row),
    /// Records below this offset were deleted before it can have fetched them.
    deleted: Offset,
    /// The log has ended here or later since its application last moved it.
    end: Offset,
}

/// Whether a consumer has the partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Hold {
    /// Its group gave it the partition.
    Owned,
    /// Its application assigned other partitions.
    Excluded,
    /// Its application moved it, and nobody knows where.
    Adrift,
    /// Nothing has moved it yet.
    New,
    /// None of these.
    Open,
}

/// A consumer takes a new position at some time from `since` on.
#[derive(Debug, Clone, Copy, Hash)]
pub(super) struct Restart {
    pub(super) since: Row,
    /// Whether it starts at its group's offset, if there is one.
    asks_group: bool,
    /// Whether it may disregard that offset, since it may have no group.
    may_reset: bool,
}

impl Reader {
    /// Its group may move it from this row on, besides what may move it already.
    fn expect_rebalance(&mut self, since: Row) {
        self.restart.get_or_insert(Restart::by_group(since)).asks_group = true;
    }
}

impl Restart {
    fn by_group(since: Row) -> Self {
        Restart { since, asks_group: true, may_reset: false }
    }

    fn by_application(since: Row) -> Self {
        Restart { since, asks_group: true, may_reset: true }
    }
}

/// For a consumer that has no position and no committed offset, or one that is outside the log.
pub static RESET: Move = Move {
    name: "reset",
    what: "A consumer without a position, or with one outside the log, starts where auto.offset.reset says",
    ground: Ground::Source("Kafka consumer configuration, auto.offset.reset"),
};

/// Once after each assignment; at any time for a member that does not record its assignments.
pub static REBALANCE: Move = Move {
    name: "rebalance",
    what: "A consumer that is given a partition, by a rebalance or an assign, starts at its group's committed offset",
    ground: Ground::Source("Kafka consumer, offsets and consumer position; consumer groups"),
};

/// To the offset that an operation names.
pub static SEEK: Move = Move {
    name: "seek",
    what: "A consumer continues at the offset that its application asks for",
    ground: Ground::Source("Kafka consumer, seek"),
};

/// After [`Destination::Anywhere`].
pub static NEW_POSITION: Move = Move {
    name: "new-position",
    what: "Each consumer has its own position, so a client that restarts, replaces or moves its consumer may continue anywhere",
    ground: Ground::Source("Kafka consumer, offsets and consumer position"),
};

/// After [`Destination::Earlier`].
pub static REWIND: Move = Move {
    name: "rewind",
    what: "After an operation that did not succeed, an application may move its consumer back to read the records again",
    ground: Ground::Source("librdkafka, examples/transactions.c; Kafka consumer, seek"),
};

/// For the records of a poll whose operation is not ok.
pub static POSITION_KEPT: Move = Move {
    name: "position-kept",
    what: "A consumer advances past the records that it returns, and an abort or a failure afterwards does not move it back",
    ground: Ground::Source("Kafka consumer, offsets and consumer position"),
};

/// After [`Destination::Later`].
pub static UNANSWERED_POLL: Move = Move {
    name: "unanswered-poll",
    what: "A poll whose outcome is unknown may have returned records, and advanced its consumer past them",
    ground: Ground::Source("Kafka consumer, offsets and consumer position"),
};

/// For a transaction that was aborted, or that the poll is part of.
pub static UNCOMMITTED_READ: Move = Move {
    name: "uncommitted-read",
    what: "A read_uncommitted consumer receives the records of open and of aborted transactions",
    ground: Ground::Source("Kafka consumer configuration, isolation.level"),
};

/// Forwards, between polls.
pub static UNRECORDED_POLL: Move = Move {
    name: "unrecorded-poll",
    what: "The consumer may have received records in a poll that the history lacks",
    ground: Ground::Unless(Claim::AllPolls),
};

/// Anywhere, between polls.
pub static UNRECORDED_SEEK: Move = Move {
    name: "unrecorded-seek",
    what: "An assignment, a seek or a restart that the history lacks may have moved the consumer",
    ground: Ground::Unless(Claim::AllSeeks),
};

/// Anywhere, between polls.
pub static ANOTHER_CONSUMER: Move = Move {
    name: "another-consumer",
    what: "The process may have polled with another consumer",
    ground: Ground::Unless(Claim::OneConsumer),
};

/// Where a consumer comes from before its next record.
#[derive(Debug, Clone, Copy)]
enum Start<'t> {
    Own(Offset),
    Committed(Offset, Source<'t>),
    /// From this offset, after a reset that the source, if there is one, made necessary.
    Reset(Offset, Option<(Option<Offset>, Source<'t>)>),
}

impl Start<'_> {
    /// Whether taking it changes nothing that a later answer could depend on.
    fn is_free(&self) -> bool {
        match self {
            Start::Own(_) | Start::Reset(_, None) => true,
            Start::Committed(_, source) | Start::Reset(_, Some((_, source))) => source.is_free(),
        }
    }
}

impl<'a> Model<'a> {
    fn reader(&mut self, process: u32) -> &mut Reader {
        self.state.readers.entry(process).or_insert(Reader {
            at: None,
            restart: Some(Restart::by_application(0)),
            may_go_back: false,
            may_go_on: false,
            hold: Hold::New,
            hides: None,
            assigned: (0, 0),
            deleted: 0,
            end: 0,
        })
    }

    /// An application moves its consumer. A request without an answer may have had its effect or not.
    pub(super) fn place(&mut self, by: &Operation, consumer: &Consumer, to: Destination) {
        let (since, known) = (by.invoked, self.known);
        let end = self.least_end(since, IsolationLevel::ReadUncommitted);
        let visible = self.least_end(since, consumer.passes());
        let reader = self.reader(by.process);
        let to = match by.outcome {
            Outcome::Ok => to,
            Outcome::Unknown => Destination::Anywhere,
            Outcome::Fail => return,
        };
        let was = reader.at;
        if was.is_none() && reader.hold != Hold::Adrift {
            reader.deleted = known.deleted.before(since);
        }
        match to {
            Destination::Partition | Destination::Group => {
                let is_new = matches!(reader.hold, Hold::New | Hold::Excluded);
                let pending = reader.restart.filter(|_| !is_new);
                reader.restart = Some(Restart::by_application(pending.map_or(since, |r| r.since)));
                reader.hold = if is_new { Hold::Open } else { reader.hold };
            }
            Destination::Elsewhere => (reader.at, reader.hold) = (None, Hold::Excluded),
            Destination::Earlier => reader.may_go_back = true,
            Destination::Later => reader.may_go_on = true,
            Destination::Anywhere => (reader.hold, reader.hides) = (Hold::Adrift, None),
            Destination::Beginning | Destination::Offset(_) => {
                let offset = if let Destination::Offset(offset) = to {
                    offset
                } else {
                    known.deleted.before(since).min(end)
                };
                let beyond = Restart { since, asks_group: false, may_reset: true };
                reader.restart = (offset > end).then_some(beyond);
                if consumer.is_silent {
                    reader.expect_rebalance(since);
                }
                (reader.at, reader.end) = (Some(offset), visible);
                reader.hold = if reader.hold == Hold::Owned { Hold::Owned } else { Hold::Open };
                if was.is_some_and(|was| was != offset) {
                    self.make(&SEEK);
                }
            }
        }
        match to {
            Destination::Elsewhere | Destination::Earlier => {}
            Destination::Anywhere => self.hold(by.process, consumer, 0, Offset::MAX),
            Destination::Later => self.hold(by.process, consumer, was.unwrap_or(0), Offset::MAX),
            Destination::Beginning => self.hold(by.process, consumer, 0, 0),
            Destination::Offset(offset) => self.hold(by.process, consumer, offset, offset),
            Destination::Group if !consumer.is_silent => {}
            Destination::Partition | Destination::Group => self.hold_start(by, consumer),
        }
    }

    /// A consumer whose level is not certain keeps the one that it has.
    pub(super) fn settled(&mut self, poll: &Operation, consumer: &Consumer) -> Consumer {
        let matters = consumer.passes() != consumer.isolation && self.known.may_abort;
        if !matters || self.may(&ANOTHER_CONSUMER) {
            return *consumer;
        }
        let hides = self.reader(poll.process).hides.or_else(|| self.choices.among(&[false, true]));
        self.reader(poll.process).hides = hides;
        let isolation = if hides == Some(true) { consumer.passes() } else { consumer.isolation };
        Consumer { isolation, may_hide: false, ..*consumer }
    }

    /// A consumer receives records only of the partitions that it was assigned.
    pub(super) fn admit(&mut self, poll: &Operation, records: &[Record]) -> Step {
        if records.is_empty() || self.reader(poll.process).hold != Hold::Excluded {
            return Ok(());
        }
        self.make_any(&[&UNRECORDED_SEEK, &ANOTHER_CONSUMER])
            .ok_or(Impossible::at(None, "the consumer was not assigned the partition"))
    }

    /// A poll. Where its group changes the assignment, the records may be from before or from after each change.
    pub(super) fn poll(
        &mut self,
        poll: &Operation,
        consumer: &Consumer,
        changes: &[Change],
        records: &[Record],
    ) -> Step {
        let (since, deleted) = (poll.invoked, self.known.deleted.before(poll.invoked));
        let assigned = (since, self.now);
        let reader = self.reader(poll.process);
        let is_gained = reader.hold != Hold::Owned && changes.first() == Some(&Change::Assigned);
        let is_shaken = changes.len() > usize::from(is_gained);
        if is_gained && reader.hold != Hold::Adrift {
            let restart = Some(Restart::by_group(since));
            let at = reader.at.filter(|_| consumer.may_stay);
            *reader = Reader { at, restart, hold: Hold::Owned, assigned, deleted, ..*reader };
        } else if is_shaken {
            reader.expect_rebalance(since);
        }
        if changes.contains(&Change::Assigned) {
            reader.assigned.1 = assigned.1;
        }
        self.admit(poll, records)?;
        if poll.outcome != Outcome::Ok && !records.is_empty() {
            self.make(&POSITION_KEPT);
        }
        for (place, record) in records.iter().enumerate() {
            self.receive(poll, consumer, record, place == 0 || is_shaken)?;
            let reader = self.reader(poll.process);
            reader.restart = is_shaken.then_some(Restart::by_group(since));
        }
        let reader = self.reader(poll.process);
        if consumer.is_silent {
            reader.expect_rebalance(since);
        }
        let Some(last) = changes.last() else { return Ok(()) };
        if reader.hold != Hold::Adrift {
            reader.hold = if *last == Change::Assigned { Hold::Owned } else { Hold::Open };
        }
        if *last == Change::Assigned && is_shaken && records.is_empty() {
            reader.restart = Some(Restart::by_group(since));
            if changes.contains(&Change::Revoked) {
                let at = reader.at.filter(|_| consumer.may_stay);
                (reader.at, reader.assigned, reader.deleted) = (at, assigned, deleted);
            }
        }
        if changes.contains(&Change::Assigned) && (is_shaken || records.is_empty()) {
            self.hold_start(poll, consumer);
        }
        Ok(())
    }

    /// A consumer says that its position is this offset.
    pub(super) fn stand(&mut self, by: &Operation, consumer: &Consumer, offset: Offset) -> Step {
        self.reach(offset)?;
        if self.reader(by.process).at.is_some_and(|at| at >= offset) {
            return Ok(());
        }
        self.arrive(by, consumer, offset, true)
    }

    /// One record of a poll. Something unrecorded may have come before it if it `begins` the poll.
    fn receive(&mut self, poll: &Operation, by: &Consumer, record: &Record, begins: bool) -> Step {
        let next = record.offset.saturating_add(1);
        self.reach(next)?;
        let there = self.log.between(record.offset, next).first().copied();
        let entry = there.filter(|entry| entry.value == record.value);
        let wrong = |why| Impossible::at(record.offset, why);
        let entry = entry.ok_or(wrong("the log holds another record"))?;
        let uncommitted = self.transaction_of(&entry).and_then(|writer| {
            let aborted = (self.outcome(writer) == Outcome::Fail)
                .then_some("the record's transaction was aborted");
            aborted.or((writer.transaction == poll.transaction)
                .then_some("the record's transaction was still open"))
        });
        if by.isolation == IsolationLevel::ReadCommitted {
            if let Some(why) = uncommitted {
                return Err(wrong(why));
            }
            entry.write.map_or(Ok(()), |id| self.end_transaction(id))?;
            self.log.settle(self.now, next);
        } else if uncommitted.is_some() {
            self.make(&UNCOMMITTED_READ);
        }
        if record.offset < self.reader(poll.process).deleted {
            return Err(wrong("the record was deleted before the consumer got the partition"));
        }
        self.arrive(poll, by, record.offset, begins)?;
        let reader = self.reader(poll.process);
        (reader.at, reader.may_go_back, reader.may_go_on) = (Some(next), false, false);
        reader.hold = if reader.hold == Hold::Adrift { Hold::Open } else { reader.hold };
        self.advance(poll.process, by, next);
        Ok(())
    }

    /// Takes a consumer to this offset without its receiving a record on the way.
    fn arrive(&mut self, by: &Operation, consumer: &Consumer, to: Offset, begins: bool) -> Step {
        let reader = *self.reader(by.process);
        if reader.at == Some(to) {
            return Ok(());
        }
        let sure = Passage { isolation: consumer.passes(), may_abort: false };
        let any = Passage { may_abort: true, ..sure };
        let is_ahead = reader.at.is_none_or(|at| at <= to);
        let unrecorded = [&UNRECORDED_SEEK, &ANOTHER_CONSUMER, &UNRECORDED_POLL];
        let unrecorded = &unrecorded[..if !begins {
            0
        } else if is_ahead {
            3
        } else {
            2
        }];
        let drifts = [
            (&NEW_POSITION, reader.hold == Hold::Adrift),
            (&REWIND, reader.may_go_back && reader.at.is_none_or(|at| to < at)),
            (&UNANSWERED_POLL, reader.may_go_on && is_ahead),
        ];
        let drift = drifts.into_iter().find_map(|(by, applies)| applies.then_some(by));
        let some = self.starts(&reader, consumer, to, sure, Start::is_free);
        let start = match some.into_iter().find(Start::is_free) {
            Some(start) => start,
            None if self
                .make_any(drift.as_slice())
                .or_else(|| self.make_any(unrecorded))
                .is_some() =>
            {
                Start::Own(to)
            }
            None => {
                let all = self.starts(&reader, consumer, to, any, |_| false);
                let astray = Impossible::at(to, "nothing can have moved the consumer there");
                self.choices.among(&all).ok_or(astray)?
            }
        };
        let from = match start {
            Start::Own(from) => from,
            Start::Committed(from, source) => {
                self.make(&REBALANCE);
                self.look_up(consumer.group, Some(from), source);
                from
            }
            Start::Reset(from, cause) => {
                self.make(&RESET);
                cause
                    .into_iter()
                    .for_each(|(old, source)| self.look_up(consumer.group, old, source));
                from
            }
        };
        if reader.at != Some(from) {
            // Nobody knows what earlier owners had committed last after a reset, or where one of their positions explains the start too.
            let is_held =
                |start: &Start<'a>| matches!(start, Start::Committed(_, Source::Held(..)));
            let is_open = matches!(start, Start::Reset(_, Some((Some(_), _))))
                || (start.is_free()
                    && self.state.groups.get(&consumer.group).is_some_and(Offsets::are_held)
                    && self.starts(&reader, consumer, to, any, is_held).iter().any(is_held));
            if !is_open {
                self.fence(consumer.group, reader.assigned.0);
            }
            let lowest = self.lowest_start(0, from, sure);
            self.hold(by.process, consumer, lowest, to);
        }
        self.pass(from, to, any)
    }

    /// The ways in which a consumer may get to this offset: all, unless one of the first `is_enough`.
    fn starts(
        &self,
        reader: &Reader,
        by: &Consumer,
        to: Offset,
        passage: Passage,
        is_enough: fn(&Start<'a>) -> bool,
    ) -> Vec<Start<'a>> {
        let mut all = Vec::new();
        if let Some(at) = reader.at.filter(|at| *at <= to) {
            if self.lowest_start(at, to, passage) == at {
                all.push(Start::Own(at));
            } else if (by.reset == Reset::Anywhere
                || (by.reset != Reset::Earliest && reader.end <= to))
                && self.cut_beyond(at).is_some()
            {
                all.push(Start::Reset(to, None));
            }
        }
        let Some(restart) = reader.restart.filter(|_| !all.iter().any(is_enough)) else {
            return all;
        };
        let lowest = self.lowest_start(0, to, passage);
        let is_end = self.least_end(restart.since, by.passes()) <= to;
        let reset = match by.reset {
            Reset::Anywhere => Some(to),
            Reset::Latest | Reset::Either if is_end => Some(to),
            Reset::Earliest | Reset::Either if lowest == 0 => Some(0),
            _ => None,
        };
        all.extend(reset.filter(|_| restart.may_reset).map(|from| Start::Reset(from, None)));
        if !restart.asks_group || all.iter().any(is_enough) {
            return all;
        }
        let lookup = Lookup { group: by.group, isolation: by.isolation, since: restart.since };
        let committed = self.offsets_within(lookup, lowest, to).into_iter();
        all.extend(committed.map(|(from, source)| Start::Committed(from, source)));
        if let Some(from) = reset.filter(|_| !all.iter().any(is_enough)) {
            let invalid = self.invalid_offsets(lookup).into_iter();
            all.extend(invalid.map(|cause| Start::Reset(from, Some(cause))));
        }
        all
    }
}
