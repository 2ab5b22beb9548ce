//! A log has a record, lacks it or has it out of order, although its send suggests that it cannot.

use super::{Forms, explained};
use crate::facts::Context;
use crate::facts::excuse::{Excuse, Need};
use crate::facts::promises::Promises;
use perjury_history::Acks;
use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};
use perjury_spec::Slice;
use perjury_spec::trace::{Ack, Consumer, Destination, Outcome, Producer, Request, Reset, Write};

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
    repetition(ctx.promises.may_be_forgotten(ctx.history, row))
}

/// A batch of an idempotent producer was written twice.
pub(crate) fn repetition(may_be_forgotten: bool) -> Option<Excuse> {
    static FORMS: Forms<2> = Forms::new();
    let producer = Producer::IDEMPOTENT;
    let producer = if may_be_forgotten { producer.forgotten() } else { producer };
    FORMS.explained(may_be_forgotten.into(), |slice| written_twice(slice, producer))
}

/// A record of a producer without idempotence was written twice.
pub(crate) fn retry() -> Option<Excuse> {
    static FORMS: Forms<1> = Forms::new();
    FORMS.explained(0, |slice| {
        written_twice(slice, Producer { repeats: true, ..Producer::IDEMPOTENT })
    })
}

fn written_twice(slice: &mut Slice, producer: Producer) {
    slice.sends(producer, 0, Ack::At(1));
    poll(slice, ReadCommitted, None);
}

/// Another record took the offset of one that was acknowledged.
#[inline]
pub(crate) fn overwritten(acks: Acks, is_unclean: bool) -> Option<Excuse> {
    static FORMS: Forms<6> = Forms::new();
    FORMS.explained(2 * acks as usize + usize::from(is_unclean), |slice| {
        slice.partition.topic.lossy_from = is_unclean.then_some(0);
        slice.sends(Producer { acks, ..Producer::IDEMPOTENT }, 0, Ack::At(0));
        slice.sends(Producer::IDEMPOTENT, 1, Ack::At(0));
    })
}

/// Of two records that a producer had in flight together, the second was written first.
pub(crate) fn overtaken(promises: &Promises) -> Option<Excuse> {
    static FORMS: Forms<4> = Forms::new();
    let (ordered, is_forgotten) = (promises.keeps_order(), promises.is_idempotent());
    FORMS.explained(2 * usize::from(ordered) + usize::from(is_forgotten), |slice| {
        let producer = Producer { ordered, is_forgotten, ..Producer::IDEMPOTENT };
        let write = |value, at| Write {
            value,
            key: None,
            is_tombstone: false,
            expires: None,
            ack: Ack::At(at),
        };
        slice.then(Request::Send(producer, vec![write(1, 1), write(0, 0)]));
    })
}

/// A record without an acknowledgement is behind one that was sent after it.
pub(crate) fn late() -> Option<Excuse> {
    static FORMS: Forms<1> = Forms::new();
    FORMS.explained(0, |slice| {
        slice.sends(Producer::IDEMPOTENT, 1, Ack::None).outcome = Outcome::Unknown;
        slice.holds(0);
        let consumer = Consumer::new(0, ReadCommitted, Reset::Earliest);
        slice.then(Request::Place(consumer, Destination::Offset(1)));
        slice.polls(consumer, 1);
    })
}
