//! How faults affected clients: elections, first successes, gaps.

use crate::report::{Availability, FaultReport};
use perjury_history::KeyId;
use perjury_model::brokers::faults::Fault;
use perjury_model::producers::outages::{Outage, Outages};
use perjury_model::recovery::elections::{election_ms, ms};
use perjury_model::rows::{FaultTimeline, Recording};

/// The report's section. A history without times yields only what its cluster events show.
pub(crate) fn measure(
    history: &Recording<'_>,
    around: &FaultTimeline,
    outages: &Outages,
) -> Availability {
    Availability {
        formation_ms: around.formation_ms,
        faults: around
            .cluster
            .faults
            .timeline()
            .iter()
            .map(|fault| fault_report(history, around, fault, outages))
            .collect(),
        longest_gap_ms: outages.worst().and_then(|outage| ms(outage.ns)),
        longest_gap_at: outages.worst().map(Outage::began),
        leader_changes: around.cluster.leader_changes.count(),
    }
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

fn key_of(history: &Recording<'_>, name: Option<&str>) -> Option<KeyId> {
    let name = name?;
    history.key_id(&name.into()).or_else(|| {
        let number = name.parse::<i64>().ok()?;
        history.key_id(&number.into())
    })
}
