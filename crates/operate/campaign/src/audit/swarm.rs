//! Swarm testing: each round switches on a random subset of the faults, and draws only from those. A fault that is always there would
//! keep the cluster from the states that take a long run of others (Groce et al., "Swarm Testing", 2012).

use super::Audit;
use super::strike::{State, Strike};
use super::written::provokes_found;
use perjury_worker::plan::{Action, ApiKey, FaultType, Target, Trigger, When, Workload};
use rand::RngExt;
use rand::seq::IndexedRandom;

/// How often a draw is repeated that the round cannot use.
const DRAWS_MAX: usize = 20;

/// The faults of one round.
pub(super) struct Swarm<'a> {
    pub(super) audit: &'a Audit,
    /// All that its cluster can take.
    pub(super) possible: Vec<Action>,
    /// Those of them that are switched on.
    pub(super) on: Vec<Action>,
    pub(super) has_followers: bool,
    /// Whether the brokers are the controllers too.
    pub(super) has_controllers: bool,
}

/// A subset of these faults, with at least one of brokers and one of requests if there are any.
pub(super) fn switch_on(possible: &[Action], rng: &mut impl RngExt) -> Vec<Action> {
    let percent = |action: &Action| action.odds().map_or(0, |odds| odds.on_percent);
    let mut on =
        Vec::from_iter(possible.iter().copied().filter(|one| rng.random_ratio(percent(one), 100)));
    for of_requests in [false, true] {
        let kind = Vec::from_iter(
            possible.iter().copied().filter(|one| one.is_aimed_at_requests() == of_requests),
        );
        if !kind.iter().any(|one| on.contains(one)) {
            on.extend(kind.choose_weighted(rng, percent).ok());
        }
    }
    on
}

impl Swarm<'_> {
    /// Whether the round can have this fault, switched on or not.
    pub(super) fn allows(&self, strike: Strike) -> bool {
        let is_paired = strike.state.cause().is_some();
        strike.actions().all(|action| self.possible.contains(&action))
            && (self.has_followers || !(is_paired || strike.long))
            && !(self.audit.by_clock && (is_paired || strike.event.is_some()))
            // Brokers that are controllers too lose their quorum before only one is in sync.
            && !(strike.state == State::FollowersOut && self.has_controllers)
    }

    fn drawn<R: RngExt>(
        &self,
        rng: &mut R,
        draw: impl Fn(&mut R) -> Option<Strike>,
    ) -> Option<Strike> {
        let is_usable = |one: &Strike| self.allows(*one) && !provokes_found(self.audit, *one);
        (0..DRAWS_MAX).find_map(|_| draw(rng).filter(is_usable))
    }

    fn action(&self, of_requests: bool, rng: &mut impl RngExt) -> Option<Action> {
        let weight = |one: &Action| {
            one.odds()
                .filter(|_| one.is_aimed_at_requests() == of_requests)
                .map_or(0, |odds| odds.weight)
        };
        self.on.choose_weighted(rng, weight).ok().copied()
    }

    /// A fault of this workload's requests. It does not delay an EndTxn if the run `spares_ends`.
    pub(super) fn of_requests(
        &self,
        workload: Workload,
        spares_ends: bool,
        rng: &mut impl RngExt,
    ) -> Option<Strike> {
        self.drawn(rng, |rng| {
            let action = self.action(true, rng)?;
            let more = if self.audit.is_of_library() || action.is_drawn(When::OfLibrary) {
                workload.describe().audit.requests_of_clients
            } else {
                &[]
            };
            let (kind, api) = (
                action.injection()?,
                *[workload.describe().audit.requests, more].concat().choose(rng)?,
            );
            let is_held = matches!(kind, FaultType::HoldRequest | FaultType::HoldResponse);
            let brief = !is_held || rng.random_ratio(2, 3);
            (action.may_aim_at(api) && self.audit.library_sends(workload, api))
                .then(|| Strike { brief, ..Strike::of_requests(kind, api) })
                .filter(|strike| !(spares_ends && strike.delays_end_txn()))
        })
    }

    /// Requests of a transaction that arrive after its producer's last one, when no further marker can end them.
    pub(super) fn of_ending(&self, workload: Workload, rng: &mut impl RngExt) -> Option<Strike> {
        let is_on = workload == Workload::Txn
            && self.on.contains(&FaultType::LateRequest.into())
            && self.audit.library_sends(workload, ApiKey::Produce);
        let api = *[ApiKey::Produce, ApiKey::TxnOffsetCommit].choose(rng).filter(|_| is_on)?;
        // One that is not brief holds their retries too.
        let brief = api != ApiKey::Produce || rng.random();
        let strike = Strike {
            state: State::Ending,
            brief,
            ..Strike::of_requests(FaultType::LateRequest, api)
        };
        (!provokes_found(self.audit, strike)).then_some(strike)
    }

    /// A fault of brokers, aimed by this workload's topic and requests.
    pub(super) fn of_brokers(&self, workload: Workload, rng: &mut impl RngExt) -> Option<Strike> {
        let moments = self.moments(workload);
        self.drawn(rng, |rng| {
            let action = self.action(false, rng)?;
            // Beside another fault, a power loss could take the only copy of a record.
            if action == FaultType::LoseTail {
                let is_last = !self.has_controllers && rng.random();
                let state = if is_last { State::FollowersOut } else { State::Healthy };
                return Some(Strike {
                    state,
                    brief: is_last,
                    ..Strike::plain(FaultType::LoseTail, Target::Leader)
                });
            }
            // Half of the faults meet a healthy cluster.
            let is_healthy: bool = rng.random();
            let weight =
                |(state, _): &(State, _)| u32::from((*state == State::Healthy) == is_healthy);
            let (state, event) = *moments.choose_weighted(rng, weight).ok()?;
            let target = action.aimed_at(*self.targets(action, state, event).choose(rng)?);
            let is_signal = action == FaultType::Kill || action == FaultType::Pause;
            let brief = is_signal && rng.random_ratio(1, 4);
            let may_last = is_signal && !brief && state == State::Healthy && target != Target::All;
            let long = may_last
                && rng.random_ratio(if workload == Workload::Compacted { 6 } else { 1 }, 8);
            Some(Strike { state, event, action, target, brief, long, api: None })
        })
    }

    fn targets(&self, action: Action, state: State, event: Option<Trigger>) -> Vec<Target> {
        use Target::{All, Controller, Coordinator, Follower, Involved, Leader, Random};
        let mut all = match (state, event) {
            // The first fault has taken the node of that event.
            (State::FollowersPaused, _) | (_, Some(Trigger::IsrShrink)) => vec![Leader],
            (State::CoordinatorDown, None) => vec![Coordinator],
            (State::LeaderRestarting, _) => vec![Target::Followers, Involved],
            (_, Some(Trigger::Recovery | Trigger::IsrGrow)) => {
                vec![Involved, Leader, Leader, Controller]
            }
            (_, Some(_)) => vec![Involved, Involved, Involved, Involved, All, Controller],
            (_, None) => vec![Leader, Leader, Follower, All, Random, Controller, Controller],
        };
        all.retain(|target| match target {
            All if action.injection().is_some_and(FaultType::is_of_store) => true,
            All | Target::Followers => action == FaultType::Kill || action == FaultType::Pause,
            Follower => self.has_followers,
            Controller => self.has_controllers && self.has_followers,
            _ => true,
        });
        all
    }

    /// The pairs of state and event that can occur here. Those that only this workload has come three times.
    fn moments(&self, workload: Workload) -> Vec<(State, Option<Trigger>)> {
        use State::{
            CoordinatorDown, FollowerDown, FollowersPaused, Healthy, LeaderDown, LeaderRestarting,
            Reassigning,
        };
        let has_coordinator = workload.is_transactional() || workload == Workload::Group;
        let states = [
            Healthy,
            LeaderDown,
            LeaderRestarting,
            FollowerDown,
            CoordinatorDown,
            FollowersPaused,
            Reassigning,
        ];
        let states = states.into_iter().filter(|state| {
            state.cause().is_none_or(|(action, _)| self.on.contains(&action))
                && (*state != CoordinatorDown || has_coordinator)
        });
        let events = || {
            Trigger::ALL
                .into_iter()
                .filter(|event| workload.has(*event))
                .map(Some)
                .chain([None, None])
        };
        let all = states.flat_map(|state| {
            events().filter(move |event| state.brings(*event)).map(move |event| (state, event))
        });
        let times = |event: Option<Trigger>| {
            if event.is_some_and(|event| !Workload::Queue.has(event)) { 3 } else { 1 }
        };
        all.filter(|(_, event)| !self.audit.by_clock || event.is_none())
            .flat_map(|(state, event)| std::iter::repeat_n((state, event), times(event)))
            .collect()
    }
}
