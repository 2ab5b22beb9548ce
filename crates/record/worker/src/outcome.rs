//! The outcome of an operation that ended with an error of its client. What an error means is in [`ErrorMeaning`].
//!
//! A send is *fail* only when no attempt can have reached the log: the message never left this client, or every broker refuses
//! it whatever the attempt. Everything else is *info*, because librdkafka retries inside and reports the last attempt only: an
//! earlier one may have been appended. Recording a successful write as failed would make the checker report an aborted read on a
//! correct broker; recording it as unknown merely loses a little sensitivity.

use perjury_history::{ErrorMeaning, Kind, OpError};
use rdkafka::error::{KafkaError, RDKafkaErrorCode as Code};

/// Kafka's or librdkafka's names of the errors of sends. The names of Rust's binding differ from both.
const NAMES: &[(Code, &str)] = &[
    (Code::QueueFull, "_QUEUE_FULL"),
    (Code::InvalidArgument, "_INVALID_ARG"),
    (Code::UnknownTopic, "_UNKNOWN_TOPIC"),
    (Code::UnknownPartition, "_UNKNOWN_PARTITION"),
    (Code::PurgeQueue, "_PURGE_QUEUE"),
    (Code::State, "_STATE"),
    (Code::Fatal, "_FATAL"),
    (Code::InvalidMessageSize, "INVALID_FETCH_SIZE"),
    (Code::MessageSizeTooLarge, "MESSAGE_TOO_LARGE"),
    (Code::MessageBatchTooLarge, "RECORD_LIST_TOO_LARGE"),
    (Code::InvalidTopic, "INVALID_TOPIC_EXCEPTION"),
    (Code::InvalidRequiredAcks, "INVALID_REQUIRED_ACKS"),
    (Code::TopicAuthorizationFailed, "TOPIC_AUTHORIZATION_FAILED"),
    (Code::ClusterAuthorizationFailed, "CLUSTER_AUTHORIZATION_FAILED"),
    (Code::UnsupportedForMessageFormat, "UNSUPPORTED_FOR_MESSAGE_FORMAT"),
    (Code::PolicyViolation, "POLICY_VIOLATION"),
    (Code::InvalidTimestamp, "INVALID_TIMESTAMP"),
    (Code::MessageTimedOut, "_MSG_TIMED_OUT"),
    (Code::OperationTimedOut, "_TIMED_OUT"),
    (Code::TimedOutQueue, "_TIMED_OUT_QUEUE"),
    (Code::BrokerTransportFailure, "_TRANSPORT"),
    (Code::AllBrokersDown, "_ALL_BROKERS_DOWN"),
    (Code::PurgeInflight, "_PURGE_INFLIGHT"),
    (Code::BrokerDestroy, "_DESTROY"),
    (Code::Inconsistent, "_INCONSISTENT"),
    (Code::GaplessGuarantee, "_GAPLESS_GUARANTEE"),
    (Code::Fenced, "_FENCED"),
    (Code::RequestTimedOut, "REQUEST_TIMED_OUT"),
    (Code::NotEnoughReplicasAfterAppend, "NOT_ENOUGH_REPLICAS_AFTER_APPEND"),
    (Code::NotEnoughReplicas, "NOT_ENOUGH_REPLICAS"),
    (Code::NotLeaderForPartition, "NOT_LEADER_OR_FOLLOWER"),
    (Code::LeaderNotAvailable, "LEADER_NOT_AVAILABLE"),
    (Code::UnknownTopicOrPartition, "UNKNOWN_TOPIC_OR_PARTITION"),
    (Code::NetworkException, "NETWORK_EXCEPTION"),
    (Code::KafkaStorageError, "KAFKA_STORAGE_ERROR"),
    (Code::InvalidMessage, "CORRUPT_MESSAGE"),
    (Code::OutOfOrderSequenceNumber, "OUT_OF_ORDER_SEQUENCE_NUMBER"),
    (Code::DuplicateSequenceNumber, "DUPLICATE_SEQUENCE_NUMBER"),
    (Code::InvalidProducerEpoch, "INVALID_PRODUCER_EPOCH"),
    (Code::UnknownProducerId, "UNKNOWN_PRODUCER_ID"),
    (Code::Unknown, "UNKNOWN_SERVER_ERROR"),
];

/// The outcome of a send that ended with this error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// [`Kind::Fail`] or [`Kind::Info`].
    pub kind: Kind,
    /// The stable name, for instance `_MSG_TIMED_OUT`.
    pub code: String,
    /// Why.
    pub reason: String,
    /// Whether the error is one that sends are known to end with.
    pub mapped: bool,
}

/// The outcome for a message that librdkafka did not take into its queue. Whatever the error, it was never sent.
pub fn of_send(error: &KafkaError) -> Outcome {
    let reason = "the message never left this client".into();
    Outcome { kind: Kind::Fail, reason, ..of_delivery(error) }
}

/// The outcome for a message that librdkafka had accepted and returns with an error. An error about its own queue does not prove
/// that the message was never sent: it may have been requeued, and its topic may have been deleted meanwhile.
pub fn of_delivery(error: &KafkaError) -> Outcome {
    let Some(code) = error.rdkafka_error_code() else {
        let (code, reason) = ("unmapped".into(), error.to_string());
        return Outcome { kind: Kind::Info, code, reason, mapped: false };
    };
    let name = NAMES.iter().find(|(known, _)| *known == code).map(|(_, name)| (*name).to_owned());
    let mapped = name.is_some();
    let error =
        OpError { code: name.unwrap_or_else(|| format!("{code:?}")), message: String::new() };
    Outcome { mapped, ..of_error(error) }
}

/// The outcome for a message that any client had accepted, by the name of its error.
pub(crate) fn of_error(error: OpError) -> Outcome {
    let (kind, reason) = match error.meaning() {
        ErrorMeaning::Unacceptable | ErrorMeaning::Refused => {
            (Kind::Fail, "every broker refuses this message, on every attempt")
        }
        ErrorMeaning::Ambiguous => (Kind::Info, "the message may have been appended"),
        _ => (Kind::Info, "an earlier attempt may have been appended"),
    };
    let reason = if error.message.is_empty() { reason.into() } else { error.message };
    Outcome { kind, code: error.code, reason, mapped: true }
}

pub(crate) fn stuck() -> Outcome {
    unknown("client-stuck", "the client reported no outcome within its own timeout and 5 s more")
}

pub(crate) fn abandoned() -> Outcome {
    unknown("no-answer", "the run ended before the send did")
}

fn unknown(code: &str, reason: &str) -> Outcome {
    Outcome { kind: Kind::Info, code: code.into(), reason: reason.into(), mapped: true }
}

/// What an error of a consumer means for its process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollError {
    /// The client continues by itself; the error is a note on the poll.
    Passing,
    /// The consumer's position is gone or its state is broken: the process must be retired.
    Lost,
}

/// Looks an error of a poll up. Only errors after which a consumer cannot continue from its position are *lost*.
pub fn of_poll(error: &KafkaError) -> (PollError, String) {
    let Some(code) = error.rdkafka_error_code() else {
        return (PollError::Lost, error.to_string());
    };
    let trouble = match code {
        Code::AutoOffsetReset
        | Code::OffsetOutOfRange
        | Code::LogTruncation
        | Code::BadMessage
        | Code::InvalidMessage
        | Code::Fatal
        | Code::Fenced
        | Code::UnknownPartition
        | Code::UnknownTopic => PollError::Lost,
        // It reports that it could not fetch the committed offsets of an assignment, and never tries again (librdkafka#5586).
        Code::NotCoordinator | Code::CoordinatorNotAvailable | Code::CoordinatorLoadInProgress => {
            PollError::Lost
        }
        _ => PollError::Passing,
    };
    (trouble, format!("{code:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivered(code: Code) -> Outcome {
        of_delivery(&KafkaError::MessageProduction(code))
    }

    #[test]
    fn a_message_that_was_queued_fails_only_if_every_attempt_is_refused() {
        let failed = NAMES.iter().filter(|(code, _)| delivered(*code).kind == Kind::Fail);
        assert_eq!(
            failed.map(|(_, name)| *name).collect::<Vec<_>>(),
            [
                "MESSAGE_TOO_LARGE",
                "RECORD_LIST_TOO_LARGE",
                "INVALID_TOPIC_EXCEPTION",
                "INVALID_REQUIRED_ACKS",
                "TOPIC_AUTHORIZATION_FAILED",
                "CLUSTER_AUTHORIZATION_FAILED",
                "UNSUPPORTED_FOR_MESSAGE_FORMAT",
                "POLICY_VIOLATION",
            ]
        );
    }

    #[test]
    fn a_message_that_comes_back_from_the_queue_may_have_been_sent_before() {
        let refused = of_send(&KafkaError::MessageProduction(Code::UnknownPartition));
        assert_eq!((refused.kind, refused.code.as_str()), (Kind::Fail, "_UNKNOWN_PARTITION"));
        assert_eq!(delivered(Code::UnknownPartition).kind, Kind::Info);
    }

    #[test]
    fn an_error_without_a_name_is_unknown_and_says_so() {
        let outcome = delivered(Code::SSL);
        assert_eq!((outcome.kind, outcome.mapped), (Kind::Info, false));
    }
}
