//! Smaller schedules.

use perjury_checker::Report;
use perjury_report::finding::{Finding, Link, Step};
use perjury_report::harm;
use perjury_run::{InRound, Placement, RunPlan};
use perjury_worker::plan::{FaultType, PlannedFault, WorkerPlan};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// How long clients work before the first fault and after the last, and at most between two.
const CALM_MS: u64 = 3_000;

/// Some faults, and how long the clients work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Schedule {
    pub(super) faults: Vec<PlannedFault>,
    pub(super) time_limit_ms: u64,
}

/// A schedule with which a finding may show again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Guess {
    pub(super) what: String,
    pub(super) schedule: Schedule,
    /// Whether a race gets more chances than it had.
    pub(super) is_stronger: bool,
    /// Those of the run that had the finding.
    pub(super) round: Option<InRound>,
    pub(super) placement: Placement,
}

impl Schedule {
    pub(super) fn of(plan: &WorkerPlan) -> Schedule {
        Schedule { faults: plan.schedule.clone(), time_limit_ms: plan.time_limit_ms }
    }

    /// Some faults of a plan, moved together. Those that overlap keep their distance.
    pub(super) fn part_of(plan: &WorkerPlan, is_wanted: impl Fn(u32) -> bool) -> Schedule {
        let mut faults =
            Vec::from_iter(plan.schedule.iter().filter(|one| is_wanted(one.fault)).cloned());
        faults.sort_by_key(|one| one.at_ms);
        let (mut end, mut saved, mut waits) = (0, 0, 0);
        let is_open_ended = faults
            .iter()
            .any(|one| one.f == FaultType::LateRequest && one.end_ms() >= plan.time_limit_ms);
        for one in &mut faults {
            // A fault may wait for its event, and for the cluster's recovery from the one before.
            waits += one.on.map_or(0, |_| CALM_MS);
            waits += plan
                .fault_settings
                .recover_ms
                .filter(|_| end > 0 && one.at_ms >= end && !one.is_of_requests())
                .unwrap_or(0)
                / 2;
            saved += one.at_ms.saturating_sub(end).saturating_sub(CALM_MS);
            end = end.max(one.end_ms());
            one.at_ms -= saved;
        }
        let needed =
            if is_open_ended { end - saved } else { (end - saved).max(CALM_MS) + waits + CALM_MS };
        Schedule { faults, time_limit_ms: needed.min(plan.time_limit_ms) }
    }

    pub(super) fn is_of_requests(&self) -> bool {
        self.faults.iter().all(PlannedFault::is_of_requests)
    }

    /// Fits it to brokers whose sessions end after `new_ms` instead of `old_ms`. A broker that was fenced during its outage is fenced
    /// later now, and all that followed waits for that.
    pub(super) fn wait_for_fencing(&mut self, old_ms: u64, new_ms: u64) {
        let outages =
            self.faults.iter().filter(|one| !one.is_of_requests() && one.duration_ms >= old_ms);
        let fenced = Vec::from_iter(outages.map(|one| one.at_ms + old_ms));
        let moved = |ms: u64| {
            ms + new_ms.saturating_sub(old_ms)
                * fenced.iter().filter(|at| **at <= ms).count() as u64
        };
        for one in &mut self.faults {
            if !one.is_of_requests() && one.duration_ms >= old_ms {
                one.duration_ms = moved(one.end_ms()) - moved(one.at_ms);
            }
            one.at_ms = moved(one.at_ms);
        }
        self.time_limit_ms = moved(self.time_limit_ms);
    }

    /// A single fault three times, for a finding that needs luck.
    pub(super) fn thrice(&self) -> Option<Schedule> {
        let [one] = &self.faults[..] else { return None };
        let step = one.duration_ms + if one.is_of_requests() { CALM_MS / 3 } else { CALM_MS };
        let again = |n: u32| PlannedFault {
            fault: n,
            at_ms: one.at_ms + step * u64::from(n),
            ..one.clone()
        };
        Some(Schedule {
            faults: (0..3).map(again).collect(),
            time_limit_ms: self.time_limit_ms + 2 * step,
        })
    }
}

/// The numbers of the faults that a proof names.
pub(super) fn in_proof(report: &Report, finding: &Finding) -> BTreeSet<u64> {
    let all = &report.availability.faults;
    let holds_requests =
        |kind: &str| matches!(kind.parse(), Ok(FaultType::LateRequest | FaultType::HoldRequest));
    let meant = |link: &Link| {
        // The link of a late request has the time of its arrival.
        all.iter()
            .find(|one| one.start == link.time)
            .or_else(|| all.iter().rfind(|one| holds_requests(&one.f) && one.start < link.time))
    };
    finding
        .chain
        .iter()
        .filter(|link| link.step == Step::Fault)
        .filter_map(meant)
        .map(|one| one.fault)
        .collect()
}

/// From the boldest to the whole schedule, which gets three tries.
pub(super) fn guesses(run: &RunPlan, report: &Report, finding: &Finding) -> Vec<Guess> {
    let plan = &run.worker;
    let part =
        |numbers: &BTreeSet<u64>| Schedule::part_of(plan, |fault| numbers.contains(&fault.into()));
    let nearest = harm::cases(report, finding, &finding.anomaly)
        .and_then(|cases| cases.examples.first()?.fault);
    let seen = finding.chain.iter().filter_map(|link| link.time).max();
    let earlier =
        report.availability.faults.iter().filter(|one| seen.is_none() || one.start <= seen);
    let guess = |what: &str, schedule: &Schedule, is_stronger| Guess {
        what: what.to_owned(),
        schedule: schedule.clone(),
        is_stronger,
        round: run.round.clone(),
        placement: run.cluster.placement,
    };
    let named = part(&in_proof(report, finding));
    let mut all = if named.faults.is_empty() {
        let next = nearest.map(|fault| {
            guess("only the fault next to the first case", &part(&[fault].into()), true)
        });
        Vec::from_iter([guess("no fault", &named, false)].into_iter().chain(next))
    } else {
        // A proof tells all that happened to the requests of its record, also what made no difference beside an outage.
        let of_brokers = named.faults.iter().filter(|one| !one.is_of_requests());
        let outages = part(&of_brokers.map(|one| one.fault.into()).collect());
        let first = (!outages.faults.is_empty() && outages.faults.len() < named.faults.len())
            .then(|| guess("only the outages of the proof", &outages, false));
        // A fault of single requests does harm only if it meets the right one, and is cheap to repeat.
        let whole = [named.is_of_requests(), true, true]
            .map(|is_stronger| guess("only the faults of the proof", &named, is_stronger));
        first.into_iter().chain(whole).collect()
    };
    all.push(guess(
        "the faults up to the first case",
        &part(&earlier.map(|one| one.fault).collect()),
        false,
    ));
    all.extend(std::iter::repeat_n(guess("all faults", &Schedule::of(plan), false), 3));
    all
}
