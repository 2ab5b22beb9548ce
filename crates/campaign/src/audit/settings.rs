//! Draws settings from the table, and leaves alone what the user has set.

use super::table::{BATCH_LIMIT, On, Place, VARIABLES, Variable};
use super::{Audit, Turn};
use perjury_history::IsolationLevel;
use perjury_run::RunPlan;
use perjury_worker::plan::Workload;
use rand::Rng;
use rand::seq::IndexedRandom;
use std::collections::BTreeMap;

/// Values by the names of their variables.
pub(super) type Values = BTreeMap<String, String>;

/// The value with which a written schedule keeps a variable from being drawn.
pub(super) const DEFAULT: &str = "default";

/// How many conclusive runs are sure to have a setting of the later rounds. One of brokers lasts until most workloads have met it.
const SURE_RUNS: usize = 2;
const SURE_RUNS_OF_BROKERS: usize = 9;

/// With a single run's eager values, the idle fetches of three workloads take most of two cores, and their reconnections much of what a
/// JVM needs to start.
const PATIENT_FETCHES: &[(&str, &str)] = &[("fetch.wait.max.ms", "250")];
const PATIENT_RECONNECTS: &[(&str, &str)] =
    &[("reconnect.backoff.ms", "100"), ("reconnect.backoff.max.ms", "500")];

impl Variable {
    pub(super) fn is_of_brokers(&self) -> bool {
        matches!(self.place, Place::Broker | Place::Cluster(_))
    }

    pub(super) fn is_later(&self) -> bool {
        matches!(self.on, On::Later | On::Tiered | On::LaterWithConsumerProtocol)
    }

    /// Whether it leaves its default without a draw. Half an hour has about a dozen later rounds, which is too few to leave to chance that
    /// their settings ever meet.
    fn is_owed(&self, audit: &Audit) -> bool {
        let runs = audit
            .outcomes()
            .filter(|(turn, one)| turn.drawn.contains_key(self.name) && one.inconclusive.is_none());
        self.is_later()
            && runs.count() < if self.is_of_brokers() { SURE_RUNS_OF_BROKERS } else { SURE_RUNS }
    }

    /// The value that takes the place of a drawn one. The later rounds are too few to repeat one value while another is untried.
    fn least_tried(&self, audit: &Audit, drawn: &'static str) -> &'static str {
        let runs = |value: &str| {
            let has_it = |turn: &&Turn| turn.drawn.get(self.name).is_some_and(|own| own == value);
            audit.turns.iter().filter(has_it).count()
        };
        let open = self.values.iter().filter(|value| !has_failed(audit, self.name, value));
        open.min_by_key(|value| (runs(value), **value != drawn)).map_or(drawn, |value| value)
    }

    /// Whether an audit may draw it for this plan.
    pub(super) fn is_open(&self, audit: &Audit, plan: &RunPlan) -> bool {
        let (driver, worker) = (plan.cluster.driver.as_str(), &plan.worker);
        let is_served = match self.on {
            On::Any => true,
            On::Known => plan.cluster.is_known(),
            On::Kafka => driver == "kafka",
            On::Later => driver == "kafka" && plan.cluster.upgrade_to.is_none(),
            On::LaterWithConsumerProtocol => [On::Later, On::ConsumerProtocol]
                .into_iter()
                .all(|on| Variable { on, ..*self }.is_open(audit, plan)),
            On::Tiered => plan.cluster.is_tiered(),
            On::ConsumerProtocol => {
                !worker.client.library.as_ref().is_some_and(|one| {
                    matches!(one.start, perjury_worker::driver::Start::Package(_))
                }) && audit.survey.as_ref().is_some_and(|survey| survey.has_consumer_protocol)
            }
        };
        let is_set = |name: &&str| match self.place {
            Place::Broker | Place::Topic => {
                plan.cluster.settings.expose().contains_key(*name)
                    || audit.given.iter().any(|given| given == name)
                    || worker
                        .workload
                        .topics(worker)
                        .iter()
                        .any(|one| one.configs.contains_key(*name))
            }
            Place::Client
                if *name == "group.protocol"
                    && self.name == *name
                    && worker.client.mixed_protocols =>
            {
                true
            }
            Place::Client => worker.client.properties.expose().contains_key(*name),
            Place::Run(_) | Place::Cluster(_) => audit.is_given(name),
        };
        is_served
            && (self.workloads.is_empty() || self.workloads.contains(&worker.workload))
            && !self.also.iter().chain([&self.name]).any(is_set)
    }

    fn set(&self, plan: &mut RunPlan, value: &str) -> Option<()> {
        let settings = match self.place {
            Place::Broker => plan.cluster.settings.expose_mut(),
            Place::Topic => &mut plan.worker.topic.configs,
            Place::Client => plan.worker.client.properties.expose_mut(),
            Place::Run(set) | Place::Cluster(set) => return set(plan, value),
        };
        settings.insert(self.name.into(), value.into());
        for (name, value) in self.with {
            settings.entry((*name).into()).or_insert_with(|| (*value).into());
        }
        Some(())
    }
}

/// Draws these variables for a plan, except where a value is `wanted`. Returns those that have left their defaults.
pub(super) fn draw(
    audit: &Audit,
    plan: &mut RunPlan,
    of_brokers: bool,
    wanted: &Values,
    rng: &mut impl Rng,
) -> Values {
    let mut drawn = Values::new();
    let is_due = |one: &&Variable| !one.is_later() || audit.is_in_later_rounds();
    for variable in VARIABLES.iter().filter(|one| one.is_of_brokers() == of_brokers).filter(is_due)
    {
        // Both numbers are always drawn, so that a setting of the user's changes no other.
        let (is_due, own) =
            (rng.random_ratio(variable.quarters, 4), variable.values.choose(rng).copied());
        let is_due = is_due || variable.is_owed(audit);
        let own =
            own.map(|own| if variable.is_later() { variable.least_tried(audit, own) } else { own });
        let own = own.filter(|value| is_due && !has_failed(audit, variable.name, value));
        let value = wanted.get(variable.name).map(String::as_str).or(own);
        if let Some(value) =
            value.filter(|value| *value != DEFAULT && variable.is_open(audit, plan))
            && variable.set(plan, value).is_some()
        {
            drawn.insert(variable.name.into(), value.into());
        }
    }
    drawn
}

/// Whether no run with this value has been conclusive, although there was one: the cluster or this machine may not support it.
pub(super) fn has_failed(audit: &Audit, name: &str, value: &str) -> bool {
    let has_it = |drawn: &Values| drawn.get(name).is_some_and(|own| own == value);
    let runs = Vec::from_iter(
        audit.outcomes().filter(|(turn, _)| has_it(&turn.drawn)).map(|(_, one)| one),
    );
    let is_useless = runs.iter().all(|one| one.inconclusive.is_some() && one.broken.is_empty());
    !runs.is_empty() && is_useless
}

/// Lets producers do without ids, unless the user or the workload demands them.
pub(super) fn forgo_idempotence(plan: &mut RunPlan) {
    if !plan.sources.contains_key("idempotence") && !plan.worker.workload.is_transactional() {
        plan.worker.client.idempotence = false;
    }
}

/// Gives a plan its share of the load of so many workloads, and transactions where they are optional.
pub(super) fn adapt(audit: &Audit, plan: &mut RunPlan, workloads: u32) {
    let is_known = plan.cluster.is_known();
    // A drawn limit is meant for the internal topics. Large batches of the workload would only be refused.
    let has_limit = |plan: &RunPlan| plan.cluster.settings.expose().contains_key(BATCH_LIMIT);
    if has_limit(plan) && !audit.bases.iter().any(has_limit) {
        plan.worker
            .topic
            .configs
            .entry("max.message.bytes".into())
            .or_insert_with(|| "1048588".into());
    }
    let worker = &mut plan.worker;
    if !audit.is_given("rate") {
        // The load on somebody's running cluster is theirs to raise.
        worker.rate *= if plan.cluster.outlives_runs() { 1.0 } else { 1.5 } / f64::from(workloads);
    }
    if workloads > 1 && !audit.is_given("concurrency") {
        worker.concurrency = worker.concurrency.div_ceil(2).max(6).min(worker.concurrency);
    }
    let properties = worker.client.properties.expose_mut();
    let reconnects = (plan.cluster.driver == "kafka").then_some(PATIENT_RECONNECTS);
    for related in reconnects.into_iter().chain([PATIENT_FETCHES]).filter(|_| workloads > 1) {
        if !related.iter().any(|(name, _)| properties.contains_key(*name)) {
            properties.extend(related.iter().map(|&(name, value)| (name.into(), value.into())));
        }
    }
    if worker.workload == Workload::Compacted
        && worker.client.idempotence
        && worker.concurrency >= 3
    {
        let is_served =
            |survey: &perjury_run::Survey| !survey.unsupported.contains_key(Workload::Txn.as_str());
        worker.transactions = is_known || audit.survey.as_ref().is_some_and(is_served);
        if worker.transactions && !plan.sources.contains_key("isolation_level") {
            worker.client.isolation_level = IsolationLevel::ReadCommitted;
        }
    }
}
