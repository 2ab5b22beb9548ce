//! The layer of the producers: their transactions, and when they could write.

use super::inits::{Init, inits};
use super::outages::Outages;
use super::progress::Progress;
use super::transactions::{Transaction, Transactions};
use crate::records::Records;
use crate::rows::says_transaction_ended;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::OnceLock;

/// What is known of the producers. Each table is built when it is first asked for.
pub struct Producers<'a> {
    records: Records<'a>,
    /// The takeovers of each transactional id.
    pub inits: BTreeMap<String, Vec<Init>>,
    transactions: OnceLock<Transactions>,
    outages: OnceLock<Outages>,
    progress: OnceLock<Progress>,
}

impl<'a> Deref for Producers<'a> {
    type Target = Records<'a>;

    #[inline]
    fn deref(&self) -> &Records<'a> {
        &self.records
    }
}

impl<'a> Producers<'a> {
    pub(crate) fn new(records: Records<'a>) -> Self {
        let (transactions, outages, progress) = Default::default();
        Producers { inits: inits(records.history), records, transactions, outages, progress }
    }

    /// For how long topic-partitions took no write.
    pub fn outages(&self) -> &Outages {
        self.outages.get_or_init(|| Outages::find(self))
    }

    /// How sends continued after the last fault.
    pub fn progress(&self) -> Progress {
        *self.progress.get_or_init(|| Progress::find(self.history, self.around))
    }

    /// The transactions of all producers, found once.
    pub fn transactions(&self) -> &Transactions {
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
                self.index.data_completions().filter(|row| self.promises.atomic(history.op(*row)));
            rows.map(transaction).collect()
        })
    }
}
