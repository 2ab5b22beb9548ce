//! The failures of client libraries.

use super::causes::{self, Source};
use super::{Clause, Entry, Origin};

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
        Some(name) => match causes::named(name)?.source {
            Source::Library { promise, .. } => Some(promise),
            _ => None,
        },
        None => of_anomalies
            .iter()
            .find(|(entry, _)| entry.name == anomaly)
            .map(|(_, promise)| *promise),
    }
}

/// How the description of each cause in a library begins. A report puts the library there.
pub const THE_CLIENT: &str = "the client";
