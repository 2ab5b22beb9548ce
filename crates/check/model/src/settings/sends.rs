//! What the producer of each operation was promised. Its own settings count first, and then those of the header.

use super::producers::Weakest;
use super::promises::Promises;
use crate::rows::{Op, Recording};
use perjury_history::Acks;

impl Promises {
    /// Whether the operation is one of the transactions that only their ids show.
    fn is_transaction(&self, history: &Recording<'_>, row: usize) -> bool {
        self.is_transactional_by_ids && history.op(row) == Op::Txn
    }

    /// The `acks` of an operation, unless it is that of the header. A transaction waits for all in-sync replicas.
    pub fn acks(&self, history: &Recording<'_>, row: usize) -> Option<Acks> {
        history.acks(row).or_else(|| self.is_transaction(history, row).then_some(Acks::All))
    }

    /// Whether the producer of an operation is idempotent.
    pub(crate) fn is_idempotent_at(&self, history: &Recording<'_>, row: usize) -> bool {
        let own = self.producers.differ.then(|| history.settings(row).idempotence).flatten();
        self.is_transaction(history, row) || own.unwrap_or(self.producers.is_idempotent_by_default)
    }

    /// Whether each send of this operation leaves at most one record.
    pub fn writes_once(&self, history: &Recording<'_>, row: usize) -> bool {
        self.is_set_to_write_once(history, row) && !self.may_be_forgotten(history, row)
    }

    /// Whether a broker may have forgotten the producer of an operation while that was still sending.
    pub(crate) fn may_be_forgotten(&self, history: &Recording<'_>, row: usize) -> bool {
        /// How far the clocks of producers and brokers may be apart.
        const CLOCKS_MS: u64 = 1_000;
        let Some(kept) = self.forgets_producers() else { return false };
        let times = history.time(row).zip(history.pair(row).and_then(|other| history.time(other)));
        times.is_none_or(|(one, other)| {
            one.abs_diff(other) / 1_000_000 + CLOCKS_MS >= kept.unsigned_abs()
        })
    }

    /// Whether the producer of an operation is idempotent, or does not retry.
    pub(crate) fn is_set_to_write_once(&self, history: &Recording<'_>, row: usize) -> bool {
        self.is_idempotent_at(history, row)
            || (!self.producers.resend && history.settings(row).or(&self.config).retries == Some(0))
    }

    /// Whether the send of some operation may leave several records.
    pub(crate) fn may_copy(&self) -> bool {
        self.producers.differ
            || self.forgets_producers().is_some()
            || !(self.producers.is_idempotent_by_default || self.sends_once())
    }

    /// Whether some producers may copy records, or use transactions, while others do not.
    pub(crate) fn has_several_producers(&self) -> bool {
        self.producers.differ || (self.has_transactions && !self.may_be_atomic(Op::Send))
    }

    /// The weakest settings of the producers of these operations.
    pub(crate) fn weakest(&self, history: &Recording<'_>, rows: &[usize]) -> Weakest {
        if !self.producers.differ {
            return Weakest::default();
        }
        let senders = || rows.iter().copied().filter(|row| history.op(*row).writes());
        let acks = senders().filter_map(|row| self.acks(history, row).or(self.config.acks));
        let weak = acks.filter(|acks| *acks != Acks::All).max_by_key(|acks| *acks == Acks::None);
        let plain = senders().filter(|row| !self.is_idempotent_at(history, *row));
        let retries = plain.map(|row| history.settings(row).or(&self.config).retries);
        Weakest { acks: weak, retries: retries.max_by_key(|retries| *retries != Some(0)) }
    }

    pub(crate) fn adopt(&mut self, Weakest { acks, retries }: Weakest) {
        if acks.is_some() {
            (self.config.acks, self.asks_for_all) = (acks, false);
        }
        if let Some(retries) = retries {
            self.config.retries = retries;
            (self.config.idempotence, self.producers.is_idempotent) = (Some(false), false);
        }
    }

    /// Whether the records that were acknowledged in this row stay for good: that was promised, and no fault since may have taken them.
    pub fn lasts(&self, history: &Recording<'_>, writer: usize) -> bool {
        self.durable(self.acks(history, writer)) && !self.is_cut_since(history, writer)
    }
}
