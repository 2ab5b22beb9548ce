//! Reads all records of the history again. Each such read is recorded as a final one, so the history can be judged at that point.

use super::{PAUSE, REQUEST, THREADS, any_broker};
use crate::session::{Session, SessionError, Shared};
use crate::workloads::final_reads::{FinalPhase, Reads, note};
use crate::workloads::reading::read_from;
use perjury_history::note::FinalReads;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How long a leader may take to say where its log begins and ends.
const QUESTION: Duration = Duration::from_secs(3);
/// How often it is asked if the log ends too early.
const LOOKS: u32 = 3;

/// The consumer that does so. It is kept, to spare the brokers a login each time.
pub struct ReadBack(Session);

impl ReadBack {
    /// One that has read nothing yet.
    ///
    /// # Errors
    /// When librdkafka refuses the settings.
    pub fn new(shared: Arc<Shared>) -> Result<Self, SessionError> {
        let mut session = Session::new(shared, THREADS)?;
        session.mark_final();
        session.client.end_producer();
        Ok(ReadBack(session))
    }

    /// Goes on with a new client, which knows nothing of former brokers, leaders or topics.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn renew(&mut self) -> Result<(), SessionError> {
        self.0.crash().await?;
        self.0.client.end_producer();
        Ok(())
    }

    /// Reads every partition that answers, until `limit`. If the topic `is_lost`, it reads all that now has its name.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn read(
        &mut self,
        is_lost: bool,
        limit: Instant,
        stop: &CancellationToken,
    ) -> Result<FinalPhase, SessionError> {
        let shared = self.0.shared.clone();
        let (topic, mut reads) = (&shared.plan.topic, Reads::default());
        let (mut starts, mut ends, mut left_out) =
            (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        note(&shared, FinalReads::Begin)?;
        let partitions =
            if is_lost { present_partitions(&shared).await } else { Some(topic.partitions) };
        reads.trouble.extend(partitions.is_none().then(|| "no broker answers".to_owned()));
        for partition in (0..partitions.unwrap_or(0)).take_while(|_| !stop.is_cancelled()) {
            match self.range(partition, is_lost).await {
                Ok((start, end)) => {
                    starts.insert(partition, Some(start));
                    ends.insert(partition, end);
                }
                Err(why) => *left_out.entry(why).or_insert(0) += 1,
            }
        }
        reads.trouble.extend(
            left_out
                .into_iter()
                .map(|(why, count)| format!("{count} of {} partitions {why}", topic.partitions)),
        );
        if !starts.is_empty() {
            reads.reached = read_from(&mut self.0, &starts, &ends, limit, stop).await?;
            self.0.assign_at(&BTreeMap::new(), false).await?;
        }
        for (partition, end) in ends {
            reads.targets.insert(topic.key(partition), end);
            // Retention may have overtaken the read.
            let bounds = self.0.client().watermarks(partition, QUESTION).await;
            reads
                .beginnings
                .extend(bounds.ok().map(|(beginning, _)| (topic.key(partition), beginning)));
        }
        reads.trouble.extend(stop.is_cancelled().then(|| "it was interrupted".to_owned()));
        if self.0.client().is_stuck() {
            self.renew().await?;
        }
        reads.report(&shared)
    }

    /// The offsets between which a partition has the history's records.
    async fn range(&self, partition: i32, is_lost: bool) -> Result<(i64, i64), &'static str> {
        let progress = &self.0.shared.progress;
        let bounds = async || {
            self.0.client().watermarks(partition, QUESTION).await.map_err(|_| "did not answer")
        };
        if is_lost {
            return bounds().await;
        }
        let (lowest, last) = progress
            .lowest_acknowledged(partition)
            .zip(progress.last_acknowledged(partition))
            .ok_or("had accepted no write")?;
        // A new leader may not know the end yet, and the markers of a transaction may be under way. If the log is really shorter, the
        // next acknowledgement shows that.
        for _ in 0..LOOKS {
            let (beginning, end) = bounds().await?;
            if end > last {
                return Ok((beginning.max(lowest), end));
            }
            tokio::time::sleep(PAUSE).await;
        }
        Err("ended before their last acknowledged record")
    }

    /// Ends the consumer.
    pub async fn close(self) {
        self.0.close().await;
    }
}

/// How many partitions the topic of the plan's name has now, if a broker says so.
async fn present_partitions(shared: &Shared) -> Option<i32> {
    let (mut any, name) = (any_broker(shared).await.ok()?, [shared.plan.topic.topic.clone()]);
    any.metadata(Some(&name), Instant::now() + REQUEST).await.ok()?.partitions.len().try_into().ok()
}
