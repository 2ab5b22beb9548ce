//! The phrases that the sentences of rules are built from, and their examples.

use super::Context;
use super::index::{KeyIndex, Slot};
use crate::observations::FaultPhrases;
use crate::observations::Op;
use crate::report::Example;
use crate::words;
use perjury_history::KeyId;
use perjury_model::faults::Nearby;

impl Context<'_> {
    /// The name of the operation at `row` in sentences: "send 4071", "poll 5120", "transaction 7".
    pub(crate) fn op(&self, row: usize) -> String {
        let what = match self.history.op(row) {
            Op::Txn if self.promises.config.transactional == Some(false) => "operation",
            Op::Txn => "transaction",
            // These names are no nouns.
            Op::Committed => "offset fetch",
            Op::ListOffsets => "offset query",
            Op::OffsetsForTimes => "lookup by time",
            Op::DeleteRecords => "record deletion",
            Op::DeleteGroups => "group deletion",
            Op::InitTransactions => "initialisation",
            Op::Assign => "assignment",
            Op::Subscribe => "subscription",
            Op::ShareFetch => "poll",
            Op::ShareAcknowledge => "acknowledgement",
            Op::ShareState => "offset query",
            Op::Peek => "uncommitted read",
            _ => self.history.spelling(row),
        };
        format!("{what} {}", self.history.index(row))
    }

    /// The beginning of a sentence about a record that this operation read: "Poll 7 returned", "Transaction 9 read".
    pub(crate) fn read_by(&self, row: usize) -> String {
        let verb = if self.history.op(row) == Op::Txn { "read" } else { "returned" };
        format!("{} {verb}", words::capital(&self.op(row)))
    }

    /// "(0.4 s after node 2 was killed while leading orders-2)" and the fault's number, if a fault is around `row`, which shows
    /// the damage: what began later did not cause it.
    pub(crate) fn fault_around(&self, row: usize) -> (String, Option<u64>) {
        self.fault_over(&[row])
    }

    /// The fault around the first of these rows, for damage that only all of them together show.
    pub(crate) fn fault_over(&self, rows: &[usize]) -> (String, Option<u64>) {
        let time = rows.first().and_then(|row| self.history.time(*row));
        let until = rows.iter().max().and_then(|row| self.history.time(*row));
        self.related(
            time.zip(until).and_then(|(time, until)| self.model.faults.around(time, until)),
        )
    }

    /// The fault whose start is nearest to a moment, for damage that a fault does. A fault that began after the damage was `visible`
    /// is ignored.
    pub(crate) fn fault_near(
        &self,
        time: Option<i64>,
        visible: Option<i64>,
    ) -> (String, Option<u64>) {
        let until = visible.unwrap_or(i64::MAX);
        self.related(time.and_then(|t| self.model.faults.beginning_near(t, until)))
    }

    fn related(&self, found: Option<Nearby<'_>>) -> (String, Option<u64>) {
        match found {
            None => (String::new(), None),
            Some(Nearby { fault, after }) => {
                let side = if after < 0 { "before" } else { "after" };
                let text = format!(" ({} {side} {})", words::duration(after), fault.phrase());
                (text, Some(fault.id))
            }
        }
    }

    /// A value for sentences.
    pub(crate) fn quoted(&self, key: &KeyIndex, slot: Slot) -> String {
        words::value(&self.value(key, slot))
    }

    /// The value with its place, for sentences: "value 17 at offset 118 of orders-2".
    pub(crate) fn placed(&self, key: KeyId, slot: Slot, offset: Option<i64>) -> String {
        let table = self.index.key(key);
        let value = self.quoted(table, slot);
        match offset.or_else(|| table.index(slot).map(|i| table.offset_at(i))) {
            Some(offset) => format!("value {value} at offset {offset} of {}", self.key(key)),
            None => format!("value {value} of {}", self.key(key)),
        }
    }

    /// An example about no value.
    pub(crate) fn note(
        &self,
        key: Option<&str>,
        offset: Option<i64>,
        ops: impl IntoIterator<Item = usize>,
        sentence: String,
    ) -> Example {
        let mut ops: Vec<u64> = ops.into_iter().map(|row| row as u64).collect();
        ops.dedup();
        let key = key.map(str::to_owned);
        Example { sentence, key, offset, ops, ..Example::default() }
    }

    /// An example about one value.
    pub(crate) fn example(
        &self,
        key: KeyId,
        slot: Slot,
        offset: Option<i64>,
        ops: impl IntoIterator<Item = usize>,
        sentence: String,
    ) -> Example {
        let table = self.index.key(key);
        let mut ops: Vec<u64> = ops.into_iter().map(|row| row as u64).collect();
        ops.dedup();
        Example {
            sentence,
            key: Some(self.key(key)),
            offset: offset.or_else(|| table.index(slot).map(|i| table.offset_at(i))),
            value: Some(self.value(table, slot)),
            ops,
            ..Example::default()
        }
    }
}
