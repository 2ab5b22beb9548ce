//! Values of settings that people write in more than one way, on the command line and in plan files alike.

use perjury_secrets::Private;
use perjury_worker::schedule;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The text of a number, boolean or string: all spellings of a value are parsed by its own `FromStr`.
fn written(value: Value) -> Result<String, String> {
    match value {
        Value::String(text) => Ok(text),
        Value::Number(_) | Value::Bool(_) => Ok(value.to_string()),
        other => Err(format!("expected a number or a string, not {other}")),
    }
}

/// A value as the command line has it.
pub(crate) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A length of time, written as [`schedule::duration`] reads it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "Value")]
pub struct Span(pub Duration);

impl Span {
    /// A span of this many milliseconds.
    #[must_use]
    pub const fn of_millis(ms: u64) -> Span {
        Span(Duration::from_millis(ms))
    }

    /// Whole milliseconds.
    #[must_use]
    pub fn millis(self) -> u64 {
        u64::try_from(self.0.as_millis()).unwrap_or(u64::MAX)
    }
}

impl FromStr for Span {
    type Err = String;

    fn from_str(text: &str) -> Result<Span, String> {
        schedule::duration(text).map(Span)
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // "2m 30s" is one word on a command line.
        f.write_str(&humantime::format_duration(self.0).to_string().replace(' ', ""))
    }
}

/// How many clients: a number, or `3n` for three per node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "Value")]
pub enum Clients {
    /// A total number.
    Number(u32),
    /// A number per node.
    PerNode(u32),
}

impl Clients {
    /// The number of clients for a cluster with this many nodes.
    #[must_use]
    pub fn count(self, nodes: u32) -> u32 {
        match self {
            Clients::Number(n) => n,
            Clients::PerNode(n) => n.saturating_mul(nodes),
        }
    }
}

impl FromStr for Clients {
    type Err = String;

    fn from_str(text: &str) -> Result<Clients, String> {
        let parsed = match text.strip_suffix('n') {
            Some("") => Ok(Clients::PerNode(1)),
            Some(factor) => factor.parse().map(Clients::PerNode),
            None => text.parse().map(Clients::Number),
        };
        parsed.map_err(|_| {
            format!("{text:?} is neither a number nor a multiple of the node count such as 3n")
        })
    }
}

impl fmt::Display for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Clients::Number(n) => n.fmt(f),
            Clients::PerNode(n) => write!(f, "{n}n"),
        }
    }
}

macro_rules! written {
    ($($name:ident, $about:literal;)*) => {$(
        impl TryFrom<Value> for $name {
            type Error = String;
            fn try_from(value: Value) -> Result<$name, String> {
                written(value)?.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> String {
                value.to_string()
            }
        }

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "description": $about, "anyOf": [{ "type": "number" }, { "type": "string" }] })
            }
        }
    )*};
}

written! {
    Span, "A duration: a bare number is seconds; \"500ms\", \"90s\" and \"5m\" work too.";
    Clients, "How many clients: a number, or \"3n\" for three per node.";
}

/// `KEY=VALUE`, as options that may be repeated take it. In plan files such settings are a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pair {
    /// The text before the first `=`.
    pub key: String,
    /// The rest.
    pub value: Private,
}

impl Pair {
    /// A key with the text of this value.
    #[must_use]
    pub fn new(key: &str, value: &(impl ToString + ?Sized)) -> Pair {
        Pair { key: key.to_owned(), value: value.to_string().into() }
    }

    /// The fields of a struct that do not have their defaults.
    pub(crate) fn unusual<T: Serialize + Default>(fields: &T) -> Vec<Pair> {
        let (given, usual) = (serde_json::json!(fields), serde_json::json!(T::default()));
        let changed =
            given.as_object().into_iter().flatten().filter(|(key, value)| usual[key] != **value);
        changed.map(|(key, value)| Pair::new(key, &text(value))).collect()
    }

    /// As it was written, to show it to its owner.
    pub(crate) fn expose(&self) -> String {
        format!("{}={}", self.key, self.value.expose())
    }

    /// Those of a table.
    pub(crate) fn all(table: &BTreeMap<String, String>) -> Vec<Pair> {
        table
            .iter()
            .map(|(key, value)| Pair { key: key.clone(), value: value.clone().into() })
            .collect()
    }
}

impl FromStr for Pair {
    type Err = String;

    fn from_str(text: &str) -> Result<Pair, String> {
        match text.split_once('=') {
            Some((key, value)) if !key.is_empty() => {
                Ok(Pair { key: key.into(), value: value.into() })
            }
            _ => Err(format!("{text:?} is not KEY=VALUE")),
        }
    }
}

/// Pairs as a table, in which a value may be a number or a boolean.
pub(crate) mod table {
    use super::{Pair, written};
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use serde_json::Value;
    use std::collections::BTreeMap;

    pub(crate) fn serialize<S: Serializer>(
        pairs: &Option<Vec<Pair>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        let table = |pairs: &Vec<Pair>| -> BTreeMap<String, String> {
            pairs.iter().map(|pair| (pair.key.clone(), pair.value.expose().clone())).collect()
        };
        pairs.as_ref().map(table).serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Option<Vec<Pair>>, D::Error> {
        let Some(table) = Option::<BTreeMap<String, Value>>::deserialize(from)? else {
            return Ok(None);
        };
        let pair = |(key, value)| {
            Ok(Pair { key, value: written(value).map_err(D::Error::custom)?.into() })
        };
        table.into_iter().map(pair).collect::<Result<_, _>>().map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bare_number_is_seconds_and_units_work() {
        for (text, ms) in [("30", 30_000), ("0.5", 500), ("500ms", 500), ("5m", 300_000)] {
            let span: Span = text.parse().unwrap();
            assert_eq!(span.millis(), ms);
            assert_eq!(span.to_string().parse(), Ok(span), "{span}");
        }
        assert!("-3".parse::<Span>().is_err());
        assert!("soon".parse::<Span>().unwrap_err().contains("500ms"));
    }

    #[test]
    fn clients_are_a_number_or_a_multiple_of_the_nodes() {
        let count = |text: &str| text.parse::<Clients>().map(|clients| clients.count(3));
        assert_eq!((count("7"), count("n"), count("4n")), (Ok(7), Ok(3), Ok(12)));
        assert!(count("many").unwrap_err().contains("3n"));
    }

    #[test]
    fn plan_files_may_write_numbers_without_quotes() {
        #[derive(Deserialize)]
        struct File {
            span: Span,
            clients: Clients,
            #[serde(with = "table")]
            set: Option<Vec<Pair>>,
        }
        let text = "span = 1.5\nclients = 8\nset = { a = 4000, b = true, c = \"d\" }";
        let file: File = toml::from_str(text).unwrap();
        assert_eq!((file.span.millis(), file.clients), (1_500, Clients::Number(8)));
        let pairs: Vec<String> = file.set.unwrap().iter().map(Pair::expose).collect();
        assert_eq!(pairs, ["a=4000", "b=true", "c=d"]);
    }
}
