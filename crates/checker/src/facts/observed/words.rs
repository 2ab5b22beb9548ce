//! The names that other recorders use for Kafka operations, errors and topic-partitions.

use super::{extension, is_seek, to_text};
use crate::facts::expiry::topic;
use perjury_history::{F, History, OpError};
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
    // The former name of UNKNOWN_SERVER_ERROR.
    let is_unknown = error.code.eq_ignore_ascii_case("unknown");
    error.leaves_open()
        || ((is_unknown || has_given_up(&error.code) || has_given_up(&error.message))
            && !error.rules_out())
}

/// A number, alone or as the `offset` of an object. Clients in JavaScript write numbers of 64 bits as text.
pub(super) fn figure(value: &Value) -> Option<i64> {
    let value = value.get("offset").unwrap_or(value);
    value.as_i64().or_else(|| value.as_str()?.parse().ok())
}

/// What a `list-offsets` asks for.
pub(super) enum Asked {
    End,
    Beginning,
    /// Such as the offset for a time.
    Other,
}

/// What the query that completed in this row asked about a topic-partition, by the name or the number of its request (Kafka protocol
/// guide, ListOffsets).
pub(super) fn asked_end(history: &History, row: usize, key: &str) -> Asked {
    /// No offset that a recorder repeats in an invocation is as large as a time in milliseconds.
    const TIMES: i64 = 1_000_000_000_000;
    let own = history.pair(row).and_then(|invoked| history.json(invoked)?.get(key));
    let spec = own.filter(|own| !own.is_null()).or_else(|| extension(history, row, "spec"));
    let Some(spec) = spec.filter(|spec| !spec.is_object()) else { return Asked::End };
    let name = to_text(spec).trim_start_matches(':').to_lowercase();
    match (figure(spec), name.as_str()) {
        (Some(-2), _) | (_, "earliest" | "beginning" | "oldest") => Asked::Beginning,
        (Some(-1..TIMES), _) | (_, "latest" | "end" | "newest") => Asked::End,
        _ => Asked::Other,
    }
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
