//! # What it is
//! A reader printed an offset at which a dump has an aborted record (`G1a`).
//!
//! # How it is found
//! The reader of printed files looks each offset up, once it knows which part of a dump may be stale. One case for each record that was
//! printed. An aborted record is legal for a reader with `read_uncommitted`.

use crate::case::{Case, Cases, Description, Tally};
use crate::context::Context;
use perjury_model::excuses::excuse::{Excuse, Need};
use perjury_model::excuses::writes::{Writer, failed_read};
use perjury_model::values::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_model::values::printed::{HiddenRead, Remark};

const OPEN: &str = "The transaction may have been committed after the dump was made.";

pub(crate) fn of_aborted<'c>(ctx: &'c Context<'c>) -> Cases<'c> {
    let mut tally = Tally::new();
    for (row, remark) in &ctx.history.printed.remarks {
        let Remark::AbortedRead(read) = remark else { continue };
        let own = read.read_committed.map(|is| if is { ReadCommitted } else { ReadUncommitted });
        let level = own.or(ctx.promises.isolation(ctx.history, *row));
        let excuse = match read.marker {
            Some(_) => failed_read(Writer::ABORTED, level),
            None if level == Some(ReadCommitted) => Some(Excuse::unless(Need::LaterDump, OPEN)),
            None => continue,
        };
        tally.add(
            Case::new(*row, ctx.key_named(&read.key), &[*row])
                .offset(Some(read.offset))
                .excuse(excuse),
            (*row, read),
        );
    }
    tally.told(
        move |(row, HiddenRead { key, offset, .. })| {
            Description::of_partition(key, Some(*offset)).breach(row)
        },
        move |(_, HiddenRead { key, file, offset, marker, .. }), _| {
            let end = marker.map_or("no marker for its transaction".into(), |at| {
                format!("the ABORT marker of its transaction at offset {at}")
            });
            format!("The reader of {file} received offset {offset} of {key}, although the dump has {end}.")
        },
    )
}
