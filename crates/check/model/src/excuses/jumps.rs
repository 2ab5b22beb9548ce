//! A poll does not continue where the one before it ended.

use super::event::Event;
use super::excuse::Excuse;
use super::slices::Forms;
use perjury_history::{Claim, IsolationLevel};
use perjury_spec::Slice;
use perjury_spec::moves::ACQUISITION;
use perjury_spec::trace::{Ack, Consumer, Destination, Offset, Outcome, Producer, Request, Reset};

/// The slice has two records: the first that the second poll returned, and the one before it.
const LANDING: Offset = 1;

/// What a process did between two polls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Between {
    /// An operation that did not succeed received the skipped records.
    FailedRead,
    /// It sought, or asked for the offset at which the second poll began.
    Seek,
    /// A rebalance, an assign or a subscription made its consumer forget its positions.
    Reassignment,
    /// It crashed, restarted, or went on with another consumer.
    Restart,
    /// A poll got no answer.
    UnansweredPoll,
    /// A transaction did not succeed, and its application went to a committed offset.
    Abort,
    /// An operation of an unknown name.
    Opaque,
    /// It polled as a member of a share group.
    Share,
}

/// Some of these.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Meanwhile(u8);

impl Meanwhile {
    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    fn has(self, event: Between) -> bool {
        self.0 & 1 << event as u8 != 0
    }
}

impl Extend<Between> for Meanwhile {
    fn extend<T: IntoIterator<Item = Between>>(&mut self, events: T) {
        events.into_iter().for_each(|event| self.0 |= 1 << event as u8);
    }
}

fn consumer() -> Consumer {
    Consumer::new(0, IsolationLevel::ReadCommitted, Reset::Earliest)
}

fn place(slice: &mut Slice, to: Destination) {
    slice.then(Request::Place(consumer(), to));
}

/// A consumer skipped records, or else went back, after its process did these things.
pub(crate) fn jump(is_skip: bool, meanwhile: Meanwhile) -> Option<Excuse> {
    static FORMS: Forms<512> = Forms::new();
    if meanwhile.has(Between::Share) {
        return Some(Excuse::by(&[&ACQUISITION], Event::Clients));
    }
    FORMS.explained(2 * usize::from(meanwhile.0) + usize::from(is_skip), |slice| {
        slice.holds(LANDING - 1);
        slice.holds(LANDING);
        // Whether its group has this offset is a suspicion of its own.
        slice.then(Request::Commit(consumer().group, LANDING));
        place(slice, Destination::Offset(if is_skip { LANDING - 1 } else { LANDING + 1 }));
        if is_skip && meanwhile.has(Between::FailedRead) {
            slice.polls(consumer(), LANDING - 1).outcome = Outcome::Fail;
        }
        let places = [
            (Between::Seek, Destination::Offset(LANDING)),
            (Between::Reassignment, Destination::Partition),
            (Between::Restart, Destination::Anywhere),
            (Between::UnansweredPoll, Destination::Later),
            // Other members may have committed more than it has read.
            (Between::Abort, if is_skip { Destination::Anywhere } else { Destination::Earlier }),
        ];
        places
            .into_iter()
            .filter(|(event, _)| meanwhile.has(*event))
            .for_each(|(_, to)| place(slice, to));
        slice.partition.lacks.extend(meanwhile.has(Between::Opaque).then_some(Claim::AllSeeks));
        slice.polls(consumer(), LANDING);
    })
}

/// A consumer skipped only records whose transactions are not known to have committed.
pub(crate) fn over_aborted() -> Option<Excuse> {
    static FORMS: Forms<1> = Forms::new();
    FORMS.explained(0, |slice| {
        let aborted = slice.sends(Producer::IDEMPOTENT, LANDING - 1, Ack::At(LANDING - 1));
        (aborted.outcome, aborted.transaction) = (Outcome::Fail, Some(0));
        slice.holds(LANDING);
        place(slice, Destination::Beginning);
        slice.polls(consumer(), LANDING);
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_moves_a_consumer_explains_a_jump_whatever_else_happened() {
        let movers = [Between::Seek, Between::Reassignment, Between::Restart, Between::Abort];
        for (bits, is_skip) in (0..=u8::MAX).flat_map(|bits| [(bits, false), (bits, true)]) {
            let meanwhile = Meanwhile(bits);
            let is_settled = jump(is_skip, meanwhile).is_some_and(|excuse| excuse.need.is_none());
            assert!(is_settled || !movers.iter().any(|one| meanwhile.has(*one)), "{bits:08b}");
        }
        assert_eq!([false, true].map(|is_skip| jump(is_skip, Meanwhile::default())), [None, None]);
    }
}
