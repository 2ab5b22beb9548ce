//! What a rule states about one of its cases: its record, the roles of its operations, and its particulars. Provers, diagrams, shrinking
//! and the live check work on this, and the report's example is written from it.

use crate::context::Context;
use perjury_model::brokers::faults::{Fault, Nearby};
use perjury_model::records::Slot;
use perjury_model::values::{KeyId, Scalar};
use perjury_objects::graph::Step;

/// How a consumer's complaint begins if a record is intact, but belongs to another topic-partition.
pub const SENT_TO: &str = "partition: sent to ";

/// One case of an anomaly.
#[derive(Debug, Clone, Default)]
pub struct Description {
    /// The name of its topic-partition.
    pub partition: Option<String>,
    /// The offset that it is about.
    pub offset: Option<i64>,
    /// The record that it is about, if a send or a poll has it.
    pub record: Option<Record>,
    /// The value that it is about.
    pub value: Option<Scalar>,
    /// The rows of all operations that show it, in the order in which they are told.
    pub operations: Vec<usize>,
    /// The operation whose result was not honoured, such as an acknowledgement, a commit, an assignment or an earlier answer.
    pub promise: Option<usize>,
    /// The operation that shows the damage. A record that nobody looked for has none.
    pub breach: Option<usize>,
    /// The operation that sent its record, if that made the promise.
    pub send: Option<usize>,
    /// What only cases of its kind have.
    pub particulars: Particulars,
    /// For how many nanoseconds it lasted.
    pub duration: Option<i64>,
    /// The error that a broker logged meanwhile.
    pub logged: Option<String>,
    /// The fault that is nearest in time.
    pub fault: Option<NearFault>,
}

/// A record in the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Record {
    /// Its topic-partition.
    pub key: KeyId,
    /// Its entry in the tables of that.
    pub slot: Slot,
}

/// A fault near a case. It need not be its cause.
#[derive(Debug, Clone)]
pub struct NearFault {
    /// The fault.
    pub fault: Fault,
    /// How many nanoseconds after its beginning the case came about. That is negative if the fault began later.
    pub after: i64,
}

/// A lookup by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lookup {
    /// The row of its answer. The read that refutes it may come later.
    pub row: usize,
    /// The timestamp that it asked for.
    pub asked: Option<i64>,
    /// The timestamp that the broker called the largest, if it asked for that.
    pub largest: Option<i64>,
    /// The offset that it was told.
    pub told: Option<i64>,
}

/// What only some kinds of cases have.
#[derive(Debug, Clone, Default, PartialEq)]
pub enum Particulars {
    /// The operations and the record say all.
    #[default]
    None,
    /// The record is at all these offsets.
    Copies(Vec<i64>),
    /// The offset has held all these values.
    Rivals(Vec<Scalar>),
    /// This value took the offset of a lost record.
    Replaced(Scalar),
    /// These records of a transaction are lost.
    Torn(Vec<Record>),
    /// The last value of a record key is gone from a compacted topic.
    LastValue {
        /// The key of the record.
        record_key: String,
        /// Whether the value was a tombstone.
        is_tombstone: bool,
        /// The offset of the older value that was returned instead.
        older_offset: Option<i64>,
    },
    /// This part of the record is not what was sent.
    Changed(String),
    /// The record is intact, but was sent to this other topic-partition.
    MeantFor(String),
    /// Two consecutive reads or sends are not neighbours in the log.
    Jump {
        /// How many records further on the second is.
        delta: i64,
        /// The values of the two.
        values: [Scalar; 2],
        /// The first few values between them.
        skipped: Vec<Scalar>,
    },
    /// The record is ahead of one that was acknowledged before it was sent.
    Overtook {
        /// The value of that record.
        value: Scalar,
        /// Its offset.
        offset: i64,
    },
    /// The figure of a log with this position in `FIGURES` went back.
    WentBack(usize),
    /// A lookup by time got a wrong answer.
    Lookup(Lookup),
    /// This group received no records, or could not fetch its offsets.
    StuckGroup(String),
    /// Nobody has read these acknowledged records.
    Unseen {
        /// How many they are.
        count: u64,
        /// The first few of them.
        values: Vec<Scalar>,
    },
    /// The steps of a cycle of dependencies.
    Cycle(Vec<Step>),
    /// Operations depend on each other, in a cycle that the search did not find.
    Component {
        /// The consistency model that they rule out.
        not: &'static str,
        /// How many they are.
        size: usize,
    },
    /// A broker's process ended.
    Exit {
        /// Its exit code.
        code: Option<i32>,
        /// The signal that ended it.
        signal: Option<i32>,
    },
    /// A broker logged an exception that has this signature.
    Exception(String),
}

impl Description {
    /// A case about no particular record.
    pub(crate) fn of_partition(name: &str, offset: Option<i64>) -> Self {
        Description { partition: Some(name.to_owned()), offset, ..Description::default() }
    }

    /// A case about a record at this offset, or else at the one that it has in the log.
    pub(crate) fn of_record(
        ctx: &Context<'_>,
        key: KeyId,
        slot: Slot,
        offset: Option<i64>,
    ) -> Self {
        let table = ctx.index.key(key);
        let offset = offset.or_else(|| table.index(slot).map(|place| table.offset_at(place)));
        Description {
            record: Some(Record { key, slot }),
            value: Some(ctx.value(table, slot)),
            ..Description::of_partition(&ctx.key(key), offset)
        }
    }

    /// With further operations, which have no role.
    pub(crate) fn also(mut self, rows: impl IntoIterator<Item = usize>) -> Self {
        self.operations.extend(rows);
        self.operations.dedup();
        self
    }

    pub(crate) fn promise(self, row: impl Into<Option<usize>>) -> Self {
        let promise = row.into();
        Description { promise, ..self }.also(promise)
    }

    /// With the send that made the promise.
    pub(crate) fn send(self, row: impl Into<Option<usize>>) -> Self {
        let send = row.into();
        Description { send, ..self }.promise(send)
    }

    pub(crate) fn breach(self, row: impl Into<Option<usize>>) -> Self {
        let breach = row.into();
        Description { breach, ..self }.also(breach)
    }

    pub(crate) fn between(self, promise: usize, breach: usize) -> Self {
        self.promise(promise).breach(breach)
    }

    /// Its operations are told as they happened. They keep their roles.
    pub(crate) fn in_order_of_rows(mut self) -> Self {
        self.operations.sort_unstable();
        self.operations.dedup();
        self
    }

    pub(crate) fn with(self, particulars: Particulars) -> Self {
        Description { particulars, ..self }
    }

    pub(crate) fn lasting(self, ns: i64) -> Self {
        Description { duration: Some(ns), ..self }
    }

    pub(crate) fn logged(self, error: Option<&str>) -> Self {
        Description { logged: error.map(str::to_owned), ..self }
    }

    /// With the fault that it is measured from.
    pub(crate) fn during(self, fault: Option<&Fault>) -> Self {
        self.near(fault.map(|fault| Nearby { fault, after: 0 }))
    }

    /// With the fault around the row that shows the damage: what began later did not cause it.
    pub(crate) fn fault_at(self, ctx: &Context<'_>, row: usize) -> Self {
        self.fault_over(ctx, &[row])
    }

    /// With the fault around the first of these rows, for damage that only all of them together show.
    pub(crate) fn fault_over(self, ctx: &Context<'_>, rows: &[usize]) -> Self {
        let time = rows.first().and_then(|row| ctx.history.time(*row));
        let until = rows.iter().max().and_then(|row| ctx.history.time(*row));
        self.near(time.zip(until).and_then(|(time, until)| ctx.cluster.faults.around(time, until)))
    }

    /// With the fault whose start is nearest to a moment, for damage that a fault does. A fault that began after the damage was
    /// `visible` is ignored.
    pub(crate) fn fault_near(
        self,
        ctx: &Context<'_>,
        time: Option<i64>,
        visible: Option<i64>,
    ) -> Self {
        let until = visible.unwrap_or(i64::MAX);
        self.near(time.and_then(|time| ctx.cluster.faults.beginning_near(time, until)))
    }

    fn near(self, found: Option<Nearby<'_>>) -> Self {
        let fault = found.map(|Nearby { fault, after }| NearFault { fault: fault.clone(), after });
        Description { fault, ..self }
    }

    /// Its lookup by time, if it is about one.
    pub fn lookup(&self) -> Option<Lookup> {
        match self.particulars {
            Particulars::Lookup(lookup) => Some(lookup),
            _ => None,
        }
    }

    /// The offsets of a duplicate.
    pub fn copies(&self) -> &[i64] {
        match &self.particulars {
            Particulars::Copies(offsets) => offsets,
            _ => &[],
        }
    }

    /// The record key whose last value is gone, and the offset of the older value that was returned.
    pub fn older_value(&self) -> Option<(&str, i64)> {
        match &self.particulars {
            Particulars::LastValue { record_key, older_offset, .. } => {
                Some((record_key, (*older_offset)?))
            }
            _ => None,
        }
    }

    /// Whether the last value that is gone was a tombstone.
    pub fn is_tombstone(&self) -> bool {
        matches!(self.particulars, Particulars::LastValue { is_tombstone: true, .. })
    }
}
