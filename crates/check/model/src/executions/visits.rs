//! What moves a consumer in all its topic-partitions at once: a crash, a subscription, a failed transaction.
//!
//! To write each such move into every trace would cost the number of moves times that of topic-partitions. But a move matters only where
//! its consumer goes on, or may commit. So a topic-partition catches up when the consumer next uses it, and on a bounded number of moves.

use super::traces::{Reading, Traces};
use crate::rows::{moves, sought};
use perjury_history::KeyId;
use perjury_spec::trace::{Change, Consumer, Destination, Operation, Outcome, Request};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// A topic-partition catches up on this many of the first moves that it missed, as many of the last, and the last of each kind.
const MISSED_MAX: usize = 8;

/// Where a move leads.
#[derive(Debug)]
pub(super) enum Way {
    To(Destination),
    /// Where the seek of its row says.
    Seek,
    /// Where the rebalances of its row say, except in these topic-partitions, ascending, which have them already.
    Rebalance(Vec<KeyId>),
}

impl Way {
    const KINDS: usize = 8;

    fn kind(&self) -> usize {
        match self {
            Way::To(Destination::Anywhere) => 0,
            Way::To(Destination::Later) => 1,
            Way::To(Destination::Earlier) => 2,
            Way::To(Destination::Elsewhere) => 3,
            Way::To(Destination::Group) => 4,
            Way::To(_) => 5,
            Way::Seek => 6,
            Way::Rebalance(_) => 7,
        }
    }
}

/// One move of a consumer.
#[derive(Debug)]
pub(super) struct Move {
    /// Its operation, whose request means nothing.
    pub(super) operation: Operation,
    pub(super) consumer: Consumer,
    pub(super) way: Way,
}

impl Move {
    pub(super) fn new(traces: &Traces<'_>, (row, consumer): (usize, Consumer), way: Way) -> Self {
        Move { operation: traces.operation(row, Request::Delete(None)), consumer, way }
    }

    /// The last row of its operation.
    pub(super) fn row(&self) -> usize {
        self.operation.completed.unwrap_or(self.operation.invoked)
    }

    /// Adds it to the trace of one topic-partition, if it is about that.
    pub(super) fn add_to(&self, traces: &mut Traces<'_>, id: KeyId) {
        let (history, by) = (traces.ctx.history, self.consumer);
        let Some(name) = traces.name(id) else { return };
        let request = match &self.way {
            Way::To(to) => Some(Request::Place(by, *to)),
            Way::Seek => sought(history, self.row(), name).map(|to| {
                Request::Place(by, to.map_or(Destination::Anywhere, Destination::Offset))
            }),
            Way::Rebalance(done) if done.binary_search(&id).is_ok() => None,
            Way::Rebalance(_) => {
                let own = moves(history, self.row()).into_iter().filter(|one| one.is_about(name));
                let changes = Vec::from_iter(own.map(|one| change(one.assigned)));
                (!changes.is_empty()).then(|| Request::Poll(by, changes, Vec::new()))
            }
        };
        if let Some(request) = request {
            self.add_as(traces, id, request);
        }
    }

    /// Whatever became of its operation, a consumer may have gone to where nothing was recorded.
    fn add_as(&self, traces: &mut Traces<'_>, id: KeyId, request: Request) {
        use Destination::{Anywhere, Earlier, Later};
        let is_vague = matches!(request, Request::Place(_, Anywhere | Earlier | Later));
        let outcome = if is_vague { Outcome::Ok } else { self.operation.outcome };
        traces.push(id, &Operation { outcome, request, ..self.operation });
    }
}

pub(super) fn change(is_assigned: bool) -> Change {
    if is_assigned { Change::Assigned } else { Change::Revoked }
}

/// One consumer in one topic-partition.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Visit {
    /// How many of the consumer's moves the trace has caught up on.
    seen: usize,
    is_current: bool,
    /// Whether the consumer's last assign named it, or it has read there since without one.
    pub(super) is_assigned: bool,
    /// Whether the consumer has received records since an assign last left it out.
    pub(super) has_received: bool,
}

/// The moves of one consumer, and the topic-partitions with traces that it has used.
#[derive(Debug, Default)]
pub(super) struct Visits {
    pub(super) moves: Vec<Move>,
    /// The place of the last move of each kind.
    last: [usize; Way::KINDS],
    all: FxHashMap<KeyId, Visit>,
    /// The keys of `all`, and those of them that no successful assign has left out since.
    pub(super) used: Vec<KeyId>,
    current: Vec<KeyId>,
}

impl Visits {
    pub(super) fn add(&mut self, one: Move) {
        self.last[one.way.kind()] = self.moves.len();
        self.moves.push(one);
    }

    /// The consumer uses a topic-partition, which catches up on its moves. There is no visit where there is no trace.
    pub(super) fn enter(&mut self, traces: &mut Traces<'_>, id: KeyId) -> Option<&mut Visit> {
        traces.name(id)?;
        let visit = self.all.entry(id).or_insert_with(|| {
            self.used.push(id);
            Visit::default()
        });
        if !std::mem::replace(&mut visit.is_current, true) {
            self.current.push(id);
        }
        if visit.seen < self.moves.len() {
            catch_up(traces, id, (&self.moves, &self.last), visit.seen);
            visit.seen = self.moves.len();
        }
        Some(visit)
    }

    /// The consumer assigns these topic-partitions, which ascend, and is `elsewhere` for all others. `to` says where it goes in one of
    /// them. After a failure it may still have the others.
    pub(super) fn assign(
        &mut self,
        traces: &mut Traces<'_>,
        named: &[KeyId],
        elsewhere: Move,
        to: impl Fn(Visit) -> Option<Destination>,
    ) {
        let is_ok = elsewhere.operation.outcome == Outcome::Ok;
        let is_absence = |one: &&Move| matches!(one.way, Way::To(Destination::Elsewhere));
        for &id in named {
            // Where a consumer has never been, it does not matter that it was elsewhere.
            if is_ok && traces.name(id).is_some() && !self.all.contains_key(&id) {
                let mut kinds = self.last.iter().filter_map(|at| self.moves.get(*at));
                let seen = if kinds.all(|one| is_absence(&one)) { self.moves.len() } else { 0 };
                self.used.push(id);
                self.all.insert(id, Visit { seen, ..Visit::default() });
            }
            let Some(visit) = self.enter(traces, id) else { continue };
            if let Some(to) = to(*visit) {
                elsewhere.add_as(traces, id, Request::Place(elsewhere.consumer, to));
            }
            visit.is_assigned = true;
        }
        // The lenient reading lets a consumer read what it did not assign.
        if traces.reading != Reading::Lenient {
            self.add(elsewhere);
        }
        self.current.retain(|id| {
            let Some(visit) = self.all.get_mut(id) else { return false };
            if named.binary_search(id).is_err() {
                catch_up(traces, *id, (&self.moves, &self.last), visit.seen);
                (visit.is_current, visit.is_assigned, visit.has_received) = (!is_ok, false, false);
            }
            visit.seen = self.moves.len();
            visit.is_current
        });
    }

    /// At the end of the history, the topic-partitions that the consumer still has catch up: it may have committed there.
    pub(super) fn finish(&self, traces: &mut Traces<'_>) {
        for id in &self.current {
            catch_up(traces, *id, (&self.moves, &self.last), self.all[id].seen);
        }
    }
}

/// Adds the moves after the first `seen` to a trace. In the lenient reading those that are left out may have led anywhere.
fn catch_up(traces: &mut Traces<'_>, id: KeyId, (all, last): (&[Move], &[usize]), seen: usize) {
    let skipped = seen + MISSED_MAX..all.len().saturating_sub(MISSED_MAX);
    if skipped.is_empty() {
        return all[seen..].iter().for_each(|one| one.add_to(traces, id));
    }
    let kept = BTreeSet::from_iter(last.iter().copied().filter(|at| skipped.contains(at)));
    (seen..skipped.start).chain(kept).for_each(|at| all[at].add_to(traces, id));
    if traces.reading == Reading::Lenient {
        let one = &all[skipped.end - 1];
        one.add_as(traces, id, Request::Place(one.consumer, Destination::Anywhere));
    }
    all[skipped.end..].iter().for_each(|one| one.add_to(traces, id));
}
