//! Values that cannot tell their records apart.

use super::layer::Records;
use super::slot::Slot;
use perjury_history::{KeyId, Scalar};

/// The first value that several operations sent.
pub fn first_repeated(ctx: &Records<'_>) -> Option<(KeyId, Scalar)> {
    ctx.index.keys().find_map(|(id, key)| Some((id, ctx.history.value(key.first_repeated()?))))
}

/// The first value that is at one offset both as a number and as text.
pub fn first_retyped(ctx: &Records<'_>) -> Option<(KeyId, i64)> {
    ctx.index.keys().find_map(|(id, key)| {
        key.conflicts().find_map(|(_, slots)| {
            let values = || slots.iter().map(|slot| ctx.value(key, Slot(*slot)));
            let number = values().find_map(|value| value.as_int())?;
            let text = Scalar::from(number.to_string());
            values().any(|value| value == text).then_some((id, number))
        })
    })
}
