//! A member of a consumer group: a consumer that subscribes, and its rebalance events.
//!
//! Rebalances happen inside of polls. A poll ends with the rebalance that it served: what comes
//! afterwards belongs to the next poll, so that no operation holds records of two assignments.

use crate::plan::{ClientSettings, WorkerPlan};
use crate::seam::{AskError, Polled, Subscriber};
pub use crate::seam::{CommitError, GroupEvent, Identity};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a group waits for a silent member, and for one that does not poll. Kafka accepts no less by default
/// (`group.min.session.timeout.ms`).
pub(crate) const SESSION_TIMEOUT: Duration = Duration::from_secs(6);
/// How long a group's coordinator is asked for committed offsets. A commit waits about as long by itself.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// A consumer that is member of a group.
pub struct Member {
    consumer: Box<dyn Subscriber>,
    owned: BTreeSet<i32>,
    /// The next offset to read of each owned partition of which something was read.
    positions: BTreeMap<i32, i64>,
    /// What was committed since.
    committed: BTreeMap<i32, i64>,
}

/// The property that makes a member static (KIP-345). Each member has one of its own, made from the one that is given.
pub(crate) const INSTANCE: &str = "group.instance.id";

/// The instance of the member of this thread, if members are static.
pub(crate) fn instance(settings: &ClientSettings, thread: u32) -> Option<String> {
    settings.properties.expose().get(INSTANCE).map(|given| format!("{given}-{thread}"))
}

/// The settings of the member that this process is. A coordinator converts a group whenever its last member of KIP-848 leaves, and when
/// one joins again.
pub(crate) fn settings(plan: &WorkerPlan, process: u32) -> ClientSettings {
    const OF_CLASSIC: [&str; 3] =
        ["heartbeat.interval.ms", "partition.assignment.strategy", "session.timeout.ms"];
    let mut own = plan.client.clone();
    let properties = own.properties.expose_mut();
    if plan.client.mixed_protocols && process.is_multiple_of(plan.concurrency + 1) {
        properties.retain(|name, _| !OF_CLASSIC.contains(&name.as_str()));
        properties.insert("group.protocol".into(), "consumer".into());
    }
    // Under both protocols the coordinator stores a member's rack, and no broker is in this one.
    properties.extend(
        plan.client.member_size.map(|size| ("client.rack".into(), "r".repeat(size.into()))),
    );
    own
}

impl Member {
    pub(crate) fn new(consumer: Box<dyn Subscriber>) -> Self {
        Member {
            consumer,
            owned: BTreeSet::new(),
            positions: BTreeMap::new(),
            committed: BTreeMap::new(),
        }
    }

    /// Subscribes to the topic. The group's answer comes during polls.
    ///
    /// # Errors
    /// If the client refuses or does not respond.
    pub async fn subscribe(&self) -> Result<(), AskError> {
        self.consumer.subscribe().await
    }

    /// This member's identity at the coordinator.
    pub fn identity(&self) -> Identity {
        self.consumer.identity()
    }

    /// The partitions assigned to it.
    pub fn owned(&self) -> BTreeSet<i32> {
        self.owned.clone()
    }

    /// Whether it has records that the client handed out and no poll has returned yet.
    pub fn holds_records(&self) -> bool {
        self.consumer.holds_records()
    }

    /// The next offset to read of each owned partition that was read further than it was committed.
    pub fn uncommitted(&self) -> BTreeMap<i32, i64> {
        let new = |(p, offset): &(&i32, &i64)| self.committed.get(p) != Some(*offset);
        self.positions.iter().filter(new).map(|(p, offset)| (*p, *offset)).collect()
    }

    /// Waits up to `wait` for a first record, then takes what is there, up to `most` records. A rebalance ends the poll.
    pub async fn poll(&mut self, wait: Duration, most: usize) -> (Polled, Vec<GroupEvent>) {
        let (polled, events) = self.consumer.poll(wait, most).await;
        self.positions.extend(polled.next_offsets());
        for GroupEvent { what, partitions, .. } in &events {
            self.positions.retain(|partition, _| !partitions.contains(partition));
            self.committed.retain(|partition, _| !partitions.contains(partition));
            self.owned.retain(|partition| !partitions.contains(partition));
            self.owned.extend(partitions.iter().filter(|_| *what == "assigned"));
        }
        (polled, events)
    }

    /// Commits offsets, each that of the next record to read, and waits for the answer.
    ///
    /// # Errors
    /// The commit counts as failed only if the client did not even send it: an error for a second attempt says nothing
    /// about the first.
    pub async fn commit(&mut self, offsets: &BTreeMap<i32, i64>) -> Result<(), CommitError> {
        self.consumer.commit(offsets, ANSWER_LIMIT).await?;
        self.committed.extend(offsets);
        Ok(())
    }

    /// The group's committed offsets of these partitions, asked of the coordinator; nothing where there is none.
    ///
    /// # Errors
    /// The client's error.
    pub async fn committed(
        &self,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, Option<i64>>, AskError> {
        self.consumer.committed(partitions, ANSWER_LIMIT).await
    }

    /// Stops polling the consumer and tears it down after `silent`; it then leaves its group by itself. Returns at once:
    /// neither other threads nor a runtime that shuts down wait for a hanging member.
    pub fn abandon(self, silent: Duration) {
        self.consumer.abandon(silent);
    }

    /// Leaves the group and ends, within bounded time.
    pub async fn close(self) {
        self.consumer.close().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_processes_of_the_first_thread_use_the_new_protocol() {
        let mut plan = crate::plan::tests::plan(1);
        (plan.client.mixed_protocols, plan.client.member_size) = (true, Some(9));
        plan.client.properties.expose_mut().insert("session.timeout.ms".into(), "7000".into());
        let names =
            |process| Vec::from_iter(settings(&plan, process).properties.expose().keys().cloned());
        for (first, other) in [(0, 1), (5, 6), (10, 14)] {
            assert_eq!(names(first), ["client.rack", "group.protocol"]);
            assert_eq!(names(other), ["client.rack", "session.timeout.ms"]);
        }
    }
}
