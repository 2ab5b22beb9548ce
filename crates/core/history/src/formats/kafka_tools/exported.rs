//! The array of JSON that Redpanda Console's "Save Messages" writes. It names no topic, and lists records as its page showed them.

use super::json;
use super::line::{UNNAMED, key};
use super::seen::{Fidelity, NULL, Printer, Seen};
use serde::Deserialize;
use serde_json::value::RawValue;

#[derive(Deserialize)]
struct Message<'a> {
    #[serde(rename = "partitionID")]
    partition: i64,
    offset: i64,
    #[serde(borrow)]
    key: Option<Part<'a>>,
    #[serde(borrow)]
    value: Option<Part<'a>>,
}

#[derive(Deserialize)]
struct Part<'a> {
    #[serde(borrow)]
    payload: Option<&'a RawValue>,
    #[serde(default, rename = "isPayloadNull")]
    is_null: bool,
}

/// Whether a file that begins with this text is such an export.
pub(in crate::formats) fn is_export(first: &str) -> bool {
    let first_field = || {
        let object = first.trim_start().strip_prefix('[')?.trim_start().strip_prefix('{')?;
        Some(object.trim_start())
    };
    first_field().is_some_and(|field| field.starts_with("\"partitionID\":"))
        && first.contains("\"isTransactional\":")
}

/// Its records. Console decodes their values, which therefore need not be the stored bytes.
pub(super) fn records(bytes: &[u8]) -> serde_json::Result<Vec<Seen>> {
    let record = |message: Message<'_>| {
        let text = |part: Part<'_>| part.payload.filter(|_| !part.is_null).map(json::text);
        let seen = Seen {
            record_key: message.key.and_then(text).map(Into::into),
            ..Seen::at(key(UNNAMED, message.partition), message.offset, Printer::Table)
        };
        match message.value {
            Some(Part { is_null: true, .. }) => seen.showing(NULL, Fidelity::Unsure),
            Some(Part { payload: Some(value), .. }) => {
                seen.showing(&json::text(value), Fidelity::Unsure)
            }
            _ => seen,
        }
    };
    Ok(serde_json::from_slice::<Vec<Message<'_>>>(bytes)?.into_iter().map(record).collect())
}
