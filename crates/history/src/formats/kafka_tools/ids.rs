//! What identifies a record when two sides are compared.

use super::seen::{Fidelity, NULL, Printer, SOME_KEY, Seen};
use crate::event::Scalar;
use crate::read_error::{Fault, ReadErrorKind, excerpt};
use serde_json::Value;

/// Where a record has its id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Id {
    /// The column or the group `id` if there is one, else the value, or the line of a list.
    #[default]
    Usual,
    /// The value.
    Value,
    /// The record key.
    Key,
    /// The line of a list, whatever it looks like.
    Line,
    /// The column of this name, or this field of a value in JSON, such as `order.id`.
    Field(String),
}

impl From<&str> for Id {
    fn from(name: &str) -> Self {
        match name {
            "value" => Id::Value,
            "key" => Id::Key,
            "line" => Id::Line,
            name => Id::Field(name.into()),
        }
    }
}

impl Id {
    /// The column of a table that has it.
    pub(super) fn column(&self) -> Option<&str> {
        match self {
            Id::Usual => Some("id"),
            Id::Value => Some("value"),
            Id::Key => Some("key"),
            Id::Line => None,
            Id::Field(name) => Some(name),
        }
    }

    /// The id of a record.
    pub(super) fn of(&self, seen: &Seen) -> Result<Scalar, Fault> {
        let text = seen.value.to_string();
        let (record_key, value) =
            match text.rsplit_once('\t').filter(|_| seen.by == Printer::Console) {
                Some((before, value)) => (before.rsplit('\t').next(), value),
                None => (seen.record_key.as_deref(), &*text),
            };
        let is_part = seen.by == Printer::Dump && seen.fidelity == Fidelity::Unsure;
        let (id, what) = match self {
            Id::Key => (
                record_key.filter(|key| !["", NULL, SOME_KEY].contains(key)).map(Into::into),
                "no key".into(),
            ),
            // A tombstone has no fields, and is compared as such.
            Id::Field(_) if value == NULL => (Some(NULL.into()), String::new()),
            Id::Field(name) => {
                (field(value, name), format!("no column and no JSON field {name:?}"))
            }
            _ if seen.fidelity >= Fidelity::Rendered || is_part => {
                (None, "no value that is printed whole".into())
            }
            _ => (Some(value.trim().into()), String::new()),
        };
        id.ok_or_else(|| {
            let advice = "Say what identifies it with --id value, key, or the name of a column or field; --sent-id and --received-id say it for \
                          one side";
            Fault { at: 0, kind: ReadErrorKind::open(format!("the record has {what}"), advice) }
        })
    }

    /// The id in a line of a list. A list of JSON objects has it in a field.
    pub(super) fn in_line(&self, line: &str) -> Result<Scalar, ReadErrorKind> {
        let line = line.trim_start_matches('\u{feff}').trim();
        match self {
            Id::Field(name) if line.starts_with('{') => field(line, name).ok_or_else(|| {
                let what = format!("{:?} has no JSON field {name:?}", excerpt(line).to_string());
                ReadErrorKind::open(
                    what,
                    "Name the field with --id, or for one side with --sent-id or --received-id",
                )
            }),
            _ => Ok(line.into()),
        }
    }
}

fn field(json: &str, path: &str) -> Option<Scalar> {
    let object: Value = serde_json::from_str(json).ok()?;
    let nested = || path.split('.').try_fold(&object, |value, name| value.get(name));
    match object.get(path).or_else(nested)? {
        Value::Null => None,
        Value::String(text) => Some(text.trim().into()),
        other => Some(other.to_string().into()),
    }
}
