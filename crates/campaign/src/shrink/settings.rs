//! The settings in which a plan differs from a plain run, and the way back to their defaults.

use perjury_run::{Author, Clusters, RunPlan, Settings};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Places in a `plan.json`. None is a promise of the clients, such as `acks`: without it, a finding would be another.
const OF_CLIENTS: [&str; 17] = [
    "/burst",
    "/client/member_size",
    "/client/mixed_protocols",
    "/client/record_size",
    "/client/send_timeout_ms",
    "/client/varied_records",
    "/cluster/log_dirs",
    "/destructive_admin",
    "/fault_settings",
    "/first_offset",
    "/key_dist",
    "/poll_ratio",
    "/producer_epoch",
    "/round",
    "/shape",
    "/transaction_mix",
    "/transactions",
];

pub(super) const OF_BROKERS: &str = "/cluster/settings";

/// Only where Perjury starts the brokers. Elsewhere a property may be what encrypts a login.
const TABLES: [&str; 3] = ["/client/properties", OF_BROKERS, "/topic/configs"];

/// The plan that `perjury run` makes for the same kind of cluster and the same workload.
pub(super) fn plain(plan: &RunPlan) -> Option<RunPlan> {
    let cluster = if plan.cluster.driver == "testbed" { "testbed" } else { "kafka" };
    let settings = Settings {
        cluster: Some(cluster.into()),
        workload: Some(plan.worker.workload),
        ..Settings::default()
    };
    settings.resolve(None, plan.worker.seed, Clusters::default().for_author(Author::User)).ok()
}

/// After how long the controller fences a silent broker, on the Apache Kafka that Perjury starts.
pub(super) fn session_timeout_ms(plan: &RunPlan) -> Option<u64> {
    const NAME: &str = "broker.session.timeout.ms";
    let preset = plan.cluster.presets().remove(NAME)?;
    plan.cluster.settings.expose().get(NAME).unwrap_or(&preset).parse().ok()
}

/// Properties with the same first word go together, as timers that have to fit each other do.
fn family(table: &str, name: &str) -> String {
    format!("{table}/{}.*", name.split('.').next().unwrap_or(name))
}

/// The places and the families of properties that do not have their defaults.
pub(super) fn unusual(plan: &RunPlan) -> Vec<String> {
    let (own, usual) = (json!(plan), json!(plain(plan)));
    let mut all = BTreeSet::from_iter(
        OF_CLIENTS.into_iter().filter(|at| own.pointer(at) != usual.pointer(at)).map(str::to_owned),
    );
    for table in TABLES.into_iter().filter(|_| plan.cluster.is_known()) {
        let entries = own.pointer(table).and_then(Value::as_object).into_iter().flatten();
        let differing = entries.filter(|(name, value)| {
            usual.pointer(table).and_then(|all| all.get(name)) != Some(value)
        });
        all.extend(differing.map(|(name, _)| family(table, name)));
    }
    all.into_iter().collect()
}

/// The plan with the defaults of these.
pub(super) fn reset(plan: &RunPlan, places: &[String]) -> Option<RunPlan> {
    let (mut own, usual) = (json!(plan), json!(plain(plan)?));
    for place in places {
        let (parent, field) = place.rsplit_once('/')?;
        let is_meant = |name: &str| name == field || family(parent, name) == *place;
        let Some(Value::Object(fields)) = own.pointer_mut(parent) else { continue };
        fields.retain(|name, _| !is_meant(name));
        let defaults = usual.pointer(parent).and_then(Value::as_object).into_iter().flatten();
        fields.extend(
            defaults
                .filter(|(name, _)| is_meant(name))
                .map(|(name, value)| (name.clone(), value.clone())),
        );
    }
    let mut smaller: RunPlan = serde_json::from_value(own).ok()?;
    // The time for recovery follows from the timeouts, unless the user has set it.
    let least = plain(plan)?.worker.recovery_limit_ms;
    let derived = |plan: &RunPlan| least.max(perjury_worker::recovery::timeouts_ms(&plan.worker));
    if plan.worker.recovery_limit_ms == derived(plan) {
        smaller.worker.recovery_limit_ms = derived(&smaller);
    }
    Some(smaller)
}

/// Removes what has no effect on a single run with a written schedule.
pub(super) fn tidy(plan: &mut RunPlan) {
    plan.survey = false;
    if let Some(RunPlan { worker, .. }) = plain(plan) {
        (plan.worker.nemesis_interval_ms, plan.worker.fault_duration_ms) =
            (worker.nemesis_interval_ms, worker.fault_duration_ms);
        if plan.round.is_some() {
            plan.worker.topic.topic = worker.topic.topic;
        }
    }
    // In a round, faults of requests and of brokers do not wait for each other.
    let kinds = BTreeSet::from_iter(plan.worker.schedule.iter().map(|one| one.is_of_requests()));
    plan.round =
        plan.round.take().filter(|_| kinds.len() > 1).map(|_| perjury_run::InRound::default());
}
