//! The fault of a finding, in words that are true of all its cases.

use super::Proof;
use super::rollbacks::OFFSETS;
use crate::cold::Gather;
use crate::facts::Context;
use crate::finding::{Link, Step};
use crate::observations::FaultPhrases;
use crate::report::Anomaly;
use perjury_model::faults::Fault;
use std::collections::BTreeSet;

/// A fault, with the topic-partition of a case that it led to.
type Struck<'a> = (&'a Fault, &'a str);

/// The fault that hit between the promise and its breach, as the end of a sentence; nothing unless every proof has one.
pub(super) fn of_all(ctx: &Context<'_>, anomaly: &Anomaly, proofs: &[Proof]) -> Option<String> {
    let proved = proofs.iter().map(|proof| Some((decisive(ctx, &proof.chain)?, &*proof.key)));
    let mut all: Vec<Struck<'_>> = proved.collect::<Option<_>>()?;
    all.extend(of_unproved(ctx, anomaly, proofs));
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
    anomaly: &'c Anomaly,
    proofs: &'c [Proof],
) -> Vec<Struck<'c>> {
    if proofs.len() as u64 >= anomaly.listed() {
        return Vec::new();
    }
    let examples = || proofs.iter().filter_map(|proof| anomaly.examples.get(proof.example?));
    let is_proved = |key: &str, [first, last]: [i64; 2]| {
        let mut offsets = examples().filter(|e| e.key.as_deref() == Some(key)).map(|e| e.offset);
        offsets.any(|offset| offset.is_some_and(|offset| (first..=last).contains(&offset)))
    };
    let open = anomaly.places.iter().filter(|place| {
        let offsets = &place.offsets;
        offsets.is_empty()
            || offsets.more > 0
            || !offsets.ranges.iter().all(|range| is_proved(&place.key, *range))
    });
    let mut keys: BTreeSet<&str> = open.map(|place| &*place.key).gather();
    // The proofs about a coordinator name its own topic-partition.
    if !anomaly.places.iter().any(|place| proofs.iter().any(|proof| proof.key == place.key)) {
        keys = proofs.iter().map(|proof| &*proof.key).collect();
    }
    let faults = ctx.model.faults.injected_between(i64::MIN, i64::MAX);
    let pairs = faults.flat_map(|fault| keys.iter().map(move |key| (fault, *key)));

    pairs
        .filter(|(fault, key)| hit_leader(ctx, key, fault) && !fault.is_aimed_at_followers())
        .collect()
}

/// Whether a chain begins with a fault that spared the broker that then acknowledged a record.
pub(super) fn hit_others_first(chain: &[Link]) -> bool {
    let Some(at) = chain.iter().position(|link| link.step == Step::Acknowledged) else {
        return false;
    };
    let (before, promised) = (&chain[..at], chain[at].node);
    let spares = |link: &Link| link.step == Step::Fault && link.node != promised;
    promised.is_some() && !before.is_empty() && before.iter().all(spares)
}

/// The fault that a link is about.
pub(super) fn of_link<'c>(ctx: &'c Context<'_>, link: &Link) -> Option<&'c Fault> {
    ctx.model.faults.begun_in(usize::try_from(link.op.filter(|_| link.step == Step::Fault)?).ok()?)
}

/// Whether it hit every broker of a cluster that has several.
pub(super) fn hit_all(ctx: &Context<'_>, fault: &Fault) -> bool {
    let mut known = ctx.model.brokers.ids().peekable();
    let is_meant = fault.is_aimed_at_all();
    let is_whole = known.peek().is_some() && known.all(|node| fault.nodes.contains(&node));
    fault.nodes.len() > 1 && (is_meant || is_whole)
}

/// Whether it hit the broker that led this topic-partition then.
fn hit_leader(ctx: &Context<'_>, key: &str, fault: &Fault) -> bool {
    leader(ctx, key, fault).is_some_and(|node| fault.nodes.contains(&node))
}

fn leader(ctx: &Context<'_>, key: &str, fault: &Fault) -> Option<i32> {
    Some(ctx.model.logs.of(key)?.leader_at(fault.start?)?.node)
}

/// A fault that was aimed at the leader of another topic-partition, as it affected this one: its broker may have led this one too.
pub(super) fn seen_from(ctx: &Context<'_>, key: &str, fault: &Fault) -> Option<Fault> {
    fault.key.as_deref().filter(|aim| *aim != key && fault.is_aimed_at_leader())?;
    let hit_leader = fault.nodes.contains(&leader(ctx, key, fault)?);
    Some(Fault { key: Some(key.to_owned()), hit_leader, ..fault.clone() })
}
