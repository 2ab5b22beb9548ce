//! # What it is
//! A group member committed an offset that does not follow from what the group received: past records that none of its members ever got, or
//! below the member's own earlier commit.
//!
//! # How it is found
//! Each ok commit is checked against everything that the group's members polled. It is a case if no member ever received a record that must
//! have existed between the group's last received record, or its committed offset, and the new offset; or if the same member had committed
//! a higher offset in the same generation; or if the log never reached the committed offset. A group that has received and committed
//! nothing may start at either end of the log, and one whose application seeks may start anywhere. A poll of unknown outcome may have
//! returned anything, so later commits of its process prove nothing.
//!
//! An application may commit any offset, for example to read something again, even while its client commits automatically. So a case is
//! sound only if such a client committed its own position, with no explicit offset.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::detectors::shared;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::consumers::deliveries::{Given, missing};
use perjury_model::consumers::observed::Accepted;
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::Op;
use perjury_model::values::KeyId;
use perjury_report::catalogue::groups;
use perjury_report::words::capital;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &groups::MISPLACED_COMMIT,
    detect,
    premises: &[
        Premise::Commits,
        Premise::Polls,
        Premise::Start,
        Premise::Positions,
        Premise::Logs,
        Premise::Values,
    ],
    clock: Clock::None,
    rests_on: Basis::Group,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const NAMED: &str = "The application chose the offset of this commit: it may commit any offset, even with enable.auto.commit=true (Kafka \
                     consumer, offsets and consumer position).";

#[derive(Debug, Clone, Copy)]
enum Details<'a> {
    /// The record that no member of the group received.
    Beyond(&'a Accepted, KeyId, Slot, i64),
    /// The end of the log, past which nothing was ever written.
    Nowhere(&'a Accepted, i64),
    /// The earlier commit of the same member.
    Behind(&'a Accepted, &'a Accepted),
}

/// Group and topic-partition, member, and generation.
type Identity<'a> = (&'a (String, String), &'a str, Option<i64>);

/// Whether a group without a committed offset began at the beginning of the log. Otherwise it began at the end, and that was beyond
/// what is committed if the record there had been written before the group came to it.
fn began_at_the_beginning(ctx: &Context<'_>, id: KeyId, claim: &Accepted) -> bool {
    let key = ctx.index.key(id);
    let came = ctx.given(&claim.at.0, Some(&claim.at.1)).first().and_then(|row| ctx.invoked(*row));
    let there = came.zip(key.slot_at_offset(claim.offset));
    let is_inside =
        !ctx.begins_by_age() && there.is_some_and(|(came, slot)| ctx.was_visible(key, slot, came));
    ctx.promises.config.from_beginning == Some(true) || (is_inside && ctx.begins_empty(&claim.at.1))
}

/// Whether a member committed less than before although its application had not moved it. A transaction commits what it consumed,
/// wherever that was.
fn goes_back(ctx: &Context<'_>, before: &Accepted, claim: &Accepted) -> bool {
    let history = ctx.history;
    let moves = |row: &usize| history.op(*row).is_seek() || history.op(*row) == Op::Assign;
    before.offset > claim.offset
        && before.row < claim.invoked
        && history.op(claim.row) == Op::Commit
        && !ctx.moving(history.process(claim.row), before.row..claim.row).iter().any(moves)
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let claims = &ctx.observed().accepted;
    if claims.is_empty() {
        return Cases::default();
    }
    let all = ctx.deliveries();
    let mut tally = Tally::new();
    let mut accepted: BTreeMap<&(String, String), i64> = BTreeMap::new();
    let mut own: BTreeMap<Identity<'_>, &Accepted> = BTreeMap::new();
    for claim in claims {
        let committed_by_itself =
            ctx.promises.config.auto_commit == Some(true) && claim.is_position;
        let excuse = (!committed_by_itself).then_some(Excuse::unspecified(NAMED, Event::Clients));
        let process = ctx.history.process(claim.row);
        let is_known = process.is_some_and(|process| !all.is_doubtful(process));
        if let Some(id) = ctx.key_named(&claim.at.1).filter(|_| is_known) {
            let given = all.to(&claim.at.0, id);
            let from =
                given.and_then(|given| Some(given.before(claim.invoked)?.1.saturating_add(1)));
            let commits = ctx.observed().commits.get(&claim.at);
            let before = commits.and_then(|c| c.between(claim.invoked, claim.invoked));
            let begins = !all.is_any_doubtful()
                && commits.is_none_or(|c| !c.has_begun(claim.invoked))
                && began_at_the_beginning(ctx, id, claim);
            let sought = ctx.seeks().highest(ctx.history, &claim.at.1, claim.row);
            let known = [
                before.map(|range| range.high),
                accepted.get(&claim.at).copied(),
                begins.then_some(0),
            ];
            let from = known.into_iter().fold(from, Option::max);
            let from = from.map(|from| sought.flatten().map_or(from, |sought| from.max(sought)));
            let passed = from
                .filter(|_| sought != Some(None))
                .and_then(|from| left_out(ctx, id, (from, claim.offset, claim.row), given));
            if let Some((offset, slot)) = passed {
                accepted.insert(&claim.at, claim.offset);
                tally.add(
                    Case::new(claim.row, id, &[claim.row]).excuse(excuse),
                    Details::Beyond(claim, id, slot, offset),
                );
            } else if sought.is_none()
                && from.is_some_and(|from| from < claim.offset)
                && let Some(end) = ctx.end_of(id).filter(|end| *end < claim.offset)
            {
                accepted.insert(&claim.at, claim.offset);
                tally.add(
                    Case::new(claim.row, id, &[claim.row]).excuse(excuse),
                    Details::Nowhere(claim, end),
                );
            }
        }
        let mine = own.entry((&claim.at, &claim.member, claim.generation)).or_insert(claim);
        if goes_back(ctx, mine, claim) {
            let id = ctx.key_named(&claim.at.1);
            tally.add(
                Case::new(claim.row, id, &[mine.row, claim.row]).excuse(excuse),
                Details::Behind(claim, mine),
            );
        } else if mine.offset < claim.offset {
            *mine = claim;
        }
    }
    tally.told(move |case| describe(ctx, case), move |case, around| sentence(ctx, case, around))
}

/// The first record from one offset on and below another that the group did not receive, if it still existed at this row. `None` if the log
/// may have been cut past the first offset, so that a consumer there was reset.
pub(crate) fn left_out(
    ctx: &Context<'_>,
    id: KeyId,
    (from, end, row): (i64, i64, usize),
    given: Option<&Given>,
) -> Option<(i64, Slot)> {
    let key = ctx.index.key(id);
    let places = key.index_from(from)..key.index_from(end);
    if places.is_empty() || ctx.may_reset(id, places.start, row) {
        return None;
    }
    let left_out = |place: &u32| {
        ctx.was_there(key, key.picked_at(*place)) && !ctx.may_be_empty(id, *place, row)
    };
    let place = missing(given, places).find(left_out)?;
    Some((key.offset_at(place), key.picked_at(place)))
}

fn describe(ctx: &Context<'_>, case: Details<'_>) -> Description {
    let of_offset = |claim: &Accepted| Description::of_partition(&claim.at.1, Some(claim.offset));
    let (claim, before) = match case {
        Details::Beyond(claim, id, slot, offset) => {
            let record = Description::of_record(ctx, id, slot, Some(offset));
            (claim, record.promise(ctx.index.key(id).first_read(slot)))
        }
        Details::Nowhere(claim, _) => (claim, of_offset(claim)),
        Details::Behind(claim, before) => (claim, of_offset(claim).promise(before.row)),
    };
    before.breach(claim.row).in_order_of_rows().fault_at(ctx, claim.row)
}

fn sentence(ctx: &Context<'_>, case: Details<'_>, around: &str) -> String {
    let committed = |claim: &Accepted| {
        let Accepted { at: (group, key), row, offset, .. } = claim;
        format!(
            "{} committed offset {offset} of {key}{}",
            capital(&ctx.op(*row)),
            shared::of_group(group)
        )
    };
    match case {
        Details::Beyond(claim, id, slot, offset) => format!(
            "{}{around}, but no member of the group ever received {}.",
            committed(claim),
            ctx.placed(id, slot, Some(offset))
        ),
        Details::Nowhere(claim, end) => {
            format!("{}{around}, but the log never went beyond offset {end}.", committed(claim))
        }
        Details::Behind(claim, before) => format!(
            "{}; {} of the same member committed {} afterwards{around}.",
            committed(before),
            ctx.op(claim.row),
            claim.offset
        ),
    }
}
