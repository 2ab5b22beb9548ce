//! The rows of a history as typed operations.

use super::field::Field;
use super::operation::Op;
use super::recorder::Recorder;
use crate::par::locked;
use perjury_history::{
    ErrorMeaning, Extra, Header, History, KeyId, Kind, MopRef, Note, OpError, Problem, Process,
    RecordMeta, RecordsRef, Scalar, ValueId, wellformed,
};
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::ops::RangeInclusive;
use std::sync::Mutex;

/// The operations of a history. A row is an invocation, a completion, or a note of the nemesis or the cluster.
#[derive(Debug)]
pub struct Operations<'h> {
    pub(super) history: &'h History,
    pub(super) header: &'h Header,
    /// The operation of each function, by its id.
    ops: Vec<Op>,
    /// A bit for each field that some row has. Most histories have few, and every operation is asked for many.
    fields: u32,
    /// What errors mean, by the ids of their extras. Rows share their errors, and reading one takes long.
    meanings: Mutex<FxHashMap<u32, ErrorMeaning>>,
    /// Who wrote it.
    pub recorder: Recorder,
}

impl<'h> Operations<'h> {
    pub(super) fn of(history: &'h History) -> Self {
        let recorder = Recorder::of(history);
        let functions = (0..=u8::MAX).map_while(|id| history.f_of(id));
        let ops = functions.map(|f| Op::recorded_by(recorder, f)).collect();
        let is_used = |field: &Field| field.names().iter().any(|name| history.has_field(name));
        let fields = Field::ALL.into_iter().filter(is_used).map(|field| 1 << field as u32).sum();
        let (header, meanings) = (&history.header, Mutex::default());
        Operations { history, header, ops, fields, meanings, recorder }
    }
}

/// Methods that the history's own of the same name answer.
macro_rules! columns {
    ($($(#[$doc:meta])* $vis:vis fn $name:ident($($argument:ident: $type:ty),*) -> $answer:ty;)*) => {
        impl<'h> Operations<'h> {$(
            $(#[$doc])*
            #[inline]
            $vis fn $name(&self, $($argument: $type),*) -> $answer {
                self.history.$name($($argument),*)
            }
        )*}
    };
}

columns! {
    /// How many rows there are.
    pub fn len() -> usize;
    /// Whether there is no row.
    pub fn is_empty() -> bool;
    /// How many operations there are.
    pub fn operations() -> u64;
    /// The index of the first event: 0 unless this is a later part of a history.
    pub fn first() -> u64;
    /// The time of a row, in nanoseconds.
    pub fn time(row: usize) -> Option<i64>;
    /// Whether every row has a time, and none is before that of an earlier row.
    pub fn is_timed() -> bool;
    /// How many rows there are up to this time, if all are timed.
    pub fn rows_until(time: i64) -> Option<usize>;
    /// The process of a row.
    pub fn process(row: usize) -> Option<Process>;
    /// Each process with its first and its last row.
    pub fn lifetimes() -> impl Iterator<Item = (Process, RangeInclusive<usize>)>;
    /// Whether a row is an invocation, or else the outcome of its operation.
    pub fn kind(row: usize) -> Kind;
    /// The invocation of a completion, or the completion of an invocation.
    pub fn pair(row: usize) -> Option<usize>;
    /// The invocations that never completed.
    pub fn open_rows() -> impl Iterator<Item = usize>;
    /// The error with which an operation ended.
    pub fn error(row: usize) -> Option<&'h OpError>;
    /// A number that rows share only if they have the same error and the same further fields.
    pub fn extra_id(row: usize) -> Option<u32>;
    /// The sends and polls of a row, in order.
    pub fn mops(row: usize) -> impl ExactSizeIterator<Item = MopRef<'_>>;
    /// How many sends and polls all rows have.
    pub fn mops_len() -> usize;
    /// The records that a row polled, in groups of one topic-partition.
    pub fn polled(row: usize) -> impl Iterator<Item = RecordsRef<'_>>;
    /// How many records were polled.
    pub fn records_len() -> usize;
    /// What is known of polled records besides their offsets and values.
    pub fn record_metas() -> impl Iterator<Item = &RecordMeta>;
    /// The topic-partitions or topics that an assignment or a subscription names.
    pub fn keys_of(row: usize) -> Option<&'h [Scalar]>;
    /// How many topic-partitions there are. Their ids are dense from 0.
    pub fn keys_len() -> usize;
    /// The name of a topic-partition.
    pub fn key(id: KeyId) -> &'h Scalar;
    /// The topic-partition of this name.
    pub fn key_id(key: &Scalar) -> Option<KeyId>;
    /// The value of this id.
    pub fn value(id: ValueId) -> Scalar;
    /// The id of a value.
    pub fn value_id(value: &Scalar) -> Option<ValueId>;
    pub(crate) fn answered_at(row: usize) -> Option<Vec<(usize, i64)>>;
    pub(crate) fn stretches_len() -> usize;
    pub(super) fn latest() -> Option<i64>;
    pub(super) fn other_rows() -> impl Iterator<Item = usize>;
    pub(super) fn rows_that_may_have(fields: &[&str]) -> impl Iterator<Item = usize>;
    pub(super) fn extra(row: usize) -> Option<&'h Extra>;
    pub(super) fn json(row: usize) -> Option<&'h Value>;
    pub(super) fn note(row: usize) -> Option<Note>;
}

impl Operations<'_> {
    /// The operation of a row.
    #[inline]
    pub fn op(&self, row: usize) -> Op {
        self.ops[usize::from(self.history.f_id(row))]
    }

    /// Whether any row has this field.
    #[inline]
    pub fn says(&self, field: Field) -> bool {
        self.fields & (1 << field as u32) != 0
    }

    /// What the error of this row says about its operation.
    pub fn meaning(&self, row: usize) -> Option<ErrorMeaning> {
        let (error, id) = (self.error(row)?, self.history.extra_id(row)?);
        Some(*locked(&self.meanings).entry(id).or_insert_with(|| error.meaning()))
    }

    /// The index of the event in this row, as sentences name it.
    #[inline]
    pub fn index(&self, row: usize) -> u64 {
        self.first() + row as u64
    }

    /// The row of the event with this index.
    pub fn row_at(&self, index: u64) -> Option<usize> {
        usize::try_from(index.checked_sub(self.first())?).ok()
    }

    /// The function of a row as the history spells it, for sentences.
    pub fn spelling(&self, row: usize) -> &str {
        self.history.f(row).as_str()
    }

    /// Whether any row has such an operation.
    pub fn has_op(&self, is_meant: impl Fn(Op) -> bool) -> bool {
        self.ops.iter().copied().any(is_meant)
    }

    /// The rows of such operations, whoever did them, in order.
    pub fn rows_of_ops(&self, is_meant: impl Fn(Op) -> bool) -> impl Iterator<Item = usize> {
        let recorder = self.recorder;
        self.history.rows_of(move |f| is_meant(Op::recorded_by(recorder, f)))
    }

    /// The rows of clients whose operation and kind match, in order.
    pub fn client_ops(
        &self,
        is_meant: impl Fn(Op) -> bool,
        kinds: impl Fn(Kind) -> bool,
    ) -> impl Iterator<Item = usize> {
        let recorder = self.recorder;
        self.history.client_rows(move |f| is_meant(Op::recorded_by(recorder, f)), kinds)
    }

    /// The last rows of such operations of clients: their completions, or else their invocations.
    pub(crate) fn last_rows(&self, is_meant: impl Fn(Op) -> bool) -> impl Iterator<Item = usize> {
        let recorder = self.recorder;
        self.history.last_rows(move |f| is_meant(Op::recorded_by(recorder, f)))
    }

    /// Whether the last line was incomplete, as after a crash of the recorder.
    pub fn is_torn(&self) -> bool {
        self.history.torn
    }

    /// What is not well-formed.
    pub fn problems(&self) -> Vec<Problem> {
        wellformed::check(self.history)
    }

    /// Whether any row has an earlier time than one before it.
    pub(crate) fn has_time_going_back(&self) -> bool {
        !self.is_timed() && !(0..self.len()).filter_map(|row| self.time(row)).is_sorted()
    }
}
