//! Named runs: `perjury run --plan NAME`, and `named_plan` in a plan file.
//!
//! Except for `raft-failover`, whose steps wait for each other, these are schedules of overlapping faults: sequences that
//! make Apache Kafka lose acknowledged records where its configuration allows that.

use crate::plan::{RunPlan, Scenario};
use crate::settings::Settings;
use crate::values::{Clients, Pair, Span};
use perjury_history::Acks;
use perjury_worker::plan::{FaultType, Shape, Target};
use std::time::Duration;

/// A named run.
#[derive(Debug, Clone, Copy)]
pub struct NamedRun {
    /// Its name.
    pub name: &'static str,
    /// A description of what it does.
    pub summary: &'static str,
    settings: fn() -> Settings,
}

/// All of them.
pub const NAMED_RUNS: [NamedRun; 5] = [
    NamedRun {
        name: RAFT_FAILOVER,
        summary: "start the cluster, read 100 messages back, then twice send 1,000 with a leader kill in the middle: of a Raft follower, and of the Raft leader",
        settings: Settings::default,
    },
    NamedRun {
        name: "acks1-lost-leader",
        summary: "acks=1: the followers are paused, and their leader is killed before they resume",
        settings: acks1_lost_leader,
    },
    NamedRun {
        name: "unclean-election",
        summary: "unclean elections, two replicas, min.insync.replicas=1: the follower falls out of sync, the leader is \
                  killed, and the follower comes back alone",
        settings: unclean_election,
    },
    NamedRun {
        name: "retry-duplicates",
        summary: "acks=all, not idempotent, requests that time out after a second: both followers are paused for longer, twice",
        settings: retry_duplicates,
    },
    NamedRun {
        name: "power-loss",
        summary: "acks=all, min.insync.replicas=2: all nodes lose power at once, and with it the end of each log that was \
                  not forced to the disk",
        settings: || scheduled(30, &["power-loss all at 12s for 3s"]),
    },
];

/// Settings that no promise depends on, which may be given with any named run.
const FREE: [&str; 5] = ["concurrency", "poll_ratio", "properties", "rate", "shape"];
/// The settings that a schedule also decides.
const OF_FAULTS: [&str; 4] = ["fault_duration", "nemesis", "nemesis_interval", "target"];

impl NamedRun {
    /// The run of this name, if there is one.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static NamedRun> {
        NAMED_RUNS.iter().find(|run| run.name == name)
    }

    /// The names of all, for messages.
    #[must_use]
    pub fn names() -> String {
        NAMED_RUNS.map(|run| run.name).join(", ")
    }

    /// The settings of this run, with those that are given besides.
    ///
    /// # Errors
    /// When one is given that this run decides itself.
    pub(crate) fn settings(&self, given: &Settings) -> Result<Settings, String> {
        if let Some(name) = given.names().iter().find(|name| self.decides(name)) {
            let (option, run) = (name.replace('_', "-"), self.name);
            return Err(format!("{option} cannot be given with the plan {run}, which sets it"));
        }
        Ok((self.settings)().with(given))
    }

    /// Whether this run decides the setting of this name.
    fn decides(&self, name: &str) -> bool {
        let own = (self.settings)();
        let of_faults = own.schedule.is_some() && OF_FAULTS.contains(&name);
        of_faults || own.given().contains_key(name) && !FREE.contains(&name)
    }

    /// Makes the plan that was resolved from the settings into this run. Without a `name` it is named after this run.
    pub(crate) fn apply_to(&self, plan: &mut RunPlan, name: Option<&str>) {
        if name.is_none() {
            plan.name = format!("{}-{}", plan.cluster.driver, self.name);
        }
        if self.name == RAFT_FAILOVER {
            raft_failover(plan);
        }
    }
}

/// The run whose steps wait for each other.
const RAFT_FAILOVER: &str = "raft-failover";
/// How long the plan `raft-failover` lets a cluster be without an acknowledged write, in milliseconds.
const FAILOVER_GAP_MS: u64 = 10_000;
/// How long it leaves the killed leader dead, in milliseconds: a cluster that waits for it exceeds the budget.
const FAILOVER_DEAD_MS: u64 = 12_000;
/// How much longer a send may take, in milliseconds: the producer that wrote before the kill meets the leader again, as it
/// is when it comes back.
const FAILOVER_PATIENCE_MS: u64 = 10_000;
/// Settings of Apache Kafka under which a dead leader is noticed and replaced within the plan's goal of two seconds. Kafka's
/// own defaults are 9 s for the session and 2 s for the quorum's fetches. When the quorum's leader dies, both pass one after the other.
/// An idle fetch of the quorum takes 500 ms, so its timeout cannot be much shorter.
const FAILOVER_KAFKA: [(&str, &str); 5] = [
    ("broker.session.timeout.ms", "600"),
    ("broker.heartbeat.interval.ms", "100"),
    ("controller.quorum.fetch.timeout.ms", "700"),
    ("controller.quorum.election.timeout.ms", "200"),
    ("controller.quorum.election.backoff.max.ms", "100"),
];

/// A partition for each broker, and no schedule of faults: the steps are the scenario's.
fn raft_failover(plan: &mut RunPlan) {
    plan.scenario = Some(Scenario::RaftFailover);
    let worker = &mut plan.worker;
    worker.topic.partitions = i32::try_from(plan.cluster.nodes).unwrap_or(1);
    worker.concurrency = 1;
    worker.schedule.clear();
    worker.nemesis.retain(|fault| *fault == FaultType::Kill);
    worker.targets = vec![Target::Leader];
    worker.fault_duration_ms = worker.fault_duration_ms.max(FAILOVER_DEAD_MS);
    let patience = worker.fault_duration_ms + FAILOVER_PATIENCE_MS;
    worker.client.send_timeout_ms = worker.client.send_timeout_ms.max(patience);
    plan.budgets.entry("gap_ms".to_owned()).or_insert(FAILOVER_GAP_MS);
    if plan.cluster.capabilities().has_kafka_internals {
        for (key, value) in FAILOVER_KAFKA {
            plan.cluster
                .settings
                .expose_mut()
                .entry(key.to_owned())
                .or_insert_with(|| value.to_owned());
        }
    }
}

/// One partition, and faults at given times while clients work for this many seconds.
fn scheduled(seconds: u64, schedule: &[&str]) -> Settings {
    Settings {
        // What is lost is what a leader takes on alone within a few seconds: few records at a slow pace.
        rate: Some(2_000.0),
        concurrency: Some(Clients::Number(32)),
        // A record that was read before it vanished does not count as lost; the final reads read everything.
        poll_ratio: Some(0.0),
        shape: Some(Shape::OneByOne),
        partitions: Some(1),
        replication_factor: Some(3),
        min_insync_replicas: Some(2),
        unclean_leader_election: Some(false),
        acks: Some(Acks::All),
        idempotence: Some(false),
        time_limit: Some(Span(Duration::from_secs(seconds))),
        schedule: Some(schedule.iter().map(|&fault| fault.to_owned()).collect()),
        ..Settings::default()
    }
}

/// What the leader acknowledges while its followers are paused is on its disk alone. The followers continue only after it is
/// dead, and one of them leads.
fn acks1_lost_leader() -> Settings {
    let schedule = ["pause followers at 5s for 4s", "kill leader at 8s for 15s"];
    Settings { acks: Some(Acks::Leader), ..scheduled(35, &schedule) }
}

/// The follower is away for so long that it leaves the in-sync set; from then on the leader acknowledges alone. When the
/// leader is dead, the follower comes back and leads without what it has missed. The third node, which has no replica,
/// keeps the metadata's quorum.
fn unclean_election() -> Settings {
    Settings {
        replication_factor: Some(2),
        min_insync_replicas: Some(1),
        unclean_leader_election: Some(true),
        ..scheduled(45, &["pause follower at 3s for 18s", "kill leader at 20s for 15s"])
    }
}

/// A Produce that waits for paused followers is sent again, although the leader has written it.
fn retry_duplicates() -> Settings {
    let timeout = Pair { key: "request.timeout.ms".into(), value: "1000".into() };
    let schedule = ["pause followers at 5s for 2500ms", "pause followers at 14s for 2500ms"];
    Settings { properties: Some(vec![timeout]), ..scheduled(25, &schedule) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::{Author, Clusters};

    fn settled(name: &str, given: Settings) -> Result<RunPlan, String> {
        let settings = Settings { named_plan: Some(name.into()), ..given };
        settings.resolve(None, 1, Clusters::default().for_author(Author::User))
    }

    #[test]
    fn every_named_run_is_a_plan_that_makes_sense() {
        for run in NAMED_RUNS {
            let plan = settled(run.name, Settings::default()).unwrap();
            assert_eq!(plan.validate(), Ok(()), "{}", run.name);
            assert_eq!(plan.name, format!("testbed-{}", run.name));
            let steps = plan.scenario.is_some() || !plan.worker.schedule.is_empty();
            assert!(steps, "{} breaks nothing", run.name);
            assert!(NamedRun::names().contains(run.name));
        }
    }

    #[test]
    fn the_leader_dies_while_its_followers_are_paused() {
        for name in ["acks1-lost-leader", "unclean-election"] {
            let plan = settled(name, Settings::default()).unwrap();
            let [pause, kill] = plan.worker.schedule.as_slice() else { panic!("{name}") };
            assert_eq!((pause.f, kill.f), (FaultType::Pause.into(), FaultType::Kill.into()));
            assert!(pause.at_ms < kill.at_ms && kill.at_ms < pause.end_ms(), "{name}");
            assert!(pause.end_ms() < kill.end_ms(), "{name}: the dead leader comes back last");
        }
    }

    #[test]
    fn what_a_run_decides_cannot_be_given() {
        let acks = Settings { acks: Some(Acks::All), ..Settings::default() };
        let refused = settled("power-loss", acks).unwrap_err();
        assert!(refused.contains("acks") && refused.contains("power-loss"), "{refused}");
        let rate = Settings { rate: Some(800.0), ..Settings::default() };
        assert_eq!(settled("power-loss", rate).unwrap().worker.rate, 800.0);
    }
}
