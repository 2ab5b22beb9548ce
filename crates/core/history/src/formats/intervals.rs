//! Operations with the times of their call and return, one JSON object each, as Porcupine takes them.
//!
//! Input and output are in their own fields (`Input` and `Output` in Go), or next to the times. An operation without a return,
//! or with an error, may have happened. Intervals that touch overlap, and so do concurrent operations of one client.

use super::arrange::{Timed, arrange};
use super::elle_json::{self, ANSWERED, ASKED, function_name};
use crate::columns::{History, HistoryBuilder};
use crate::edn;
use crate::event::{Event, F, Kind, OpError, Payload};
use crate::forms::Forms;
use crate::jsonl::ReadOptions;
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use serde_json::{Map, Value};
use std::io::BufRead;

/// How the fields of call and return begin, in lower case. What follows is a unit, or one of [`ENDINGS`].
const CALLS: [&str; 5] = ["call", "start", "invoke", "invocation", "begin"];
const RETURNS: [&str; 5] = ["return", "end", "finish", "complete", "completion"];
const ENDINGS: [&str; 12] =
    ["", "d", "ed", "time", "timestamp", "at", "edat", "dat", "ns", "us", "ms", "timens"];

/// The functions that read rather than write.
const READING: [&str; 4] = ["read", "get", "dequeue", "pop"];

/// What times are multiplied by, so that parts of a second or of a millisecond count.
const SCALE: i128 = 1_000_000;

fn small(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase()
}

/// A time in millionths of whatever unit it is in.
fn exact(time: &Value) -> Option<i128> {
    #[expect(clippy::cast_possible_truncation, reason = "times beyond are cut to the range")]
    let parts = || time.as_f64().map(|time| (time * 1e6).round() as i128);
    time.as_i64().map(|time| i128::from(time) * SCALE).or_else(parts)
}

/// The field that is named after one of these and holds a time, with this.
fn time(fields: &Map<String, Value>, names: &[&str]) -> Option<(String, Option<i128>)> {
    let is_named = |field: &str| {
        let field = small(field);
        names.iter().filter_map(|name| field.strip_prefix(name)).any(|rest| ENDINGS.contains(&rest))
    };
    let mut times = fields.iter().filter(|(_, time)| time.is_number() || time.is_null());
    times.find(|(field, _)| is_named(field)).map(|(field, time)| (field.clone(), exact(time)))
}

/// Whether this text begins with such an operation.
pub(super) fn is_one(text: &str) -> bool {
    let mut forms = serde_json::Deserializer::from_str(text).into_iter::<Map<String, Value>>();
    let Some(Ok(fields)) = forms.next() else { return false };
    let has = |names| time(&fields, names).is_some();
    let is_row = fields.get("type").is_some_and(|kind| elle_json::kind(kind).is_ok());
    !is_row && has(&CALLS) && has(&RETURNS)
}

/// Removes and returns the first field with one of these names, ignoring case.
fn take(fields: &mut Map<String, Value>, names: &[&str]) -> Value {
    let find = |name: &&str| fields.keys().find(|field| small(field) == small(name)).cloned();
    let field = names.iter().find_map(find);
    field.and_then(|field| fields.shift_remove(&field)).unwrap_or_default()
}

/// What is in an object: the value alone where there is nothing else, and nothing where there is nothing.
fn content(mut fields: Map<String, Value>) -> Value {
    match (fields.len(), take(&mut fields, &["value", "val", "v"])) {
        (0, _) => Value::Null,
        (1, value) if fields.is_empty() => value,
        (_, value) => {
            let others = fields.into_iter().map(|(name, value)| (name.to_lowercase(), value));
            others.chain((!value.is_null()).then(|| ("value".into(), value))).collect()
        }
    }
}

/// The result of an operation. A response may also say whether it happened, or whether there was anything to read.
fn answer(output: Value, is_reading: bool) -> Value {
    let Value::Object(mut output) = output else { return output };
    match take(&mut output, &["ok", "success", "succeeded", "swapped", "found", "exists"]) {
        Value::Bool(false) if is_reading => Value::Null,
        Value::Bool(done) if !is_reading => done.into(),
        _ => content(output),
    }
}

fn operation(
    mut fields: Map<String, Value>,
    builder: &mut HistoryBuilder,
) -> Result<Timed, String> {
    let Some((name, Some(call))) = time(&fields, &CALLS) else {
        return Err("the operation has no call time".into());
    };
    fields.shift_remove(&name);
    let end = time(&fields, &RETURNS);
    end.iter().for_each(|(name, _)| drop(fields.shift_remove(name)));
    // The greatest number stands for a return that never came.
    let never = i128::from(i64::MAX) * SCALE;
    let end = end.and_then(|(_, end)| end).filter(|end| (call..never).contains(end));
    let names = ["process", "client", "client_id", "worker", "thread", "session"];
    let process = elle_json::process(&take(&mut fields, &names), builder);
    let error = edn::error(&take(&mut fields, &["error", "err"]));
    let error = error.filter(|error| !error.code.is_empty());
    let mut input = match take(&mut fields, &ASKED[1..]) {
        Value::Object(input) => input,
        Value::Null => Map::new(),
        other => Map::from_iter([("value".to_owned(), other)]),
    };
    let mut named = |names: &[&str]| match take(&mut input, names) {
        Value::Null => take(&mut fields, names),
        value => value,
    };
    let key = named(&["key", "k"]);
    let function = named(&["f", "op", "operation", "function", "method", "type", "kind"]);
    let holds_list = |of: &Map<String, Value>| of.get("value").is_some_and(Value::is_array);
    let f = match function {
        Value::String(f) => function_name(&f),
        Value::Null if holds_list(&input) || holds_list(&fields) => "txn".into(),
        other => {
            return Err(format!("the operation identifies its function by {other}, not by a name"));
        }
    };
    let is_reading = READING.contains(&f.as_str());
    let output = answer(take(&mut fields, &ANSWERED[1..]), is_reading);
    let plain_value = take(&mut fields, &["value"]);
    let (asked, answered) = match is_reading {
        true if output.is_null() => (Value::Null, plain_value),
        true => (Value::Null, output),
        false if input.is_empty() && output.is_null() => (plain_value.clone(), plain_value),
        false if input.is_empty() => (plain_value, output),
        false => (content(input), output),
    };
    let event = |kind: Kind, value: Value, error: Option<OpError>| Event {
        index: 0,
        // The unit is unknown.
        time: None,
        process,
        kind,
        f: F::parse(&f),
        value: if value.is_null() { Payload::None } else { Payload::Json(value) },
        error,
        ext: (!key.is_null()).then(|| ("key".to_owned(), key.clone())).into_iter().collect(),
    };
    let ended = match error {
        None => event(Kind::Ok, answered, None),
        error => event(Kind::Info, asked.clone(), error),
    };
    Ok(Timed { begin: (call, event(Kind::Invoke, asked, None)), end: end.map(|end| (end, ended)) })
}

/// Reads such a history.
pub(super) fn read(
    source: impl BufRead,
    name: &str,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut forms = Forms::new(source, name, options.line_bytes_max);
    let mut builder = HistoryBuilder::default();
    let mut all: Vec<Timed> = Vec::new();
    while let Some(text) = forms.next_form()? {
        let read = serde_json::from_str(text).map_err(|e| Fault::json(0, e.to_string()));
        let read = read
            .and_then(|fields| operation(fields, &mut builder).map_err(|why| Fault::field(0, why)));
        all.push(read.map_err(|fault| forms.error(fault))?);
        if all.len() as u64 > options.events_max / 2 {
            let kind = ReadErrorKind::TooMany { limit: options.events_max };
            return Err(forms.error(Fault { at: 0, kind }));
        }
    }
    arrange(&all, &mut builder);
    forms.torn().into_iter().for_each(|bytes| builder.mark_torn(bytes));
    Ok(builder.finish())
}
