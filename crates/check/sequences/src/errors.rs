//! What the errors of Kafka's protocol say about a request.

use crate::answer::Answer;
use crate::departure::{Departure, Expected, Judged};
use crate::problem::{Problem, WRONG_ERROR};

/// A broker answers so while a topic, a leader or a coordinator is not ready yet, or while a quota is exceeded. A client asks again.
pub(crate) const NOT_READY: [&str; 17] = [
    "UNKNOWN_TOPIC_OR_PARTITION",
    "UNKNOWN_TOPIC_ID",
    "INCONSISTENT_TOPIC_ID",
    "LEADER_NOT_AVAILABLE",
    "NOT_LEADER_OR_FOLLOWER",
    "REPLICA_NOT_AVAILABLE",
    "BROKER_NOT_AVAILABLE",
    "OFFSET_NOT_AVAILABLE",
    "FENCED_LEADER_EPOCH",
    "UNKNOWN_LEADER_EPOCH",
    // Kafka answers a transactional write so while its coordinator is not ready.
    "NOT_ENOUGH_REPLICAS",
    "NOT_CONTROLLER",
    "NOT_COORDINATOR",
    "COORDINATOR_NOT_AVAILABLE",
    "COORDINATOR_LOAD_IN_PROGRESS",
    "CONCURRENT_TRANSACTIONS",
    "THROTTLING_QUOTA_EXCEEDED",
];

/// A broker also answers so if it has lost its role while the request was waiting to be replicated. That may have taken effect.
pub(crate) const MOVED: [&str; 4] =
    ["NOT_LEADER_OR_FOLLOWER", "NOT_CONTROLLER", "NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE"];

/// After these errors a request may have taken effect or not.
pub(crate) const INDEFINITE: [&str; 4] = [
    "REQUEST_TIMED_OUT",
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    "KAFKA_STORAGE_ERROR",
    "NETWORK_EXCEPTION",
];

/// The user may not send the request.
pub(crate) const DENIED: [&str; 4] = [
    "TOPIC_AUTHORIZATION_FAILED",
    "GROUP_AUTHORIZATION_FAILED",
    "CLUSTER_AUTHORIZATION_FAILED",
    "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
];

/// By these a broker says that it lacks a feature, or that its operator has ruled it out.
const UNSUPPORTED: [&str; 4] = [
    "UNSUPPORTED_VERSION",
    "UNSUPPORTED_FOR_MESSAGE_FORMAT",
    "INVALID_REQUEST",
    "POLICY_VIOLATION",
];

/// These tell a producer that its transaction or its epoch is over.
pub(crate) const FENCING: [&str; 6] = [
    "PRODUCER_FENCED",
    "INVALID_PRODUCER_EPOCH",
    "INVALID_PRODUCER_ID_MAPPING",
    "INVALID_TXN_STATE",
    "TRANSACTION_ABORTABLE",
    "UNKNOWN_PRODUCER_ID",
];

/// These tell a client that it is not, or no longer, the member that it claims to be.
pub(crate) const NO_MEMBER: [&str; 6] = [
    "UNKNOWN_MEMBER_ID",
    "ILLEGAL_GENERATION",
    "STALE_MEMBER_EPOCH",
    "FENCED_MEMBER_EPOCH",
    "REBALANCE_IN_PROGRESS",
    "GROUP_ID_NOT_FOUND",
];

/// The errors that any request may get, each group with what follows from it.
pub const DECLINING: [(&[&str], &str); 4] = [
    (&NOT_READY, "The request came too early. Perjury sends it again."),
    (
        &INDEFINITE,
        "The request may have taken effect or not. Perjury repeats a read, and ends the sequence after any other request.",
    ),
    (&DENIED, "The user may not send the request. It must have no effect."),
    (
        &UNSUPPORTED,
        "The broker lacks a feature, or its operator has ruled it out. The request must have no effect.",
    ),
];

/// Whether an answer has an error that any request may get.
pub(crate) fn is_declined(answer: &Answer) -> bool {
    DECLINING.iter().any(|(all, _)| answer.has_error(all))
}

/// Whether a request was carried out. It may be refused with one of the `legal` errors.
pub(crate) fn accepted(answer: &Answer, legal: &[&'static str]) -> Result<bool, Departure> {
    match &answer.error {
        None => Ok(true),
        Some(_) if answer.has_error(legal) => Ok(false),
        Some(error) if is_declined(answer) => Err(Departure::Refused(error.clone())),
        Some(_) => {
            Err(Expected::Error { legal: legal.to_vec(), may_succeed: true }.violated(&WRONG_ERROR))
        }
    }
}

/// Demands one of the `legal` errors. Success is the `problem`.
pub(crate) fn refused(
    answer: &Answer,
    legal: &[&'static str],
    problem: &'static Problem,
) -> Judged {
    match &answer.error {
        None => Err(Expected::Refusal.violated(problem)),
        Some(_) if answer.has_error(legal) => Ok(()),
        Some(error) if is_declined(answer) => Err(Departure::Refused(error.clone())),
        Some(_) => {
            Err(Expected::Error { legal: legal.to_vec(), may_succeed: false }
                .violated(&WRONG_ERROR))
        }
    }
}
