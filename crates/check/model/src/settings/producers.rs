//! What the settings of all producers have in common, and where they differ.

use crate::rows::{Field, Recording};
use perjury_history::{Acks, Claim, Configuration};

/// What the producers of a history have in common, and where they differ.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Producers {
    /// Whether a producer that says nothing is idempotent outside transactions.
    pub(crate) is_idempotent_by_default: bool,
    /// Whether any is idempotent; in the promises of one case, whether all of its producers are.
    pub(crate) is_idempotent: bool,
    /// Whether any operation has other settings than the header.
    pub(crate) differ: bool,
    /// Whether they send again whatever `retries` says: librdkafka does not count an attempt that a former leader refused, which
    /// may have been appended all the same (`rd_kafka_handle_Produce_error`).
    pub(crate) resend: bool,
    /// Whether any is known to retry, so that an error may describe only the last attempt.
    pub(crate) retry: bool,
    /// How old their records may seem when they are sent. A broker takes that for time in which the producer was idle.
    pub(crate) backdated_ms: u64,
}

/// The weakest settings among the producers of some operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Weakest {
    /// Less than `acks=all`.
    pub(crate) acks: Option<Acks>,
    /// The `retries` of one without idempotence, which may be unstated.
    pub(crate) retries: Option<Option<u64>>,
}

impl Producers {
    /// The producers of a history with this configuration. `has_ids` says that only some operations are transactions.
    pub(crate) fn of(history: &Recording<'_>, config: &Configuration, has_ids: bool) -> Self {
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
