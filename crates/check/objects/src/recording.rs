//! What a history must record for a model to judge it, and remarks on what it records.

use crate::calls::{calls, datum, function};
use crate::linearizable::convert::is_client;
use perjury_history::{History, Kind, OpError};
use perjury_report::ReasonDetail;
use serde_json::Value;

/// The note on a violation that disappears if the registers began at 0, which nobody has claimed.
pub(crate) const IF_ZEROED: &str = "Nothing is violated if the registers held 0 when the history began. If they did, check again with \
                                    --assume zeroed-registers.";

/// The functions that each model of single objects knows.
const FUNCTIONS: [(&str, &[&str]); 9] = [
    ("cas-register", &["read", "write", "cas", "delete"]),
    ("kv", &["get", "put", "append", "delete"]),
    ("set", &["add", "broadcast", "read"]),
    ("counter", &["add", "read"]),
    ("queue", &["enqueue", "dequeue"]),
    ("total-queue", &["enqueue", "dequeue", "drain"]),
    ("mutex", &["acquire", "release"]),
    ("bank", &["transfer", "read"]),
    ("unique-ids", &["generate"]),
];

/// The models of single objects that know this function.
pub fn models_that_know(name: &str) -> impl Iterator<Item = &'static str> {
    let name = name.trim_start_matches(':');
    FUNCTIONS.iter().filter(move |(_, known)| known.contains(&name)).map(|(model, _)| *model)
}

/// What to do about functions that a model does not know.
pub fn how_to_name(names: &[&str]) -> String {
    let names: Vec<&str> = names.iter().map(|name| name.trim_start_matches(':')).collect();
    let knows = |(_, known): &&(&str, &[&str])| names.iter().all(|name| known.contains(name));
    let models: Vec<&str> = FUNCTIONS.iter().filter(knows).map(|(model, _)| *model).collect();
    if !models.is_empty() {
        return format!("Choose a model that knows it with --model: {}.", models.join(", "));
    }
    let known = FUNCTIONS.iter().map(|(model, known)| format!("{} ({model})", known.join(", ")));
    format!(
        "Name operations as one model does (--model chooses it): {}.",
        known.collect::<Vec<_>>().join("; ")
    )
}

/// Why nothing can be judged if an operation may have written a value that is not recorded.
pub fn unknown_value(history: &History) -> Option<ReasonDetail> {
    let call = calls(history).into_iter().find(|call| call.lacks_value)?;
    let message = format!(
        "The client chose what `{}` writes, and operation {} ended without recording it, so any value that is read may be that one. \
         Record it in the invocation.",
        call.f,
        call.event()
    );
    Some(ReasonDetail { code: "unknown-value".into(), message })
}

/// A note where numbers were written and came back as text: they count as the same.
pub fn numbers_as_text(history: &History) -> Option<String> {
    /// How many rows are looked at.
    const LOOK: usize = 1000;
    fn says_number(value: &Value) -> bool {
        match value {
            Value::String(text) => text.parse().is_ok_and(|i: i64| i.to_string() == *text),
            Value::Array(all) => all.iter().any(says_number),
            _ => false,
        }
    }
    let any = |kind: Kind| {
        let rows =
            (0..history.len()).filter(|i| history.kind(*i) == kind && is_client(history, *i));
        rows.take(LOOK).any(|i| says_number(datum(history, i)))
    };
    (any(Kind::Ok) && history.has_invocations() && !any(Kind::Invoke)).then(|| {
        "Numbers came back as text, and count as equal. Jepsen and Elle treat \"1\" and 1 as different values, and call such a history \
         invalid."
            .to_owned()
    })
}

/// A note where a change is recorded as failed, and its error says that nobody knows.
pub fn failed_unanswered(history: &History) -> Option<String> {
    let row = (0..history.len()).find(|i| {
        history.kind(*i) == Kind::Fail
            && is_client(history, *i)
            && history.mops_len() == 0
            && !matches!(function(history, *i), "read" | "get")
            && history.error(*i).is_some_and(OpError::leaves_open)
    })?;
    Some(format!(
        "Operation {row} is recorded as failed although it got no response. Such operations may have happened; Jepsen and Elle assume that \
         they did not."
    ))
}
