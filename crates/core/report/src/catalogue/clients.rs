//! The failures of client libraries, and the causes that the proxy proves against them.

use super::brief::Cause;
use super::{Clause, Entry, Origin};
use perjury_history::witness::Difference;

/// The end of a driver's process inside its library.
pub const CLIENT_CRASH: Entry = Entry {
    name: "client-crash",
    counted: ("crash of the client library", "crashes of the client library"),
    title: "the client library ended its process",
    origin: Origin::Perjury,
    clause: Clause::ClientRuns,
    meaning: "The process of the tested clients ended with a panic or an uncaught exception in the library.",
    impact: "The application goes down, and may do so again when it reads the same records.",
    how: "Perjury reads the stack trace that the driver printed last. The crash is reported if the trace's innermost frame outside the \
          runtime is in a dependency, and not \
          in the driver.",
    causes: &[
        "a response that the library does not expect",
        "a race between the library's threads",
    ],
    advice: "Search the library's issues for the message. The run's driver.log contains everything that the driver printed.",
    legal_if: "",
    source: "Perjury's own definition.",
};

/// A driver's process that stops answering.
pub const CLIENT_FREEZE: Entry = Entry {
    name: "client-freeze",
    counted: ("client process froze", "client processes froze"),
    title: "the process of the client library froze",
    origin: Origin::Perjury,
    clause: Clause::ClientRuns,
    meaning: "The process of the tested clients worked at first, and then stopped responding.",
    impact: "The application neither works nor exits, so a supervisor that only restarts ended processes does not help.",
    how: "Perjury pings the driver every second, and kills it after 8 s without a response. A built-in driver prints its stack before \
          that.",
    causes: &[
        "a retry loop that never lets the event loop run",
        "a blocking call on the thread that serves all clients",
    ],
    advice: "Look for a loop or a blocking call in the stack. The run's driver.log contains everything that the driver printed.",
    legal_if: "",
    source: "Perjury's own definition.",
};

/// A producer that does not follow a leader or a coordinator to its successor.
pub const MISSED_FAILOVER: Entry = Entry {
    name: "missed-failover",
    counted: (
        "producer kept waiting for a dead broker",
        "producers kept waiting for a dead broker",
    ),
    title: "a producer waits for a dead broker although another broker has taken over",
    origin: Origin::Perjury,
    clause: Clause::Progress,
    meaning: "While a broker was down, a producer could not write, although a second client could write to the same partitions.",
    impact: "The application cannot write until the dead broker is back, so replication does not protect it.",
    how: "When a driver's producer is stuck, a separate librdkafka client (the control client) writes to the same partitions, with the \
          same transaction \
          coordinator. The producer has missed the failover if the control client works for longer than request.timeout.ms and \
          metadata.max.age.ms \
          together, no other kind of fault is active, and no broker keeps refusing the producer's requests.",
    causes: &[
        "a library that looks for a new coordinator only after NOT_COORDINATOR, which a dead broker never sends",
        "a library that does not refresh its metadata when a connection fails",
    ],
    advice: "Look at the producer's last requests. After a connection fails, a producer should send Metadata or FindCoordinator to another broker.",
    legal_if: "",
    source: "Perjury's own definition.",
};

/// The anomalies whose findings may carry a stack of the library.
#[must_use]
pub fn may_have_stack(anomaly: &str) -> bool {
    use super::recovery::{STUCK_CONSUMER, STUCK_GROUP, STUCK_PRODUCER};
    [CLIENT_CRASH, CLIENT_FREEZE, MISSED_FAILOVER, STUCK_PRODUCER, STUCK_CONSUMER, STUCK_GROUP]
        .iter()
        .any(|entry| entry.name == anomaly)
}

/// The promise of a client library that a finding with this cause or anomaly breaks.
#[must_use]
pub fn promise(cause: Option<&str>, anomaly: &str) -> Option<&'static str> {
    use super::recovery::{STUCK_CONSUMER, STUCK_GROUP, STUCK_PRODUCER};
    let of_anomalies = [
        (
            CLIENT_CRASH,
            "A client library reports a broker's failure as an error, and does not end its process.",
        ),
        (CLIENT_FREEZE, "A client library lets its process run while it waits or retries."),
        (MISSED_FAILOVER, "A producer finds the new leader or coordinator when a broker dies."),
        (STUCK_PRODUCER, "A producer can write again once the brokers work."),
        (STUCK_CONSUMER, "A consumer receives new records again once the brokers work."),
        (
            STUCK_GROUP,
            "The members of a group read and commit all partitions again once the brokers work.",
        ),
    ];
    match cause {
        Some(name) => self::cause(name).map(|cause| cause.promise),
        None => of_anomalies
            .iter()
            .find(|(entry, _)| entry.name == anomaly)
            .map(|(_, promise)| *promise),
    }
}

/// How the description of each such cause begins. A report puts the library there.
pub const THE_CLIENT: &str = "the client";

/// A cause that lies in a client library.
#[derive(Debug)]
pub struct ClientCause {
    /// Its name.
    pub name: Cause,
    /// What proves it.
    pub difference: Difference,
    /// What a headline says of it.
    pub brief: &'static str,
    /// What the proxy saw.
    pub evidence: &'static str,
    /// The promise of the library that it breaks, as a sentence.
    pub promise: &'static str,
}

/// A case that several explain belongs to the first.
pub static CAUSES: [ClientCause; 17] = [
    ClientCause {
        name: "client-returned-aborted",
        difference: Difference::Aborted,
        brief: "the client returned aborted records to read_committed consumers",
        evidence: "the Fetch response listed the transactions of these records as aborted",
        promise: "A read_committed consumer drops the records of the transactions that a Fetch response lists as aborted.",
    },
    ClientCause {
        name: "client-returned-marker",
        difference: Difference::Marker,
        brief: "the client returned transaction markers as records",
        evidence: "the Fetch response had control batches at those offsets",
        promise: "A consumer never returns control records to the application.",
    },
    ClientCause {
        name: "client-fetched-uncommitted",
        difference: Difference::Isolation,
        brief: "the client ignored isolation.level",
        evidence: "its requests asked for uncommitted records",
        promise: "A consumer sends its isolation level with every request that depends on it.",
    },
    ClientCause {
        name: "client-changed-records",
        difference: Difference::NotFetched,
        brief: "the client returned records that it had not fetched",
        evidence: "no Fetch response had those records at those offsets",
        promise: "A consumer returns records exactly as the broker sent them.",
    },
    ClientCause {
        name: "client-reused-sequence",
        difference: Difference::SequenceReused,
        brief: "the client gave different batches one sequence number",
        evidence: "its Produce requests had different records under one producer id, epoch and sequence number",
        promise: "An idempotent producer never gives a new batch the sequence number of a batch that may have been written.",
    },
    ClientCause {
        name: "client-sent-again",
        difference: Difference::SentAgain,
        brief: "the client sent records again as new ones",
        evidence: "its Produce requests had one record under different producer ids, epochs or sequence numbers",
        promise: "An idempotent producer retries a batch with the same producer id, epoch and sequence number.",
    },
    ClientCause {
        name: "client-not-idempotent",
        difference: Difference::Idempotence,
        brief: "the client ignored enable.idempotence",
        evidence: "its batches had no producer id",
        promise: "A producer with enable.idempotence=true puts a producer id and a sequence number into every batch.",
    },
    ClientCause {
        name: "client-misreported-send",
        difference: Difference::Outcome,
        brief: "the client misreported the outcome of sends",
        evidence: "no Produce response had the outcome that it reported",
        promise: "A producer reports for each record the outcome that the broker gave it.",
    },
    ClientCause {
        name: "client-weakened-acks",
        difference: Difference::Acks,
        brief: "the client ignored acks",
        evidence: "its Produce requests asked for fewer acknowledgements",
        promise: "A producer asks for the acknowledgements that the application has configured.",
    },
    ClientCause {
        name: "client-reordered-sends",
        difference: Difference::Reordered,
        brief: "the client changed the order of sends",
        evidence: "its Produce requests already had the records in that order",
        promise: "An idempotent producer writes the records of one partition in the order of their sends.",
    },
    ClientCause {
        name: "client-mishandled-transaction",
        difference: Difference::Transaction,
        brief: "the client mishandled transactions",
        evidence: "its requests and their responses do not match the calls of those transactions",
        promise: "A transactional producer commits all records of a transaction or none, as the application asked.",
    },
    ClientCause {
        name: "client-ignored-error",
        difference: Difference::ErrorIgnored,
        brief: "the client took an error for a missing committed offset",
        evidence: "the OffsetFetch response had an error code",
        promise: "A consumer retries or reports a failed OffsetFetch, and does not take it for a missing commit.",
    },
    ClientCause {
        name: "client-misreported-commit",
        difference: Difference::Commit,
        brief: "the client misreported offset commits",
        evidence: "its commit requests and their responses do not match the calls",
        promise: "A consumer commits the offsets that it was given, and reports success only after the coordinator has confirmed them.",
    },
    ClientCause {
        name: "client-misreported-offset",
        difference: Difference::Offset,
        brief: "the client returned offsets that no broker had given it",
        evidence: "no response had the offset that it returned",
        promise: "A consumer returns the offsets that the brokers gave it.",
    },
    ClientCause {
        name: "client-skipped-records",
        difference: Difference::Skipped,
        brief: "the client skipped records",
        evidence: "no Fetch response had left those records out",
        promise: "A consumer starts at its group's committed offset, or where it was told to, and returns every record from there on.",
    },
    ClientCause {
        name: "client-went-back",
        difference: Difference::Repeated,
        brief: "the client resumed at an offset that no broker had given it",
        evidence: "no response had told it to resume there",
        promise: "A consumer starts at its group's committed offset, or where it was told to, and never goes back by itself.",
    },
    ClientCause {
        name: "client-withheld-records",
        difference: Difference::Withheld,
        brief: "the client withheld records that it had fetched",
        evidence: "the Fetch responses had the records",
        promise: "A consumer returns the records that it has fetched.",
    },
];

/// The one of this name.
#[must_use]
pub fn cause(name: &str) -> Option<&'static ClientCause> {
    CAUSES.iter().find(|one| one.name == name)
}
