//! Which records a case is about, what is wrong with them, and what it harmed.

use perjury_model::records::Slot;
use rustc_hash::FxBuildHasher;
use std::hash::{BuildHasher, Hash};

/// A record, with the offset at which an operation saw it.
pub type Sighting = (Slot, Option<i64>);

/// The records of a case.
#[derive(Debug, Clone, Copy)]
pub enum About {
    /// Whichever is at the offset of the case, if it has one.
    Place,
    /// Whichever is at this offset.
    Offset(i64),
    /// This one.
    Record(Slot),
    /// All of the transaction that ended in this row.
    Transaction(usize),
    /// This record, and so its transaction.
    Torn(Slot),
    /// Two that are out of order. A cause of either explains that.
    Either([Option<i64>; 2]),
    /// The two records of a jump that goes back. A cause of either explains that.
    Reversed([Sighting; 2]),
    /// The records that a poll passed over. Each needs a cause.
    Skipped {
        /// The records before and after them.
        records: [Sighting; 2],
        /// From which place of the log they reach, and to before which.
        places: [u32; 2],
    },
}

/// What the harm of a finding is counted in. Many cases may be about one of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    /// A record of an aborted transaction that was read.
    AbortedRecord,
    /// An aborted transaction of which a record was read.
    AbortedTransaction,
    /// A record key that came back after its tombstone.
    DeletedKey,
    /// An input that was processed twice.
    RepeatedInput,
    /// A group that cannot fetch its offsets.
    StuckGroup,
}

/// A number that tells these apart.
pub fn digest(what: impl Hash) -> i64 {
    FxBuildHasher.hash_one(what).cast_signed()
}

/// What is wrong with the record of a case. A proof that a record went missing does not explain a copy of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Damage {
    /// A read did not return it.
    Missing,
    /// A read returned it, and should not have.
    Exposed,
    /// It is at the wrong offset, or at several.
    Misplaced,
    /// The case is not about the fate of a record.
    Other,
}

impl Damage {
    /// Every kind.
    pub const ALL: [Damage; 4] =
        [Damage::Missing, Damage::Exposed, Damage::Misplaced, Damage::Other];
}
