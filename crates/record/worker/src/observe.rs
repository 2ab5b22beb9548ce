//! Records cluster observations as events of the history.

use crate::recorder::{Draft, Recorder, RecorderError};
use crate::session::Shared;
use perjury_cluster::{Driver, contact, stored};
use perjury_history::ReplicaNote;
use perjury_history::note::{ClusterNote, Election, LeaderChange, Observation};
use std::sync::atomic::{AtomicI64, Ordering};
use tokio::sync::mpsc;

/// The number of the fault that was injected last; -1 before the first one. An election is its consequence.
#[derive(Debug)]
pub struct CurrentFault(AtomicI64);

impl Default for CurrentFault {
    fn default() -> Self {
        CurrentFault(AtomicI64::new(-1))
    }
}

impl CurrentFault {
    /// Marks this fault as the last one.
    pub fn set(&self, fault: u32) {
        self.0.store(i64::from(fault), Ordering::Relaxed);
    }

    /// The last fault, if there was one.
    pub fn get(&self) -> Option<u64> {
        u64::try_from(self.0.load(Ordering::Relaxed)).ok()
    }
}

/// Whether an observation is about the cluster, Kafka's own topics, or topics with this prefix.
fn concerns(seen: &Observation, prefix: &str) -> bool {
    let topic = match seen {
        Observation::Leader(LeaderChange { topic, .. })
        | Observation::Election(Election { topic, .. })
        | Observation::Replica(ReplicaNote { topic, .. })
        | Observation::Isr { topic, .. }
        | Observation::LeaderKept { topic, .. }
        | Observation::TopicDiscarded { topic, .. }
        | Observation::TopicRecreated { topic, .. } => topic,
        _ => return true,
    };
    (topic.starts_with(prefix) || topic.starts_with("__"))
        && !topic.ends_with(contact::TOPIC_SUFFIX)
}

/// Records cluster observations until their stream ends, without those of other workloads' topics, which lack this `prefix`. Elections
/// are attributed to the last fault.
///
/// # Errors
/// When an event cannot be recorded.
pub async fn record(
    recorder: &Recorder,
    prefix: &str,
    faults: &CurrentFault,
    notes: &mut mpsc::Receiver<ClusterNote>,
) -> Result<(), RecorderError> {
    while let Some(note) = notes.recv().await {
        record_one(recorder, prefix, faults, note)?;
    }
    Ok(())
}

/// Records one observation as [`record`] does.
///
/// # Errors
/// When it cannot be recorded.
pub fn record_one(
    recorder: &Recorder,
    prefix: &str,
    faults: &CurrentFault,
    mut note: ClusterNote,
) -> Result<(), RecorderError> {
    if let Observation::Election(Election { fault, .. }) | Observation::LeaderKept { fault, .. } =
        &mut note.seen
    {
        *fault = faults.get();
    }
    if concerns(&note.seen, prefix) {
        recorder.record(Draft::note(note))?;
    }
    Ok(())
}

/// If a producer raised its epoch, records in which epochs the nodes' logs hold its batches. Call it after the clients
/// have ended.
///
/// # Errors
/// When an event cannot be recorded.
pub async fn stored_epochs(shared: &Shared, driver: &dyn Driver) -> Result<(), RecorderError> {
    if shared.progress.epochs_raised.load(Ordering::Relaxed) == 0 {
        return Ok(());
    }
    for node in driver.nodes() {
        let Some(data) = driver.data_dir(node) else { continue };
        let topic = shared.plan.topic.clone();
        let read = move || stored::epochs(&data, &topic.topic, topic.partitions);
        for stored in tokio::task::spawn_blocking(read).await.unwrap_or_default() {
            let seen = Observation::StoredEpoch(stored);
            shared.recorder.record(Draft::note(ClusterNote {
                at: None,
                node: Some(node.0),
                seen,
            }))?;
        }
    }
    Ok(())
}
