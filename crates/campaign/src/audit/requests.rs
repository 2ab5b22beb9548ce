//! The requests that change state, and all that a network can do to one. These strikes need no restart, so they are enumerated.

use super::strike::{State, Strike};
use perjury_history::Maintenance;
use perjury_worker::plan::{Action, FaultKind, Target, Trigger, Workload};
use serde::{Deserialize, Serialize};

/// An API, by its name in Kafka's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Api {
    Produce,
    InitProducerId,
    AddPartitionsToTxn,
    AddOffsetsToTxn,
    TxnOffsetCommit,
    EndTxn,
    OffsetCommit,
    JoinGroup,
    SyncGroup,
    DeleteRecords,
    ShareAcknowledge,
    ShareFetch,
}

impl Api {
    /// Those that a workload is about.
    pub(super) fn of(workload: Workload) -> &'static [Api] {
        match workload {
            Workload::Queue | Workload::Compacted | Workload::ListOffsets => &[Api::Produce],
            Workload::Txn => &[
                Api::EndTxn,
                Api::Produce,
                Api::TxnOffsetCommit,
                Api::AddPartitionsToTxn,
                Api::AddOffsetsToTxn,
            ],
            Workload::ExactlyOnce => &[Api::EndTxn, Api::TxnOffsetCommit],
            Workload::Fencing => &[Api::InitProducerId, Api::Produce],
            Workload::Group => &[Api::OffsetCommit, Api::JoinGroup, Api::SyncGroup],
            Workload::Share => &[Api::ShareAcknowledge, Api::ShareFetch],
            Workload::Admin => &[Api::DeleteRecords],
        }
    }

    /// Whether Kafka promises that a late or a second copy does no harm. It does for the requests of producers (KIP-98).
    fn tolerates_copies(self) -> bool {
        !matches!(
            self,
            Api::OffsetCommit
                | Api::JoinGroup
                | Api::SyncGroup
                | Api::DeleteRecords
                | Api::ShareAcknowledge
                | Api::ShareFetch
        )
    }

    /// Whether a fault of this kind can be aimed at it.
    pub(super) fn takes(self, kind: FaultKind) -> bool {
        match kind {
            FaultKind::DropRequest | FaultKind::DropResponse | FaultKind::HoldResponse => true,
            FaultKind::LateRequest | FaultKind::HoldRequest | FaultKind::DuplicateRequest => {
                self.tolerates_copies()
            }
            _ => false,
        }
    }

    fn strike(self, kind: FaultKind) -> Strike {
        Strike { api: Some(self), brief: true, ..Strike::plain(kind, Target::All) }
    }
}

fn each(workload: Workload, kind: FaultKind) -> impl Iterator<Item = Strike> {
    Api::of(workload).iter().filter(move |api| api.takes(kind)).map(move |api| api.strike(kind))
}

/// Requests that arrive after their retries, while their clients go on.
pub(super) fn late(workload: Workload) -> Vec<Strike> {
    // What the end of one transaction does to the next depends on how far that has got.
    let times = |strike: Strike| if strike.api == Some(Api::EndTxn) { 3 } else { 1 };
    each(workload, FaultKind::LateRequest).flat_map(|strike| vec![strike; times(strike)]).collect()
}

/// Writes of transactions that arrive after the last one, when no further marker can end them.
pub(super) fn last(workload: Workload) -> Vec<Strike> {
    let writes =
        [Api::Produce, Api::TxnOffsetCommit].into_iter().filter(|_| workload == Workload::Txn);
    writes
        .map(|api| Strike { state: State::Ending, ..api.strike(FaultKind::LateRequest) })
        .collect()
}

/// The same with all retries, so that the records first arrive when their producer has given up on them and aborted.
pub(super) fn abandoned(workload: Workload) -> Vec<Strike> {
    let records = last(workload).into_iter().filter(|one| one.api == Some(Api::Produce));
    records.map(|one| Strike { brief: false, ..one }).collect()
}

/// Lost and repeated frames, and short disturbances right after a request.
pub(super) fn quick(workload: Workload) -> Vec<Strike> {
    let kinds = [FaultKind::DropResponse, FaultKind::DuplicateRequest, FaultKind::DropRequest];
    let events =
        Trigger::ALL.into_iter().filter(|event| event.is_on_the_wire() && workload.has(*event));
    let on_events = events.flat_map(|event| {
        let asked = if Workload::Queue.has(event) { Target::Leader } else { Target::Coordinator };
        [Action::from(Maintenance::TransferLeadership), FaultKind::Pause.into()].map(|action| {
            Strike {
                state: State::Healthy,
                event: Some(event),
                action,
                target: if action == FaultKind::Pause { Target::Involved } else { asked },
                brief: true,
                api: None,
            }
        })
    });
    kinds.into_iter().flat_map(|kind| each(workload, kind)).chain(on_events).collect()
}
