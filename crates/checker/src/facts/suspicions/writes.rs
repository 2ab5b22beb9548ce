//! A record is in a log, or reaches a consumer, although its send suggests that it cannot.

use super::explained;
use crate::facts::Context;
use crate::facts::tally::{Excuse, Need};
use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};
use perjury_spec::Slice;
use perjury_spec::trace::{Ack, Consumer, Destination, Outcome, Producer, Request, Reset};

const UNSAID: &str = "The history does not say whether this consumer uses read_committed; read_uncommitted is the default of Java's client \
                      (Kafka consumer configuration, isolation.level).";

/// What is known of the operation that sent a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Writer {
    pub(crate) outcome: Outcome,
    pub(crate) is_transaction: bool,
    /// Whether this record was acknowledged, whatever became of the others.
    pub(crate) is_answered: bool,
}

impl Writer {
    pub(crate) const ABORTED: Writer =
        Writer { outcome: Outcome::Fail, is_transaction: true, is_answered: true };
}

/// Adds a poll of the first record.
fn poll(slice: &mut Slice, level: IsolationLevel, transaction: Option<usize>) {
    let consumer = Consumer::new(0, level, Reset::Earliest);
    slice.then(Request::Place(consumer, Destination::Beginning));
    slice.polls(consumer, 0).transaction = transaction;
}

/// A consumer of this level, if that is stated, received a record of an operation that did not succeed.
pub(crate) fn failed_read(writer: Writer, level: Option<IsolationLevel>) -> Option<Excuse> {
    let with = |level: IsolationLevel| {
        let mut slice = Slice::default();
        let ack = if writer.is_answered { Ack::At(0) } else { Ack::None };
        let send = slice.sends(Producer::IDEMPOTENT, 0, ack);
        (send.outcome, send.transaction) = (writer.outcome, writer.is_transaction.then_some(0));
        poll(&mut slice, level, None);
        explained(slice)
    };
    let open = || with(ReadUncommitted).map(|_| Excuse::unless(Need::Isolation, UNSAID));
    level.map_or_else(|| with(ReadCommitted).or_else(open), with)
}

/// A transaction received a record that it had sent itself.
pub(crate) fn own_read(level: IsolationLevel) -> Option<Excuse> {
    let mut slice = Slice::default();
    slice.sends(Producer::IDEMPOTENT, 0, Ack::At(0)).transaction = Some(0);
    poll(&mut slice, level, Some(0));
    explained(slice)
}

/// The send of this row left two copies. Whether its producer is idempotent at all is the contract's matter.
pub(crate) fn copy(ctx: &Context<'_>, row: usize) -> Option<Excuse> {
    let (mut slice, producer) = (Slice::default(), Producer::IDEMPOTENT);
    slice.sends(
        if ctx.promises.may_be_forgotten(ctx.history, row) {
            producer.forgotten()
        } else {
            producer
        },
        0,
        Ack::At(1),
    );
    poll(&mut slice, ReadCommitted, None);
    explained(slice)
}
