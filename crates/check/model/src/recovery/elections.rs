//! How long the election after a fault took.

use crate::brokers::faults::Fault;
use crate::period::Period;
use crate::rows::FaultTimeline;

const NS_PER_MS: i64 = 1_000_000;

/// How many milliseconds the election after a fault took.
pub fn election_ms(around: &FaultTimeline, fault: &Fault) -> Option<u64> {
    let told = fault.election.map(|election| {
        election
            .period
            .and_then(|Period { from, to }| ms(around.between(from, to)))
            .unwrap_or(election.ms)
    });
    told.or_else(|| leader_after(around, fault))
}

/// From the beginning of a fault that hit a leader to the first change of leader inside of its band.
fn leader_after(around: &FaultTimeline, fault: &Fault) -> Option<u64> {
    let (start, end) = (fault.start?, around.end_of(fault)?);
    if !fault.hit_leader {
        return None;
    }
    let next = around
        .cluster
        .leader_changes
        .next(fault.key.as_deref(), start)
        .filter(|next| *next <= end)?;
    ms(around.between(start, next))
}

/// A duration in whole milliseconds, unless it is negative.
pub fn ms(ns: i64) -> Option<u64> {
    u64::try_from(ns / NS_PER_MS).ok()
}
