//! # What it is
//! Two batches in one log have the same producer id and epoch, and a common sequence number.
//!
//! # How it is found
//! Follows each producer through each dump; one case for each offset at which such a batch begins. Sequence numbers wrap after 2³¹ − 1.
//! A broker that has forgotten a producer accepts any sequence number, and it forgets one by the timestamp of its last batch.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::excuses::excuse::Excuse;
use perjury_model::excuses::writes::repetition;
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::values::Claim;
use perjury_model::values::printed::Batch;
use perjury_report::catalogue::files;
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

pub(crate) const RULE: Rule = Rule {
    entry: &files::DUPLICATE_SEQUENCE,
    detect,
    premises: &[Premise::OwnValues, Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |history| history.is_printed(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

const BEGAN_AGAIN: &str = "The producer began again at 0 with other records, as older clients do when its records were deleted and the broker \
                           no longer knows it (KIP-360).";

type Dumped<'a> = &'a (usize, Batch);

/// The first batch and its repetition, with what explains it, by the topic-partition and the first offset of the repetition.
pub(crate) type Repetitions<'a> = BTreeMap<(&'a str, i64), ([Dumped<'a>; 2], Option<Excuse>)>;

pub(crate) fn repetitions<'a>(ctx: &Context<'a>) -> Repetitions<'a> {
    let (mut all, kept) = (Repetitions::new(), ctx.promises.keeps_producers());
    for dump in &ctx.history.printed.dumps {
        // Of each producer its batches by their last sequence numbers, and its last timestamp.
        let mut producers: FxHashMap<_, (BTreeMap<i64, Dumped<'_>>, Option<i64>)> =
            FxHashMap::default();
        let mut now = None;
        for (at, own @ (_, batch)) in dump.iter().enumerate() {
            now =
                now.max(batch.timestamp).max(dump.get(at + 1).and_then(|(_, next)| next.timestamp));
            let Some((producer, first)) =
                batch.producer.zip(batch.sequence).filter(|_| !batch.control)
            else {
                continue;
            };
            let last = first.saturating_add(batch.last.saturating_sub(batch.first));
            let (earlier, active) = producers.entry(producer).or_default();
            let idle = now
                .zip(std::mem::replace(active, batch.timestamp))
                .map(|(now, then)| now.saturating_sub(then));
            let before = earlier.range(first..).next().map(|(_, before)| *before);
            let is_repeated = |(_, before): &Dumped<'_>| {
                before.sequence <= Some(last) && before.last < batch.first
            };
            if let Some(before) = before.filter(is_repeated) {
                let excuse = if idle >= Some(kept) {
                    repetition(true)
                } else if ctx.history.lacks(Claim::OneClock) {
                    repetition(true).map(|excuse| excuse.needing(Claim::OneClock))
                } else {
                    let is_new = first == 0 && batch.has_records_of(&before.1) == Some(false);
                    (is_new && !ctx.history.claims.has(Claim::AllFaults))
                        .then(|| Excuse::unless(Claim::AllFaults, BEGAN_AGAIN))
                };
                // The batches that follow are in sequence for a broker that had forgotten the others.
                if excuse.is_some() {
                    earlier.clear();
                }
                all.entry((&batch.key, batch.first)).or_insert(([before, own], excuse));
            }
            earlier.insert(last, own);
            if last >= i32::MAX.into() {
                earlier.clear();
            }
        }
    }
    all
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for ((key, offset), (pair, excuse)) in repetitions(ctx) {
        tally.add(
            Case::new(pair[1].0, ctx.key_named(key), &[pair[0].0, pair[1].0])
                .offset(Some(offset))
                .excuse(excuse),
            pair,
        );
    }
    tally.told(
        move |[(first, _), (second, batch)]| {
            Description::of_partition(&batch.key, Some(batch.first)).between(*first, *second)
        },
        move |[(_, before), (_, batch)], _| {
            let (id, epoch) = batch.producer.unwrap_or_default();
            format!(
                "In {}, the batches at offsets {} and {} of {} both have sequence number {} of producer id {id} in its epoch {epoch}.",
                batch.file,
                before.first,
                batch.first,
                batch.key,
                batch.sequence.max(before.sequence).unwrap_or_default()
            )
        },
    )
}
