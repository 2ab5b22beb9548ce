//! What each producer was promised. Settings belong to an operation: its own count first, and then those of the header.

use super::promises::Promises;
use crate::observations::{Field, Recording, writes_count};
use perjury_history::{Acks, Claim, Configuration, F};

/// What the producers of a history have in common, and where they differ.
#[derive(Debug, Clone, Copy)]
pub(super) struct Producers {
    /// Whether a producer that says nothing is idempotent outside transactions.
    is_idempotent_by_default: bool,
    /// Whether any is idempotent; in the promises of one case, whether all of its producers are.
    pub(super) is_idempotent: bool,
    /// Whether any operation has other settings than the header.
    pub(super) differ: bool,
    /// Whether they send again whatever `retries` says: librdkafka does not count an attempt that a former leader refused, which
    /// may have been appended all the same (`rd_kafka_handle_Produce_error`).
    resend: bool,
    /// Whether any is known to retry, so that an error may describe only the last attempt.
    pub(super) retry: bool,
    /// How old their records may seem when they are sent. A broker takes that for time in which the producer was idle.
    pub(super) backdated_ms: u64,
}

/// The weakest settings among the producers of some operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Weakest {
    /// Less than `acks=all`.
    acks: Option<Acks>,
    /// The `retries` of one without idempotence, which may be unstated.
    retries: Option<Option<u64>>,
}

impl Producers {
    /// Those of a history with this configuration. `has_ids` says that only some operations are transactions.
    pub(super) fn of(history: &Recording<'_>, config: &Configuration, has_ids: bool) -> Self {
        let is_idempotent_by_default =
            config.idempotence != Some(false) || (config.transactional == Some(true) && !has_ids);
        let resend = history.uses_librdkafka();
        // Idempotence requires retries (Kafka producer configuration, `enable.idempotence`).
        let is_assumed = !history.claims.states(Claim::DefiniteFailures)
            && (resend
                || (config.retries.is_none()
                    && (history.retries_by_default() || config.idempotence == Some(true))));
        let mut all = Producers {
            is_idempotent_by_default,
            is_idempotent: is_idempotent_by_default || has_ids,
            differ: has_ids && !is_idempotent_by_default,
            resend,
            retry: config.retries > Some(0) || is_assumed,
            backdated_ms: history.backdated_ms(),
        };
        let fields = [Field::Acks, Field::Idempotence, Field::Retries];
        for row in fields.into_iter().flat_map(|field| history.rows_that_may_say(field)) {
            let own = history.settings(row);
            all.is_idempotent |= own.idempotence == Some(true);
            all.retry |= own.retries > Some(0);
            all.differ |= own.acks.is_some_and(|acks| acks != config.acks.unwrap_or(Acks::All))
                || own.idempotence.is_some_and(|own| own != is_idempotent_by_default)
                || own.retries.is_some_and(|own| (own == 0) != (config.retries == Some(0)));
        }
        all
    }
}

impl Promises {
    /// Whether the operation is one of the transactions that only their ids show.
    fn is_transaction(&self, history: &Recording<'_>, row: usize) -> bool {
        self.is_transactional_by_ids && *history.f(row) == F::Txn
    }

    /// The `acks` of an operation, unless it is that of the header. A transaction waits for all in-sync replicas.
    pub(crate) fn acks(&self, history: &Recording<'_>, row: usize) -> Option<Acks> {
        history.acks(row).or_else(|| self.is_transaction(history, row).then_some(Acks::All))
    }

    /// Whether the producer of an operation is idempotent.
    pub(super) fn is_idempotent_at(&self, history: &Recording<'_>, row: usize) -> bool {
        let own = self.producers.differ.then(|| history.settings(row).idempotence).flatten();
        self.is_transaction(history, row) || own.unwrap_or(self.producers.is_idempotent_by_default)
    }

    /// Whether a producer makes only one attempt to write a record.
    pub(crate) fn sends_once(&self) -> bool {
        self.config.retries == Some(0) && !self.producers.resend
    }

    /// Whether each send of this operation leaves at most one record.
    pub(crate) fn writes_once(&self, history: &Recording<'_>, row: usize) -> bool {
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
    pub(super) fn is_set_to_write_once(&self, history: &Recording<'_>, row: usize) -> bool {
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
    pub(super) fn has_several_producers(&self) -> bool {
        self.producers.differ || (self.has_transactions && !self.may_be_atomic(&F::Send))
    }

    /// The weakest settings of the producers of these operations.
    pub(super) fn weakest(&self, history: &Recording<'_>, rows: &[usize]) -> Weakest {
        if !self.producers.differ {
            return Weakest::default();
        }
        let senders = || rows.iter().copied().filter(|row| writes_count(history.f(*row)));
        let acks = senders().filter_map(|row| self.acks(history, row).or(self.config.acks));
        let weak = acks.filter(|acks| *acks != Acks::All).max_by_key(|acks| *acks == Acks::None);
        let plain = senders().filter(|row| !self.is_idempotent_at(history, *row));
        let retries = plain.map(|row| history.settings(row).or(&self.config).retries);
        Weakest { acks: weak, retries: retries.max_by_key(|retries| *retries != Some(0)) }
    }

    pub(super) fn adopt(&mut self, Weakest { acks, retries }: Weakest) {
        if acks.is_some() {
            (self.config.acks, self.asks_for_all) = (acks, false);
        }
        if let Some(retries) = retries {
            self.config.retries = retries;
            (self.config.idempotence, self.producers.is_idempotent) = (Some(false), false);
        }
    }
}
