//! Puts single cases to the specification.
//!
//! A rule finds answers that seem to contradict each other. The functions here describe them as a [`Slice`], with what happened between
//! them, and the specification says whether Kafka may do that and by which moves. They translate, and do not judge.
//!
//! A slice is decided in constant time, and whatever else is wrong with its topic-partition. A case that it does not explain goes on to
//! `judgement::confirm`, which searches the whole topic-partition.

pub(crate) mod commits;
pub(crate) mod ends;
pub(crate) mod jumps;
pub(crate) mod writes;

use super::tally::Excuse;
use perjury_spec::{Decision, Slice};

/// The moves that explain a slice, if there are any.
fn explained(slice: Slice) -> Option<Excuse> {
    match slice.decide() {
        Decision::Legal(moves) if !moves.is_empty() => Some(Excuse::by(&moves)),
        Decision::Open(claim, moves) => Some(Excuse::unless(claim, Excuse::by(&moves).rule)),
        _ => None,
    }
}
