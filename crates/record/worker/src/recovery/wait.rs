//! The wait for one task, and the reader that tells a stuck task from a slow machine.

use crate::client::Client;
use crate::control::{Control, Job};
use crate::plan::ClientSettings;
use crate::session::Shared;
use perjury_history::IsolationLevel;
use perjury_history::recovery::{Stall, Task};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// A control starts after a third of the wait, and at the latest after this time.
const CONTROL_AFTER_MAX: Duration = Duration::from_secs(10);

/// What happened since a task last made progress.
pub(crate) struct Wait<'a> {
    shared: &'a Shared,
    stop: &'a CancellationToken,
    limit: Duration,
    stall: Stall,
    /// The count of the reader at that time.
    control_reads: u64,
    control: Option<Control>,
    is_of_new_client: bool,
}

impl<'a> Wait<'a> {
    pub(crate) fn new(shared: &'a Shared, task: Task, stop: &'a CancellationToken) -> Self {
        let limit = Duration::from_millis(shared.plan.recovery_limit_ms);
        let mut wait = Wait {
            shared,
            stop,
            limit,
            stall: Stall::default(),
            control_reads: 0,
            control: None,
            is_of_new_client: false,
        };
        (wait.stall.task, wait.stall.has_worked) = (task, true);
        wait.progressed();
        wait
    }

    /// Names the process that has the task.
    pub(crate) fn of_process(mut self, process: u32) -> Self {
        self.stall.process = Some(process);
        self
    }

    /// A new client has no request to wait for that was lost, and nobody is convicted by it.
    pub(crate) fn for_new_client(self) -> Self {
        Wait { limit: self.limit / 3, is_of_new_client: true, ..self }
    }

    pub(crate) fn progressed(&mut self) {
        (self.stall.since, self.stall.tries) = (self.shared.recorder.now(), 0);
        self.stall.errors.clear();
        self.control = None;
        self.control_reads = self.shared.survivors.control_reads.load(Ordering::Relaxed);
    }

    /// Lets a control do this job until the task makes progress, unless one is already at work.
    pub(crate) fn with_control(&mut self, shared: &Arc<Shared>, job: impl FnOnce() -> Job) {
        if !self.is_of_new_client {
            let delay = (self.limit / 3).min(CONTROL_AFTER_MAX);
            self.control.get_or_insert_with(|| Control::beside(shared, job(), delay));
        }
    }

    /// An operation has completed without progress, perhaps with an error of this code.
    pub(crate) fn tried(&mut self, error: Option<String>) {
        self.stall.tries += 1;
        error.into_iter().for_each(|code| *self.stall.errors.entry(code).or_default() += 1);
    }

    pub(super) fn has_errors(&self) -> bool {
        !self.stall.errors.is_empty()
    }

    pub(crate) fn waited(&self) -> Duration {
        Duration::from_nanos(self.shared.recorder.now().abs_diff(self.stall.since))
    }

    /// How often the control has read since the last progress.
    pub(crate) fn control_reads(&self) -> u64 {
        self.shared.survivors.control_reads.load(Ordering::Relaxed) - self.control_reads
    }

    pub(crate) fn is_over(&self) -> bool {
        self.waited() > self.limit || self.stop.is_cancelled()
    }

    /// Gives up on these topic-partitions.
    pub(crate) fn stall(mut self, keys: impl IntoIterator<Item = String>) -> Stall {
        self.stall.keys.extend(keys);
        self.stall.until = self.shared.recorder.now();
        self.stall.control_reads = self.control_reads();
        if let Some(control) = &self.control {
            control.describe(self.shared, &mut self.stall);
        }
        self.stall
    }
}

/// Where the reader reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReadAt {
    Start,
    End,
}

/// Does `work`. If that takes long, a consumer of librdkafka reads the topic again and again meanwhile. It is not part of the history.
pub(crate) async fn with_reader<T>(
    shared: &Shared,
    at: ReadAt,
    work: impl Future<Output = T>,
) -> T {
    let done = CancellationToken::new();
    let working = async {
        let _done = done.drop_guard_ref();
        work.await
    };
    tokio::join!(working, read(shared, at, &done)).0
}

async fn read(shared: &Shared, at: ReadAt, done: &CancellationToken) {
    const HEALTHY: Duration = Duration::from_secs(2);
    const EVERY: Duration = Duration::from_millis(400);
    let settings = ClientSettings {
        isolation_level: IsolationLevel::ReadUncommitted,
        ..shared.plan.client.clone()
    };
    let all = Vec::from_iter(0..shared.plan.topic.partitions);
    let mut pause = HEALTHY;
    while done.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
        let Ok(mut client) = Client::new(&shared.bootstrap, &shared.plan.topic, &settings) else {
            return;
        };
        client.end_producer();
        let start =
            |partition| shared.progress.last_acknowledged(partition).filter(|_| at == ReadAt::End);
        if client.assign(&all, start).await.is_ok() {
            let polled = done.run_until_cancelled(client.poll(HEALTHY, 1)).await;
            let has_read =
                polled.is_some_and(|polled| !polled.is_empty() || !polled.ends.is_empty());
            shared.survivors.control_reads.fetch_add(has_read.into(), Ordering::Relaxed);
        }
        client.close().await;
        pause = EVERY;
    }
}
