//! What the error of an operation says about its outcome. The meanings are in [`ErrorMeaning`].

use super::recording::Recording;
use perjury_history::{ErrorMeaning, Kind, OpError};

/// Whether a request of a Kafka client may have taken effect although it ended with this error.
pub(crate) fn leaves_open(error: &OpError) -> bool {
    error.meaning().is_ambiguous_in_kafka()
}

/// Whether an operation certainly had no effect.
pub fn has_failed(history: &Recording<'_>, row: usize) -> bool {
    history.kind(row) == Kind::Fail
        && history.meaning(row).is_none_or(|error| !error.is_ambiguous_in_kafka())
}

/// Whether an operation failed because another producer had taken over its transactional id.
pub fn was_fenced(history: &Recording<'_>, row: usize) -> bool {
    history.kind(row) == Kind::Fail && history.meaning(row) == Some(ErrorMeaning::Fenced)
}

/// Whether an idempotent producer cannot continue after this error.
pub fn ends_producer(error: &OpError) -> bool {
    error.ends_producer()
}

/// Whether a coordinator refused a request because its transaction had ended.
pub fn says_transaction_ended(error: &OpError) -> bool {
    error.says_transaction_ended()
}

/// Whether Java's producer gave up on a batch at its delivery timeout. It has the same code for other timeouts.
pub fn says_batch_expired(error: &OpError) -> bool {
    error.message.contains("ms has passed since batch creation")
}

/// Whether an operation may have waited for a timeout before it ended with the error of this row.
pub fn may_be_timeout(history: &Recording<'_>, row: usize) -> bool {
    history.meaning(row).is_some_and(ErrorMeaning::is_ambiguous_in_kafka)
        || history.error(row).is_some_and(|error| error.code == "client-stuck")
}

/// Whether a workload aborted or abandoned its transaction on purpose.
pub fn is_intended(error: &OpError) -> bool {
    matches!(error.code.as_str(), "aborted" | "crashed")
}
