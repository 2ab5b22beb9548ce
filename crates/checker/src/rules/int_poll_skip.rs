//! # What it is
//! Within one operation, two consecutive polled records of a key are more than one index apart in the version order.
//!
//! # How it is found
//! The walk compares neighbours of the concatenated reads of one operation. Keys in the operation's rebalance log are
//! excused. A case is sound if a place lies strictly between the two offsets. A `read_uncommitted` consumer must not skip
//! aborted records either (see `aborted_skips`).

use super::{Found, aborted_skips, jumps};
use crate::facts::Context;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    jumps::skips(ctx, &ctx.walk.int_poll_skip)
        .and(aborted_skips::run(ctx), ctx.options.examples_max)
}
