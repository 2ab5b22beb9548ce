//! What identifies a record when two sides are compared.

use super::seen::{Fidelity, NULL, Printer, SOME_KEY, Seen};
use crate::event::Scalar;
use crate::read_error::{Fault, ReadErrorKind};

/// Where a record has its id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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

    /// The id of a record. That of a console consumer keeps all its columns unless a field is named.
    pub(super) fn of(&self, seen: &Seen) -> Result<Scalar, Fault> {
        let is_part = seen.by == Printer::Dump && seen.fidelity == Fidelity::Unsure;
        let (id, what) = match self {
            Id::Key if seen.keys().next().is_some() => (Some(seen.value.clone()), String::new()),
            Id::Key => (
                seen.record_key
                    .as_deref()
                    .filter(|key| !["", NULL, SOME_KEY].contains(key))
                    .map(Into::into),
                "no key".into(),
            ),
            Id::Field(name) => (
                field(seen.values(), name).map(Into::into),
                format!("no column and no JSON field {name:?}"),
            ),
            _ if seen.fidelity >= Fidelity::Rendered || is_part => {
                (None, "no value that is printed whole".into())
            }
            _ => (Some(seen.value.clone()), String::new()),
        };
        id.ok_or_else(|| {
            let advice = "Say what identifies it with --id value, key, or the name of a column or field; --sent-id and --received-id say it for \
                          one side";
            Fault { at: 0, kind: ReadErrorKind::open(format!("the record has {what}"), advice) }
        })
    }
}

/// The field in the first of these texts that has it. A tombstone has no fields, and is compared as such.
pub(super) fn field<'a>(mut values: impl Iterator<Item = &'a str>, name: &str) -> Option<String> {
    values.find_map(|value| {
        if value.trim() == NULL { Some(NULL.into()) } else { super::json::field(value, name) }
    })
}
