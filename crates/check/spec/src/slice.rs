//! A few operations on one partition, one after another: all that a single suspicion rests on.

use crate::moves::CONTROL_RECORD;
use crate::trace::{
    Ack, Consumer, Offset, Operation, Outcome, Partition, Producer, Record, Request, Trace, Write,
};
use crate::{Decision, decide};

/// Far more than a dozen operations can take.
const STEPS: u64 = 100_000;

/// Part of a trace. The offsets that it does not name may hold anything, so its cost does not depend on the history that it is from.
///
/// ```
/// use perjury_history::IsolationLevel::ReadUncommitted;
/// use perjury_spec::trace::{Leader, Request};
/// use perjury_spec::{Decision, Slice};
///
/// let mut slice = Slice::default();
/// slice.holds(7);
/// slice.then(Request::End(ReadUncommitted, Leader::Current, 3));
/// assert!(matches!(slice.decide(), Decision::Illegal(_)));
/// ```
#[derive(Debug, Clone, Default)]
pub struct Slice {
    /// The operations so far, with what their topic allows and their recorder does not guarantee.
    pub partition: Partition,
}

impl Slice {
    /// Adds an operation of process 0 that succeeds, and begins when those before it have ended. The caller may change all that.
    pub fn then(&mut self, request: Request) -> &mut Operation {
        let all = &mut self.partition.operations;
        let (place, invoked) = (all.len(), 2 * all.len());
        let (completed, outcome) = (Some(invoked + 1), Outcome::Ok);
        all.push(Operation { process: 0, invoked, completed, outcome, transaction: None, request });
        &mut all[place]
    }

    /// Adds the send of the record that belongs at this offset, which is also its value. Nothing says when it began.
    pub fn sends(&mut self, producer: Producer, offset: Offset, ack: Ack) -> &mut Operation {
        let write = Write { value: offset, key: None, is_tombstone: false, expires: None, ack };
        let send = self.then(Request::Send(producer, vec![write]));
        send.invoked = 0;
        send
    }

    /// The committed log has a record at this offset by now.
    pub fn holds(&mut self, offset: Offset) {
        self.sends(Producer::IDEMPOTENT, offset, Ack::At(offset));
    }

    /// It may get one at any time.
    pub fn may_hold(&mut self, offset: Offset) {
        self.sends(Producer::IDEMPOTENT, offset, Ack::At(offset)).completed = None;
    }

    /// Adds a poll that returns the record at this offset.
    pub fn polls(&mut self, consumer: Consumer, offset: Offset) -> &mut Operation {
        self.then(Request::Poll(consumer, Vec::new(), vec![Record { offset, value: offset }]))
    }

    /// Whether Kafka can have given these answers.
    pub fn decide(self) -> Decision {
        let mut decision = decide(&Trace { partitions: vec![self.partition] }, STEPS);
        if let Decision::Legal(moves) | Decision::Open(_, moves) = &mut decision {
            // These stand in for the records that were left out.
            moves.retain(|one| **one != CONTROL_RECORD);
        }
        decision
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trace::{Destination, Leader, Reset};
    use perjury_history::Acks;
    use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};

    fn consumer(isolation: IsolationLevel) -> Consumer {
        Consumer::new(0, isolation, Reset::Earliest)
    }

    fn moves(fill: impl FnOnce(&mut Slice)) -> String {
        let mut slice = Slice::default();
        fill(&mut slice);
        match slice.decide() {
            Decision::Legal(all) => Vec::from_iter(all.iter().map(|one| one.name)).join(" "),
            Decision::Illegal(_) => "illegal".into(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_record_of_a_failed_operation_is_read_only_if_it_was_written_and_is_not_hidden() {
        let read = |transaction, ack, level| {
            moves(|slice| {
                let send = slice.sends(Producer::IDEMPOTENT, 5, ack);
                (send.outcome, send.transaction) = (Outcome::Fail, transaction);
                slice.polls(consumer(level), 5);
            })
        };
        assert_eq!(read(None, Ack::None, ReadUncommitted), "illegal");
        assert_eq!(read(None, Ack::At(5), ReadCommitted), "partial-send reset");
        assert_eq!(read(Some(0), Ack::At(5), ReadCommitted), "illegal");
        assert_eq!(read(Some(0), Ack::None, ReadUncommitted), "reset uncommitted-read");
    }

    #[test]
    fn an_idempotent_producer_writes_twice_only_if_it_was_forgotten() {
        let copied = |producer| {
            moves(|slice| {
                slice.sends(producer, 0, Ack::At(1));
                slice.polls(consumer(ReadCommitted), 0);
            })
        };
        assert_eq!(copied(Producer::IDEMPOTENT), "illegal");
        assert_eq!(copied(Producer::IDEMPOTENT.forgotten()), "producer-expiry reset");
    }

    #[test]
    fn a_log_ends_before_a_record_only_if_its_acknowledgement_did_not_wait() {
        let ended = |acks, end| {
            moves(|slice| {
                slice.sends(Producer { acks, ..Producer::IDEMPOTENT }, 5, Ack::At(5));
                slice.then(Request::End(ReadUncommitted, Leader::Current, end));
            })
        };
        assert_eq!(ended(Acks::All, 6), "");
        assert_eq!(ended(Acks::All, 5), "illegal");
        assert_eq!(ended(Acks::Leader, 5), "high-watermark");
    }

    #[test]
    fn a_consumer_jumps_only_in_the_direction_in_which_it_may_have_moved() {
        let jumped = |to, next| {
            moves(|slice| {
                let by = consumer(ReadCommitted);
                (0..3).for_each(|offset| slice.holds(offset));
                slice.then(Request::Place(by, Destination::Offset(1)));
                slice.then(Request::Place(by, to));
                slice.polls(by, next);
            })
        };
        let all = |to| [0, 1, 2].map(|next| jumped(to, next));
        assert_eq!(all(Destination::Earlier), ["rewind", "", "illegal"]);
        assert_eq!(all(Destination::Later), ["illegal", "", "unanswered-poll"]);
        assert_eq!(all(Destination::Anywhere), ["new-position", "", "new-position"]);
        assert_eq!(all(Destination::Offset(2)), ["illegal", "illegal", "seek"]);
    }

    #[test]
    fn only_a_deletion_after_a_seek_to_the_beginning_resets_a_consumer() {
        let by = Consumer::new(0, ReadCommitted, Reset::Latest);
        let (seek, delete) = (Request::Place(by, Destination::Beginning), Request::Delete(Some(1)));
        let at_the_end = |first: &Request, second: &Request| {
            moves(|slice| {
                (0..2).for_each(|offset| slice.holds(offset));
                slice.then(first.clone());
                slice.then(second.clone());
                slice.then(Request::Position(by, 2));
            })
        };
        assert_eq!(at_the_end(&seek, &delete), "reset");
        assert_eq!(at_the_end(&delete, &seek), "illegal");
    }

    #[test]
    fn a_failed_operation_leaves_its_consumer_where_it_read_to() {
        let next = |offset| {
            moves(|slice| {
                (0..3).for_each(|offset| slice.holds(offset));
                slice.polls(consumer(ReadCommitted), 0).outcome = Outcome::Fail;
                slice.polls(consumer(ReadCommitted), offset);
            })
        };
        assert_eq!([0, 1, 2].map(next), ["illegal", "position-kept reset", "illegal"]);
    }

    #[test]
    fn a_committed_offset_is_missed_only_while_it_is_pending_or_once_it_has_expired() {
        let told = |transaction, expires, level, offset| {
            moves(|slice| {
                slice.partition.topic.offsets_expire = expires;
                slice.then(Request::Commit(0, 1));
                slice.then(Request::Commit(0, 2)).transaction = transaction;
                slice.then(Request::Committed(0, level, offset));
            })
        };
        assert_eq!(told(Some(0), false, ReadUncommitted, Some(1)), "pending-offsets");
        assert_eq!(told(Some(0), false, ReadCommitted, Some(1)), "illegal");
        assert_eq!(told(None, true, ReadUncommitted, Some(1)), "illegal");
        assert_eq!(told(None, true, ReadUncommitted, None), "offsets-expire");
        assert_eq!(told(None, false, ReadUncommitted, None), "illegal");
    }
}
