//! Transactional producers on different coordinators. Each commits one record now and then, always to a partition of its own: a read
//! that gets past its last record has then seen all of its transactions end.

use super::coordinators::{Attempt, Status};
use super::{PAUSE, THREADS, TRANSACTIONAL};
use crate::driver::Start;
use crate::plan::WorkerPlan;
use crate::session::{Session, SessionError, Shared};
use crate::transaction_ops::{Consumed, End, Ended, Request, Step};
use crate::workloads::transactional;
use futures::future::try_join_all;
use perjury_history::Acks;
use perjury_history::recovery::{Stall, Task};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// How often each commits.
const EVERY: Duration = Duration::from_secs(5);

/// All transactional producers of a watch. They are librdkafka's, whichever library writes the other records.
pub struct Transactions<'a> {
    shared: &'a Shared,
    status: &'a Status,
    /// The value of the next record.
    values: &'a AtomicI64,
    all: Vec<Writer>,
}

struct Writer {
    id: String,
    partition: i32,
    session: Session,
}

impl<'a> Transactions<'a> {
    /// None has begun yet.
    pub fn new(shared: &'a Shared, status: &'a Status, values: &'a AtomicI64) -> Self {
        Transactions { shared, status, values, all: Vec::new() }
    }

    /// Why a watch with this plan has none, as the end of a sentence.
    #[must_use]
    pub fn ruled_out(plan: &WorkerPlan) -> Option<&'static str> {
        match &plan.client.library {
            _ if plan.client.acks != Acks::All || !plan.client.idempotence => {
                Some("they need acks=all and idempotence")
            }
            Some(library) if !matches!(library.start, Start::Java(_)) => {
                Some("the client is neither librdkafka nor Java's")
            }
            _ => None,
        }
    }

    /// Commits until `stop` is cancelled, with ids that have this prefix.
    ///
    /// # Errors
    /// When an event cannot be recorded or librdkafka refuses the settings.
    pub async fn commit(
        &mut self,
        prefix: &str,
        stop: &CancellationToken,
    ) -> Result<(), SessionError> {
        let (plan, status, values) = (&self.shared.plan, self.status, self.values);
        if let Some(why) = Self::ruled_out(plan) {
            status.rule_out(why);
            return Ok(());
        }
        let ids = status.find(self.shared, Task::Transaction, &format!("{prefix}-txn"), stop).await;
        for ((id, thread), partition) in
            ids.into_iter().zip(TRANSACTIONAL..THREADS).zip(0..plan.topic.partitions)
        {
            let mut role =
                transactional::writer(plan, &plan.topic, &id, &self.shared.setup().group());
            // librdkafka refuses timeouts that are longer than a transaction's, and the other clients of a watch have such.
            for name in ["socket.timeout.ms", "message.timeout.ms"] {
                role.settings
                    .properties
                    .expose_mut()
                    .insert(name.into(), plan.transaction_timeout_ms.to_string());
            }
            match Session::with(self.shared.untested(), thread, role) {
                Ok(session) => {
                    status.expect(&id);
                    self.all.push(Writer { id, partition, session });
                }
                Err(error) => status.rule_out(&error.to_string()),
            }
        }
        let each = self.all.iter_mut().map(|writer| async move {
            while !stop.is_cancelled() {
                let attempt = writer.attempt(values).await?;
                // Until the next attempt, a transaction that has failed may hold up consumers.
                let pause = if attempt.is_ok() { EVERY } else { 4 * PAUSE };
                status.note(&writer.id, attempt);
                stop.run_until_cancelled(sleep(pause)).await;
            }
            Ok(())
        });
        try_join_all(each).await.map(drop)
    }

    /// Each commits once more. Returns those that cannot until `limit`.
    ///
    /// # Errors
    /// As [`Transactions::commit`].
    pub async fn finish(
        self,
        limit: Instant,
        stop: &CancellationToken,
    ) -> Result<Vec<Stall>, SessionError> {
        let Transactions { shared, status, values, all } = self;
        let each = all.into_iter().map(|mut writer| async move {
            let id = writer.id.clone();
            let attempt = async || writer.attempt(values).await;
            let stall = status
                .last_attempts(shared, (Task::Transaction, &id), (limit, stop), attempt)
                .await;
            writer.session.close().await;
            stall
        });
        Ok(try_join_all(each).await?.into_iter().flatten().collect())
    }
}

impl Writer {
    async fn attempt(&mut self, values: &AtomicI64) -> Result<Attempt, SessionError> {
        let session = &mut self.session;
        let step =
            Step::Send { partition: self.partition, value: values.fetch_add(1, Ordering::Relaxed) };
        let topic = session.role.topic.topic.clone();
        let request =
            Request { topic, steps: vec![step], end: End::Commit, consumed: Consumed::default() };
        let is_committed = session.init_transactions().await?
            && session.transaction(&request).await? == Ended::Committed;
        Ok(if is_committed { Ok(()) } else { Err(session.last_error.take().unwrap_or_default()) })
    }
}
