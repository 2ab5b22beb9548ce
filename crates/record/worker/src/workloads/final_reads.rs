//! The final phase, the same for all workloads whose records can be read by anybody.
//!
//! With all faults healed, one more thread writes to each partition until it accepts writes again and until its log has grown past
//! the highest acknowledged offset, so that a lost tail lies *inside* the log and not past its end; then it reads every partition
//! from the beginning to its end offset, within a time limit, and records whether it got there.

use super::reading::read_all;
use crate::client::Client;
use crate::generator::OpStream;
use crate::plan::TopicSettings;
use crate::recorder::Draft;
use crate::session::{Session, SessionError, Shared};
use perjury_cluster::Cluster;
use perjury_history::Note;
use perjury_history::note::{FinalReads, RunPhase};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How the final phase ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FinalPhase {
    /// Whether every partition was read to its end.
    pub completed: bool,
    /// Why not.
    pub reason: Option<String>,
}

/// The result of the final reads, by key.
#[derive(Debug, Default)]
pub(super) struct Reads {
    /// Up to where each partition had to be read.
    pub(super) targets: BTreeMap<String, i64>,
    /// Up to where it was read.
    pub(super) reached: BTreeMap<String, i64>,
    /// Where it begins.
    pub(super) beginnings: BTreeMap<String, i64>,
    /// What else keeps the reads from being complete.
    pub(super) trouble: Vec<String>,
}

impl Reads {
    /// Records them.
    pub(super) fn report(self, shared: &Shared) -> Result<FinalPhase, SessionError> {
        let Reads { targets, reached, beginnings, trouble } = self;
        let late = targets.iter().filter_map(|(key, target)| {
            let at = reached.get(key).copied().unwrap_or(0);
            (at < *target).then(|| format!("{key} was read to {at} of {target}"))
        });
        let trouble: Vec<String> = late.chain(trouble).collect();
        let completed = trouble.is_empty();
        let reason = (!completed).then(|| trouble.join(", "));
        let ended = FinalPhase { completed, reason: reason.clone() };
        note(shared, FinalReads::End { completed, targets, reached, beginnings, reason })?;
        Ok(ended)
    }
}

/// Writes past the highest acknowledged offset of each partition, then reads all of them from the beginning.
pub(super) async fn final_phase(
    shared: Arc<Shared>,
    stop: CancellationToken,
) -> Result<FinalPhase, SessionError> {
    of_replicas(shared, None, stop).await
}

/// The same. If the leaders of `cluster` can be moved, every replica is read while it leads.
pub(super) async fn of_replicas(
    shared: Arc<Shared>,
    cluster: Option<&Cluster>,
    stop: CancellationToken,
) -> Result<FinalPhase, SessionError> {
    let mut session = Session::new(shared.clone(), shared.plan.concurrency)?;
    session.mark_final();
    let mut stream = OpStream::new(&shared.plan, shared.plan.concurrency);
    let topic = &shared.plan.topic;
    let limit = Instant::now() + Duration::from_millis(shared.plan.recovery_limit_ms);
    let mut reads = Reads::default();
    for partition in 0..topic.partitions {
        if !overwrite(&shared, &mut session, &mut stream, partition, limit, &stop).await? {
            let (key, ms) = (topic.key(partition), shared.plan.recovery_limit_ms);
            reads.trouble.push(format!("{key} accepted no write within {ms} ms"));
        }
    }
    note(&shared, RunPhase::Final)?;
    note(&shared, FinalReads::Begin)?;
    match believable_ends(&shared, &stop).await {
        Ok(targets) => {
            session.crash().await?;
            let limit = Instant::now() + Duration::from_millis(shared.plan.final_time_limit_ms);
            reads.reached = read_all(&mut session, &targets, limit, &stop).await?;
            if let Some(cluster) = cluster {
                reads.trouble.extend(read_followers(&mut session, cluster, &targets, &stop).await?);
            }
            reads.targets = targets.into_iter().map(|(p, end)| (topic.key(p), end)).collect();
        }
        Err(error) => {
            reads.trouble.push(format!("the end offsets could not be fetched: {error}"));
        }
    }
    reads.beginnings = beginnings(&shared, topic).await;
    let ended = reads.report(&shared)?;
    session.close().await;
    Ok(ended)
}

/// Says which replica could not be read to its end, if one could not.
async fn read_followers(
    session: &mut Session,
    cluster: &Cluster,
    targets: &BTreeMap<i32, i64>,
    stop: &CancellationToken,
) -> Result<Option<String>, SessionError> {
    let plan = &session.shared.clone().plan;
    for _ in 1..plan.topic.replication_factor {
        let Some(moved) = stop.run_until_cancelled(cluster.rotate_leaders(&plan.topic.topic)).await
        else {
            break;
        };
        if let Err(why) = moved {
            return Ok(Some(format!("the followers could not be made leaders to be read: {why}")));
        }
        session.crash().await?;
        let limit = Instant::now() + Duration::from_millis(plan.final_time_limit_ms);
        let reached = read_all(session, targets, limit, stop).await?;
        let mut ends = targets.iter().map(|(partition, end)| (plan.topic.key(*partition), end));
        if let Some((key, end)) = ends.find(|(key, end)| reached.get(key) < Some(end)) {
            return Ok(Some(format!("another replica of {key} could not be read to {end}")));
        }
    }
    Ok(None)
}

/// Records the result of the final phase.
pub(super) fn note(shared: &Shared, note: impl Into<Note>) -> Result<(), SessionError> {
    shared.recorder.record(Draft::note(note))?;
    Ok(())
}

/// Sends to a partition until an acknowledgement lies past everything acknowledged before. Returns whether it got there.
async fn overwrite(
    shared: &Shared,
    session: &mut Session,
    stream: &mut OpStream,
    partition: i32,
    limit: Instant,
    stop: &CancellationToken,
) -> Result<bool, SessionError> {
    let highest = shared.progress.highest_acknowledged(partition).unwrap_or(-1);
    let mut accepted = false;
    while Instant::now() < limit && !stop.is_cancelled() {
        match session.send(partition, stream.next_value()).await? {
            Some(offset) if offset > highest => return Ok(true),
            Some(_) => accepted = true,
            // An acknowledgement without an offset (acks=0) says nothing of the log.
            None if shared.plan.client.acks == perjury_history::Acks::None => return Ok(true),
            None => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
    Ok(accepted)
}

/// How long a log may end before what it has just acknowledged until that end is believed.
const END_LIMIT: Duration = Duration::from_secs(10);

/// The end offsets of all partitions. A node that has only come back may not know its log's end yet, or who leads, so that an error
/// or an end before the newest acknowledgement is no answer for a while.
async fn believable_ends(
    shared: &Shared,
    stop: &CancellationToken,
) -> Result<BTreeMap<i32, i64>, String> {
    let began = Instant::now();
    let is_short = |(partition, end): (&i32, &i64)| {
        let newest = shared.progress.last_acknowledged(*partition);
        newest.is_some_and(|newest| *end <= newest)
    };
    loop {
        let ends = end_offsets(shared).await;
        let is_believable = ends.as_ref().is_ok_and(|ends| !ends.iter().any(is_short));
        if is_believable || began.elapsed() >= END_LIMIT || stop.is_cancelled() {
            return ends;
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

/// The log start offsets of a topic by key, as far as the cluster reports them. Records that were gone by then were below them.
pub async fn beginnings(shared: &Shared, topic: &TopicSettings) -> BTreeMap<String, i64> {
    const LIMIT: Duration = Duration::from_secs(5);
    let mut reported = BTreeMap::new();
    let Ok(probe) = Client::new(&shared.bootstrap, topic, &shared.plan.client) else {
        return reported;
    };
    for partition in 0..topic.partitions {
        match probe.watermarks(partition, LIMIT).await {
            Ok((beginning, _)) => reported.insert(topic.key(partition), beginning),
            // One that does not answer costs its time once.
            Err(_) => break,
        };
    }
    probe.close().await;
    reported
}

async fn end_offsets(shared: &Shared) -> Result<BTreeMap<i32, i64>, String> {
    let partitions = shared.plan.topic.partitions;
    let probe = Client::new(&shared.bootstrap, &shared.plan.topic, &shared.plan.client)
        .map_err(|e| e.to_string())?;
    let ends = probe.ends(partitions, Duration::from_secs(5)).await.map_err(|e| e.to_string());
    probe.close().await;
    ends
}
