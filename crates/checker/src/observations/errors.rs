//! What the error of an operation says about its outcome.

use perjury_history::{History, Kind, OpError};

/// Client errors after which the request may still have arrived, in lower case and without punctuation.
const GIVEN_UP: [&str; 23] = [
    "kafkaconnectionerror",
    "kafkajsconnection",
    "kafkajsnumberofretriesexceeded",
    "econnreset",
    "outofavailablebrokers",
    "closedforcefully",
    "retriablecommitfailed",
    "wakeupexception",
    "brokernotconnected",
    "brokernotavailable",
    "allbrokersdown",
    "nodenotready",
    "closednetworkconnection",
    // The messages that librdkafka, Sarama and KafkaJS have for the protocol's ambiguous errors.
    "transportfailure",
    "purgedinflight",
    "notleaderfor",
    "nottheleader",
    "userspecifiedtimelimit",
    "notenoughreplicasafterappend",
    "writtentothelogbut",
    "writtentoinsufficient",
    "unknownbrokererror",
    "unknownservererror",
];

/// Errors after which an idempotent producer cannot continue (KIP-360: the broker and the producer no longer agree on what was
/// written last).
const FATAL: [&str; 4] =
    ["OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", "INVALID_PRODUCER_EPOCH", "_FATAL"];

/// The error that a coordinator returns to the producer of a transaction that has ended: Kafka's code and librdkafka's name for it.
const ENDED: [&str; 2] = ["INVALID_TXN_STATE", "InvalidTransactionalState"];

/// Whether a request of a Kafka client may have taken effect although it ended with this error.
pub(crate) fn leaves_open(error: &OpError) -> bool {
    let has_given_up = |text: &str| {
        let letters = text.chars().filter(char::is_ascii_alphanumeric);
        let text: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
        GIVEN_UP.iter().any(|words| text.contains(words))
    };
    // The former name of UNKNOWN_SERVER_ERROR.
    let is_unknown = error.code.eq_ignore_ascii_case("unknown");
    error.leaves_open()
        || ((is_unknown || has_given_up(&error.code) || has_given_up(&error.message))
            && !error.rules_out())
}

/// Whether an operation certainly had no effect.
pub(crate) fn has_failed(history: &History, row: usize) -> bool {
    history.kind(row) == Kind::Fail && history.error(row).is_none_or(|error| !leaves_open(error))
}

/// Whether an idempotent producer cannot continue after this error.
pub(crate) fn ends_producer(error: &OpError) -> bool {
    FATAL.contains(&error.code.as_str())
}

/// Whether a coordinator refused a request because its transaction had ended.
pub(crate) fn says_transaction_ended(error: &OpError) -> bool {
    ENDED.contains(&error.code.as_str())
}
