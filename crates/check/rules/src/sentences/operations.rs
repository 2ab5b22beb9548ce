//! The phrases that the sentences of rules are built from.

use crate::context::Context;
use perjury_model::records::{KeyIndex, Slot};
use perjury_model::rows::Op;
use perjury_model::values::KeyId;
use perjury_report::words;

impl Context<'_> {
    /// The name of the operation at `row` in sentences: "send 4071", "poll 5120", "transaction 7".
    pub fn op(&self, row: usize) -> String {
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
    pub fn read_by(&self, row: usize) -> String {
        let verb = if self.history.op(row) == Op::Txn { "read" } else { "returned" };
        format!("{} {verb}", words::capital(&self.op(row)))
    }

    /// A value for sentences.
    pub fn quoted(&self, key: &KeyIndex, slot: Slot) -> String {
        words::value(&self.value(key, slot))
    }

    /// The value with its place, for sentences: "value 17 at offset 118 of orders-2".
    pub fn placed(&self, key: KeyId, slot: Slot, offset: Option<i64>) -> String {
        let table = self.index.key(key);
        let value = self.quoted(table, slot);
        match offset.or_else(|| table.index(slot).map(|i| table.offset_at(i))) {
            Some(offset) => format!("value {value} at offset {offset} of {}", self.key(key)),
            None => format!("value {value} of {}", self.key(key)),
        }
    }
}
