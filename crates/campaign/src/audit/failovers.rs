//! The failovers that each workload meets before any that are drawn: its own request is the last thing that a broker does, or a
//! second fault comes at each step of the recovery from a first.

use super::strike::{State, Strike};
use perjury_history::Acks;
use perjury_run::RunPlan;
use perjury_worker::plan::FaultKind::{Kill, LoseTail, Pause};
use perjury_worker::plan::Target::{
    All, Coordinator, Followers, Involved, Leader, ShareCoordinator,
};
use perjury_worker::plan::Trigger::{
    Ack, Commit, Election, EndTxn, IsrGrow, LostAck, LostEndTxn, Recovery,
};
use perjury_worker::plan::Workload;

/// The most telling first. After a pause, a kill gives the role back to a broker that has had it before, without a restart.
pub(super) fn of(workload: Workload) -> Vec<Strike> {
    let plain = Strike::plain;
    let on = |event, kind, target| Strike { event: Some(event), ..plain(kind, target) };
    let during = |state, strike| Strike { state, ..strike };
    let brief = |strike| Strike { brief: true, ..strike };
    let before_catching_up = during(State::LeaderRestarting, on(Election, Pause, Followers));
    match workload {
        Workload::Queue => vec![
            during(State::FollowersOut, brief(plain(LoseTail, Leader))),
            on(LostAck, Kill, Involved),
            during(State::LeaderDown, on(Election, Kill, Involved)),
            before_catching_up,
            during(State::LeaderDown, brief(on(Recovery, Kill, Involved))),
            during(State::LeaderDown, on(IsrGrow, Kill, Leader)),
            brief(on(Ack, Kill, All)),
            plain(LoseTail, Leader),
            during(State::FollowerDown, on(IsrGrow, Kill, Leader)),
        ],
        Workload::Txn => {
            vec![on(EndTxn, Pause, Involved), on(EndTxn, Kill, Involved), before_catching_up]
        }
        Workload::Group => {
            vec![plain(Pause, Coordinator), on(Commit, Kill, Involved), plain(Pause, Leader)]
        }
        Workload::ExactlyOnce => vec![
            on(Commit, Kill, Involved),
            on(EndTxn, Pause, Involved),
            on(EndTxn, Kill, Involved),
        ],
        Workload::Fencing => {
            vec![on(LostEndTxn, Kill, Involved), plain(Pause, Leader), before_catching_up]
        }
        Workload::ListOffsets => {
            vec![plain(Pause, Leader), on(Ack, Kill, Involved), before_catching_up]
        }
        Workload::Share => vec![
            on(Commit, Kill, Involved),
            on(Commit, Kill, ShareCoordinator),
            plain(Pause, Leader),
        ],
        Workload::Compacted | Workload::Admin => vec![plain(Kill, Leader)],
    }
}

/// Whether a broker of this cluster has unflushed records to lose, and the others promise to make up for that.
pub(super) fn tolerates_power_loss(plan: &RunPlan) -> bool {
    let (topic, cluster) = (&plan.worker.topic, &plan.cluster);
    cluster.fsync_before_ack() == Some(false)
        && cluster.upgrade_to.is_none()
        && plan.worker.client.acks == Acks::All
        && topic.min_insync_replicas > 1
        && !topic.unclean_leader_election
}
