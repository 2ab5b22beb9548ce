//! Varies load and settings from run to run. No value here weakens a promise, and what the user has set stays.

use super::Audit;
use perjury_history::IsolationLevel;
use perjury_run::RunPlan;
use perjury_worker::plan::Workload;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A setting, and the values that it takes besides its default.
pub(super) struct Choice {
    pub(super) name: &'static str,
    pub(super) values: &'static [&'static str],
    pub(super) is_of_topic: bool,
    /// Whether it waits for a workload's second run, since a cluster may lack it or it may hide what the default shows.
    is_for_later: bool,
}

const CODECS: &[&str] = &["gzip", "snappy", "lz4", "zstd"];

/// What is varied in a workload.
pub(super) fn choices(workload: Workload) -> Vec<Choice> {
    let client = |name, values| Choice { name, values, is_of_topic: false, is_for_later: false };
    let later = |name, values| Choice { is_for_later: true, ..client(name, values) };
    let topic = |name, values| Choice { is_of_topic: true, ..later(name, values) };
    let mut all = vec![client("compression.codec", CODECS), topic("compression.type", CODECS)];
    all.extend(match workload {
        Workload::Group => vec![
            later("group.protocol", &["consumer"]),
            later("partition.assignment.strategy", &["cooperative-sticky", "roundrobin"]),
        ],
        Workload::ListOffsets => vec![
            topic("message.timestamp.type", &["LogAppendTime"]),
            topic("segment.ms", &["1000"]),
        ],
        _ => vec![later("max.partition.fetch.bytes", &["4096"]), topic("segment.ms", &["1000"])],
    });
    all
}

/// Varies the plan of a workload that has run so often before.
pub(super) fn vary(audit: &Audit, plan: &mut RunPlan, runs_before: u64) {
    let is_free = |setting: &str| !audit.given.iter().any(|name| name == setting);
    let is_known = matches!(plan.cluster.driver.as_str(), "kafka" | "testbed");
    let worker = &mut plan.worker;
    match worker.workload {
        Workload::Queue | Workload::ListOffsets => {
            // In one busy partition every client meets each failover.
            if runs_before.is_multiple_of(2) && is_free("partitions") {
                worker.topic.partitions = 1;
            }
            // The load on somebody's running cluster is theirs to raise.
            if !plan.cluster.outlives_runs() && is_free("rate") {
                worker.rate *= 2.0;
            }
        }
        Workload::Compacted if worker.client.idempotence && worker.concurrency >= 3 => {
            let mut of_transactions =
                audit.outcomes().filter(|(round, _)| round.workload == Workload::Txn);
            worker.transactions = is_known || of_transactions.any(|(_, one)| one.acknowledged > 0);
            if worker.transactions && !plan.sources.contains_key("isolation_level") {
                worker.client.isolation_level = IsolationLevel::ReadCommitted;
            }
        }
        _ => {}
    }
    // The first run shows whether the cluster works at all.
    if audit.rounds.is_empty() {
        return;
    }
    let mut rng = ChaCha8Rng::seed_from_u64(worker.seed);
    rng.set_stream(1);
    // Properties have aliases and exclude each other, so whoever gives one decides on all.
    let may_set_clients = worker.client.properties.is_empty();
    let may_set_topic = is_known && is_free("cluster_set");
    for choice in choices(worker.workload) {
        let is_open = if choice.is_of_topic { may_set_topic } else { may_set_clients };
        // The brokers assign the partitions of such a group (KIP-848).
        let is_open = is_open && !worker.client.properties.expose().contains_key("group.protocol");
        let is_due = is_open && (runs_before > 0 || !choice.is_for_later) && rng.random_ratio(2, 5);
        if let Some(value) = choice.values.choose(&mut rng).filter(|_| is_due) {
            let settings = if choice.is_of_topic {
                &mut worker.topic.configs
            } else {
                worker.client.properties.expose_mut()
            };
            settings.insert(choice.name.into(), (*value).into());
        }
    }
}
