//! # What it is
//! A reader printed an offset at which a dump has a transaction marker.
//!
//! # How it is found
//! The reader of printed files looks each offset up, once it knows which part of a dump may be stale. One case for each printed record.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::printed::{HiddenRead, Remark};
use perjury_report::catalogue::files;

pub(crate) const RULE: Rule = Rule {
    entry: &files::CONTROL_RECORD_READ,
    detect,
    premises: &[Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |history| history.is_printed(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (row, remark) in &ctx.history.printed.remarks {
        let Remark::MarkerRead(read) = remark else { continue };
        tally.add(
            Case::new(*row, ctx.key_named(&read.key), &[*row]).offset(Some(read.offset)),
            (*row, read),
        );
    }
    tally.told(
        move |(row, HiddenRead { key, offset, .. })| {
            Description::of_partition(key, Some(*offset)).breach(row)
        },
        move |(_, HiddenRead { key, file, offset, .. }), _| {
            format!("The reader of {file} received a record at offset {offset} of {key}, where the dump has a transaction marker.")
        },
    )
}
