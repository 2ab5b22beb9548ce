//! The records at and after an offset.

use crate::context::Context;
use perjury_model::cold::Order;
use perjury_model::records::Slot;
use perjury_model::values::{KeyId, Scalar};

/// The values at an offset, the wanted one first.
pub(crate) fn slots(
    ctx: &Context<'_>,
    key: KeyId,
    offset: i64,
    wanted: Option<&Scalar>,
) -> Vec<Slot> {
    let table = ctx.index.key(key);
    let place = table.index_from(offset);
    if place as usize >= table.len() || table.offset_at(place) != offset {
        return Vec::new();
    }
    let mut slots = table.values_at(place);
    slots.order_by_key(|slot| wanted != Some(&ctx.value(table, *slot)));
    slots
}

/// The first record after this offset that anybody received: the row of that read, and the record's offset.
pub(crate) fn read_after(ctx: &Context<'_>, key: KeyId, offset: i64) -> Option<(usize, i64)> {
    let table = ctx.index.key(key);
    let places = table.index_from(offset.saturating_add(1))..u32::try_from(table.len()).ok()?;
    let read = |place| Some((table.first_read(table.picked_at(place))?, table.offset_at(place)));
    places.into_iter().find_map(read)
}
