//! A client finds its group's offset below one that was committed.

use super::commits::Range;
use super::expiry::{expired, may_commit_a_seek};
use super::layer::Consumers;
use super::members::Start;
use super::observed::Committed;
use crate::excuses::excuse::Excuse;
use crate::excuses::slices::explained;
use crate::rows::Op;
use perjury_history::IsolationLevel::{self, ReadUncommitted};
use perjury_spec::Slice;
use perjury_spec::trace::{
    Change, Consumer, Destination, Group, Leader, Outcome, Record, Request, Reset, Row,
};

const GROUP: Group = 0;
/// The processes besides the one that finds the offset: one that commits its position, and one that joins the group.
const COMMITTER: u32 = 1;
const NEWCOMER: u32 = 2;

fn level(ctx: &Consumers<'_>, row: usize) -> IsolationLevel {
    ctx.promises.isolation(ctx.history, row).unwrap_or(ReadUncommitted)
}

/// The group may have had the offset `found`. Then `range.low` was committed, and offsets may expire up to the row `until`.
fn committed(
    ctx: &Consumers<'_>,
    at: &(String, String),
    found: Option<i64>,
    range: Range,
    until: usize,
) -> Slice {
    let mut slice = Slice::default();
    slice.partition.topic.offsets_expire = expired(ctx, at, range.proof, until);
    if let Some(found) = found {
        slice.may_hold(found);
        slice.then(Request::Commit(GROUP, found));
    }
    let is_transaction = ctx.history.op(range.proof) == Op::Txn;
    slice.then(Request::Commit(GROUP, range.low)).transaction = is_transaction.then_some(0);
    slice
}

/// A member that commits its position without naming it.
fn automatic() -> Consumer {
    Consumer {
        commits_itself: true,
        ..Consumer::new(GROUP, IsolationLevel::ReadCommitted, Reset::Anywhere)
    }
}

/// A member is given the partition, and receives this offset first.
fn begins(member: Consumer, offset: i64) -> Request {
    Request::Poll(member, vec![Change::Assigned], vec![Record { offset, value: offset }])
}

/// The coordinator returned less than the group can have had.
pub fn low_answer(ctx: &Consumers<'_>, seen: &Committed, range: Range) -> Option<Excuse> {
    let mut slice = committed(ctx, &seen.at, seen.offset, range, seen.invoked);
    if may_commit_a_seek(ctx, &seen.at.1, range.proof..seen.row) {
        slice.then(Request::Place(automatic(), Destination::Anywhere)).process = COMMITTER;
    }
    let may_begin_anew = slice.partition.topic.offsets_expire
        && !ctx.has_all_commits(&seen.at.0)
        && (range.proof..seen.row).any(|row| ctx.history.op(row).reads());
    if let Some(offset) = seen.offset.filter(|_| may_begin_anew) {
        slice.then(begins(automatic(), offset)).process = NEWCOMER;
    }
    slice.then(Request::Committed(GROUP, level(ctx, seen.row), seen.offset));
    explained(slice)
}

/// Whether the log was known to have come as far as this offset when a member began.
pub fn had_reached(ctx: &Consumers<'_>, start: &Start, offset: i64) -> bool {
    ctx.key_named(&start.at.1).map(|id| ctx.index.key(id)).is_none_or(|key| {
        let place = key.index_from(offset.saturating_sub(1));
        (place as usize) < key.len() && {
            let slot = key.picked_at(place);
            key.writer(slot).into_iter().chain(key.first_read(slot)).any(|row| row < start.row)
        }
    })
}

/// A member began below what its group can have had.
pub fn low_start(ctx: &Consumers<'_>, start: &Start, range: Range) -> Option<Excuse> {
    let mut slice = committed(ctx, &start.at, Some(start.offset), range, start.row);
    if ctx.key_named(&start.at.1).is_some_and(|id| ctx.index.key(id).index_from(start.offset) > 0) {
        slice.holds(start.offset - 1);
    }
    let reached =
        [range.low, range.high].into_iter().take_while(|offset| had_reached(ctx, start, *offset));
    if let Some(end) = reached.last() {
        slice.then(Request::End(ReadUncommitted, Leader::Current, end));
    }
    // It may be stored before the member asks, or after.
    slice.then(Request::Commit(GROUP, range.high)).completed = Some(Row::MAX);
    if may_commit_a_seek(ctx, &start.at.1, range.proof..start.row)
        || ctx.position_commits().may_store(ctx, start, range.proof)
    {
        slice.then(Request::Place(automatic(), Destination::Anywhere)).process = COMMITTER;
    }
    if ctx.observed().has_unnamed_source(&start.at, start.offset, start.row) {
        slice.then(Request::Commit(GROUP, start.offset)).outcome = Outcome::Unknown;
    }
    // The slice says neither where the log begins nor what a group did after it lost its offsets.
    let is_open = ctx.is_removing || slice.partition.topic.offsets_expire;
    let reset = if is_open { Reset::Anywhere } else { Reset::Either };
    slice.then(begins(Consumer::new(GROUP, level(ctx, start.row), reset), start.offset));
    explained(slice)
}
