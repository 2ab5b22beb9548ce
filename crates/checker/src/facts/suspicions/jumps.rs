//! A poll does not continue where the one before it ended.

use super::explained;
use crate::facts::tally::Excuse;
use perjury_history::{Claim, IsolationLevel};
use perjury_spec::Slice;
use perjury_spec::trace::{Consumer, Destination, Offset, Outcome, Request, Reset};
use std::collections::BTreeSet;

/// The slice has two records: the first that the second poll returned, and the one before it.
const LANDING: Offset = 1;

/// What a process did between two polls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Between {
    /// An operation that did not succeed received the skipped records.
    FailedRead,
    /// It asked for the offset at which the second poll began.
    Seek,
    /// An assign or a subscription made its consumer forget its positions.
    Reassignment,
    /// It crashed, restarted, or went on with another consumer.
    Restart,
    /// A poll got no answer.
    UnansweredPoll,
    /// A transaction did not succeed, and the second poll began at a committed offset.
    Abort,
    /// An operation of an unknown name.
    Opaque,
}

/// A consumer skipped records, or else went back, after its process did these things.
pub(crate) fn jump(is_skip: bool, between: &BTreeSet<Between>) -> Option<Excuse> {
    let consumer = Consumer::new(0, IsolationLevel::ReadCommitted, Reset::Earliest);
    let place = |slice: &mut Slice, to: Destination| {
        slice.then(Request::Place(consumer, to));
    };
    let mut slice = Slice::default();
    slice.holds(LANDING - 1);
    slice.holds(LANDING);
    // Whether its group has this offset is a suspicion of its own.
    slice.then(Request::Commit(consumer.group, LANDING));
    place(&mut slice, Destination::Offset(if is_skip { LANDING - 1 } else { LANDING + 1 }));
    for event in between {
        match event {
            Between::FailedRead => slice.polls(consumer, LANDING - 1).outcome = Outcome::Fail,
            Between::Seek => place(&mut slice, Destination::Offset(LANDING)),
            Between::Reassignment => place(&mut slice, Destination::Partition),
            Between::Restart => place(&mut slice, Destination::Anywhere),
            Between::UnansweredPoll => place(&mut slice, Destination::Later),
            Between::Abort => place(&mut slice, Destination::Earlier),
            Between::Opaque => slice.partition.lacks.extend([Claim::AllSeeks]),
        }
    }
    slice.polls(consumer, LANDING);
    explained(slice)
}
