//! Failures of the brokers themselves.
#![expect(missing_docs, reason = "an entry is its own description")]

use super::clause::Clause;
use super::{Entry, Origin};

pub const BROKER_CRASH: Entry = Entry {
    name: "broker-crash",
    counted: ("broker crash", "broker crashes"),
    title: "a broker's process ended without a fault",
    origin: Origin::Perjury,
    clause: Clause::BrokerRuns,
    meaning: "The process of a broker ended although no fault had stopped it, or ended again when it was restarted.",
    impact: "The cluster has one replica fewer, and whatever ended this broker may end the others.",
    how: "Perjury waits for every process that it starts, and checks whether a fault explains each exit.",
    causes: &[
        "a fatal error in the broker",
        "the kernel's out-of-memory killer",
        "a signal from another program",
    ],
    advice: "Read the end of that broker's log. After signal 9, read the kernel's log too.",
    legal_if: "",
    source: "Perjury's own definition.",
};

pub const STUCK_BROKER: Entry = Entry {
    name: "stuck-broker",
    counted: ("broker did not come back", "brokers did not come back"),
    title: "a broker did not come back after a fault",
    origin: Origin::Perjury,
    clause: Clause::BrokerRuns,
    meaning: "A broker was started again after a fault. Its process ran, but never answered.",
    impact: "The cluster has one replica fewer until an operator steps in.",
    how: "Perjury probes each broker until the run ends. A broker that does not respond within the recovery budget is a violation. \
          Without a declared budget, the limit is 60 seconds.",
    causes: &[
        "a recovery of logs that does not end",
        "a registration that the controller refuses",
        "an overloaded machine",
    ],
    advice: "Read that broker's log from its last start on.",
    legal_if: "a larger declared budget",
    source: "Perjury's own definition.",
};

pub const BROKER_EXCEPTION: Entry = Entry {
    name: "broker-exception",
    counted: ("internal error in a broker's log", "internal errors in brokers' logs"),
    title: "a broker logged an internal error",
    origin: Origin::Perjury,
    clause: Clause::BrokerAssertions,
    meaning: "A broker logged a panic, or one of the language's built-in exceptions, such as IllegalStateException.",
    impact: "The broker was in a state that its authors did not expect. Clients may not have noticed.",
    how: "Perjury reads the stack traces in the logs of the brokers. Kafka's own exceptions, timeouts and I/O errors do not count.",
    causes: &["a race in the broker", "a response that the broker does not handle"],
    advice: "Search the broker's issues for the class and the method. To make a command fail on such errors, use --fail-on exceptions.",
    legal_if: "",
    source: "Perjury's own definition.",
};

pub const INVALID_RESPONSE: Entry = Entry {
    name: "invalid-response",
    counted: ("invalid response", "invalid responses"),
    title: "a broker sent a response that breaks the protocol",
    origin: Origin::Perjury,
    clause: Clause::Protocol,
    meaning: "A response does not decode or does not answer its request, its batches are damaged or out of order, or it acknowledges \
          offsets that belong to another batch.",
    impact: "Clients fail, skip or repeat records, or crash. Each library reacts in its own way.",
    how: "The proxy checks each response before a client gets it. Overlapping offsets count only if the partition cannot have had another \
          leader in between, and damaged batches only if no fault has damaged files.",
    causes: &[
        "an encoder that ignores the version of the request",
        "a log that is read or written without a lock",
    ],
    advice: "The finding names the request and its version. Compare the broker's response with Kafka's protocol guide.",
    legal_if: "",
    source: "Kafka's protocol guide and message format.",
};
