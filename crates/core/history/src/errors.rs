//! What the errors of clients say about an operation: the one table that recorders and checks share.
//!
//! An error is looked up by its exact name, without case, punctuation, Java's package, wrappers and the affixes that a client gives
//! all its errors. Failing that, its code and its message are searched for the fixed messages of clients, as whole words.
//!
//! The sources are `Errors.java` of Kafka's clients, `rd_kafka_err_descs` and `rd_kafka_handle_Produce_error` of librdkafka, and
//! `errors.go` of Sarama.

use crate::claims::{Claim, Claims};
use crate::columns::History;
use crate::event::{Kind, OpError};

/// A message that leaves the outcome of its operation open.
pub const OUTCOME_UNKNOWN: &str = "outcome unknown";

/// The rows in which an operation that changes something is recorded as failed with an error of unknown meaning, in order. There are none if
/// failures are claimed to be definite.
pub fn doubtful_failures(history: &History, claims: Claims) -> impl Iterator<Item = usize> {
    let changes = |f: &crate::F| !matches!(f.as_str(), "poll" | "read" | "get");
    let failed = (!claims.has(Claim::DefiniteFailures))
        .then(|| history.client_rows(changes, |kind| kind == Kind::Fail));
    // Most failures share a few errors.
    let mut known = std::collections::BTreeMap::new();
    failed.into_iter().flatten().filter(move |row| {
        let is_unrecognised =
            || history.error(*row).is_some_and(|one| one.meaning() == Unrecognised);
        *known.entry(history.extra_id(*row)).or_insert_with(is_unrecognised)
    })
}

/// What an error says about the operation that ended with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ErrorMeaning {
    /// The record never left its client.
    Unsent,
    /// No broker can ever accept the record.
    Unacceptable,
    /// The request is refused whichever attempt it is, as long as permissions, limits and the batch stay the same. That bears out
    /// a recorder's `fail`, but does not settle its `info`.
    Refused,
    /// The last attempt was refused. If the client retries, an earlier one may have taken effect.
    LastAttempt,
    /// The request may have taken effect.
    Ambiguous,
    /// Another producer has taken over the transactional id. That completes a commit which was already requested (KIP-98).
    Fenced,
    /// A poll failed on a record that it could not deserialize. Clients that are built on librdkafka continue after it.
    TakesRecord,
    /// A database timed a statement out itself, and rolled it back. From a Kafka client it is a timeout like any other.
    StatementTimeout,
    /// The table says nothing of the outcome, so no violation may rest on a `fail` with this error.
    Unrecognised,
}

use ErrorMeaning::{
    Ambiguous, Fenced, LastAttempt, Refused, StatementTimeout, TakesRecord, Unacceptable,
    Unrecognised, Unsent,
};

impl ErrorMeaning {
    /// Whether a request to Kafka may have taken effect, even if it was made only once.
    pub fn is_ambiguous_in_kafka(self) -> bool {
        matches!(self, Ambiguous | StatementTimeout)
    }

    /// Whether a transaction may have committed. A client that retries a commit after a lost response may find that another producer has
    /// taken over the transactional id, which completes the transaction as first requested (KIP-98).
    pub fn leaves_commit_open(self) -> bool {
        self.is_ambiguous_in_kafka() || self == Fenced
    }
}

/// What an error concerns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    Request,
    /// One partition of a commit: the coordinator accepts the offsets of the others.
    Partition,
    /// An idempotent producer, which no longer agrees with the broker on what was written last (KIP-360).
    Producer,
    /// A transaction that has ended.
    Transaction,
}

/// Exact names. Spaces are only for the reader.
#[rustfmt::skip]
const NAMES: &[(ErrorMeaning, Scope, &[&str])] = &[
    (Unsent, Scope::Request, &[
        "queue full", "buffer exhausted", "invalid arg", "invalid argument", "illegal argument",
        "serialization", "key serialization", "value serialization",
    ]),
    // Java's producer splits a batch that is too large, and reports this only for a single record.
    (Unacceptable, Scope::Request, &["record too large", "invalid topic", "invalid required acks"]),
    (Refused, Scope::Request, &[
        "message too large", "message size too large", "msg size too large", "record list too large",
        "record batch too large", "message batch too large", "invalid record", "policy violation",
        "unsupported for message format", "authorization", "cluster authorization",
        "cluster authorization failed", "group authorization", "group authorization failed",
        "transactional id authorization", "transactional id authorization failed",
        // The message tells why a transaction was aborted, which may well be a timeout.
        "abort", "aborted", "transaction aborted",
        // Of the coordinator of a group, and of the controller.
        "illegal generation", "unknown member id", "rebalance in progress", "commit failed",
        "stale member epoch", "unstable offset commit", "non empty group", "group not empty",
        "topic already exists", "topic exists", "topic deletion disabled",
        // Of other systems.
        "refused", "rejected", "unauthorized", "conflict", "deadlock", "serialization failure",
        "rollback", "rolled back", "precondition failed",
    ]),
    (Refused, Scope::Partition, &[
        "topic authorization", "topic authorization failed", "offset metadata too large",
    ]),
    (LastAttempt, Scope::Request, &[
        "not enough replicas", "leader not available", "corrupt message", "corrupt record", "invalid msg",
        "invalid different record", "inconsistent", "gapless guarantee",
        // A broker checks timestamps against its clock before it looks for a duplicate.
        "invalid timestamp",
    ]),
    (LastAttempt, Scope::Partition, &["unknown topic or partition", "unknown topic or part"]),
    (Ambiguous, Scope::Request, &[
        // Of brokers. UNKNOWN is the former name of UNKNOWN_SERVER_ERROR.
        "network", "unknown", "unknown server", "kafka storage", "duplicate sequence",
        "duplicate sequence number",
        // After a commit that the coordinator's followers, or its successor, may have.
        "coordinator not available", "not coordinator", "not coordinator for group",
        // Of a client that lost its connection.
        "transport", "disconnect", "disconnected", "eof", "unexpected eof", "destroy", "destroy broker",
        // librdkafka puts a message back into its queue after an attempt, even with retries=0, and fails the whole queue with these.
        "purge queue", "unknown topic", "unknown partition",
        // The application stopped waiting, and the request continued.
        "interrupt", "interrupted", "canceled", "cancelled", "cancellation", "wakeup",
    ]),
    (Ambiguous, Scope::Producer, &[
        "out of order sequence", "out of order sequence number", "unknown producer id",
    ]),
    (Fenced, Scope::Request, &["fenced", "producer fenced"]),
    (Fenced, Scope::Producer, &["invalid producer epoch"]),
    (Unrecognised, Scope::Producer, &["fatal"]),
    (Unrecognised, Scope::Transaction, &["invalid txn state", "invalid transactional state"]),
];

/// What Java's producer says when it gives up before it knows where to send a record, or has no memory for it. It calls both a timeout.
const UNSENT: &[&str] = &[
    "not present in metadata after",
    "failed to update metadata after",
    "within the configured max blocking time",
];

/// Whole words of a code or a message. The first match counts, and none makes an outcome more certain than its recorder did.
#[rustfmt::skip]
const PHRASES: &[(ErrorMeaning, &[&str])] = &[
    (StatementTimeout, &[
        "lock timeout", "lock wait timeout", "lock request timeout", "lock acquisition timeout",
        "statement timeout", "idle in transaction session timeout", "idle in transaction timeout",
    ]),
    (Ambiguous, &[
        OUTCOME_UNKNOWN,
        // No answer came in time.
        "timeout", "timed out", "etimedout", "deadline exceeded", "user specified time limit",
        "context canceled", "wakeup exception", "purge inflight", "purged in queue", "purged in flight",
        // The connection broke.
        "connection reset", "econnreset", "broken pipe", "closed network connection", "closed forcefully",
        "transport failure", "disconnected before", "kafka connection error", "kafkajs connection",
        "network exception", "broker handle destroyed",
        // The client ran out of brokers or attempts.
        "all brokers down", "all broker connections are down", "out of available brokers",
        "broker not connected", "broker not available", "node not ready",
        "kafkajs number of retries exceeded", "retriable commit failed", "local unknown topic",
        "local unknown partition",
        // A leader that is deposed while it waits for its followers has written the record.
        "not leader or follower", "not leader for", "not the leader",
        "not enough replicas after append", "written to the log but", "written to insufficient",
        "unknown broker error", "unknown server error", "disk error when trying to access log file",
        "out of order sequence number", "duplicate sequence number", "unknown producer id",
        "coordinator not available", "coordinator is not available", "broker not coordinator",
        "not the correct coordinator",
    ]),
    (Fenced, &[
        "producer fenced", "fenced by a newer instance", "operation with an old epoch",
        "newer producer with the same transactional id",
    ]),
    (LastAttempt, &[
        "not enough replicas", "not enough in sync replicas", "fewer in sync replicas than required",
        "leader not available", "no leader for this", "unknown topic or partition",
        "topic or partition that does not exist", "invalid timestamp",
        "timestamp of the message is out of acceptable range",
    ]),
    (TakesRecord, &["deserialization", "deserializing", "deserialize", "deserializer"]),
];

/// Java's exceptions that only carry another one.
const WRAPPERS: [&str; 3] = ["ExecutionException", "CompletionException", "KafkaException"];

/// What librdkafka and Go put before the name of every error, and what Java and Python put after it.
const PREFIXES: [&str; 2] = ["rd kafka resp err", "err"];
const SUFFIXES: [&str; 2] = ["exception", "error"];

/// The letters and digits of a text in lower case, and where its words begin and end.
struct Words {
    letters: Vec<u8>,
    bounds: Vec<usize>,
}

impl Words {
    /// Words end at punctuation, and at the humps of `KafkaJSError`.
    fn of(text: &str) -> Self {
        let text = text.as_bytes();
        let (mut letters, mut bounds) = (Vec::with_capacity(text.len()), Vec::new());
        for (at, letter) in text.iter().enumerate().filter(|(_, c)| c.is_ascii_alphanumeric()) {
            let before = at.checked_sub(1).map_or(b' ', |before| text[before]);
            let is_hump = letter.is_ascii_uppercase()
                && (!before.is_ascii_uppercase()
                    || text.get(at + 1).is_some_and(u8::is_ascii_lowercase));
            if is_hump || !before.is_ascii_alphanumeric() {
                bounds.push(letters.len());
            }
            letters.push(letter.to_ascii_lowercase());
        }
        bounds.push(letters.len());
        Words { letters, bounds }
    }

    /// Where the phrase ends, if it stands at `from` and ends with a word.
    fn after(&self, from: usize, phrase: &str) -> Option<usize> {
        let mut letters = phrase.bytes().filter(|letter| *letter != b' ');
        let next = |at: usize, letter| (self.letters.get(at) == Some(&letter)).then_some(at + 1);
        letters.try_fold(from, next).filter(|end| self.bounds.binary_search(end).is_ok())
    }

    fn contain(&self, phrases: &[&str]) -> bool {
        let begins = |from: &usize| phrases.iter().any(|p| self.after(*from, p).is_some());
        self.bounds.iter().any(begins)
    }

    /// The entry of [`NAMES`] that these words are, apart from their affixes.
    fn named(&self) -> Option<(ErrorMeaning, Scope)> {
        let from = PREFIXES.iter().find_map(|prefix| self.after(0, prefix)).unwrap_or(0);
        let is_suffix = |end: usize| {
            let rest = &self.letters[end..];
            rest.is_empty() || SUFFIXES.iter().any(|suffix| rest == suffix.as_bytes())
        };
        let is_it = |name: &&str| self.after(from, name).is_some_and(is_suffix);
        let entry = NAMES.iter().find(|(.., names)| names.iter().any(is_it));
        entry.map(|(meaning, scope, _)| (*meaning, *scope))
    }
}

impl OpError {
    /// The class of the exception, without its package and without those that only carry it; or else the whole code.
    fn name(&self) -> &str {
        let code = self.code.trim().trim_start_matches("class ");
        let first = code.split(':').next().unwrap_or(code);
        let is_class = first == code || first.ends_with("Exception") || first.ends_with("Error");
        if !is_class || first.contains(' ') {
            return code;
        }
        let wraps = |word: &str| WRAPPERS.iter().any(|wrapper| word.ends_with(wrapper));
        let ends_word = |c: char| matches!(c, ' ' | ':') || !c.is_ascii();
        let mut words = code.split(ends_word).chain(self.message.split(ends_word));
        let is_cause = |word: &&str| word.ends_with("Exception") && !wraps(word);
        let class = if wraps(first) { words.find(is_cause).unwrap_or(first) } else { first };
        class.rsplit('.').next().unwrap_or(class)
    }

    /// What the error says about its operation.
    pub fn meaning(&self) -> ErrorMeaning {
        let texts = [Words::of(&self.code), Words::of(&self.message)];
        if texts.iter().any(|text| text.contain(UNSENT)) {
            return Unsent;
        }
        let said = |text: &Words| PHRASES.iter().find(|(_, phrases)| text.contain(phrases));
        let named = Words::of(self.name()).named().map(|(meaning, _)| meaning);
        let named = named.filter(|meaning| *meaning != Unrecognised);
        named.or_else(|| Some(texts.iter().find_map(said)?.0)).unwrap_or(Unrecognised)
    }

    /// Whether the error is ambiguous: the record may have been written, so recording the operation as failed is wrong.
    /// For a Kafka client, ask [`ErrorMeaning::is_ambiguous_in_kafka`].
    #[must_use]
    pub fn leaves_open(&self) -> bool {
        self.meaning() == Ambiguous
    }

    /// Whether the error proves that the record was not written, so recording the send's outcome as unknown loses information.
    #[must_use]
    pub fn rules_out(&self) -> bool {
        matches!(self.meaning(), Unsent | Unacceptable)
    }

    /// Whether the error may apply to only one of the partitions of a commit.
    #[must_use]
    pub fn is_of_a_partition(&self) -> bool {
        self.concerns(Scope::Partition)
    }

    /// Whether an idempotent producer cannot continue after the error.
    #[must_use]
    pub fn ends_producer(&self) -> bool {
        self.concerns(Scope::Producer)
    }

    /// Whether a coordinator refused a request because its transaction had ended.
    #[must_use]
    pub fn says_transaction_ended(&self) -> bool {
        self.concerns(Scope::Transaction)
    }

    fn concerns(&self, wanted: Scope) -> bool {
        Words::of(self.name()).named().is_some_and(|(_, scope)| scope == wanted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(code: &str, message: &str) -> OpError {
        OpError { code: code.into(), message: message.into() }
    }

    #[test]
    fn no_entry_is_hidden_by_another() {
        let names = NAMES.iter().map(|(meaning, _, names)| (*meaning, *names));
        for (meaning, entries) in names.chain(PHRASES.iter().copied()).chain([(Unsent, UNSENT)]) {
            for entry in entries {
                assert_eq!(error(entry, "").meaning(), meaning, "{entry}");
            }
        }
    }

    #[test]
    fn a_name_is_the_same_in_every_client() {
        for (code, message) in [
            ("TOPIC_AUTHORIZATION_FAILED", ""),
            ("RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED", ""),
            ("ErrTopicAuthorizationFailed", ""),
            (":topic-authorization-failed", ""),
            ("kafka.errors.TopicAuthorizationFailedError", ""),
            ("class org.apache.kafka.common.errors.TopicAuthorizationException", ""),
            ("org.apache.kafka.common.errors.TopicAuthorizationException: Not for t. Sorry.", ""),
            ("java.util.concurrent.ExecutionException", "a.TopicAuthorizationException: timeout-t"),
        ] {
            let error = error(code, message);
            assert_eq!((error.meaning(), error.is_of_a_partition()), (Refused, true), "{code}");
        }
    }

    #[test]
    fn text_counts_in_whole_words() {
        for (code, message, meaning) in [
            ("blocking send timed out", "", Ambiguous),
            ("lock free queue timed out", "", Ambiguous),
            ("clock timeout", "", Ambiguous),
            ("authorization timed out", "", Ambiguous),
            ("batch too large, then timed out", "", Ambiguous),
            ("serialization: timed out", "", Ambiguous),
            ("KafkaError", "Local: Message timed out", Ambiguous),
            ("KafkaJSRequestTimeoutError", "", Ambiguous),
            ("Broker: Not enough in-sync replicas", "", LastAttempt),
            ("_VALUE_DESERIALIZATION", "", TakesRecord),
            ("Lock wait timeout exceeded", "", StatementTimeout),
            ("TimeoutException", "Topic t not present in metadata after 60000 ms.", Unsent),
            ("aborted", "a send timed out", Refused),
            ("runtime outage", "", Unrecognised),
            ("response too large", "", Unrecognised),
            ("", "", Unrecognised),
        ] {
            assert_eq!(error(code, message).meaning(), meaning, "{code}");
        }
        assert!(StatementTimeout.is_ambiguous_in_kafka());
    }
}
