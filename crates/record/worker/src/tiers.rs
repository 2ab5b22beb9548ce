//! Topics with tiered storage (KIP-405): their settings, and the wait until some of their records are only remote.

use crate::plan::TopicSettings;
use crate::recorder::{Draft, RecorderError};
use crate::session::Shared;
use perjury_cluster::Cluster;
use perjury_history::note::Observation;
use perjury_history::tiers::RemoteOffsets;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const ENABLE: &str = "remote.storage.enable";
/// With these a record leaves the brokers' own disks within seconds.
const SOON: [(&str, &str); 3] =
    [("file.delete.delay.ms", "100"), ("local.retention.ms", "1000"), ("segment.ms", "1000")];
/// Before Kafka 3.8, a broker deletes nothing in its first 30 s.
const WAIT: Duration = Duration::from_secs(40);
const POLL: Duration = Duration::from_millis(500);

impl TopicSettings {
    /// Whether it asks for tiered storage.
    #[must_use]
    pub fn is_tiered(&self) -> bool {
        self.configs.get(ENABLE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Switches tiered storage on. Settings that it has already stay.
    pub fn tier(&mut self) {
        for (name, value) in SOON.into_iter().chain([(ENABLE, "true")]) {
            self.configs.entry(name.into()).or_insert_with(|| value.into());
        }
    }
}

/// Waits a while for records of the topic under test to be only in remote storage, and records which they are. Returns the number of
/// their offsets, or why a leader did not tell.
///
/// # Errors
/// When the event cannot be recorded.
pub async fn await_remote(
    shared: &Shared,
    cluster: &Cluster,
    stop: &CancellationToken,
) -> Result<Result<i64, String>, RecorderError> {
    let (topic, deadline) = (&shared.plan.topic, Instant::now() + WAIT);
    let (mut remote, mut trouble) = (RemoteOffsets::default(), None);
    while remote.offsets.is_empty() && Instant::now() < deadline && !stop.is_cancelled() {
        tokio::time::sleep(POLL).await;
        trouble = None;
        for partition in 0..topic.partitions {
            match cluster.remote_offsets((&topic.topic, partition)).await {
                Ok(offsets) if offsets.is_empty() => {}
                Ok(offsets) => drop(remote.offsets.insert(topic.key(partition), offsets)),
                Err(why) => trouble = Some(why),
            }
        }
    }
    let count = remote.offsets.values().map(|offsets| offsets.end - offsets.start).sum();
    shared.recorder.record(Draft::note(Observation::RemoteOffsets(remote)))?;
    Ok(trouble.filter(|_| count == 0).map_or(Ok(count), Err))
}
