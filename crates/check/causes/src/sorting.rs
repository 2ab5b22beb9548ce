//! Sorts every case, and every damaged record of the ledger, into the first finding that proves its cause, or else into the first that may have it.

use crate::case::is_about_records;
use crate::context::Context;
use crate::proof::Proof;
use crate::reach::{Reached, Reaches, Subject};
use crate::search::{self, Witness};
use crate::{membership, reads, wire};
use perjury_model::brokers::stored::StoredRecord;
use perjury_model::cold::Order;
use perjury_model::fates::ledger::Damaged;
use perjury_model::records::Slot;
use perjury_model::rows::Op;
use perjury_model::values::{KeyId, Kind};
use perjury_report::catalogue::causes::{self, Cause, Source};
use perjury_report::harm::{Harm, signature_without_error};
use perjury_report::ledger::Fates;
use perjury_report::phrases::OF_LOSS;
use perjury_rules::case::{Damage, Unit};
use perjury_rules::judgement::judged::{Judged, Listed, Selection};
use perjury_rules::names;
use std::collections::{BTreeMap, BTreeSet};

/// The precision with which a finding says when its cases began.
const TICK_NS: i64 = 50_000_000;

/// The cases of one anomaly in one finding.
pub(crate) struct Part<'j> {
    pub(crate) judged: &'j Judged<'j>,
    pub(crate) cases: Selection,
}

/// The cases of one finding.
#[derive(Default)]
pub(crate) struct Group<'j> {
    pub(crate) signature: String,
    pub(crate) cause: Option<&'static Cause>,
    /// The anomalies that its cause prefers for the title.
    pub(crate) leading: Vec<&'static str>,
    /// Its cases of each anomaly.
    pub(crate) parts: Vec<Part<'j>>,
    pub(crate) harm: Harm,
    /// A case that proves the cause, or the proof if that rests on several.
    pub(crate) witness: Option<Witness<'j>>,
    pub(crate) proof: Option<Proof>,
}

/// The numbers of cases, by the position of the finding that takes them and by their anomaly.
type Sorted<'j> = BTreeMap<(usize, &'static str), (&'j Judged<'j>, Vec<usize>)>;

fn sort_cases<'j>(
    ctx: &Context<'_>,
    sought: &[&'j Judged<'j>],
    reaches: &Reaches,
    groups: &[Group<'_>],
) -> Sorted<'j> {
    let mut all = Sorted::new();
    for judged in sought.iter().copied().filter(|one| is_about_records(one)) {
        let own = groups.iter().position(|group| group.signature == judged.name());
        for number in judged.worst() {
            let case = judged.cases.get(number);
            let subject = membership::subject(ctx, &judged.rule, &case);
            let earlier =
                membership::finding(ctx, &case, subject, reaches, own.unwrap_or(groups.len()));
            if let Some(at) = earlier.or(own) {
                all.entry((at, judged.name())).or_insert((judged, Vec::new())).1.push(number);
            }
        }
    }
    all
}

/// Counts each damaged record of the ledger in the finding that reaches it.
fn sort_records(ctx: &Context<'_>, reaches: &Reaches, groups: &mut [Group<'_>]) {
    let unexplained = groups.iter().position(|group| OF_LOSS.contains(&group.signature.as_str()));
    for page in ctx.fates() {
        let finding = |damage: Damage, one: &Damaged| {
            reaches.find(Subject::record(ctx, Some(page.id), damage, Some(one.slot), one.offset))
        };
        for one in &page.lost {
            let reached = finding(Damage::Missing, one);
            if let Some(at) = reached {
                groups[at].harm.records_lost += 1;
            }
            // What nothing reaches belongs to an unexplained loss.
            if let Some(at) = reached.or(unexplained)
                && is_skipped_as_aborted(ctx, page.id, one.slot)
            {
                groups[at].harm.records_hidden += 1;
            }
        }
        for at in page.duplicated.iter().filter_map(|one| finding(Damage::Misplaced, one)) {
            groups[at].harm.records_duplicated += 1;
        }
    }
}

/// Whether a record that `read_committed` consumers lack belongs to a transaction, and was in the log in the end.
fn is_skipped_as_aborted(ctx: &Context<'_>, key: KeyId, slot: Slot) -> bool {
    let is_aborted = |copy: &StoredRecord| copy.marker.is_some_and(|marker| !marker.is_commit);
    ctx.index.key(key).writer(slot).is_some_and(|row| ctx.history.op(row) == Op::Txn)
        && (ctx.is_stored(key, slot)
            || ctx.stored_copies(key, slot).event().is_some_and(|all| all.iter().any(is_aborted)))
}

/// The aborted transactions of which nobody received some record.
fn hidden(ctx: &Context<'_>) -> BTreeSet<i64> {
    let mut all = BTreeSet::new();
    let is_known =
        ctx.around.final_read.as_ref().is_some_and(|read| read.completed) && !ctx.is_removing;
    let is_aborted = |row: &usize| {
        is_known && (ctx.history.op(*row), ctx.history.kind(*row)) == (Op::Txn, Kind::Fail)
    };
    for row in ctx.index.data_completions().filter(is_aborted) {
        ctx.index.for_each_write(row, |key, slot, _| {
            if !ctx.index.key(key).was_polled(slot) {
                all.extend(i64::try_from(row));
            }
        });
    }
    all
}

/// The findings of these anomalies. `fates` are those of the whole ledger.
pub(crate) fn groups<'j>(
    ctx: &'j Context<'j>,
    sought: &[&'j Judged<'j>],
    fates: Fates,
) -> Vec<Group<'j>> {
    let (mut groups, reached): (Vec<_>, Vec<_>) = candidates(ctx, sought).into_iter().unzip();
    let reaches = Reaches::new(&reached);
    let cases = sort_cases(ctx, sought, &reaches, &groups);
    sort_records(ctx, &reaches, &mut groups);
    let has_aborted_reads = sought.iter().any(|one| one.name() == names::G1A && one.is_violated());
    let hidden = if has_aborted_reads { hidden(ctx) } else { BTreeSet::new() };
    let mut ticks = vec![BTreeSet::new(); groups.len()];
    for ((at, _), (judged, numbers)) in merged(&groups, cases) {
        let mut harmed = BTreeSet::new();
        for case in
            numbers.iter().filter(|_| judged.is_violated()).map(|number| judged.cases.get(*number))
        {
            harmed.extend(case.harms);
            let began = case
                .rows
                .iter()
                .filter_map(|row| ctx.history.time(ctx.invoked(*row).unwrap_or(*row)));
            ticks[at].extend(began.min().map(|time| time.div_euclid(TICK_NS)));
        }
        let part = Part { judged, cases: judged.select(ctx, &numbers) };
        add_harm(&mut groups[at].harm, &part, &harmed, &hidden);
        groups[at].parts.push(part);
    }
    groups.iter_mut().zip(&ticks).for_each(|(group, ticks)| group.harm.periods = periods(ticks));
    for judged in sought.iter().copied().filter(|one| !is_about_records(one)) {
        sort_listed(&reaches, judged, &mut groups);
    }
    groups.retain(|group| !group.parts.is_empty());
    complete_ledger(fates, &mut groups);
    groups
}

/// Adds what the violations of a part have `harmed`. `hidden` has the aborted transactions of which nobody received some record.
fn add_harm(
    harm: &mut Harm,
    part: &Part<'_>,
    harmed: &BTreeSet<(Unit, i64)>,
    hidden: &BTreeSet<i64>,
) {
    for (unit, number) in harmed {
        *match unit {
            Unit::AbortedRecord => &mut harm.aborted_records_read,
            Unit::AbortedTransaction => &mut harm.aborted_transactions_read,
            Unit::DeletedKey => &mut harm.deleted_keys_returned,
            Unit::RepeatedInput => &mut harm.inputs_processed_twice,
            Unit::StuckGroup => &mut harm.groups_stuck,
        } += 1;
        harm.partial_transactions +=
            u64::from(*unit == Unit::AbortedTransaction && hidden.contains(number));
    }
    if part.judged.name() == names::TORN_TRANSACTION {
        harm.partial_transactions += part.cases.violations;
    }
}

/// The periods in nanoseconds that cover these ticks. If there would be too many, the nearest are joined.
fn periods(ticks: &BTreeSet<i64>) -> Vec<[i64; 2]> {
    const PERIODS_MAX: usize = 100;
    let mut all = Vec::from_iter(ticks.iter().map(|tick| [*tick, tick.saturating_add(1)]));
    let mut gap = 0_i64;
    loop {
        all.dedup_by(|next, last| {
            let is_near = next[0].saturating_sub(last[1]) <= gap;
            last[1] = if is_near { next[1] } else { last[1] };
            is_near
        });
        if all.len() <= PERIODS_MAX {
            return all.iter().map(|ends| ends.map(|tick| tick.saturating_mul(TICK_NS))).collect();
        }
        gap = gap.saturating_mul(2).max(1);
    }
}

/// The findings that may take cases, in their order: the proved ones, those of unexplained violations, and the causes of legal cases.
/// What a cluster may do explains no violation.
fn candidates<'j>(ctx: &'j Context<'j>, sought: &[&'j Judged<'j>]) -> Vec<(Group<'j>, Reached)> {
    let mut evidence = search::evidence(ctx, sought);
    let of_fetches = evidence
        .contains_key(causes::FETCH_BEGINS_TOO_LATE.name)
        .then(|| reads::prove(ctx))
        .flatten();
    let with_errors = Vec::from_iter(
        evidence.keys().filter(|one| signature_without_error(one).is_some()).cloned(),
    );
    let mut take = |signature: &str, cause: Option<&'static Cause>| {
        let leading = cause.map(leading).unwrap_or_default();
        let search::Evidence { mut proved, mut possible, witness } =
            evidence.remove(signature).unwrap_or_default();
        // The cause of legal cases must not take a violation from an unexplained finding.
        if witness.as_ref().is_some_and(|one| !one.judged.is_violated()) {
            possible.append(&mut proved);
        }
        let proof = of_fetches.clone().filter(|proof| Some(proof.cause) == cause);
        let group = Group {
            signature: signature.to_owned(),
            cause,
            leading,
            witness,
            proof,
            ..Group::default()
        };
        (group, Reached { proved, possible })
    };
    let mut all = Vec::from_iter(causes::ALL.map(|cause| take(cause.name, Some(cause))));
    all.retain(|(group, _)| group.witness.is_some() || group.proof.is_some());
    all.extend(with_errors.iter().map(|signature| take(signature, None)));
    all.extend(sought.iter().filter(|one| one.is_violated()).map(|one| take(one.name(), None)));
    all.order_by_key(|(group, _)| {
        let is_legal = group.witness.as_ref().is_some_and(|one| !one.judged.is_violated());
        // Only what nothing else explains can be the fetches' own fault.
        let is_of_fetches = group.proof.is_some();
        // The client's log says why it sent a batch again, and the wire only that it did.
        let is_detail = group.cause == Some(causes::PRODUCER_EPOCH_RAISED)
            && !ctx.around.witnessed.mismatches.is_empty();
        (is_legal, group.cause.is_none(), is_of_fetches, !is_detail)
    });
    all
}

/// The anomalies that may give the finding of a cause its title.
fn leading(cause: &Cause) -> Vec<&'static str> {
    match cause.source {
        Source::Cluster { leading, .. } => leading.iter().map(|entry| entry.name).collect(),
        Source::Library { difference, .. } => wire::leading(difference).to_vec(),
        Source::Application => Vec::new(),
    }
}

/// If causes took all cases of an anomaly, its unexplained finding keeps none of other anomalies.
fn merged<'j>(groups: &[Group<'_>], cases: Sorted<'j>) -> Sorted<'j> {
    let led = cases.keys().filter(|(at, name)| {
        let Group { cause, signature, .. } = &groups[*at];
        cause.is_some() || signature_without_error(signature).unwrap_or(signature) == *name
    });
    let led = BTreeSet::from_iter(led.map(|(at, _)| *at));
    let mut all = Sorted::new();
    for ((at, name), (judged, numbers)) in cases {
        let own = || groups.iter().position(|group| group.signature == name);
        let Some(at) = led.get(&at).copied().or_else(own) else { continue };
        all.entry((at, name)).or_insert((judged, Vec::new())).1.extend(numbers);
    }
    all
}

/// Sorts cycles and impossible answers. A cycle belongs to the cause that exposed a transaction in it. Those that are not listed stay
/// unexplained.
fn sort_listed<'j>(reaches: &Reaches, judged: &'j Judged<'j>, groups: &mut [Group<'j>]) {
    let Some(own) = groups.iter().position(|group| group.signature == judged.name()) else {
        return;
    };
    let of_row = |row: &usize| {
        reaches.find(Subject {
            key: None,
            damage: Damage::Exposed,
            offset: None,
            writer: Some(*row),
            digest: None,
            basis: None,
        })
    };
    let (whole, mut by_finding) = (&judged.whole, BTreeMap::<usize, Vec<Listed>>::new());
    let unlisted = whole.worst_count() - whole.worst_listed().len() as u64;
    for (place, one) in whole.worst_listed().iter().enumerate() {
        let stands_for_rest = unlisted > 0 && place + 1 == whole.worst_listed().len();
        let at = one.description.operations.iter().filter_map(of_row).min().filter(|at| {
            *at < own
                && groups[*at].cause.is_some()
                && one.description.partition.is_none()
                && !stands_for_rest
        });
        by_finding.entry(at.unwrap_or(own)).or_default().push(one.clone());
    }
    for (at, listed) in by_finding {
        let count = listed.len() as u64 + if at == own { unlisted } else { 0 };
        let places = if count == whole.worst_count() { whole.places.clone() } else { Vec::new() };
        groups[at]
            .parts
            .push(Part { judged, cases: Selection { count, violations: count, places, listed } });
    }
}

/// Places the damaged records that nothing reaches, as those without an offset: in an unexplained finding of their kind, or else in
/// the only one.
fn complete_ledger(fates: Fates, groups: &mut [Group<'_>]) {
    let mut complete = |total: u64, signs: &[&str], figure: fn(&mut Harm) -> &mut u64| {
        let rest =
            total.saturating_sub(groups.iter_mut().map(|group| *figure(&mut group.harm)).sum());
        let of_kind =
            Vec::from_iter(groups.iter_mut().filter(|group| {
                group.parts.iter().any(|part| signs.contains(&part.judged.name()))
            }));
        let is_only = of_kind.len() == 1;
        if let Some(group) = of_kind.into_iter().find(|group| is_only || group.cause.is_none()) {
            *figure(&mut group.harm) += rest;
        }
    };
    complete(fates.lost, &OF_LOSS, |harm| &mut harm.records_lost);
    complete(fates.duplicated, &[names::DUPLICATE], |harm| &mut harm.records_duplicated);
    // The ledger has the tombstone of such a key as lost, and also a record that is treated as aborted.
    for Group { harm, .. } in groups {
        harm.records_hidden = harm.records_hidden.min(harm.records_lost);
        harm.records_lost = harm.records_lost.saturating_sub(harm.called_otherwise());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_cover_every_case_however_many_there_are() {
        assert_eq!(
            periods(&[2, 3, 7].into()),
            [[2, 4], [7, 8]].map(|ends| ends.map(|tick| tick * TICK_NS))
        );
        let ticks = BTreeSet::from_iter((0..1_000).map(|n| n * n));
        let all = periods(&ticks);
        let is_covered =
            |tick: &i64| all.iter().any(|[from, to]| (*from..*to).contains(&(tick * TICK_NS)));
        assert!(all.len() <= 100 && ticks.iter().all(is_covered));
    }
}
