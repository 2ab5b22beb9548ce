//! A strike: a state that the cluster is put into, an event, and the fault that fires on it.

use perjury_history::Maintenance;
use perjury_worker::plan::{Action, ApiKey, FaultType, PlannedFault, Target, Trigger, When};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// By how many milliseconds a late request is late: enough for its retry and further requests.
const LATE_MS: u64 = 1_000;
/// How many requests to each node are late at a time. Each meets its client at another point.
const LATE_REQUESTS: u32 = 5;
/// How many milliseconds longer a long fault lasts, so that the other replicas roll and clean their logs meanwhile.
pub(super) const LONGER_MS: u64 = 9_500;
/// The same in the audit of a library. After the failover, there has to be time for all of the library's timeouts to expire.
pub(super) const LONGER_FOR_LIBRARY_MS: u64 = 12_500;
/// For how many milliseconds before the end requests are held that arrive after it.
pub(super) const ENDING_MS: u64 = 2_500;
/// About how many milliseconds it takes to hit a request and to see the next write.
const SLACK_MS: u64 = 250;

/// What the cluster is going through when a fault strikes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum State {
    #[default]
    Healthy,
    LeaderDown,
    /// The leader dies with an acknowledgement on its way, and starts again at once.
    LeaderRestarting,
    FollowerDown,
    CoordinatorDown,
    FollowersPaused,
    /// They are paused until only the leader is in sync.
    FollowersOut,
    Reassigning,
    /// Clients do their last operations.
    Ending,
}

impl State {
    /// The fault that brings it about.
    pub(super) fn cause(self) -> Option<(Action, Target)> {
        Some(match self {
            State::Healthy | State::Ending => return None,
            State::LeaderDown => (FaultType::Kill.into(), Target::Leader),
            State::FollowerDown => (FaultType::Kill.into(), Target::Follower),
            State::CoordinatorDown => (FaultType::Kill.into(), Target::Coordinator),
            State::LeaderRestarting => (FaultType::Kill.into(), Target::Involved),
            State::FollowersPaused | State::FollowersOut => {
                (FaultType::Pause.into(), Target::Followers)
            }
            State::Reassigning => (Maintenance::Reassign.into(), Target::Follower),
        })
    }

    /// Whether this event follows from it, or goes on in it. Without an event a fault comes by the clock.
    pub(super) fn brings(self, event: Option<Trigger>) -> bool {
        use Trigger::{Ack, Election, IsrGrow, IsrShrink, LostAck, Rebalance, Recovery};
        match self {
            State::Healthy => event.is_none_or(Trigger::is_on_the_wire),
            State::LeaderDown => matches!(event, Some(Election | Recovery | IsrGrow)),
            State::FollowerDown => {
                matches!(event, Some(IsrShrink | Recovery | IsrGrow | Ack | LostAck))
            }
            State::CoordinatorDown => matches!(event, None | Some(Recovery | Rebalance)),
            State::LeaderRestarting => event == Some(Election),
            State::FollowersPaused | State::FollowersOut | State::Ending => event.is_none(),
            State::Reassigning => matches!(event, None | Some(IsrGrow)),
        }
    }
}

/// One combination of state, event and fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Strike {
    #[serde(default)]
    pub(super) state: State,
    pub(super) event: Option<Trigger>,
    pub(super) action: Action,
    pub(super) target: Target,
    /// Whether the fault is healed before the cluster notices it.
    #[serde(default)]
    pub(super) brief: bool,
    /// Whether it lasts until the others have gone far ahead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) long: bool,
    /// The requests that a fault of single frames hits.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "api_name")]
    pub(super) api: Option<ApiKey>,
}

/// The times of a cluster, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    /// How long a fault lasts, so that the cluster fails over.
    pub(super) fault: u64,
    /// How long it takes to be whole again.
    pub(super) rest: u64,
    /// How much longer a long fault lasts.
    pub(super) longer: u64,
}

impl Strike {
    /// A fault by the clock on a healthy cluster.
    pub(super) fn plain(kind: FaultType, target: Target) -> Strike {
        Strike {
            state: State::Healthy,
            event: None,
            action: kind.into(),
            target,
            brief: false,
            long: false,
            api: None,
        }
    }

    /// A short fault of one API's frames.
    pub(super) fn of_requests(kind: FaultType, api: ApiKey) -> Strike {
        Strike { api: Some(api), brief: true, ..Strike::plain(kind, Target::All) }
    }

    /// Whether it can make an EndTxn arrive after its retry.
    pub(super) fn delays_end_txn(self) -> bool {
        let delays = self.action == FaultType::LateRequest || self.action == FaultType::HoldRequest;
        delays && self.api == Some(ApiKey::EndTxn)
    }

    /// What the nemesis does for it.
    pub(super) fn actions(self) -> impl Iterator<Item = Action> {
        self.state.cause().map(|(action, _)| action).into_iter().chain([self.action])
    }

    pub(super) fn kills(self) -> bool {
        self.actions().any(|action| action == FaultType::Kill)
    }

    /// Whether a broker has to start again after it.
    pub(super) fn restarts(self) -> bool {
        self.kills()
            || self.action.injection().is_some_and(|kind| FaultType::OF_KAFKA.contains(&kind))
    }

    pub(super) fn kills_all(self) -> bool {
        self.action == FaultType::Kill && self.target == Target::All
    }

    /// Whether it aims a kill at the coordinator of the workload's group.
    pub(super) fn kills_coordinator(self) -> bool {
        let is_hit = match self.target {
            Target::All | Target::Coordinator => true,
            Target::Involved => matches!(self.event, Some(Trigger::Commit | Trigger::Rebalance)),
            _ => false,
        };
        self.state == State::CoordinatorDown || (self.action == FaultType::Kill && is_hit)
    }

    /// Whether state, event and fault are the same, whichever nodes are hit.
    pub(super) fn is_like(self, other: Strike) -> bool {
        self == Strike { target: self.target, ..other }
    }

    fn lasts(self, pace: Pace) -> u64 {
        match self.action {
            _ if self.state == State::Ending => ENDING_MS,
            Action::Fault(FaultType::LateRequest) => LATE_MS,
            _ if self.long => pace.fault + pace.longer,
            _ if self.brief => pace.fault / 20,
            _ if self.target == Target::Followers => pace.fault / 4,
            _ => pace.fault,
        }
    }

    fn state_lasts(self, pace: Pace) -> u64 {
        match self.state {
            State::Healthy | State::Ending => 0,
            // Followers that are paused any longer leave the in-sync replicas, and no acknowledgement depends on them.
            State::FollowersPaused => pace.fault / 4,
            State::FollowersOut => pace.fault * 3 / 2,
            State::LeaderRestarting => pace.fault / 20,
            _ => pace.fault,
        }
    }

    /// When it begins to wait for its event, and when that is expected.
    fn timing(self, pace: Pace) -> (u64, u64) {
        let lasts = self.state_lasts(pace);
        match (self.state, self.event) {
            (_, Some(Trigger::Election | Trigger::IsrShrink)) => (0, lasts / 2),
            (_, Some(Trigger::Recovery | Trigger::IsrGrow)) => {
                (lasts * 9 / 10, lasts + pace.rest / 2)
            }
            (State::FollowersOut, _) => (lasts * 9 / 10, lasts * 9 / 10),
            (State::Reassigning, _) => (lasts / 50, lasts / 50),
            _ => (lasts * 2 / 3, lasts * 2 / 3),
        }
    }

    /// About how long it takes until the cluster has recovered.
    pub(super) fn cost(self, pace: Pace) -> u64 {
        let restarts =
            self.restarts() || self.action == FaultType::LoseTail || self.state.cause().is_some();
        let rest = match (restarts, self.brief) {
            (true, _) => pace.rest,
            (false, true) => 0,
            (false, false) => pace.rest / 3,
        };
        (self.timing(pace).1 + self.lasts(pace)).max(self.state_lasts(pace)) + rest + SLACK_MS
    }

    /// Its faults, if it begins at `at_ms`. They are not numbered yet.
    pub(super) fn faults(
        self,
        at_ms: u64,
        pace: Pace,
        partition: i32,
        pick: u32,
    ) -> Vec<PlannedFault> {
        let fault = |(f, target), at_ms, on, duration_ms| PlannedFault {
            fault: 0,
            at_ms,
            on,
            duration_ms,
            f,
            target,
            partition,
            pick,
            with: BTreeMap::new(),
        };
        let on = (self.state == State::LeaderRestarting).then_some(Trigger::LostAck);
        let first = self.state.cause().map(|cause| fault(cause, at_ms, on, self.state_lasts(pace)));
        let mut second = fault(
            (self.action, self.target),
            at_ms + self.timing(pace).0,
            self.event,
            self.lasts(pace),
        );
        second.with.extend(self.api.map(|api| ("api".into(), format!("{api:?}").into())));
        if self.action == FaultType::LateRequest {
            let is_all = self.state == State::Ending && !self.brief;
            second.with.insert("frames".into(), if is_all { 0 } else { LATE_REQUESTS }.into());
        }
        // A retry may meet the same answer.
        if self.action.is_drawn(When::OfLibrary) {
            second.with.insert("frames".into(), (1 + (pick >> 30)).into());
        }
        // While the others are in sync, a broker may as well lose all that it has.
        if self.action == FaultType::LoseTail && self.state == State::Healthy {
            second.with.insert("tail-percent".into(), 100.into());
        }
        first.into_iter().chain([second]).collect()
    }
}

/// An API by its name in Kafka's protocol.
mod api_name {
    use perjury_worker::plan::ApiKey;
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(api: &Option<ApiKey>, to: S) -> Result<S::Ok, S::Error> {
        api.map(|api| format!("{api:?}")).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<ApiKey>, D::Error> {
        let Some(name) = Option::<String>::deserialize(from)? else { return Ok(None) };
        let api = ApiKey::iter().find(|api| format!("{api:?}") == name);
        api.map(Some).ok_or_else(|| D::Error::custom(format!("there is no API {name:?}")))
    }
}
