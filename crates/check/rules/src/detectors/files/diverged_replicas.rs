//! # What it is
//! The dumps of two replicas have different batches at one offset, and neither can be a stale end.
//!
//! # How it is found
//! A follower truncates what its leader lacks before it appends, so two logs that have one batch of one leader epoch agree on everything
//! before it (KIP-101). And an epoch has one leader, which writes each offset once. A case is a pair of batches that breaks either rule,
//! once for each offset. Dumps that have no batch in common may be of two topics with one name, and are not compared.

use crate::case::{Case, Cases, Damage, Description, Tally};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::rows::Dump;
use perjury_model::values::printed::Batch;
use perjury_report::catalogue::files;
use std::collections::BTreeSet;

pub(crate) const RULE: Rule = Rule {
    entry: &files::DIVERGED_REPLICAS,
    detect,
    premises: &[Premise::Logs, Premise::Values],
    clock: Clock::None,
    rests_on: Basis::Log,
    applies_to: |history| history.is_printed(),
    confirmation: Confirmation::None,
    damage: Damage::Other,
    definite: None,
};

/// With how many other dumps of its topic-partition each is compared.
const OTHERS_MAX: usize = 8;

type Pair<'a> = [&'a (usize, Batch); 2];

/// Whether one of the two lies in a gap right before the other, where no compaction can have removed it.
fn is_missing([(_, a), (_, b)]: Pair<'_>) -> bool {
    let lacks = |next: &Batch, one: &Batch| {
        one.keyless && one.last < next.first && next.after.is_some_and(|at| at < one.first)
    };
    lacks(a, b) || lacks(b, a)
}

/// The batches of the two that share offsets, and those that are missing with the other's next batch.
fn overlapping<'a>(one: &'a Dump, other: &'a Dump) -> Vec<Pair<'a>> {
    let (mut pairs, mut ones, mut others) =
        (Vec::new(), one.iter().peekable(), other.iter().peekable());
    while let (Some(&a), Some(&b)) = (ones.peek(), others.peek()) {
        if (a.1.first <= b.1.last && b.1.first <= a.1.last) || is_missing([a, b]) {
            pairs.push([a, b]);
        }
        if a.1.last < b.1.last {
            ones.next()
        } else {
            others.next()
        };
    }
    pairs
}

fn has_one_epoch([(_, a), (_, b)]: Pair<'_>) -> bool {
    a.leader_epoch.is_some() && a.leader_epoch == b.leader_epoch
}

fn detect<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let (mut tally, mut counted) = (Tally::new(), BTreeSet::new());
    let dumps = &ctx.history.printed.dumps;
    for (at, one) in dumps.iter().enumerate() {
        let key = &one[0].1.key;
        for other in dumps[at + 1..].iter().take(OTHERS_MAX).filter(|other| other[0].1.key == *key)
        {
            let pairs = overlapping(one, other);
            let is_common = |pair @ [(_, a), (_, b)]: &Pair<'_>| {
                a.first == b.first
                    && has_one_epoch(*pair)
                    && !a.differs_from(b)
                    && a.has_records_of(b) == Some(true)
            };
            let Some(common) = pairs.iter().copied().rfind(is_common) else { continue };
            for pair @ [(row, a), (_, b)] in pairs {
                let offset =
                    if is_missing(pair) { a.first.min(b.first) } else { a.first.max(b.first) };
                let is_settled = offset < common[0].1.first || has_one_epoch(pair);
                if (is_missing(pair) || a.differs_from(b))
                    && is_settled
                    && counted.insert((key, offset))
                {
                    tally.add(
                        Case::new(*row, ctx.key_named(key), &[*row]).offset(Some(offset)),
                        (pair, common, offset),
                    );
                }
            }
        }
    }
    tally.told(
        move |(pair @ [(_, a), _], common, offset)| {
            Description::of_partition(&a.key, Some(offset))
                .between(pair[0].0, pair[1].0)
                .also(common.map(|(row, _)| *row))
        },
        move |(pair @ [(_, a), (_, b)], common, offset), _| {
            let of = |batch: &Batch| match batch.leader_epoch {
                Some(epoch) => format!("{} (leader epoch {epoch})", batch.file),
                None => batch.file.clone(),
            };
            let why = match common[0].1.first {
                later if later > offset => format!("both have the same batch at offset {later}"),
                _ => "one leader wrote both".into(),
            };
            let what = match (is_missing(pair), if a.first < b.first { (a, b) } else { (b, a) }) {
                (true, (has, lacks)) => {
                    format!("{} has a batch and {} has none", has.file, lacks.file)
                }
                (false, _) => format!("{} and {} have different batches", of(a), of(b)),
            };
            format!("At offset {offset} of {}, {what}. Neither is a stale end: {why}.", a.key)
        },
    )
}
