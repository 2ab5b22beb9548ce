//! Which topic-partitions each consumer had by its own account. `ownership` orders the owners within a group.
//!
//! One pass follows what each process has: the list of its last assign, or, for a member that records its rebalances, what its group gave
//! it and has not taken away. A poll within which the topic-partition moved may have read it before or after.
//!
//! A pause lasts until a resume is invoked, or until anything may have changed the assignment (Java's consumer, `pause`).
//!
//! Nothing is known of a process after an assign without an answer or after a restart, nor of a member after a poll that is not ok, whose
//! rebalances may be missing. A subscription says nothing by itself: it may name a pattern, and it takes effect with the next rebalance.

use super::layer::Consumers;
use crate::excuses::excuse::Excuse;
use crate::rows::{Field, Move, Op, has_rebalance_log, keys, moves, sought, topic};
use perjury_history::{Claim, KeyId, Kind, Process, Scalar};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

const OPAQUE: &str =
    "Before this poll the client did something unknown that may have changed its assignment.";
const UNRECORDED: &str =
    "A poll that the history lacks may have assigned the partition to the member.";

/// What a consumer has.
#[derive(Debug)]
enum Holding {
    /// What the assign in this row lists.
    Listed(usize),
    /// What its group gave it.
    Member {
        /// By topic-partition the row of its last move, and whether the member has had it since.
        moved: BTreeMap<String, (usize, bool)>,
        /// The row of its last assignment.
        assigned: Option<usize>,
    },
    /// Anything.
    Unknown,
}

#[derive(Debug)]
struct Client {
    holding: Holding,
    /// The row of its last operation of an unknown name.
    opaque: Option<usize>,
    /// The topic-partitions that it has paused, each with the row of that pause.
    paused: BTreeMap<String, usize>,
}

/// How a consumer showed that it lacked a topic-partition.
#[derive(Debug, Clone, Copy)]
pub enum Lack {
    /// Its assign left it out.
    NotListed,
    /// Its group had taken it away.
    Revoked,
    /// Its group had given it only others.
    NotGiven,
    /// It had paused it.
    Paused,
}

/// The first poll that returned records of a topic-partition after its consumer had shown that it lacked it.
#[derive(Debug, Clone, Copy)]
pub struct UnassignedRead {
    /// The topic-partition.
    pub key: KeyId,
    /// The offset of the first of these records.
    pub offset: Option<i64>,
    /// The row that shows that the consumer lacked it.
    pub proof: usize,
    /// The row of the poll.
    pub poll: usize,
    /// What the first of these rows says.
    pub how: Lack,
}

impl Holding {
    /// The row that shows that the consumer lacks the topic-partition, and what it says of it.
    fn lacks(&self, ctx: &Consumers<'_>, id: KeyId) -> Option<(usize, Lack)> {
        match self {
            Holding::Listed(row) => leaves_out(ctx, *row, id).then_some((*row, Lack::NotListed)),
            Holding::Member { moved, assigned } => {
                let (key, assigned) = (ctx.key(id), (*assigned)?);
                match moved.get(&key).max(moved.get(topic(&key))) {
                    Some((row, has)) => (!has).then_some((*row, Lack::Revoked)),
                    None => {
                        let is_alike = |name: &String| has_partition(name) == has_partition(&key);
                        let is_known = ctx.history.first() == 0 && moved.keys().all(is_alike);
                        is_known.then_some((assigned, Lack::NotGiven))
                    }
                }
            }
            Holding::Unknown => None,
        }
    }

    fn change(&mut self, row: usize, one: &Move) {
        match self {
            Holding::Member { moved, assigned } if one.names_keys() => {
                *assigned = one.assigned.then_some(row).or(*assigned);
                moved.extend(one.keys.iter().map(|key| (key.clone(), (row, one.assigned))));
            }
            _ => *self = Holding::Unknown,
        }
    }
}

fn has_partition(name: &str) -> bool {
    topic(name) != name
}

/// Whether the assign in this row certainly does not name the topic-partition: each of its names is written as polls write another one.
fn leaves_out(ctx: &Consumers<'_>, row: usize, id: KeyId) -> bool {
    if ctx.index.named(row).binary_search(&id).is_ok() {
        return false;
    }
    let (history, key) = (ctx.history, ctx.key(id));
    let is_another = |listed: &Scalar| {
        let name = listed.to_string();
        let is_alike = has_partition(&name) && has_partition(&key);
        name != key && name != topic(&key) && (is_alike || history.key_id(listed).is_some())
    };
    let asked = history.pair(row).and_then(|invoked| history.keys_of(invoked)).unwrap_or_default();
    history.keys_of(row).is_some_and(|names| names.iter().chain(asked).all(is_another))
}

/// Whether the poll may have been that of another consumer, or its application asked for the topic-partition in another way.
fn is_apart(ctx: &Consumers<'_>, case: &UnassignedRead) -> bool {
    let (history, key) = (ctx.history, ctx.key(case.key));
    let moving = ctx.moving(history.process(case.poll), case.proof..case.poll);
    ctx.invoked(case.poll).is_some_and(|invoked| invoked < case.proof && case.proof != case.poll)
        || history.are_of_two_consumers(case.proof, case.poll)
        || history.says_at(case.poll, Field::Start)
        || moving.iter().any(|row| sought(history, *row, &key).is_some())
}

impl Client {
    /// Follows an operation, except for its records and its rebalances.
    fn follow(&mut self, ctx: &Consumers<'_>, row: usize) {
        let (op, kind) = (ctx.history.op(row), ctx.history.kind(row));
        let is_member = matches!(self.holding, Holding::Member { .. });
        // Without a record of its rebalances, a member may have lost its pauses with its partitions at any time.
        let is_assignment_known =
            matches!(self.holding, Holding::Listed(_) | Holding::Member { assigned: Some(_), .. });
        match (op, kind) {
            (Op::Pause, Kind::Ok) if is_assignment_known => {
                self.paused.extend(keys(ctx.history, row).into_iter().map(|key| (key, row)));
            }
            (Op::Pause | Op::Send | Op::Commit | Op::Committed | Op::Seek | Op::Query, _) => {}
            (Op::Poll | Op::Txn, Kind::Ok) if moves(ctx.history, row).is_empty() => {}
            (Op::Resume, _) => {
                let resumed = keys(ctx.history, row);
                // A list that names anything else may mean all partitions.
                let is_exact =
                    !resumed.is_empty() && resumed.iter().all(|name| has_partition(name));
                self.paused.retain(|key, _| is_exact && !resumed.contains(key));
            }
            _ => self.paused.clear(),
        }
        match (op, kind) {
            (Op::Assign, Kind::Ok) => self.holding = Holding::Listed(row),
            (Op::Subscribe, Kind::Invoke | Kind::Ok) if is_member => {}
            (Op::Assign | Op::Subscribe | Op::Crash | Op::Restart | Op::Close, _) => {
                self.holding = Holding::Unknown;
            }
            (Op::Poll | Op::Txn, Kind::Fail | Kind::Info) if is_member => {
                self.holding = Holding::Unknown;
            }
            (Op::Opaque, _) => self.opaque = Some(row),
            _ => {}
        }
    }

    /// The row of the pause that keeps this topic-partition from it.
    fn has_paused(&self, ctx: &Consumers<'_>, id: KeyId) -> Option<(usize, Lack)> {
        (!self.paused.is_empty()).then(|| Some((*self.paused.get(&ctx.key(id))?, Lack::Paused)))?
    }

    fn excuse(&self, ctx: &Consumers<'_>, case: &UnassignedRead) -> Option<Excuse> {
        if self.opaque > Some(case.proof) && !ctx.history.claims.states(Claim::AllSeeks) {
            return Some(Excuse::unless(Claim::AllSeeks, OPAQUE));
        }
        let is_member = matches!(self.holding, Holding::Member { .. });
        (is_member && ctx.history.lacks_amid(Claim::AllPolls))
            .then(|| Excuse::unless(Claim::AllPolls, UNRECORDED))
    }
}

/// Passes on each such poll in the order of rows, with why its consumer may have had the topic-partition after all.
pub fn each_unassigned_read(
    ctx: &Consumers<'_>,
    each: &mut dyn FnMut(UnassignedRead, Option<Excuse>),
) {
    let history = ctx.history;
    let has_logs = history.says(Field::RebalanceLog);
    if !(has_logs
        || ctx.walk.has_strays
        || history.has_op(|op| op.is_rebalance() || op == Op::Pause))
    {
        return;
    }
    let mut clients: FxHashMap<Process, Client> = FxHashMap::default();
    let mut seen = FxHashSet::default();
    for row in history.client_ops(|op| has_logs || op != Op::Send, |_| true) {
        let op = history.op(row);
        if history.kind(row) == Kind::Invoke && matches!(op, Op::Poll | Op::Txn | Op::Send) {
            continue;
        }
        let Some(process) = history.process(row) else { continue };
        let has_moves = op.is_rebalance() || (has_logs && has_rebalance_log(history, row));
        if !(has_moves
            || matches!(op, Op::Assign | Op::Subscribe)
            || clients.contains_key(&process))
        {
            continue;
        }
        let client = clients.entry(process).or_insert_with(|| {
            let joins = Holding::Member { moved: BTreeMap::new(), assigned: None };
            let holding = if op == Op::Subscribe { joins } else { Holding::Unknown };
            Client { holding, opaque: None, paused: BTreeMap::new() }
        });
        client.follow(ctx, row);
        let moves = if has_moves { moves(history, row) } else { Vec::new() };
        let is_moved = |key: KeyId| moves.iter().any(|one| one.is_about(&ctx.key(key)));
        // Before its first assignment a member has nothing, so that one tells of all records of its poll.
        if matches!(client.holding, Holding::Member { assigned: None, .. }) {
            moves.iter().for_each(|one| client.holding.change(row, one));
        }
        for records in history.polled(row).filter(|of| !of.is_empty() && !is_moved(of.key)) {
            let Some((proof, how)) = client
                .holding
                .lacks(ctx, records.key)
                .or_else(|| client.has_paused(ctx, records.key))
            else {
                continue;
            };
            let case = UnassignedRead {
                key: records.key,
                offset: records.offset(0),
                proof,
                poll: row,
                how,
            };
            if seen.insert((proof, case.key)) && !is_apart(ctx, &case) {
                each(case, client.excuse(ctx, &case));
            }
        }
        moves.iter().for_each(|one| client.holding.change(row, one));
    }
}
