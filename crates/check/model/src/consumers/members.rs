//! Members of consumer groups: their assignments, and where they started reading.

use super::ownership::Assignment;
use crate::rows::{Field, Move, Op, Recorder, Recording, moves, sought};
use perjury_history::{Kind, MopRef, Process, Scalar};
use std::collections::{BTreeMap, BTreeSet};

/// The first record that a member read from a topic-partition after its assignment.
#[derive(Debug, Clone)]
pub struct Start {
    /// Group and topic-partition.
    pub at: (String, String),
    /// The row before which the member did not have the topic-partition.
    pub assigned: usize,
    /// The poll that returned the record.
    pub row: usize,
    /// The record's offset.
    pub offset: i64,
    /// The member's own earlier position, if the poll may have resumed from there: the topic-partition was revoked and reassigned within
    /// that poll.
    pub stood: Option<i64>,
    /// Whether the member was also the previous owner, and went on right after its own last record.
    pub has_continued: bool,
}

/// A member kept reading a topic-partition long after a later generation had assigned it to another.
#[derive(Debug, Clone)]
pub struct Overlap {
    /// The assignment to the other one, as a position among all.
    pub assignment: usize,
    /// The member that kept reading.
    pub member: String,
    /// Its generation.
    pub generation: i64,
    /// The poll.
    pub row: usize,
}

/// How long a member that was cut off may take to notice, in nanoseconds: it gives up by itself when its session ends, which is when its
/// group reassigns its partitions.
const NOTICE: i64 = 3_000_000_000;

#[derive(Debug, Default)]
struct Member {
    group: String,
    /// The topic-partitions that it has, each with the generation and the row of its assignment.
    owned: BTreeMap<String, (Option<i64>, usize)>,
    /// Topic-partitions that were assigned and of which nothing was read yet, with the row before that.
    waiting: BTreeMap<String, usize>,
    /// The offset after the last record that it received from each topic-partition.
    stood: BTreeMap<String, i64>,
    /// The topic-partitions that it was given again, without another owner in between.
    regained: BTreeSet<String>,
    /// The rows of its seeks since it polled last. One that a rebalance listener makes may be recorded before the rebalance.
    seeks: Vec<usize>,
}

/// Follows all members through the history.
#[derive(Debug, Default)]
pub(super) struct Members {
    by_process: BTreeMap<u32, Member>,
    /// The member name of each process, from whichever row records it.
    names: BTreeMap<u32, String>,
    pub(super) assignments: Vec<Assignment>,
    /// The rows in which a member found that its group had removed it.
    pub(super) losses: Vec<usize>,
    pub(super) starts: Vec<Start>,
    pub(super) overlaps: Vec<Overlap>,
    /// By group and topic-partition the assignment of the highest generation, as a position among all.
    newest: BTreeMap<(String, String), usize>,
}

fn client(history: &Recording<'_>, row: usize) -> Option<u32> {
    match history.process(row) {
        Some(Process::Client(process)) => Some(process),
        _ => None,
    }
}

impl Members {
    /// Nobody is a member yet. A static member may be named in some rows alone, such as those of its commits (KIP-345).
    pub(super) fn of(history: &Recording<'_>) -> Self {
        let mut names = BTreeMap::new();
        for row in history.rows_that_may_say(Field::Member) {
            let said = history.member_in(row);
            if let (Some(name), Some(process)) = (said, client(history, row)) {
                names.entry(process).or_insert(name);
            }
        }
        Members { names, ..Members::default() }
    }

    /// Whether nobody is known to be in a group.
    pub(super) fn is_empty(&self) -> bool {
        self.by_process.is_empty()
    }

    /// The group of the operation at `row`.
    pub(super) fn group(&self, history: &Recording<'_>, row: usize) -> String {
        if let Some(group) = history.group(row) {
            return group;
        }
        let member = client(history, row).and_then(|process| self.by_process.get(&process));
        member.map_or_else(String::new, |member| member.group.clone())
    }

    /// The member of the operation at `row`.
    pub(super) fn name(&self, history: &Recording<'_>, row: usize) -> String {
        let named = |process| self.names.get(&process).cloned();
        let of = |process: u32| named(process).unwrap_or_else(|| process.to_string());
        let process = || client(history, row).map_or_else(String::new, of);
        history
            .member_in(row)
            .or_else(|| history.member_in(history.pair(row)?))
            .unwrap_or_else(process)
    }

    /// A completed assign or subscribe: what was waited for does not come from the group any more.
    pub(super) fn subscribed(&mut self, history: &Recording<'_>, row: usize) {
        let Some(process) = client(history, row) else { return };
        let group = history.group(row);
        if let Some(member) = self.by_process.get_mut(&process) {
            member.waiting.clear();
            member.stood.clear();
            if history.op(row) == Op::Assign {
                member.owned.clear();
            }
        }
        if let Some(group) = group {
            self.by_process.entry(process).or_default().group = group;
        }
    }

    /// The consumer was moved on purpose: where it resumes says nothing about its group.
    pub(super) fn sought(&mut self, history: &Recording<'_>, row: usize) {
        if let Some(process) = client(history, row) {
            let member = self.by_process.entry(process).or_default();
            member.seeks.push(row);
            member.waiting.retain(|key, _| sought(history, row, key).is_none());
            member.stood.retain(|key, _| sought(history, row, key).is_none());
        }
    }

    /// Topic-partitions were assigned to the member or taken from it.
    pub(super) fn change(&mut self, history: &Recording<'_>, row: usize, moved: Move) {
        let Move { assigned: is_given, keys, generation, is_lost, .. } = moved;
        self.losses.extend(is_lost.then_some(row));
        let Some(process) = client(history, row) else { return };
        let group = self.group(history, row);
        let name = self.name(history, row);
        let member = self.by_process.entry(process).or_default();
        member.group.clone_from(&group);
        let assigned = history.pair(row).unwrap_or(row);
        for key in keys {
            if !is_given {
                member.owned.remove(&key);
                member.waiting.remove(&key);
                continue;
            }
            let is_sought = member.seeks.iter().any(|seek| sought(history, *seek, &key).is_some());
            if member.owned.insert(key.clone(), (generation, row)).is_none() && !is_sought {
                member.waiting.insert(key.clone(), assigned);
            }
            let newest = self.newest.entry((group.clone(), key.clone())).or_insert(usize::MAX);
            match self.assignments.get(*newest).is_some_and(|previous| previous.member == name) {
                true => member.regained.insert(key.clone()),
                false => member.regained.remove(&key),
            };
            if self.assignments.get(*newest).is_none_or(|a| a.generation <= generation) {
                *newest = self.assignments.len();
            }
            let (group, member) = (group.clone(), name.clone());
            self.assignments.push(Assignment { group, generation, key, member, row });
        }
    }

    /// A poll that is ok returned records of this topic-partition: is it somebody else's by now?
    fn read(&mut self, history: &Recording<'_>, process: u32, row: usize, key: &str) {
        let Some(member) = self.by_process.get(&process) else { return };
        let Some(&(Some(generation), since)) = member.owned.get(key) else { return };
        let at = (member.group.clone(), key.to_owned());
        let Some(&assignment) = self.newest.get(&at) else { return };
        let newest = &self.assignments[assignment];
        let name = self.name(history, row);
        // A removed group restarts its generations: an earlier assignment does not count as a later generation.
        if newest.generation <= Some(generation) || newest.member == name || newest.row < since {
            return;
        }
        let invoked = history.pair(row).and_then(|row| history.time(row));
        // Java's classic consumer keeps reading as long as leaders respond: only Perjury's own clients give up.
        if let (Some(invoked), Some(given)) = (invoked, history.time(newest.row))
            && history.recorder == Recorder::Perjury
            && invoked - given > NOTICE
        {
            self.overlaps.push(Overlap { assignment, member: name, generation, row });
        }
    }

    /// A completed send, poll or txn: its rebalances, then what it read.
    ///
    /// A poll within which a topic-partition moved may have read before and after, unless the member did not have it before. One that is not ok may be repeated from where it began.
    pub(super) fn operation(&mut self, history: &Recording<'_>, row: usize) {
        let Some(process) = client(history, row) else { return };
        let rebalances = moves(history, row);
        let owned = self.by_process.get(&process).map(|member| &member.owned);
        let owns_some = owned.is_some_and(|owned| !owned.is_empty());
        let before = owned.filter(|_| !rebalances.is_empty()).cloned().unwrap_or_default();
        let member = self.by_process.get(&process).filter(|_| !rebalances.is_empty());
        let waited = member.map(|member| member.waiting.clone()).unwrap_or_default();
        let mut moved: BTreeMap<String, u32> = BTreeMap::new();
        for one in rebalances {
            one.keys.iter().for_each(|key| *moved.entry(key.clone()).or_default() += 1);
            self.change(history, row, one);
        }
        if moved.is_empty() && history.kind(row) == Kind::Ok && owns_some {
            for group in history.polled(row).filter(|group| !group.is_empty()) {
                self.read(history, process, row, &history.key(group.key).to_string());
            }
        }
        let Some(member) = self.by_process.get_mut(&process) else { return };
        member.seeks.clear();
        if history.kind(row) != Kind::Ok {
            // After an abort a member stays where it was, or goes to the committed offset, in what the transaction did not read.
            let is_listed = history.kind(row) == Kind::Fail
                && history.op(row) == Op::Txn
                && history.mops(row).len() > 0
                && !history.mops(row).any(|mop| matches!(mop, MopRef::Poll(None)));
            let was_read = |key: &str| {
                history.polled(row).any(|group| history.key(group.key).to_string() == key)
            };
            member.stood.retain(|key, _| is_listed && !was_read(key) && !moved.contains_key(key));
            member.waiting.clear();
            return;
        }
        let is_clear = |key: &String| match moved.get(key) {
            None => true,
            Some(times) => *times == 1 && !before.contains_key(key),
        };
        for group in history.polled(row).filter(|group| !group.is_empty()) {
            let key = Scalar::to_string(history.key(group.key));
            let last = group.offset(group.len() - 1).map(|last| last.saturating_add(1));
            let stood = match last {
                Some(last) => member.stood.insert(key.clone(), last),
                None => member.stood.remove(&key),
            };
            let Some(assigned) = member.waiting.remove(&key) else { continue };
            let is_clear = is_clear(&key);
            // A member that had read nothing since an earlier assignment has begun where its group was at some time since then.
            let earlier = waited.get(&key).copied();
            let is_known = is_clear || stood.is_some() || earlier.is_some();
            if let Some(offset) = group.offset(0).filter(|_| is_known) {
                let assigned = earlier.unwrap_or(assigned);
                let has_continued = member.regained.contains(&key) && stood == Some(offset);
                let at = (member.group.clone(), key);
                let stood = stood.filter(|_| !is_clear);
                self.starts.push(Start { at, assigned, row, offset, stood, has_continued });
            }
        }
    }
}
