//! The lenient reading of a topic-partition: every setting that the history leaves open permits what it can.

use super::traces::first_cut;
use crate::consumers::expiry::may_expire;
use crate::logs::Logs;
use crate::rows::Op;
use perjury_history::IsolationLevel::ReadUncommitted;
use perjury_history::{Claim, KeyId};
use perjury_spec::trace::{
    Ack, Consumer, Leader, Operation, Outcome, Partition, Producer, Request, Reset, Topic,
};

/// Turns the strict trace of a topic-partition into the lenient one. Returns whether the history says enough for there to be one.
pub(super) fn widen(ctx: &Logs<'_>, (id, name): (KeyId, &str), partition: &mut Partition) -> bool {
    let history = ctx.history;
    if !ctx.clocks.agree(history, partition.operations.iter().filter_map(|one| one.completed)) {
        return false;
    }
    partition.lacks.extend(unclaimed(ctx));
    if !history.claims.states(Claim::StartedEmpty) && !begins_with_a_send(partition) {
        partition.lacks.insert(Claim::StartedEmpty);
    }
    let weakest = ctx.promises.under(ctx.terms(&[], ctx.until(Some(id), usize::MAX)));
    let retention = weakest.retention_of(|| (name.to_owned(), (0, usize::MAX)));
    let may_lose = !history.claims.has(Claim::AllFaults) || ctx.around.is_deleted(history.key(id));
    let cut =
        (weakest.unclean() || weakest.storage_at_risk()).then(|| first_cut(ctx, id, &weakest));
    let calm =
        ctx.around.final_read.as_ref().filter(|_| ctx.around.is_final_read_calm(history, name));
    partition.topic = Topic {
        compacted: partition.topic.compacted || ctx.may_be_compacted,
        ages: retention.age().is_some(),
        keeps: retention.records_kept(),
        lossy_from: may_lose.then_some(0).or(cut),
        steady_from: partition.topic.steady_from.and(calm.map(|read| read.begin)),
        offsets_expire: may_expire(ctx),
        ends_by: None,
    };
    let has_ages = retention.has_age_limit() && ctx.beginnings().go_by_the_clock(ctx, id);
    partition.operations.iter_mut().for_each(|operation| loosen(ctx, operation, has_ages));
    true
}

/// The claims that the lenient reading makes for no topic-partition.
pub(super) fn unclaimed(ctx: &Logs<'_>) -> impl Iterator<Item = Claim> {
    let (claims, observed) = (ctx.history.claims, ctx.observed());
    // A recorder that shows no commit at all may not know that its clients make any.
    let is_unaware = observed.commits.is_empty() && !claims.states(Claim::AllCommits);
    let lacks_commits =
        is_unaware || ctx.promises.commits_positions || !observed.removals.is_empty();
    let is_lacking =
        move |claim: &Claim| !claims.has(*claim) || (lacks_commits && *claim == Claim::AllCommits);
    Claim::ALL.iter().copied().filter(is_lacking)
}

/// Whether the log's first offset is known to belong to a recorded send. Otherwise older records may have come before.
fn begins_with_a_send(partition: &Partition) -> bool {
    let first = partition.records().find(|record| record.offset == 0);
    partition.writes().any(|(send, write)| match write.ack {
        Ack::At(offset) => offset == 0,
        _ if send.outcome == Outcome::Fail && send.transaction.is_none() => false,
        _ => first.is_some_and(|first| first.value == write.value),
    })
}

/// `has_ages` says that a record is as old as its send.
fn loosen(ctx: &Logs<'_>, operation: &mut Operation, has_ages: bool) {
    let (row, is_plain) = (operation.invoked, operation.transaction.is_none());
    match &mut operation.request {
        Request::Send(producer, writes) => {
            let is_forgotten = ctx.promises.forgets_producers().is_some();
            // Without sequence numbers an abandoned attempt may arrive after later records.
            let is_numbered = !is_plain || ctx.promises.is_idempotent_at(ctx.history, row);
            *producer = Producer {
                repeats: producer.repeats || is_forgotten,
                ordered: is_numbered && !is_forgotten,
                ..*producer
            };
            for write in writes {
                write.expires = if has_ages { write.expires } else { Some(row) };
                // An offset beside an unknown outcome proves nothing.
                if is_plain && operation.outcome == Outcome::Unknown {
                    write.ack = Ack::None;
                }
            }
        }
        // An administrator's client does not wait for the markers of transactions.
        Request::Committed(_, isolation, _) => *isolation = ReadUncommitted,
        // Nothing says which replica answered.
        Request::End(_, leader, _) if ctx.history.op(row) == Op::ListOffsets => {
            *leader = Leader::Any
        }
        // The start of a log is not durable before its checkpoint.
        Request::Delete(_) => operation.outcome = Outcome::Unknown,
        _ => {}
    }
}

/// A consumer with every setting that the history leaves open permitting what it can.
pub(super) fn loose(ctx: &Logs<'_>, consumer: Consumer) -> Consumer {
    let config = &ctx.promises.config;
    // A former leader may name any earlier end.
    let is_earliest = consumer.reset == Reset::Earliest && config.from_beginning == Some(true);
    Consumer {
        reset: if is_earliest { Reset::Earliest } else { Reset::Anywhere },
        commits_itself: consumer.commits_itself || config.auto_commit != Some(false),
        may_stay: true,
        ..consumer
    }
}
