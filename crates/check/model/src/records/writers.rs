//! What the tables of a topic-partition keep about those who wrote to it.

use super::slot::Slot;
use rustc_hash::{FxHashMap, FxHashSet};
/// What a log may hold besides one record for each send.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Producers {
    /// Markers, and records of open or aborted transactions.
    pub has_transactions: bool,
    /// Whether a transaction may poll from it.
    pub(crate) is_read_in_transactions: bool,
    /// Further records of one send.
    pub(crate) may_copy: bool,
}

/// One send of a value that several operations sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sender {
    /// The offset that it was told.
    pub offset: Option<i64>,
    /// The first row of its operation.
    pub invoked: usize,
    /// The last row of its operation.
    pub row: usize,
    /// Whether it was acknowledged, or must have committed.
    pub is_committed: bool,
}

/// What the arrays by value do not say of the sends to one key.
#[derive(Debug, Default)]
pub(super) struct Senders {
    /// The senders of each repeated value, ascending, and the row in which the first began.
    pub(super) repeated: FxHashMap<Slot, (Vec<Sender>, usize)>,
    /// See [`KeyIndex::is_loose`].
    pub(super) loose: FxHashSet<Slot>,
    /// The values whose only send has no answer and must have committed.
    pub(super) proved: FxHashSet<Slot>,
}

impl Senders {
    /// Notes which operations without an answer must have committed.
    pub(super) fn commit(&mut self, committed: impl Fn(usize) -> bool) {
        let all = self.repeated.values_mut().flat_map(|(all, _)| all);
        all.for_each(|sender| sender.is_committed |= committed(sender.row));
    }
}
