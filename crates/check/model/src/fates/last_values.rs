//! The record keys of compacted topics whose last value is gone.
//!
//! The last value of a key is its send with the highest offset that was not aborted. It counts if it was acknowledged before the final read
//! began, and lies below the offset that the read reached. A send with an unknown offset matters only if it may come last without being
//! known as that record: had any other superseded the last value, the final read would have returned it.

use crate::logs::Logs;
use crate::logs::removals::{Keyed, Register, is_aborted};
use crate::rows::FinalRead;
use perjury_history::KeyId;

/// A last value that the final read did not return, and that nothing may have removed.
#[derive(Debug, Clone)]
pub struct LostLastValue {
    /// The topic-partition.
    pub id: KeyId,
    /// The key of the record.
    pub record_key: String,
    /// The send of the last value.
    pub last: Keyed,
    /// The older value that was returned in its place.
    pub instead: Option<Keyed>,
}

pub(crate) fn find(ctx: &Logs<'_>) -> Vec<LostLastValue> {
    let Some(read) = ctx.around.final_read.as_ref().filter(|_| !ctx.may_be_compacted) else {
        return Vec::new();
    };
    let registers = ctx.removals().registers.iter();
    registers.filter_map(|((id, name), register)| lost(ctx, read, *id, name, register)).collect()
}

fn lost(
    ctx: &Logs<'_>,
    read: &FinalRead,
    id: KeyId,
    record_key: &str,
    register: &Register,
) -> Option<LostLastValue> {
    let (name, key, seen) = (ctx.key(id), ctx.index.key(id), ctx.sightings(id));
    let reached = *read.reached.get(&name)?;
    let mut sends = register.sends.iter().rev().filter(|send| !is_aborted(ctx, send.row)).copied();
    let last = sends.next().filter(|last| last.acknowledged && last.row < read.begin)?;
    let offset = last
        .offset
        .filter(|offset| *offset < reached && (!seen.has_sought || seen.came_by(*offset)))?;
    let was_returned = |send: &Keyed| match key.was_sent_again(send.slot) {
        true => send
            .offset
            .and_then(|at| seen.at(send.slot, at))
            .is_some_and(|poll| poll.invoked > read.begin),
        false => seen.returned(send.slot),
    };
    // A poll without offsets does not say which record with the value it returned.
    let may_be_returned = was_returned(&last) || (seen.lacks_offsets && seen.returned(last.slot));
    let may_follow = |send: &Keyed| {
        let is_anywhere = send.offset.is_none()
            || (key.was_sent_again(send.slot) && !ctx.promises.writes_once(ctx.history, send.row));
        let is_later = || {
            seen.lacks_offsets
                || key
                    .first_and_last(send.slot)
                    .is_some_and(|(_, place)| key.offset_at(place) > offset)
        };
        is_anywhere && (send.tombstone || (key.was_sent_again(send.slot) && is_later()))
    };
    if may_be_returned
        || reached < *read.targets.get(&name)?
        || register.sends.iter().any(may_follow)
        || ctx.removals().has_unkeyed_after(id, last.offset)
        || ctx.cut(id, (last.slot, last.offset), Some(read.end)).is_some()
    {
        return None;
    }
    let instead = sends.find(was_returned);
    // A tombstone may be removed with all that it deletes.
    (!last.tombstone || instead.is_some()).then(|| LostLastValue {
        id,
        record_key: record_key.to_owned(),
        last,
        instead,
    })
}
