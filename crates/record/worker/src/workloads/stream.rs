//! The streams of operations of the transactional workloads: what a thread does and when, determined only by the seed.

use crate::generator::OpStream;
use crate::plan::{TransactionMix, WorkerPlan};
use crate::transaction_ops::{Consumed, End, Request, Step};
use rand::RngExt;

/// One operation in this many tears the client down and starts it again.
const CRASH_ONE_IN: u32 = 150;

/// What a thread does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Planned {
    /// Assign exactly these partitions.
    Assign(Vec<i32>),
    /// Tear the client down and start a new one.
    Crash,
    /// Run a transaction.
    Txn(Request),
}

/// The operations of one thread, without end.
#[derive(Debug)]
pub(super) struct Stream {
    pub(super) ops: OpStream,
    mix: TransactionMix,
}

impl Stream {
    /// The stream of thread `thread`; the thread numbered `concurrency` writes and reads at the end.
    pub(super) fn new(plan: &WorkerPlan, thread: u32) -> Self {
        Stream { ops: OpStream::new(plan, thread), mix: plan.transaction_mix }
    }

    /// The next operation of a thread that sends and polls within transactions. The first one is an assignment.
    pub(super) fn mixed(&mut self, topic: &str) -> Planned {
        if let Some(partitions) = self.ops.assignment() {
            return Planned::Assign(partitions);
        }
        if self.ops.once_in(CRASH_ONE_IN) {
            return Planned::Crash;
        }
        let mut steps = Vec::new();
        for _ in 0..self.ops.rng.random_range(1..=usize::from(self.mix.steps_max)) {
            if self.ops.polls() {
                steps.push(Step::Poll);
            } else {
                steps.extend(self.send());
            }
        }
        Planned::Txn(self.request(topic, steps))
    }

    /// The next operation of a thread that only sends, in transactions of up to `most` records.
    pub(super) fn sends(&mut self, topic: &str, most: usize) -> Planned {
        if self.ops.once_in(CRASH_ONE_IN) {
            return Planned::Crash;
        }
        let count = self.ops.rng.random_range(1..=most);
        let steps = (0..count).flat_map(|_| self.send()).collect();
        Planned::Txn(self.request(topic, steps))
    }

    /// How the next transaction is meant to end.
    pub(super) fn end(&mut self) -> End {
        if self.ops.once_in(self.mix.abort_one_in.into()) {
            End::Abort
        } else if self.ops.once_in(self.mix.crash_one_in.into()) {
            End::Crash
        } else {
            End::Commit
        }
    }

    fn send(&mut self) -> Vec<Step> {
        let partition = self.ops.partition();
        self.ops.values().into_iter().map(|value| Step::Send { partition, value }).collect()
    }

    fn request(&mut self, topic: &str, steps: Vec<Step>) -> Request {
        Request { topic: topic.to_owned(), steps, end: self.end(), consumed: Consumed::default() }
    }
}
