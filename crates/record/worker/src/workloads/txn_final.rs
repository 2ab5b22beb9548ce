//! The final phase of the transactional workloads.
//!
//! With all faults healed, one more thread commits transactions to each partition until its log has grown past the
//! highest acknowledged offset. Then it waits until every last stable offset has reached the high watermark, which takes
//! no longer than the timeout of a transaction unless one hangs, and reads every partition from the beginning with
//! `read_committed`, and once more with `read_uncommitted`. Last, it fetches the offsets of every group.

use super::final_reads::{FinalPhase, Reads, beginnings, note};
use super::observers::Observer;
use super::reading::read_all;
use super::stream::Stream;
use super::{stable_offsets, transactional};
use crate::plan::TopicSettings;
use crate::session::{Role, Session, SessionError, Shared};
use crate::transaction_ops::{Consumed, End, Ended, Request, Step};
use perjury_history::note::{FinalReads, RunPhase};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How much longer than its timeout a transaction may stay open until it is one that hangs: coordinators look for old
/// ones every ten seconds, and the checker waits for twice that.
const HANGS_AFTER: Duration = Duration::from_secs(24);

/// Writes past the highest acknowledged offset of each partition of these topics, then reads all of them.
pub(super) async fn final_phase(
    shared: Arc<Shared>,
    stop: CancellationToken,
) -> Result<FinalPhase, SessionError> {
    let topics = shared.plan.workload.topics(&shared.plan);
    let mut stream = Stream::new(&shared.plan, shared.plan.concurrency);
    let limit = Instant::now() + Duration::from_millis(shared.plan.recovery_limit_ms);
    let mut reads = Reads::default();
    let mut session: Option<Session> = None;
    for topic in &topics {
        let role = writer(&shared, topic);
        let session = match &mut session {
            Some(session) => {
                session.become_role(role).await?;
                session
            }
            none => none.insert(Session::with(shared.clone(), shared.plan.concurrency, role)?),
        };
        session.mark_final();
        for partition in 0..topic.partitions {
            if !overwrite(session, &mut stream, partition, limit, &stop).await? {
                let ms = shared.plan.recovery_limit_ms;
                let key = topic.key(partition);
                reads.trouble.push(format!("{key} accepted no transaction within {ms} ms"));
            }
        }
    }
    note(&shared, RunPhase::Final)?;
    note(&shared, FinalReads::Begin)?;
    for topic in &topics {
        let Some(mut reading) = session.take() else { break };
        reading.become_role(transactional::reader(&shared.plan, topic)).await?;
        let mut observer = Observer::new(reading).await?;
        read(&shared, &mut observer, &mut reads, &stop).await?;
        reads.beginnings.extend(beginnings(&shared, topic).await);
        session = Some(observer.end().await);
    }
    if let Some(session) = session {
        let patience = Duration::from_millis(shared.plan.transaction_timeout_ms) + HANGS_AFTER;
        stable_offsets::fetch_all(&session, patience, &stop).await?;
        session.close().await;
    }
    reads.report(&shared)
}

fn writer(shared: &Shared, topic: &TopicSettings) -> Role {
    let id = format!("{}-final", topic.topic);
    transactional::writer(&shared.plan, topic, &id, &id)
}

/// Commits transactions to a partition until one of them lies past everything acknowledged before. Returns whether any
/// was committed.
async fn overwrite(
    session: &mut Session,
    stream: &mut Stream,
    partition: i32,
    limit: Instant,
    stop: &CancellationToken,
) -> Result<bool, SessionError> {
    let ours = session.role.topic.topic == session.shared.plan.topic.topic;
    let progress = session.shared.progress.clone();
    let highest = progress.highest_acknowledged(partition).filter(|_| ours).unwrap_or(-1);
    let mut accepted = false;
    while Instant::now() < limit && !stop.is_cancelled() {
        let request = Request {
            topic: session.role.topic.topic.clone(),
            steps: vec![Step::Send { partition, value: stream.ops.next_value() }],
            end: End::Commit,
            consumed: Consumed::default(),
        };
        if session.init_transactions().await?
            && session.transaction(&request).await? == Ended::Committed
        {
            accepted = true;
            let now = progress.last_acknowledged(partition).unwrap_or(i64::MAX);
            if !ours || now > highest {
                return Ok(true);
            }
        } else {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    Ok(accepted)
}

/// Queries the ends until no transaction is open below the first reported high watermarks. Returns the last stable
/// offsets and these high watermarks, if any were reported.
async fn settled(
    shared: &Shared,
    observer: &Observer,
    stop: &CancellationToken,
) -> Result<Option<BTreeMap<i32, (i64, i64)>>, SessionError> {
    let timeout = Duration::from_millis(shared.plan.transaction_timeout_ms);
    let limit = Instant::now() + timeout + HANGS_AFTER;
    let mut known: Option<BTreeMap<i32, (i64, i64)>> = None;
    loop {
        if let Some(ends) = observer.list_offsets().await? {
            let known = known.get_or_insert_with(|| ends.clone());
            for (partition, (stable, _)) in ends {
                if let Some(entry) = known.get_mut(&partition) {
                    entry.0 = stable;
                }
            }
            if known.values().all(|(stable, high)| stable >= high) {
                break;
            }
        }
        if Instant::now() >= limit || stop.is_cancelled() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(known)
}

/// Reads all partitions of the observer's topic to their ends.
async fn read(
    shared: &Shared,
    observer: &mut Observer,
    reads: &mut Reads,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let topic = observer.session.role.topic.clone();
    let Some(ends) = settled(shared, observer, stop).await? else {
        reads.trouble.push(format!("the end offsets of {} could not be fetched", topic.topic));
        return Ok(());
    };
    reads.targets.extend(ends.iter().map(|(p, (_, high))| (topic.key(*p), *high)));
    let limit = Instant::now() + Duration::from_millis(shared.plan.final_time_limit_ms);
    let wait = Duration::from_millis(shared.plan.client.poll_ms.max(200));
    while observer.peek(wait).await? && Instant::now() < limit && !stop.is_cancelled() {}
    // A read_committed consumer sees the end of a partition at the last stable offset.
    let stable = ends.iter().map(|(p, (stable, _))| (*p, *stable)).collect();
    reads.reached.extend(read_all(&mut observer.session, &stable, limit, stop).await?);
    Ok(())
}
