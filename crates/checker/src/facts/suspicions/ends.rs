//! A log is said to end before a record that it was known to have.

use super::explained;
use crate::facts::Context;
use crate::facts::tally::Excuse;
use crate::observations::{Ends, HIGH_WATERMARK, LEADER_EPOCH};
use perjury_history::Acks;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_spec::Slice;
use perjury_spec::trace::{Ack, Leader, Outcome, Producer, Request};

/// The operation of `row` read the record or had it acknowledged. `newest` is the highest leader epoch that any answer has.
pub(crate) fn short_log(
    ctx: &Context<'_>,
    (row, is_read): (usize, bool),
    ends: &Ends,
    newest: Option<i64>,
) -> Option<Excuse> {
    let mut before = Slice::default();
    let is_replicated = is_read || ctx.promises.durable(ctx.acks(row));
    let acks = if is_replicated { Acks::All } else { Acks::Leader };
    before.sends(Producer { acks, ..Producer::IDEMPOTENT }, 1, Ack::At(1));
    if ctx.promises.hides_uncommitted {
        // Any transaction may be open.
        let open = before.sends(Producer::IDEMPOTENT, 0, Ack::None);
        (open.outcome, open.transaction) = (Outcome::Unknown, Some(0));
    }
    let level =
        if ends.figures[HIGH_WATERMARK].is_some() { ReadUncommitted } else { ReadCommitted };
    let answered = |leader: Leader| {
        let mut slice = before.clone();
        slice.then(Request::End(level, leader, 0));
        explained(slice)
    };
    // Asked last, because a verdict that rests on a fault of an unknown name is unknown.
    let may_be_former = || {
        ends.figures[LEADER_EPOCH].is_some_and(|epoch| Some(epoch) < newest)
            || ctx.around.may_have_moved(ctx.history, row, ends.row)
    };
    answered(Leader::Current).or_else(|| answered(Leader::Any).filter(|_| may_be_former()))
}
