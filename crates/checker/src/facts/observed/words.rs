//! The names that other recorders use for Kafka operations, errors and topic-partitions.

use super::{is_seek, to_text};
use crate::facts::expiry::topic;
use perjury_history::{F, OpError};
use serde_json::Value;

/// Kafka client operations other than send and poll.
const KAFKA: [&str; 36] = [
    "acknowledge",
    "list-offsets",
    "offsets-for-times",
    "fetch",
    "peek",
    "commit",
    "committed",
    "assigned",
    "revoked",
    "lost",
    "init-transactions",
    "begin-transaction",
    "commit-transaction",
    "delete-records",
    "pause",
    "resume",
    "unsubscribe",
    "flush",
    "create-topic",
    "create-topics",
    "delete-topic",
    "delete-topics",
    "create-partitions",
    "delete-consumer-group",
    "delete-consumer-groups",
    "delete-group",
    "delete-groups",
    "delete-offsets",
    "delete-consumer-group-offsets",
    "alter-consumer-group-offsets",
    "alter-offsets",
    "reset-offsets",
    "elect-leaders",
    // Additional operations of Jepsen's clients.
    "crash",
    "debug-topic-partitions",
    "close",
];

/// Client errors after which the request may still have arrived, in lower case and without punctuation.
const GIVEN_UP: [&str; 8] = [
    "kafkaconnectionerror",
    "kafkajsconnection",
    "kafkajsnumberofretriesexceeded",
    "econnreset",
    "outofavailablebrokers",
    "closedforcefully",
    "retriablecommitfailed",
    "wakeupexception",
];

/// Whether the checker knows this function.
pub(crate) fn is_known(f: &F) -> bool {
    !matches!(f, F::Other(_)) || KAFKA.contains(&f.as_str().trim_start_matches(':')) || is_seek(f)
}

/// Whether a request of a Kafka client may have taken effect although it ended with this error.
pub(crate) fn leaves_open(error: &OpError) -> bool {
    let has_given_up = |text: &str| {
        let letters = text.chars().filter(char::is_ascii_alphanumeric);
        let text: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
        GIVEN_UP.iter().any(|words| text.contains(words))
    };
    error.leaves_open()
        || ((has_given_up(&error.code) || has_given_up(&error.message)) && !error.rules_out())
}

/// Whether this is the name of the topic-partition, or of its topic.
pub(super) fn covers(name: &str, key: &str) -> bool {
    name == key || name == topic(key)
}

/// The names in a list of topic-partitions; `None` if they are written in another form.
pub(super) fn names(list: &Value) -> Option<Vec<String>> {
    let name = |one: &Value| (one.is_string() || one.is_number()).then(|| to_text(one));
    list.as_array()?.iter().map(name).collect()
}
