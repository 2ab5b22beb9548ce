//! An audit: a campaign that chooses its own runs, one after the other, until its time is spent.
//!
//! Its state is part of `campaign.json`, so it resumes like any campaign. The next run follows from that state and the seed.

pub mod blind;
mod failovers;
pub(crate) mod markdown;
mod outcome;
pub mod real;
mod requests;
mod scorecard;
mod search;
mod strike;
mod threats;
mod timers;
mod variety;

pub use markdown::markdown;
pub use scorecard::{Breach, Effort, Row, SCORECARD_SCHEMA, Scorecard, Standing};

use crate::matrix::Resolved;
use outcome::Outcome;
use perjury_report::catalogue::brief::brief;
use perjury_run::{Promise, ResolveContext, RunPlan, Settings, Span, Survey};
use perjury_store::RunDir;
use perjury_worker::plan::{Action, ClientSettings, FaultKind, WorkerPlan, Workload};
use perjury_worker::recovery::timeouts_ms;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use strike::Strike;

/// The settings that an audit chooses itself.
pub const DECIDED_BY_AUDIT: [&str; 10] = [
    "transactions",
    "app",
    "target",
    "schedule",
    "named_plan",
    "plan",
    "disarm",
    "network",
    "time_limit",
    "fail_fast",
];
const TIME_LIMIT: Duration = Duration::from_secs(300);
const TIME_LIMIT_MAX: Duration = Duration::from_secs(24 * 3600);
/// How many faults in a row a send outlasts. After a timeout librdkafka itself writes records twice, which says nothing about the cluster.
const FAULTS_A_SEND: u64 = 4;

/// The table `[audit]` of a plan file.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AuditPlan {
    /// How long the audit takes, up to 24 h [default: 5m].
    pub time_limit: Option<Span>,
    /// Whether it stops at the first violation.
    pub fail_fast: bool,
    /// Whether faults come by the clock and one at a time, not on events or in pairs.
    pub by_clock: bool,
    /// It stops once it has findings with all of these causes. They do not steer its search.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub until: Vec<String>,
}

/// The state of an audit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Audit {
    name: String,
    seed: u64,
    time_limit_ms: u64,
    fail_fast: bool,
    by_clock: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    until: Vec<String>,
    /// A plan without faults for each workload that the settings allow. These were admitted, and later runs use nothing else.
    bases: Vec<RunPlan>,
    /// The workloads that the settings rule out, each with the reason.
    ruled_out: BTreeMap<String, String>,
    /// The names of the settings that the user gave, and that are therefore not varied.
    given: Vec<String>,
    /// The only faults to use, if the user named any.
    faults: Option<Vec<Action>>,
    /// Whether its outcomes say which strikes were witnessed. Those of release 0.3.0 do not, so any fault counts for any promise there.
    #[serde(default)]
    has_strikes: bool,
    /// Whether its runs end by showing that everything works again. Those of releases up to 0.4.0 did not.
    #[serde(default)]
    shows_recovery: bool,
    survey: Option<Survey>,
    /// One for each run of the campaign.
    rounds: Vec<Round>,
}

/// One run of an audit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Round {
    workload: Workload,
    /// Each with the number of its last fault in the schedule.
    strikes: Vec<(u32, Strike)>,
    /// How long its clients are to work.
    planned_ms: u64,
    outcome: Option<Outcome>,
}

impl AuditPlan {
    fn validate_for(&self, bases: &[RunPlan], faults: &[Action]) -> Result<(), String> {
        if let Some(cause) = self.until.iter().find(|cause| brief(cause).is_none()) {
            return Err(format!(
                "until: there is no cause {cause:?}; a report names that of each finding"
            ));
        }
        if faults.contains(&FaultKind::LoseTail.into())
            && !bases.iter().any(failovers::tolerates_power_loss)
        {
            return Err("lose-tail destroys data, so an audit uses it only where other replicas promise to keep that: with --cluster kafka, acks=all and min.insync.replicas of 2 or more".into());
        }
        Ok(())
    }

    /// The first run of an audit of the cluster in `settings`. It carries the audit's state.
    pub(crate) fn begin(
        &self,
        name: &str,
        settings: &Settings,
        seed: u64,
        asked: ResolveContext<'_>,
    ) -> Result<Resolved, String> {
        let given = settings.names();
        if let Some(name) = given.iter().find(|name| DECIDED_BY_AUDIT.contains(&name.as_str())) {
            let hint = if ["time_limit", "fail_fast"].contains(&name.as_str()) {
                "put it into [audit]"
            } else {
                "leave it out"
            };
            return Err(format!("an audit chooses {name} for its runs itself: {hint}"));
        }
        let time_limit = self.time_limit.unwrap_or(Span(TIME_LIMIT));
        if !(Duration::from_secs(1)..=TIME_LIMIT_MAX).contains(&time_limit.0) {
            return Err("the time limit of an audit must be between 1s and 24h".into());
        }
        let faults = settings.nemesis.as_deref().map(search::faults_named).transpose()?;
        let (mut bases, mut ruled_out) = (Vec::new(), BTreeMap::new());
        for workload in workloads(settings) {
            let of_run = Settings {
                workload: Some(workload),
                schedule: Some(Vec::new()),
                nemesis: None,
                fail_fast: Some(self.fail_fast),
                ..timers::shortened(settings)
            };
            match of_run.resolve(Some(&format!("{name}-{}", workload.as_str())), seed, asked) {
                Ok(mut plan) => {
                    if settings.send_timeout.is_none() {
                        outlast_faults(&mut plan.worker);
                    }
                    bases.push(plan);
                }
                Err(why) if bases.is_empty() => return Err(why),
                Err(why) => drop(ruled_out.insert(workload.as_str().to_owned(), why)),
            }
        }
        self.validate_for(&bases, faults.as_deref().unwrap_or_default())?;
        let mut audit = Audit {
            name: name.to_owned(),
            seed,
            time_limit_ms: time_limit.millis(),
            fail_fast: self.fail_fast,
            by_clock: self.by_clock,
            until: self.until.clone(),
            bases,
            ruled_out,
            given,
            faults,
            has_strikes: true,
            shows_recovery: true,
            survey: None,
            rounds: Vec::new(),
        };
        let first = audit.next().ok_or("there is no workload to run")?;
        first.plan.validate()?;
        Ok(Resolved { audit: Some(Box::new(audit)), ..first })
    }
}

/// Share groups need Java, so they are tried only if that or they were asked for.
fn workloads(settings: &Settings) -> impl Iterator<Item = Workload> {
    let has_java = settings.client.as_deref() == Some("java") || settings.client_version.is_some();
    search::ORDER.into_iter().filter(move |one| {
        settings.workload.map_or(has_java || *one != Workload::Share, |only| only == *one)
    })
}

/// Raises the usual timeout of sends. A transaction's own timeout bounds its sends.
fn outlast_faults(worker: &mut WorkerPlan) {
    let usual = ClientSettings::default().send_timeout_ms;
    if worker.client.send_timeout_ms == usual && !worker.workload.is_transactional() {
        let fault = worker.fault_duration_ms.max(worker.nemesis_interval_ms);
        let was_enough = worker.recovery_limit_ms >= timeouts_ms(worker);
        worker.client.send_timeout_ms = usual.max(fault.saturating_mul(FAULTS_A_SEND));
        if was_enough {
            worker.recovery_limit_ms = worker.recovery_limit_ms.max(timeouts_ms(worker));
        }
    }
}

impl Audit {
    /// How long it is to take, in milliseconds.
    #[must_use]
    pub fn time_limit_ms(&self) -> u64 {
        self.time_limit_ms
    }

    /// How long its finished runs took, in milliseconds.
    #[must_use]
    pub fn spent_ms(&self) -> u64 {
        self.outcomes().map(|(_, outcome)| outcome.took_ms).sum()
    }

    /// The promises that its scorecard has.
    fn promises(&self) -> impl Iterator<Item = Promise> {
        let has_share = self.bases.iter().any(|base| base.worker.workload == Workload::Share)
            || self.ruled_out.contains_key(Workload::Share.as_str());
        // Nobody sees how the brokers of a cluster end that was running already.
        let has_processes = self.bases.iter().all(|base| !base.cluster.is_found());
        Promise::ALL.into_iter().filter(move |one| match one {
            Promise::ShareDelivery => has_share || self.shows_recovery,
            Promise::Recovery => {
                self.shows_recovery || self.outcomes().any(|(_, run)| run.broken.contains_key(one))
            }
            Promise::StableBrokers => self.outcomes().any(|(_, run)| {
                (run.exceptions.is_some() && has_processes) || run.broken.contains_key(one)
            }),
            // An audit of release 0.3.0 did not set out to try these. It may still break one after it is resumed.
            Promise::ExactlyOnce | Promise::Deletion => {
                self.has_strikes || self.outcomes().any(|(_, run)| run.broken.contains_key(one))
            }
            _ => true,
        })
    }

    fn outcomes(&self) -> impl Iterator<Item = (&Round, &Outcome)> + Clone {
        self.rounds.iter().filter_map(|round| Some((round, round.outcome.as_ref()?)))
    }

    /// The first violation of each kind, in the order in which they were found.
    fn findings(&self) -> Vec<&Breach> {
        let all =
            self.outcomes().flat_map(|(_, one)| one.findings.iter().chain(one.broken.values()));
        let mut known = BTreeSet::new();
        all.filter(|one| known.insert(one.signature.as_ref().unwrap_or(&one.anomaly))).collect()
    }

    /// Takes in what its last run has shown. `problem` says why that did not end as planned.
    pub(crate) fn learn(&mut self, dir: &RunDir, problem: Option<&str>, took: Option<Duration>) {
        self.survey = self.survey.take().or_else(|| Survey::of(dir));
        let before_ms = self.spent_ms();
        if let Some(round) = self.rounds.last_mut() {
            let took_ms = took.map_or(round.planned_ms, |took| Span(took).millis());
            round.outcome = Some(Outcome::of(round, dir, problem, before_ms..before_ms + took_ms));
        }
    }

    /// Its next run, unless it is over.
    pub(crate) fn next(&mut self) -> Option<Resolved> {
        let is_broken = self.outcomes().any(|(_, outcome)| !outcome.broken.is_empty());
        let has_found = |cause: &String| {
            self.findings().iter().any(|one| one.signature.as_ref() == Some(cause))
        };
        let has_found_all = !self.until.is_empty() && self.until.iter().all(has_found);
        let is_unreachable = self.survey.is_none() && !self.rounds.is_empty();
        if is_unreachable || has_found_all || (self.fail_fast && is_broken) {
            return None;
        }
        let (round, plan) = search::next(self)?;
        self.rounds.push(round);
        let (name, seed) = (plan.name.clone(), plan.worker.seed);
        let summary =
            format!("{} {} · seed {seed}", plan.cluster.driver, plan.worker.workload.as_str());
        Some(Resolved { name, summary, seed, plan, audit: None })
    }
}

#[cfg(test)]
mod tests;
