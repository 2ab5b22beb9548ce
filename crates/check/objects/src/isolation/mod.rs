//! Checks histories of transactions over read-write registers against isolation levels.
//!
//! A history records what each transaction read and wrote, and when it ran, but not the version order of each register. A level
//! holds if some commit order explains every read, and is refuted if none does. [`check`] decides this for nine levels, and
//! proves each refutation with dependency cycles that no order avoids.
//!
//! | | sessions ignored | order of sessions | real time |
//! |---|---|---|---|
//! | read committed | no cycle of reads from each other | … with the order of each process | … with real time |
//! | snapshot isolation | every transaction reads one snapshot, and no two overlap that write one key | | |
//! | serializable | one transaction after the other explains every read | | strict serializable |
//!
//! Transactions whose outcome is unknown may have committed or not. A value that several transactions wrote proves no dependency
//! by itself: one of them must be the one that was read. The levels follow Adya ("Weak Consistency", 1999), with sessions and
//! real time as in Daudjee and Salem (2004, 2006).
//!
//! ```
//! use perjury_objects::isolation::{Isolation, Level, Sessions, Transaction, check};
//!
//! // Both read the initial value 0 of both keys, and each writes one of them.
//! let skew = |writes| Transaction {
//!     process: None,
//!     invoke: None,
//!     ret: None,
//!     committed: true,
//!     reads: vec![(0, 0), (1, 0)],
//!     writes: vec![writes],
//! };
//! let verdicts = check(&[skew((0, 5)), skew((1, 6))], 0, Level::ALL[0], &mut |_| true);
//! let refuted = |isolation| verdicts.refutes(Level { isolation, sessions: Sessions::Ignored });
//! assert_eq!(refuted(Isolation::Serializable), Some(true));
//! assert_eq!(refuted(Isolation::Snapshot), Some(false));
//! ```

mod order;
mod problem;
mod proof;
mod real_time;
mod shrink;
mod solve;

pub use proof::{Case, Dependency, Kind, Proof};

use problem::Problem;
use solve::{Answer, solve};
use std::cell::Cell;

/// What a transaction did. Keys and values are numbers that the caller chooses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Transaction {
    /// The client. Each of a client's transactions begins after the previous one has returned.
    pub process: Option<u32>,
    /// When it was invoked. Times are compared with each other only.
    pub invoke: Option<u64>,
    /// When it returned.
    pub ret: Option<u64>,
    /// Whether it definitely committed. Otherwise its outcome is unknown, and its reads do not count. Aborted
    /// transactions must be left out.
    pub committed: bool,
    /// The external reads as key and value: the first read of each key that it had not yet written.
    pub reads: Vec<(u32, u32)>,
    /// The final writes as key and value: the last write to each key.
    pub writes: Vec<(u32, u32)>,
}

/// What transactions see of each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Isolation {
    /// Only committed values are read, and no two transactions read from each other, directly or through others.
    ReadCommitted,
    /// Every transaction reads from one snapshot, and concurrent transactions never write the same key.
    Snapshot,
    /// As if one transaction ran after the other.
    Serializable,
}

/// Additional constraints on the order of transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Sessions {
    /// No constraints.
    Ignored,
    /// Each client sees its transactions in order.
    Ordered,
    /// A transaction comes after all that had returned when it was invoked.
    RealTime,
}

/// An isolation level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Level {
    /// What transactions see of each other.
    pub isolation: Isolation,
    /// Additional constraints on their order.
    pub sessions: Sessions,
}

impl Level {
    /// All levels, the strongest first; none comes after one that implies it.
    pub const ALL: [Level; 9] = {
        const fn level(isolation: Isolation, sessions: Sessions) -> Level {
            Level { isolation, sessions }
        }
        use Isolation::{ReadCommitted, Serializable, Snapshot};
        use Sessions::{Ignored, Ordered, RealTime};
        [
            level(Serializable, RealTime),
            level(Serializable, Ordered),
            level(Serializable, Ignored),
            level(Snapshot, RealTime),
            level(Snapshot, Ordered),
            level(Snapshot, Ignored),
            level(ReadCommitted, RealTime),
            level(ReadCommitted, Ordered),
            level(ReadCommitted, Ignored),
        ]
    };

    /// Whether every history that satisfies this level also satisfies the other.
    pub fn implies(self, other: Level) -> bool {
        self.isolation >= other.isolation && self.sessions >= other.sessions
    }
}

/// A refuted level with its proof.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refutation {
    /// The level. No weaker one is refuted.
    pub level: Level,
    /// The transactions in the proof, as ascending indices into the input.
    pub transactions: Vec<usize>,
    /// The proof.
    pub proof: Proof,
}

/// The verdicts of a history for all levels.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verdicts {
    /// The weakest levels that are refuted.
    pub refutations: Vec<Refutation>,
    /// Levels that hold; so do all weaker ones.
    holds: Vec<Level>,
    /// Reads of values that no transaction can have written, as transaction, key and value. All other checks ignore them.
    pub unexplained: Vec<(usize, u32, u32)>,
}

impl Verdicts {
    /// Whether the history refutes a level; `None` if the budget ran out first.
    pub fn refutes(&self, level: Level) -> Option<bool> {
        if self.refutations.iter().any(|r| level.implies(r.level)) {
            return Some(true);
        }
        self.holds.iter().any(|h| h.implies(level)).then_some(false)
    }
}

/// Whether real time can rule out some of the possible writers of a value.
fn is_narrow(level: Level) -> bool {
    level.sessions == Sessions::RealTime && level.isolation != Isolation::ReadCommitted
}

/// The work allowed for levels that were not requested: a multiple of the work for the requested level, plus a constant.
const BEYOND: (u64, u64) = (2, 10_000_000);

/// Decides the `wanted` level, then all others that add little cost. `initial` is the value of every key before its first write.
///
/// `spend` receives the work done since its last call, counted in dependencies visited, and returns whether to continue; levels
/// that are not decided by then stay undecided. The result is deterministic for a given history and budget.
pub fn check(
    transactions: &[Transaction],
    initial: u32,
    wanted: Level,
    spend: &mut dyn FnMut(u64) -> bool,
) -> Verdicts {
    let (used, limit) = (Cell::new(0u64), Cell::new(u64::MAX));
    let spend: &mut dyn FnMut(u64) -> bool = &mut |work| {
        used.set(used.get().saturating_add(work));
        spend(work) && used.get() < limit.get()
    };
    let (problem, unexplained) = Problem::new(transactions, initial);
    let narrowed = real_time::narrow(&problem);
    let mut verdicts = Verdicts { unexplained, ..Verdicts::default() };
    verdicts.holds.extend(real_time::holds_near(&problem, wanted, spend));
    // The smallest parts that refuted a level: they often refute weaker ones too.
    let mut parts: Vec<(Level, Problem)> = Vec::new();
    for level in std::iter::once(wanted).chain(Level::ALL) {
        if level != wanted && limit.get() == u64::MAX {
            limit.set(used.get().saturating_mul(1 + BEYOND.0).saturating_add(BEYOND.1));
        }
        if parts.iter().any(|(l, _)| *l == level) || verdicts.holds.iter().any(|h| h.implies(level))
        {
            continue;
        }
        let problem = narrowed.as_ref().filter(|_| is_narrow(level)).unwrap_or(&problem);
        let fits = |l: Level| narrowed.is_none() || is_narrow(level) || !is_narrow(l);
        let known = parts.iter().filter(|(l, _)| fits(*l)).map(|(_, part)| part);
        let known = known
            .filter(|p| matches!(solve(p, level, spend), Answer::Refuted(_)))
            .min_by_key(|p| p.txns.len());
        let (whole, suspects) = match known {
            Some(part) => (part, (0u32..).zip(&part.txns).map(|(t, _)| t).collect()),
            None => match solve(problem, level, spend) {
                Answer::Holds => {
                    verdicts.holds.push(level);
                    continue;
                }
                Answer::Exhausted => continue,
                Answer::Refuted(suspects) => (problem, suspects),
            },
        };
        let part = shrink::shrink(whole, level, &suspects, spend);
        parts.push((level, part));
    }
    let weakest = |level: Level| !parts.iter().any(|(l, _)| *l != level && level.implies(*l));
    let weakest_refuted = parts.iter().filter(|(level, _)| weakest(*level));
    verdicts.refutations =
        weakest_refuted.map(|(level, part)| proof::refutation(part, *level)).collect();
    verdicts
}
