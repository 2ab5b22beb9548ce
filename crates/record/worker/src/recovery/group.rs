//! The members of a group, together, receive a new record from every partition and commit it.

use super::{PAUSE, Survivors, Wait};
use crate::control::Job;
use crate::session::{Role, SessionError, Shared};
use async_trait::async_trait;
use futures::future::try_join_all;
use perjury_history::Record;
use perjury_history::recovery::{Stall, Task};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// A member of a workload's group. It tells [`Survivors`] what it receives and commits.
#[async_trait]
pub(crate) trait GroupMember: Send {
    /// What it does before anybody writes.
    async fn prepare(&mut self) -> Result<(), SessionError>;
    /// Receives records, or commits them.
    async fn advance(&mut self) -> Result<(), SessionError>;
    /// The partitions that its library says it owns, if it gets them from a coordinator.
    fn owned(&self) -> BTreeSet<i32> {
        BTreeSet::new()
    }
    /// Goes on with a new client.
    async fn replace(&mut self) -> Result<(), SessionError>;
    async fn close(self: Box<Self>);
}

/// How far the group has come.
#[derive(Default)]
pub(crate) struct Progress {
    /// Whether it has received anything in the whole run.
    pub(crate) has_worked: bool,
    /// The highest offset that it has received of each partition since the healing, until that is a new record.
    furthest: BTreeMap<i32, i64>,
    /// The partitions of which it has received a new record.
    received: BTreeSet<i32>,
    /// Those in which it has committed that.
    pub(super) done: BTreeSet<i32>,
}

impl Survivors {
    /// A member has received these records.
    pub(crate) fn received(&self, records: &BTreeMap<i32, Vec<Record>>) {
        let mut group = self.group.lock();
        group.has_worked |= !records.is_empty();
        for (partition, records) in records.iter().filter(|_| self.are_due()) {
            if !group.received.contains(partition) {
                let furthest = group.furthest.entry(*partition).or_default();
                *furthest =
                    records.iter().filter_map(|record| record.offset).fold(*furthest, i64::max);
                group.received.extend(self.has_new(records).then_some(*partition));
            }
        }
    }

    /// A member has committed what it had received of these partitions.
    pub(crate) fn committed(&self, partitions: impl IntoIterator<Item = i32>) {
        let Progress { received, done, .. } = &mut *self.group.lock();
        done.extend(partitions.into_iter().filter(|partition| received.contains(partition)));
    }
}

/// Cancels `done` when it is. Without that token there is no group.
pub(super) async fn recover(
    shared: &Arc<Shared>,
    members: &mut [Box<dyn GroupMember>],
    done: Option<&CancellationToken>,
) -> Result<Option<Stall>, SessionError> {
    let Some(done) = done else { return Ok(None) };
    let _done = done.drop_guard_ref();
    let mut wait = Wait::new(shared, Task::Group, done);
    let open = work(shared, members, &mut wait).await?;
    if open.is_empty() || done.is_cancelled() {
        return Ok(None);
    }
    let mut stall = wait.stall(open.iter().map(|partition| shared.plan.topic.key(*partition)));
    stall.is_assigned = open.is_subset(&members.iter().flat_map(|member| member.owned()).collect());
    stall.has_worked = shared.survivors.group.lock().has_worked;
    try_join_all(members.iter_mut().map(|member| member.replace())).await?;
    let open =
        work(shared, members, &mut Wait::new(shared, Task::Group, done).for_new_client()).await?;
    stall.new_client_works = Some(open.is_empty());
    Ok(Some(stall))
}

/// Returns the partitions that have new records, and in which the group has committed none.
async fn work(
    shared: &Arc<Shared>,
    members: &mut [Box<dyn GroupMember>],
    wait: &mut Wait<'_>,
) -> Result<BTreeSet<i32>, SessionError> {
    let (survivors, over) = (&shared.survivors, &CancellationToken::new());
    let each = members.iter_mut().map(|member| async move {
        while !over.is_cancelled() {
            // A client that fails at once must not fill the history.
            tokio::join!(member.advance(), tokio::time::sleep(PAUSE / 10)).0?;
        }
        Ok::<_, SessionError>(())
    });
    let watching = async {
        let (_over, mut last) = (over.drop_guard_ref(), None);
        loop {
            let written = survivors.written.lock().clone();
            let (furthest, done) = {
                let group = survivors.group.lock();
                (group.furthest.clone(), group.done.clone())
            };
            let (open, is_all) = (
                &written - &done,
                (0..shared.plan.topic.partitions).all(|partition| done.contains(&partition)),
            );
            let now = Some((written, furthest, done));
            if now != last {
                last = now;
                wait.progressed();
            }
            if !open.is_empty() {
                let positions = || open.iter().map(|partition| (*partition, None)).collect();
                let job = || Job::Read { role: Role::of(&shared.plan), positions: positions() };
                wait.with_control(shared, job);
            }
            if is_all || wait.is_over() {
                return Ok(open);
            }
            tokio::time::sleep(PAUSE / 2).await;
        }
    };
    Ok(tokio::try_join!(try_join_all(each), watching)?.1)
}
