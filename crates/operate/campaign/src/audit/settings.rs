//! Draws the values that the declarations of settings list, and leaves alone what the user has set.

use super::{Audit, Turn, rounds};
use perjury_history::IsolationLevel;
use perjury_run::{BATCH_LIMIT, Clients, ClusterPlan, Declared, Pair, RunPlan, Settings};
use perjury_worker::driver::Start;
use perjury_worker::options::{Draw, On};
use perjury_worker::plan::Workload;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;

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

/// The settings that are tables of Kafka's own properties.
pub(super) const OF_BROKERS: &str = "cluster_set";
pub(super) const OF_TOPIC: &str = "topic_set";
pub(super) const OF_CLIENTS: &str = "properties";

/// Something that an audit varies: a setting, or one key of a setting that is a table.
#[derive(Debug)]
pub(super) struct Variable {
    /// Its name in scorecards and written schedules.
    pub(super) name: String,
    pub(super) setting: Declared,
    pub(super) draw: &'static Draw,
}

pub(super) static VARIABLES: LazyLock<Vec<Variable>> = LazyLock::new(|| {
    let variable = |setting: Declared, draw: &'static Draw| {
        let name = match draw.key {
            Some(key) if [OF_BROKERS, OF_TOPIC, OF_CLIENTS].contains(&setting.name) => {
                key.to_owned()
            }
            Some(key) => format!("{}.{key}", setting.name),
            None => setting.name.to_owned(),
        };
        Variable { name, setting, draw }
    };
    let mut all = Vec::from_iter(
        Settings::declared().flat_map(|one| one.draws.iter().map(move |draw| variable(one, draw))),
    );
    // Scorecards list them in this order. The client library comes before the settings that only some libraries take.
    let first = [OF_BROKERS, OF_TOPIC, "client", OF_CLIENTS];
    let place = |one: &Variable| {
        first.iter().position(|name| *name == one.setting.name).unwrap_or(first.len())
    };
    all.sort_by_key(|one| (one.draw.is_later, place(one)));
    all
});

impl Variable {
    /// Whether it leaves its default without a draw. Half an hour has about a dozen later rounds, which is too few to leave to chance that
    /// their settings ever meet.
    fn is_owed(&self, audit: &Audit) -> bool {
        let runs = audit.outcomes().filter(|(turn, one)| {
            turn.drawn.contains_key(&self.name) && one.inconclusive.is_none()
        });
        self.draw.is_later
            && runs.count()
                < if self.setting.is_of_brokers { SURE_RUNS_OF_BROKERS } else { SURE_RUNS }
    }

    /// The value that takes the place of a drawn one. The later rounds are too few to repeat one value while another is untried.
    fn least_tried(&self, audit: &Audit, drawn: &'static str) -> &'static str {
        let runs = |value: &str| {
            let has_it = |turn: &&Turn| turn.drawn.get(&self.name).is_some_and(|own| own == value);
            audit.turns.iter().filter(has_it).count()
        };
        let open = self.draw.values.iter().filter(|value| !has_failed(audit, &self.name, value));
        open.min_by_key(|value| (runs(value), **value != drawn)).map_or(drawn, |value| value)
    }

    /// Whether it is meant for the cluster, the client and the workload of this plan, and the user has left it open.
    pub(super) fn is_open(&self, audit: &Audit, plan: &RunPlan) -> bool {
        let (draw, worker, can) = (self.draw, &plan.worker, plan.cluster.capabilities());
        let speaks_consumer_protocol = !worker
            .client
            .library
            .as_ref()
            .is_some_and(|one| matches!(one.start, Start::Package(_)))
            && audit.survey.as_ref().is_some_and(|survey| survey.has_consumer_protocol);
        let is_set = |name: &str| match self.setting.name {
            OF_BROKERS | OF_TOPIC => {
                plan.cluster.settings.expose().contains_key(name)
                    || audit.given.iter().any(|given| given == name)
                    || worker
                        .workload
                        .topics(worker)
                        .iter()
                        .any(|one| one.configs.contains_key(name))
            }
            OF_CLIENTS => worker.client.properties.expose().contains_key(name),
            _ => audit.is_given(name),
        };
        (draw.on == On::Any || can.has_kafka_internals)
            && (audit.is_of_library() || !draw.is_of_library)
            && !(draw.is_later && plan.cluster.upgrade_to.is_some())
            && (speaks_consumer_protocol || !draw.needs_consumer_protocol)
            && (draw.workloads.is_empty() || draw.workloads.contains(&worker.workload))
            && !is_set(&self.name)
            && !draw.unless.iter().any(|name| is_set(name))
    }

    /// The plan with this value, or the reason why the settings are refused.
    pub(super) fn set(&self, plan: &RunPlan, value: &str) -> Result<RunPlan, String> {
        let typed = serde_json::from_str(value).unwrap_or_else(|_| Value::from(value));
        let table = |key: &str| {
            let companions =
                self.draw.with.iter().map(|&(name, value)| (name.to_owned(), value.into()));
            Value::Object(Map::from_iter(companions.chain([(key.to_owned(), value.into())])))
        };
        let drawn = json!({ self.setting.name: self.draw.key.map_or(typed, table) });
        let drawn: Settings = serde_json::from_value(drawn).map_err(|why| why.to_string())?;
        // A companion gives way to a value that is already set. Other values replace the plan's defaults.
        plan.changed(|settings| {
            *settings =
                if self.draw.with.is_empty() { settings.with(&drawn) } else { drawn.with(settings) }
        })
    }
}

/// Whether two clusters differ at most in where their nodes run.
fn is_same(one: &ClusterPlan, other: &ClusterPlan) -> bool {
    *one == ClusterPlan { placement: one.placement, ..other.clone() }
}

/// Draws the variables of the brokers or of one run for a plan, except where a value is `wanted`. Returns the values that have left
/// their defaults.
pub(super) fn draw(
    audit: &Audit,
    plan: &mut RunPlan,
    of_brokers: bool,
    wanted: &Values,
    rng: &mut impl RngExt,
) -> Values {
    let (mut drawn, is_later) = (Values::new(), rounds::waiting(audit) == 0);
    let is_due = |one: &&Variable| {
        one.setting.is_of_brokers == of_brokers
            && (is_later || !one.draw.is_later)
            && (audit.is_of_library() || !one.draw.is_of_library)
    };
    for variable in VARIABLES.iter().filter(is_due) {
        let draw = variable.draw;
        // Both numbers are always drawn, so that a setting of the user's changes no other.
        let (is_due, own) = (rng.random_ratio(draw.quarters, 4), draw.values.choose(rng).copied());
        let is_due = is_due || variable.is_owed(audit);
        let own = own.map(|own| if draw.is_later { variable.least_tried(audit, own) } else { own });
        let own = own.filter(|value| is_due && !has_failed(audit, &variable.name, value));
        let value = wanted.get(&variable.name).map(String::as_str).or(own);
        if let Some(value) = value.filter(|value| *value != DEFAULT)
            && variable.is_open(audit, plan)
            && (draw.when)(&plan.worker, &plan.cluster.facts())
            && let Ok(changed) = variable.set(plan, value)
            // The runs of a round share a cluster, so none of them can change it.
            && (of_brokers || is_same(&changed.cluster, &plan.cluster))
        {
            *plan = changed;
            drawn.insert(variable.name.clone(), value.into());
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

/// Changes the settings of a plan, unless the new settings are refused.
pub(super) fn change(plan: &mut RunPlan, edit: impl FnOnce(&mut Settings)) {
    match plan.changed(edit) {
        Ok(changed) => *plan = changed,
        Err(why) => tracing::debug!(%why, "the audit leaves the settings of a run as they are"),
    }
}

/// Lets producers do without ids, unless the user or the workload demands them.
pub(super) fn forgo_idempotence(plan: &mut RunPlan) {
    if !plan.sources.contains_key("idempotence") {
        change(plan, |settings| settings.idempotence = Some(false));
    }
}

/// Gives a plan its share of the load of so many workloads, and transactions where they are optional.
pub(super) fn adapt(audit: &Audit, plan: &mut RunPlan, workloads: u32) {
    let (can, worker) = (plan.cluster.capabilities(), &plan.worker);
    let mut own = Settings::default();
    // A drawn limit is meant for the internal topics. Large batches of the workload would only be refused.
    let has_limit = |plan: &RunPlan| plan.cluster.settings.expose().contains_key(BATCH_LIMIT);
    if has_limit(plan)
        && !audit.bases.iter().any(has_limit)
        && !worker.topic.configs.contains_key("max.message.bytes")
    {
        own.topic_set = Some(vec![Pair::new("max.message.bytes", "1048588")]);
    }
    if !audit.is_given("rate") {
        // The load on somebody's running cluster is theirs to raise.
        own.rate =
            Some(worker.rate * (if can.outlives_runs { 1.0 } else { 1.5 } / f64::from(workloads)));
    }
    if workloads > 1 && !audit.is_given("concurrency") {
        own.concurrency =
            Some(Clients::Number(worker.concurrency.div_ceil(2).max(6).min(worker.concurrency)));
    }
    let reconnects = can.has_kafka_internals.then_some(PATIENT_RECONNECTS);
    for related in reconnects.into_iter().chain([PATIENT_FETCHES]).filter(|_| workloads > 1) {
        if !related.iter().any(|(name, _)| worker.client.properties.expose().contains_key(*name)) {
            own.properties
                .get_or_insert_default()
                .extend(related.iter().map(|(name, value)| Pair::new(name, value)));
        }
    }
    change(plan, |settings| *settings = settings.with(&own));
    let is_served =
        |survey: &perjury_run::Survey| !survey.unsupported.contains_key(Workload::Txn.as_str());
    if plan.worker.workload.check_option("transactions").is_ok()
        && (can.is_known || audit.survey.as_ref().is_some_and(is_served))
    {
        let is_isolation_open = !plan.sources.contains_key("isolation_level");
        change(plan, |settings| {
            settings.options.transactions = Some(true);
            if is_isolation_open {
                settings.isolation_level = Some(IsolationLevel::ReadCommitted);
            }
        });
    }
}
