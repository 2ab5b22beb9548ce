//! Applies the provers that a rule names to one of its cases.

use super::search::Sought;
use super::{
    Proof, answers, chain, clients, compaction, copies, groups, leaders, loss, markers, party,
    reads, transactions, wire, writes,
};
use crate::catalogue::brief::Cause;
use crate::details;
use crate::facts::Context;
use crate::facts::questions::Question;
use crate::facts::reach::Reach;
use crate::observations::{Message, Renumber};
use crate::report::Example;
use crate::rules::Prover;
use crate::rules::observe::Observations;
use serde::{Deserialize, Serialize};

/// A case whose cause is sought.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Charge {
    pub(super) sought: Sought,
    pub(super) example: Example,
}

impl Message for Charge {
    fn renumber(&mut self, with: Renumber<'_>) {
        self.example.renumber(with);
    }
}

/// A case has the marks of this cause, but does not rule out others. It counts only if another case proves the cause.
pub(super) struct Fit {
    pub(super) cause: Cause,
    pub(super) reach: Vec<Reach>,
}

impl Fit {
    pub(super) fn alone(cause: Cause) -> Fit {
        Fit { cause, reach: Vec::new() }
    }
}

/// The provers that apply to an anomaly in this history.
pub(super) fn of(ctx: &Context<'_>, sought: &Sought) -> impl Iterator<Item = Prover> {
    // What clients saw says what broke; only the nodes can say why.
    let (spoke, discarded) = (ctx.around.nodes.spoke(), ctx.around.nodes.discarded());
    sought.rule().into_iter().flat_map(|rule| rule.provers).copied().filter(move |prover| {
        match prover {
            Prover::DiscardedTopic => discarded,
            // Where the configuration promises less, clients may have done it.
            Prover::MissedMarker
            | Prover::Markers
            | Prover::Batch
            | Prover::BatchOrder
            | Prover::Deletion
            | Prover::Hanging
            | Prover::Fetch
            | Prover::Fencing
            | Prover::Restart => spoke && sought.is_violation,
            _ => spoke,
        }
    })
}

/// Who saw the records of these examples.
pub(super) fn observe<'e>(
    ctx: &Context<'_>,
    examples: impl Iterator<Item = &'e Example>,
) -> Observations {
    let places = examples.filter_map(|example| {
        let key = ctx.key_named(example.key.as_deref()?)?;
        Some(
            example
                .offset
                .into_iter()
                .chain(details::offsets(example))
                .map(move |offset| (key, offset)),
        )
    });
    Observations::collect(ctx, places.flatten())
}

pub(super) fn prove(ctx: &Context<'_>, seen: &Observations, charge: &Charge) -> Option<Proof> {
    match by_rule(ctx, seen, charge) {
        Some(proof) if party::is_of_client(proof.cause) => Some(proof),
        Some(_) if !charge.sought.is_violation && wire::prove(ctx, charge).is_some() => None,
        other if !charge.sought.is_violation => other,
        other => wire::prove(ctx, charge).or(other),
    }
}

fn by_rule(
    ctx: &Context<'_>,
    seen: &Observations,
    Charge { sought, example }: &Charge,
) -> Option<Proof> {
    of(ctx, sought).find_map(|prover| match prover {
        Prover::DiscardedTopic => loss::discarded(ctx, seen, example),
        Prover::Failover => loss::of_example(ctx, seen, example),
        Prover::AnswerBeforeLoss => answers::before_loss(ctx, example),
        Prover::Compaction => compaction::prove(ctx, example),
        Prover::MissedMarker => compaction::missed_marker(ctx, example),
        Prover::Markers => markers::prove(ctx, sought.rule()?, example),
        Prover::Fencing => markers::not_fenced(ctx, example),
        Prover::Hanging if details::group(example).is_some() => {
            transactions::late_offsets(ctx, example)
        }
        Prover::Hanging => {
            transactions::late_write(ctx, example).or_else(|| markers::missing(ctx, example))
        }
        Prover::OffsetsOverwritten => transactions::offsets_overwritten(ctx, example),
        Prover::OffsetsKept => transactions::offsets_kept(ctx, example),
        Prover::Batch => writes::left_out(ctx, example),
        Prover::BatchOrder => writes::reordered(ctx, example),
        Prover::Retry => copies::prove(ctx, seen, example),
        Prover::Corruption => {
            writes::changed(ctx, example).or_else(|| clients::overwritten(ctx, example))
        }
        Prover::Acknowledgement => clients::dropped(ctx, example),
        Prover::Lookup => {
            answers::of_largest(ctx, example).or_else(|| answers::by_time(ctx, example))
        }
        Prover::Deletion => answers::not_deleted(ctx, example),
        Prover::Starvation => answers::nothing(ctx, example),
        Prover::Leader => leaders::prove(ctx, example),
        Prover::CommitAhead => {
            groups::answered(ctx, example).or_else(|| groups::skipped(ctx, example))
        }
        Prover::CommitBehind => groups::gone_back(ctx, example),
        Prover::Rebalance => groups::replaced(ctx, example),
        // No single case proves these.
        Prover::Fetch | Prover::Restart => None,
    })
}

pub(super) fn fits(ctx: &Context<'_>, Charge { sought, example }: &Charge) -> Vec<Fit> {
    let fits = of(ctx, sought).filter_map(|prover| match prover {
        Prover::Markers => markers::fits(ctx, sought.rule()?, example),
        Prover::OffsetsKept => transactions::fits_kept(ctx, example),
        Prover::Batch => writes::fits(ctx, example),
        Prover::BatchOrder => markers::fits_unfenced(ctx, example).map(|fit| vec![fit]),
        Prover::Retry => Some(
            copies::fits(ctx, example)
                .into_iter()
                .chain(markers::fits_unfenced(ctx, example))
                .collect(),
        ),
        Prover::Leader | Prover::Lookup => leaders::fits(ctx, example),
        Prover::CommitAhead => groups::fits_ahead(ctx, example),
        Prover::CommitBehind | Prover::Restart => groups::fits_behind(ctx, example),
        Prover::Rebalance => groups::fits_replaced(ctx, example),
        Prover::Starvation => answers::fits_withheld(ctx, example),
        Prover::Fetch => reads::fits(ctx, example),
        _ => None,
    });
    fits.flatten().collect()
}

/// The proofs of those cases whose records the shard has.
pub(super) const PROOFS: Question<(Vec<Charge>, chain::Described), Vec<Option<Proof>>> =
    Question::new("proofs", |ctx, (charges, described)| {
        chain::learn(ctx, described);
        let is_own = |example: &&Example| {
            ctx.history.owns(example.key.as_deref().and_then(|key| ctx.key_named(key)))
        };
        let seen = observe(ctx, charges.iter().map(|one| &one.example).filter(is_own));
        charges.iter().map(|one| is_own(&&one.example).then(|| prove(ctx, &seen, one))?).collect()
    });

/// The proofs of the cases that a report shows. Unlike those of the search, they tell what an operation did in all shards.
pub(super) fn shown(ctx: &Context<'_>, charges: Vec<Charge>) -> Vec<Option<Proof>> {
    let shard = |Charge { example, .. }: &Charge| {
        Some(ctx.history.shard_of(ctx.key_named(example.key.as_deref()?)))
    };
    let shards = Vec::from_iter(charges.iter().filter_map(shard));
    let all = ctx.ask(shards, &PROOFS, (charges, chain::described(ctx)));
    all.reduce(|all, one| all.into_iter().zip(one).map(|(a, b)| a.or(b)).collect())
        .unwrap_or_default()
}
