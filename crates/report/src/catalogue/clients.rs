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
    how: "Perjury reads the stack trace that the driver printed last. It counts if its innermost frame outside the runtime is in a dependency, and not \
          in the driver.",
    causes: &[
        "a response that the library does not expect",
        "a race between the library's threads",
    ],
    advice: "Search the library's issues for the message. The run's driver.log has all that the driver printed.",
    legal_if: "",
    source: "Perjury's own definition.",
};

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
}

/// A case that several explain belongs to the first.
pub static CAUSES: [ClientCause; 17] = [
    ClientCause {
        name: "client-returned-aborted",
        difference: Difference::Aborted,
        brief: "the client returned aborted records to read_committed consumers",
        evidence: "the Fetch response listed their transactions as aborted",
    },
    ClientCause {
        name: "client-returned-marker",
        difference: Difference::Marker,
        brief: "the client returned transaction markers as records",
        evidence: "the Fetch response had control batches at those offsets",
    },
    ClientCause {
        name: "client-fetched-uncommitted",
        difference: Difference::Isolation,
        brief: "the client ignored isolation.level",
        evidence: "its Fetch requests asked for uncommitted records",
    },
    ClientCause {
        name: "client-changed-records",
        difference: Difference::NotFetched,
        brief: "the client returned records that it had not fetched",
        evidence: "no Fetch response had those records at those offsets",
    },
    ClientCause {
        name: "client-reused-sequence",
        difference: Difference::SequenceReused,
        brief: "the client gave different batches one sequence number",
        evidence: "its Produce requests had different records under one producer id, epoch and sequence number",
    },
    ClientCause {
        name: "client-sent-again",
        difference: Difference::SentAgain,
        brief: "the client sent records again as new ones",
        evidence: "its Produce requests had one record under different producer ids, epochs or sequence numbers",
    },
    ClientCause {
        name: "client-not-idempotent",
        difference: Difference::Idempotence,
        brief: "the client ignored enable.idempotence",
        evidence: "its batches had no producer id",
    },
    ClientCause {
        name: "client-misreported-send",
        difference: Difference::Outcome,
        brief: "the client misreported the outcome of sends",
        evidence: "no Produce response had the outcome that it reported",
    },
    ClientCause {
        name: "client-weakened-acks",
        difference: Difference::Acks,
        brief: "the client ignored acks",
        evidence: "its Produce requests asked for fewer acknowledgements",
    },
    ClientCause {
        name: "client-reordered-sends",
        difference: Difference::Reordered,
        brief: "the client changed the order of sends",
        evidence: "its Produce requests already had the records in that order",
    },
    ClientCause {
        name: "client-mishandled-transaction",
        difference: Difference::Transaction,
        brief: "the client mishandled transactions",
        evidence: "its requests and their responses do not match the calls of those transactions",
    },
    ClientCause {
        name: "client-ignored-error",
        difference: Difference::ErrorIgnored,
        brief: "the client took an error for a missing committed offset",
        evidence: "the OffsetFetch response had an error code",
    },
    ClientCause {
        name: "client-misreported-commit",
        difference: Difference::Commit,
        brief: "the client misreported offset commits",
        evidence: "its commit requests and their responses do not match the calls",
    },
    ClientCause {
        name: "client-misreported-offset",
        difference: Difference::Offset,
        brief: "the client returned offsets that no broker had given it",
        evidence: "no response had the offset that it returned",
    },
    ClientCause {
        name: "client-skipped-records",
        difference: Difference::Skipped,
        brief: "the client skipped records",
        evidence: "no Fetch response had left those records out",
    },
    ClientCause {
        name: "client-went-back",
        difference: Difference::Repeated,
        brief: "the client went back in the log by itself",
        evidence: "no response had told it to go back",
    },
    ClientCause {
        name: "client-withheld-records",
        difference: Difference::Withheld,
        brief: "the client withheld records that it had fetched",
        evidence: "the Fetch responses had the records",
    },
];

/// The one of this name.
#[must_use]
pub fn cause(name: &str) -> Option<&'static ClientCause> {
    CAUSES.iter().find(|one| one.name == name)
}
