//! A round: runs that go on side by side on one cluster. Each has its own workload, topics and history, and a fault of a broker tests
//! them all.

use perjury_worker::nemesis::Sequence;
use perjury_worker::plan::PlannedFault;
use perjury_worker::session::Shared;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The place of a run among the others on its cluster. Its plan has all faults of the round's brokers, so it can also run alone.
///
/// Faults of brokers wait for each other, and so do those of one run's requests, but neither kind waits for the other.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InRound {
    /// How many rounds its cluster has had before. A new one is formed for 0.
    pub after: u32,
    /// The numbers of the faults that another run of the round aims at its own topic or requests. Without that run, they come as this
    /// plan has them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shared_faults: BTreeSet<u32>,
    /// Whether all groups and transactional ids get other coordinators before this run's clients have to show that they work again.
    /// A coordinator answers from memory, so only its successor shows whether its log can be loaded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub moves_coordinators: bool,
    /// The run that has the brokers' data, once that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_in: Option<String>,
}

impl InRound {
    /// What the name of a topic ends with on a cluster that has had rounds before, followed by the number of the round.
    pub const TOPIC_SUFFIX: &'static str = "-round";
}

/// The faults of the brokers, each once, as the run that aims it has it.
pub(crate) fn of_brokers<'a>(runs: &[(&InRound, &'a Shared)]) -> Sequence<'a> {
    let mut faults = BTreeMap::new();
    for &(round, shared) in runs {
        for fault in shared.plan.schedule.iter().filter(|fault| !fault.is_of_requests()) {
            let known = faults.entry(fault.fault).or_insert((fault, shared));
            if !round.shared_faults.contains(&fault.fault) {
                *known = (fault, shared);
            }
        }
    }
    Sequence {
        faults: faults.into_values().collect(),
        hit: runs.iter().map(|(_, one)| *one).collect(),
    }
}

/// The move of the coordinators that ends a round, with the run that asks for it. It cannot be the last fault of the schedule: on a slow
/// machine, the clients end before the schedule does.
pub(crate) fn closing_move<'a>(
    runs: &[(&InRound, &'a Shared)],
) -> Option<(PlannedFault, &'a Shared)> {
    let (_, asker) = runs.iter().find(|(round, _)| round.moves_coordinators)?;
    let planned = runs.iter().flat_map(|(_, one)| &one.plan.schedule);
    let number = planned.map(|one| one.fault.saturating_add(1)).max().unwrap_or(0);
    Some((PlannedFault::move_of_coordinators(number), asker))
}

/// The faults that a run injects itself: those of its requests, or all if it is in no round.
pub(crate) fn of_run<'a>(round: Option<&InRound>, shared: &'a Shared) -> Sequence<'a> {
    let own = shared.plan.schedule.iter().filter(|fault| round.is_none() || fault.is_of_requests());
    Sequence { faults: own.map(|fault| (fault, shared)).collect(), hit: vec![shared] }
}
