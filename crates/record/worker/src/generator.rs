//! The stream of operations of one thread: what to do and when, determined only by the seed.
//!
//! Nothing here depends on the cluster's responses, so the same seed sends the same requests to any cluster.

use crate::plan::{KeyDist, WorkerPlan};
use rand::RngExt;
use rand::SeedableRng;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

/// What a thread does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Planned {
    /// Assign exactly these partitions.
    Assign(Vec<i32>),
    /// Send these values to this partition together.
    Send {
        /// The partition.
        partition: i32,
        /// The values, at least one, unique over the whole run.
        values: Vec<i64>,
    },
    /// Poll.
    Poll,
}

/// One operation in this many is a new assignment, as in Jepsen's kafka workload.
const ASSIGN_ONE_IN: u32 = 64;

/// How many sends a partition gets at most before another one takes its turn.
const TURN_MAX: u32 = 256;

/// Which partitions a thread sends to: some of them at a time, and each gives its place to the next one when it was sent
/// to often enough. The first is drawn twice as often as the second, and so on.
#[derive(Debug)]
struct Rotation {
    partitions: i32,
    active: Vec<(i32, u32)>,
    next: i32,
}

impl Rotation {
    fn new(partitions: i32, rng: &mut ChaCha8Rng) -> Self {
        let first = rng.random_range(0..partitions);
        let mut rotation = Rotation { partitions, active: Vec::new(), next: first };
        for _ in 0..(partitions + 1) / 2 {
            let fresh = rotation.fresh(rng);
            rotation.active.push(fresh);
        }
        rotation
    }

    fn fresh(&mut self, rng: &mut ChaCha8Rng) -> (i32, u32) {
        let partition = self.next;
        self.next = (self.next + 1) % self.partitions;
        (partition, rng.random_range(1..=TURN_MAX))
    }

    fn draw(&mut self, rng: &mut ChaCha8Rng) -> i32 {
        let last = self.active.len() - 1;
        let place = (0..last).find(|_| rng.random_bool(0.5)).unwrap_or(last);
        let (partition, left) = self.active[place];
        self.active[place].1 = left - 1;
        if left == 1 {
            self.active[place] = self.fresh(rng);
        }
        partition
    }
}

/// The operations of one thread, without end.
#[derive(Debug)]
pub struct OpStream {
    pub(crate) rng: ChaCha8Rng,
    partitions: i32,
    /// Absent where all partitions are equally likely.
    rotation: Option<Rotation>,
    poll_ratio: f64,
    mean_gap: Duration,
    stride: i64,
    next_value: i64,
    /// The most values that are sent together.
    burst: u32,
    first: bool,
}

impl OpStream {
    /// The stream of thread `thread`. Threads 0 to `concurrency - 1` work; thread `concurrency` writes and reads at the
    /// end. Values are `thread`, `thread + threads`, …, so no two threads share one.
    pub fn new(plan: &WorkerPlan, thread: u32) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(plan.seed);
        rng.set_stream(u64::from(thread) + 1);
        let is_skewed = plan
            .options
            .key_dist
            .map_or(plan.workload.is_transactional(), |dist| dist == KeyDist::Exponential);
        OpStream {
            rotation: is_skewed.then(|| Rotation::new(plan.topic.partitions, &mut rng)),
            rng,
            partitions: plan.topic.partitions,
            poll_ratio: plan.poll_ratio,
            mean_gap: Duration::from_secs_f64(f64::from(plan.concurrency) / plan.rate),
            stride: i64::from(plan.concurrency) + 1,
            next_value: i64::from(thread),
            burst: plan.burst_of(thread),
            first: true,
        }
    }

    /// How long after the operation before it this one is due.
    pub fn gap(&mut self) -> Duration {
        self.about(self.mean_gap)
    }

    /// A time between nothing and twice the mean, all equally likely.
    pub(crate) fn about(&mut self, mean: Duration) -> Duration {
        mean.mul_f64(self.rng.random_range(0.0..2.0))
    }

    /// Whether something happens that happens once in `times`.
    pub(crate) fn once_in(&mut self, times: u32) -> bool {
        self.rng.random_ratio(1, times)
    }

    /// The partitions to assign, where an assignment is next. The first operation is one.
    pub(crate) fn assignment(&mut self) -> Option<Vec<i32>> {
        let next = std::mem::take(&mut self.first) || self.once_in(ASSIGN_ONE_IN);
        next.then(|| self.subset())
    }

    /// Whether a poll comes next rather than a send.
    pub(crate) fn polls(&mut self) -> bool {
        self.rng.random_bool(self.poll_ratio)
    }

    /// The next operation.
    pub fn next_op(&mut self) -> Planned {
        if let Some(partitions) = self.assignment() {
            return Planned::Assign(partitions);
        }
        if self.polls() {
            return Planned::Poll;
        }
        Planned::Send { partition: self.partition(), values: self.values() }
    }

    /// The partition of the next send.
    pub(crate) fn partition(&mut self) -> i32 {
        match &mut self.rotation {
            Some(rotation) => rotation.draw(&mut self.rng),
            None => self.rng.random_range(0..self.partitions),
        }
    }

    /// The values that are sent together. Small numbers of them are as frequent as large ones.
    pub(crate) fn values(&mut self) -> Vec<i64> {
        let count = match self.burst {
            0 | 1 => 1,
            most => {
                let doubled = self.rng.random_range(0..=most.ilog2() + 1);
                self.rng.random_range(1..=most.min(1 << doubled))
            }
        };
        (0..count).map(|_| self.next_value()).collect()
    }

    /// The next value of this thread.
    pub fn next_value(&mut self) -> i64 {
        let value = self.next_value;
        self.next_value += self.stride;
        value
    }

    fn subset(&mut self) -> Vec<i32> {
        let mut all: Vec<i32> = (0..self.partitions).collect();
        all.shuffle(&mut self.rng);
        let most = all.len().div_ceil(2);
        all.truncate(self.rng.random_range(1..=most));
        all.sort_unstable();
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_distribution_decides_how_many_partitions_are_in_use_at_a_time() {
        let changes = |key_dist| {
            let mut plan = crate::plan::tests::plan(1);
            plan.options.key_dist = key_dist;
            let mut ops = OpStream::new(&plan, 0);
            let drawn: Vec<i32> = (0..1_000).map(|_| ops.partition()).collect();
            drawn.windows(2).filter(|pair| pair[0] != pair[1]).count()
        };
        // Of four partitions all, or two.
        assert_eq!(changes(None), changes(Some(KeyDist::Uniform)));
        assert!(changes(None) > 700 && changes(Some(KeyDist::Exponential)) < 600);
    }

    #[test]
    fn each_partition_has_its_turn_and_the_first_place_is_drawn_most_often() {
        let mut rng = ChaCha8Rng::seed_from_u64(7);
        let mut rotation = Rotation::new(4, &mut rng);
        let mut drawn = [0; 4];
        for _ in 0..4_000 {
            assert_eq!(rotation.active.len(), 2);
            drawn[usize::try_from(rotation.draw(&mut rng)).unwrap()] += 1;
        }
        assert!(drawn.iter().all(|n| *n > 100), "{drawn:?}");
        let mut alone = Rotation::new(1, &mut rng);
        assert!((0..600).all(|_| alone.draw(&mut rng) == 0));
    }
}
