//! What a generated cluster and its clients are like.

use crate::trace::{Consumer, Producer, Reset, Row, Topic};
use perjury_history::{Acks, IsolationLevel};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// The time from one row to the next.
pub(super) const ROW_MS: usize = 250;
/// By how many rows the clocks of producers and brokers may be apart: a second.
pub(super) const CLOCK_ROWS: Row = 4;

/// The features of one history. Each is drawn independently, so all combinations occur.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Features {
    /// How many partitions the topic has.
    pub partitions: usize,
    /// The producers, each with whether it is transactional.
    pub producers: Vec<(Producer, bool)>,
    /// The consumers, each with whether it subscribes.
    pub consumers: Vec<(Consumer, bool)>,
    /// The `isolation.level` of consumers that name none.
    pub isolation: IsolationLevel,
    /// The consumers' `auto.offset.reset`.
    pub reset: Reset,
    /// Whether members commit automatically.
    pub auto_commit: bool,
    /// Whether the same value is sent several times.
    pub repeated_values: bool,
    /// Whether acknowledgements are recorded without their offsets.
    pub blind: bool,
    /// Whether the topic is compacted.
    pub compacted: bool,
    /// After how many rows records expire.
    pub retention: Option<Row>,
    /// Whether `retention.bytes` is so low that one record exceeds it.
    pub tiny: bool,
    /// Whether clients delete records.
    pub deletions: bool,
    /// Whether consumers seek.
    pub seeks: bool,
    /// Whether replicas that are out of sync may become leader.
    pub unclean: bool,
    /// What few histories have.
    pub rare: Rare,
}

/// The features that few histories have. The default is none of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rare {
    /// Whether brokers refuse some of the records that are sent together.
    pub partial_sends: bool,
    /// Whether brokers forget producers at once. That needs a history without transactional producers.
    pub forgetful: bool,
    /// Whether a process may restart, and go on with a new consumer.
    pub restarts: bool,
    /// Whether a process may go on after a poll without an answer. The format forbids that, so no seed has it by itself.
    pub lost_answers: bool,
    /// Whether consumers poll in transactions that abort.
    pub aborted_reads: bool,
    /// Whether members that do not commit automatically commit in transactions.
    pub transactional_offsets: bool,
}

impl Rare {
    pub(super) fn random(random: &mut ChaCha8Rng) -> Self {
        let mut one_in = |times: u32| random.random_ratio(1, times);
        Rare {
            partial_sends: one_in(6),
            forgetful: one_in(6),
            restarts: one_in(6),
            lost_answers: false,
            aborted_reads: one_in(6),
            transactional_offsets: one_in(3),
        }
    }
}

impl Features {
    pub(super) fn random(random: &mut ChaCha8Rng, mut rare: Rare) -> Self {
        let mut below = |bound: usize| random.random_range(0..bound);
        let levels = [IsolationLevel::ReadCommitted, IsolationLevel::ReadUncommitted];
        let isolation = levels[usize::from(below(4) == 0)];
        let reset = if below(3) == 0 { Reset::Latest } else { Reset::Earliest };
        let auto_commit = below(3) == 0;
        let producers = (0..=below(3)).map(|_| {
            let idempotent = Producer::IDEMPOTENT;
            let plain = Producer { repeats: true, ordered: false, ..idempotent };
            match below(10) {
                0..3 => (idempotent, false),
                3..7 => (idempotent, true),
                7 => (plain, false),
                8 => (Producer { acks: Acks::Leader, ..plain }, false),
                _ => (Producer { acks: [Acks::None, Acks::Leader][below(2)], ..plain }, false),
            }
        });
        let producers: Vec<(Producer, bool)> = producers.collect();
        rare.forgetful &= producers.iter().all(|(_, is_transactional)| !is_transactional);
        rare.transactional_offsets &= !auto_commit;
        let has_group = below(2) == 0;
        let consumers = (0..=below(3)).map(|_| {
            let subscribes = has_group && below(4) > 0;
            let isolation = if below(5) == 0 { levels[below(2)] } else { isolation };
            let (group, commits_itself) = (u32::from(subscribes), subscribes && auto_commit);
            (Consumer { commits_itself, ..Consumer::new(group, isolation, reset) }, subscribes)
        });
        Features {
            consumers: consumers.collect(),
            partitions: 1 + below(2),
            producers,
            isolation,
            reset,
            auto_commit,
            repeated_values: below(4) == 0,
            blind: below(6) == 0,
            compacted: below(5) == 0,
            retention: (below(5) == 0).then(|| 10 + below(20)),
            tiny: below(10) == 0,
            deletions: below(6) == 0,
            seeks: below(3) == 0,
            unclean: below(10) == 0,
            rare,
        }
    }

    /// The features of a cluster with Kafka's defaults that removes no records.
    pub(super) fn plain(partitions: usize, consumers: Vec<(Consumer, bool)>) -> Self {
        Features {
            partitions,
            producers: Vec::new(),
            consumers,
            isolation: IsolationLevel::ReadCommitted,
            reset: Reset::Anywhere,
            auto_commit: true,
            repeated_values: false,
            blind: false,
            compacted: false,
            retention: None,
            tiny: false,
            deletions: false,
            seeks: false,
            unclean: false,
            rare: Rare::default(),
        }
    }

    /// A producer as these brokers treat it.
    pub(super) fn treated(&self, producer: Producer) -> Producer {
        if self.rare.forgetful { producer.forgotten() } else { producer }
    }

    pub(super) fn topic(&self) -> Topic {
        Topic {
            compacted: self.compacted,
            ages: self.retention.is_some(),
            keeps: self.tiny.then_some(0),
            lossy_from: self.unclean.then_some(0),
            steady_from: None,
            offsets_expire: false,
            ends_by: None,
        }
    }
}
