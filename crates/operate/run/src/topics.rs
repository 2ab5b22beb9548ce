//! The topics of a run: how they are created, and what is left of them in an existing cluster.

use crate::console::Console;
use crate::plan::RunPlan;
use perjury_checker::{Report, Verdict};
use perjury_cluster::contact::TopicRequest;
use perjury_cluster::{Cluster, MetadataProbe, TopicError};
use perjury_store::{RunDir, RunId, Store, StoreError, write_json};
use perjury_worker::plan::{Inherited, TopicSettings};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

/// How long the cluster may take to delete a topic.
const DELETE_LIMIT: Duration = Duration::from_secs(20);

/// Exists in a run's directory from before its first topic is created until it has deleted them, or kept them on purpose.
const FILE_NAME: &str = "topics.json";

/// Where a run creates its topics, and their name prefix.
#[derive(Serialize, Deserialize)]
struct Made {
    bootstrap: String,
    prefix: String,
}

/// The settings of a topic that have fields of their own, each with the name of its field in a history's configuration.
const OF_CONTRACT: [(Inherited, &str, &str); 2] = [
    (Inherited::MinInsyncReplicas, "min.insync.replicas", "min_insync_replicas"),
    (Inherited::UncleanLeaderElection, "unclean.leader.election.enable", "unclean_leader_election"),
];

/// The request for one of a plan's topics. Its optional settings are Perjury's own defaults and tuning, and what an audit has drawn. What the
/// user has chosen is required, and so is what makes it a compacted topic. An audit's first contact has tried the user's choices.
pub(crate) fn request(plan: &RunPlan, topic: &TopicSettings) -> TopicRequest {
    let is_drawn = plan.round.is_some() && plan.scenario.is_none() && !plan.cluster.is_known();
    let is_chosen = |name: &str| {
        let of_contract = OF_CONTRACT.iter().find(|(_, own, _)| *own == name);
        name == "cleanup.policy"
            || (plan.worker.topic.configs.contains_key(name) && !is_drawn)
            || of_contract.is_some_and(|(.., field)| plan.sources.contains_key(*field))
    };
    let topic = topic.request();
    let optional = topic.configs.keys().filter(|name| !is_chosen(name)).cloned().collect();
    TopicRequest { topic, optional }
}

/// Creates the workload's topics. Returns a sentence about the settings that the cluster has refused, which the plan then leaves to it.
pub(crate) async fn create(
    plan: &mut RunPlan,
    cluster: &Cluster,
) -> Result<Option<String>, TopicError> {
    const LIMIT: Duration = Duration::from_secs(30);
    let mut refused = BTreeSet::new();
    for topic in plan.worker.workload.topics(&plan.worker) {
        match plan.worker.options.first_offset {
            Some(offset) => cluster.create_topic_at(&topic.request(), offset, LIMIT).await?,
            None => refused.extend(cluster.create_adapted(&request(plan, &topic), LIMIT).await?),
        }
    }
    let left = OF_CONTRACT.iter().filter(|(_, name, _)| refused.contains(*name));
    plan.worker.topic.inherited.extend(left.map(|(setting, ..)| *setting));
    plan.worker.topic.configs.retain(|name, _| !refused.contains(name));
    Ok(note_on_refused(&Vec::from_iter(refused)))
}

/// What is not tested without these settings of a topic.
#[must_use]
pub fn note_on_refused(refused: &[String]) -> Option<String> {
    let is_of_contract = |name: &String| OF_CONTRACT.iter().any(|(_, own, _)| own == name);
    let consequences = [
        refused
            .iter()
            .any(is_of_contract)
            .then_some("the cluster's own rules of replication apply"),
        (!refused.iter().all(is_of_contract))
            .then_some("its logs are stored and compacted as it sees fit"),
    ];
    let consequences = Vec::from_iter(consequences.into_iter().flatten()).join(", and ");
    (!refused.is_empty()).then(|| {
        format!("the cluster refuses {} for a topic, so {consequences}", refused.join(", "))
    })
}

/// Records which topics a run is going to create, if their cluster outlives it.
pub(crate) fn note(plan: &RunPlan, dir: &RunDir) -> Result<(), StoreError> {
    // Without a prefix, the advice to delete all topics that begin alike could hit those of others.
    let has_prefix = plan.cluster.topic_prefix.is_some();
    if !plan.cluster.outlives_runs() || plan.lasting_topic().is_some() || !has_prefix {
        return Ok(());
    }
    let bootstrap = plan.cluster.bootstrap.clone().unwrap_or_else(|| "HOST:PORT".into());
    let made = Made { bootstrap, prefix: plan.worker.topic.topic.clone() };
    write_json(&dir.path().join(FILE_NAME), &made)
}

/// One line for each run of a store that has ended and may have left topics. They are not deleted here: no password is stored,
/// and they may be evidence.
#[must_use]
pub fn topics_left(store: &Path) -> Vec<String> {
    let names = |dir: &Path| -> BTreeSet<String> {
        let entries = fs::read_dir(dir).into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
    };
    let left = |name: &str, time: &str| {
        let text = fs::read(store.join(name).join(time).join(FILE_NAME)).ok()?;
        let run = Store::open(store).ok()?.run_dir(&RunId::new(name, time).ok()?).ok()?;
        let lives = run.status().ok().flatten().is_some_and(|status| status.is_writer_alive());
        advice(&serde_json::from_slice(&text).ok()?, run.path()).filter(|_| !lives)
    };
    let mut lines = Vec::new();
    for name in names(store) {
        lines.extend(names(&store.join(&name)).iter().filter_map(|time| left(&name, time)));
    }
    lines
}

/// A run may have been copied from elsewhere: it brings no command, and no pattern for the topics of others.
fn advice(Made { bootstrap, prefix }: &Made, run: &Path) -> Option<String> {
    let is_plain = |text: &str, more: &str| {
        !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || more.contains(c))
    };
    let (pattern, run) = (prefix.replace('.', "\\."), run.display());
    (is_plain(prefix, "._-") && is_plain(bootstrap, "._-:,/[] ")).then(|| {
        format!(
            "left by {run}: topics that begin with {prefix} may still be in the cluster: delete them with `kafka-topics.sh \
             --bootstrap-server '{bootstrap}' --delete --topic '{pattern}.*'`, then remove {run}/{FILE_NAME}"
        )
    })
}

/// With a prefix, the name of a run's topic ends with its time, so no other topic begins with that name. A plan file may name any topic.
fn is_created_by(plan: &RunPlan, report: &Report, topic: &str) -> bool {
    if plan.cluster.topic_prefix.is_some() {
        return topic.starts_with(&plan.worker.topic.topic);
    }
    let has_written = report.operations > 0;
    has_written && plan.worker.workload.topics(&plan.worker).iter().any(|own| own.topic == topic)
}

/// Deletes the topics that a run created in a cluster that outlives it, and reports which it leaves there and why.
pub(crate) async fn clear(
    plan: &RunPlan,
    dir: &RunDir,
    (bootstrap, probe): (&str, &dyn MetadataProbe),
    report: &Report,
    console: &dyn Console,
) {
    if !plan.cluster.outlives_runs() || plan.lasting_topic().is_some() {
        return;
    }
    let nodes: Vec<&str> = bootstrap.split(',').collect();
    let own = &plan.worker.topic.topic;
    let mut topics: Option<BTreeSet<String>> = None;
    for node in &nodes {
        if let Ok(metadata) = probe.metadata(node).await {
            let named = metadata.partitions.into_iter().map(|partition| partition.topic);
            topics = Some(named.filter(|topic| is_created_by(plan, report, topic)).collect());
            break;
        }
    }
    // A note that cannot be removed only causes a repeated message.
    let settled = || drop(fs::remove_file(dir.path().join(FILE_NAME)));
    let fates = report.ledger.as_ref().map(|all| all.fates).unwrap_or_default();
    let is_open = plan.watch.is_some() && fates.lost + fates.undetermined > 0;
    let Some(topics) = topics else {
        console.print(&format!(
            "kept in the cluster, which does not answer: topics that begin with {own}"
        ));
        // Nobody should be advised to delete what is still to be read back.
        if is_open {
            settled();
        }
        return;
    };
    if report.verdict == Verdict::Invalid || is_open {
        if !topics.is_empty() {
            let left = topics.into_iter().collect::<Vec<_>>().join(", ");
            console.print(&format!("kept in the cluster as evidence: {left}"));
        }
        return settled();
    }
    let mut are_gone = true;
    for topic in topics {
        let mut why = String::new();
        for node in &nodes {
            match probe.delete_topic(node, &topic, DELETE_LIMIT).await {
                Ok(()) => {
                    why.clear();
                    break;
                }
                Err(error) => why = error.to_string(),
            }
        }
        if !why.is_empty() {
            console.print(&format!("kept in the cluster: topic {topic} cannot be deleted: {why}"));
            are_gone = false;
        }
    }
    if are_gone {
        settled();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_run_brings_no_command_and_no_pattern() {
        let advice = |bootstrap: &str, prefix: &str| {
            advice(&Made { bootstrap: bootstrap.into(), prefix: prefix.into() }, Path::new("run"))
        };
        assert!(advice("[::1]:9092,b:9092", "a.b-1").unwrap().contains(r"--topic 'a\.b-1.*'"));
        for (bootstrap, prefix) in [("b';id'", "a"), ("b", ""), ("b", "a|"), ("b", "a\n")] {
            assert_eq!(advice(bootstrap, prefix), None);
        }
    }
}
