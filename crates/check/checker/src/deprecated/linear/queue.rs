//! First-in first-out queues whose values are unique.

pub use perjury_linear::queue::QueueCall;

use perjury_linear::Budget;
use perjury_linear::op::{Op, OpRef};
use perjury_linear::outcome::Answer;
use perjury_linear::queue::{self, Discipline};

/// The operations on one queue.
#[deprecated(since = "0.2.0", note = "use `perjury_linear::queue::Queue` with `Discipline::Fifo`")]
#[derive(Debug, Clone, Default)]
pub struct Queue {
    /// The operations in order of invocation.
    pub ops: Vec<Op<QueueCall>>,
    /// Values whose enqueue failed, with its invocation and its failure.
    pub aborted: Vec<(u32, OpRef)>,
}

impl Queue {
    /// Whether no value is enqueued twice.
    pub fn is_unique(&self) -> bool {
        self.fifo().is_unique()
    }

    fn fifo(&self) -> queue::Queue {
        let Queue { ops, aborted } = self.clone();
        queue::Queue { ops, aborted, discipline: Discipline::Fifo }
    }
}

/// Checks a queue for which [`Queue::is_unique`] holds; returns `None` if a search is needed.
#[deprecated(since = "0.2.0", note = "use `perjury_linear::queue::by_patterns`")]
pub fn decide(
    queue: &Queue,
    certificate: bool,
    budget: &mut dyn Budget,
    name: &dyn Fn(u32) -> String,
) -> Option<Answer> {
    queue::by_patterns(&queue.fifo(), certificate, budget, name)
}
