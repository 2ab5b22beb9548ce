//! The settings in which a plan differs from a plain run, and the way back to their defaults.
//!
//! A setting is named as in plans. A family of properties is named by its table and its first word: `/cluster/settings/log.*`.

use perjury_run::{Pair, RunPlan, Settings};
use std::collections::BTreeSet;

/// The place of a run in its audit's round. It is no setting, but goes away with them.
const ROUND: &str = "round";

pub(super) const OF_BROKERS: &str = "/cluster/settings";

/// The tables of properties, each with its name.
fn tables(settings: &mut Settings) -> [(&'static str, &mut Option<Vec<Pair>>); 3] {
    let Settings { properties, cluster_set, topic_set, .. } = settings;
    [("/client/properties", properties), (OF_BROKERS, cluster_set), ("/topic/configs", topic_set)]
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

/// The settings and the families of properties that do not have their defaults.
pub(super) fn unusual(plan: &RunPlan) -> Vec<String> {
    let mut all = BTreeSet::from_iter(
        Settings::declared().filter(|one| one.shrinks).map(|one| one.name.to_owned()),
    );
    all.insert(ROUND.to_owned());
    // Only where Perjury starts the brokers. Elsewhere a property may be what encrypts a login.
    for (table, pairs) in
        tables(&mut plan.settings()).into_iter().filter(|_| plan.cluster.is_known())
    {
        all.extend(pairs.iter().flatten().map(|pair| family(table, &pair.key)));
    }
    // A setting that cannot go alone may go together with others.
    all.retain(|name| reset(plan, std::slice::from_ref(name)).as_ref() != Some(plan));
    all.into_iter().collect()
}

/// The plan with the defaults of these, unless it is refused.
pub(super) fn reset(plan: &RunPlan, names: &[String]) -> Option<RunPlan> {
    let smaller = plan.changed(|settings| {
        for (table, pairs) in tables(settings) {
            pairs
                .iter_mut()
                .for_each(|pairs| pairs.retain(|pair| !names.contains(&family(table, &pair.key))));
        }
        for name in names.iter().filter(|name| !name.ends_with('*')) {
            *settings = settings.without(name);
        }
    });
    let mut smaller = smaller.ok()?;
    smaller.round.take_if(|_| names.iter().any(|name| name == ROUND));
    Some(smaller)
}

/// Removes what has no effect on a single run with a written schedule.
pub(super) fn tidied(plan: &RunPlan) -> Option<RunPlan> {
    let mut plan = plan
        .changed(|settings| (settings.nemesis_interval, settings.fault_duration) = (None, None))
        .ok()?;
    plan.survey = false;
    if plan.round.is_some() {
        plan.worker.topic.topic = format!("perjury-{}", plan.worker.workload.as_str());
    }
    // In a round, faults of requests and of brokers do not wait for each other.
    let kinds = BTreeSet::from_iter(plan.worker.schedule.iter().map(|one| one.is_of_requests()));
    plan.round =
        plan.round.take().filter(|_| kinds.len() > 1).map(|_| perjury_run::InRound::default());
    Some(plan)
}
