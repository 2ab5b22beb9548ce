//! Reads all records of the history again. Each such read is recorded as a final one, so the history can be judged at that point.

use super::THREADS;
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

    /// Reads every partition that answers, until `limit`.
    ///
    /// # Errors
    /// When an event cannot be recorded.
    pub async fn read(
        &mut self,
        limit: Instant,
        stop: &CancellationToken,
    ) -> Result<FinalPhase, SessionError> {
        let shared = self.0.shared.clone();
        let (topic, mut reads) = (&shared.plan.topic, Reads::default());
        let (mut starts, mut ends) = (BTreeMap::new(), BTreeMap::new());
        note(&shared, FinalReads::Begin)?;
        for partition in (0..topic.partitions).take_while(|_| !stop.is_cancelled()) {
            match self.range(partition).await {
                Ok((start, end)) => {
                    starts.insert(partition, Some(start));
                    ends.insert(partition, end);
                }
                Err(why) => reads.trouble.push(format!("{} {why}", topic.key(partition))),
            }
        }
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
            self.0.crash().await?;
        }
        reads.report(&shared)
    }

    /// The offsets between which a partition has the history's records.
    async fn range(&self, partition: i32) -> Result<(i64, i64), String> {
        let progress = &self.0.shared.progress;
        let (lowest, last) = progress
            .lowest_acknowledged(partition)
            .zip(progress.last_acknowledged(partition))
            .ok_or("has accepted no write")?;
        let bounds = self.0.client().watermarks(partition, QUESTION).await;
        let (beginning, end) = bounds.map_err(|error| format!("does not answer ({error})"))?;
        // A new leader may not know the end yet. If the log is really shorter, the next acknowledgement shows that.
        if end <= last {
            return Err(format!("ends at offset {end}, before its last acknowledged record"));
        }
        Ok((beginning.max(lowest), end))
    }

    /// Ends the consumer.
    pub async fn close(self) {
        self.0.close().await;
    }
}
