//! How far the final read came, in the terms of the specification.

use super::lenient::loose;
use super::traces::{Reading, Traces};
use crate::logs::ends::reaches_target;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_history::KeyId;
use perjury_spec::trace::{
    Consumer, Destination, Group, Leader, Operation, Outcome, Request, Reset,
};
use rustc_hash::FxHashMap;

/// Adds it to each trace. `read_to` says after which offset it has received nothing.
pub(super) fn add(traces: &mut Traces<'_>, read_to: &FxHashMap<KeyId, i64>) {
    let (ctx, is_lenient) = (traces.ctx, traces.reading == Reading::Lenient);
    let Some(read) = ctx.around.final_read.as_ref().filter(|read| read.completed || !is_lenient)
    else {
        return;
    };
    let reader = Consumer::new(Group::MAX, ReadCommitted, Reset::Earliest);
    let reader = if is_lenient { loose(ctx, reader) } else { reader };
    // For read_committed consumers a log ends at its first open transaction.
    let may_hide = ctx.promises.config.isolation_level != Some(ReadUncommitted);
    // A run's recorder counts a log as read where an open transaction holds its consumer back.
    let is_open = may_hide && ctx.history.is_run();
    if is_lenient && is_open {
        return;
    }
    for (name, reached) in &read.reached {
        let Some(id) = ctx.key_named(name).filter(|id| traces.name(*id).is_some()) else {
            continue;
        };
        let is_undecided = |one: &Operation| {
            matches!(one.request, Request::Send(..))
                && one.transaction.is_some()
                && one.outcome == Outcome::Unknown
        };
        let hides = may_hide && (is_lenient || traces.operations(id).iter().any(is_undecided));
        if read.completed && read.targets.get(name).is_some_and(|target| target <= reached) {
            let level = if hides { ReadCommitted } else { ReadUncommitted };
            traces.tell(
                name,
                (read.begin, read.end),
                Request::End(level, Leader::Current, *reached),
            );
        }
        // A position short of the target is the consumer's own.
        let is_own = read_to.get(&id).is_some_and(|last| last < reached)
            && read.targets.get(name).is_some_and(|target| reached < target);
        let is_believed = || is_own || (read.completed && reaches_target(ctx, id));
        if is_open && !is_believed() {
            continue;
        }
        let from = read_to
            .get(&id)
            .map_or(Destination::Beginning, |last| Destination::Offset(last.saturating_add(1)));
        for request in [Request::Place(reader, from), Request::Position(reader, *reached)] {
            let (process, invoked, completed) = (u32::MAX - 1, read.end, Some(read.end));
            let (outcome, transaction) = (Outcome::Ok, None);
            traces.push(
                id,
                &Operation { process, invoked, completed, outcome, transaction, request },
            );
        }
    }
}
