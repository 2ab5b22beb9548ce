//! The clients of `perjury watch`: one producer, one consumer that follows it, and one that reads everything again.
//!
//! The topic may hold earlier records, so nothing is read below the lowest offset that the history has.

mod earlier;
mod read_back;

pub use earlier::Earlier;
pub use read_back::ReadBack;

use crate::session::{Role, Session, SessionError, Shared};
use futures::stream::{FuturesUnordered, StreamExt};
use rdkafka::util::current_time_millis;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

/// The threads that write and follow. Reading back is one more.
pub const THREADS: u32 = 2;
/// Higher rates are reached with several records in one send.
const SENDS_A_SECOND: f64 = 50.0;
/// How long the last sends may still take at the end.
const GRACE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(250);

/// What happens on a partition.
#[derive(Debug, Clone, Copy)]
pub enum Traffic {
    /// A send has begun.
    Sending,
    /// It has ended.
    Sent {
        /// How many of its records were acknowledged.
        acknowledged: u64,
        /// How many were not.
        failed: u64,
        /// How long it took.
        took: Duration,
    },
    /// A record was received this long after it was sent.
    Received(Duration),
}

/// Is told of the traffic on each partition.
pub type Listener<'a> = &'a (dyn Fn(i32, Traffic) + Sync);

/// Sends to the partitions in turn until `stop` is cancelled. Each has one send at a time, so one without a leader holds up no other.
///
/// # Errors
/// When an event cannot be recorded or librdkafka refuses the settings.
pub async fn write(
    shared: Arc<Shared>,
    (earlier, mut value): (&Earlier, i64),
    hear: Listener<'_>,
    is_held: &AtomicBool,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let (plan, give_up) = (&shared.plan, CancellationToken::new());
    let mut session = Session::new(shared.clone(), 0)?;
    earlier.record(&mut session).await?;
    let mut idle =
        BTreeMap::from_iter((0..plan.topic.partitions).map(|one| (one, session.next_process())));
    let batch = (1..u32::MAX).find(|n| f64::from(*n) * SENDS_A_SECOND >= plan.rate).unwrap_or(1);
    let mut ticks = tokio::time::interval(Duration::from_secs_f64(f64::from(batch) / plan.rate));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut partition, mut sends) = (0, FuturesUnordered::new());
    let mut grace = std::pin::pin!(async {
        stop.cancelled().await;
        tokio::time::sleep(GRACE).await;
    });
    while !(stop.is_cancelled() && sends.is_empty()) {
        tokio::select! {
            _ = ticks.tick(), if !stop.is_cancelled() => {
                if is_held.load(Ordering::Relaxed) {
                    continue;
                }
                partition = (partition + 1) % plan.topic.partitions;
                let Some(process) = idle.remove(&partition) else { continue };
                let (values, began) = (Vec::from_iter((value..).take(batch as usize)), Instant::now());
                value += i64::from(batch);
                let mut send = session.enqueue(process, partition, &values, false).await?;
                send.sending.give_up = Some(give_up.clone());
                hear(partition, Traffic::Sending);
                sends.push(async move { (partition, send.end().await, began.elapsed()) });
            }
            Some((partition, ended, took)) = sends.next() => {
                let ended = ended?;
                let acknowledged = ended.acknowledged as u64;
                hear(partition, Traffic::Sent { acknowledged, failed: u64::from(batch) - acknowledged, took });
                idle.insert(partition, if ended.is_open { session.next_process() } else { ended.process });
                if sends.is_empty() && session.client.is_fatal() {
                    session.crash().await?;
                }
            }
            () = &mut grace, if !give_up.is_cancelled() => give_up.cancel(),
        }
    }
    session.close().await;
    Ok(())
}

/// Reads the records as they come, until `stop` is cancelled.
///
/// # Errors
/// As [`write`].
pub async fn follow(
    shared: Arc<Shared>,
    hear: Listener<'_>,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let mut session =
        Session::with(shared.clone(), 1, Role { resumes: false, ..Role::of(&shared.plan) })?;
    session.client.end_producer();
    let (mut assigned, mut since) = (0, 0);
    while !stop.is_cancelled() {
        let next =
            |partition| Some((partition, Some(shared.progress.last_acknowledged(partition)?)));
        let starts = BTreeMap::from_iter((0..shared.plan.topic.partitions).filter_map(next));
        if starts.len() > assigned {
            session.assign_at(&starts, false).await?;
            (assigned, since) = (starts.len(), current_time_millis());
        }
        if assigned == 0 {
            tokio::time::sleep(PAUSE).await;
            continue;
        }
        let (polled, records) = session.poll_and_keep(PAUSE, usize::MAX).await?;
        let now = current_time_millis();
        for (partition, records) in records {
            let sent = records
                .iter()
                .filter_map(|record| record.meta.as_ref()?.ts)
                .filter(|sent| *sent >= since);
            sent.for_each(|sent| {
                hear(partition, Traffic::Received(Duration::from_millis(now.abs_diff(sent))))
            });
        }
        if polled.lost.is_some() {
            assigned = 0;
            stop.run_until_cancelled(tokio::time::sleep(GRACE)).await;
        }
    }
    session.close().await;
    Ok(())
}
