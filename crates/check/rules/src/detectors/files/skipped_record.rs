//! # What it is
//! The output of a reader or a group lacks a record between two that it has, and the record was written.
//!
//! # How it is found
//! The reader of printed files notes each gap that no logged seek explains. One case for each record in it that another file has, or
//! whose acknowledgement promised that it stays. A case is sound if the files have all that was received, and nothing may have removed the
//! record.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::excuses::excuse::{Excuse, Need};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_model::values::printed::Remark;
use perjury_report::catalogue::files;

pub(crate) const RULE: Rule = Rule {
    entry: &files::SKIPPED_RECORD,
    detect,
    premises: &[Premise::Polls, Premise::Positions, Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |history| history.is_printed(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const UNLOGGED: &str = "The reader may have received the record without printing it, or another member of its group did.";
const ABORTED: &str =
    "The record may have been aborted, and the readers may differ in their isolation.level.";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (row, remark) in &ctx.history.printed.remarks {
        let Remark::PassedOver(passage) = remark else { continue };
        let Some(id) = ctx.key_named(&passage.key) else {
            continue;
        };
        let key = ctx.index.key(id);
        let is_complete = passage.complete || ctx.history.claims.has(Claim::AllPolls);
        for place in key.index_from(passage.first)..key.index_from(passage.last.saturating_add(1)) {
            let (slot, offset) = (key.picked_at(place), key.offset_at(place));
            let is_lost =
                ctx.lost().binary_search_by_key(&(id, slot), |lost| (lost.key, lost.slot)).is_ok();
            if is_lost || !ctx.was_there_at(key, place) {
                continue;
            }
            let excuse = match ctx.is_removing.then(|| ctx.emptied(id, place, *row)).flatten() {
                Some(removed) if removed.need.is_none() => Some(removed),
                _ if !is_complete => Some(Excuse::unless(Need::Roles, UNLOGGED)),
                _ if !passage.committed && ctx.promises.config.isolation_level.is_none() => {
                    Some(Excuse::unless(Need::Isolation, ABORTED))
                }
                open => open,
            };
            let case = (*row, passage, (id, slot, offset), is_complete);
            tally.add(Case::new(*row, id, &[*row]).offset(Some(offset)).excuse(excuse), case);
        }
    }
    tally.told(
        move |(row, _, (id, slot, offset), _)| {
            let key = ctx.index.key(id);
            Description::of_record(ctx, id, slot, Some(offset))
                .promise(key.first_read(slot).or(key.writer(slot)))
                .breach(row)
        },
        move |(_, passage, (id, slot, offset), is_complete), _| {
            let key = ctx.index.key(id);
            format!(
                "The {} of {} skipped{} {}, which {}.",
                if passage.application { "application" } else { "reader" },
                passage.file,
                if is_complete { "" } else { " or did not log" },
                ctx.placed(id, slot, Some(offset)),
                if key.first_read(slot).is_some() {
                    "the broker has"
                } else {
                    "was acknowledged and is in no other file"
                },
            )
        },
    )
}
