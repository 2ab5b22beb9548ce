//! A client of the main phase writes to every partition, and reads on to the end of its own.

use super::{PAUSE, Wait};
use crate::client::StartAt;
use crate::control::Job;
use crate::generator::OpStream;
use crate::payload;
use crate::plan::Workload;
use crate::session::{Role, Session, SessionError};
use crate::transaction_ops::{Consumed, End, Ended, Request, Step};
use perjury_history::recovery::{Stall, Task};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How often a partition gets another record while a reader waits. Weak settings may lose the first, and retention may delete it.
const FEED_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Kept {
    pub(super) session: Session,
    pub(super) stream: OpStream,
}

/// What a client does in some partitions.
#[derive(Clone, Copy)]
enum Action {
    Write,
    /// Writes, and commits its positions in the same transaction.
    CommitOffsets,
    Read,
}

impl Kept {
    /// The first task that it could not do. One client `reads_all` partitions. If there is a `group`, it feeds that instead of reading,
    /// until the token is cancelled.
    pub(super) async fn recover(
        &mut self,
        reads_all: bool,
        group: Option<&CancellationToken>,
        stop: &CancellationToken,
    ) -> Result<Option<Stall>, SessionError> {
        let shared = self.session.shared.clone();
        let all = BTreeSet::from_iter(0..shared.plan.topic.partitions);
        self.session.role.resumes = false;
        if let Some(stall) = self.task(Action::Write, all.clone(), stop).await? {
            return Ok(Some(stall));
        }
        if let Some(group) = group {
            while group.run_until_cancelled(tokio::time::sleep(FEED_EVERY)).await.is_some() {
                let open = &all - &shared.survivors.group.lock().done;
                self.feed(&open).await?;
            }
            return Ok(None);
        }
        // A new assignment could free a consumer that is stuck, so its own partitions come first.
        let own = BTreeSet::from_iter(self.session.assigned.iter().copied());
        let others = if reads_all { &all - &own } else { BTreeSet::new() };
        let commits = BTreeSet::from_iter(
            (shared.plan.workload == Workload::Txn && shared.sends_offsets()).then_some(0),
        );
        for (action, partitions) in
            [(Action::Read, own), (Action::Read, others), (Action::CommitOffsets, commits)]
        {
            if let Some(stall) = self.task(action, partitions, stop).await? {
                return Ok(Some(stall));
            }
        }
        Ok(None)
    }

    async fn task(
        &mut self,
        action: Action,
        mut open: BTreeSet<i32>,
        stop: &CancellationToken,
    ) -> Result<Option<Stall>, SessionError> {
        let shared = self.session.shared.clone();
        let task = if matches!(action, Action::Read) { Task::Read } else { Task::Write };
        let mut wait = Wait::new(&shared, task, stop);
        self.work(action, &mut open, &mut wait).await?;
        if open.is_empty() || stop.is_cancelled() {
            return Ok(None);
        }
        let keys = open.iter().map(|partition| shared.plan.topic.key(*partition));
        let mut stall = wait.of_process(self.session.process).stall(keys);
        stall.has_worked = task == Task::Write
            || shared.progress.polled.load(std::sync::atomic::Ordering::Relaxed) > 0;
        self.session.crash().await?;
        self.work(action, &mut open, &mut Wait::new(&shared, task, stop).for_new_client()).await?;
        stall.new_client_works = Some(open.is_empty());
        Ok(Some(stall))
    }

    /// Takes the partitions out of `open` in which it succeeds.
    async fn work(
        &mut self,
        action: Action,
        open: &mut BTreeSet<i32>,
        wait: &mut Wait<'_>,
    ) -> Result<(), SessionError> {
        let (mut furthest, mut fed) = (BTreeMap::new(), Instant::now());
        while !open.is_empty() && !wait.is_over() {
            wait.with_control(&self.session.shared, || self.job(action, open));
            match action {
                Action::Read if fed.elapsed() >= FEED_EVERY => {
                    self.feed(open).await?;
                    fed = Instant::now();
                }
                Action::Read => self.read(open, &mut furthest, wait).await?,
                Action::Write | Action::CommitOffsets => {
                    for partition in open.clone() {
                        let consumed = if matches!(action, Action::Write) {
                            Consumed::default()
                        } else {
                            self.consumed()
                        };
                        wait.with_control(&self.session.shared, || self.job(action, open));
                        if wait.is_over() {
                            break;
                        } else if self.write(partition, consumed).await? {
                            open.remove(&partition);
                            wait.progressed();
                        } else {
                            wait.tried(self.session.last_error.take());
                            tokio::time::sleep(PAUSE).await;
                        }
                    }
                }
            }
        }
        Ok(())
    }

    /// What a control has to do in its place.
    fn job(&self, action: Action, open: &BTreeSet<i32>) -> Job {
        let Session { role, client, shared, .. } = &self.session;
        let role = Role { topic: shared.plan.topic.clone(), ..role.clone() };
        match action {
            Action::Read => {
                let positions = open.iter().map(|&one| (one, client.position(one))).collect();
                Job::Read { role, positions }
            }
            Action::Write | Action::CommitOffsets => {
                Job::Write { role, partitions: open.iter().copied().collect() }
            }
        }
    }

    fn consumed(&self) -> Consumed {
        let position =
            |partition: &i32| Some((*partition, self.session.client.position(*partition)?));
        Consumed {
            offsets: self.session.assigned.iter().filter_map(position).collect(),
            derived: Vec::new(),
        }
    }

    /// Writes to each of these partitions, until one refuses.
    async fn feed(&mut self, partitions: &BTreeSet<i32>) -> Result<(), SessionError> {
        for partition in partitions {
            if !self.write(*partition, Consumed::default()).await? {
                break;
            }
        }
        Ok(())
    }

    /// Whether a new record was acknowledged.
    async fn write(&mut self, partition: i32, consumed: Consumed) -> Result<bool, SessionError> {
        let (session, value) = (&mut self.session, self.stream.next_value());
        let shared = session.shared.clone();
        // A shared key would supersede a record whose fate the final read is to show.
        let value = if shared.plan.workload == Workload::Compacted {
            payload::with_own_key(value)
        } else {
            value
        };
        shared.survivors.values.lock().insert(value);
        let is_written = if session.role.transactional.is_some() {
            let (topic, steps) =
                (shared.plan.topic.topic.clone(), vec![Step::Send { partition, value }]);
            session.init_transactions().await?
                && session
                    .transaction(&Request { topic, steps, end: End::Commit, consumed })
                    .await?
                    == Ended::Committed
        } else {
            session.send_and_wait(partition, value).await?
        };
        shared.survivors.written.lock().extend(is_written.then_some(partition));
        Ok(is_written)
    }

    /// Polls once. `furthest` has the highest offset that it has received of each partition.
    async fn read(
        &mut self,
        open: &mut BTreeSet<i32>,
        furthest: &mut BTreeMap<i32, i64>,
        wait: &mut Wait<'_>,
    ) -> Result<(), SessionError> {
        let session = &mut self.session;
        let shared = session.shared.clone();
        if !open.iter().all(|partition| session.assigned.contains(partition)) {
            // Retention may have deleted the recent offsets at which the consumer before it failed.
            let start = if wait.has_errors() && session.assigned.is_empty() {
                StartAt::Beginning
            } else {
                StartAt::Recent
            };
            session.assign(&Vec::from_iter(open.iter().copied()), start).await?;
        }
        let client = &shared.plan.client;
        let (polled, records) = session
            .poll_and_keep(
                Duration::from_millis(client.poll_ms).max(PAUSE),
                client.poll_records_max,
            )
            .await?;
        wait.tried(polled.lost.as_ref().map(|error| error.code.clone()));
        for (partition, records) in records {
            let last = records.last().and_then(|record| record.offset);
            let is_new = shared.survivors.has_new(&records);
            if open.contains(&partition) && (is_new || last > furthest.get(&partition).copied()) {
                furthest.extend(last.map(|last| (partition, last)));
                open.retain(|other| !is_new || *other != partition);
                wait.progressed();
            }
        }
        if polled.lost.is_some() {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }
}
