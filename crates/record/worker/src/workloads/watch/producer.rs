//! The producer of a watch.

use super::{Earlier, GRACE, Listener, PRODUCER, Traffic, stall};
use crate::session::{Session, SessionError, Shared};
use futures::stream::{FuturesUnordered, StreamExt};
use parking_lot::Mutex;
use perjury_history::recovery::{Stall, Task};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, timeout};
use tokio_util::sync::CancellationToken;

/// Higher rates are reached with several records in one send.
const SENDS_A_SECOND: f64 = 50.0;
/// How many records one send has at most while a log is filled.
const FILL_MAX: i64 = 500;

/// Sends to the partitions in turn. Each has one send at a time, so one without a leader holds up no other.
pub struct Producer<'a> {
    session: Session,
    /// The value of the next record.
    values: &'a AtomicI64,
    hear: Listener<'a>,
    /// The processes of the partitions that have no open send.
    idle: BTreeMap<i32, u32>,
}

/// By how many records a log has become shorter. It is filled up at once: beyond its end, a lost record looks like one that an open
/// transaction hides.
fn shortfall(shared: &Shared, partition: i32) -> i64 {
    let progress = &shared.progress;
    let offsets =
        progress.highest_acknowledged(partition).zip(progress.last_acknowledged(partition));
    offsets.map_or(0, |(highest, last)| highest - last)
}

impl<'a> Producer<'a> {
    /// One whose history begins with the records of an `earlier` run.
    ///
    /// # Errors
    /// When an event cannot be recorded or librdkafka refuses the settings.
    pub async fn new(
        shared: &Arc<Shared>,
        earlier: &Earlier,
        values: &'a AtomicI64,
        hear: Listener<'a>,
    ) -> Result<Self, SessionError> {
        let mut session = Session::new(shared.clone(), PRODUCER)?;
        earlier.record(&mut session).await?;
        let idle =
            (0..shared.plan.topic.partitions).map(|one| (one, session.next_process())).collect();
        Ok(Producer { session, values, hear, idle })
    }

    /// Writes until `stop` is cancelled, except while it `is_held`.
    ///
    /// # Errors
    /// As [`Producer::new`].
    pub async fn write(
        &mut self,
        is_held: &AtomicBool,
        stop: &CancellationToken,
    ) -> Result<(), SessionError> {
        self.write_telling(self.hear, is_held, stop).await
    }

    /// Writes to every partition with a new client, as an application that is started now would. Returns those in which that fails for
    /// as long as `limit`.
    ///
    /// # Errors
    /// As [`Producer::new`].
    pub async fn finish(
        mut self,
        limit: Duration,
        stop: &CancellationToken,
    ) -> Result<Option<Stall>, SessionError> {
        self.session.crash().await?;
        let (shared, hear, done) = (self.session.shared.clone(), self.hear, stop.child_token());
        let (topic, since) = (&shared.plan.topic, shared.recorder.now());
        let (open, written) =
            (Mutex::new(BTreeSet::from_iter(0..topic.partitions)), Mutex::new(BTreeSet::new()));
        let noting = |partition, traffic| {
            hear(partition, traffic);
            if matches!(traffic, Traffic::Sent { acknowledged: 1.., .. }) {
                written.lock().insert(partition);
                let mut open = open.lock();
                open.retain(|other| *other != partition || shortfall(&shared, partition) > 0);
                if open.is_empty() {
                    done.cancel();
                }
            }
        };
        let round = Duration::from_secs_f64(f64::from(topic.partitions) / shared.plan.rate);
        let timing = async {
            let _done = done.drop_guard_ref();
            timeout(limit + round, done.cancelled()).await
        };
        let is_held = AtomicBool::new(false);
        tokio::join!(self.write_telling(&noting, &is_held, &done), timing).0?;
        self.session.close().await;
        let refusing =
            (0..topic.partitions).filter(|partition| !written.lock().contains(partition));
        let keys = Vec::from_iter(refusing.map(|partition| topic.key(partition)));
        Ok((!keys.is_empty()).then(|| stall(&shared, Task::Write, since, keys)))
    }

    async fn write_telling(
        &mut self,
        hear: Listener<'_>,
        is_held: &AtomicBool,
        stop: &CancellationToken,
    ) -> Result<(), SessionError> {
        let (shared, mut give_up) = (self.session.shared.clone(), CancellationToken::new());
        let plan = &shared.plan;
        let batch =
            (1..u32::MAX).find(|n| f64::from(*n) * SENDS_A_SECOND >= plan.rate).unwrap_or(1);
        let mut ticks =
            tokio::time::interval(Duration::from_secs_f64(f64::from(batch) / plan.rate));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut partition, mut sends) = (0, FuturesUnordered::new());
        let mut grace = std::pin::pin!(async {
            stop.cancelled().await;
            tokio::time::sleep(GRACE).await;
        });
        while !(stop.is_cancelled() && sends.is_empty()) {
            tokio::select! {
                _ = ticks.tick(), if !stop.is_cancelled() => {
                    if give_up.is_cancelled() && sends.is_empty() {
                        self.session.crash().await?;
                        give_up = CancellationToken::new();
                    }
                    if give_up.is_cancelled() || is_held.load(Ordering::Relaxed) {
                        continue;
                    }
                    partition = (partition + 1) % plan.topic.partitions;
                    let Some(process) = self.idle.remove(&partition) else { continue };
                    let count = shortfall(&shared, partition).min(FILL_MAX).max(batch.into());
                    let (first, began) = (self.values.fetch_add(count, Ordering::Relaxed), Instant::now());
                    let values = Vec::from_iter(first..first + count);
                    let mut send = self.session.enqueue(process, partition, &values, false).await?;
                    send.sending.give_up = Some(give_up.clone());
                    hear(partition, Traffic::Sending);
                    sends.push(async move { (partition, count.unsigned_abs(), send.end().await, began.elapsed()) });
                }
                Some((partition, count, ended, took)) = sends.next() => {
                    let ended = ended?;
                    let acknowledged = ended.acknowledged as u64;
                    hear(partition, Traffic::Sent { acknowledged, failed: count - acknowledged, took });
                    self.idle.insert(partition, if ended.is_open { self.session.next_process() } else { ended.process });
                    // After a fatal error, other sends may never end.
                    if self.session.client.is_fatal() {
                        give_up.cancel();
                    }
                }
                () = &mut grace, if !give_up.is_cancelled() => give_up.cancel(),
            }
        }
        Ok(())
    }
}
