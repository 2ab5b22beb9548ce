//! # What it is
//! The first record that a process polls of a key is more than one index above the last record of its last ok poll of
//! that key.
//!
//! # How it is found
//! The walk remembers for each process and key the last ok operation that polled it. A completed assign or subscribe keeps
//! only the keys that it lists. A case is sound if a place lies strictly between the two offsets and neither a seek nor a
//! rebalance moved the consumer meanwhile. After a seek its target offset counts (see `seeks`).

use super::{Found, jumps, seeks};
use crate::facts::Context;
use std::cmp::Ordering;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    seeks::beside(jumps::skips(ctx, &ctx.walk.poll_skip), ctx, Ordering::Greater)
}
