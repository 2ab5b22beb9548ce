//! Preflight checks of a plan: what cannot work is refused, and what will show less than it seems to is reported.

use crate::console::Console;
use crate::execute::RunError;
use crate::hidden_bugs::hidden_bugs;
use crate::plan::RunPlan;
use crate::{attached, drivers, permissions};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use perjury_cluster::doctor::{Finding, Severity};
use perjury_cluster::environment::{UnknownSyncs, check_file_system};
use perjury_cluster::privileges::privileges;
use perjury_cluster::{ClusterOptions, Driver, LikelyCause, Placement, RunContext, Trigger};
use perjury_worker::plan::{Action, WorkerPlan};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// By how many milliseconds a time limit is raised to see whether it would do, and how often.
const LONGER: (u64, u32) = (5_000, 200);

/// How often the nodes of somebody's cluster are asked for metadata if no election has to be timed.
const AT_EASE: Duration = Duration::from_millis(500);

/// How long a broker has to be silent until a watch takes it for absent. Kafka's controller waits for nine seconds by default.
const ABSENT: Duration = Duration::from_secs(10);

/// Files, pipes and sockets that a run has open besides those of its clients; of each client; and of each for every broker.
const DESCRIPTORS: u64 = 100;
const DESCRIPTORS_A_CLIENT: u64 = 12;
const DESCRIPTORS_A_BROKER: u64 = 4;
/// Clients that look at the cluster or read it back.
const CLIENTS_BESIDE: u64 = 4;

/// Makes the driver for the runs of these plans, which have one cluster.
pub(crate) async fn prepare(
    (first, plans): (&RunPlan, &[&RunPlan]),
    this: &Path,
    mut context: RunContext,
    console: &dyn Console,
) -> Result<(Arc<dyn Driver>, ClusterOptions), RunError> {
    let mut options = drivers::options(&first.cluster, &first.worker.client)?;
    let topics: Option<Vec<_>> = plans.iter().map(|plan| attached::own_topics(plan)).collect();
    context.topics = topics.map(|all| Vec::from_iter(BTreeSet::from_iter(all.concat())));
    context.answer_limit = first.watch.as_ref().map(|_| ABSENT);
    options.probe =
        drivers::probe(options.probe.security(), context.topics.clone(), context.answer_limit);
    options.bootstrap = first.bootstrap_of_watch().into_iter().map(str::to_owned).collect();
    if first.cluster.outlives_runs() && plans.iter().all(|plan| plan.worker.nemesis.is_empty()) {
        options.poll_interval = AT_EASE;
    }
    // Later rounds may wait for any event.
    let has_more = first.round.is_some() && !first.cluster.outlives_runs();
    let mut triggers = plans.iter().flat_map(|plan| plan.worker.triggers());
    if triggers.any(Trigger::is_on_the_wire) || (has_more && first.cluster.placement.proxy) {
        options.tripwire = Some(Arc::default());
        context.tripwire.clone_from(&options.tripwire);
    }
    drivers::fetch(&first.cluster, console).await?;
    Ok((drivers::driver(&first.cluster, &first.worker.client, this, context).await?, options))
}

/// Completes a plan with what its cluster decides, and checks that it can run beside so many other clients. The checks of the cluster
/// itself are made only where it `is_new`: the ports of one that runs are taken.
pub(crate) async fn admit(
    plan: &mut RunPlan,
    driver: &dyn Driver,
    is_new: bool,
    other_clients: u32,
) -> Result<(), RunError> {
    attached::adapt(plan, driver).await.map_err(RunError::Preflight)?;
    crate::watch::adopt_topic(plan, driver).await?;
    let mut findings = Vec::new();
    // Only a new topic needs all brokers.
    if is_new && plan.lasting_topic().is_none() {
        findings.extend(driver.preflight().await.into_iter().chain(too_few_brokers(plan, driver)));
    }
    let problems: Vec<String> = (findings.into_iter())
        .chain(permissions::denials(plan, driver).await)
        .filter(|finding| finding.severity == Severity::Error)
        .map(|finding| format!("{}; to fix: {}", finding.what, finding.fix))
        .chain(refused_faults(plan, driver))
        .chain(few_descriptors(plan, other_clients))
        .collect();
    if !problems.is_empty() {
        return Err(RunError::Preflight(problems.join("\n")));
    }
    crate::existing_topics::refuse_topics_of_others(plan, driver).await
}

/// Why faults of the plan cannot be injected: by this driver, or on this machine. Tries what the
/// plan's placement needs, which takes about half a second where it needs anything.
fn refused_faults(plan: &RunPlan, driver: &dyn Driver) -> Vec<String> {
    let asked = plan.worker.fault_kinds();
    let nodes = driver.local_nodes().filter(|_| plan.cluster.placement != Placement::default());
    let machine = nodes.map(privileges).unwrap_or_default();
    let mut refused = Vec::new();
    if nodes.is_some()
        && plan.cluster.placement.namespaces
        && let Err(why) = perjury_cluster::privileges::namespaces()
    {
        refused.push(format!("nodes cannot have network namespaces: {why}"));
    }
    for fault in asked {
        let here = machine.iter().find(|(other, _)| *other == fault);
        let here = here.map_or(&Ok(()), |(_, outcome)| outcome);
        if let Err(why) = driver.supports(fault) {
            refused.push(format!("{} cannot inject {fault}: {why}", driver.name()));
        } else if let Err(why) = here {
            refused.push(format!("this machine cannot inject {fault}: {why}"));
        }
    }
    refused
}

/// Why the power losses of a plan will only be kills, if its brokers keep their data in this folder.
pub(crate) fn unknown_syncs(plan: &RunPlan, run_dir: &Path) -> Option<UnknownSyncs> {
    let is_local = !plan.cluster.outlives_runs() && !plan.cluster.is_found();
    (is_local && plan.cluster.placement.disk_mib.is_none())
        .then(|| check_file_system(run_dir).err())?
}

/// Why topics cannot have as many replicas as the plan says, where the cluster has too few brokers.
pub fn too_few_brokers(plan: &RunPlan, driver: &dyn Driver) -> Option<Finding> {
    let (replicas, brokers) = (plan.worker.topic.replication_factor, driver.nodes().len());
    let enough = usize::try_from(replicas).is_ok_and(|replicas| replicas <= brokers);
    let s = if brokers == 1 { "" } else { "s" };
    (!enough).then(|| {
        let what =
            format!("topics need {replicas} replicas, but this cluster has {brokers} broker{s}");
        let fix = format!(
            "give --replication-factor {brokers}, in a plan replication_factor = {brokers}"
        );
        Finding::new(Severity::Error, LikelyCause::known("few-brokers", what, fix))
    })
}

/// Why a run of this plan would run out of files and sockets; nothing when it may have enough. Takes as many as it needs
/// where this user may.
fn few_descriptors(plan: &RunPlan, other_clients: u32) -> Option<String> {
    let clients = u64::from(plan.worker.concurrency + other_clients) + CLIENTS_BESIDE;
    let of_client = DESCRIPTORS_A_CLIENT + DESCRIPTORS_A_BROKER * u64::from(plan.cluster.nodes);
    let needed = DESCRIPTORS + clients * of_client;
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).ok()?;
    if soft >= needed || setrlimit(Resource::RLIMIT_NOFILE, needed, hard).is_ok() {
        return None;
    }
    Some(format!(
        "this process may have {hard} files and sockets open at a time, and {needed} are needed; to fix: raise the limit \
         (`ulimit -n {needed}`), or use fewer clients (--concurrency)"
    ))
}

/// What a user should know before waiting for a run of this plan: why it may show less than it seems to ask for.
#[must_use]
pub fn warnings(plan: &RunPlan) -> Vec<String> {
    let skipped = &plan.worker.client.skipped;
    let skipped = (!skipped.is_empty())
        .then(|| format!("client properties without effect here: {}", skipped.join(", ")));
    let is_external = plan.cluster.outlives_runs() || plan.cluster.is_found();
    let unplaced = (is_external && plan.cluster.placement.namespaces).then(|| {
        "network namespaces serve only clusters whose processes Perjury starts".to_owned()
    });
    skipped
        .into_iter()
        .chain(plan.without_effect.iter().cloned())
        .chain(unplaced)
        .chain(never_injected(plan))
        .chain(hidden_bugs(plan))
        .collect()
}

/// A message that lists the requested kinds of faults that do not fit into the time limit, and suggests one that would do. A
/// run that lacks one of them is never valid, so users should know in advance.
fn never_injected(plan: &RunPlan) -> Option<String> {
    let missing = |worker: &WorkerPlan| -> Vec<Action> {
        let injected = |kind: &Action| worker.schedule.iter().any(|fault| fault.f == *kind);
        worker.nemesis.iter().copied().filter(|kind| !injected(kind)).collect()
    };
    let left_out = missing(&plan.worker);
    // Sequences of raw requests choose the times of their restarts themselves.
    let has_schedule = plan.scenario.is_none() && !plan.worker.workload.sends_raw_requests();
    if !has_schedule || left_out.is_empty() {
        return None;
    }
    let mut longer = plan.worker.clone();
    let (step, tries) = LONGER;
    let enough = (0..tries).find_map(|_| {
        longer.time_limit_ms += step;
        longer.schedule_faults();
        missing(&longer).is_empty().then(|| Duration::from_millis(longer.time_limit_ms))
    });
    let names: Vec<&str> = left_out.iter().map(|kind| kind.as_str()).collect();
    let remedy = enough.map_or_else(String::new, |limit| {
        let limit = humantime::format_duration(limit).to_string().replace(' ', "");
        format!("--time-limit {limit} would do, or ")
    });
    Some(format!(
        "there is no time for {}, and without it the verdict cannot be valid: {remedy}a shorter --nemesis-interval or \
         --fault-duration",
        names.join(", "),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::{Author, Clusters};
    use crate::settings::Settings;

    #[test]
    fn kinds_of_faults_without_time_are_named_with_a_time_limit_that_does() {
        let describe = |limit: &str| {
            let text = format!(
                "nemesis = [\"kill\", \"pause\", \"restart\"]\ntime_limit = \"{limit}\"\nnemesis_interval = \"10s\""
            );
            let settings: Settings = toml::from_str(&text).unwrap();
            never_injected(
                &settings.resolve(None, 7, Clusters::default().for_author(Author::User)).unwrap(),
            )
        };
        let sentence = describe("12s").unwrap();
        let (_, rest) = sentence.split_once("--time-limit ").unwrap();
        let (enough, _) = rest.split_once(" would do").unwrap();
        assert_eq!(describe(enough), None, "{sentence}");
        assert_eq!(sentence.matches("kill").count() + sentence.matches("pause").count(), 1);
    }
}
