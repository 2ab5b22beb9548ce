//! The end of a watch: it shows whether the cluster is whole again, and reads all records back.

use super::incidents::LOOK;
use super::other_topics;
use super::quorum::{METADATA_LOG, QuorumCheck};
use super::work::{Clients, Running, SETTLE};
use perjury_cluster::probe::ProbeError;
use perjury_history::note::RunPhase;
use perjury_history::recovery::{Stall, Task};
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::SessionError;
use perjury_worker::workloads::FinalPhase;
use perjury_worker::workloads::watch::{ReadBack, record_stalls, stall};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long clients still get if the wait for replicas has used up the time to recover.
const LAST_CHANCE: Duration = Duration::from_secs(30);

const RECOVERY: &str = "the cluster's recovery";

impl Running<'_> {
    /// Until when the cluster may take to recover from the user's command.
    pub(super) fn recovery_deadline(&self) -> Instant {
        let since = Duration::from_nanos(self.operated_at().unsigned_abs());
        Instant::from_std(self.shared.recorder.origin())
            + since
            + Duration::from_millis(self.shared.plan.recovery_limit_ms)
    }

    fn operated_at(&self) -> i64 {
        *self.operated.get_or_init(|| self.shared.recorder.now())
    }

    fn under_replicated(&self) -> Vec<String> {
        let (all, ongoing) = (self.cluster.metadata().partitions, self.ongoing.borrow());
        let behind = all.iter().filter(|one| !ongoing.is_in_sync(one));
        behind.map(|one| format!("{}-{}", one.topic, one.partition)).collect()
    }

    /// Whether no broker answers. That may as well be this machine's network.
    fn is_out_of_reach(&self) -> bool {
        self.cluster
            .metadata()
            .brokers
            .iter()
            .all(|one| self.ongoing.borrow().away.contains(&one.id.0))
    }

    fn is_pointless(&self) -> bool {
        self.topic_lost.is_cancelled() || self.means.stop.now.is_cancelled()
    }

    /// Waits until leaders have settled and all replicas are in sync.
    pub(super) async fn until_whole(&self, deadline: Instant) {
        let is_whole = || {
            !self.ongoing.borrow().is_electing
                && !self.is_out_of_reach()
                && self.under_replicated().is_empty()
        };
        while !(is_whole() || self.is_pointless()) && Instant::now() < deadline {
            sleep(LOOK / 2).await;
        }
    }

    /// Waits until the quorum has a leader and its voters have caught up. Returns what is still missing at the deadline.
    async fn until_quorum_is_whole(&self, deadline: Instant) -> Option<Task> {
        let mut check = QuorumCheck::default();
        while self.watches_quorum.load(Ordering::Relaxed) && !self.is_pointless() {
            let missing = check.missing(self.shared).await?;
            if Instant::now() >= deadline {
                return Some(missing);
            }
            sleep(LOOK).await;
        }
        None
    }

    /// Waits until the replicas of all other topics are in sync. Returns the partitions of those that are not at the deadline.
    async fn until_others_are_whole(&self, deadline: Instant) -> Result<Vec<String>, ProbeError> {
        loop {
            let described = other_topics::describe(self.shared).await;
            let behind = described.map(|all| {
                other_topics::behind(&all, &self.cluster.metadata(), &self.ongoing.borrow())
            });
            let is_over = self.is_pointless() || Instant::now() >= deadline;
            if is_over || behind.as_ref().is_ok_and(Vec::is_empty) {
                return behind;
            }
            sleep(other_topics::EVERY).await;
        }
    }

    /// What is not whole at the deadline.
    async fn stalls_of_cluster(&self, deadline: Instant) -> Result<Vec<Stall>, RecorderError> {
        // The last writes may have shown that a replica hangs.
        sleep(LOOK).await;
        // One slow answer must not decide, even if the time is over.
        let of_quorum = self.until_quorum_is_whole(deadline.max(Instant::now() + SETTLE));
        let ((), of_quorum) = tokio::join!(self.until_whole(deadline), of_quorum);
        // This comes last, since a broker that was away until now has only begun to catch up.
        let of_others = self.until_others_are_whole(deadline).await;
        let mut behind = self.under_replicated();
        match of_others {
            Ok(partitions) => behind.extend(partitions),
            Err(_) => {
                self.log().misses("the replicas of other topics", "no broker described them")?
            }
        }
        behind.extend((of_quorum == Some(Task::Replicate)).then(|| METADATA_LOG.to_owned()));
        let stalled = |task, keys| stall(self.shared, task, self.operated_at(), keys);
        let of_leader =
            (of_quorum == Some(Task::Quorum)).then(|| stalled(Task::Quorum, Vec::new()));
        let of_replicas = (!behind.is_empty()).then(|| stalled(Task::Replicate, behind));
        Ok(of_leader.into_iter().chain(of_replicas).collect())
    }

    pub(super) async fn finish(&self, clients: Clients<'_>) -> Result<FinalPhase, SessionError> {
        let Clients { producer, groups, transactions, reader } = clients;
        let (shared, stop) = (self.shared, self.means.stop.now.child_token());
        // The next run of a canary tries again anyway, and its alerts say what is stuck.
        let limit = || match Duration::from_millis(shared.plan.recovery_limit_ms).min(LAST_CHANCE) {
            _ if self.plan.is_endless => Instant::now() + SETTLE,
            least => self.recovery_deadline().max(Instant::now() + least),
        };
        let was_out_of_reach = self.is_out_of_reach();
        if self.is_pointless() || was_out_of_reach {
            stop.cancel();
        }
        shared.recorder.record(Draft::note(RunPhase::Recovery))?;
        let trying = async {
            let _done = stop.drop_guard_ref();
            // The records that follow those of transactions show that these have ended.
            let (of_groups, of_ids) = tokio::try_join!(
                groups.finish(limit(), &stop),
                transactions.finish(limit(), &stop)
            )?;
            let of_writes = producer.finish(limit().duration_since(Instant::now()), &stop).await?;
            Ok::<_, SessionError>(Vec::from_iter(
                of_writes.into_iter().chain(of_groups).chain(of_ids),
            ))
        };
        let giving_up = async {
            stop.run_until_cancelled(self.topic_lost.cancelled()).await;
            stop.cancel();
        };
        let mut stalls = tokio::join!(trying, giving_up).0?;
        if !self.plan.is_endless {
            stalls.extend(self.stalls_of_cluster(self.recovery_deadline()).await?);
            // The brokers may be back in time for the last read, which shows only that the records are there.
            if was_out_of_reach || self.is_out_of_reach() {
                self.log().misses(RECOVERY, "no broker answered")?;
            }
            if !self.is_pointless() && !self.is_out_of_reach() {
                record_stalls(shared, stalls)?;
            }
        } else if self.means.stop.early.is_cancelled()
            && (was_out_of_reach || !self.stalls_of_cluster(Instant::now()).await?.is_empty())
        {
            self.log().misses(RECOVERY, "the watch was stopped before the cluster was whole")?;
        }
        // Retention may be about to delete the last records too.
        if self.watcher.has_weakened.load(Ordering::Relaxed) {
            self.means.stop.now.run_until_cancelled(sleep(2 * SETTLE)).await;
        }
        self.read_to_the_end(reader, limit()).await
    }

    /// Begins anew until a read is complete or `limit` is over.
    async fn read_to_the_end(
        &self,
        mut reader: ReadBack,
        limit: Instant,
    ) -> Result<FinalPhase, SessionError> {
        let (length, stop) =
            (Duration::from_millis(self.shared.plan.final_time_limit_ms), &self.means.stop.now);
        self.shared.recorder.record(Draft::note(RunPhase::Final))?;
        loop {
            let is_lost = self.topic_lost.is_cancelled();
            reader.renew().await?;
            let read = reader.read(is_lost, limit + length, stop).await?;
            let is_over = read.completed || Instant::now() >= limit || self.is_out_of_reach();
            if (is_over && is_lost == self.topic_lost.is_cancelled())
                || stop.run_until_cancelled(sleep(SETTLE)).await.is_none()
            {
                reader.close().await;
                return Ok(read);
            }
        }
    }
}
