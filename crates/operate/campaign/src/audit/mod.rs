//! An audit: a campaign that chooses its own runs, one round after the other, until its time is spent.
//!
//! Its state is part of `campaign.json`, so it resumes like any campaign. The next round follows from that state and the seed.

mod behaviour;
mod breach;
mod later;
mod library;
pub(crate) mod markdown;
mod migrate;
mod outcome;
mod progress;
pub mod real;
mod replay;
mod rounds;
mod row;
mod schedule;
mod scorecard;
mod sequences;
mod settings;
mod shards;
mod strike;
mod swarm;
mod threats;
mod tiers;
mod timers;
mod written;

pub use breach::{Breach, Repetition};
pub use markdown::markdown;
pub(crate) use migrate::migrate;
pub use progress::{Choice, Progress};
pub use row::{Effort, Row, Standing};
pub use scorecard::{SCORECARD_SCHEMA, Scorecard};
pub use shards::AuditTurn;

use crate::campaign::Campaign;
use crate::matrix::Resolved;
use crate::search::{Ended, Execution, Search};
use behaviour::Behaviour;
use outcome::Outcome;
use perjury_report::catalogue::causes;
use perjury_report::promise::PromiseResult;
use perjury_run::{Promise, ResolveContext, RunPlan, Settings, Span, Survey};
use perjury_store::{Provenance, Purpose, RunDir};
use perjury_worker::plan::{Action, ClientSettings, FaultType, Workload};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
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
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(360);
const TIME_LIMIT_MAX: Duration = Duration::from_secs(24 * 3600);
/// By how much a round may overrun the time limit before it is stopped, unless a tenth of the limit is more.
const GRACE: Duration = Duration::from_secs(30);
/// How many faults in a row a send outlasts. Only a send that is still being retried tests whether a new leader recognises it.
const FAULTS_A_SEND: u64 = 4;

/// The table `[audit]` of a plan file.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct AuditPlan {
    /// How long the audit takes, up to 24 h [default: 6m].
    pub time_limit: Option<Span>,
    /// Whether it stops at the first violation.
    pub fail_fast: bool,
    /// Whether faults come by the clock and one at a time, not on events or in pairs.
    pub by_clock: bool,
    /// Whether it runs the schedules that were written for known bugs, besides those that it draws [default: true].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub written_schedules: Option<bool>,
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
    /// The plan of the workload `protocol`, if the audit starts with that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sequences: Option<RunPlan>,
    /// The workloads that the settings rule out, each with the reason.
    ruled_out: BTreeMap<String, String>,
    /// The names of the settings that the user gave, and that are therefore not varied.
    given: Vec<String>,
    /// The only faults to use, if the user named any.
    faults: Option<Vec<Action>>,
    #[serde(default)]
    skips_written: bool,
    survey: Option<Survey>,
    /// One for each run of the campaign. Releases up to 0.4.0 had one run in each round.
    #[serde(rename = "rounds")]
    turns: Vec<Turn>,
    #[serde(default)]
    behaviour: Behaviour,
}

/// One run of an audit: the turn of a workload in a round.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Turn {
    workload: Workload,
    /// The strikes that it aims, each with the number of its last fault in the schedule.
    strikes: Vec<(u32, Strike)>,
    /// How long its clients are to work.
    planned_ms: u64,
    outcome: Option<Outcome>,
    /// The number of its round.
    #[serde(default)]
    round: Option<u32>,
    /// How many rounds its cluster has had before.
    #[serde(default)]
    after: u32,
    /// Whether no round may follow on that cluster.
    #[serde(default)]
    ends_cluster: bool,
    /// Whether it only finds out what the cluster can do.
    #[serde(default)]
    is_survey: bool,
    /// The settings that were drawn for it.
    #[serde(default)]
    drawn: settings::Values,
    /// The bugs whose written schedules it follows.
    #[serde(default)]
    written: Vec<String>,
    /// The signature of the finding whose run it repeats alone.
    #[serde(default)]
    repeats: Option<String>,
    /// Whether its topic has tiered storage.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_tiered: bool,
}

impl Turn {
    fn of(plan: &RunPlan) -> Turn {
        Turn {
            workload: plan.worker.workload,
            strikes: Vec::new(),
            planned_ms: plan.worker.time_limit_ms,
            outcome: None,
            round: None,
            after: 0,
            ends_cluster: false,
            is_survey: false,
            drawn: settings::Values::new(),
            written: Vec::new(),
            repeats: None,
            is_tiered: plan.worker.topic.is_tiered(),
        }
    }

    /// Whether it is a run of clients under faults, unlike the first contact and the workload `protocol`.
    fn meets_faults(&self) -> bool {
        !self.is_survey && !self.workload.sends_raw_requests()
    }

    /// Whether it was planned for this promise. Only its results say what it has tested.
    fn tries(&self, promise: Promise) -> bool {
        // Up to release 0.5.0, clients worked during a survey.
        let has_clients = self.planned_ms > 0;
        has_clients
            && (self.workload.tries(promise)
                || (self.is_tiered && promise == Promise::TieredStorage))
    }
}

/// The faults that a user restricts an audit to.
fn faults_named(names: &[String]) -> Result<Vec<Action>, String> {
    let read = |name: &String| match name
        .parse::<Action>()
        .map_err(|why| format!("nemesis: {why}"))?
    {
        action if action.odds().is_some() => Ok(action),
        action => Err(format!(
            "an audit does not take {action}: it chooses the nodes itself, and uses no fault that damages disks or forges answers; try `perjury run --faults {action}`"
        )),
    };
    names.iter().filter(|name| *name != "none").map(read).collect()
}

impl AuditPlan {
    fn validate_for(&self, bases: &[RunPlan], faults: &[Action]) -> Result<(), String> {
        if let Some(cause) = self.until.iter().find(|cause| causes::named(cause).is_none()) {
            return Err(format!(
                "until: there is no cause {cause:?}; a report names that of each finding"
            ));
        }
        if faults.contains(&FaultType::LoseTail.into())
            && !bases.iter().any(threats::tolerates_power_loss)
        {
            return Err("lose-tail destroys data, so an audit uses it only where other replicas promise to keep that: with --cluster kafka, acks=all and min.insync.replicas of 2 or more. To test whether brokers call fsync, use `perjury run --faults lose-tail --target all`".into());
        }
        Ok(())
    }

    /// The first round of an audit of the cluster in `settings`. Its first run carries the audit's state.
    pub(crate) fn begin(
        &self,
        name: &str,
        settings: &Settings,
        seed: u64,
        asked: ResolveContext<'_>,
    ) -> Result<Vec<Resolved>, String> {
        let mut audit = self.audit(name, settings, seed, asked)?;
        audit.plan_sequences(settings, asked);
        let mut round = audit.next(&[]);
        round.iter().try_for_each(|run| run.plan.validate())?;
        round.first_mut().ok_or("there is no workload to run")?.search.audit =
            Some(Box::new(audit));
        Ok(round)
    }

    /// The state before the first round, with the plans of all workloads that meet faults.
    fn audit(
        &self,
        name: &str,
        settings: &Settings,
        seed: u64,
        asked: ResolveContext<'_>,
    ) -> Result<Audit, String> {
        let given = settings.names();
        if let Some(name) = given.iter().find(|name| DECIDED_BY_AUDIT.contains(&name.as_str())) {
            let hint = if ["time_limit", "fail_fast"].contains(&name.as_str()) {
                "put it into [audit]"
            } else {
                "leave it out"
            };
            return Err(format!("an audit chooses {name} for its runs itself: {hint}"));
        }
        if settings.workload.is_some_and(Workload::sends_raw_requests) {
            return Err("an audit starts with the workload protocol by itself. To run only that, use `perjury run --workload protocol`".into());
        }
        let time_limit = self.time_limit.unwrap_or(Span(TIME_LIMIT));
        if !(Duration::from_secs(1)..=TIME_LIMIT_MAX).contains(&time_limit.0) {
            return Err("the time limit of an audit must be between 1s and 24h".into());
        }
        let faults = settings.nemesis.as_deref().map(faults_named).transpose()?;
        let (mut bases, mut ruled_out) = (Vec::new(), BTreeMap::new());
        for workload in workloads(settings) {
            let of_run = Settings {
                workload: Some(workload),
                schedule: Some(Vec::new()),
                nemesis: None,
                fail_fast: Some(self.fail_fast),
                ..timers::shortened(&library::paced(settings))
            };
            match of_run.resolve(Some(&format!("{name}-{}", workload.as_str())), seed, asked) {
                Ok(mut plan) => {
                    if settings.send_timeout.is_none() && plan.worker.client.library.is_none() {
                        outlast_faults(&mut plan);
                    }
                    bases.push(plan);
                }
                Err(why) if bases.is_empty() => return Err(why),
                Err(why) => drop(ruled_out.insert(workload.as_str().to_owned(), why)),
            }
        }
        self.validate_for(&bases, faults.as_deref().unwrap_or_default())?;
        Ok(Audit {
            name: name.to_owned(),
            seed,
            time_limit_ms: time_limit.millis(),
            fail_fast: self.fail_fast,
            by_clock: self.by_clock,
            until: self.until.clone(),
            bases,
            sequences: None,
            ruled_out,
            given,
            faults,
            skips_written: self.written_schedules == Some(false),
            survey: None,
            turns: Vec::new(),
            behaviour: Behaviour::default(),
        })
    }
}

/// Share groups need Java. They are tried if that or they were asked for, or if Perjury starts Apache Kafka and no other client was.
fn workloads(settings: &Settings) -> impl Iterator<Item = Workload> {
    // The survey of an upgrade tells what the newer release serves, and each round begins on the older.
    let is_kafka = timers::names_kafka(settings)
        && settings.client_command.is_none()
        && settings.upgrade_to.is_none();
    let has_java = settings
        .client
        .as_deref()
        .map_or(is_kafka || settings.client_version.is_some(), |name| name == "java");
    workloads_in_order().into_iter().filter(move |one| {
        settings.workload.map_or(has_java || !one.needs_share_groups(), |only| only == *one)
    })
}

/// The workloads that audits use, in the order of their first turns.
fn workloads_in_order() -> Vec<Workload> {
    let mut all = Vec::from_iter(Workload::ALL.into_iter().filter(|one| !one.sends_raw_requests()));
    all.sort_by_key(|workload| workload.describe().audit.first_turn);
    all
}

/// Raises the usual timeout of librdkafka's sends. A transaction's own timeout bounds its sends.
fn outlast_faults(plan: &mut RunPlan) {
    let (worker, usual) = (&plan.worker, ClientSettings::default().send_timeout_ms);
    if worker.client.send_timeout_ms == usual && !worker.workload.is_transactional() {
        let fault = worker.fault_duration_ms.max(worker.nemesis_interval_ms);
        let timeout = Span::of_millis((2 * usual).max(fault.saturating_mul(FAULTS_A_SEND)));
        settings::change(plan, |settings| settings.send_timeout = Some(timeout));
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

    fn left_ms(&self) -> u64 {
        self.time_limit_ms.saturating_sub(self.spent_ms())
    }

    fn step_ms(&self) -> u64 {
        self.time_limit_ms.div_ceil(behaviour::STEPS)
    }

    /// How long its present round may take. The first has the time that its cluster needs, however short the audit is.
    fn patience(&self) -> Duration {
        let first =
            self.bases.first().filter(|_| self.outcomes().all(|(turn, _)| !turn.meets_faults()));
        // A survey has shown how long that is.
        let forming = |base: &RunPlan| {
            if self.survey.is_some() { self.spent_ms() } else { base.cluster.formation_limit_ms }
        };
        let least =
            first.zip(self.turns.last()).map(|(base, turn)| forming(base) + turn.planned_ms);
        Duration::from_millis(self.left_ms().max(least.unwrap_or(0)))
            + GRACE.max(Duration::from_millis(self.time_limit_ms / 10))
    }

    /// The runs of each round that the cluster of this run has had, up to its own.
    pub(crate) fn rounds_up_to(&self, run: usize) -> Vec<Range<usize>> {
        let Some((last, after)) =
            self.turns.get(run).and_then(|turn| Some((turn.round?, turn.after)))
        else {
            return Vec::new();
        };
        let start = |round: u32| self.turns.partition_point(|turn| turn.round < Some(round));
        (last.saturating_sub(after)..=last).map(|round| start(round)..start(round + 1)).collect()
    }

    fn is_given(&self, setting: &str) -> bool {
        self.given.iter().any(|name| setting.split('.').next() == Some(name))
    }

    /// The turn that repeats this one alone. It tries all of that run's findings at once.
    fn repetition_of(&self, turn: &Turn) -> Option<&Turn> {
        let is_same = |other: &Turn| {
            (other.workload, &other.strikes, &other.drawn)
                == (turn.workload, &turn.strikes, &turn.drawn)
        };
        self.turns
            .iter()
            .find(|other| other.repeats.is_some() && other.round > turn.round && is_same(other))
    }

    fn has_found(&self, cause: &str) -> bool {
        self.outcomes()
            .flat_map(|(_, one)| &one.findings)
            .any(|one| one.signature.as_deref() == Some(cause))
    }

    /// Whether no further run can show that this promise is kept.
    fn is_settled(&self, promise: Promise) -> bool {
        self.outcomes().any(|(turn, one)| {
            // Runs without a late EndTxn may still keep it.
            let is_withdrawn = matches!(one.promises[promise], PromiseResult::NotPromised { .. })
                && turn.strikes.iter().all(|(_, strike)| !strike.delays_end_txn());
            one.broken.contains_key(&promise) || (is_withdrawn && turn.tries(promise))
        }) || row::undermined_by(self, promise).is_some()
            || self.lack_for(promise).is_some()
    }

    /// The promises that its scorecard has.
    fn promises(&self) -> impl Iterator<Item = Promise> {
        // Nobody sees how the brokers of a cluster end that was running already.
        let has_processes = self.bases.iter().all(|base| !base.cluster.is_found());
        Promise::ALL.into_iter().filter(move |one| match one {
            _ if self.outcomes().any(|(_, run)| run.broken.contains_key(one)) => true,
            // It needs no fault, so it has a row only where it is broken.
            Promise::ValidResponses => false,
            Promise::CorrectAnswers => {
                self.sequences.is_some() || self.ruled_out.contains_key(Workload::Protocol.as_str())
            }
            Promise::TieredStorage => self.turns.iter().any(|turn| turn.is_tiered),
            Promise::StableBrokers => {
                has_processes && self.outcomes().any(|(_, run)| run.exceptions.is_some())
            }
            _ => true,
        })
    }

    fn outcomes(&self) -> impl Iterator<Item = (&Turn, &Outcome)> + Clone {
        self.turns.iter().filter_map(|turn| Some((turn, turn.outcome.as_ref()?)))
    }

    /// The first violation of each kind, in the order in which they were found.
    fn findings(&self) -> Vec<&Breach> {
        let all =
            self.outcomes().flat_map(|(_, one)| one.findings.iter().chain(one.broken.values()));
        let mut known = BTreeSet::new();
        all.filter(|one| known.insert(one.name())).collect()
    }

    /// The runs of its last round whose outcomes it does not know yet.
    fn open_runs(&self) -> Range<usize> {
        self.outcomes().count()..self.turns.len()
    }

    /// Takes in what those runs have shown. Each comes with the reason why it did not end as planned.
    fn take_in(&mut self, runs: &[(RunDir, Option<&str>)], took: Option<Duration>) {
        let (before_ms, open) = (self.spent_ms(), self.open_runs());
        let took_ms =
            took.map(|took| Span(took).millis()).or(self.turns.last().map(|turn| turn.planned_ms));
        let during = before_ms..before_ms + took_ms.unwrap_or(0);
        let mut seen = runs.first().map(|(dir, _)| behaviour::of_logs(dir)).unwrap_or_default();
        for (at, (turn, (dir, problem))) in self.turns[open].iter_mut().zip(runs).enumerate() {
            seen.extend(outcome::history_of(dir).iter().flat_map(behaviour::of_errors));
            let outcome = Outcome::of(turn, dir, *problem, during.end);
            // The runs of a round share its time.
            turn.outcome = Some(Outcome {
                took_ms: if at == 0 { during.end - during.start } else { 0 },
                ..outcome
            });
        }
        if let Some(survey) =
            runs.iter().filter(|_| self.survey.is_none()).find_map(|(dir, _)| Survey::of(dir))
        {
            self.adopt(survey);
        }
        let step_ms = self.step_ms();
        self.behaviour.add(seen, during, step_ms);
    }

    /// Fits the clients of all later runs to what the cluster serves.
    fn adopt(&mut self, survey: Survey) {
        if survey.lacks_idempotence {
            self.bases.iter_mut().for_each(settings::forgo_idempotence);
        }
        self.survey = Some(survey);
    }
}

impl Search for Audit {
    /// It waits until all runs of a round have ended. After a crash, some may have to be repeated.
    fn learn(&mut self, ended: Ended<'_>) {
        let round: Option<Vec<_>> = self
            .open_runs()
            .map(|index| Some((ended.dir(index)?, ended.runs[index].problem.as_deref())))
            .collect();
        if let Some(round) = round.filter(|runs| !runs.is_empty()) {
            self.take_in(&round, ended.took);
        }
    }

    fn next(&mut self, earlier: &[RunPlan]) -> Vec<Resolved> {
        let is_broken = self.outcomes().any(|(_, outcome)| !outcome.broken.is_empty());
        let has_found_all =
            !self.until.is_empty() && self.until.iter().all(|cause| self.has_found(cause));
        // The workload `protocol` may have a cluster of another size, so it leaves no survey.
        let lacks_survey = |turn: &Turn| {
            !turn.workload.sends_raw_requests()
                || turn.outcome.as_ref().is_none_or(|one| one.operations == 0)
        };
        let is_unreachable = self.survey.is_none() && self.turns.iter().any(lacks_survey);
        // Somebody has deleted a run before the end of its round.
        let is_stuck = !self.open_runs().is_empty();
        if is_unreachable || is_stuck || has_found_all || (self.fail_fast && is_broken) {
            return Vec::new();
        }
        let (turns, plans): (Vec<_>, Vec<_>) =
            rounds::next(self, earlier).unwrap_or_default().into_iter().unzip();
        self.turns.extend(turns);
        let resolved = |plan: RunPlan| {
            let (workload, seed) = (plan.worker.workload.as_str(), plan.worker.seed);
            Resolved::new(format!("{} {workload} · seed {seed}", plan.cluster.driver), plan)
        };
        plans.into_iter().map(resolved).collect()
    }

    fn execution(&self) -> Execution {
        let first = self.bases.first().filter(|_| self.spent_ms() == 0);
        let to_install = first.map(perjury_run::to_install).unwrap_or_default();
        Execution { in_rounds: true, parallel: 1, patience: Some(self.patience()), to_install }
    }

    fn label(&self, run: usize, provenance: &mut Provenance) {
        if self.turns.get(run).is_some_and(|turn| turn.repeats.is_some()) {
            provenance.purpose = Purpose::Replay;
        }
    }

    fn result(&self, campaign: &Campaign) -> Option<Value> {
        Scorecard::of(campaign).map(|card| json!(card))
    }
}

#[cfg(test)]
mod tests;
