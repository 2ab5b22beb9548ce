//! All replicas of this node: opened, given their roles, and removed as the metadata says.

use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::fetcher::{Assignment, Fetcher};
use super::partition::Partition;
use super::types::Identity;
use super::{flush, startup};
use crate::bugs::Switches;
use crate::clock::now_ms;
use crate::control::commands::{Command, Outcome};
use crate::control::image::{Image, PartitionState, TopicState};
use crate::control::plane::ControlPlane;
use crate::error::NodeError;
use crate::events;
use crate::log::partition_log::PartitionLog;
use crate::settings::{COMPACTION_LAG, RETENTION_BYTES, RETENTION_MS};

/// How often in-sync sets are looked at.
const ISR_PERIOD: Duration = Duration::from_millis(50);

/// How often high watermarks are checkpointed.
const CHECKPOINT_PERIOD: Duration = Duration::from_secs(1);

/// How often logs are compacted, and retention deletes.
const CLEANING_PERIOD: Duration = Duration::from_secs(1);

/// The file of high watermarks.
const CHECKPOINT_FILE: &str = "high-watermarks.json";

type Key = (String, i32);

#[derive(Debug, Clone)]
struct Hosted {
    partition: Arc<Partition>,
    cancel: CancellationToken,
}

/// The replicas of this node.
#[derive(Debug)]
pub(crate) struct ReplicaManager {
    plane: Arc<ControlPlane>,
    switches: Arc<Switches>,
    hosted: RwLock<BTreeMap<Key, Hosted>>,
    fetchers: BTreeMap<u32, watch::Sender<Vec<Assignment>>>,
    /// High watermarks of the last run, by directory name.
    checkpoint: BTreeMap<String, i64>,
    /// See [`Bug::RecoverySkipped`](crate::Bug::RecoverySkipped).
    skips_recovery: bool,
    fatal: mpsc::UnboundedSender<NodeError>,
}

fn directory_name(topic: &str, topic_id: Uuid, partition: i32) -> String {
    let id = topic_id.simple().to_string();
    format!("{topic}-{partition}-{}", &id[..8])
}

impl ReplicaManager {
    /// Reads the checkpoint and starts the tasks.
    ///
    /// # Errors
    /// The checkpoint cannot be read.
    pub(crate) fn start(
        plane: Arc<ControlPlane>,
        switches: Arc<Switches>,
        fatal: mpsc::UnboundedSender<NodeError>,
    ) -> Result<Arc<Self>, NodeError> {
        let path = plane.config.data_dir.join(CHECKPOINT_FILE);
        let checkpoint = read_checkpoint(&path)
            .map_err(|error| NodeError::storage("high watermark checkpoint", error))?;
        // The one switch of Bug::RecoverySkipped.
        let skips_recovery = switches
            .slow_start()
            .map_or(Ok(false), |time| startup::begin(&plane, time))
            .map_err(|error| NodeError::storage("data directory", error))?;
        let mut fetchers = BTreeMap::new();
        for peer in plane.config.peers.iter().filter(|peer| peer.id != plane.config.node_id) {
            let (sender, receiver) = watch::channel(Vec::new());
            fetchers.insert(peer.id, sender);
            let (config, target) = (Arc::clone(&plane.config), peer.kafka.clone());
            let last = plane.config.peers.iter().all(|peer| peer.id <= plane.config.node_id);
            let delay = switches.replication_delay(last);
            tokio::spawn(Fetcher::new(config, target, delay, receiver, fatal.clone()).run());
        }
        let hosted = RwLock::new(BTreeMap::new());
        let manager =
            Arc::new(Self { plane, switches, hosted, fetchers, checkpoint, skips_recovery, fatal });
        tokio::spawn(Arc::clone(&manager).follow_metadata());
        tokio::spawn(Arc::clone(&manager).keep_in_sync_sets());
        tokio::spawn(Arc::clone(&manager).write_checkpoints());
        tokio::spawn(Arc::clone(&manager).clean_logs());
        Ok(manager)
    }

    /// A replica on this node.
    pub(crate) fn get(&self, topic: &str, partition: i32) -> Option<Arc<Partition>> {
        let hosted = self.hosted.read();
        let found = &hosted.get(&(topic.to_owned(), partition))?.partition;
        // The log of a deleted topic stays for a moment, and must not take the records of a new topic with its name.
        let is_current =
            self.plane.image().topics.get(topic).is_some_and(|state| state.id == found.topic_id);
        is_current.then(|| Arc::clone(found))
    }

    fn all(&self) -> Vec<Arc<Partition>> {
        let hosted = self.hosted.read();
        hosted.values().map(|hosted| Arc::clone(&hosted.partition)).collect()
    }

    /// Reports that the disk failed; the node will end.
    pub(crate) fn storage_failed(&self, what: &str, source: &io::Error) {
        let _ = self.fatal.send(NodeError::storage(what, source));
    }

    async fn follow_metadata(self: Arc<Self>) {
        let mut images = self.plane.images();
        loop {
            let image = Arc::clone(&images.borrow_and_update());
            if let Err(source) = self.apply(&image).await {
                self.storage_failed("partition logs", &source);
            }
            if images.changed().await.is_err() {
                return;
            }
        }
    }

    /// Gives every replica its role. Until this incarnation is registered, the metadata may be older
    /// than the last run of this process, so nothing is led or followed by it.
    async fn apply(&self, image: &Image) -> io::Result<()> {
        let node = self.plane.config.node_id;
        let registered = image
            .brokers
            .get(&node)
            .is_some_and(|broker| broker.incarnation == self.plane.incarnation);
        if !registered {
            return Ok(());
        }
        self.remove_deleted(image)?;
        let mut assignments: BTreeMap<u32, Vec<Assignment>> = BTreeMap::new();
        for (topic, state) in &image.topics {
            for (index, metadata) in (0..).zip(&state.partitions) {
                if !metadata.replicas.contains(&node) {
                    continue;
                }
                let partition = self.open(topic, state.id, index).await?;
                self.give_role(&partition, metadata, self.min_insync(state))?;
                assign(&mut assignments, node, &partition, metadata);
            }
        }
        for (leader, sender) in &self.fetchers {
            let wanted = assignments.remove(leader).unwrap_or_default();
            sender.send_if_modified(|current| {
                let same = current.len() == wanted.len()
                    && current.iter().zip(&wanted).all(|(a, b)| {
                        a.epoch == b.epoch && Arc::ptr_eq(&a.partition, &b.partition)
                    });
                if !same {
                    *current = wanted;
                }
                !same
            });
        }
        Ok(())
    }

    /// Applies a partition's metadata; if this node is deposed under
    /// [`Bug::StaleLeader`](crate::Bug::StaleLeader), only its end for writers at once.
    fn give_role(
        &self,
        partition: &Arc<Partition>,
        metadata: &PartitionState,
        min_insync: usize,
    ) -> io::Result<()> {
        let led = partition.progress().borrow().leading.is_some() || partition.is_zombie();
        let deposed = led && metadata.leader != Some(self.plane.config.node_id);
        let Some(delay) = self.switches.metadata_delay().filter(|_| deposed) else {
            return partition.apply(metadata, min_insync);
        };
        partition.haunt();
        let (partition, metadata) = (Arc::clone(partition), metadata.clone());
        tokio::spawn(async move {
            tokio::time::sleep(delay).await;
            if let Err(error) = partition.apply(&metadata, min_insync) {
                tracing::error!(%error, topic = partition.topic, "role cannot be taken");
            }
        });
        Ok(())
    }

    /// Applies the cleanup policies of topics, again and again.
    async fn clean_logs(self: Arc<Self>) {
        loop {
            tokio::time::sleep(CLEANING_PERIOD).await;
            let image = self.plane.image();
            for partition in self.all() {
                let image = Arc::clone(&image);
                let work = tokio::task::spawn_blocking(move || clean(&partition, &image));
                if let Err(source) = work.await.unwrap_or_else(|e| Err(io::Error::other(e))) {
                    // Its topic may have been deleted meanwhile, with the directory.
                    if source.kind() != io::ErrorKind::NotFound {
                        self.storage_failed("cleaning of logs", &source);
                    }
                }
            }
        }
    }

    fn min_insync(&self, topic: &TopicState) -> usize {
        let default = usize::from(self.plane.config.min_insync_replicas);
        topic.min_insync_replicas().unwrap_or(default)
    }

    fn remove_deleted(&self, image: &Image) -> io::Result<()> {
        let mut hosted = self.hosted.write();
        let gone: Vec<Key> = hosted
            .iter()
            .filter(|((topic, _), hosted)| {
                image.topics.get(topic).is_none_or(|state| state.id != hosted.partition.topic_id)
            })
            .map(|(key, _)| key.clone())
            .collect();
        for key in gone {
            if let Some(hosted) = hosted.remove(&key) {
                hosted.cancel.cancel();
                let partition = &hosted.partition;
                partition.retire();
                fs::remove_dir_all(self.dir(&key.0, partition.topic_id, key.1))?;
            }
        }
        Ok(())
    }

    fn dir(&self, topic: &str, topic_id: Uuid, partition: i32) -> PathBuf {
        let logs = self.plane.config.data_dir.join("partitions");
        logs.join(directory_name(topic, topic_id, partition))
    }

    async fn open(&self, topic: &str, topic_id: Uuid, index: i32) -> io::Result<Arc<Partition>> {
        if let Some(hosted) = self.hosted.read().get(&(topic.to_owned(), index)) {
            return Ok(Arc::clone(&hosted.partition));
        }
        let node = self.plane.config.node_id;
        let identity = Identity { topic: topic.to_owned(), topic_id, index, node };
        let dir = self.dir(topic, topic_id, index);
        let segment_bytes = self.plane.config.segment_bytes;
        let name = directory_name(topic, topic_id, index);
        let watermark = self.checkpoint.get(&name).copied().unwrap_or(0);
        let switches = Arc::clone(&self.switches);
        let opening = tokio::task::spawn_blocking(move || {
            recover(identity, &dir, segment_bytes, watermark, switches)
        });
        let partition = opening.await.map_err(io::Error::other)??;
        // Retention does not apply to the internal topics, whose names begin so.
        if self.skips_recovery && !topic.starts_with("__") {
            partition.retain_nothing()?;
        }
        let partition = Arc::new(partition);
        let cancel = CancellationToken::new();
        let flushing = flush::run(Arc::clone(&partition), cancel.clone(), self.fatal.clone());
        tokio::spawn(flushing);
        let hosted = Hosted { partition: Arc::clone(&partition), cancel };
        let mut all = self.hosted.write();
        all.insert((topic.to_owned(), index), hosted);
        Ok(partition)
    }

    /// Proposes changes of in-sync sets while the lease holds.
    async fn keep_in_sync_sets(self: Arc<Self>) {
        let lag = self.plane.config.timings.replica_lag();
        loop {
            tokio::time::sleep(ISR_PERIOD).await;
            if !self.plane.lease.is_valid() {
                continue;
            }
            let image = self.plane.image();
            for partition in self.all() {
                let proposal = partition.isr_proposal(lag, |id| image.is_active(id));
                let Some(proposal) = proposal else { continue };
                let plane = Arc::clone(&self.plane);
                tokio::spawn(async move {
                    let epoch = proposal.leader_epoch;
                    let answer = plane.propose(Command::AlterPartition(proposal)).await;
                    let refused = matches!(answer, Ok(Outcome::Refused(_)));
                    partition.proposal_answered(epoch, refused, answer.is_err());
                });
            }
        }
    }

    async fn write_checkpoints(self: Arc<Self>) {
        let path = self.plane.config.data_dir.join(CHECKPOINT_FILE);
        let mut written = BTreeMap::new();
        loop {
            tokio::time::sleep(CHECKPOINT_PERIOD).await;
            let current: BTreeMap<String, i64> = self
                .all()
                .iter()
                .map(|p| (directory_name(&p.topic, p.topic_id, p.index), p.watermark()))
                .collect();
            // Before the first image the table is empty and would wipe out the last run's.
            if current.is_empty() || current == written {
                continue;
            }
            let (path, snapshot) = (path.clone(), current.clone());
            let writing = tokio::task::spawn_blocking(move || {
                let json = serde_json::to_vec(&snapshot)?;
                crate::log::replace_file(&path, &json)
            });
            match writing.await.unwrap_or_else(|error| Err(io::Error::other(error))) {
                Ok(()) => written = current,
                Err(source) => self.storage_failed("high watermark checkpoint", &source),
            }
        }
    }
}

/// Deletes and compacts what the settings of the partition's topic allow.
fn clean(partition: &Partition, image: &Image) -> io::Result<()> {
    let Some(topic) = image.topics.get(&partition.topic) else { return Ok(()) };
    let before = topic.retention(RETENTION_MS).map_or(i64::MIN, |ms| now_ms().saturating_sub(ms));
    partition
        .retain(before, topic.retention(RETENTION_BYTES).map_or(u64::MAX, i64::unsigned_abs))?;
    if topic.is_compacted() {
        let young_from =
            topic.number(COMPACTION_LAG).filter(|ms| *ms > 0).map(|ms| now_ms().saturating_sub(ms));
        // Unlike Apache Kafka, it keeps tombstones for a replica that is away, which would otherwise bring their keys back.
        let own =
            usize::try_from(partition.index).ok().and_then(|index| topic.partitions.get(index));
        let is_whole = own.is_some_and(|own| own.isr.len() == own.replicas.len());
        let expired =
            if is_whole { now_ms().saturating_sub(topic.delete_retention_ms()) } else { i64::MIN };
        partition.compact(expired, young_from)?;
    }
    Ok(())
}

fn assign(
    assignments: &mut BTreeMap<u32, Vec<Assignment>>,
    node: u32,
    partition: &Arc<Partition>,
    metadata: &PartitionState,
) {
    if let Some(leader) = metadata.leader.filter(|leader| *leader != node) {
        let assignment =
            Assignment { partition: Arc::clone(partition), epoch: metadata.leader_epoch };
        assignments.entry(leader).or_default().push(assignment);
    }
}

fn read_checkpoint(path: &Path) -> io::Result<BTreeMap<String, i64>> {
    match fs::read(path) {
        Ok(json) => Ok(serde_json::from_slice(&json)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeMap::new()),
        Err(error) => Err(error),
    }
}

/// Opens a log; under `forget-unsynced` it drops what the last run had not really synced.
fn recover(
    identity: Identity,
    dir: &Path,
    segment_bytes: u64,
    watermark: i64,
    switches: Arc<Switches>,
) -> io::Result<Partition> {
    let (mut log, dropped_bytes) = PartitionLog::open(dir, segment_bytes)?;
    let (topic, partition) = (identity.topic.as_str(), identity.index);
    let end_offset = log.end_offset();
    tracing::info!(topic, partition, end_offset, dropped_bytes, "{}", events::LOG_RECOVERED);
    if switches.lazy_sync_period().is_some() {
        let to = log.read_marker()?;
        if to < end_offset {
            log.truncate(to)?;
            let (from, to, reason) = (end_offset, log.end_offset(), "unsynced");
            tracing::warn!(topic, partition, from, to, reason, "{}", events::LOG_TRUNCATED);
        }
    }
    Ok(Partition::new(identity, log, watermark, switches))
}
