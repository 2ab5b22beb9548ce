//! How faults affected clients: elections, first successes, gaps.

use super::outages::{Outage, Outages};
use crate::observations::{FaultTimeline, Recording, writes_count};
use crate::report::{Availability, FaultReport};
use perjury_history::{KeyId, Kind, MopRef};
use perjury_model::Period;
use perjury_model::faults::Fault;

const NS_PER_MS: i64 = 1_000_000;

/// How sends continued from some time.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Progress {
    /// When the faults were healed that had begun before the last send.
    pub(crate) healed: Option<i64>,
    /// Sends invoked since the healing.
    pub(crate) tries: u64,
    /// When the last of them was invoked.
    pub(crate) last_try: Option<i64>,
    /// When the first of them succeeded.
    pub(crate) first_ok: Option<i64>,
}

impl Progress {
    /// Looks at the sends that were invoked once all faults were healed. A fault that begins after the last send changes nothing.
    pub(super) fn after_faults(history: &Recording<'_>, around: &FaultTimeline) -> Self {
        let is_send = |row: &usize| {
            history.kind(*row) == Kind::Invoke
                && writes_count(history.f(*row))
                && sends(history, *row)
        };
        match (0..history.len()).rev().find(is_send).and_then(|row| history.time(row)) {
            Some(last_send) => Progress::since(history, around.model.faults.all_healed(last_send)),
            None => Progress::default(),
        }
    }

    fn since(history: &Recording<'_>, healed: Option<i64>) -> Self {
        let mut progress = Progress { healed, ..Progress::default() };
        let Some(time) = healed else { return progress };
        for i in history.client_rows(writes_count, |kind| kind == Kind::Invoke) {
            if history.time(i) < Some(time) || !sends(history, i) {
                continue;
            }
            progress.tries += 1;
            progress.last_try = history.time(i);
            let ok = history.pair(i).filter(|j| history.kind(*j) == Kind::Ok);
            let succeeded = ok.and_then(|j| history.time(j));
            progress.first_ok = progress.first_ok.into_iter().chain(succeeded).min();
        }
        progress
    }
}

#[inline]
fn sends(history: &Recording<'_>, i: usize) -> bool {
    history.mops(i).any(|m| matches!(m, MopRef::Send { .. }))
}

/// The report's section. A history without times yields only what its cluster events show.
pub(crate) fn measure(
    history: &Recording<'_>,
    around: &FaultTimeline,
    outages: &Outages,
) -> Availability {
    Availability {
        formation_ms: around.formation_ms,
        faults: around
            .model
            .faults
            .timeline()
            .iter()
            .map(|fault| fault_report(history, around, fault, outages))
            .collect(),
        longest_gap_ms: outages.worst().and_then(|outage| ms(outage.ns)),
        longest_gap_at: outages.worst().map(Outage::began),
        leader_changes: around.model.leader_changes.count(),
    }
}

/// How many milliseconds the election after a fault took.
pub(crate) fn election_ms(around: &FaultTimeline, fault: &Fault) -> Option<u64> {
    let told = fault.election.map(|election| {
        election
            .period
            .and_then(|Period { from, to }| ms(around.between(from, to)))
            .unwrap_or(election.ms)
    });
    told.or_else(|| leader_after(around, fault))
}

fn fault_report(
    history: &Recording<'_>,
    around: &FaultTimeline,
    fault: &Fault,
    outages: &Outages,
) -> FaultReport {
    let end = around.end_of(fault);
    let first = fault.start.zip(outages.first_after(fault, key_of(history, fault.key.as_deref())));
    FaultReport {
        fault: fault.id,
        f: fault.f.clone(),
        target: fault.target.clone(),
        nodes: fault.nodes.clone(),
        key: fault.key.clone(),
        start: fault.began(),
        end: if around.is_watch { fault.healed } else { end },
        witnessed: fault.witnessed,
        why: fault.why.clone(),
        election_ms: election_ms(around, fault),
        first_ok_send_after_ms: first.and_then(|(start, first)| ms(around.between(start, first))),
        longest_gap_ms: outages.during(fault).and_then(|outage| ms(outage.ns)),
    }
}

/// From the beginning of a fault that hit a leader to the first change of leader inside of its band.
fn leader_after(around: &FaultTimeline, fault: &Fault) -> Option<u64> {
    let (start, end) = (fault.start?, around.end_of(fault)?);
    if !fault.hit_leader {
        return None;
    }
    let next = around
        .model
        .leader_changes
        .next(fault.key.as_deref(), start)
        .filter(|next| *next <= end)?;
    ms(around.between(start, next))
}

fn key_of(history: &Recording<'_>, name: Option<&str>) -> Option<KeyId> {
    let name = name?;
    history.key_id(&name.into()).or_else(|| {
        let number = name.parse::<i64>().ok()?;
        history.key_id(&number.into())
    })
}

pub(crate) fn ms(ns: i64) -> Option<u64> {
    u64::try_from(ns / NS_PER_MS).ok()
}
