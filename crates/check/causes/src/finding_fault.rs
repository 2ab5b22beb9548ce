//! The fault of a finding, in words that are true of all its cases.

use crate::context::Context;
use crate::faults::{hit_all, hit_leader, of_link, seen_from};
use crate::proof::Proof;
use crate::rollbacks::OFFSETS;
use perjury_model::brokers::faults::Fault;
use perjury_model::cold::Gather;
use perjury_report::finding::{Link, Step};
use perjury_rules::judgement::judged::Selection;
use perjury_rules::sentences::faults::FaultPhrases;
use std::collections::BTreeSet;

/// A fault, with the topic-partition of a case that it led to.
type Struck<'a> = (&'a Fault, &'a str);

/// The fault that hit between the promise and its breach, as the end of a sentence; nothing unless every proof has one.
pub(crate) fn of_all(ctx: &Context<'_>, cases: &Selection, proofs: &[Proof]) -> Option<String> {
    let proved = proofs.iter().map(|proof| Some((decisive(ctx, &proof.chain)?, &*proof.key)));
    let mut all: Vec<Struck<'_>> = proved.collect::<Option<_>>()?;
    all.extend(of_unproved(ctx, cases, proofs));
    let agreed = |phrase: &dyn Fn(Struck<'_>) -> String| {
        let mut phrases: BTreeSet<String> = all.iter().copied().map(phrase).gather();
        phrases.pop_first().filter(|_| phrases.is_empty())
    };
    let whole = |fault: &Fault| {
        if hit_all(ctx, fault) {
            format!("all brokers were {}", fault.done())
        } else {
            fault.phrase()
        }
    };
    let seen = |(fault, key): Struck<'_>| seen_from(ctx, key, fault).unwrap_or(fault.clone());
    let indefinite = || {
        let who = if all.iter().all(|(fault, _)| hit_all(ctx, fault)) {
            "all brokers were"
        } else if all.iter().all(|(fault, key)| hit_leader(ctx, key, fault)) {
            "a leader was"
        } else {
            "a broker was"
        };
        let kinds: BTreeSet<String> = all.iter().map(|(fault, _)| fault.done()).gather();
        (!all.is_empty()).then(|| format!("{who} {}", Vec::from_iter(kinds).join(" or ")))
    };
    if proofs.iter().all(|proof| proof.key.starts_with(OFFSETS)) {
        return indefinite().map(|phrase| phrase.replace("a leader", "the coordinator"));
    }
    agreed(&|one| whole(&seen(one)))
        .or_else(|| agreed(&|one| whole(&Fault { key: None, ..seen(one) })))
        .or_else(indefinite)
}

/// Of the faults in a chain, that of the broker that had made the promise, or else of one that answered a client.
fn decisive<'c>(ctx: &'c Context<'_>, chain: &[Link]) -> Option<&'c Fault> {
    let is_answer = |link: &&Link| matches!(link.step, Step::Acknowledged | Step::Read);
    let mut answered = chain.iter().filter(is_answer).filter_map(|link| link.node).peekable();
    let faults = || chain.iter().filter(|link| link.step == Step::Fault);
    let link = match answered.peek() {
        Some(_) => answered.find_map(|node| faults().rfind(|link| link.node == Some(node))),
        None => faults().next(),
    };
    of_link(ctx, link?)
}

/// The faults that may have led to the cases without a proof: those that hit a leader of their topic-partitions. Cases whose
/// offsets adjoin those of a proved one count as a part of it.
fn of_unproved<'c>(
    ctx: &'c Context<'_>,
    cases: &'c Selection,
    proofs: &'c [Proof],
) -> Vec<Struck<'c>> {
    if proofs.len() as u64 >= cases.worst_count() {
        return Vec::new();
    }
    let proved =
        || proofs.iter().filter_map(|proof| Some(&cases.listed.get(proof.listed?)?.description));
    let is_proved = |key: &str, [first, last]: [i64; 2]| {
        let mut offsets =
            proved().filter(|one| one.partition.as_deref() == Some(key)).map(|one| one.offset);
        offsets.any(|offset| offset.is_some_and(|offset| (first..=last).contains(&offset)))
    };
    let open = cases.places.iter().filter(|place| {
        let offsets = &place.offsets;
        offsets.is_empty()
            || offsets.more > 0
            || !offsets.ranges.iter().all(|range| is_proved(&place.key, *range))
    });
    let mut keys: BTreeSet<&str> = open.map(|place| &*place.key).gather();
    // The proofs about a coordinator name its own topic-partition.
    if !cases.places.iter().any(|place| proofs.iter().any(|proof| proof.key == place.key)) {
        keys = proofs.iter().map(|proof| &*proof.key).collect();
    }
    let faults = ctx.cluster.faults.injected_between(i64::MIN, i64::MAX);
    let pairs = faults.flat_map(|fault| keys.iter().map(move |key| (fault, *key)));

    pairs
        .filter(|(fault, key)| hit_leader(ctx, key, fault) && !fault.is_aimed_at_followers())
        .collect()
}

/// Whether a chain begins with a fault that spared the broker that then acknowledged a record.
pub(crate) fn hit_others_first(chain: &[Link]) -> bool {
    let Some(at) = chain.iter().position(|link| link.step == Step::Acknowledged) else {
        return false;
    };
    let (before, promised) = (&chain[..at], chain[at].node);
    let spares = |link: &Link| link.step == Step::Fault && link.node != promised;
    promised.is_some() && !before.is_empty() && before.iter().all(spares)
}
