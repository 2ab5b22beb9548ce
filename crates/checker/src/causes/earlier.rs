//! When a record was in the log of an earlier leader than the one under whom a client reported it.

use crate::facts::Context;
use crate::facts::index::Slot;
use crate::observations::Happened;
use crate::rules::observe::Observations;
use perjury_history::{KeyId, ReplicaStep};

/// When a record may have been in the log of an earlier term than that of its read: it was sent before, and a replica has cut its offset
/// off since. A consumer may hand over what it fetched long ago, so such a read shows nothing about the later leader.
pub(super) fn of_read(
    ctx: &Context<'_>,
    seen: &Observations,
    (key, offset, slot): (KeyId, i64, Slot),
) -> Option<i64> {
    let replicas = ctx.around.nodes.of(&ctx.key(key))?;
    let sent = ctx.history.time(ctx.index.key(key).sent_at(slot)?)?;
    let read = ctx.history.time(seen.get(key, offset, slot).polled?)?;
    let term = replicas.first_without(offset, sent, read)?;
    let earlier = &replicas.terms[replicas.term_of(offset, term.time.saturating_sub(1))?];
    let cuts = |one: &Happened| {
        (sent..read).contains(&one.time)
            && matches!(one.step, ReplicaStep::Truncated { to, .. } if to <= offset)
    };
    replicas.steps.iter().any(cuts).then_some(sent.max(earlier.time))
}

/// The same for an acknowledgement, which may be long on its way. The record was sent before its term, another log had got past its offset
/// by then, and that of the term's leader never did.
pub(super) fn of_acknowledged(
    ctx: &Context<'_>,
    seen: &Observations,
    (key, offset, slot): (KeyId, i64, Slot),
) -> Option<i64> {
    let replicas = ctx.around.nodes.of(&ctx.key(key))?;
    let sent = ctx.history.time(ctx.index.key(key).sent_at(slot)?)?;
    let answered = ctx.answered_at(seen.get(key, offset, slot).sent?, key, slot)?;
    let term = &replicas.terms[replicas.term_of(offset, answered)?];
    let end = |one: &Happened, after: Option<i32>| match one.step {
        ReplicaStep::Follows { end, epoch } if Some(epoch) > after => Some(end),
        ReplicaStep::Recovered { end } => Some(end),
        _ => None,
    };
    let last_end = replicas.of(term.node, term.time).find_map(|one| end(one, term.epoch))?;
    let is_past =
        |one: &&Happened| (sent..term.time).contains(&one.time) && end(one, None) > Some(offset);
    let past = replicas.steps.iter().find(is_past).filter(|_| last_end <= offset)?;
    Some(sent.max(replicas.terms[replicas.term_of(offset, past.time)?].time))
}
