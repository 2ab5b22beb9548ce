//! # What it is
//! Two members of a share group hold one record within its lock (KIP-932).
//!
//! # How it is found
//! One case for each delivery that returns before the member with the previous one has begun to acknowledge it, and so soon after the send
//! that neither a lock nor a request can have timed out. A member that leaves or loses its session releases its records, so both must
//! acknowledge within theirs.

use super::{
    Case, Cases, Clock, Confirmation, Damage, Premise, Promise, Rule, Scope, Since, Tally,
};
use crate::facts::Context;
use crate::facts::excuse::Excuse;
use crate::facts::sharing::{self, Periods, Shared};
use perjury_report::catalogue::share;

pub(super) const RULE: Rule = Rule {
    entry: &share::DOUBLE_ACQUISITION,
    promises: &[Promise::ShareDelivery],
    detect,
    premises: &[Premise::Polls, Premise::Logs],
    clock: Clock::None,
    faults_since: Since::FirstUse,
    scope: Scope::History(|history| history.has_deliveries()),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    provers: &[],
    is_exercised: |has| has.has_share_poll(),
    definite: None,
};

const FAILOVER: &str = "A lock exists only in the memory of the partition's leader, and ends with the member's session (KIP-932).";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let Some((lock, _)) = ctx.history.deliveries.limits else { return Cases::default() };
    // A kill needs no allowance: it ends the sessions on its broker, and leaves the locks of the others alone.
    let upsets = Periods::of_faults(ctx, false);
    let mut tally = Tally::new(ctx, RULE);
    for Shared { key, offset, sent, deliveries, .. } in sharing::records(ctx) {
        for [first, second] in deliveries.array_windows() {
            let Some((one, other)) = first.answer.zip(second.answer) else { continue };
            let Some((from, to)) =
                ctx.history.time(ctx.began(sent)).zip(ctx.history.time(second.row))
            else {
                continue;
            };
            let is_locked = to.saturating_sub(from) < lock.min(first.timeout)
                && one.is_in_session
                && other.is_in_session;
            if is_locked && first.member != second.member && second.row < one.asked {
                let has_moved = ctx
                    .around
                    .next_leader(Some(key), from)
                    .is_some_and(|seen| seen <= to.saturating_add(sharing::AFTERMATH));
                let excuse = (has_moved || upsets.within(from, to) > 0)
                    .then_some(Excuse::unspecified(FAILOVER));
                let rows = [sent, first.row, second.row];
                tally.add(
                    Case::new(ctx.at_named(second.row, key), &rows)
                        .offset(Some(offset))
                        .excuse(excuse),
                    (key, offset, rows),
                );
            }
        }
    }
    tally.told(move |(key, offset, rows @ [_, first, second])| {
        let text = format!("Two members held offset {offset} of {key} at once, from {} and {}, before its lock could expire.", ctx.op(first), ctx.op(second));
        ctx.note(Some(key), Some(offset), rows, text)
    })
}
