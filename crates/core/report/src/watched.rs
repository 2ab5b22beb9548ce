//! The faults that a watch has observed, in words.

use crate::report::FaultReport;
use crate::words;
use std::collections::BTreeMap;

/// The target of such a fault.
pub const OBSERVED: &str = "observed";
/// A broker refused connections for a while.
pub const RESTART: &str = "restart";
/// A broker did not answer for a while.
pub const OUTAGE: &str = "outage";
/// Partitions got new leaders while their old one still answered.
pub const ELECTION: &str = "election";
/// A setting was changed so that it removes more records or promises less. It ends if the setting is changed back.
pub const SETTING: &str = "setting";

/// An election this close to a broker's absence belongs to it: a broker hands its partitions over before it stops.
const NEAR_NS: i64 = 5_000_000_000;

/// The observed absences and elections, with such elections counted towards the cost of their absences. A broker that stops answering
/// while it shuts down has one absence.
fn incidents(faults: &[FaultReport]) -> Vec<FaultReport> {
    let mut all = Vec::<FaultReport>::new();
    let mut last = BTreeMap::<_, usize>::new();
    for one in
        faults.iter().filter(|one| one.target.as_deref() == Some(OBSERVED) && one.f != SETTING)
    {
        let goes_on = |before: &FaultReport| before.f == OUTAGE && one.f == RESTART;
        let is_near = |before: &&mut FaultReport| {
            ((before.f == ELECTION) != (one.f == ELECTION) || goes_on(before))
                && before.end.is_none_or(|end| one.start <= Some(end.saturating_add(NEAR_NS)))
        };
        if let Some(before) = last.get(&one.nodes).map(|at| &mut all[*at]).filter(is_near) {
            let absence = if one.f == ELECTION { &*before } else { one };
            *before = FaultReport {
                start: if goes_on(before) { before.start } else { absence.start },
                longest_gap_ms: before.longest_gap_ms.max(one.longest_gap_ms),
                ..absence.clone()
            };
        } else {
            last.insert(&one.nodes, all.len());
            all.push(one.clone());
        }
    }
    all
}

/// The settings that were weakened and not changed back, each as a clause.
pub fn weakened(faults: &[FaultReport]) -> impl Iterator<Item = &str> {
    faults
        .iter()
        .filter(|one| one.f == SETTING && one.end.is_none())
        .filter_map(|one| one.why.as_deref())
}

/// "3 broker restarts and 2 elections observed".
#[must_use]
pub fn headline(faults: &[FaultReport]) -> String {
    let settings = faults.iter().filter(|one| one.f == SETTING).count();
    let faults = incidents(faults);
    let restarts = faults.iter().filter(|one| one.f == RESTART && one.end.is_some()).count();
    let elections = faults.iter().filter(|one| one.f == ELECTION).count();
    let all = [
        (restarts, "broker restart"),
        (faults.len() - restarts - elections, "broker outage"),
        (elections, "election"),
        (settings, "weakened setting"),
    ];
    let seen = all.into_iter().filter(|(n, _)| *n > 0);
    match Vec::from_iter(seen.map(|(n, name)| words::counted(n as u64, name, &format!("{name}s"))))
    {
        none if none.is_empty() => "no restart, outage or election observed".into(),
        seen => format!("{} observed", words::list(&seen)),
    }
}

/// What each absence of a broker has cost, and all elections together, and the weakened settings: a label and the rest of a sentence each.
#[must_use]
pub fn costs(faults: &[FaultReport]) -> Vec<(String, String)> {
    let stopped = |ms: Option<u64>| {
        let ns = ms.and_then(|ms| i64::try_from(ms).ok()?.checked_mul(1_000_000));
        ns.map(|ns| format!("; writes stopped for up to {}", words::duration(ns)))
            .unwrap_or_default()
    };
    let observed = incidents(faults);
    let (elections, absences): (Vec<_>, Vec<_>) =
        observed.iter().partition(|one| one.f == ELECTION);
    let absence = |one: &FaultReport| {
        let away = one
            .start
            .zip(one.end)
            .map(|(start, end)| format!("away for {}", words::duration(end.saturating_sub(start))));
        (
            format!("Broker {}", words::list(&one.nodes)),
            away.unwrap_or("did not come back".into()) + &stopped(one.longest_gap_ms),
        )
    };
    let longest = elections.iter().map(|one| one.longest_gap_ms).max();
    let elections =
        longest.map(|ms| ("Elections".to_owned(), format!("{}{}", elections.len(), stopped(ms))));
    let settings = faults.iter().filter(|one| one.f == SETTING).map(|one| {
        let undone = if one.end.is_some() { ", and changed back" } else { "" };
        ("Setting".to_owned(), format!("{}{undone}", one.why.as_deref().unwrap_or_default()))
    });
    settings.chain(absences.into_iter().map(absence)).chain(elections).collect()
}
