//! The workload `compacted`: keys of a compacted topic are written again and again, deleted, and read back.
//!
//! Each record key has a fixed partition. Only a moving subset of the keys is in use at a time, so that keys go idle and
//! their last values must stay; some records are tombstones. Consumers occasionally read from the beginning, as an
//! application that restores a table does.
//!
//! A key that is used again hides what happened to it before. So other keys are written once, and deleted at most once.
//!
//! With the shape `pipelined`, a client sends several records to one partition at once, so that they share a batch. Compaction then
//! removes a part of a batch, or all its records.
//!
//! Compaction also removes aborted records and their markers. If the plan has transactions, some threads abort and commit in turn, so
//! that the next marker commits a record whose own is missing.

use super::{Clients, Description, InAudits, final_reads, in_each_thread, transactional, txn};
use crate::client::StartAt;
use crate::generator::{OpStream, Planned};
use crate::pacing::Pacer;
use crate::payload;
use crate::plan::{Shape, TopicSettings, WorkerPlan};
use crate::session::{Session, SessionError, Shared};
use crate::transaction_ops::{Consumed, End, Ended, Request, Step};
use perjury_report::promise::Promise;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::sync::Arc;
use std::time::Duration;

pub(super) static DESCRIPTION: Description = Description {
    name: "compacted",
    what: "clients overwrite the keys of a compacted topic, delete them with tombstones, and read them back from the beginning",
    finds: &[
        "lost-last-value",
        "lost-write",
        "lost-tail",
        "duplicate",
        "inconsistent-offsets",
        "nonmonotonic-poll",
        "corrupt-record",
        "truncated-log",
        "stale-read",
    ],
    needs: "cleanup.policy=compact",
    coverage_min: &[("ok send", 50), ("ok assign", 3)],
    promises: &[Promise::Compaction],
    options: &["transactions"],
    has_control_during_faults: true,
    audit: InAudits { first_turn: 5, ..InAudits::PLAIN },
    clients: Clients {
        main_phase: |shared, stop| in_each_thread(shared, stop, run_thread),
        // Each replica compacts its own log, so being in sync does not make them equal.
        final_phase: |run| Box::pin(final_reads::of_replicas(run.shared, run.cluster, run.stop)),
        check,
        topics: |plan| vec![topic(plan)],
        configure: |configuration| {
            (Clients::PLAIN.configure)(configuration);
            configuration.compacted = Some(true);
        },
        ..Clients::PLAIN
    },
    ..Description::PLAIN
};

fn check(plan: &WorkerPlan) -> Result<(), &'static str> {
    if plan.options.key_dist.is_some() {
        Err(
            "--key-dist cannot be used with the workload compacted, where record keys decide the partition",
        )
    } else if plan.client.varied_records {
        Err(
            "--varied-records does not work with the workload compacted, whose records need their keys",
        )
    } else if plan.topic.is_tiered() {
        Err("Kafka does not support tiered storage for compacted topics")
    } else {
        Ok(())
    }
}

/// How many record keys are in use at a time.
const IN_USE: i64 = 6;
/// After this many sends of a thread one key falls silent and another comes into use.
const MOVES_ON_AFTER: i64 = 24;
/// One send in this many is a tombstone.
const TOMBSTONE_ONE_IN: u32 = 12;
/// One send in this many writes or deletes a key of its own.
const OWN_KEY_ONE_IN: u32 = 3;
/// One poll in this many restarts its consumer at the beginning of the log.
const RESTORE_ONE_IN: u32 = 40;
/// For how many milliseconds a transaction stays open before it is aborted, so that most faults meet one.
const OPEN_MS: std::ops::Range<u64> = 600..1400;

/// The topic: compacted soon and often, as far as the cluster can be told so by the topic's configuration.
pub(super) fn topic(plan: &WorkerPlan) -> TopicSettings {
    let mut topic = plan.topic.clone();
    let settings = [
        ("cleanup.policy", "compact"),
        ("delete.retention.ms", "5000"),
        ("max.compaction.lag.ms", "1000"),
        ("min.cleanable.dirty.ratio", "0.01"),
        ("segment.ms", "1000"),
    ];
    for (name, value) in settings {
        topic.configs.entry(name.into()).or_insert_with(|| value.into());
    }
    topic
}

/// The partition of a value's record key.
fn partition_of(value: i64, partitions: i32) -> i32 {
    let number = value.rem_euclid(payload::RECORD_KEYS);
    i32::try_from(number % i64::from(partitions)).unwrap_or(0)
}

/// A value whose key is in use, after `sent` sends of the thread; nothing if the thread has none among its next ones.
fn next_in_use(stream: &mut OpStream, sent: i64) -> Option<i64> {
    let first = sent / MOVES_ON_AFTER;
    let in_use = |value: &i64| (value - first).rem_euclid(payload::RECORD_KEYS) < IN_USE;
    (0..payload::RECORD_KEYS).map(|_| stream.next_value()).find(in_use)
}

/// Writes and deletes keys of its own in one partition, each in a transaction.
async fn run_transactions(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    let (topic, id) = (&shared.plan.topic, txn::id(&shared.plan, turn.thread));
    let role = transactional::writer(&shared.plan, topic, &id, &id);
    let mut session = Session::with(shared.clone(), turn.thread, role)?;
    let mut stream = OpStream::new(&shared.plan, turn.thread);
    let (partition, mut written, mut end) = (stream.partition(), Vec::new(), End::Commit);
    while turn.is_due(&shared, stream.gap()).await {
        if !session.init_transactions().await? {
            continue;
        }
        let deleted: Option<i64> = written.pop_if(|_| stream.once_in(2 * OWN_KEY_ONE_IN));
        let value =
            deleted.map_or_else(|| payload::with_own_key(stream.next_value()), |value| value + 1);
        let mut steps = vec![Step::Send { partition, value }];
        steps.extend(
            (end == End::Abort)
                .then_some(Step::Sleep(Duration::from_millis(stream.rng.random_range(OPEN_MS)))),
        );
        let request =
            Request { topic: topic.topic.clone(), steps, end, consumed: Consumed::default() };
        let is_committed = session.transaction(&request).await? == Ended::Committed;
        written.extend((is_committed && deleted.is_none()).then_some(value));
        end = if is_committed { End::Abort } else { End::Commit };
    }
    shared.survivors.keep(session, stream);
    Ok(())
}

pub(super) async fn run_thread(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    if shared.plan.options.transactions.is_some() && turn.thread % 2 == 1 {
        return run_transactions(shared, turn).await;
    }
    let mut stream = OpStream::new(&shared.plan, turn.thread);
    let mut rng = ChaCha8Rng::seed_from_u64(shared.plan.seed ^ 0x636f_6d70_6163);
    rng.set_stream(u64::from(turn.thread) + 1);
    let mut session = Session::new(shared.clone(), turn.thread)?;
    let wait = Duration::from_millis(shared.plan.client.poll_ms);
    let partitions = shared.plan.topic.partitions;
    let (mut sent, mut assigned, mut written) = (0, Vec::new(), Vec::new());
    while turn.is_due(&shared, stream.gap()).await {
        match stream.next_op() {
            Planned::Assign(partitions) => {
                session.assign(&partitions, StartAt::Recent).await?;
                assigned = partitions;
            }
            Planned::Send { partition, .. } if rng.random_ratio(1, OWN_KEY_ONE_IN) => {
                if !written.is_empty() && rng.random_ratio(1, 3) {
                    let (partition, value): (i32, i64) =
                        written.swap_remove(rng.random_range(0..written.len()));
                    session.send_on_as(partition, &[value + 1], true).await?;
                } else {
                    let value = payload::with_own_key(stream.next_value());
                    session.send_on(partition, &[value]).await?;
                    written.push((partition, value));
                }
            }
            Planned::Send { .. } => {
                let tombstone = rng.random_ratio(1, TOMBSTONE_ONE_IN);
                sent += 1;
                let Some(value) = next_in_use(&mut stream, sent) else { continue };
                let partition = partition_of(value, partitions);
                // Nothing overwrites the record before or after it, so compaction thins their batch at either end.
                let has_neighbour = shared.plan.shape == Shape::Pipelined && rng.random();
                let neighbour = has_neighbour.then(|| payload::with_own_key(stream.next_value()));
                let is_first = has_neighbour && rng.random();
                if let Some(neighbour) = neighbour.filter(|_| is_first) {
                    session.send_on(partition, &[neighbour]).await?;
                }
                session.send_on_as(partition, &[value], tombstone).await?;
                if let Some(neighbour) = neighbour.filter(|_| !is_first) {
                    session.send_on(partition, &[neighbour]).await?;
                }
            }
            Planned::Poll if rng.random_ratio(1, RESTORE_ONE_IN) => {
                // A consumer of the same client would continue at its position.
                session.crash().await?;
                session.assign_whole(&assigned).await?;
            }
            Planned::Poll => {
                session.poll(wait, shared.plan.client.poll_records_max).await?;
            }
        }
    }
    shared.survivors.keep(session, stream);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn keys_come_into_use_and_fall_silent() {
        let plan = crate::plan::tests::plan(3);
        let mut stream = OpStream::new(&plan, 1);
        let keys = |stream: &mut OpStream, from: i64| -> BTreeSet<_> {
            let values = (from..from + 20).filter_map(|sent| next_in_use(stream, sent));
            values.map(payload::record_key).collect()
        };
        let (early, late) = (keys(&mut stream, 0), keys(&mut stream, 240));
        assert!(!early.is_empty() && early.len() <= 7, "{early:?}");
        assert!(early.is_disjoint(&late), "{early:?} {late:?}");
    }

    #[tokio::test]
    async fn whoever_reads_from_the_beginning_needs_no_answer_that_could_come_late() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = crate::recorder::Recorder::create(
            &path,
            &perjury_history::Header::default(),
            std::time::Instant::now(),
        );
        let (plan, recorder) = (crate::plan::tests::plan(3), Arc::new(recorder.unwrap()));
        let shared = Shared::new(plan, "127.0.0.1:1".into(), recorder, Arc::default());
        let mut session = Session::new(Arc::new(shared), 0).unwrap();
        session.assign_whole(&[0, 1]).await.unwrap();
        assert_eq!(session.client().starts, [(0, Some(0)), (1, Some(0))].into());
        session.close().await;
    }

    #[test]
    fn a_key_has_one_partition() {
        assert!((0..200).all(|value| partition_of(value, 4) == partition_of(value + 16, 4)));
        assert_eq!((0..16).map(|value| partition_of(value, 4)).collect::<BTreeSet<_>>().len(), 4);
    }
}
