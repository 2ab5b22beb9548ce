//! Causes of records that appear twice although they were sent once.
//!
//! A retried batch that is appended again shows which leader forgot it: the one that wrote it, if both copies are in its term, or
//! else a successor. If the first copy vanished later, it was read before it was committed, and the second copy is correct. Sequence
//! numbers restart with each producer epoch, so no leader can recognise a retry in the next epoch. If the history records the epochs
//! of both copies, these decide. But a producer is right to begin a new epoch once a broker has said that its log lacks the batch.
//! Retries of a producer that is not idempotent can never be recognised.

use crate::case::CaseToExplain;
use crate::chain::{self, elected, operation};
use crate::context::Context;
use crate::loss::{self, Placed};
use crate::proof::{PossibleCause, Proof};
use crate::reach::Reach;
use crate::records::slots;
use perjury_model::brokers::faults::Fault;
use perjury_model::brokers::replicas::LeaderEpoch;
use perjury_model::cold::Order;
use perjury_model::records::Slot;
use perjury_model::values::witness::Mismatch;
use perjury_model::values::{KeyId, Process, ReplicaStep, Scalar, StoredEpoch};
use perjury_report::catalogue::causes;
use perjury_report::finding::{Link, Step};
use perjury_rules::case::{Damage, Observations, Record};

/// Proves why the case's value is at several offsets.
pub(crate) fn prove(
    ctx: &Context<'_>,
    seen: &Observations,
    case: &CaseToExplain<'_>,
) -> Option<Proof> {
    let name = case.partition;
    let (key, &[first, second, ..]) = (case.key?, case.copies) else { return None };
    let slot = slots(ctx, key, first, case.value).into_iter().next()?;
    // The copy that was acknowledged is the one that stayed.
    let mut either = [first, second];
    either.order_by_key(|offset| seen.get(key, *offset, slot).sent.is_some());
    if let Some(vanished) = loss::prove(ctx, seen, Placed { key, offset: either[0], slot }) {
        return Some(vanished);
    }
    // A copy whose offset also held another record may never have been in one log with the other copy.
    if [first, second].iter().any(|offset| slots(ctx, key, *offset, None).len() > 1) {
        return None;
    }
    let replicas = ctx.cluster.logs.of(name)?;
    let copies = [first, second].map(|offset| (offset, seen.get(key, offset, slot).row()));
    let [(_, Some(one)), (_, Some(two))] = copies else { return None };
    let term = |offset| replicas.last_writer_of(offset);
    let Some((before, after)) = term(first).zip(term(second)) else {
        let links = [(first, one), (second, two)].map(|copy| shows(ctx, (key, slot), copy, None));
        return same_batch_twice(ctx, case, [first, second], links.into());
    };
    let mut links: Vec<Link> = [(first, one), (second, two)]
        .map(|(offset, row)| shows(ctx, (key, slot), (offset, row), term(offset).map(|t| t.node)))
        .into();
    let is_same_batch = is_same_batch(ctx, case, [first, second]);
    // A retry is answered with the offset of its own copy. A copy after that one needs the segments to show that it is the same batch.
    if is_acknowledged_first(seen, key, slot, [first, second]) && is_same_batch != Some(true) {
        return None;
    }
    let config = &ctx.promises.config;
    let (cause, why) = if config.idempotence == Some(false) && config.transactional != Some(true) {
        let why = format!(
            "A batch for {name} was sent again and is at offsets {first} and {second}: without idempotence no leader can tell a retry from \
             a new batch."
        );
        (causes::RETRY_WITHOUT_IDEMPOTENCE, why)
    } else if let Some(refusal) = refusal(ctx, case) {
        let (why, restart) = refused_after_restart(ctx, refusal, before, [first, second])?;
        links.extend(restart);
        (causes::RETRY_REFUSED, why)
    } else if let Some((sent, raised)) = raised(ctx, key, slot)
        && let stored = [(first, before.node), (second, after.node)]
            .map(|(offset, node)| stored(ctx, name, &raised, (offset, node)))
        && (stored[0].is_none() || stored[0] != stored[1])
    {
        links.iter_mut().zip(stored).for_each(|(link, stored)| add_epoch(link, name, stored));
        links.extend(chain::faults(ctx, before.time, raised.time.unwrap_or(after.time)));
        links.extend([sent, raised]);
        let why = format!(
            "The client's producer raised its epoch while a batch for {name} was not acknowledged, and sent it again: it is at offsets \
             {first} and {second}, since no leader recognises a retry across epochs."
        );
        (causes::PRODUCER_EPOCH_RAISED, why)
    } else if is_same_batch == Some(false) {
        // No leader can recognise another sequence number or epoch as a retry.
        return None;
    } else {
        return Some(retry_not_recognised(ctx, case, [before, after], [first, second], links));
    };
    Some(Proof::new(cause, why, name.to_owned(), links).reaching(reach(ctx, case)))
}

/// The proof that a leader appended a retry, although its log had the batch. The copies were written in these leader epochs.
fn retry_not_recognised(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
    [before, after]: [&LeaderEpoch; 2],
    [first, second]: [i64; 2],
    mut links: Vec<Link>,
) -> Proof {
    let (name, node) = (case.partition, after.node);
    let has_forgotten = before.epoch != after.epoch && after.producers == Some(0);
    if before.epoch != after.epoch {
        let more =
            if has_forgotten { ", and did not know what producers had sent before" } else { "" };
        links.extend(chain::faults(ctx, before.time, after.time));
        links.push(elected(ctx, after, more));
    }
    let (cause, why) = if has_forgotten {
        let why = format!(
            "Broker {node} became leader of {name} and wrote a batch a second time, although its log held the batch at offset {first}: it had forgotten the \
             producers' sequence numbers."
        );
        (causes::PRODUCERS_FORGOTTEN, why)
    } else {
        let why = format!(
            "Broker {node} wrote the same batch to {name} twice, at offsets {first} and {second}: it did not recognise the retry."
        );
        (causes::RETRY_APPENDED_AGAIN, why)
    };
    Proof::new(cause, why, name.to_owned(), links).reaching(reach(ctx, case))
}

/// The proof for brokers that do not log who led from which offset: the log has one batch of an idempotent producer twice.
fn same_batch_twice(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
    offsets: [i64; 2],
    links: Vec<Link>,
) -> Option<Proof> {
    let batch = case.stored_copies(ctx).event()?.first()?.batch;
    let ([first, second], name) = (offsets, case.partition);
    let why = format!(
        "The batch with producer id {}, epoch {} and sequence {} is in {name} twice, so that a record is at offsets {first} and {second}: \
         the broker did not recognise the retry.",
        batch.producer, batch.epoch, batch.sequence
    );
    let is_proved = batch.producer >= 0 && is_same_batch(ctx, case, offsets)?;
    is_proved.then(|| {
        Proof::new(causes::RETRY_APPENDED_AGAIN, why, name.to_owned(), links)
            .reaching(reach(ctx, case))
    })
}

/// Whether the batches of two copies have the same producer, epoch and sequence number, if the history has the segments.
fn is_same_batch(ctx: &Context<'_>, case: &CaseToExplain<'_>, offsets: [i64; 2]) -> Option<bool> {
    let stored = case.stored_copies(ctx).event()?;
    let [one, other] = offsets.map(|offset| stored.iter().find(|copy| copy.offset == offset));
    Some(one?.batch == other?.batch)
}

fn is_acknowledged_first(seen: &Observations, key: KeyId, slot: Slot, offsets: [i64; 2]) -> bool {
    offsets.map(|offset| seen.get(key, offset, slot).sent.is_some()) == [true, false]
}

/// What the proxy saw, with its row, if the case's record was sent again after a broker had refused a retry.
fn refusal<'c>(ctx: &'c Context<'_>, case: &CaseToExplain<'_>) -> Option<&'c (usize, Mismatch)> {
    let Some(Scalar::Int(value)) = case.value else { return None };
    let has_it = |one: &Mismatch| case.partition == one.key && one.values.contains(value);
    ctx.around.witnessed.refusals.iter().find(|(_, one)| has_it(one))
}

/// The cause and its steps, if the leader that refused had loaded the first copy from its disk. That was `written` in an earlier term.
fn refused_after_restart(
    ctx: &Context<'_>,
    (row, refusal): &(usize, Mismatch),
    written: &LeaderEpoch,
    [first, second]: [i64; 2],
) -> Option<(String, Vec<Link>)> {
    let (name, time) = (&*refusal.key, *refusal.times.first()?);
    let replicas = ctx.cluster.logs.of(name)?;
    let term = replicas.leader_at(time).filter(|term| term.start > Some(first))?;
    let restarts = replicas.restarts(term.node, written.time, time);
    let restart = restarts
        .filter(|one| matches!(one.step, ReplicaStep::Recovered { end } if end > first))
        .last()?;
    let mut links = chain::last_fault(ctx, term.node, written.time, restart.time);
    links.extend(chain::cut(ctx, name, restart));
    links.push(elected(ctx, term, ""));
    links.push(Link {
        step: Step::Read,
        time: Some(time),
        node: None,
        process: None,
        label: format!("broker {} refuses a retry", term.node),
        text: format!(
            "The proxy saw broker {} refuse the retry of a batch that it had.",
            term.node
        ),
        op: Some(*row as u64),
        line: Some(refusal.frames.clone()).filter(|frames| !frames.is_empty()),
    });
    let why = format!(
        "Broker {} restarted with a batch at offset {first} of {name}, and then refused a retry as if its log lacked it. So the \
         producer sent it again in a new epoch, and it is at offset {second} too.",
        term.node
    );
    Some((why, links))
}

fn reach(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Vec<Reach> {
    let Some(Record { key, slot }) = case.record else { return Vec::new() };
    case.copies
        .iter()
        .copied()
        .map(|offset| Reach::record(ctx, Damage::Misplaced, key, slot, offset))
        .collect()
}

/// A leader that appends retries again does so after an election too, whatever it remembers.
pub(crate) fn possible_cause(
    ctx: &Context<'_>,
    seen: &Observations,
    case: &CaseToExplain<'_>,
) -> Option<PossibleCause> {
    (prove(ctx, seen, case)?.cause == causes::PRODUCERS_FORGOTTEN).then(|| {
        PossibleCause::new(causes::RETRY_APPENDED_AGAIN).reaching(reach(ctx, case)).undermining()
    })
}

/// A request that a fault held back is appended after its retry, and nobody is told its offset.
pub(crate) fn possibly_overtaken(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<PossibleCause> {
    let (Record { key, slot }, &[first, second, ..]) = (case.record?, case.copies) else {
        return None;
    };
    let table = ctx.index.key(key);
    let (sent, answered) = (table.sent_at(slot)?, table.writer(slot)?);
    let (sent, answered) = (ctx.history.time(sent)?, ctx.history.time(answered)?);
    let holds_back = |fault: &Fault| fault.cost().is_some_and(|cost| cost.delays_requests);
    ctx.cluster.faults.last_during(sent, answered, holds_back)?;
    is_same_batch(ctx, case, [first, second])
        .is_none()
        .then(|| PossibleCause::new(causes::RETRY_APPENDED_AGAIN).reaching(reach(ctx, case)))
}

/// The operation that shows a copy, at this offset of the leader's log.
fn shows(
    ctx: &Context<'_>,
    (key, slot): (KeyId, Slot),
    (offset, row): (i64, usize),
    node: Option<i32>,
) -> Link {
    let (name, table) = (ctx.key(key), ctx.index.key(key));
    let value = ctx.quoted(table, slot);
    let (step, verb) = if Some(row) == table.writer(slot) {
        (Step::Acknowledged, "got an acknowledgement of")
    } else {
        (Step::Read, "received")
    };
    chain::did(ctx, step, row, node, format!("{verb} value {value} at offset {offset} of {name}"))
}

/// Adds to the link of a copy what the log says of it.
fn add_epoch(link: &mut Link, name: &str, stored: Option<StoredEpoch>) {
    let Some(StoredEpoch { producer_id, epoch, offsets, sequences, .. }) = stored else { return };
    link.text += &format!(" The log has it from producer id {producer_id} in epoch {epoch}.");
    link.line = Some(format!(
        "batch headers of {name}: producerId={producer_id} producerEpoch={epoch} offsets={}..{} sequences={}..{}",
        offsets.0, offsets.1, sequences.0, sequences.1
    ));
}

/// The epoch in which this node's log has the record at this offset, which the producer that `raised` its epoch sent.
fn stored(
    ctx: &Context<'_>,
    name: &str,
    raised: &Link,
    (offset, node): (i64, i32),
) -> Option<StoredEpoch> {
    let (_, id) = raised.line.as_ref()?.split_once("PID{Id:")?;
    let id: i64 = id.split(',').next()?.parse().ok()?;
    ctx.history.stored_epochs(node).find(|stored| {
        stored.producer_id == id
            && (stored.offsets.0..=stored.offsets.1).contains(&offset)
            && format!("{}-{}", stored.topic, stored.partition) == name
    })
}

/// The record's send, and the new epoch that its producer began while it was not acknowledged, as the client logged it.
fn raised(ctx: &Context<'_>, key: KeyId, slot: Slot) -> Option<(Link, Link)> {
    let table = ctx.index.key(key);
    let sent = table.sent_at(slot)?;
    let ended = table.writer(slot).unwrap_or(ctx.history.len());
    let own = match ctx.history.process(sent) {
        Some(Process::Client(process)) => Some(process),
        _ => None,
    };
    let named = ctx.history.producer(sent);
    let whose = named.and_then(|producer| u32::try_from(producer).ok()).or(own)?;
    let mut epochs = (sent..ended).filter_map(|row| Some((row, ctx.history.new_epoch(row)?)));
    let (row, epoch) = epochs.find(|(_, epoch)| epoch.producer == whose)?;
    let because =
        epoch.reason.map_or_else(String::new, |reason| format!(" It had logged: {reason}"));
    let raised = Link {
        step: Step::ProducerEpoch,
        time: ctx.history.time(row),
        node: None,
        process: Some(whose),
        label: "starts a new producer epoch".to_owned(),
        text: format!("Producer {whose} started a new epoch.{because}"),
        op: Some(row as u64),
        line: Some(epoch.line),
    };
    let value = ctx.quoted(table, slot);
    let text = format!("Value {value} was handed to producer {whose} once.");
    let sent = operation(ctx, Step::Acknowledged, sent, None, format!("sends value {value}"), text);
    Some((Link { process: Some(whose), ..sent }, raised))
}
