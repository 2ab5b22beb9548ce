//! Chooses the next run of an audit.
//!
//! A run has late requests, then the failovers of its workload that were witnessed least. Once all have been, others follow them: of
//! several draws, the one that is least like those witnessed so far. Quick strikes fill the time that is left, and some open each later
//! run. Nothing here looks at a cluster's version or at published bugs.

use super::requests::{self, Api};
use super::strike::{Pace, State, Strike};
use super::{Audit, Outcome, Round, failovers, variety};
use perjury_history::{FaultDomain, Maintenance};
use perjury_run::RunPlan;
use perjury_worker::plan::{
    Action, ClientSettings, FaultKind, PlannedFault, Target, Trigger, Workload,
};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The order of the first pass, in which a short audit tries the most promises.
pub(super) const ORDER: [Workload; 9] = [
    Workload::Queue,
    Workload::Txn,
    Workload::Share,
    Workload::Group,
    Workload::Compacted,
    Workload::ListOffsets,
    Workload::Fencing,
    Workload::ExactlyOnce,
    Workload::Admin,
];
/// How many strikes are drawn for each one that is taken.
const DRAWS: usize = 6;
/// How many strikes a run has after the first pass: enough to be worth forming a cluster, and few enough to read.
const STRIKES: usize = 5;
/// By how many of its failovers a workload claims its share of the first pass.
const CLAIMED: usize = 3;
/// How many times the duration of a fault a rolling upgrade needs for each node.
const UPGRADE_FAULTS_A_NODE: u64 = 2;

/// How many milliseconds longer a fault lasts in a compacted topic, so that the other replicas clean their logs meanwhile.
const CLEANING_MS: u64 = 9_500;
/// For how many milliseconds before the end requests are held that arrive after it.
const ENDING_MS: u64 = 2_500;
/// The pause in milliseconds between the recovery from one strike and the next, so that there is something new to lose.
const GAP_MS: u64 = 50;

/// How often a fault is drawn. Those that destroy data or forge answers are never: they would excuse a loss, or cause one.
fn weight(action: Action) -> u32 {
    use FaultKind::{BitFlip, CutFetch, DiskError, ForgeResponse, LoseTail};
    match action {
        Action::Fault(FaultKind::Kill) => 48,
        Action::Fault(FaultKind::Pause) => 12,
        Action::Maintenance(Maintenance::Reassign | Maintenance::TransferLeadership) => 8,
        Action::Fault(FaultKind::Partition) => 6,
        Action::Fault(LoseTail | BitFlip | DiskError | ForgeResponse | CutFetch)
        | Action::Maintenance(_) => 0,
        Action::Fault(kind) => u32::from(FaultKind::BREAKING.contains(&kind)),
    }
}

fn is_of_network(action: Action) -> bool {
    action.injection().is_some_and(|kind| kind.domain() == FaultDomain::Network)
}

/// The faults that a user restricts an audit to.
pub(super) fn faults_named(names: &[String]) -> Result<Vec<Action>, String> {
    let read = |name: &String| match name
        .parse::<Action>()
        .map_err(|why| format!("nemesis: {why}"))?
    {
        action if weight(action) > 0 || action == FaultKind::LoseTail => Ok(action),
        action => Err(format!(
            "an audit does not take {action}: it chooses the nodes itself, and uses no fault that damages disks or forges answers; try `perjury run --faults {action}`"
        )),
    };
    names.iter().filter(|name| *name != "none").map(read).collect()
}

/// The share of the time that a workload gets after the first pass.
fn share(workload: Workload) -> u64 {
    match workload {
        Workload::Queue => 6,
        Workload::Txn | Workload::Group | Workload::Share => 3,
        Workload::ListOffsets | Workload::ExactlyOnce => 2,
        Workload::Fencing | Workload::Compacted | Workload::Admin => 1,
    }
}

/// The next run, unless no time or no workload is left. There is always a first one.
pub(super) fn next(audit: &Audit) -> Option<(Round, RunPlan)> {
    let runs_of = |plan: &RunPlan| {
        audit.rounds.iter().filter(|round| round.workload == plan.worker.workload).count() as u64
    };
    let usable = || audit.bases.iter().filter(|base| is_usable(audit, base.worker.workload));
    let base = usable().min_by_key(|base| {
        let mut own = audit.outcomes().filter(|(round, _)| round.workload == base.worker.workload);
        // An inconclusive first run is repeated before any other workload has its second.
        let is_open = runs_of(base) <= 1 && own.all(|(_, one)| one.inconclusive.is_some());
        (!is_open, runs_of(base) * 60 / share(base.worker.workload))
    })?;
    let left = audit.time_limit_ms.saturating_sub(audit.spent_ms());
    // The workloads that have not run yet share the time by what their first runs need.
    let need = |base: &RunPlan| Search::new(audit, base).first_run_ms();
    let needs = Vec::from_iter(usable().filter(|base| runs_of(base) == 0).map(need));
    let overheads = overheads_ms(audit, base);
    let usual = overheads[(overheads.len() - 1) / 2];
    // A run that waits for transactions to time out takes much longer than usual, which must not cost the last workload its turn.
    let reserve = if needs.len() > 1 { overheads[overheads.len() - 1] } else { 0 };
    let free = left.saturating_sub(usual * needs.len().max(1) as u64 + reserve);
    let room = (free * need(base)).checked_div(needs.iter().sum()).unwrap_or(free);

    let mut plan = base.clone();
    plan.worker.seed = audit.seed.wrapping_add(audit.rounds.len() as u64);
    plan.survey = audit.survey.is_none();
    let mut search = Search::new(audit, &plan);
    variety::vary(audit, &mut plan, runs_of(base));
    let round = search.fill(&mut plan, runs_of(base), room);
    let fits = round.planned_ms + usual <= left;
    (fits || audit.rounds.is_empty()).then_some((round, plan))
}

/// Whether a workload can run: the cluster serves it, and it has not failed to start.
fn is_usable(audit: &Audit, workload: Workload) -> bool {
    let is_served = audit
        .survey
        .as_ref()
        .is_none_or(|survey| !survey.unsupported.contains_key(workload.as_str()));
    let mut outcomes = audit.outcomes().filter(|(round, _)| round.workload == workload).peekable();
    is_served && (outcomes.peek().is_none() || outcomes.any(|(_, outcome)| outcome.operations > 0))
}

/// What each run took besides the work of its clients: forming, reading back and checking. Before the first, it is an estimate.
fn overheads_ms(audit: &Audit, base: &RunPlan) -> Vec<u64> {
    let mut all: Vec<u64> = audit
        .outcomes()
        .map(|(round, outcome)| outcome.took_ms.saturating_sub(round.planned_ms))
        .collect();
    if all.is_empty() {
        all.push((base.expected_ms() - base.worker.time_limit_ms) / 4);
    }
    all.sort_unstable();
    all
}

/// Chooses the strikes of one run.
struct Search<'a> {
    audit: &'a Audit,
    workload: Workload,
    possible: Vec<Action>,
    has_followers: bool,
    pace: Pace,
    /// The strikes that were witnessed or are planned, with their workloads.
    seen: Vec<(Workload, Strike)>,
    rng: ChaCha8Rng,
}

impl<'a> Search<'a> {
    fn new(audit: &'a Audit, plan: &RunPlan) -> Self {
        let mut possible = match &audit.survey {
            Some(survey) => survey.possible.clone(),
            None if plan.cluster.outlives_runs() || plan.cluster.is_found() => Vec::new(),
            None => {
                use FaultKind::{
                    DropRequest, DropResponse, DuplicateRequest, Kill, LateRequest, LoseTail, Pause,
                };
                [Kill, Pause, DropRequest, DropResponse, DuplicateRequest, LateRequest, LoseTail]
                    .map(Action::from)
                    .into()
            }
        };
        let nodes =
            audit.survey.as_ref().map_or(plan.cluster.nodes as usize, |survey| survey.nodes);
        let has_followers = nodes > 1 && plan.worker.topic.replication_factor > 1;
        possible.retain(|action| {
            use FaultKind::{Halves, OneWayIn, OneWayOut, Partition, Ring};
            let needs_peers = matches!(
                action,
                Action::Maintenance(_)
                    | Action::Fault(Partition | OneWayIn | OneWayOut | Halves | Ring)
            );
            let is_tolerated =
                *action == FaultKind::LoseTail && failovers::tolerates_power_loss(plan);
            (weight(*action) > 0 || is_tolerated)
                && !(plan.cluster.separate_controller && is_of_network(*action))
                && (has_followers || !needs_peers)
                && audit.faults.as_ref().is_none_or(|only| only.contains(action))
        });
        let of_round = |(round, outcome): (&'a Round, &'a Outcome)| {
            outcome.struck.iter().map(|strike| (round.workload, *strike))
        };
        Search {
            audit,
            workload: plan.worker.workload,
            possible,
            has_followers,
            pace: Pace {
                fault: plan.worker.fault_duration_ms,
                rest: plan.worker.nemesis_interval_ms / 2,
            },
            seen: audit.outcomes().flat_map(of_round).collect(),
            rng: ChaCha8Rng::seed_from_u64(plan.worker.seed),
        }
    }

    /// When the first strike comes, and how long clients work at least.
    fn lead_and_least(&self) -> (u64, u64) {
        match self.workload {
            // A group takes some seconds to form, and to lose and gain its first members.
            Workload::Group | Workload::Share => (3_000, 9_000),
            // So does the first topic to be created, used and deleted.
            Workload::Admin => (3_000, 7_000),
            _ => (1_000, 3_000),
        }
    }

    fn pace_of(&self, strike: Strike) -> Pace {
        let is_absence = self.workload == Workload::Compacted
            && self.has_followers
            && !strike.brief
            && strike.state == State::Healthy;
        Pace { fault: self.pace.fault + if is_absence { CLEANING_MS } else { 0 }, ..self.pace }
    }

    fn cost(&self, strikes: &[Strike]) -> u64 {
        strikes.iter().map(|strike| strike.cost(self.pace_of(*strike))).sum()
    }

    fn feasible(&self, list: fn(Workload) -> Vec<Strike>) -> Vec<Strike> {
        let is_feasible = |strike: &Strike| {
            let is_paired = strike.state.cause().is_some();
            strike.actions().all(|action| self.possible.contains(&action))
                && (self.has_followers || !is_paired)
                && !(self.audit.by_clock && (is_paired || strike.event.is_some()))
        };
        list(self.workload).into_iter().filter(is_feasible).collect()
    }

    /// How long a first run would like to take.
    fn first_run_ms(&self) -> u64 {
        let failovers = self.feasible(failovers::of).into_iter().take(CLAIMED);
        let requests =
            [requests::late, requests::quick].into_iter().flat_map(|list| self.feasible(list));
        self.lead_and_least().0 + self.cost(&Vec::from_iter(failovers.chain(requests)))
    }

    fn times_seen(&self, strike: Strike) -> usize {
        self.seen.iter().filter(|seen| **seen == (self.workload, strike)).count()
    }

    /// The strikes that a run is for: at least one, in a first run up to a kill, and as many more as fit into `room` milliseconds.
    fn main_strikes(&mut self, is_first: bool, room: u64) -> Vec<Strike> {
        let (mut all, mut listed) = (self.feasible(requests::late), self.feasible(failovers::of));
        if !is_first {
            all = all.choose(&mut self.rng).copied().into_iter().collect();
        }
        if self.possible.contains(&FaultKind::Kill.into()) && !listed.iter().any(|one| one.kills())
        {
            let target = if self.workload.has(Trigger::Commit) {
                Target::Coordinator
            } else {
                Target::Leader
            };
            listed.insert(0, Strike::plain(FaultKind::Kill, target));
        }
        listed.sort_by_key(|one| self.times_seen(*one));
        let sure = listed.iter().position(|one| one.kills() && is_first).unwrap_or(0);
        let most = if is_first && !listed.is_empty() { listed.len() } else { STRIKES };
        let unseen = listed.iter().filter(|one| self.times_seen(**one) == 0).count();
        listed.truncate(unseen.max(STRIKES.div_ceil(2)));
        for at in 0..most {
            let Some(strike) = listed.get(at).copied().or_else(|| self.novel()) else { break };
            if at > sure && self.cost(&all) + self.cost(&[strike]) > room {
                break;
            }
            if strike.state == State::FollowersOut {
                self.possible.retain(|action| !is_of_network(*action));
            }
            all.push(strike);
            self.seen.push((self.workload, strike));
        }
        all
    }

    /// The quick strikes, those first that were witnessed least.
    fn quick_strikes(&mut self) -> Vec<Strike> {
        let mut all = self.feasible(requests::quick);
        all.shuffle(&mut self.rng);
        all.sort_by_cached_key(|new| {
            (
                self.seen.iter().filter(|(_, old)| old.is_like(*new)).count(),
                new.waits_for_rebalance(),
                new.action != FaultKind::DropResponse,
            )
        });
        all
    }

    /// The main strikes, then the quick ones. Those that hit requests move up to where a broker restarts slowly and the others serve.
    fn with_restarts_filled(&self, main: &[Strike], mut quick: Vec<Strike>) -> Vec<Strike> {
        let has_time = self.has_followers && self.pace.rest > self.pace.fault;
        let mut all = Vec::new();
        for strike in main {
            all.push(*strike);
            if has_time && strike.kills_one() {
                let mut spent = 0;
                all.extend(quick.extract_if(.., |one| {
                    let is_fit = one.api.is_some() && !one.waits_for_rebalance();
                    spent += if is_fit { one.cost(self.pace) } else { 0 };
                    is_fit && spent <= self.pace.rest
                }));
            }
        }
        [all, quick].concat()
    }

    /// The requests that arrive after the end. In every second run, producers give up on them before their transactions time out.
    fn last_strikes(&self, plan: &mut RunPlan, runs_before: u64) -> Vec<Strike> {
        let abandoned = self.feasible(requests::abandoned);
        let is_given = plan.worker.client.send_timeout_ms
            != ClientSettings::default().send_timeout_ms
            || self.audit.given.iter().any(|name| name == "send_timeout");
        if runs_before.is_multiple_of(2) || is_given || abandoned.is_empty() {
            return self.feasible(requests::last);
        }
        plan.worker.client.send_timeout_ms = ENDING_MS;
        abandoned
    }

    /// Gives the plan its schedule and its time, about `room` milliseconds at most.
    ///
    /// The schedule stands still while the cluster recovers. So it has more quick strikes than are expected to fit.
    fn fill(&mut self, plan: &mut RunPlan, runs_before: u64, room: u64) -> Round {
        let (is_first, (lead, least)) = (runs_before == 0, self.lead_and_least());
        let upgrade = plan
            .cluster
            .upgrade_to
            .as_ref()
            .map(|_| UPGRADE_FAULTS_A_NODE * self.pace.fault * u64::from(plan.cluster.nodes));
        let least = least.max(upgrade.unwrap_or(0));
        let (quick, last) = (self.quick_strikes(), self.last_strikes(plan, runs_before));
        let share = self.cost(&quick) / if is_first { 1 } else { 4 };
        let main = self.main_strikes(is_first, room.max(least).saturating_sub(lead + share / 2));
        let needed = lead + self.cost(&main) + if last.is_empty() { 0 } else { ENDING_MS / 2 };
        let planned_ms = (needed + share).min(room).max(needed + share / 4).max(least);

        let (mut schedule, mut strikes) = (Vec::<PlannedFault>::new(), Vec::new());
        let mut add = |strike: Strike, faults: Vec<PlannedFault>| {
            schedule.extend(faults);
            strikes.push((u32::try_from(schedule.len() - 1).unwrap_or(u32::MAX), strike));
        };
        let mut at = lead + self.rng.random_range(0..200);
        // Where brokers restart slowly, the failovers use up every run, and whatever follows them would never be tried.
        let mut early = quick.repeat(3);
        let late = early.split_off(if is_first { 0 } else { quick.len().div_ceil(4) });
        for strike in [early, self.with_restarts_filled(&main, late)].concat() {
            let partition = self.rng.random_range(0..plan.worker.topic.partitions);
            let faults = strike.faults(at, self.pace_of(strike), partition, self.rng.random());
            let end = faults.iter().map(PlannedFault::end_ms).fold(at, u64::max);
            if end < planned_ms {
                add(strike, faults);
                at = end + GAP_MS;
            }
        }
        for strike in last {
            let faults = strike.faults(planned_ms - ENDING_MS, self.pace, 0, 0).into_iter();
            add(
                strike,
                faults.map(|fault| PlannedFault { duration_ms: ENDING_MS, ..fault }).collect(),
            );
        }
        schedule.extend(upgrade.map(|_| PlannedFault::upgrade(0, lead, planned_ms)));
        // Brokers that are controllers too lose their quorum before only one is in sync.
        plan.cluster.separate_controller |= main.iter().any(|one| one.state == State::FollowersOut);
        plan.worker.time_limit_ms = planned_ms;
        plan.worker.fault_settings.recover_ms.get_or_insert(2 * (self.pace.fault + self.pace.rest));
        plan.follow(
            (0..).zip(schedule).map(|(fault, one)| PlannedFault { fault, ..one }).collect(),
        );
        // A run is inconclusive if it lacks a kind of fault that it asks for, and the quick ones may not get their turn.
        let has =
            |strikes: &[Strike], action: Action| strikes.iter().any(|one| one.action == action);
        plan.worker.nemesis.retain(|action| has(&main, *action) || !has(&quick, *action));
        Round { workload: self.workload, strikes, planned_ms, outcome: None }
    }

    /// Of several draws, the one that is least like the strikes so far.
    fn novel(&mut self) -> Option<Strike> {
        let drawn: Vec<Strike> = (0..DRAWS).filter_map(|_| self.draw()).collect();
        drawn.into_iter().min_by_key(|new| {
            let likeness = |(workload, old): &(Workload, Strike)| {
                let same_moment = (old.state, old.event) == (new.state, new.event);
                let same_fault =
                    (old.action, old.target, old.brief) == (new.action, new.target, new.brief);
                let same_workload = *workload == self.workload;
                u32::from(same_moment)
                    + 2 * u32::from(same_moment && same_workload)
                    + 4 * u32::from(same_moment && same_fault)
                    + u32::from(same_fault && same_workload && self.audit.by_clock)
            };
            self.seen.iter().map(likeness).sum::<u32>()
        })
    }

    fn draw(&mut self) -> Option<Strike> {
        let action =
            *self.possible.choose_weighted(&mut self.rng, |action| weight(*action)).ok()?;
        let moments = self.moments();
        let (state, event) = *moments.choose(&mut self.rng)?;
        let mut targets = match (state, event) {
            // The first fault has taken the node of that event.
            (State::FollowersPaused, _) | (_, Some(Trigger::IsrShrink)) => vec![Target::Leader],
            (State::CoordinatorDown, None) => vec![Target::Coordinator],
            (_, Some(Trigger::Recovery | Trigger::IsrGrow)) => {
                vec![Target::Involved, Target::Leader, Target::Leader]
            }
            (_, Some(_)) => vec![Target::Involved, Target::Involved, Target::Involved, Target::All],
            (_, None) => {
                vec![Target::Leader, Target::Leader, Target::Follower, Target::All, Target::Random]
            }
        };
        let is_signal = action == FaultKind::Kill || action == FaultKind::Pause;
        targets.retain(|target| match target {
            Target::All => is_signal,
            Target::Follower => self.has_followers,
            _ => true,
        });
        let target = action.aimed_at(*targets.choose(&mut self.rng)?);
        let takes = |api: &Api| action.injection().is_some_and(|kind| api.takes(kind));
        let apis = Vec::from_iter(Api::of(self.workload).iter().copied().filter(takes));
        Some(Strike {
            api: apis.choose(&mut self.rng).copied(),
            state,
            event,
            action,
            target,
            brief: action == FaultKind::Kill && self.rng.random_ratio(1, 4),
        })
    }

    /// The pairs of state and event that can occur here.
    fn moments(&self) -> Vec<(State, Option<Trigger>)> {
        use State::{
            CoordinatorDown, FollowerDown, FollowersPaused, Healthy, LeaderDown, Reassigning,
        };
        if self.audit.by_clock {
            return vec![(Healthy, None)];
        }
        let has_coordinator = self.workload.is_transactional() || self.workload == Workload::Group;
        let states =
            [Healthy, LeaderDown, FollowerDown, CoordinatorDown, FollowersPaused, Reassigning]
                .into_iter()
                .filter(|state| {
                    state.cause().is_none_or(|(action, _)| {
                        self.has_followers && self.possible.contains(&action)
                    }) && (*state != CoordinatorDown || has_coordinator)
                });
        let events = || {
            Trigger::ALL
                .into_iter()
                .filter(|event| self.workload.has(*event))
                .map(Some)
                .chain([None])
        };
        let all = states.flat_map(|state| {
            events().filter(move |event| state.brings(*event)).map(move |event| (state, event))
        });
        // What only this workload has comes three times: no other run can try it.
        let is_own =
            |event: Option<Trigger>| event.is_some_and(|event| !Workload::Queue.has(event));
        all.flat_map(|(state, event)| {
            std::iter::repeat_n((state, event), if is_own(event) { 3 } else { 1 })
        })
        .collect()
    }
}
