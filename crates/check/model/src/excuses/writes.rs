//! A log has a record, lacks it or has it out of order, although its send suggests that it cannot.

use super::excuse::{Excuse, Need};
use super::slices::{Forms, explained};
use perjury_history::Acks;
use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};
use perjury_spec::Slice;
use perjury_spec::trace::{Ack, Consumer, Destination, Outcome, Producer, Request, Reset};

const UNSAID: &str = "The history does not say whether this consumer uses read_committed; read_uncommitted is the default of Java's client \
                      (Kafka consumer configuration, isolation.level).";

/// What is known of the operation that sent a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Writer {
    /// How it ended.
    pub outcome: Outcome,
    /// Whether it is a transaction.
    pub is_transaction: bool,
    /// Whether this record was acknowledged, whatever became of the others.
    pub is_answered: bool,
}

impl Writer {
    /// A transaction that was aborted after its record had been acknowledged.
    pub const ABORTED: Writer =
        Writer { outcome: Outcome::Fail, is_transaction: true, is_answered: true };
}

/// Adds a poll of the first record.
fn poll(slice: &mut Slice, level: IsolationLevel, transaction: Option<usize>) {
    let consumer = Consumer::new(0, level, Reset::Earliest);
    slice.then(Request::Place(consumer, Destination::Beginning));
    slice.polls(consumer, 0).transaction = transaction;
}

/// A consumer of this level, if that is stated, received a record of an operation that did not succeed.
pub fn failed_read(writer: Writer, level: Option<IsolationLevel>) -> Option<Excuse> {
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
pub fn own_read(level: IsolationLevel) -> Option<Excuse> {
    let mut slice = Slice::default();
    slice.sends(Producer::IDEMPOTENT, 0, Ack::At(0)).transaction = Some(0);
    poll(&mut slice, level, Some(0));
    explained(slice)
}

/// A batch of an idempotent producer was written twice.
pub fn repetition(may_be_forgotten: bool) -> Option<Excuse> {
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
