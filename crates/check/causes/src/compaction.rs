//! Why a compacted topic returned an older value of a key, or an aborted one.

use crate::case::CaseToExplain;
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use crate::{chain, loss};
use perjury_model::cold::Order;
use perjury_model::logs::removals::is_aborted;
use perjury_model::values::trace::{Replica, Trace};
use perjury_report::catalogue::causes;
use perjury_report::finding::Link;
use perjury_report::words;
use perjury_rules::case::Damage;
use std::ops::Range;

pub(crate) fn prove(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let key = case.partition;
    if !case.has_older_value {
        return None;
    }
    let by_compaction = || {
        // A record that nobody has read may never have been written.
        let record = case.record?;
        ctx.index
            .key(record.key)
            .first_read(record.slot)
            .filter(|_| was_compacted(ctx, case) == Some(true))?;
        let why = format!(
            "Compaction of {key} removed the newest value of a record key and kept an older one."
        );
        Some(Proof::new(causes::COMPACTION_KEPT_OLDER, why, key.to_owned(), case.steps(ctx)))
    };
    let proof = missed_tombstone(ctx, case, key).or_else(by_compaction)?;
    Some(proof.reaching(case.same_record(ctx, Damage::Missing)))
}

pub(crate) fn possible_cause(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<PossibleCause> {
    let possible = PossibleCause::new(causes::COMPACTION_KEPT_OLDER)
        .reaching(case.same_record(ctx, Damage::Missing));
    (case.has_older_value && was_compacted(ctx, case)?).then_some(possible)
}

/// Whether the case's record left a hole in a log that no leader has cut, and that every later leader had copied.
fn was_compacted(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<bool> {
    let (offset, record) = (case.offset?, case.record?);
    // A record that was acknowledged after an election may well have been sent before it.
    let written = loss::first_seen(ctx, record.key, record.slot)?;
    let has_rival = crate::records::slots(ctx, case.key?, offset, None).len() > 1;
    let log = case.log(ctx)?;
    let is_cut = log.first_without(offset, written, i64::MAX).is_some();
    let has_diverged = log
        .writer_of(offset, written)
        .is_some_and(|writer| log.has_divergent_leader(offset, writer));
    Some(!has_rival && !is_cut && !has_diverged && !case.is_still_stored(ctx))
}

fn missed_tombstone(ctx: &Context<'_>, case: &CaseToExplain<'_>, key: &str) -> Option<Proof> {
    let [_, deleted, read] = rows(case)[..] else { return None };
    if !case.is_tombstone || ctx.around.witnessed.traces.iter().any(is_on_all_replicas) {
        return None;
    }
    let (away, chain) = absence(ctx, case, deleted..read)?;
    let why = format!(
        "{away} Meanwhile a key of {key} was deleted, and compaction removed its tombstone. The broker never received the tombstone, and \
         returned the deleted value once it became leader."
    );
    Some(Proof::new(causes::REPLICA_MISSED_TOMBSTONE, why, key.to_owned(), chain))
}

/// Whether the segments show a deleted value without its tombstone also where no broker was away. Then compaction does that by itself,
/// and nobody's absence explains anything.
fn is_on_all_replicas(trace: &Trace) -> bool {
    let has_only_older = |replica: &Replica| {
        let records = replica.batches.iter().flat_map(|batch| &batch.records);
        records.map(|one| one.offset).max().is_some_and(|last| Some(last) < trace.case.offset)
    };
    trace.case.finding == causes::REPLICA_MISSED_TOMBSTONE.name
        && trace.replicas.len() > 1
        && trace.replicas.iter().all(has_only_older)
}

/// Proves why an aborted record was read, or superseded the committed one that a poll skipped.
pub(crate) fn missed_marker(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let key = Some(case.partition.to_owned()).filter(|key| {
        ctx.promises.config.compacted == Some(true) && ctx.promises.is_compacted(key)
    })?;
    let table = ctx.index.key(ctx.key_named(&key)?);
    let slot = table.slot_at_offset(case.offset?)?;
    let written = table.writer(slot)?;
    let record_key = ctx.history.record_key(written)?;
    let has_key =
        |row: &usize| *row >= written && ctx.history.record_key(*row).as_ref() == Some(&record_key);
    let aborted = ctx.index.data_completions().filter(has_key).find(|row| is_aborted(ctx, *row))?;
    // An aborted record that was served before its marker could be gone has another cause.
    if aborted == written {
        absence(ctx, case, aborted..table.first_read(slot)?)?;
    }
    let (away, chain) =
        rows(case).into_iter().find_map(|read| absence(ctx, case, aborted..read))?;
    let why = format!(
        "{away} Meanwhile a transaction in {key} was aborted, and compaction removed its marker. The broker never received the marker, \
         so in its log the producer's next commit applied to the aborted record too."
    );
    Some(Proof::new(causes::REPLICA_MISSED_MARKER, why, key, chain).reaching(
        case.same_record(ctx, if aborted == written { Damage::Exposed } else { Damage::Missing }),
    ))
}

fn rows(case: &CaseToExplain<'_>) -> Vec<usize> {
    let mut all = case.rows.clone();
    all.order_by_key(|row| *row);
    all
}

/// `rows` reach from a write to a read. Proves that the replica which served the read was away from the write until the others were
/// free to remove what it wrote, and says so.
fn absence(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
    rows: Range<usize>,
) -> Option<(String, Vec<Link>)> {
    /// How much later than the answer to EndTxn its markers may be replicated, in nanoseconds.
    const MARKER_NS: i64 = 500_000_000;
    let (written, read) = (ctx.history.time(rows.start)?, ctx.history.time(rows.end)?);
    let key = case.partition;
    let replicas = ctx.cluster.logs.of(key)?;
    let term = replicas.leader_at(read)?;
    let (node, topic) = (term.node, key.rsplit_once('-').map(|(topic, _)| topic));
    let mut settings =
        ctx.around.described.iter().rev().filter(|one| one.topic.as_deref() == topic);
    let kept_ms: i64 =
        settings.find_map(|one| one.values.get("delete.retention.ms"))?.value.parse().ok()?;
    let kept = kept_ms.saturating_mul(1_000_000);
    let removable = written.saturating_add(kept);
    let was_in_sync = replicas.was_in_sync(node, replicas.leader_at(removable)?.node, removable)?;
    // A broker that answers again is still away until it has caught up.
    let out_since =
        || Some(replicas.left_in_sync(node, replicas.leader_at(written)?.node, written)?.time);
    let fault = chain::outage_of(ctx, node, written.saturating_add(MARKER_NS))
        .or_else(|| chain::outage_of(ctx, node, out_since()?))
        .filter(|_| !was_in_sync && removable < read)?;
    let mut chain = case.steps(ctx);
    let back = replicas.restarts(node, written, term.time).next();
    chain.extend(back.and_then(|step| chain::cut(ctx, key, step)));
    chain.extend([fault, chain::elected(ctx, term, "")]);
    Some((
        format!(
            "Broker {node} was away for longer than delete.retention.ms ({}).",
            words::duration(kept)
        ),
        chain,
    ))
}
