//! The times in which a consumer, or the members of a group in turn, polled a topic-partition without receiving its next record.
//!
//! A consumer's position in a topic-partition is known once it has received a record there, has sought to the beginning, or was assigned a
//! topic-partition for which its group had a committed offset or, if consumers start at the beginning, one that is new to it. It starves
//! from then, or from the acknowledgement of the next record if that is later, until the last ok poll that did not return that record.
//! Members of a group share one position. Time does not count while no polling member owned the topic-partition, or while the application
//! had paused it.
//!
//! A consumer with an unknown position may have started at the end of the log. From its first poll, it has as long to find the end as it
//! may starve; anything sent later is past its position. A topic-partition also starves if it was revoked from a member that keeps polling
//! without any, and is never assigned again; other recorders may have missed its new owner.

use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::model::Model;
use crate::rows::{Op, Recorder, keys, moves, seeks, sought, sought_names, topic};
use perjury_history::{Claim, KeyId, Kind, MopRef, Process, RecordsRef};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The position of a reader that may have begun anywhere.
const ANYWHERE: i64 = i64::MIN;

const OPEN: &str =
    "A read_committed consumer receives nothing after the start of an open transaction (KIP-98).";

const MOVED: &str = "The group may have given the partition to another member, and the history does not say whether it did (Kafka \
                     consumer, group management).";

/// Who must receive every record: one consumer, or the members of a group together.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Reader {
    /// A consumer outside a group.
    Alone(Process),
    /// The members of the group with this name.
    Group(String),
}

/// The last ok poll of each process: its invocation and its row.
type Polls = FxHashMap<Process, (i64, usize)>;

/// A reader's position in one topic-partition.
#[derive(Debug, Clone, Copy)]
struct Stand {
    /// The next offset that it must receive.
    next: i64,
    /// Since when, and the row that shows it.
    since: (i64, usize),
    /// The process that polls there now.
    owner: Option<Process>,
    /// The member from which it was revoked, until it is assigned to another.
    former: Option<Process>,
    /// The last ok poll of the previous owners: its invocation and its row.
    polled: Option<(i64, usize)>,
    /// For how long since then nobody had the topic-partition and polled, in nanoseconds.
    away: i64,
}

impl Stand {
    fn at(owner: Process, next: i64, since: (i64, usize)) -> Self {
        Stand { next, since, owner: Some(owner), former: None, polled: None, away: 0 }
    }

    /// The last ok poll since the reader reached this position: its invocation and its row.
    fn last_poll(&self, polls: &Polls) -> Option<(i64, usize)> {
        let own = self.owner.and_then(|owner| polls.get(&owner)).copied();
        let own = own.filter(|(_, row)| *row >= self.since.1);
        own.into_iter().chain(self.polled).max_by_key(|(_, row)| *row)
    }

    /// Its owner stops polling it.
    fn rest(&mut self, polls: &Polls) {
        self.polled = self.last_poll(polls);
        self.owner = None;
    }

    /// An owner polls it again.
    fn resume(&mut self, owner: Process, now: (i64, usize), polls: &Polls) {
        if self.next == ANYWHERE {
            *self = Stand::at(owner, ANYWHERE, now);
            return;
        }
        let last = self.last_poll(polls).map_or(self.since.0, |(last, _)| last);
        self.away = self.away.saturating_add(now.0.saturating_sub(last).max(0));
        self.polled = Some(now);
        (self.owner, self.former) = (Some(owner), None);
    }
}

/// A time in which a reader starved.
#[derive(Debug, Clone)]
pub struct Starved {
    /// The reader.
    pub who: Reader,
    /// The topic-partition.
    pub key: KeyId,
    /// The offset of the record that it did not receive.
    pub offset: i64,
    /// The row that shows where it was, the acknowledgement of the record, and the last poll without it.
    pub rows: [usize; 3],
    /// How long it starved, in nanoseconds.
    pub ns: i64,
    /// Why it may have had to wait.
    pub excuse: Option<Excuse>,
}

/// How long a reader at this position had starved when it polled for the last time.
fn starved(
    ctx: &Model<'_>,
    who: &Reader,
    key: KeyId,
    stand: Stand,
    (last, poll): (i64, usize),
    limit: i64,
) -> Option<Starved> {
    let (history, table) = (ctx.history, ctx.index.key(key));
    let is_poll = |row: &usize| {
        history.process(*row) == history.process(poll)
            && ctx.is_ok(*row)
            && history.mops(*row).any(|mop| matches!(mop, MopRef::Poll(_)))
    };
    let placed = if stand.next == ANYWHERE {
        Some(history.time((stand.since.1..=poll).find(is_poll)?)?.saturating_add(limit))
    } else {
        None
    };
    let mut behind = (table.index_from(stand.next)..u32::try_from(table.len()).ok()?)
        .map(|place| (table.offset_at(place), table.picked_at(place)));
    let (offset, sent) = behind.find_map(|(offset, slot)| {
        let sent = table.writer(slot).filter(|writer| ctx.is_ok(*writer))?;
        (table.sent_at(slot).and_then(|row| history.time(row)) >= placed).then_some(())?;
        // An unread record must be durable, and no final read may have found it missing.
        let is_there = ctx.around.final_read.is_none()
            && ctx.lasts(sent)
            && !ctx.may_be_gone(key, slot, Some(poll));
        (table.first_read(slot).is_some() || is_there).then_some(())?;
        Some((offset, sent))
    })?;
    let since = stand.since.0.max(ctx.history.time(sent)?);
    let ns = ctx.around.between(since, last).saturating_sub(stand.away);
    // A consumer that did not poll for a long time may get nothing at first: then the time counts from its first poll.
    let first = (stand.since.1.max(sent) + 1..=poll).find(is_poll).filter(|_| stand.away == 0);
    let first = first.and_then(|row| history.time(ctx.invoked(row)?));
    if first.is_some_and(|first| {
        first.saturating_sub(since) > limit && last.saturating_sub(first) <= limit
    }) {
        return None;
    }
    let rows = [stand.since.1, sent, poll];
    (ns > 0).then(|| Starved { who: who.clone(), key, offset, rows, ns, excuse: None })
}

/// Follows all consumers through the history.
struct Walk<'a> {
    ctx: &'a Model<'a>,
    limit: i64,
    stands: FxHashMap<Reader, FxHashMap<KeyId, Stand>>,
    /// The assignments of group members.
    owned: FxHashMap<Process, (String, BTreeSet<KeyId>)>,
    polls: Polls,
    /// The time of the latest poll invocation or assignment.
    latest: i64,
    /// The row in which each process last subscribed or was assigned something.
    came: FxHashMap<Process, usize>,
    /// The topic-partitions under their own names and those of their topics.
    named: FxHashMap<String, Vec<KeyId>>,
    found: Vec<Starved>,
}

impl Walk<'_> {
    /// Ends what is known of a reader in some topic-partitions.
    fn leave(&mut self, who: &Reader, gone: impl Fn(KeyId) -> bool) {
        let Some(stands) = self.stands.get_mut(who) else { return };
        let mut left: Vec<(KeyId, Stand)> = stands.extract_if(|key, _| gone(*key)).collect();
        left.sort_unstable_by_key(|(key, _)| *key);
        if stands.is_empty() {
            self.stands.remove(who);
        }
        for (key, stand) in left {
            self.note_end(who, key, stand);
        }
    }

    fn note_end(&mut self, who: &Reader, key: KeyId, stand: Stand) {
        // Most receive something again soon.
        if self.latest.saturating_sub(stand.since.0) <= self.limit {
            return;
        }
        let is_idle =
            |member: &Process| self.owned.get(member).is_some_and(|(_, keys)| keys.is_empty());
        let waiting = stand.former.filter(is_idle).filter(|member| self.subscribes(*member, key));
        let stand = Stand { owner: stand.owner.or(waiting), ..stand };
        let Some(last) = stand.last_poll(&self.polls) else { return };
        // Looking for the record behind the position is worth it only where there were polls for long enough.
        let polled = last.0.saturating_sub(stand.since.0).saturating_sub(stand.away);
        if polled <= self.limit {
            return;
        }
        let ctx = self.ctx;
        let case = starved(ctx, who, key, stand, last, self.limit).filter(|c| c.ns > self.limit);
        let Some(case) = case else { return };
        let lacking = match who {
            Reader::Alone(process) => {
                let came = self.came.get(process).map(|row| ctx.history.op(*row));
                let subscribes = came.map_or(ctx.promises.subscribes(), |op| op == Op::Subscribe);
                // What Kafka's tools subscribe to is what their groups gave them.
                (subscribes && ctx.history.recorder != Recorder::Printed).then_some(Claim::AllSeeks)
            }
            Reader::Group(_) => {
                waiting.map(|_| Claim::AllPolls).filter(|claim| !ctx.history.claims.states(*claim))
            }
        };
        // A member that is known to have been told of no rebalance has no partition.
        let moved = |claim: Claim| {
            if ctx.history.claims.states(claim) {
                Excuse::unspecified(MOVED, Event::Clients)
            } else {
                Excuse::unless(claim, MOVED)
            }
        };
        let excuse = ctx
            .hides_uncommitted(ctx.index.key(key))
            .then(|| Excuse::unspecified(OPEN, Event::Unrecorded))
            .or_else(|| lacking.map(moved));
        self.found.push(Starved { excuse, ..case });
    }

    /// Whether what this process last subscribed to has the topic of this key.
    fn subscribes(&self, process: Process, key: KeyId) -> bool {
        let (history, key) = (self.ctx.history, self.ctx.key(key));
        let row = self.came.get(&process).filter(|row| history.op(**row) == Op::Subscribe);
        let names = row.and_then(|row| history.keys_of(*row)).unwrap_or_default();
        names.iter().any(|name| topic(&name.to_string()) == topic(&key))
    }

    fn stand(&mut self, who: &Reader, key: KeyId, stand: Stand) {
        self.stands.entry(who.clone()).or_default().insert(key, stand);
    }

    /// For whom this process reads the topic-partition.
    fn reader(&self, process: Process, key: KeyId) -> Reader {
        match self.owned.get(&process).filter(|(_, keys)| keys.contains(&key)) {
            Some((group, _)) => Reader::Group(group.clone()),
            None => Reader::Alone(process),
        }
    }

    fn row(&mut self, row: usize) {
        let history = self.ctx.history;
        let (Some(process), Some(time)) = (history.process(row), history.time(row)) else { return };
        match history.op(row) {
            Op::Assign | Op::Subscribe => self.come(process, row, time),
            Op::Poll | Op::Txn if history.kind(row) == Kind::Ok => {
                self.rebalance(process, row, time);
                self.poll(process, row, time);
            }
            Op::Poll | Op::Txn => {
                self.leave(&Reader::Alone(process), |_| true);
                if let Some((group, keys)) = self.owned.remove(&process) {
                    self.leave(&Reader::Group(group), |key| keys.contains(&key));
                }
            }
            _ if history.op(row).is_seek() => self.seek(process, row, time),
            _ if matches!(history.op(row), Op::Pause | Op::Resume) => {
                self.pause(process, row, time)
            }
            _ => self.rebalance(process, row, time),
        }
    }

    /// The application assigns or subscribes its consumer.
    fn come(&mut self, process: Process, row: usize, time: i64) {
        let ctx = self.ctx;
        let (sought, who) = (seeks(ctx.history, row), Reader::Alone(process));
        let ids = ctx.index.named(row);
        self.leave(&who, |key| sought || ids.binary_search(&key).is_err());
        if !ctx.is_ok(row) {
            return;
        }
        self.came.insert(process, row);
        if sought || ctx.history.op(row) == Op::Assign {
            let new = Stand::at(process, if sought { 0 } else { ANYWHERE }, (time, row));
            let stands = self.stands.entry(who).or_default();
            for id in ids {
                let stand = stands.entry(*id).or_insert(new);
                if stand.next == ANYWHERE {
                    *stand = Stand { owner: stand.owner, ..new };
                }
            }
        }
    }

    /// The application moves its consumer: it continues where it was moved to, if that is said.
    fn seek(&mut self, process: Process, row: usize, time: i64) {
        let ctx = self.ctx;
        let named = |names: Vec<String>| {
            names.iter().filter_map(|name| self.named.get(name)).flatten().copied().collect()
        };
        let all = || ctx.index.keys().map(|(id, _)| id).collect();
        let ids: BTreeSet<KeyId> = sought_names(ctx.history, row).map_or_else(all, named);
        for id in ids {
            let Some(offset) = sought(ctx.history, row, &ctx.key(id)) else { continue };
            let who = self.reader(process, id);
            self.leave(&who, |key| key == id);
            if let Some(next) = offset {
                self.stand(&who, id, Stand::at(process, next, (time, row)));
            }
        }
    }

    /// The application pauses or resumes some topic-partitions of its consumer.
    fn pause(&mut self, process: Process, row: usize, time: i64) {
        let ctx = self.ctx;
        for id in keys(ctx.history, row).iter().filter_map(|key| ctx.key_named(key)) {
            let who = self.reader(process, id);
            let stand = self.stands.get_mut(&who).and_then(|stands| stands.get_mut(&id));
            match stand {
                Some(stand) if ctx.history.op(row) == Op::Pause => stand.rest(&self.polls),
                Some(stand) => stand.resume(process, (time, row), &self.polls),
                None => {}
            }
        }
    }

    /// Topic-partitions are assigned to a group member or revoked from it.
    fn rebalance(&mut self, process: Process, row: usize, time: i64) {
        let ctx = self.ctx;
        let moved = moves(ctx.history, row);
        if moved.is_empty() {
            return;
        }
        self.leave(&Reader::Alone(process), |_| true);
        let all = &ctx.observed().ownership.assignments();
        let first = all.partition_point(|assignment| assignment.row < row);
        let group = all.get(first).filter(|a| a.row == row).map(|a| a.group.clone());
        let (name, owned) = self.owned.entry(process).or_default();
        if let Some(group) = group {
            *name = group;
        }
        let group = name.clone();
        let mut given = Vec::new();
        for one in moved {
            for id in one.keys.iter().filter_map(|key| ctx.key_named(key)) {
                if one.assigned {
                    owned.insert(id);
                    given.push(id);
                } else if owned.remove(&id) {
                    let together = self.stands.get_mut(&Reader::Group(group.clone()));
                    if let Some(stand) = together.and_then(|stands| stands.get_mut(&id)) {
                        stand.rest(&self.polls);
                        stand.former = Some(process);
                    }
                }
            }
        }
        for id in given {
            self.take_over(process, &group, id, (time, row));
        }
    }

    /// A member is assigned a topic-partition: its group continues where it was, or where it had committed.
    fn take_over(&mut self, member: Process, group: &str, id: KeyId, now: (i64, usize)) {
        self.latest = self.latest.max(now.0);
        let ctx = self.ctx;
        let who = Reader::Group(group.to_owned());
        let commits = ctx.observed().commits.get(&(group.to_owned(), ctx.key(id)));
        let committed = commits.and_then(|commits| commits.between(now.1, now.1));
        let stood = self.stands.get_mut(&who).and_then(|stands| stands.get_mut(&id));
        // A group that has received nothing from a new topic has committed nothing, and starts at the beginning.
        let begins = ctx.promises.config.from_beginning == Some(true)
            && commits.is_none_or(|commits| !commits.has_begun(now.1))
            && ctx.deliveries().to(group, id).is_none_or(|given| given.before(now.1).is_none())
            && ctx.begins_empty(&ctx.key(id));
        let next = committed.map(|range| range.high).or(begins.then_some(0));
        match stood {
            Some(stand) if next.is_none_or(|next| next <= stand.next) => {
                stand.resume(member, now, &self.polls);
            }
            stood => {
                stood.into_iter().for_each(|stand| stand.former = None);
                self.leave(&who, |key| key == id);
                self.stand(&who, id, Stand::at(member, next.unwrap_or(ANYWHERE), now));
            }
        }
    }

    fn poll(&mut self, process: Process, row: usize, time: i64) {
        let history = self.ctx.history;
        for records in history.polled(row).filter(|records| !records.is_empty()) {
            self.given(process, records, (time, row));
        }
        if history.mops(row).any(|mop| matches!(mop, MopRef::Poll(Some(_)))) {
            let invoked = self.ctx.invoked(row).and_then(|at| history.time(at)).unwrap_or(time);
            self.polls.insert(process, (invoked, row));
            self.latest = self.latest.max(invoked);
        }
    }

    /// A process received records, so its position, or its group's, is after them.
    fn given(&mut self, process: Process, records: RecordsRef<'_>, now: (i64, usize)) {
        let key = records.key;
        let new = records.highest().map(|last| Stand::at(process, last.saturating_add(1), now));
        let who = self.reader(process, key);
        let stands = self.stands.entry(who.clone()).or_default();
        let is_behind = |stood: &Stand| new.is_some_and(|new| new.next <= stood.next);
        if matches!(who, Reader::Group(_)) && stands.get(&key).is_some_and(is_behind) {
            // Its new owner reprocesses what the previous one had not committed.
            return;
        }
        let stood = match new {
            Some(new) => stands.insert(key, new),
            None => stands.remove(&key),
        };
        if let Some(stood) = stood {
            self.note_end(&who, key, stood);
        }
    }
}

/// The times of more than `limit` nanoseconds in which a reader starved.
pub fn find(ctx: &Model<'_>, limit: i64) -> Vec<Starved> {
    let (stands, owned, polls, came, found) = Default::default();
    let mut named: FxHashMap<String, Vec<KeyId>> = FxHashMap::default();
    for (id, _) in ctx.index.keys().filter(|_| ctx.history.has_op(Op::is_seek)) {
        let key = ctx.key(id);
        named.entry(topic(&key).to_owned()).or_default().push(id);
        named.entry(key).or_default().push(id);
    }
    let mut walk = Walk { ctx, limit, stands, owned, polls, came, named, latest: i64::MIN, found };
    let history = ctx.history;
    // A consumer outside a group cannot have starved for longer than it lived.
    let are_alone = history.is_timed() && ctx.observed().ownership.assignments().is_empty();
    let lived = |(process, rows): (Process, RangeInclusive<usize>)| {
        (history.time(*rows.end())?.saturating_sub(history.time(*rows.start())?) > limit)
            .then_some(process)
    };
    let old: FxHashSet<Process> = history.lifetimes().filter_map(lived).collect();
    let rows = history.client_ops(|_| !(are_alone && old.is_empty()), Kind::is_completion);
    let may_starve =
        |row: &usize| !are_alone || history.process(*row).is_some_and(|p| old.contains(&p));
    rows.filter(may_starve).for_each(|row| walk.row(row));
    let mut all: Vec<Reader> = walk.stands.keys().cloned().collect();
    all.sort_unstable();
    all.iter().for_each(|who| walk.leave(who, |_| true));
    walk.found
}
