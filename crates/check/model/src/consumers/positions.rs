//! Events that may move a consumer between two polls, other than the seeks and rebalances that the walk tracks itself.
//!
//! Perjury's recorders have one consumer per process, record every seek, and rewind after an operation that is not ok. Other applications
//! may not, so a jump between two of their polls need not be the cluster's fault.

use super::observed::Observed;
use super::walk::{Jump, Keep, Walk};
use crate::excuses::excuse::Excuse;
use crate::excuses::jumps::{self, Between};
use crate::options::{Contract, Options};
use crate::records::Index;
use crate::rows::{Field, Op, Recorder, Recording};
use perjury_history::{Claim, Kind, MopRef, Process};
use rustc_hash::{FxHashMap, FxHashSet};

/// What a process did that may have moved its consumer.
#[derive(Debug, Clone, Copy)]
enum Event {
    Restart,
    /// An operation of an unknown name.
    Opaque,
    Reassignment,
    /// A poll or transaction that is not ok.
    Failure,
}

/// These events by process, in row order.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    events: FxHashMap<Process, Vec<(usize, Event)>>,
    /// Whether any row names its group, its consumer or the offset that it asks for.
    has_fields: bool,
}

impl Positions {
    /// Collects the events.
    pub(crate) fn find(history: &Recording<'_>, options: &Options) -> Self {
        if history.recorder == Recorder::Perjury || options.contract == Contract::Jepsen {
            return Positions::default();
        }
        let restarts =
            history.client_ops(|op| matches!(op, Op::Crash | Op::Restart), Kind::is_completion);
        let opaque = history.client_ops(
            |op| op == Op::Opaque && !history.claims.states(Claim::AllSeeks),
            Kind::is_completion,
        );
        let failures =
            history.client_ops(Op::reads, |kind| matches!(kind, Kind::Fail | Kind::Info));
        let mut all = reassignments(history);
        all.extend(restarts.map(|row| (row, Event::Restart)));
        all.extend(opaque.map(|row| (row, Event::Opaque)));
        all.extend(failures.map(|row| (row, Event::Failure)));
        all.sort_unstable_by_key(|(row, _)| *row);
        let mut events: FxHashMap<Process, Vec<(usize, Event)>> = FxHashMap::default();
        for (row, event) in all {
            if let Some(process) = history.process(row) {
                events.entry(process).or_default().push((row, event));
            }
        }
        let fields = [Field::Group, Field::Consumer, Field::Start];
        Positions { events, has_fields: fields.into_iter().any(|field| history.says(field)) }
    }

    /// Walks the history. A jump that these events explain is not sound, and does not count as skipping records.
    pub(crate) fn walk(
        &self,
        (index, observed): (&Index<'_>, &Observed),
        threads: usize,
        keep: Keep,
    ) -> Walk {
        let mut walk = Walk::run(index, threads, keep);
        if self.events.is_empty() && !self.has_fields {
            return walk;
        }
        let mut legal = FxHashSet::default();
        for jump in walk.poll_skip.iter_mut().chain(&mut walk.poll_back) {
            let excuse = self.excuse(index, observed, jump);
            if excuse.is_some() && jump.delta > 1 {
                legal.insert((jump.key.index(), jump.row, landing(index, jump)));
            }
            jump.excuse = Excuse::either(excuse, || jump.excuse);
        }
        for (key, passages) in walk.passages.iter_mut().enumerate() {
            passages
                .retain(|gap| gap.first == 0 || !legal.contains(&(key, gap.row, Some(gap.end))));
        }
        walk
    }

    /// Why the second poll of a jump need not continue after the first.
    fn excuse(&self, index: &Index<'_>, observed: &Observed, jump: &Jump) -> Option<Excuse> {
        let (history, before, row) = (index.history, jump.before as usize, jump.row as usize);
        let events = history
            .process(row)
            .and_then(|process| self.events.get(&process))
            .map_or(&[][..], Vec::as_slice);
        let until = &events[..events.partition_point(|(at, _)| *at < row)];
        let is_skip = jump.delta > 1;
        let told = |(at, event): &(usize, Event)| match event {
            Event::Opaque => Some(Between::Opaque),
            Event::Restart => Some(Between::Restart),
            Event::Reassignment => Some(Between::Reassignment),
            Event::Failure if is_skip => read_on(index, *at, jump),
            Event::Failure => (history.op(*at) == Op::Txn && is_committed(index, observed, jump))
                .then_some(Between::Abort),
        };
        let mut between = jump.meanwhile;
        between.extend(until.iter().rev().take_while(|(at, _)| before < *at).filter_map(told));
        if self.has_fields {
            between.extend(history.are_of_two_consumers(before, row).then_some(Between::Restart));
            between.extend(was_asked_for(index, jump).then_some(Between::Seek));
        }
        jumps::jump(is_skip, between)
    }
}

/// Whether a jump ends at the offset that its second poll, or an assign before it, asked for.
fn was_asked_for(index: &Index<'_>, jump: &Jump) -> bool {
    let (history, row) = (index.history, jump.row as usize);
    let is_assign =
        |at: &usize| history.op(*at) == Op::Assign && history.process(*at) == history.process(row);
    let asks = |at: usize| {
        history.start(at).is_some_and(|offset| {
            Some(index.key(jump.key).index_from(offset)) == landing(index, jump)
        })
    };
    history.says(Field::Start)
        && (asks(row) || (jump.before as usize..row).filter(is_assign).any(asks))
}

/// The assignments and subscriptions that reset a consumer's positions.
fn reassignments(history: &Recording<'_>) -> Vec<(usize, Event)> {
    let always = history.uses_librdkafka();
    if !(always || history.says(Field::Group) || history.has_op(|op| op == Op::Subscribe)) {
        return Vec::new();
    }
    let mut last: FxHashMap<Option<Process>, (Op, Option<String>)> = FxHashMap::default();
    let mut all = Vec::new();
    for row in
        history.client_ops(|op| matches!(op, Op::Assign | Op::Subscribe), Kind::is_completion)
    {
        let (op, group) = (history.op(row), history.group(row));
        let Some((was, of)) = last.insert(history.process(row), (op, group.clone())) else {
            continue;
        };
        let changes_group = of.zip(group).is_some_and(|(of, group)| of != group);
        if changes_group || (op == Op::Assign && (always || was == Op::Subscribe)) {
            all.push((row, Event::Reassignment));
        }
    }
    all
}

/// The place of the record at which a jump ends.
fn landing(index: &Index<'_>, jump: &Jump) -> Option<u32> {
    let key = index.key(jump.key);
    let first = || key.first_and_last(jump.to.0).map(|(first, _)| first);
    jump.to.1.map(|offset| key.index_from(offset)).or_else(first)
}

/// Whether the operation that ended in this row may have polled records that it does not list.
pub(crate) fn is_unanswered(history: &Recording<'_>, row: usize) -> bool {
    let is_open = |mop| matches!(mop, MopRef::Poll(None));
    history.kind(row) == Kind::Info
        && history.op(row).reads()
        && (history.mops(row).next().is_none() || history.mops(row).any(is_open))
}

/// How the failed or indeterminate operation in this row may have received what a jump skips.
fn read_on(index: &Index<'_>, row: usize, jump: &Jump) -> Option<Between> {
    let (history, key) = (index.history, index.key(jump.key));
    if is_unanswered(history, row) {
        return Some(Between::UnansweredPoll);
    }
    let own = history.polled(row).filter(|group| group.key == jump.key);
    let last = own.filter_map(|group| group.highest()).max()?;
    (landing(index, jump)? <= key.index_from(last.saturating_add(1))).then_some(Between::FailedRead)
}

/// Whether a jump ends at an offset that a group had committed.
fn is_committed(index: &Index<'_>, observed: &Observed, jump: &Jump) -> bool {
    let (key, Some(place)) = (index.key(jump.key), landing(index, jump)) else { return false };
    // A consumer that is moved to any of these offsets receives that record next.
    let low = place.checked_sub(1).map_or(i64::MIN, |last| key.offset_at(last).saturating_add(1));
    let high = if (place as usize) < key.len() { key.offset_at(place) } else { i64::MAX };
    observed.was_committed(&index.history.key(jump.key).to_string(), low..=high, jump.row as usize)
}
