//! # What it is
//! Of two consecutive sends of one operation to a key, the second does not stand above the first in the version order.
//!
//! # How it is found
//! The walk compares neighbours of the sends of one operation, whatever became of it. A case is sound if the acknowledged
//! offsets say so, or if every place of the later value is at or below every place of the earlier. Without idempotence the
//! earlier one must have been acknowledged, and where acknowledgements do not last, both must have been read where these say. Of a
//! record that stands twice the first copy counts.

use super::{Found, jumps};
use crate::facts::Context;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    jumps::sends(ctx, &ctx.walk.int_send_back)
}
