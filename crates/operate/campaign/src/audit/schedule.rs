//! The faults of a round: first those without which a promise would stay untested, then written and drawn ones in turn.

use super::settings::Values;
use super::strike::{ENDING_MS, Pace, State, Strike};
use super::swarm::Swarm;
use super::threats::Threat;
use super::tiers;
use super::written::{WRITTEN, Written};
use perjury_history::Maintenance;
use perjury_run::RunPlan;
use perjury_worker::plan::{
    Action, ClientSettings, FaultType, PlannedFault, Target, When, Workload,
};
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::collections::BTreeSet;

/// The pause in milliseconds between the recovery from a fault of brokers and the next, so that there is something new to lose.
const GAP_MS: u64 = 50;
/// The same after a JVM has started, during which the clients were throttled.
const GAP_AFTER_JVM_MS: u64 = 2_000;
/// The pauses between the faults of one workload's requests, of which a run has one.
const REQUEST_GAPS_MS: [u64; 3] = [100, 400, 1_000];
/// Each lost response of a share group may cost deliveries, and its records cannot be judged for some seconds.
const SHARE_GAP_MS: u64 = 6_000;

/// What one run of a round contributes.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) workload: Workload,
    /// The bugs whose written schedules it follows, and the settings that they need.
    pub(super) written: Vec<String>,
    pub(super) wanted: Values,
    /// The faults of its requests that these schedules have, and those that promises need.
    of_schedules: Vec<Strike>,
    of_requests: Vec<Strike>,
}

/// The strikes of a round, before they have times.
pub(super) struct Strikes {
    pub(super) parts: Vec<Part>,
    /// Each with the part that aims it.
    of_brokers: Vec<(usize, Strike)>,
    /// How many of them, from the first on, test a library under one lasting fault. Faults of requests would explain its stalls, so none
    /// comes before these are over.
    lasting: usize,
    pace: Pace,
}

/// When the first fault comes, and how long clients work at least.
pub(super) fn warm_up_and_least_ms(workloads: &[Workload]) -> (u64, u64) {
    let all = workloads.iter().map(|workload| workload.describe().audit);
    all.map(|one| (one.warm_up_ms, one.least_ms)).max().unwrap_or_default()
}

impl Strikes {
    /// Those of a round of these workloads and about this length.
    pub(super) fn choose(
        swarm: &Swarm<'_>,
        workloads: &[Workload],
        pace: Pace,
        length_ms: u64,
        rng: &mut impl RngExt,
    ) -> Self {
        let part = |workload: &Workload| Part {
            workload: *workload,
            written: Vec::new(),
            wanted: Values::new(),
            of_schedules: Vec::new(),
            of_requests: Vec::new(),
        };
        let mut all = Strikes {
            parts: workloads.iter().map(part).collect(),
            of_brokers: Vec::new(),
            lasting: 0,
            pace,
        };
        let is_due = |one: &&Written| {
            one.is_due(swarm.audit) && one.faults.iter().all(|strike| swarm.allows(*strike))
        };
        let part_of =
            |one: &Written| workloads.iter().position(|workload| *workload == one.workload);
        let mut alone = WRITTEN
            .iter()
            .filter(|one| one.alone && swarm.audit.is_in_later_rounds())
            .filter(is_due);
        if let Some((at, written)) = alone.find_map(|one| Some((part_of(one)?, one))) {
            all.follow(at, written);
            while all.cost() <= length_ms {
                written.faults.iter().for_each(|strike| all.add(at, *strike));
            }
            return all;
        }
        for (at, workload) in workloads.iter().enumerate() {
            for strike in
                Threat::missing(swarm.audit, *workload).into_iter().filter_map(Threat::strike)
            {
                let is_there = |(owner, other): &(usize, Strike)| {
                    *other == strike && (*owner == at || strike.target != Target::Coordinator)
                };
                if swarm.allows(strike) && !all.of_brokers.iter().any(is_there) {
                    all.add(at, strike);
                }
            }
        }
        all.of_brokers.extend(tiers::outage(swarm).map(|strike| (0, strike)));
        // The others are about failovers, and should meet brokers that have been running for a while.
        all.of_brokers.sort_by_key(|(_, strike)| (!strike.long, strike.kills_all()));
        // Only the threats to libraries are long.
        all.lasting = all.of_brokers.iter().take_while(|(_, strike)| strike.long).count();
        let (mut written_ms, mut drawn_ms) = (0, 0);
        for one in WRITTEN.iter().filter(|one| !one.alone).filter(is_due) {
            let Some(at) = part_of(one) else { continue };
            let new = || {
                one.faults.iter().filter(|strike| {
                    strike.api.is_none() && !all.of_brokers.contains(&(at, **strike))
                })
            };
            let cost: u64 = new().map(|strike| strike.cost(pace)).sum();
            // Recovery may take longer than the pace says, so some of the round is left over.
            if cost == 0
                || (written_ms + cost <= length_ms / 2 && all.cost() + cost <= length_ms * 3 / 4)
            {
                all.follow(at, one);
                written_ms += cost;
                while drawn_ms < written_ms / 2
                    && let Some(cost) = all.draw(swarm, rng)
                {
                    drawn_ms += cost;
                }
            }
        }
        // The schedule stands still while the cluster recovers, and a fault whose event does not come takes less than its time.
        while all.cost() < length_ms * 3 / 2 && all.draw(swarm, rng).is_some() {}
        all.ensure_kill(swarm);
        all
    }

    fn add(&mut self, at: usize, strike: Strike) {
        if strike.api.is_some() {
            self.parts[at].of_requests.push(strike);
        } else {
            self.of_brokers.push((at, strike));
        }
    }

    fn follow(&mut self, at: usize, written: &Written) {
        let known = self.of_brokers.clone();
        for strike in written
            .faults
            .iter()
            .filter(|strike| written.faults.len() > 1 || !known.contains(&(at, **strike)))
        {
            if strike.api.is_some() && strike.state == State::Healthy {
                self.parts[at].of_schedules.push(*strike);
            } else {
                self.add(at, *strike);
            }
        }
        self.parts[at].written.push(written.bug.clone());
        self.parts[at].wanted.extend(written.set.clone());
    }

    /// Adds a fault of brokers, and returns its cost.
    fn draw(&mut self, swarm: &Swarm<'_>, rng: &mut impl RngExt) -> Option<u64> {
        let at = rng.random_range(0..self.parts.len());
        let strike = swarm.of_brokers(self.parts[at].workload, rng)?;
        self.add(at, strike);
        Some(strike.cost(self.pace))
    }

    /// No promise is kept without a kill, so a round that has a new workload begins with one.
    fn ensure_kill(&mut self, swarm: &Swarm<'_>) {
        let needs = |part: &Part| {
            Threat::missing(swarm.audit, part.workload)
                .iter()
                .any(|one| matches!(one, Threat::Crash | Threat::Outage))
        };
        let kill = Strike::plain(FaultType::Kill, Target::Leader);
        if let Some(at) = self.parts.iter().position(needs)
            && swarm.allows(kill)
            && !self.of_brokers.iter().take(self.lasting + 2).any(|(_, one)| one.kills())
        {
            self.of_brokers.insert(self.lasting, (at, kill));
        }
    }

    fn cost(&self) -> u64 {
        self.of_brokers.iter().map(|(_, strike)| strike.cost(self.pace)).sum()
    }

    /// For how long brokers are spared at first: a written schedule of requests expects them to serve.
    fn calm_ms(&self) -> u64 {
        let cost =
            |part: &Part| part.of_schedules.iter().map(|strike| strike.cost(self.pace)).sum();
        self.parts.iter().map(cost).max().unwrap_or(0)
    }

    /// How long the faults take up to the first kill, which even the shortest round has.
    pub(super) fn least_ms(&self) -> u64 {
        let first = self
            .of_brokers
            .iter()
            .position(|(_, one)| one.kills())
            .filter(|at| *at < self.lasting + 2)
            .unwrap_or(0);
        let costs = self
            .of_brokers
            .iter()
            .take(self.lasting.max(first + 1))
            .map(|(_, strike)| strike.cost(self.pace));
        self.calm_ms() + costs.sum::<u64>()
    }

    /// Gives each plan its schedule. Returns the strikes that each aims, with the numbers of their last faults.
    pub(super) fn lay_out(
        &self,
        swarm: &Swarm<'_>,
        plans: &mut [RunPlan],
        rng: &mut impl RngExt,
    ) -> Vec<Vec<(u32, Strike)>> {
        let workloads = Vec::from_iter(self.parts.iter().map(|part| part.workload));
        let mut layout = Layout {
            pace: self.pace,
            warm_up_ms: warm_up_and_least_ms(&workloads).0,
            requests_from_ms: warm_up_and_least_ms(&workloads).0,
            length_ms: plans.first().map_or(0, |plan| plan.worker.time_limit_ms),
            faults: Vec::new(),
            strikes: vec![Vec::new(); plans.len()],
        };
        let mut at_ms = layout.warm_up_ms + rng.random_range(0..200);
        for (number, &(owner, strike)) in self.of_brokers.iter().enumerate() {
            if number == self.lasting {
                at_ms += self.calm_ms();
            }
            let partition = rng.random_range(0..plans[owner].worker.topic.partitions);
            let faults = strike.faults(at_ms, self.pace, partition, rng.random());
            let gap_ms =
                if strike.restarts() && plans[owner].cluster.capabilities().has_kafka_internals {
                    GAP_AFTER_JVM_MS
                } else {
                    GAP_MS
                };
            at_ms = layout.add(owner, strike, faults).map_or(at_ms, |end| end + gap_ms);
            if number < self.lasting {
                layout.requests_from_ms = at_ms;
            }
        }
        for (owner, (part, plan)) in self.parts.iter().zip(&mut *plans).enumerate() {
            layout.hit_requests((owner, part), plan, swarm, rng);
        }
        if plans.iter().any(|plan| plan.cluster.upgrade_to.is_some()) {
            let upgrade =
                PlannedFault::upgrade(layout.next_number(), layout.warm_up_ms, layout.length_ms);
            layout.faults.push((0, upgrade));
        }
        plans.iter_mut().enumerate().for_each(|(owner, plan)| layout.give(owner, plan));
        layout.strikes
    }
}

/// The faults of a round with their times and numbers.
struct Layout {
    pace: Pace,
    warm_up_ms: u64,
    /// When the faults of requests begin.
    requests_from_ms: u64,
    length_ms: u64,
    /// Each with the run that aims it.
    faults: Vec<(usize, PlannedFault)>,
    strikes: Vec<Vec<(u32, Strike)>>,
}

impl Layout {
    fn next_number(&self) -> u32 {
        u32::try_from(self.faults.len()).unwrap_or(u32::MAX)
    }

    /// Adds the faults of a strike if they end in time, and returns when.
    fn add(&mut self, owner: usize, strike: Strike, faults: Vec<PlannedFault>) -> Option<u64> {
        let last_ms = self.length_ms - u64::from(strike.state != State::Ending);
        let end = faults.iter().map(PlannedFault::end_ms).max().filter(|end| *end <= last_ms)?;
        for fault in faults {
            self.faults.push((owner, PlannedFault { fault: self.next_number(), ..fault }));
        }
        let last = self.next_number() - 1;
        self.strikes[owner].push((last, strike));
        Some(end)
    }

    /// Fills the time of one run with faults of its requests.
    fn hit_requests(
        &mut self,
        (owner, part): (usize, &Part),
        plan: &mut RunPlan,
        swarm: &Swarm<'_>,
        rng: &mut impl RngExt,
    ) {
        let (mut last, first): (Vec<_>, Vec<_>) =
            part.of_requests.iter().copied().partition(|one| one.state == State::Ending);
        let gap_ms = REQUEST_GAPS_MS
            .choose(rng)
            .copied()
            .filter(|_| !part.workload.needs_share_groups())
            .unwrap_or(SHARE_GAP_MS);
        let mut at_ms = self.requests_from_ms;
        for strike in &part.of_schedules {
            at_ms = self
                .add(owner, *strike, strike.faults(at_ms, self.pace, 0, 0))
                .map_or(at_ms, |end| end + GAP_MS);
        }
        // One that meets a dead broker may hit nothing, so those that are needed come twice.
        let mut needed = first.repeat(2).into_iter();
        let spares_ends = Threat::are_hidden_by_late_end(swarm.audit, part.workload);
        while let Some(strike) =
            needed.next().or_else(|| swarm.of_requests(part.workload, spares_ends, rng))
        {
            let pick = if strike.action.is_drawn(When::OfLibrary) { rng.random() } else { 0 };
            let Some(end) = self.add(owner, strike, strike.faults(at_ms, self.pace, 0, pick))
            else {
                break;
            };
            at_ms = end + gap_ms;
        }
        last.extend(
            swarm.of_ending(part.workload, rng).filter(|_| last.is_empty() && rng.random()),
        );
        for strike in last {
            // Its producers have to give up on the records before their transactions time out.
            let may_give_up = plan.worker.client.send_timeout_ms
                == ClientSettings::default().send_timeout_ms
                && !swarm.audit.is_given("send_timeout");
            let strike = Strike { brief: strike.brief || !may_give_up, ..strike };
            if !strike.brief {
                plan.worker.client.send_timeout_ms = ENDING_MS;
            }
            self.add(
                owner,
                strike,
                strike.faults(self.length_ms.saturating_sub(ENDING_MS), self.pace, 0, 0),
            );
        }
    }

    /// Gives a plan its own faults and those that the others aim at the brokers, in a form that it can inject when it runs alone.
    fn give(&self, owner: usize, plan: &mut RunPlan) {
        let (mut schedule, mut shared) = (Vec::new(), BTreeSet::new());
        for (other, fault) in
            self.faults.iter().filter(|(other, fault)| *other == owner || !fault.is_of_requests())
        {
            let mut fault = fault.clone();
            if *other != owner {
                fault.on = fault.on.filter(|event| plan.worker.workload.has(*event));
                fault.partition %= plan.worker.topic.partitions;
                let is_lost =
                    matches!(fault.target, Target::Coordinator | Target::ShareCoordinator)
                        || (fault.target == Target::Involved && fault.on.is_none());
                fault.target = if is_lost { Target::Leader } else { fault.target };
                shared.insert(fault.fault);
            }
            schedule.push(fault);
        }
        // A run is inconclusive if it lacks a kind of fault that it asks for, and only the first is sure to get its turn.
        let is_sure = |one: &&PlannedFault| one.on.is_none() || one.f == FaultType::Kill;
        let sure = schedule.iter().find(is_sure).map(|one| one.f);
        plan.worker.fault_settings.recover_ms.get_or_insert(2 * (self.pace.fault + self.pace.rest));
        plan.follow(schedule);
        let upgrade = Action::from(Maintenance::Upgrade);
        plan.worker.nemesis.retain(|action| Some(*action) == sure || *action == upgrade);
        plan.round.get_or_insert_default().shared_faults = shared;
    }
}
