//! Causes that lie in a client library.

use crate::case::CaseToExplain;
use crate::chain::{self, did};
use crate::context::Context;
use crate::proof::Proof;
use crate::reach::Reach;
use perjury_model::recovery::stalls::stalls;
use perjury_model::rows::{ClientCrash, says_batch_expired};
use perjury_report::catalogue::causes;
use perjury_report::finding::{Link, Step};
use perjury_rules::case::{Damage, Description};
use perjury_rules::names;

/// Proves that a record reached the wrong partition in the buffer of a batch that had expired.
///
/// A broker that never led the record's own partition got no request for that one, so it cannot have confused two requests.
pub(crate) fn overwritten(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (name, offset) = (case.partition, case.offset?);
    let (key, other) = (case.key?, case.meant_for?);
    let node = case.log(ctx)?.last_writer_of(offset)?.node;
    let others = ctx.cluster.logs.of(other)?.leaders();
    if others.is_empty() || others.iter().any(|term| term.node == node) {
        return None;
    }
    let poll = case.breach?;
    // The last send to expire before the log grew beyond the record.
    let mut expired = None;
    for row in ctx.index.data_completions().take_while(|row| *row < poll) {
        let (mut is_open, mut is_beyond) = (false, false);
        ctx.index.for_each_write(row, |to, _, at| {
            is_open |= to == key && at.is_none();
            is_beyond |= to == key && at > Some(offset);
        });
        if is_open && ctx.history.error(row).is_some_and(says_batch_expired) {
            expired = Some(row);
        }
        if is_beyond {
            break;
        }
    }
    let gave_up = format!("gave up on a batch for {name} at its delivery timeout");
    let received = format!("received a record of {other} at offset {offset} of {name}");
    let chain = vec![
        did(ctx, Step::Acknowledged, expired?, None, gave_up),
        did(ctx, Step::Read, poll, None, received),
    ];
    let why = format!(
        "A batch for {name} expired, and the producer reused its buffer while it was still sending it. The buffer then held records of \
         {other}, so they reached broker {node}, which never led that partition."
    );
    Some(
        Proof::new(causes::EXPIRED_BATCH_OVERWRITTEN, why, name.to_owned(), chain)
            .reaching([Reach::offsets(Damage::Exposed, offset, offset)]),
    )
}

/// The stacks that the library had when it crashed, froze or was stuck, for a finding of this anomaly.
pub(crate) fn stacks(ctx: &Context<'_>, anomaly: &str, first: Option<&Description>) -> Vec<Link> {
    let link = |row: usize, label: &str, text: &str, stack: String| Link {
        line: Some(stack),
        ..chain::operation(ctx, Step::Read, row, None, label.into(), text.into())
    };
    let seen = &ctx.around.witnessed;
    if anomaly == names::CLIENT_CRASH {
        let crashed = |crash: &ClientCrash| {
            link(crash.row, "the library crashes", "The library crashed.", crash.trace.clone())
        };
        return seen.crashes.iter().map(crashed).collect();
    }
    let row = first.and_then(|case| case.breach);
    let frozen = seen.freezes.iter().map(|one| (one.row, &one.stack));
    let early = seen.stalls.iter().map(|one| (one.row, &one.stall.stack));
    let late = stalls(ctx).filter(|one| Some(one.stall.task) == crate::party::stuck_task(anomaly));
    let mut all = frozen.chain(early).chain(late.map(|one| (one.row, &one.stall.stack)));
    let own = all.find(|(own, stack)| Some(*own) == row && !stack.is_empty());
    Vec::from_iter(own.map(|(row, stack)| {
        link(row, "the library is stuck", "The library was stuck.", stack.join("\n"))
    }))
}

/// Whatever a broker answers, the client has to report an outcome, so the case is its own proof.
pub(crate) fn dropped(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Proof {
    let name = case.partition.to_owned();
    let why = format!(
        "The client completed a commit of acknowledgements with neither a confirmation nor an error for {name}."
    );
    Proof::new(causes::ACKNOWLEDGEMENT_DROPPED, why, name, case.steps(ctx))
}
