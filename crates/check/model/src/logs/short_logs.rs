//! A log is said to end before a record that it was known to have.

use super::layer::Logs;
use crate::brokers::leaders::Failover;
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::excuses::slices::{Forms, explained};
use crate::records::KeyIndex;
use crate::rows::{Ends, HIGH_WATERMARK, LEADER_EPOCH};
use perjury_history::Acks;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use perjury_spec::Slice;
use perjury_spec::trace::{Ack, Leader, Outcome, Producer, Request};

/// The operation of `row` read the record or had it acknowledged. `newest` is the highest leader epoch that any answer has.
pub fn short_log(
    ctx: &Logs<'_>,
    key: &KeyIndex,
    (row, is_read): (usize, bool),
    ends: &Ends,
    newest: Option<i64>,
) -> Option<Excuse> {
    let mut before = Slice::default();
    let is_replicated = is_read || ctx.promises.durable(ctx.acks(row));
    let acks = if is_replicated { Acks::All } else { Acks::Leader };
    before.sends(Producer { acks, ..Producer::IDEMPOTENT }, 1, Ack::At(1));
    if ctx.hides_uncommitted(key) {
        // Any transaction may be open.
        open_transaction(&mut before);
    }
    let level =
        if ends.figures[HIGH_WATERMARK].is_some() { ReadUncommitted } else { ReadCommitted };
    let answered = |leader: Leader| {
        let mut slice = before.clone();
        slice.then(Request::End(level, leader, 0));
        explained(slice)
    };
    // Asked last, because a verdict that rests on a fault of an unknown name is unknown.
    let deposed = || {
        let is_older = ends.figures[LEADER_EPOCH].is_some_and(|epoch| Some(epoch) < newest);
        is_older
            .then_some(Event::Failover(Failover::Election { row: ends.row, leader: None }))
            .or_else(|| ctx.deposed(&ends.key, row, ends.request()))
    };
    answered(Leader::Current).or_else(|| Some(answered(Leader::Any)?.after(deposed()?)))
}

/// After this event, a client is told less of a log than another one knew before.
pub fn former_leader(deposed: Event) -> Option<Excuse> {
    static FORMS: Forms<1> = Forms::new();
    let excuse = FORMS.explained(0, |slice| {
        slice.holds(0);
        slice.then(Request::End(ReadUncommitted, Leader::Any, 0));
    });
    excuse.map(|excuse| excuse.after(deposed))
}

/// For a `read_committed` client a log ends before an acknowledged record, and a transaction may be open there.
pub fn behind_a_transaction() -> Option<Excuse> {
    static FORMS: Forms<1> = Forms::new();
    FORMS.explained(0, |slice| {
        open_transaction(slice);
        slice.holds(1);
        slice.then(Request::End(ReadCommitted, Leader::Current, 0));
    })
}

fn open_transaction(slice: &mut Slice) {
    let open = slice.sends(Producer::IDEMPOTENT, 0, Ack::None);
    (open.outcome, open.transaction) = (Outcome::Unknown, Some(0));
}
