//! A group's committed offset: a register that commits write and that look-ups read, each at one moment of its operation.

use super::removal::Passage;
use super::{Impossible, Model, Step};
use crate::moves::{Ground, Move};
use crate::search::PARTS_PER_STEP;
use crate::trace::{Consumer, Group, Offset, Operation, Outcome, Reset, Row};
use perjury_history::Claim;
use perjury_history::IsolationLevel::{self, ReadUncommitted};
use std::cmp::Reverse;

/// The committed offset of one group.
#[derive(Debug, Clone, Default, Hash)]
pub(super) struct Offsets {
    current: Option<Offset>,
    /// When it was stored.
    stored_at: Option<Row>,
    /// Earlier offsets that a look-up in progress may have found.
    past: Vec<Past>,
    /// The invocations of the commits in progress that have been stored.
    stored: Vec<Row>,
    /// The positions that members may still commit by themselves.
    held: Vec<Held>,
    /// Those that they could commit until a row. A look-up in progress may have found one.
    released: Vec<(Held, Row)>,
}

impl Offsets {
    pub(super) fn parts(&self) -> usize {
        1 + self.past.len() + self.held.len() + self.released.len()
    }

    /// Whether any member may still commit a position by itself.
    pub(super) fn are_held(&self) -> bool {
        !self.held.is_empty()
    }
}

#[derive(Debug, Clone, Copy, Hash)]
struct Past {
    offset: Option<Offset>,
    until: Row,
    /// Whether only transactions have replaced it, whose markers may be outstanding.
    lingers: bool,
}

/// The positions through which a consumer went without a jump.
#[derive(Debug, Clone, Copy, Hash)]
pub(super) struct Held {
    process: u32,
    consumer: Consumer,
    assigned: (Row, Row),
    low: Offset,
    high: Offset,
}

/// A client asks for a group's offset at some time from `since` on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Lookup {
    pub(super) group: Group,
    pub(super) isolation: IsolationLevel,
    pub(super) since: Row,
}

/// Why a look-up finds an offset.
#[derive(Debug, Clone, Copy)]
pub(super) enum Source<'t> {
    /// It is stored, or was meanwhile.
    Stored,
    /// This move makes it so, and leaves no trace.
    Granted(&'static Move),
    /// This commit is stored now.
    Commit(&'t Operation, Lookup),
    /// The consumer with the positions at this place commits one.
    Held(usize, Lookup),
    /// A consumer commits a position to which an operation in progress has taken it.
    Early(Lookup),
}

impl Source<'_> {
    pub(super) fn is_free(&self) -> bool {
        matches!(self, Source::Stored | Source::Granted(_))
    }
}

/// Any position since its last commit, also before the poll that reaches it has returned, until a later owner of the partition has started or committed.
pub static AUTO_COMMIT: Move = Move {
    name: "auto-commit",
    what: "A consumer commits its position, in the background or in a commit that names no offsets, even after it was reset or moved back",
    ground: Ground::Source(
        "Kafka consumer configuration, enable.auto.commit; SubscriptionState.allConsumed",
    ),
};

/// From its invocation on, and again if its client retries it.
pub static LATE_COMMIT: Move = Move {
    name: "late-commit",
    what: "A commit whose effect is not known may have been stored, or may be stored later",
    ground: Ground::Source("Kafka design, message delivery semantics"),
};

/// For clients that do not use `read_committed`.
pub static PENDING_OFFSETS: Move = Move {
    name: "pending-offsets",
    what: "A transaction's offsets become visible once its markers are written, which may be after its commit was acknowledged",
    ground: Ground::Source(
        "Kafka's TransactionCoordinator.endTransaction; protocol, UNSTABLE_OFFSET_COMMIT",
    ),
};

/// Where [`Topic::offsets_expire`](crate::trace::Topic::offsets_expire).
pub static OFFSETS_EXPIRE: Move = Move {
    name: "offsets-expire",
    what: "A group's offsets expire once it has no members or no longer subscribes to the topic, after seven days by default, and go when the group is deleted",
    ground: Ground::Source("Kafka broker configuration, offsets.retention.minutes"),
};

/// Any offset, until one is stored.
pub static OLDER_COMMIT: Move = Move {
    name: "older-commit",
    what: "The offset may have been committed before the history began",
    ground: Ground::Unless(Claim::StartedEmpty),
};

/// Any offset, at any time.
pub static UNRECORDED_COMMIT: Move = Move {
    name: "unrecorded-commit",
    what: "A commit that the history lacks may have stored the offset",
    ground: Ground::Unless(Claim::AllCommits),
};

/// Any offset, at any time, in a group whose members commit by themselves.
pub static UNRECORDED_MEMBER: Move = Move {
    name: "unrecorded-member",
    what: "A member may have received records that the history lacks, and committed its position",
    ground: Ground::Unless(Claim::AllPolls),
};

const NOT_COMMITTED: &str = "no commit can have left the group";

impl<'a> Model<'a> {
    /// A commit completes. It is stored by then, unless its outcome is open.
    pub(super) fn commit(&mut self, commit: &Operation, group: Group, offset: Offset) {
        if commit.outcome != Outcome::Ok {
            return;
        }
        let offsets = self.state.groups.entry(group).or_default();
        match offsets.stored.iter().position(|invoked| *invoked == commit.invoked) {
            Some(place) => drop(offsets.stored.remove(place)),
            None => self.store(group, offset, commit.invoked, commit.transaction.is_some()),
        }
        // Its client's earlier commits took the same connection, and those of earlier owners are refused.
        let Some(reader) = self.state.readers.get(&commit.process).copied() else { return };
        self.fence(group, reader.assigned.0);
        if let Some(last) = self.release(group, |held| held.process == commit.process) {
            let own = Held { low: reader.at.unwrap_or(last.low), ..last };
            self.state.groups.entry(group).or_default().held.push(own);
        }
    }

    /// These positions can no longer be committed. Returns the last of them.
    fn release(&mut self, group: Group, is_over: impl Fn(&Held) -> bool) -> Option<Held> {
        let (oldest, now) = (self.oldest_look_up(), self.now);
        let offsets = self.state.groups.get_mut(&group)?;
        let over: Vec<Held> = offsets.held.extract_if(.., |held| is_over(held)).collect();
        offsets.released.retain(|(_, until)| *until > oldest);
        offsets.released.extend(over.iter().map(|held| (*held, now)));
        self.choices.spend(offsets.parts() / PARTS_PER_STEP);
        self.recall.limit(&mut offsets.released);
        over.last().copied()
    }

    /// The row in which the oldest look-up that may be in progress began.
    fn oldest_look_up(&self) -> Row {
        self.state.restarts().fold(self.known.open_since[self.at], Row::min)
    }

    /// A client is told the group's offset.
    pub(super) fn committed(
        &mut self,
        query: &Operation,
        group: Group,
        isolation: IsolationLevel,
        offset: Option<Offset>,
    ) -> Step {
        let lookup = Lookup { group, isolation, since: query.invoked };
        let sources = |model: &Self| -> Vec<Source<'a>> {
            match offset {
                Some(offset) => {
                    model.offsets_within(lookup, offset, offset).iter().map(|one| one.1).collect()
                }
                None => model.no_offset(lookup).into_iter().collect(),
            }
        };
        let mut all = sources(self);
        // A consumer's position is within the log.
        if let (Some(offset), Some(Source::Held(..) | Source::Early(_))) = (offset, all.first()) {
            if self.known.topic.ends_by.is_some_and(|end| end < offset) {
                return Err(Impossible::at(offset, "the log never came so far"));
            }
            self.reach(offset)?;
            all = sources(self);
        }
        let free = all.iter().copied().find(Source::is_free);
        let source = free.or_else(|| self.choices.among(&all));
        let why = if offset.is_some() { NOT_COMMITTED } else { "the group must have an offset" };
        self.look_up(group, offset, source.ok_or(Impossible::at(offset, why))?);
        Ok(())
    }

    /// Where the log of offsets may have lost anything, an offset must still have been committed at some time.
    pub(super) fn was_committed(&mut self, group: Group, offset: Offset) -> Step {
        let first = self.known.first_commits.get(&(group, offset));
        let is_invoked = first.is_some_and(|invoked| *invoked <= self.now);
        if is_invoked || self.known.automatic.contains(&group) {
            return Ok(());
        }
        self.make_any(&[&OLDER_COMMIT, &UNRECORDED_COMMIT])
            .ok_or(Impossible::at(offset, NOT_COMMITTED))
    }

    /// The offsets that were stored at some time of the look-up.
    fn visible(&self, lookup: Lookup) -> Vec<(Option<Offset>, Source<'a>)> {
        let Some(offsets) = self.state.groups.get(&lookup.group) else {
            return vec![(None, Source::Stored)];
        };
        self.choices.spend(offsets.parts() / PARTS_PER_STEP);
        let past = offsets.past.iter().rev().filter_map(|past| match past {
            _ if past.until > lookup.since => Some((past.offset, Source::Stored)),
            _ if past.lingers && lookup.isolation == ReadUncommitted => {
                Some((past.offset, Source::Granted(&PENDING_OFFSETS)))
            }
            _ => None,
        });
        std::iter::once((offsets.current, Source::Stored)).chain(past).collect()
    }

    fn no_offset(&self, lookup: Lookup) -> Option<Source<'a>> {
        let absent = self.visible(lookup).into_iter().find(|(offset, _)| offset.is_none());
        let expired = self.known.topic.offsets_expire.then_some(Source::Granted(&OFFSETS_EXPIRE));
        absent.map(|(_, source)| source).or(expired)
    }

    /// The offsets from `low` to `high` that a look-up may find.
    pub(super) fn offsets_within(
        &self,
        lookup: Lookup,
        low: Offset,
        high: Offset,
    ) -> Vec<(Offset, Source<'a>)> {
        let visible = self.visible(lookup);
        let is_untouched = visible.iter().any(|(offset, _)| offset.is_none());
        let mut all: Vec<(Offset, Source<'a>)> = visible
            .into_iter()
            .filter_map(|(offset, source)| {
                Some((offset.filter(|o| (low..=high).contains(o))?, source))
            })
            .collect();
        all.extend(self.commits_within(lookup, low, high));
        let held = self.state.groups.get(&lookup.group).map_or(&[][..], |offsets| &offsets.held);
        // The lowest of these offsets at which a consumer that went from one position to another may be.
        let among = |by: &Consumer, from: Offset, to: Offset| {
            let offset = low.max(from);
            let passage = Passage { isolation: by.passes(), may_abort: true };
            let is_reset = || by.reset != Reset::Earliest && self.cut_beyond(to).is_some();
            let is_there = || offset <= to || self.lowest_start(to, offset, passage) == to;
            (from <= high && (is_there() || is_reset())).then_some(offset)
        };
        for (place, held) in held.iter().enumerate().rev() {
            let offset = among(&held.consumer, held.low, held.high);
            all.extend(offset.map(|offset| (offset, Source::Held(place, lookup))));
        }
        let released = self.state.groups.get(&lookup.group).map_or(&[][..], |all| &all.released);
        for (held, _) in released.iter().filter(|(_, until)| *until > lookup.since) {
            let offset = among(&held.consumer, held.low, held.high);
            all.extend(offset.map(|offset| (offset, Source::Granted(&AUTO_COMMIT))));
        }
        for moving in self.known.moving.at(self.now) {
            self.choices.spend(1);
            if moving.by.group == lookup.group {
                let offset = among(moving.by, moving.from, moving.to);
                all.extend(offset.map(|offset| (offset, Source::Early(lookup))));
            }
        }
        let unrecorded = [
            (&OLDER_COMMIT, is_untouched),
            (&UNRECORDED_COMMIT, true),
            (&UNRECORDED_MEMBER, self.known.automatic.contains(&lookup.group)),
        ];
        let by = unrecorded.into_iter().find(|(by, applies)| *applies && self.may(by));
        all.extend(by.map(|(by, _)| (high, Source::Granted(by))));
        all
    }

    /// The commits of these offsets that may still be stored.
    fn commits_within(
        &self,
        lookup: Lookup,
        low: Offset,
        high: Offset,
    ) -> Vec<(Offset, Source<'a>)> {
        let offsets = self.state.groups.get(&lookup.group);
        let range = (lookup.group, low.min(high))..=(lookup.group, high);
        let running = self.known.confirmed.at(self.now).inspect(|_| self.choices.spend(1));
        let is_stored =
            |commit: &Operation| offsets.is_some_and(|all| all.stored.contains(&commit.invoked));
        let running = running.filter(|(at, commit)| range.contains(at) && !is_stored(commit));
        let mut all = Vec::from_iter(running.map(|&((_, offset), commit)| (offset, commit)));
        for ((_, offset), commits) in self.known.unconfirmed.range(range) {
            self.choices.spend(commits.len());
            let invoked = commits.iter().take_while(|commit| commit.invoked <= self.now);
            let open = invoked.filter(|commit| self.outcome(commit) != Outcome::Fail);
            all.extend(open.map(|commit| (*offset, *commit)));
        }
        all.sort_by_key(|(offset, commit)| (Reverse(*offset), commit.invoked));
        all.into_iter().map(|(offset, commit)| (offset, Source::Commit(commit, lookup))).collect()
    }

    /// The answers to a look-up that leave a consumer without a valid position.
    pub(super) fn invalid_offsets(&self, lookup: Lookup) -> Vec<(Option<Offset>, Source<'a>)> {
        if let Some(source) = self.no_offset(lookup) {
            return vec![(None, source)];
        }
        let end = self.least_end(lookup.since, ReadUncommitted);
        let is_outside = |offset: Offset| offset > end || self.cut_beyond(offset).is_some();
        let open = self.commits_within(lookup, 0, Offset::MAX).into_iter();
        let all =
            self.visible(lookup).into_iter().chain(open.map(|(offset, by)| (Some(offset), by)));
        all.filter(|(offset, _)| offset.is_some_and(is_outside)).collect()
    }

    /// Makes the moves by which a look-up finds this offset.
    pub(super) fn look_up(&mut self, group: Group, offset: Option<Offset>, source: Source<'a>) {
        match (source, offset) {
            (Source::Granted(by), _) => self.make(by),
            (Source::Commit(commit, lookup), Some(offset)) => {
                if commit.outcome == Outcome::Ok {
                    self.state.groups.entry(group).or_default().stored.push(commit.invoked);
                } else {
                    self.make(&LATE_COMMIT);
                    self.force(commit, Outcome::Ok);
                }
                self.store(group, offset, commit.invoked.max(lookup.since), false);
            }
            (Source::Held(place, lookup), Some(offset)) => {
                self.make(&AUTO_COMMIT);
                let offsets = self.state.groups.entry(group).or_default();
                let held = &mut offsets.held[place];
                if held.low < offset {
                    offsets.released.push((Held { high: offset, ..*held }, self.now));
                }
                held.low = offset;
                held.high = held.high.max(offset);
                let assigned = held.assigned;
                self.store(group, offset, lookup.since, false);
                self.fence(group, assigned.0);
            }
            (Source::Early(lookup), Some(offset)) => {
                self.make(&AUTO_COMMIT);
                self.store(group, offset, lookup.since, false);
            }
            _ => {}
        }
    }

    /// Stores an offset at some time from `since` on: now, or just before the one that is there.
    fn store(&mut self, group: Group, offset: Offset, since: Row, is_transactional: bool) {
        let (known, now) = (self.known, self.now);
        let oldest = self.oldest_look_up();
        let offsets = self.state.groups.entry(group).or_default();
        let earlier =
            offsets.stored_at.filter(|row| *row > since && offsets.current != Some(offset));
        if let Some(until) = earlier.filter(|_| self.choices.among(&[false, true]) == Some(true)) {
            offsets.past.push(Past { offset: Some(offset), until, lingers: false });
            return;
        }
        let lingers = is_transactional && known.reads_unstable;
        offsets.past.iter_mut().for_each(|past| past.lingers &= lingers);
        offsets.past.retain(|past| past.until > oldest || past.lingers);
        offsets.past.push(Past { offset: offsets.current, until: now, lingers });
        (offsets.current, offsets.stored_at) = (Some(offset), Some(now));
        self.choices.spend(offsets.past.len() / PARTS_PER_STEP);
        self.recall.limit(&mut offsets.past);
    }

    /// The coordinator refuses commits of members that were given the partition before this row.
    pub(super) fn fence(&mut self, group: Group, assigned: Row) {
        self.release(group, |held| held.assigned.1 < assigned);
    }

    /// A consumer has jumped to a position between these offsets.
    pub(super) fn hold(&mut self, process: u32, consumer: &Consumer, low: Offset, high: Offset) {
        if !consumer.commits_itself {
            return;
        }
        let assigned = self.state.readers.get(&process).map_or((0, 0), |reader| reader.assigned);
        let held = &mut self.state.groups.entry(consumer.group).or_default().held;
        held.push(Held { process, consumer: *consumer, assigned, low, high });
        self.recall.limit(held);
    }

    /// A member was given the partition, and may commit where it starts before it receives anything.
    pub(super) fn hold_start(&mut self, by: &Operation, consumer: &Consumer) {
        if !consumer.commits_itself {
            return;
        }
        let lookup =
            Lookup { group: consumer.group, isolation: consumer.isolation, since: by.invoked };
        if let Some(offset) = self.state.groups.get(&consumer.group).and_then(|all| all.current) {
            self.hold(by.process, consumer, offset, offset);
        }
        if self.invalid_offsets(lookup).is_empty() {
            return;
        }
        let is_anywhere = consumer.reset == Reset::Anywhere;
        let end = if is_anywhere { 0 } else { self.least_end(by.invoked, consumer.passes()) };
        if consumer.reset != Reset::Latest {
            self.hold(by.process, consumer, 0, 0);
        }
        if consumer.reset != Reset::Earliest {
            self.hold(by.process, consumer, end, Offset::MAX);
        }
    }

    /// A consumer has received the records up to this position.
    pub(super) fn advance(&mut self, process: u32, consumer: &Consumer, to: Offset) {
        if !consumer.commits_itself {
            return;
        }
        let held = self.state.groups.get_mut(&consumer.group).map(|offsets| &mut offsets.held);
        let own = held.and_then(|held| held.iter_mut().rev().find(|held| held.process == process));
        match own.filter(|own| own.low <= to) {
            Some(own) => own.high = to,
            None => self.hold(process, consumer, to, to),
        }
    }
}
