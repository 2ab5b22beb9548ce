//! The faults that could break each promise. It is kept only if it held under all of them.

use super::Audit;
use super::outcome::Outcome;
use super::strike::{State, Strike};
use perjury_history::Acks;
use perjury_report::promise::PromiseResult;
use perjury_run::{Promise, RunPlan};
use perjury_worker::plan::{ApiKey, FaultType, Target, Trigger, Workload};

/// Whether a broker of this cluster has unflushed records to lose, and the others promise to make up for that.
pub(super) fn tolerates_power_loss(plan: &RunPlan) -> bool {
    let (topic, cluster) = (&plan.worker.topic, &plan.cluster);
    cluster.capabilities().fsync_before_ack == Some(false)
        && cluster.upgrade_to.is_none()
        && !cluster.is_tiered()
        && plan.worker.options.destructive_admin.is_none()
        && plan.worker.client.acks == Acks::All
        && topic.min_insync_replicas > 1
        && !topic.unclean_leader_election
}

/// Whether this audit can pause a leader until another one takes over.
fn can_depose(audit: &Audit) -> bool {
    let pause = FaultType::Pause.into();
    audit.bases.iter().all(|base| base.worker.topic.replication_factor > 1)
        && audit.faults.as_ref().is_none_or(|only| only.contains(&pause))
        && audit
            .survey
            .as_ref()
            .is_none_or(|survey| survey.nodes > 1 && survey.possible.contains(&pause))
}

/// Whether brokers claim to flush before they acknowledge. As long as one replica survives, nothing shows whether they do.
fn claims_to_flush(audit: &Audit) -> bool {
    audit.wants(FaultType::Kill.into())
        && audit.bases.iter().all(|base| base.cluster.capabilities().fsync_before_ack == Some(true))
}

/// Whether this audit is of a library in a driver, and may keep a broker dead while another takes over.
fn can_keep_dead(audit: &Audit) -> bool {
    audit.workload_of_lasting_crash().is_some()
        && audit.wants(FaultType::Kill.into())
        && audit.bases.iter().all(|base| base.worker.topic.replication_factor > 1)
        && audit.survey.as_ref().is_some_and(|survey| {
            survey.nodes > 1 && survey.possible.contains(&FaultType::Kill.into())
        })
}

/// Whether this audit is of a library, and may slow down the network.
fn can_slow_down(audit: &Audit) -> bool {
    let delay = FaultType::Delay.into();
    audit.is_of_library()
        && audit.bases.iter().any(|base| base.worker.workload == Workload::Group)
        && audit.has_role_in(Workload::Group)
        && audit.wants(delay)
        && audit.bases.iter().all(|base| base.worker.topic.replication_factor > 1)
        && audit.survey.as_ref().is_some_and(|survey| survey.possible.contains(&delay))
}

fn can_cut_off_store(audit: &Audit) -> bool {
    audit.wants(FaultType::StoreOutage.into()) && audit.starts_kafka()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Threat {
    Crash,
    /// Every broker crashes at once.
    CrashOfAll,
    /// A leader has appended a batch and crashes before it answers, so the retry meets one that has to recognise the batch from its log.
    CrashBeforeAnswer,
    /// A crash of any other broker leaves a group's offsets where they are.
    CoordinatorCrash,
    /// A broker stays dead for longer than a library needs to find its successor.
    LastingCrash(Target),
    /// Every response takes longer than a poll waits, while a group rebalances several times.
    SlowNetwork,
    /// A crash, or anything else that stops a broker for a while.
    Outage,
    /// Unlike one that was killed, it still takes itself for the leader when it wakes.
    PausedLeader,
    LostAnswer(ApiKey),
    Late(ApiKey),
    /// The only replica that is still in sync loses what it had not flushed.
    PowerLoss,
    /// The log cleaner removes records.
    Cleaning,
    StoreOutage,
}

impl Threat {
    /// Without KIP-890, Kafka's protocol does not promise that transactions survive it.
    pub(super) const LATE_END: Threat = Threat::Late(ApiKey::EndTxn);

    /// The threats to a promise, without faults of requests that the audited library does not send.
    pub(super) fn to(promise: Promise, audit: &Audit) -> Vec<Threat> {
        let is_met = |threat: &Threat| match threat {
            Threat::LostAnswer(api) | Threat::Late(api) => Workload::ALL
                .into_iter()
                .any(|workload| workload.tries(promise) && audit.library_sends(workload, *api)),
            _ => true,
        };
        let of_library = match promise {
            Promise::Recovery if can_keep_dead(audit) => {
                let is_of_coordinator = audit.workload_of_lasting_crash() == Some(Workload::Txn);
                Some(Threat::LastingCrash(if is_of_coordinator {
                    Target::Coordinator
                } else {
                    Target::Leader
                }))
            }
            Promise::CommittedOffsets if can_slow_down(audit) => Some(Threat::SlowNetwork),
            _ => None,
        };
        Threat::of_clusters(promise, audit)
            .iter()
            .copied()
            .filter(is_met)
            .chain(of_library)
            .collect()
    }

    fn of_clusters(promise: Promise, audit: &Audit) -> &'static [Threat] {
        use Threat::{
            Cleaning, CoordinatorCrash, Crash, CrashBeforeAnswer, CrashOfAll, Late, LostAnswer,
            Outage, PausedLeader, PowerLoss, StoreOutage,
        };
        match promise {
            Promise::Durability if audit.bases.iter().any(tolerates_power_loss) => {
                &[Crash, PowerLoss]
            }
            Promise::Durability if claims_to_flush(audit) => &[Crash, CrashOfAll],
            Promise::Offsets if can_depose(audit) => &[Crash, PausedLeader],
            Promise::TieredStorage if can_cut_off_store(audit) => &[Crash, StoreOutage],
            Promise::Compaction => &[Crash, Cleaning],
            Promise::Durability
            | Promise::Offsets
            | Promise::Deletion
            | Promise::Recovery
            | Promise::RecoveryTime
            | Promise::StableBrokers
            | Promise::TieredStorage => &[Crash],
            Promise::ValidResponses | Promise::CorrectAnswers => &[],
            Promise::CommittedOffsets => &[CoordinatorCrash],
            Promise::NoDuplicates => {
                &[CrashBeforeAnswer, LostAnswer(ApiKey::Produce), Late(ApiKey::Produce)]
            }
            Promise::Order => &[Crash, LostAnswer(ApiKey::Produce), Late(ApiKey::Produce)],
            Promise::AtomicTransactions | Promise::ExactlyOnce => {
                &[Crash, Late(ApiKey::EndTxn), Late(ApiKey::TxnOffsetCommit)]
            }
            Promise::Isolation => &[Crash, Late(ApiKey::EndTxn)],
            Promise::Fencing => &[Outage, Late(ApiKey::Produce)],
            Promise::ShareDelivery => &[Crash, LostAnswer(ApiKey::ShareAcknowledge)],
            Promise::GroupOwnership => &[Outage],
        }
    }

    /// Those that a run of this workload could add for a promise that is not broken yet.
    pub(super) fn missing(audit: &Audit, workload: Workload) -> Vec<Threat> {
        let mut all = Vec::new();
        for promise in audit
            .promises()
            .filter(|promise| workload.tries(*promise) && !audit.is_settled(*promise))
        {
            let is_done =
                |threat: Threat| audit.outcomes().any(|(_, one)| threat.is_done_in(one, promise));
            for threat in Threat::to(promise, audit) {
                let is_own = match threat {
                    Threat::LostAnswer(api) | Threat::Late(api) => {
                        workload.describe().audit.requests.contains(&api)
                            && audit.library_sends(workload, api)
                    }
                    Threat::LastingCrash(_) => audit.workload_of_lasting_crash() == Some(workload),
                    Threat::SlowNetwork => workload == Workload::Group,
                    Threat::CrashBeforeAnswer | Threat::PowerLoss => {
                        workload.describe().audit.requests.contains(&ApiKey::Produce)
                            && !workload.is_transactional()
                    }
                    _ => true,
                };
                if is_own && !all.contains(&threat) && !is_done(threat) {
                    all.push(threat);
                }
            }
        }
        all
    }

    /// Whether a late EndTxn has withdrawn a promise of this workload, and other threats to it are left. Only a run without one can
    /// show that the promise holds under those.
    pub(super) fn are_hidden_by_late_end(audit: &Audit, workload: Workload) -> bool {
        let mut open =
            audit.promises().filter(|one| workload.tries(*one) && !audit.is_settled(*one));
        open.any(|promise| {
            let is_withdrawn = |(_, one): (_, &Outcome)| {
                let is_unpromised =
                    matches!(one.promises[promise], PromiseResult::NotPromised { .. });
                is_unpromised && Threat::LATE_END.came_in(one)
            };
            let is_left =
                |threat: Threat| audit.outcomes().all(|(_, one)| !threat.is_done_in(one, promise));
            audit.outcomes().any(is_withdrawn)
                && Threat::to(promise, audit).into_iter().any(is_left)
        })
    }

    /// The strike that brings it about, unless any kill does, or none is needed.
    pub(super) fn strike(self) -> Option<Strike> {
        Some(match self {
            Threat::Crash | Threat::Outage | Threat::Cleaning => return None,
            Threat::StoreOutage => Strike::plain(FaultType::StoreOutage, Target::Leader),
            Threat::CrashBeforeAnswer => Strike {
                event: Some(Trigger::LostAck),
                ..Strike::plain(FaultType::Kill, Target::Involved)
            },
            Threat::CrashOfAll => {
                Strike { brief: true, ..Strike::plain(FaultType::Kill, Target::All) }
            }
            Threat::CoordinatorCrash => Strike::plain(FaultType::Kill, Target::Coordinator),
            Threat::LastingCrash(target) => {
                Strike { long: true, ..Strike::plain(FaultType::Kill, target) }
            }
            Threat::SlowNetwork => {
                Strike { long: true, ..Strike::plain(FaultType::Delay, Target::All) }
            }
            Threat::PausedLeader => Strike::plain(FaultType::Pause, Target::Leader),
            Threat::PowerLoss => Strike {
                state: State::FollowersOut,
                brief: true,
                ..Strike::plain(FaultType::LoseTail, Target::Leader)
            },
            Threat::LostAnswer(api) => Strike::of_requests(FaultType::DropResponse, api),
            Threat::Late(api) => Strike::of_requests(FaultType::LateRequest, api),
        })
    }

    /// Whether a run has shown that this promise holds under it, or that it cannot be demanded.
    pub(super) fn is_done_in(self, outcome: &Outcome, promise: Promise) -> bool {
        self.came_in(outcome)
            && match outcome.promises[promise] {
                PromiseResult::Kept { .. } => true,
                PromiseResult::NotPromised { .. } => self == Threat::LATE_END,
                _ => false,
            }
    }

    /// Whether a run witnessed it.
    pub(super) fn came_in(self, outcome: &Outcome) -> bool {
        let hit = |kind: FaultType, api| {
            outcome.struck.iter().any(|one| one.action == kind && one.api == Some(api))
        };
        match self {
            Threat::Crash => outcome.faults.iter().any(|kind| kind == FaultType::Kill.as_str()),
            Threat::CrashBeforeAnswer => outcome
                .struck
                .iter()
                .any(|one| one.action == FaultType::Kill && one.event == Some(Trigger::LostAck)),
            Threat::CrashOfAll => outcome.struck.iter().any(|one| one.kills_all()),
            Threat::CoordinatorCrash => outcome.struck.iter().any(|one| one.kills_coordinator()),
            Threat::Outage => {
                let mut long = outcome.struck.iter().filter(|one| !one.brief);
                Threat::Crash.came_in(outcome)
                    || long.any(|one| one.action.injection().is_some_and(FaultType::takes_down))
            }
            Threat::PowerLoss => outcome.struck.iter().any(|one| one.state == State::FollowersOut),
            Threat::PausedLeader | Threat::LastingCrash(_) | Threat::SlowNetwork => {
                outcome.struck.iter().any(|one| Some(*one) == self.strike())
            }
            Threat::StoreOutage => {
                outcome.faults.iter().any(|kind| kind == FaultType::StoreOutage.as_str())
            }
            Threat::Cleaning => outcome.removed > 0,
            Threat::LostAnswer(api) => hit(FaultType::DropResponse, api),
            Threat::Late(api) => hit(FaultType::LateRequest, api),
        }
    }
}

impl std::fmt::Display for Threat {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Threat::Crash => f.write_str("a killed broker"),
            Threat::CrashBeforeAnswer => f.write_str("a leader killed before its Produce response"),
            Threat::CrashOfAll => f.write_str("all brokers killed at once"),
            Threat::CoordinatorCrash => f.write_str("a killed group coordinator"),
            Threat::LastingCrash(_) => f.write_str("a broker that stays dead"),
            Threat::SlowNetwork => f.write_str("rebalances on a slow network"),
            Threat::Outage => f.write_str("a broker outage"),
            Threat::PowerLoss => f.write_str("a power loss of the last in-sync replica"),
            Threat::PausedLeader => f.write_str("a paused leader"),
            Threat::StoreOutage => f.write_str("an outage of the remote storage"),
            Threat::Cleaning => f.write_str("log cleaning"),
            Threat::LostAnswer(api) => write!(f, "a lost {api:?} response"),
            Threat::Late(api) => write!(f, "a late {api:?}"),
        }
    }
}
