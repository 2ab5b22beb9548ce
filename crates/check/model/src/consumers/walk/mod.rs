//! The walk along every process and every operation: jumps between consecutive reads and sends.
//!
//! One pass in row order serves seven analyses (`poll-skip`, `nonmonotonic-poll`, their internal forms,
//! `nonmonotonic-send`, `int-nonmonotonic-send`, `int-send-skip`), collects the [`Gap`]s from which the analyses of
//! vanished and resurrected records start, and measures the real-time lag. Keys are distributed among threads; each thread walks
//! all rows and looks at its own keys.
//!
//! # Jumps as Jepsen counts them
//! A jump's *delta* is the difference of the two values' indices in the version order, and 1 if either is unknown. Above
//! 1 is a skip, under 1 a step back (0: the same record again).
//!
//! # Sound jumps
//! The version order places a value that is at several offsets at the last of them, so a duplicate causes spurious jumps. Under the Kafka
//! contract the offsets count instead, where they are known. A jump is *sound* if they confirm it.
//! For reads, a place lies strictly between the two offsets, or the second offset is not above the first; and nothing moved the consumer
//! meanwhile (a seek, a rebalance). For sends, the acknowledged offsets decide, or every place of the later value is at or below every
//! place of the earlier. Every other jump has an excuse.

mod answers;
mod excuses;
mod found;
mod key;
mod lag;
mod pass;

pub(crate) use found::Keep;
pub use found::{At, Gap, Jump, Start, Walk};
pub use lag::Lag;
