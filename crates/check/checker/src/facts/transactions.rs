//! Gives the model the transactions that clients ran, and asks it about the records of the index.

use super::Context;
use super::index::Slot;
use crate::observations::says_transaction_ended;
use perjury_history::{KeyId, Scalar};
use perjury_model::Answer;
use perjury_model::stored::StoredRecord;
use perjury_model::transactions::{Transaction, Transactions};

impl Context<'_> {
    /// The transactions of all producers, found once.
    pub(crate) fn transactions(&self) -> &Transactions {
        let history = self.history;
        let transaction = |row: usize| Transaction {
            row,
            invoked: history.pair(row),
            process: history.process(row),
            outcome: history.kind(row),
            began: history.pair(row).and_then(|invoked| history.time(invoked)),
            ended: history.time(row),
            commit_at: history.commit_at(row),
            has_unanswered_end: history.has_unanswered_end(row),
            was_refused: history.error(row).is_some_and(says_transaction_ended),
        };
        self.transactions.get_or_init(|| {
            let rows =
                self.index.data_completions().filter(|row| self.promises.atomic(history.f(*row)));
            rows.map(transaction).collect()
        })
    }

    /// The value of a record, if it is a number, as those of Perjury's own clients are.
    pub(crate) fn number_of(&self, id: KeyId, slot: Slot) -> Option<i64> {
        if let Scalar::Int(number) = self.value(self.index.key(id), slot) {
            Some(number)
        } else {
            None
        }
    }

    /// The copies of a record in the last version of its log.
    pub(crate) fn stored_copies(&self, id: KeyId, slot: Slot) -> Answer<Vec<StoredRecord>> {
        match self.number_of(id, slot).filter(|_| !self.model.stored.is_empty()) {
            Some(value) => self.model.stored.copies(&self.key(id), value),
            None => Answer::NotRecorded,
        }
    }
}
