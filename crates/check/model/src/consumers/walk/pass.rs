//! The walk over all rows for the keys of one thread.

use super::answers::{Moved, moved_by};
use super::found::{Keep, Walk};
use super::key::{KeyState, Stand};
use super::lag::{Followed, Lag, Longest, Polls};
use crate::excuses::jumps::{Between, Meanwhile};
use crate::par;
use crate::records::{Index, NONE};
use crate::rows::{
    Field, Op, Recording, asked_offsets, has_rebalance_log, moves, seeks, sought, unsettles,
};
use perjury_history::{KeyId, Kind, MopRef, Process};
use rustc_hash::{FxHashMap, FxHashSet};

/// What a process did with a key so far.
#[derive(Debug, Default)]
struct Past {
    polled: Option<Stand>,
    sent: Option<Stand>,
    followed: Option<Followed>,
}

#[derive(Debug, Default)]
struct Client {
    keys: FxHashMap<u32, Past>,
    polls: Polls,
    /// Whether the history records how it got its topic-partitions.
    came: bool,
    /// Whether it was assigned what it reads, and is in no group.
    alone: bool,
    /// The completion of its last assign, unless it has been moved since.
    assigned: Option<usize>,
    /// The completion of its last ok assign.
    listed: Option<usize>,
    /// Whether it records its own rebalances, whether or not other clients do.
    tells: bool,
    /// The keys in which it was moved to the beginning and has read nothing since.
    sought: FxHashSet<u32>,
    /// Whether it has polled since without getting records of all of these keys.
    waited: bool,
}

struct Pass<'a, 'h> {
    index: &'a Index<'h>,
    history: &'h Recording<'h>,
    mine: &'a par::Keys,
    keys: Vec<KeyState>,
    clients: FxHashMap<u32, Client>,
    /// The tables of clients that have ended, for reuse by new ones: a long run has millions of clients, but few at a time.
    spare: Vec<Client>,
    lag: Longest,
    has_strays: bool,
    /// Whether any operation has a rebalance log.
    has_rebalance_logs: bool,
    /// Keys of this thread that the operation in progress polled, and those that it sent to.
    polled: Vec<u32>,
    sent: Vec<u32>,
}

/// Walks all rows and returns one [`Walk`] for each of these keys, in order.
fn walk_keys(index: &Index<'_>, mine: &par::Keys, keep: Keep) -> Vec<Walk> {
    let keys = mine.ids().map(|id| KeyState::new(id, keep, index.shows_uncommitted));
    let mut state = Pass {
        index,
        history: index.history,
        mine,
        keys: keys.collect(),
        clients: FxHashMap::default(),
        spare: Vec::new(),
        lag: Longest::default(),
        has_strays: false,
        has_rebalance_logs: index.history.says(Field::RebalanceLog),
        polled: Vec::new(),
        sent: Vec::new(),
    };
    let mut ends: Vec<_> =
        index.history.lifetimes().map(|(process, rows)| (*rows.end(), process)).collect();
    ends.sort_unstable_by_key(|(row, _)| *row);
    let mut ends = ends.as_slice();
    for i in index.history.client_ops(|_| true, Kind::is_completion) {
        while let [(last, process), rest @ ..] = ends
            && *last < i
        {
            state.retire(*process);
            ends = rest;
        }
        state.row(small(i), i);
    }
    ends.iter().for_each(|(_, process)| state.retire(*process));
    state.finish()
}

impl Pass<'_, '_> {
    fn local(&self, key: KeyId) -> Option<usize> {
        self.mine.place(key)
    }

    fn row(&mut self, row: u32, i: usize) {
        let kind = self.history.kind(i);
        match self.history.op(i) {
            Op::Send | Op::Poll | Op::Txn => {
                self.operation(row, i);
                self.process(row, i, kind);
                if kind == Kind::Ok {
                    return;
                }
            }
            Op::Assign | Op::Subscribe if kind != Kind::Fail => self.assigned(i),
            _ if self.history.op(i).is_seek() => {
                self.moved(i, Between::Seek, |key| sought(self.history, i, key).is_some())
            }
            _ => {}
        }
        let op = self.history.op(i);
        if !op.has_data() && (self.history.op(i).is_rebalance() || self.is_rebalanced(i)) {
            self.rebalanced(i);
        }
        if unsettles(op, self.history.meaning(i)) {
            self.moved(i, Between::Restart, |_| true);
        }
        // A client that aborts a transaction goes back to its group's committed offsets.
        if kind == Kind::Fail
            && self.history.op(i) == Op::Txn
            && let Some(offsets) = asked_offsets(self.history, i)
        {
            self.moved(i, Between::Abort, |key| offsets.names(key));
        }
    }

    #[inline]
    fn is_rebalanced(&self, i: usize) -> bool {
        self.has_rebalance_logs && has_rebalance_log(self.history, i)
    }

    /// What a change of assignment in this row is to its consumer.
    fn rebalance(&self, i: usize) -> Between {
        if self.history.says_at(i, Field::Share) { Between::Share } else { Between::Reassignment }
    }

    /// Looks at what the operation did, key by key.
    #[inline(never)]
    fn operation(&mut self, row: u32, i: usize) {
        self.polled.clear();
        self.sent.clear();
        let op = self.history.op(i);
        let (reads, writes) = (op.reads(), op.writes());
        let (index, history) = (self.index, self.history);
        // A send without a known offset hides the offsets of the sends before it, as in the source of the lag's definition.
        let is_unknown =
            |(_, mop): &(usize, MopRef<'_>)| matches!(mop, MopRef::Send { offset: None, .. });
        let unknown = (history.mops(i).len() > 1)
            .then(|| history.mops(i).enumerate().filter(is_unknown).last());
        let hidden = unknown.flatten().map_or(0, |(n, _)| n);
        let time = history.time(i).filter(|_| history.kind(i) != Kind::Fail);
        for (n, mop) in history.mops(i).enumerate() {
            match mop {
                MopRef::Send { key, value, offset, .. } if writes => {
                    let Some(local) = self.local(key) else { continue };
                    self.keys[local].show(row, offset.filter(|_| n >= hidden), time);
                    let table = index.key(key);
                    let Some(slot) = table.slot_of_record(offset, value) else { continue };
                    if self.keys[local].sends.row != row {
                        self.sent.push(small(local));
                    }
                    self.keys[local].send(row, table, (slot, offset));
                }
                MopRef::Poll(Some(poll)) if reads => {
                    for group in poll.groups() {
                        let Some(local) = self.local(group.key) else { continue };
                        let table = index.key(group.key);
                        let state = &mut self.keys[local];
                        if state.polls.row != row && !group.is_empty() {
                            self.polled.push(small(local));
                        }
                        let highest = state.group(history, table, group, row);
                        state.show(row, highest, time);
                    }
                }
                MopRef::Send { .. } | MopRef::Poll(_) => {}
            }
        }
    }

    /// Compares the operation with the earlier ones of its process, and advances the process.
    #[inline(never)]
    fn process(&mut self, row: u32, i: usize, kind: Kind) {
        let (history, is_rebalanced) = (self.history, self.is_rebalanced(i));
        let moves = if is_rebalanced { moves(history, i) } else { Vec::new() };
        let rebalance = is_rebalanced.then(|| self.rebalance(i));
        let moved = |key: KeyId| moved_by(&moves, &history.key(key).to_string());
        if let Some(Process::Client(process)) = self.history.process(i) {
            let client =
                self.clients.entry(process).or_insert_with(|| self.spare.pop().unwrap_or_default());
            for local in &self.polled {
                let state = &mut self.keys[*local as usize];
                let table = self.index.key(state.id);
                let moved = if is_rebalanced { moved(state.id) } else { Moved::Not };
                let past = client.keys.entry(*local).or_default();
                let stand = past.polled;
                if let Some(mut stand) = stand.filter(|stand| !state.follows(table, stand)) {
                    stand.moved.extend(rebalance.filter(|_| moved != Moved::Not));
                    let is_silent = state.keep.silent_groups && !(client.alone || client.tells);
                    state.continue_polls(table, stand, is_silent);
                }
                if moved != Moved::Not || stand.is_none_or(|stand| !stand.moved.is_empty()) {
                    self.has_strays |= client
                        .listed
                        .is_some_and(|row| self.index.named(row).binary_search(&state.id).is_err());
                    // Meanwhile the log may have been truncated past it.
                    let sought = !client.sought.is_empty()
                        && client.sought.remove(local)
                        && !(client.waited && state.keep.may_be_moved);
                    // Otherwise it may have started anywhere: at its group's committed offset, at the end of the log at that time,
                    // or at a requested offset.
                    let began_there = !client.came
                        && state.keep.from_beginning
                        && !self.history.says_at(i, Field::Group);
                    if sought || began_there {
                        state.begin_polls(table);
                    } else if stand.is_none() && (!client.came || client.assigned.is_some()) {
                        state.begin_anywhere(table, client.assigned);
                    }
                }
                if kind == Kind::Ok {
                    past.polled =
                        Some(Stand { row, last: state.polls.last, moved: Meanwhile::default() });
                    past.follow(state, row, (process, client.polls), &mut self.lag);
                }
            }
            client.waited |= !client.sought.is_empty() && self.history.op(i).reads();
            for local in self.sent.iter().filter(|_| kind != Kind::Fail) {
                let state = &mut self.keys[*local as usize];
                let table = self.index.key(state.id);
                let stand = Stand { row, last: state.sends.last, moved: Meanwhile::default() };
                let past = client.keys.entry(*local).or_default();
                if let Some(before) = past.sent.replace(stand) {
                    state.continue_sends(self.history, table, before);
                }
                if kind == Kind::Ok {
                    past.follow(state, row, (process, client.polls), &mut self.lag);
                }
            }
            if kind == Kind::Ok && self.history.op(i).reads() {
                let invoked = self.history.pair(i).and_then(|j| self.history.time(j));
                invoked
                    .or(self.history.time(i))
                    .into_iter()
                    .for_each(|time| client.polls.add(time));
            }
            if let Some(by) = rebalance {
                client.rebalance(row, by, |local| moved(self.keys[local as usize].id));
            }
        }
    }

    /// A group moved topic-partitions of the process of row `i`, which neither sent nor polled there.
    fn rebalanced(&mut self, i: usize) {
        let all = moves(self.history, i);
        self.moved(i, self.rebalance(i), |key| all.iter().any(|one| one.is_about(key)));
        if let Some(Process::Client(process)) = self.history.process(i) {
            self.clients.entry(process).and_modify(|client| client.tells = true);
        }
    }

    /// Something other than its polls moved the process of row `i` in these keys.
    fn moved(&mut self, i: usize, by: Between, is_moved: impl Fn(&str) -> bool) {
        let Some(Process::Client(process)) = self.history.process(i) else { return };
        let client =
            self.clients.entry(process).or_insert_with(|| self.spare.pop().unwrap_or_default());
        (client.came, client.assigned) = (true, None);
        let name = |local: u32| self.history.key(self.keys[local as usize].id).to_string();
        for (local, stand) in client.polled() {
            stand.moved.extend(is_moved(&name(local)).then_some(by));
        }
        client.sought.retain(|local| !is_moved(&name(*local)));
    }

    /// A completed assign or subscribe: the process keeps its place only in the keys that it names.
    #[inline(never)]
    fn assigned(&mut self, i: usize) {
        let Some(Process::Client(process)) = self.history.process(i) else { return };
        let locals: Vec<u32> =
            self.index.named(i).iter().filter_map(|id| self.local(*id)).map(small).collect();
        let stays = |local: &u32| locals.binary_search(local).is_ok();
        let (is_sought, is_ok) = (seeks(self.history, i), self.history.kind(i) == Kind::Ok);
        let is_assign = self.history.op(i) == Op::Assign;
        let client =
            self.clients.entry(process).or_insert_with(|| self.spare.pop().unwrap_or_default());
        client.came = true;
        client.sought.retain(stays);
        if is_sought {
            client.sought.extend(&locals);
            client.waited = false;
        }
        client.assigned = (is_ok && is_assign && !is_sought).then_some(i);
        if is_ok {
            (client.alone, client.listed) = (is_assign, is_assign.then_some(i));
        }
        let (keys, lag, polls) = (&self.keys, &mut self.lag, client.polls);
        client.keys.retain(|local, past| {
            let stays = stays(local);
            past.sent = past.sent.filter(|_| stays);
            past.polled = past.polled.filter(|_| stays);
            past.polled
                .iter_mut()
                .for_each(|stand| stand.moved.extend(is_sought.then_some(Between::Seek)));
            if is_ok
                && !(is_assign && stays)
                && let Some(old) = past.followed.take()
            {
                let state = &keys[*local as usize];
                lag.end(old, polls, &state.reach, (process, state.id));
            }
            stays || past.followed.is_some()
        });
        client.keys.reserve(locals.len().saturating_sub(client.keys.len()));
        for local in locals.into_iter().filter(|_| is_ok && is_assign) {
            let past = client.keys.entry(local).or_default();
            past.followed = past.followed.or(Some(polls.follow(-1)));
        }
    }

    /// Retires a process that has ended.
    fn retire(&mut self, process: Process) {
        let Process::Client(process) = process else { return };
        let Some(Client { mut keys, polls, .. }) = self.clients.remove(&process) else { return };
        keys.drain().filter_map(|(local, past)| Some((local, past.followed?))).for_each(
            |(local, old)| {
                let state = &self.keys[local as usize];
                self.lag.end(old, polls, &state.reach, (process, state.id));
            },
        );
        self.spare.push(Client { keys, ..Client::default() });
    }

    fn finish(self) -> Vec<Walk> {
        let mut lag = self.lag.0;
        self.keys
            .into_iter()
            .map(|state| Walk { has_strays: self.has_strays, ..state.finish(lag.take()) })
            .collect()
    }
}

impl Client {
    /// Its group did this to each key within the operation of this row.
    fn rebalance(&mut self, row: u32, by: Between, moved: impl Fn(u32) -> Moved) {
        (self.came, self.tells) = (true, true);
        for (local, stand) in self.polled() {
            let is_moved = match moved(local) {
                Moved::Not => false,
                // Records that were returned after an assignment are already past it.
                Moved::Given => stand.row != row,
                Moved::Otherwise => true,
            };
            stand.moved.extend(is_moved.then_some(by));
        }
    }

    /// Its position after its last poll of each key.
    fn polled(&mut self) -> impl Iterator<Item = (u32, &mut Stand)> {
        self.keys.iter_mut().filter_map(|(local, past)| Some((*local, past.polled.as_mut()?)))
    }
}

impl Past {
    /// Raises the offset up to which the process knows the key by what its ok operation at this row showed.
    #[inline]
    fn follow(
        &mut self,
        state: &KeyState,
        row: u32,
        (process, polls): (u32, Polls),
        lag: &mut Longest,
    ) {
        let (at, shown) = state.shown;
        if at == row
            && self.followed.is_none_or(|old| old.offset < shown)
            && let Some(old) = self.followed.replace(polls.follow(shown))
        {
            lag.end(old, polls, &state.reach, (process, state.id));
        }
    }
}

fn small(local: usize) -> u32 {
    u32::try_from(local).unwrap_or(NONE)
}

impl Walk {
    /// Walks the whole history.
    pub(crate) fn run(index: &Index<'_>, threads: usize, keep: Keep) -> Self {
        let walk = |mine: &par::Keys| walk_keys(index, mine, keep).into_iter().map(Some).collect();
        let mut all = Walk::default();
        for part in par::by_key(&vec![true; index.keys_len()], threads, walk) {
            let mut part: Walk = Option::unwrap_or_default(part);
            all.int_poll_skip.extend(part.int_poll_skip);
            all.int_poll_back.extend(part.int_poll_back);
            all.poll_skip.extend(part.poll_skip);
            all.poll_back.extend(part.poll_back);
            all.int_send_skip.extend(part.int_send_skip);
            all.int_send_back.extend(part.int_send_back);
            all.send_back.extend(part.send_back);
            all.gaps.push(part.gaps.pop().unwrap_or_default());
            all.passages.push(part.passages.pop().unwrap_or_default());
            all.starts.push(part.starts.pop().unwrap_or_default());
            all.bridges.push(part.bridges.pop().unwrap_or_default());
            all.has_strays |= part.has_strays;
            all.lag = Lag::longer(all.lag, part.lag);
        }
        all
    }
}
