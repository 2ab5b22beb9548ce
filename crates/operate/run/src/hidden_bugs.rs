//! Bugs of the testbed that are switched on, although the plan lacks what they need to show, or rules them out.

use crate::plan::RunPlan;
use perjury_history::{Acks, IsolationLevel};
use perjury_testbed::{Bug, ClientNeed};
use perjury_worker::plan::{FaultType, PlannedFault, Shape, Target, WorkerPlan, Workload};

/// A sentence for each such bug, which says what it needs.
pub(crate) fn hidden_bugs(plan: &RunPlan) -> Vec<String> {
    let sentence = |bug: Bug| {
        let lacking = lacking(bug, &plan.worker);
        (!lacking.is_empty()).then(|| {
            format!("The bug {bug} may not show in this run: it needs {}.", lacking.join(" and "))
        })
    };
    bugs(plan).filter_map(sentence).collect()
}

/// Refuses a bug that the settings rule out, since a valid run would then seem to have missed it.
///
/// # Errors
/// A message with the bug and the setting that it needs.
pub(crate) fn refuse_inert_bugs(plan: &RunPlan) -> Result<(), String> {
    match bugs(plan).find_map(|bug| Some((bug, ruled_out(bug, plan)?))) {
        Some((bug, need)) => {
            Err(format!("the bug {bug} cannot take effect with these settings: it needs {need}"))
        }
        None => Ok(()),
    }
}

fn bugs(plan: &RunPlan) -> impl Iterator<Item = Bug> {
    plan.cluster.bugs.iter().filter_map(|name| name.parse().ok())
}

/// The setting without which the bug certainly does no harm, if the plan lacks it.
fn ruled_out(bug: Bug, plan: &RunPlan) -> Option<String> {
    let worker = &plan.worker;
    // Their producers are idempotent and wait for all replicas, whatever the plan says.
    let is_transactional = worker.workload.is_transactional();
    // A single replica still has an unsynced tail to acknowledge or to serve, which other faults can take away.
    let keeps_tail = |name: &str| ["none", "noop", "kill", "kill-all", "pause"].contains(&name);
    let mut faults = worker.nemesis.iter().copied().chain(worker.schedule.iter().map(|one| one.f));
    let may_lose_tail = matches!(bug, Bug::AckBeforeReplication | Bug::ExposeUncommitted)
        && !faults.all(|fault| keeps_tail(fault.as_str()));
    if bug.needs_replicas() && !may_lose_tail {
        if plan.cluster.nodes == 1 {
            return Some("more than one node".into());
        }
        // The topics of the coordinators are replicated even if the workload's is not.
        let is_plain = matches!(worker.workload, Workload::Queue | Workload::ListOffsets);
        if worker.topic.replication_factor == 1 && is_plain && shows_without_coordinator(bug) {
            return Some("a replication factor above 1".into());
        }
    }
    let is_certain = |need: &ClientNeed| match need {
        ClientNeed::AcksAll | ClientNeed::Idempotence => !is_transactional,
        ClientNeed::ClassicGroups => true,
        // Some clients of a workload pipeline, or read committed, by themselves.
        ClientNeed::Pipelining | ClientNeed::ReadCommitted => false,
    };
    let mut certain = bug.needs().clients.into_iter().filter(is_certain);
    certain.find(|need| !meets(worker, *need)).map(|need| need.to_string())
}

fn shows_without_coordinator(bug: Bug) -> bool {
    bug.needs().workloads.iter().any(|name| ["queue", "list-offsets"].contains(name))
}

/// What the bug needs and the plan does not have.
fn lacking(bug: Bug, plan: &WorkerPlan) -> Vec<String> {
    let needs = bug.needs();
    let mut lacking = Vec::new();
    // Every workload sends and polls, which is all that `queue` does.
    let fits = |name: &&str| [plan.workload.as_str(), Workload::Queue.as_str()].contains(name);
    if !needs.workloads.iter().any(fits) {
        lacking.push(format!("--workload {}", needs.workloads.join(" or ")));
    }
    let mut faults = needs.faults.iter().filter_map(|name| name.parse().ok());
    let armed = if plan.disarmed { " without --disarm" } else { "" };
    if bug.is_narrow() {
        if !aims_at(plan, bug) {
            lacking.push(format!("faults such as {}{armed}", bug.schedule_options()));
        }
    } else if !needs.faults.is_empty() && !faults.any(|kind| injects(plan, kind)) {
        lacking.push(format!("--faults {}{armed}", needs.faults.join(" or ")));
    }
    let unmet = needs.clients.into_iter().filter(|need| !meets(plan, *need));
    lacking.extend(unmet.map(|need| need.to_string()));
    lacking
}

/// Whether the plan has the faults of a narrow bug's schedule, in their order and on their events.
fn aims_at(plan: &WorkerPlan, bug: Bug) -> bool {
    let mut planned = plan.schedule.iter();
    let mut wanted = bug.schedule().into_iter().filter_map(|one| one.parse::<PlannedFault>().ok());
    !plan.disarmed
        && wanted.all(|wanted| planned.any(|fault| (fault.f, fault.on) == (wanted.f, wanted.on)))
}

/// Whether the plan injects this fault, under its name or under another: `kill-all` is a `kill` of `all`.
fn injects(plan: &WorkerPlan, kind: FaultType) -> bool {
    let target = match kind {
        FaultType::KillAll => Some(Target::All),
        FaultType::IsolateLeader => Some(Target::Leader),
        _ => None,
    };
    let is_same = |fault: &PlannedFault| {
        fault.f.injection() == kind.injection() && target.is_none_or(|aim| aim == fault.target)
    };
    !plan.disarmed && (plan.nemesis.contains(&kind.into()) || plan.schedule.iter().any(is_same))
}

fn meets(plan: &WorkerPlan, need: ClientNeed) -> bool {
    let client = &plan.client;
    match need {
        ClientNeed::AcksAll => client.acks == Acks::All,
        ClientNeed::Idempotence => client.idempotence,
        ClientNeed::Pipelining => plan.shape != Shape::OneByOne && plan.burst > 1,
        ClientNeed::ReadCommitted => client.isolation_level == IsolationLevel::ReadCommitted,
        ClientNeed::ClassicGroups => client
            .properties
            .expose()
            .get("group.protocol")
            .is_none_or(|protocol| protocol != "consumer"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::{Author, Clusters};
    use crate::settings::Settings;

    fn resolved(bug: &str, toml: &str) -> Result<RunPlan, String> {
        let settings: Settings = toml::from_str(&format!("bugs = ['{bug}']\n{toml}")).unwrap();
        settings.resolve(None, 1, Clusters::default().for_author(Author::User))
    }

    fn said(bug: &str, toml: &str) -> String {
        hidden_bugs(&resolved(bug, toml).unwrap()).concat()
    }

    #[test]
    fn a_bug_that_the_settings_rule_out_is_refused() {
        let consumer = "workload = 'group'\nproperties = { 'group.protocol' = 'CONSUMER' }";
        for (bug, toml, needed) in [
            ("double-assignment", consumer, "group.protocol=classic"),
            ("ack-before-replication", "acks = '1'", "acks=all"),
            ("duplicate-on-retry", "idempotence = false", "enable.idempotence=true"),
            ("ack-before-replication", "nodes = 1", "more than one node"),
            ("stale-group-state", "nodes = 1", "more than one node"),
            ("divergent-logs", "replication_factor = 1", "a replication factor above 1"),
        ] {
            let refusal = resolved(bug, toml).unwrap_err();
            assert!(refusal.ends_with(&format!("settings: it needs {needed}")), "{refusal}");
        }
    }

    #[test]
    fn a_bug_that_may_still_take_effect_is_not_refused() {
        for (bug, toml) in [
            ("offset-reuse", "nodes = 1"),
            ("ack-before-replication", "nodes = 1\nnemesis = ['power-loss']"),
            ("unclean-failover", "workload = 'group'\nreplication_factor = 1"),
        ] {
            assert_eq!(resolved(bug, toml).err(), None, "{bug}");
        }
    }

    #[test]
    fn a_stored_plan_with_such_a_bug_runs_with_a_warning() {
        let mut stored = resolved("corrupt-record", "idempotence = false").unwrap();
        stored.cluster.bugs = vec!["duplicate-on-retry".into()];
        assert!(hidden_bugs(&stored).concat().ends_with("enable.idempotence=true."));
    }

    #[test]
    fn what_a_bug_lacks_is_named() {
        let aimed = format!("faults such as {}", Bug::IsrJoinsBehind.schedule_options());
        for (bug, toml, needed) in [
            ("torn-end-txn", "", "--workload txn"),
            ("isr-joins-behind", "", aimed.as_str()),
            ("commit-lost", "nemesis = ['pause']", "--workload group and --faults kill"),
            ("forget-unsynced", "target = ['leader']", "--faults kill-all"),
            ("offset-reuse", "disarm = true", "--faults kill without --disarm"),
            ("batch-cut", "shape = 'one-by-one'", "producers that pipeline"),
        ] {
            let said = said(bug, toml);
            assert!(said.ends_with(&format!("it needs {needed}.")), "{bug}: {said}");
        }
    }

    #[test]
    fn nothing_is_said_of_a_bug_that_has_what_it_needs() {
        for bug in Bug::ALL {
            let needs = bug.needs();
            let (workload, fault) = (needs.workloads[0], needs.faults.first().unwrap_or(&"none"));
            let faults = if bug.is_narrow() {
                format!("schedule = {:?}", bug.schedule())
            } else {
                format!("nemesis = ['{fault}']")
            };
            let toml = format!("workload = '{workload}'\n{faults}");
            assert_eq!(said(bug.name(), &toml), "");
        }
        assert_eq!(said("forget-unsynced", "schedule = ['kill all at 3s for 2s']"), "");
        assert_eq!(said("ack-before-replication", "workload = 'txn'"), "");
    }
}
