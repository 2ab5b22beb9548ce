//! Where the rows of a history hold records.

use perjury_history::{Event, F, Mop, Payload, Process, Scalar};
use serde_json::Value;

/// Which records a transaction made of which: `[key, value, key, value]` for each.
pub(super) const DERIVED: &str = "derived";
/// The key with which a record was sent.
pub(super) const RECORD_KEY: &str = "record_key";

/// What a scalar is.
#[derive(Debug, Clone, Copy)]
pub(super) enum Place {
    /// A topic-partition, or the key of another system's object.
    Key,
    Value,
    RecordKey,
}

pub(super) type Visit<'a> = &'a mut dyn FnMut(Place, &mut Scalar);

/// Whether the JSON of a row holds nothing but keys and values. In a history of Kafka, most holds offsets and generations instead.
pub(super) fn has_only_records(event: &Event, is_general: bool) -> bool {
    let is_peek = |f: &F| matches!(f.as_str().trim_start_matches(':'), "peek" | "share-fetch");
    let Payload::Json(value) = &event.value else { return false };
    event.process.is_none_or(Process::is_client)
        && (is_general || is_peek(&event.f) && value.is_object())
}

/// Visits the keys and values of a row. `is_general` is for a history that is not Kafka's.
pub(super) fn of_event(event: &mut Event, is_general: bool, visit: Visit<'_>) {
    let has_only_records = has_only_records(event, is_general);
    match &mut event.value {
        Payload::Mops(mops) => mops.iter_mut().for_each(|mop| of_mop(mop, visit)),
        Payload::Keys(keys) => keys.iter_mut().for_each(|key| visit(Place::Key, key)),
        Payload::Json(value) if has_only_records && is_general => of_operation(value, visit),
        Payload::Json(value) if has_only_records => of_peek(value, visit),
        Payload::Json(value) if event.f.as_str() == perjury_history::witness::FUNCTION => {
            value.get_mut("values").into_iter().for_each(|values| of_operation(values, visit));
        }
        Payload::Json(_) | Payload::None => {}
    }
    event.ext.get_mut(RECORD_KEY).into_iter().for_each(|sent| of_sent_key(sent, visit));
    let derived = event.ext.get_mut(DERIVED).and_then(Value::as_array_mut);
    for list in derived.into_iter().flatten().filter_map(Value::as_array_mut) {
        for [key, value] in list.as_chunks_mut().0 {
            as_scalar(key, Place::Key, visit);
            of_operation(value, visit);
        }
    }
}

fn of_mop(mop: &mut Mop, visit: Visit<'_>) {
    match mop {
        Mop::Send { key, value, .. } => {
            visit(Place::Key, key);
            visit(Place::Value, value);
        }
        Mop::Poll(groups) => {
            for (key, records) in groups.iter_mut().flatten() {
                visit(Place::Key, key);
                for record in records {
                    visit(Place::Value, &mut record.value);
                    if let Some(key) = record.meta.as_mut().and_then(|meta| meta.key.as_mut()) {
                        *key = as_text(std::mem::take(key).into(), Place::RecordKey, visit);
                    }
                }
            }
        }
    }
}

/// `{key: [[offset, value], …]}`.
fn of_peek(seen: &mut Value, visit: Visit<'_>) {
    let Value::Object(by_key) = seen else { return };
    for (key, mut records) in std::mem::take(by_key) {
        let pairs = records.as_array_mut().into_iter().flatten().filter_map(Value::as_array_mut);
        pairs.flat_map(|pair| pair.iter_mut().skip(1)).for_each(|value| of_operation(value, visit));
        by_key.insert(as_text(of_field(key), Place::Key, visit), records);
    }
}

/// The record keys that a send names: one, or a list.
fn of_sent_key(sent: &mut Value, visit: Visit<'_>) {
    match sent {
        Value::Array(keys) => keys.iter_mut().for_each(|key| of_sent_key(key, visit)),
        Value::Null => {}
        Value::String(_) => as_scalar(sent, Place::RecordKey, visit),
        // Polls show it as text.
        other => *other = as_text(other.to_string().into(), Place::RecordKey, visit).into(),
    }
}

/// The value of an operation that is not Kafka's: micro-operations `[f, k, v]`, or plain values.
fn of_operation(value: &mut Value, visit: Visit<'_>) {
    const MICRO: [&str; 8] = ["r", "w", ":r", ":w", "append", ":append", "read", "write"];
    match value {
        Value::Array(items) => match items.as_mut_slice() {
            [Value::String(f), key, rest @ ..] if MICRO.contains(&f.as_str()) => {
                as_scalar(key, Place::Key, visit);
                rest.iter_mut().for_each(|value| of_operation(value, visit));
            }
            all => all.iter_mut().for_each(|value| of_operation(value, visit)),
        },
        Value::Object(fields) => {
            for (name, mut value) in std::mem::take(fields) {
                match name.trim_start_matches(':') {
                    "key" | "k" => as_scalar(&mut value, Place::Key, visit),
                    _ => of_operation(&mut value, visit),
                }
                let is_structure = super::vocabulary::is_plain(&name);
                let name =
                    if is_structure { name } else { as_text(of_field(name), Place::Key, visit) };
                fields.insert(name, value);
            }
        }
        plain => as_scalar(plain, Place::Value, visit),
    }
}

/// As the name of a field, a key that is a number is text.
fn of_field(name: String) -> Scalar {
    name.parse().map_or_else(|_| name.into(), Scalar::Int)
}

fn as_text(mut scalar: Scalar, place: Place, visit: Visit<'_>) -> String {
    visit(place, &mut scalar);
    scalar.to_string()
}

/// Visits a value as a scalar. One that is neither an integer nor a text is visited as its JSON.
fn as_scalar(value: &mut Value, place: Place, visit: Visit<'_>) {
    let before = match &*value {
        Value::Null | Value::Bool(_) => return,
        Value::String(text) => Scalar::from(text.as_str()),
        other => other.as_i64().map_or_else(|| other.to_string().into(), Scalar::Int),
    };
    let mut after = before.clone();
    visit(place, &mut after);
    if after != before {
        *value = serde_json::json!(after);
    }
}
