//! # What it is
//! A share group is done with a record that no member accepted or rejected, and that is below its delivery limit (KIP-932).
//!
//! # How it is found
//! One case for each acknowledged record below a start offset of the group. Deliveries that no member saw count towards the limit: one for
//! each member that left or stalled and for each kill, and any number under another fault.

use super::{
    Case, Cases, Clock, Confirmation, Damage, Premise, Promise, Rule, Scope, Since, Tally,
};
use crate::facts::Context;
use crate::facts::excuse::Excuse;
use crate::facts::sharing::{self, Fate, Periods, Shared};
use perjury_report::catalogue::share;

pub(super) const RULE: Rule = Rule {
    entry: &share::UNDELIVERED_RECORD,
    promises: &[Promise::ShareDelivery],
    detect,
    premises: &[Premise::Polls, Premise::Start, Premise::Logs],
    clock: Clock::None,
    faults_since: Since::FirstUse,
    scope: Scope::History(|history| history.has_deliveries()),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    provers: &[],
    is_exercised: |has| has.has_share_poll(),
    definite: None,
};

const UNSEEN: &str = "A delivery counts towards the limit even if its response is lost, or its member leaves or stalls before it returns the \
                      record (KIP-932).";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let Some((lock, limit)) = ctx.history.deliveries.limits else { return Cases::default() };
    let (kills, others, absences) = (
        Periods::of_faults(ctx, true),
        Periods::of_faults(ctx, false),
        Periods::of_absences(ctx, lock),
    );
    let mut tally = Tally::new(ctx, RULE);
    for record @ Shared { key, offset, sent, deliveries, fate } in sharing::records(ctx) {
        let Fate::Passed(passed) = fate else { continue };
        let [from, to] = [ctx.began(sent), passed].map(|row| ctx.history.time(row).unwrap_or(0));
        let seen = deliveries.iter().map(|one| one.count).max().unwrap_or(0);
        let is_explained = others.within(from, to) > 0
            || seen.saturating_add(kills.within(from, to) + absences.within(from, to)) >= limit;
        let excuse = is_explained.then_some(Excuse::unspecified(UNSEEN));
        tally.add(
            Case::new(ctx.at_named(passed, key), &[sent, passed])
                .offset(Some(offset))
                .excuse(excuse),
            (record, passed, seen),
        );
    }
    tally.told(move |(Shared { key, offset, sent, deliveries, .. }, passed, seen)| {
        let what = match seen {
            0 => "no member ever received it".to_owned(),
            _ => format!("no member accepted or rejected it, and it had only {seen} of {limit} deliveries"),
        };
        let text = format!("The share group is done with offset {offset} of {key}, which {} wrote, although {what}.", ctx.op(sent));
        let last = deliveries.last().into_iter().flat_map(|one| [Some(one.row), one.answer.and_then(|answer| answer.ended)]).flatten();
        ctx.note(Some(key), Some(offset), [sent].into_iter().chain(last).chain([passed]), text)
    })
}
