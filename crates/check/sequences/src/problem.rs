//! What can be wrong with an answer.

use perjury_report::catalogue::Entry;
use perjury_report::catalogue::brokers::BROKER_CRASH;
use perjury_report::catalogue::sequences::*;

/// One way in which an answer can be wrong.
#[derive(Debug)]
pub(crate) struct Problem {
    /// It begins the signature of a finding. Users keep signatures in files of known findings, so it must not change.
    pub(crate) code: &'static str,
    pub(crate) anomaly: &'static Entry,
    /// Whether it says nothing about what the broker holds, so that later steps are still judged by themselves.
    pub(crate) is_isolated: bool,
    /// The harm, as the subject of a title.
    pub(crate) words: &'static str,
}

macro_rules! problems {
    ($($name:ident = $code:literal, $anomaly:ident, $is_isolated:literal, $words:literal;)*) => {
        $(pub(crate) static $name: Problem =
            Problem { code: $code, anomaly: &$anomaly, is_isolated: $is_isolated, words: $words };)*
    };
}

problems! {
    RECORD_MISSING = "acknowledged-record-is-missing", MISSING_DATA, false,
        "an acknowledged record is missing";
    LOG_UNREADABLE = "log-cannot-be-read", MISSING_DATA, false,
        "a log cannot be read";
    TOPIC_MISSING = "topic-is-missing", MISSING_DATA, false,
        "a topic is missing";
    SETTING_LOST = "setting-of-topic-is-lost", MISSING_DATA, false,
        "a setting of a topic is lost";
    COMMIT_LOST = "committed-offset-is-lost", MISSING_DATA, false,
        "a committed offset is lost";
    COMMIT_UNREADABLE = "committed-offset-cannot-be-read", MISSING_DATA, false,
        "a committed offset cannot be read";
    NOT_DELIVERED = "record-is-not-delivered", MISSING_DATA, false,
        "a record is not delivered";
    RECORD_UNEXPECTED = "record-is-returned-that-should-not-be-in-log", UNEXPECTED_DATA, false,
        "a record is returned that should not be in the log";
    RECORD_TWICE = "record-is-returned-twice-or-out-of-order", UNEXPECTED_DATA, false,
        "a record is returned twice or out of order";
    ABORTED_RETURNED = "aborted-record-is-returned", UNEXPECTED_DATA, false,
        "an aborted record is returned";
    OPEN_RETURNED = "record-of-open-transaction-is-returned", UNEXPECTED_DATA, false,
        "a record of an open transaction is returned";
    UNSTABLE_RETURNED = "record-behind-open-transaction-is-returned", UNEXPECTED_DATA, false,
        "a record behind an open transaction is returned";
    DELIVERED_AGAIN = "settled-record-is-delivered-again", UNEXPECTED_DATA, false,
        "a settled record is delivered again";
    RETRY_WRITTEN = "retry-is-not-recognised", UNEXPECTED_DATA, false,
        "a retry is not recognised";
    FENCED_WRITES = "fenced-producer-can-write", UNEXPECTED_DATA, false,
        "a fenced producer can write";
    FENCED_ENDS = "fenced-producer-can-end-transaction", UNEXPECTED_DATA, false,
        "a fenced producer can end a transaction";
    MALFORMED_ACCEPTED = "malformed-write-is-accepted", UNEXPECTED_DATA, false,
        "a malformed write is accepted";
    TOPIC_UNEXPECTED = "topic-exists-that-should-not", UNEXPECTED_DATA, false,
        "a topic exists that should not";
    SETTING_UNEXPECTED = "topic-has-setting-that-it-should-not-have", UNEXPECTED_DATA, false,
        "a topic has a setting that it should not have";
    FORMER_MEMBER_COMMITS = "member-that-has-left-can-commit", UNEXPECTED_DATA, false,
        "a member that has left can commit";
    OUTSIDER_COMMITS = "outsider-can-overwrite-offsets-of-active-group", UNEXPECTED_DATA, false,
        "an outsider can overwrite the offsets of an active group";
    ACTIVE_GROUP_DELETED = "offsets-of-active-group-can-be-deleted", UNEXPECTED_DATA, false,
        "the offsets of an active group can be deleted";
    RECORD_CHANGED = "record-differs-from-one-that-was-written", CHANGED_DATA, false,
        "a record differs from the one that was written";
    TIMESTAMP_CHANGED = "timestamp-of-record-has-changed", CHANGED_DATA, false,
        "the timestamp of a record has changed";
    COMMIT_WRONG = "group-has-wrong-committed-offset", CHANGED_DATA, false,
        "a group has a wrong committed offset";
    COMMIT_METADATA = "metadata-of-commit-has-changed", CHANGED_DATA, true,
        "the metadata of a commit has changed";
    COMMIT_EPOCH = "leader-epoch-of-commit-has-changed", CHANGED_DATA, true,
        "the leader epoch of a commit has changed";
    ASSIGNMENT_CHANGED = "member-does-not-get-assignment-that-its-leader-made", CHANGED_DATA, false,
        "a member does not get the assignment that its leader made";
    BATCH_OFFSET = "batch-gets-wrong-offset", WRONG_ANSWER, false,
        "a batch gets a wrong offset";
    APPEND_TIME = "batch-gets-time-that-its-records-do-not-have", WRONG_ANSWER, true,
        "a batch gets a time that its records do not have";
    GAP_ACCEPTED = "batch-is-accepted-after-missing-one", WRONG_ANSWER, false,
        "a batch is accepted after a missing one";
    OVERLAP_ACCEPTED = "batch-is-accepted-with-sequence-numbers-that-are-taken", WRONG_ANSWER, false,
        "a batch is accepted with sequence numbers that are taken";
    BEYOND_END_ACCEPTED = "offset-beyond-end-gets-no-error", WRONG_ANSWER, false,
        "an offset beyond the end gets no error";
    BELOW_START_ACCEPTED = "offset-below-start-gets-no-error", WRONG_ANSWER, true,
        "an offset below the start gets no error";
    HIGH_WATERMARK = "high-watermark-is-wrong", WRONG_ANSWER, true,
        "the high watermark is wrong";
    BATCH_END = "batch-ends-at-wrong-offset", WRONG_ANSWER, true,
        "a batch ends at a wrong offset";
    STABLE_END = "last-stable-offset-is-wrong", WRONG_ANSWER, true,
        "the last stable offset is wrong";
    LOG_START = "start-of-log-is-wrong", WRONG_ANSWER, true,
        "the start of the log is wrong";
    LOG_END = "end-of-log-is-wrong", WRONG_ANSWER, true,
        "the end of the log is wrong";
    NEW_START = "new-start-of-log-is-wrong", WRONG_ANSWER, false,
        "the new start of the log is wrong";
    LOOKUP_BY_TIME = "lookup-by-time-returns-wrong-offset", WRONG_ANSWER, true,
        "a lookup by time returns a wrong offset";
    LARGEST_TIMESTAMP = "largest-timestamp-comes-with-wrong-offset", WRONG_ANSWER, true,
        "the largest timestamp comes with a wrong offset";
    LOOKUP_TIMESTAMP = "lookup-returns-wrong-timestamp", WRONG_ANSWER, true,
        "a lookup returns a wrong timestamp";
    PARTITION_COUNT = "number-of-partitions-is-wrong", WRONG_ANSWER, true,
        "the number of partitions is wrong";
    TOPIC_ID = "id-of-topic-is-wrong", WRONG_ANSWER, true,
        "the id of a topic is wrong";
    CREATED_TWICE = "topic-or-partition-can-be-created-twice", WRONG_ANSWER, false,
        "a topic or a partition can be created twice";
    PRODUCER_EPOCH = "producer-gets-id-or-epoch-that-is-taken", WRONG_ANSWER, false,
        "a producer gets an id or an epoch that is taken";
    WRONG_ERROR = "request-gets-error-that-does-not-apply", WRONG_ANSWER, false,
        "a request gets an error that does not apply";
    WRITE_REFUSED = "plain-write-is-refused", REFUSED_REQUEST, false,
        "a plain write is refused";
    PRODUCER_REFUSED = "correct-producer-is-refused", REFUSED_REQUEST, false,
        "a correct producer is refused";
    MEMBER_REFUSED = "active-member-cannot-commit", REFUSED_REQUEST, false,
        "an active member cannot commit";
    TAKEOVER_REFUSED = "transactional-id-cannot-be-taken-over", REFUSED_REQUEST, false,
        "a transactional id cannot be taken over";
    TRANSACTION_STUCK = "transaction-cannot-be-ended", REFUSED_REQUEST, false,
        "a transaction cannot be ended";
    CLOSED = "broker-closes-connection", INTERNAL_ERROR, false,
        "the broker closes the connection";
    SILENT = "broker-does-not-answer", INTERNAL_ERROR, false,
        "the broker does not answer";
    INVALID_RESPONSE = "response-breaks-protocol", INTERNAL_ERROR, false,
        "the response breaks the protocol";
    SERVER_ERROR = "broker-has-internal-error", INTERNAL_ERROR, false,
        "the broker has an internal error";
    CRASH = "broker-crashes", BROKER_CRASH, false,
        "the broker crashes";
}
