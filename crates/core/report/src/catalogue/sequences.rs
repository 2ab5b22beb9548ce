//! Anomalies of the workload `protocol`: answers to raw requests that its sequential model rules out. Each case is one defect.

use super::{Clause, Entry, Origin};

/// The model in the report of such a run.
pub const MODEL: &str = "protocol";
/// The field of an example that lists its steps. Each has a `request` and an `answer`, and the last has what was `expected`.
pub const REQUESTS: &str = "requests";
/// The field of an example that holds a Python script which reproduces it.
pub const SCRIPT: &str = "script";
/// The field of an example that holds its sequence in the form that `perjury run --sequences` keeps.
pub const KEPT: &str = "kept";
/// How the signature of a finding ends if it is not known which of its steps are needed.
pub const NOT_SHRUNK: &str = "-not-shrunk";

/// Whether a finding is the defect with the `known` signature, although only one of the two was shrunk. An unshrunk finding has
/// `features`, of which those of the shrunk one are a part.
#[must_use]
pub fn is_other_form(signature: &str, features: &[String], known: &str) -> bool {
    /// The features in the signature of a shrunk finding that begins so.
    fn needs<'s>(shrunk: &'s str, unshrunk: &str) -> Option<&'s str> {
        let rest = shrunk.strip_prefix(unshrunk.strip_suffix(NOT_SHRUNK)?)?;
        if rest.is_empty() {
            Some(rest)
        } else {
            rest.strip_prefix("-with").filter(|rest| rest.starts_with('-'))
        }
    }
    fn is_among(needs: &str, features: &[String]) -> bool {
        let rest_fits = |(at, code): (usize, &String)| {
            let rest = needs.strip_prefix('-').and_then(|rest| rest.strip_prefix(code.as_str()));
            rest.is_some_and(|rest| is_among(rest, &features[at + 1..]))
        };
        needs.is_empty() || features.iter().enumerate().any(rest_fits)
    }
    needs(signature, known).is_some()
        || needs(known, signature).is_some_and(|needs| is_among(needs, features))
}

impl crate::report::Report {
    /// Whether it is about sequences of raw requests.
    pub fn is_of_sequences(&self) -> bool {
        self.model == MODEL
    }
}

/// Something that was acknowledged is gone.
pub const MISSING_DATA: Entry = Entry {
    name: "missing-data",
    counted: ("defect that loses data", "defects that lose data"),
    title: "something that the broker acknowledged is gone",
    origin: Origin::Perjury,
    clause: Clause::Protocol,
    meaning: "After a few legal requests, a record, a committed offset, a topic or a setting is missing or cannot be read.",
    impact: "Applications lose data without any fault.",
    how: "Perjury sends short random sequences of raw requests, and compares each response with a model. It shrinks a sequence that \
          fails. A failure that a slow broker can explain is reported only if it shows again on fresh topics, after a long wait.",
    causes: &[
        "a combination of requests that the broker's tests lack",
        "state that is kept only in memory",
    ],
    advice: "Run the script of the finding against your broker. It exits with 1 while the defect is present.",
    legal_if: "",
    source: "Kafka's protocol guide.",
};

/// Something is there that should not be.
pub const UNEXPECTED_DATA: Entry = Entry {
    name: "unexpected-data",
    counted: ("defect that returns or accepts too much", "defects that return or accept too much"),
    title: "the broker has something that it should not have",
    meaning: "A record or a topic exists although it was deleted, aborted or refused, a record is stored twice, or a replaced client can \
          still write.",
    impact: "Applications process records twice, or process records that should not exist.",
    ..MISSING_DATA
};

/// Something differs from what was written.
pub const CHANGED_DATA: Entry = Entry {
    name: "changed-data",
    counted: ("defect that changes data", "defects that change data"),
    title: "the broker returned something other than what was written",
    meaning: "A record, its timestamp, a committed offset or an assignment differs from the one that was written.",
    impact: "Applications work with wrong data, or resume in the wrong place.",
    ..MISSING_DATA
};

/// A number is wrong, or an error is missing.
pub const WRONG_ANSWER: Entry = Entry {
    name: "wrong-answer",
    counted: ("defect that gives a wrong answer", "defects that give a wrong answer"),
    title: "the broker gave a wrong answer about its logs",
    meaning: "An offset or a count in a response is wrong, or a request gets no error or a wrong one.",
    impact: "Consumers skip records, read them again, or wait for ever.",
    ..MISSING_DATA
};

/// A client cannot go on.
pub const REFUSED_REQUEST: Entry = Entry {
    name: "refused-request",
    counted: ("defect that blocks a client", "defects that block a client"),
    title: "the broker refused a request that a client needs to go on",
    meaning: "A plain write, the next batch of a correct producer or the end of a transaction is refused, even after a wait.",
    impact: "Producers fail or stay stuck.",
    ..MISSING_DATA
};

/// A request has no proper response.
pub const INTERNAL_ERROR: Entry = Entry {
    name: "internal-error",
    counted: ("defect that breaks a request", "defects that break a request"),
    title: "a legal request got no proper response",
    meaning: "The broker answered UNKNOWN_SERVER_ERROR, closed the connection, did not answer, or sent a response that breaks the protocol.",
    impact: "Clients that send this request fail or hang.",
    ..MISSING_DATA
};

/// All of them, the worst first.
pub const ANOMALIES: [&Entry; 6] = [
    &MISSING_DATA,
    &UNEXPECTED_DATA,
    &CHANGED_DATA,
    &WRONG_ANSWER,
    &REFUSED_REQUEST,
    &INTERNAL_ERROR,
];
