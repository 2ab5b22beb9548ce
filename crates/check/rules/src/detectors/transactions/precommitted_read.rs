//! # What it is
//! A transaction polled a record that it sent itself.
//!
//! # How it is found
//! Every completion, of whatever type, that both sends and polls: does it poll a value of a key that it sent to that key?
//! One case at most for each operation. It is not sound if its consumer uses `read_uncommitted`, or if what it polled may be another
//! record with the same value, as when an application puts a record back into its topic.

use crate::case::{About, Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Definite, Rule};
use perjury_model::excuses::event::Event;
use perjury_model::excuses::excuse::Excuse;
use perjury_model::excuses::writes::own_read;
use perjury_model::logs::scope::Basis;
use perjury_model::records::{Premise, Slot};
use perjury_model::rows::Op;
use perjury_model::values::{Claim, IsolationLevel, KeyId, MopRef};
use perjury_report::catalogue::transactions;

pub(crate) const RULE: Rule = Rule {
    entry: &transactions::PRECOMMITTED_READ,
    detect,
    premises: &[Premise::OwnValues, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |_| true,
    confirmation: Confirmation::None,
    damage: Damage::Exposed,
    definite: Some(&[
        Definite::Keeps(Claim::AllFaults),
        Definite::Keeps(Claim::AllSeeks),
        Definite::OwnValue,
    ]),
};

const ANOTHER: &str = "The transaction sent a value that was already in the log, so it may have polled the older record.";

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    if !ctx.history.has_op(|op| op == Op::Txn) {
        return Cases::default();
    }
    let mut tally = Tally::new();
    let mut sent: Vec<((KeyId, Slot), Option<i64>)> = Vec::new();
    let txns = ctx.history.rows_of_ops(|op| op == Op::Txn);
    for i in txns.filter(|i| ctx.index.is_data_completion(*i)) {
        let sends = ctx.history.mops(i).any(|m| matches!(m, MopRef::Send { .. }));
        let polls = ctx.history.mops(i).any(|m| matches!(m, MopRef::Poll(Some(_))));
        if !(sends && polls) {
            continue;
        }
        sent.clear();
        ctx.index.for_each_write(i, |key, slot, offset| sent.push(((key, slot), offset)));
        sent.sort_unstable();
        let mut first = None;
        ctx.index.for_each_read(i, |key, slot, offset| {
            let Ok(at) = sent.binary_search_by_key(&(key, slot), |(record, _)| *record) else {
                return;
            };
            let is_another = match sent[at].1.zip(offset) {
                Some((own, polled)) => own != polled,
                None => ctx.index.key(key).was_sent_again(slot),
            };
            if is_another && ctx.index.key(key).is_tombstone(slot) {
                return;
            }
            if first.is_none_or(|(other, least, _, _)| (is_another, key) < (other, least)) {
                first = Some((is_another, key, slot, offset));
            }
        });
        let Some((is_another, key, slot, offset)) = first else { continue };
        let level = ctx.promises.isolation(ctx.history, i);
        let excuse = own_read(level.unwrap_or(IsolationLevel::ReadCommitted))
            .or_else(|| is_another.then(|| Excuse::unspecified(ANOTHER, Event::Clients)));
        tally.add(
            Case::new(i, key, &[i]).about(About::Record(slot)).excuse(excuse),
            (i, (key, slot, offset)),
        );
    }
    tally.told(
        move |(i, (key, slot, offset))| {
            Description::of_record(ctx, key, slot, offset).send(i).breach(i).fault_at(ctx, i)
        },
        move |(i, (key, slot, offset)), around| {
            format!(
                "{} polled {}, which it sent itself{around}.",
                perjury_report::words::capital(&ctx.op(i)),
                ctx.placed(key, slot, offset),
            )
        },
    )
}
