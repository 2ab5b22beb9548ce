//! The control client: a new client of librdkafka that does the task of a stuck client, in the same partitions and at the same time.
//!
//! If the control makes progress, the cluster can serve the task. The worker only records what the control achieved; the checker decides
//! who is at fault. The control starts when a task has made no progress for a while, so a healthy run has none.

mod attempts;
mod sends;

pub(crate) use self::sends::{Destination, StuckSends};

use self::attempts::Attempts;
use crate::session::{Role, Shared};
use parking_lot::Mutex;
use perjury_history::recovery::{ControlWork, Stall};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU32};
use std::time::Duration;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

const PAUSE: Duration = Duration::from_millis(400);
/// After so many successes of the control, the library is asked for its stack.
const STACK_AFTER: usize = 5;

/// What a stuck client is trying to do.
#[derive(Debug, Clone)]
pub(crate) enum Job {
    /// It writes to these partitions, in a transaction if its role is transactional.
    Write { role: Role, partitions: Vec<i32> },
    /// It reads each partition from an offset, or else needs a recent record.
    Read { role: Role, positions: BTreeMap<i32, Option<i64>> },
}

/// The controls of one run.
#[derive(Debug, Default)]
pub struct Controls {
    running: TaskTracker,
    /// How many clients they have made, and how many values they have sent.
    clients: AtomicU32,
    values: AtomicI64,
}

impl Controls {
    /// Waits until every control has finished its last attempt, so that the final reads see all that the controls wrote.
    pub(crate) async fn finish(&self) {
        self.running.close();
        self.running.wait().await;
    }
}

#[derive(Debug, Default)]
struct Seen {
    work: ControlWork,
    stack: Vec<String>,
}

/// One control. It stops after the attempt during which it is dropped.
#[derive(Debug)]
pub(crate) struct Control {
    seen: Arc<Mutex<Seen>>,
    _stop: DropGuard,
}

impl Control {
    /// Does the job again and again, unless the control is dropped before `delay` has passed.
    pub(crate) fn beside(shared: &Arc<Shared>, job: Job, delay: Duration) -> Control {
        let (seen, stop) = (Arc::default(), CancellationToken::new());
        shared.controls.running.spawn(work(
            shared.clone(),
            job,
            delay,
            Arc::clone(&seen),
            stop.clone(),
        ));
        Control { seen, _stop: stop.drop_guard() }
    }

    /// Adds to a stall what the control has achieved so far, and what the stuck clients have sent.
    pub(crate) fn describe(&self, shared: &Shared, stall: &mut Stall) {
        let seen = self.seen.lock();
        stall.control = Some(seen.work.clone());
        stall.stack.clone_from(&seen.stack);
        // The processes of a thread replace one another, and the stall of a group concerns all threads.
        let threads = shared.plan.concurrency + 1;
        let thread = stall.process.map(|process| process % threads);
        let is_stuck = |process: u32| thread.is_none_or(|thread| process % threads == thread);
        stall.requests =
            shared.witness.as_ref().and_then(|witness| witness.requests(stall, is_stuck));
    }

    fn successes(&self) -> usize {
        self.seen.lock().work.successes.len()
    }
}

async fn work(
    shared: Arc<Shared>,
    job: Job,
    delay: Duration,
    seen: Arc<Mutex<Seen>>,
    stop: CancellationToken,
) {
    let (mut attempts, mut pause) = (Attempts::new(&shared, job), delay);
    while stop.run_until_cancelled(tokio::time::sleep(pause)).await.is_some() {
        pause = PAUSE;
        // Only the recorder can fail here, and it also fails its next caller.
        let Ok(has_succeeded) = attempts.attempt().await else { break };
        let wants_stack = {
            let work = &mut seen.lock().work;
            let times = if has_succeeded { &mut work.successes } else { &mut work.failures };
            times.push(shared.recorder.now());
            has_succeeded && times.len() == STACK_AFTER
        };
        if let Some(driver) = shared.driver.as_ref().filter(|_| wants_stack) {
            let stack = driver.stack().await;
            seen.lock().stack = stack;
        }
    }
    attempts.close().await;
}
