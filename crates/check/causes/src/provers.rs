//! Shows a case to the provers of the causes that accept it.

use crate::case::CaseToExplain;
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use crate::{
    answers, clients, compaction, copies, groups, leaders, loss, markers, party, reads, responses,
    rollbacks, transactions, wire, writes,
};
use perjury_report::catalogue::causes::{self, Cause, Prover};
use perjury_rules::case::{Description, Observations};

/// The provers that apply to an anomaly in this history.
pub(crate) fn of(
    ctx: &Context<'_>,
    anomaly: &str,
    is_violation: bool,
) -> impl Iterator<Item = Prover> {
    // What clients saw says what broke. The brokers' logs can say why, and for some causes so can the batches and markers of a partition.
    let has_batches = !ctx.cluster.stored.is_empty();
    let (has_logs, has_discards) =
        (ctx.cluster.logs.has_replica_logs(), ctx.cluster.logs.has_discards());
    causes::provers(anomaly).into_iter().filter(move |prover| {
        match prover {
            Prover::DiscardedTopic => has_discards,
            Prover::Response => is_violation,
            Prover::Markers | Prover::Retry if has_batches && !has_logs => is_violation,
            // Where the configuration promises less, clients may have done it.
            Prover::MissedMarker
            | Prover::Markers
            | Prover::Batch
            | Prover::BatchOrder
            | Prover::CoordinatorLog
            | Prover::Deletion
            | Prover::Hanging
            | Prover::Fetch
            | Prover::Fencing
            | Prover::Restart
            | Prover::Rollback => has_logs && is_violation,
            _ => has_logs,
        }
    })
}

/// Who saw the records of these cases.
pub(crate) fn observe<'e>(
    ctx: &Context<'_>,
    cases: impl Iterator<Item = &'e Description>,
) -> Observations {
    let places = cases.filter_map(|case| {
        let key = ctx.key_named(case.partition.as_deref()?)?;
        Some(
            case.offset
                .into_iter()
                .chain(case.copies().iter().copied())
                .map(move |offset| (key, offset)),
        )
    });
    Observations::collect(ctx, places.flatten())
}

pub(crate) fn prove(
    ctx: &Context<'_>,
    seen: &Observations,
    case: &CaseToExplain<'_>,
) -> Option<Proof> {
    let by =
        |prover| prove_by(ctx, seen, prover, case).filter(|one| accepts(one.cause, prover, case));
    match of(ctx, case.anomaly(), case.is_violation).find_map(by) {
        Some(proof) if party::is_of_client(proof.cause) => Some(proof),
        Some(_) if !case.is_violation && wire::prove(ctx, case).is_some() => None,
        other if !case.is_violation => other,
        other => wire::prove(ctx, case).or(other).or_else(|| wire::misled(ctx, case)),
    }
}

fn accepts(cause: &Cause, prover: Prover, case: &CaseToExplain<'_>) -> bool {
    cause.provers(case.anomaly()).any(|own| own == prover)
}

fn prove_by(
    ctx: &Context<'_>,
    seen: &Observations,
    prover: Prover,
    case: &CaseToExplain<'_>,
) -> Option<Proof> {
    match prover {
        Prover::DiscardedTopic => loss::discarded(ctx, seen, case),
        Prover::Failover => loss::of_case(ctx, seen, case),
        Prover::AnswerBeforeLoss => answers::before_loss(ctx, case),
        Prover::Compaction => compaction::prove(ctx, case),
        Prover::MissedMarker => compaction::missed_marker(ctx, case),
        Prover::Markers => markers::prove(ctx, case),
        Prover::Fencing => markers::not_fenced(ctx, case),
        Prover::Hanging if case.group.is_some() => transactions::late_offsets(ctx, case),
        Prover::Hanging => {
            transactions::late_write(ctx, case).or_else(|| markers::missing(ctx, case))
        }
        Prover::OffsetsOverwritten => transactions::offsets_overwritten(ctx, case),
        Prover::OffsetsKept => transactions::offsets_kept(ctx, case),
        Prover::Batch => writes::left_out(ctx, case),
        Prover::BatchOrder => writes::reordered(ctx, case),
        Prover::Retry => copies::prove(ctx, seen, case),
        Prover::Corruption => {
            writes::changed(ctx, case).or_else(|| clients::overwritten(ctx, case))
        }
        Prover::Acknowledgement => Some(clients::dropped(ctx, case)),
        Prover::Lookup => answers::of_largest(ctx, case).or_else(|| answers::by_time(ctx, case)),
        Prover::Deletion => answers::not_deleted(ctx, case),
        Prover::Starvation => answers::nothing(ctx, case),
        Prover::Leader => leaders::prove(ctx, case),
        Prover::CommitAhead => groups::answered(ctx, case).or_else(|| groups::skipped(ctx, case)),
        Prover::CommitBehind => groups::gone_back(ctx, case),
        Prover::Rebalance => groups::replaced(ctx, case),
        Prover::Response => responses::prove(ctx, case),
        // No single case proves these.
        Prover::CoordinatorLog | Prover::Fetch | Prover::Restart | Prover::Rollback => None,
    }
}

pub(crate) fn possible_causes(
    ctx: &Context<'_>,
    seen: &Observations,
    case: &CaseToExplain<'_>,
) -> Vec<PossibleCause> {
    let by = |prover| {
        let all = possible_by(ctx, seen, prover, case).into_iter().flatten();
        all.filter(move |one| accepts(one.cause, prover, case))
    };
    of(ctx, case.anomaly(), case.is_violation).flat_map(by).collect()
}

fn possible_by(
    ctx: &Context<'_>,
    seen: &Observations,
    prover: Prover,
    case: &CaseToExplain<'_>,
) -> Option<Vec<PossibleCause>> {
    let listed = |one: Option<PossibleCause>| one.map(|one| vec![one]);
    match prover {
        Prover::Markers => markers::possible_causes(ctx, case),
        Prover::OffsetsKept => listed(transactions::possible_late_commit(ctx, case)),
        Prover::Batch => listed(writes::possible_cause(ctx, case)),
        Prover::BatchOrder => listed(markers::possibly_unfenced(ctx, case)),
        Prover::Fencing => listed(markers::possibly_not_fenced(case)),
        Prover::Compaction => listed(compaction::possible_cause(ctx, case)),
        Prover::CoordinatorLog => listed(rollbacks::of_coordinator(ctx, case)),
        Prover::Rollback => listed(rollbacks::of_partition(ctx, case)),
        Prover::Retry => {
            let all = [
                copies::possible_cause(ctx, seen, case),
                copies::possibly_overtaken(ctx, case),
                markers::possibly_unfenced(ctx, case),
            ];
            Some(all.into_iter().flatten().collect())
        }
        Prover::Leader | Prover::Lookup => leaders::possible_causes(ctx, case),
        Prover::CommitAhead => groups::possible_causes_ahead(ctx, case),
        Prover::CommitBehind | Prover::Restart => groups::possible_causes_behind(ctx, case),
        Prover::Rebalance => listed(groups::possibly_not_waited(ctx, case)),
        Prover::Starvation => listed(answers::possibly_withheld(ctx, case)),
        Prover::Fetch => reads::possible_causes(ctx, case),
        _ => None,
    }
}
