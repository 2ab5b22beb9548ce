//! # What it is
//! Of two consecutive sends of one operation to a key, the second is not above the first in the version order.
//!
//! # How it is found
//! The walk compares adjacent sends of one operation, whatever its outcome. A case is sound if the acknowledged offsets show it,
//! or if every offset of the later value is at or below every offset of the earlier. Without idempotence the earlier one must have
//! been acknowledged. If acknowledgements are not durable, both must have been read at their acknowledged offsets. For a
//! duplicated record, the first copy counts.

use super::{Found, jumps};
use crate::facts::Context;

pub(super) fn run(ctx: &Context<'_>) -> Found {
    jumps::sends(ctx, &ctx.walk.int_send_back)
}
