//! A variant of any enum as a row: its name is the function, and its fields are the value.

use crate::event::Process;
use serde::de::DeserializeOwned;
use serde::de::value::{MapAccessDeserializer, MapDeserializer};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// An observation of the cluster. A kind that [`crate::note::Observation`] lacks is a variant of another enum, which serde writes
/// in the same way: with the row's function as its name, and with named fields.
#[derive(Debug, Clone, PartialEq)]
pub struct Observed<Seen> {
    /// When it was observed; the row's own time is when it was recorded.
    pub at: Option<u64>,
    /// The node that it is about.
    pub node: Option<i32>,
    /// What was seen.
    pub seen: Seen,
}

impl<Seen: DeserializeOwned> Observed<Seen> {
    /// Parses the function and the value of a cluster row; `None` if it is of another kind.
    #[must_use]
    pub fn of_row(f: &str, value: &Value) -> Option<Self> {
        let seen = tagged(f, value)?;
        Some(Observed {
            at: value.get("at").and_then(fit),
            node: value.get("node").and_then(fit),
            seen,
        })
    }
}

impl<Seen: Serialize> Observed<Seen> {
    /// Converts it to a row's process, function and value.
    #[must_use]
    pub fn into_row(self) -> (Process, String, Value) {
        let (f, mut value) = untagged(json!(self.seen));
        if let Some(fields) = value.as_object_mut() {
            fields.extend(self.at.map(|at| ("at".to_owned(), json!(at))));
            fields.extend(self.node.map(|node| ("node".to_owned(), json!(node))));
        }
        (Process::Cluster, f, value)
    }
}

/// The variant of this name with this content, if there is one and it fits.
pub(crate) fn tagged<'de, T: Deserialize<'de>>(name: &'de str, content: &'de Value) -> Option<T> {
    let entry = std::iter::once((name, content));
    let entry = MapDeserializer::<_, serde_json::Error>::new(entry);
    T::deserialize(MapAccessDeserializer::new(entry)).ok()
}

/// The name and the content of a variant.
pub(crate) fn untagged(variant: Value) -> (String, Value) {
    let Value::Object(entry) = variant else { return (String::new(), variant) };
    entry.into_iter().next().unwrap_or_default()
}

pub(crate) fn fit<T: DeserializeOwned>(value: &Value) -> Option<T> {
    T::deserialize(value).ok()
}
