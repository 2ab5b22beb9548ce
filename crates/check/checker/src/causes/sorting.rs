//! Sorts every case, and every damaged record of the ledger, into the first finding that proves its cause, or else into the first that may have it.

use super::case::SampledCase;
use super::descriptor::{self, Descriptor};
use super::search::{self, Sought};
use super::{Proof, reads};
use crate::catalogue::brief::Cause;
use crate::cold::Order;
use crate::facts::Context;
use crate::facts::fates::Damaged;
use crate::facts::index::Slot;
use crate::facts::reach::{Damage, Reached, Reaches, Sorting, Subject};
use crate::judgement::found::Found;
use crate::judgement::judge;
use crate::names::{self, cause};
use crate::observations::Op;
use crate::phrases::{OF_LOSS, places_of, ranked};
use crate::report::{Anomaly, Example, Report};
use crate::rules::TICK_NS;
use crate::rules::Unit;
use perjury_history::{KeyId, Kind};
use perjury_model::stored::StoredRecord;
use perjury_report::harm::{Harm, signature_without_error};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The cases of one finding.
#[derive(Default)]
pub(super) struct Group {
    pub(super) signature: String,
    pub(super) cause: Option<Cause>,
    /// The anomalies that its cause prefers for the title.
    pub(super) leading: &'static [&'static str],
    /// Its cases of each anomaly.
    pub(super) parts: Vec<(String, Anomaly)>,
    pub(super) harm: Harm,
    /// A case that proves the cause, or the proof if that rests on several.
    pub(super) witness: Option<SampledCase>,
    pub(super) proof: Option<Proof>,
}

/// The cases of each anomaly that has a rule, with the position of the finding that takes them.
fn sort_cases(
    ctx: &Context<'_>,
    sought: &[Sought],
    reaches: &Arc<Reaches>,
    groups: &[Group],
) -> Vec<(usize, String, Found)> {
    let mut cases = Vec::new();
    for one in sought {
        let Some(rule) = one.rule() else { continue };
        let own = groups.iter().position(|group| group.signature == one.anomaly);
        let sorting = Sorting {
            reaches: reaches.clone(),
            findings: own.unwrap_or(groups.len()),
            sample: None,
        };
        let all = judge::sorted(ctx, rule, one.is_violation, sorting).into_iter();
        cases.extend(
            all.filter(|(at, _)| *at < groups.len())
                .map(|(at, found)| (at, one.anomaly.clone(), found)),
        );
    }
    cases
}

/// Counts each damaged record of the ledger in the finding that reaches it.
fn sort_records(ctx: &Context<'_>, reaches: &Reaches, groups: &mut [Group]) {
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

/// The findings of these anomalies.
pub(super) fn groups(ctx: &Context<'_>, report: &Report, sought: &[Sought]) -> Vec<Group> {
    let (mut groups, reached): (Vec<_>, Vec<_>) = candidates(ctx, sought).into_iter().unzip();
    let reaches = Arc::new(Reaches::new(&reached));
    let cases = sort_cases(ctx, sought, &reaches, &groups);
    sort_records(ctx, &reaches, &mut groups);
    let has_aborted_reads = sought.iter().any(|one| one.anomaly == names::G1A && one.is_violation);
    let hidden = if has_aborted_reads { hidden(ctx) } else { BTreeSet::new() };
    let mut ticks = vec![BTreeSet::new(); groups.len()];
    for ((at, name), found) in merged(ctx, &groups, cases) {
        ticks[at].extend(found.ticks());
        let (Group { parts, harm, .. }, whole) = (&mut groups[at], &report.anomalies[&name]);
        let count = |unit| found.harmed(unit).len() as u64;
        harm.aborted_records_read += count(Unit::AbortedRecord);
        harm.aborted_transactions_read += count(Unit::AbortedTransaction);
        harm.partial_transactions +=
            found.harmed(Unit::AbortedTransaction).intersection(&hidden).count() as u64;
        harm.partial_transactions +=
            if name == names::TORN_TRANSACTION { found.violations() } else { 0 };
        harm.deleted_keys_returned += count(Unit::DeletedKey);
        harm.inputs_processed_twice += count(Unit::RepeatedInput);
        harm.groups_stuck += count(Unit::StuckGroup);
        let (count, violations, places) =
            (found.count(), found.violations(), found.places(ctx.history));
        let mut examples = Vec::from_iter(found.sample().map(|(_, example)| example));
        examples.iter_mut().for_each(Example::abridge);
        parts.push((name, Anomaly { count, violations, places, examples, ..whole.clone() }));
    }
    groups.iter_mut().zip(&ticks).for_each(|(group, ticks)| group.harm.periods = periods(ticks));
    for one in sought.iter().filter(|one| one.rule().is_none()) {
        sort_examples(&reaches, &one.anomaly, &report.anomalies[&one.anomaly], &mut groups);
    }
    groups.retain(|group| !group.parts.is_empty());
    complete_ledger(report, &mut groups);
    groups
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
fn candidates(ctx: &Context<'_>, sought: &[Sought]) -> Vec<(Group, Reached)> {
    let mut evidence = search::evidence(ctx, sought);
    let of_fetches =
        evidence.contains_key(cause::FETCH_BEGINS_TOO_LATE).then(|| reads::prove(ctx)).flatten();
    let with_errors = Vec::from_iter(
        evidence.keys().filter(|one| signature_without_error(one).is_some()).cloned(),
    );
    let mut take = |signature: &str, own: Option<&Descriptor>| {
        let (cause, leading) = (own.map(|own| own.name), own.map_or(&[][..], |own| own.leading));
        let search::Evidence { mut proved, mut possible, witness } =
            evidence.remove(signature).unwrap_or_default();
        // The cause of legal cases must not take a violation from an unexplained finding.
        if witness.as_ref().is_some_and(|one| !one.sought.is_violation) {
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
    let mut all = Vec::from_iter(descriptor::all().map(|one| take(one.name, Some(&one))));
    all.retain(|(group, _)| group.witness.is_some() || group.proof.is_some());
    all.extend(with_errors.iter().map(|signature| take(signature, None)));
    all.extend(sought.iter().filter(|one| one.is_violation).map(|one| take(&one.anomaly, None)));
    all.order_by_key(|(group, _)| {
        let is_legal = group.witness.as_ref().is_some_and(|one| !one.sought.is_violation);
        // Only what nothing else explains can be the fetches' own fault.
        let is_of_fetches = group.proof.is_some();
        // The client's log says why it sent a batch again, and the wire only that it did.
        let is_detail = group.cause == Some(cause::PRODUCER_EPOCH_RAISED)
            && !ctx.around.witnessed.mismatches.is_empty();
        (is_legal, group.cause.is_none(), is_of_fetches, !is_detail)
    });
    all
}

/// The cases by finding and anomaly. If causes took all cases of an anomaly, it keeps none of others.
fn merged(
    ctx: &Context<'_>,
    groups: &[Group],
    cases: Vec<(usize, String, Found)>,
) -> BTreeMap<(usize, String), Found> {
    let led = cases.iter().filter(|(at, name, _)| {
        let Group { cause, signature, .. } = &groups[*at];
        cause.is_some() || signature_without_error(signature).unwrap_or(signature) == name
    });
    let led = BTreeSet::from_iter(led.map(|(at, ..)| *at));
    let mut all = BTreeMap::<_, Found>::new();
    for (at, name, found) in cases {
        let own = || groups.iter().position(|group| group.signature == name);
        let Some(at) = led.get(&at).copied().or_else(own) else { continue };
        let entry = all.entry((at, name)).or_default();
        *entry = std::mem::take(entry).merge(found, ctx.options.examples_max);
    }
    all
}

/// Sorts the cases of a search that is too costly to repeat. One belongs to the cause that exposed a transaction in it. Those
/// that have no example stay unexplained.
fn sort_examples(reaches: &Reaches, name: &str, whole: &Anomaly, groups: &mut [Group]) {
    let Some(own) = groups.iter().position(|group| group.signature == name) else { return };
    let of_op = |op: &u64| {
        let writer = usize::try_from(*op).ok();
        reaches.find(Subject {
            key: None,
            damage: Damage::Exposed,
            offset: None,
            writer,
            digest: None,
            basis: None,
        })
    };
    let (examples, mut by_finding) =
        (whole.listed_examples(), BTreeMap::<usize, Vec<Example>>::new());
    let unlisted = whole.listed() - examples.len() as u64;
    for (place, example) in examples.iter().enumerate() {
        let stands_for_rest = unlisted > 0 && place + 1 == examples.len();
        let at = example.ops.iter().filter_map(of_op).min().filter(|at| {
            *at < own && groups[*at].cause.is_some() && example.key.is_none() && !stands_for_rest
        });
        by_finding.entry(at.unwrap_or(own)).or_default().push(example.clone());
    }
    for (at, examples) in by_finding {
        let count = examples.len() as u64 + if at == own { unlisted } else { 0 };
        let places = if count == whole.listed() {
            whole.places.clone()
        } else {
            ranked(places_of(examples.iter()), count)
        };
        groups[at].parts.push((
            name.to_owned(),
            Anomaly { count, violations: count, places, examples, ..whole.clone() },
        ));
    }
}

/// Places the damaged records that nothing reaches, as those without an offset: in an unexplained finding of their kind, or else in
/// the only one.
fn complete_ledger(report: &Report, groups: &mut [Group]) {
    let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
    let mut complete = |total: u64, signs: &[&str], figure: fn(&mut Harm) -> &mut u64| {
        let rest =
            total.saturating_sub(groups.iter_mut().map(|group| *figure(&mut group.harm)).sum());
        let of_kind =
            Vec::from_iter(groups.iter_mut().filter(|group| {
                group.parts.iter().any(|(name, _)| signs.contains(&name.as_str()))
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
