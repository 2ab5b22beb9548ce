//! How far beyond its own records an operation matters. That decides which shards get it.

use super::{Field, Op, Recording, ends_producer, says_transaction_ended};
use perjury_history::{Extra, Kind, OpError};
use serde::{Deserialize, Serialize};
use std::hash::{DefaultHasher, Hash, Hasher};

/// What an operation or a field is about.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Bearing {
    /// The records of its operation.
    #[default]
    Records,
    /// Its client, in every topic-partition that this client uses between two assigns.
    Client,
    /// Its client, in any topic-partition.
    Anything,
    /// A group or a transactional id, and so other clients too.
    Others,
}

impl Op {
    fn bearing(self) -> Bearing {
        match self {
            Op::Send => Bearing::Records,
            Op::Poll | Op::Txn | Op::Assign => Bearing::Client,
            Op::Crash
            | Op::Restart
            | Op::Close
            | Op::Seek
            | Op::SeekElsewhere
            | Op::Pause
            | Op::Resume
            | Op::ListOffsets
            | Op::OffsetsForTimes
            | Op::Peek
            | Op::DeleteRecords
            | Op::CreateTopics
            | Op::ElectLeaders
            | Op::ElectUnclean
            | Op::Inert
            | Op::Query => Bearing::Anything,
            _ => Bearing::Others,
        }
    }
}

impl Recording<'_> {
    /// Whether this row is a crash after which its process does nothing more. What the process did before matters no more for that.
    #[inline]
    pub(crate) fn is_last_crash(&self, row: usize) -> bool {
        self.op(row) == Op::Crash && self.kind(row) == Kind::Info
    }

    /// Whether this row completes an assign after which its consumer has nothing but what it lists.
    #[inline]
    pub(crate) fn begins_stint(&self, row: usize) -> bool {
        self.op(row) == Op::Assign && self.kind(row) == Kind::Ok
    }
}

/// The fields with more bearing than on records.
const FIELDS: [(Field, Bearing); 12] = [
    (Field::Isolation, Bearing::Anything),
    (Field::TransactionalId, Bearing::Client),
    (Field::Rewinds, Bearing::Client),
    (Field::Offsets, Bearing::Others),
    (Field::Derived, Bearing::Others),
    (Field::Group, Bearing::Others),
    (Field::Member, Bearing::Others),
    (Field::Generation, Bearing::Others),
    (Field::Consumer, Bearing::Others),
    (Field::Start, Bearing::Others),
    (Field::RebalanceLog, Bearing::Others),
    (Field::Share, Bearing::Others),
];

/// The fields of which one value anywhere changes what the whole history promises.
const SETTINGS: [Field; 5] =
    [Field::Acks, Field::Idempotence, Field::Retries, Field::Isolation, Field::Host];

/// What the further fields and the error of a row amount to.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Traits {
    pub(crate) bearing: Bearing,
    /// Equal for rows that have the same fields and settings, and errors of the same meaning.
    pub(crate) sort: u64,
    /// Whether an idempotent producer cannot continue after it.
    pub(crate) ends_producer: bool,
}

impl Traits {
    fn of(Extra { error, ext, .. }: &Extra) -> Self {
        let takes_a_record = error.as_ref().is_some_and(OpError::takes_a_record);
        let mut bearing = if takes_a_record { Bearing::Anything } else { Bearing::Records };
        let mut sort = DefaultHasher::new();
        error.as_ref().map(|error| (takes_a_record, says_transaction_ended(error))).hash(&mut sort);
        for (name, value) in ext {
            let is_it = |field: Field| field.names().contains(&name.as_str());
            (name, SETTINGS.into_iter().any(is_it).then_some(value)).hash(&mut sort);
            bearing = FIELDS
                .iter()
                .filter(|(field, _)| is_it(*field))
                .map(|(_, own)| *own)
                .fold(bearing, Bearing::max);
        }
        Traits {
            bearing,
            sort: sort.finish(),
            ends_producer: error.as_ref().is_some_and(ends_producer),
        }
    }
}

/// Something for each extra of a history. Many rows share one.
pub(crate) struct ByExtra<T>(Vec<Option<T>>);

impl<T> ByExtra<T> {
    pub(crate) fn new(history: &Recording<'_>, mut make: impl FnMut(&Extra) -> T) -> Self {
        let mut all: Vec<Option<T>> = Vec::new();
        for (id, extra) in history
            .rows_with_extra()
            .filter_map(|row| history.extra_id(row).zip(history.extra(row)))
        {
            all.resize_with(all.len().max(id as usize + 1), || None);
            all[id as usize].get_or_insert_with(|| make(extra));
        }
        ByExtra(all)
    }

    #[inline]
    pub(crate) fn at(&self, history: &Recording<'_>, row: usize) -> Option<&T> {
        self.0[history.extra_id(row)? as usize].as_ref()
    }
}

impl ByExtra<Traits> {
    pub(crate) fn traits(history: &Recording<'_>) -> Self {
        ByExtra::new(history, Traits::of)
    }

    /// Those of the operation whose last row this is.
    #[inline]
    pub(crate) fn of_operation(&self, history: &Recording<'_>, row: usize) -> Traits {
        let of_row = |row: Option<usize>| {
            row.and_then(|row| self.at(history, row)).copied().unwrap_or_default()
        };
        let (last, first) = (of_row(Some(row)), of_row(history.pair(row)));
        let own =
            if history.is_last_crash(row) { Bearing::Client } else { history.op(row).bearing() };
        Traits {
            bearing: own.max(last.bearing).max(first.bearing),
            sort: last.sort ^ first.sort.rotate_left(1),
            ends_producer: last.ends_producer || first.ends_producer,
        }
    }
}
