//! elle-cli's JSON: operation objects, in one array or in sequence. Hand-written recorders use other names for some fields,
//! and insert objects about the run, such as its settings or a phase.

use super::times::Fractions;
use crate::columns::{History, HistoryBuilder, PROCESS_MAX};
use crate::edn;
use crate::event::{Event, F, Kind, Process};
use crate::event_json;
use crate::jsonl::ReadOptions;
use crate::numbering::Numbering;
use crate::read_error::{Fault, ReadError, position};
use serde_json::{Map, Value};
use std::io::BufRead;

/// Reads such a history.
pub(super) fn read(
    source: impl BufRead,
    name: &str,
    options: &ReadOptions,
) -> Result<(History, Numbering, Fractions), ReadError> {
    let (mut numbering, mut fractions) = (Numbering::default(), Fractions::default());
    let mut is_about_run = false;
    let history = edn::read_forms(source, name, options, |text, builder| {
        match operation(text, &mut numbering, &mut fractions, builder)? {
            Some(event) => builder.push(&event),
            None => is_about_run = true,
        }
        Ok(())
    })?;
    if history.is_empty() && is_about_run {
        let Fault { kind, .. } = Fault::field(0, "no object here is an operation: none has an f");
        return Err(ReadError { name: name.into(), line: 1, column: 1, kind });
    }
    Ok((history, numbering, fractions))
}

const PROCESS: [&str; 5] = ["process", "client", "client_id", "worker", "thread"];
const FUNCTION: [&str; 3] = ["f", "op", "operation"];

fn operation(
    text: &str,
    numbering: &mut Numbering,
    fractions: &mut Fractions,
    builder: &mut HistoryBuilder,
) -> Result<Option<Event>, Fault> {
    let value: Value = serde_json::from_str(text).map_err(|e| {
        let at = position(text, &e);
        let message = e.to_string();
        Fault::json(at, message.split(" at line ").next().unwrap_or_default())
    })?;
    let Value::Object(fields) = value else {
        return Err(Fault::field(0, "an operation must be an object"));
    };
    if fields.get("perjury").is_some_and(|what| what == "history") {
        // Skipping it like other objects about the run would lose its settings.
        let message = "this is the header of a native history: it must be the first line of its file and begin with \"perjury\"";
        return Err(Fault::field(0, message));
    }
    let has = |names: &[&str]| fields.keys().any(|field| names.contains(&name(field)));
    if !has(&PROCESS) && !has(&FUNCTION) && !has(&["value"]) {
        return Ok(None);
    }
    let index = fields.iter().find(|(field, _)| name(field) == "index");
    if let Some(index) = index.and_then(|(_, index)| index.as_i64()) {
        let at = text.find("\"index\"").or_else(|| text.find("\":index\""));
        numbering.next(index, at.unwrap_or_default())?;
    }
    event(fields, fractions, builder).map(Some).map_err(|message| Fault::field(0, message))
}

/// The field names that recorders use for an operation's argument and its result.
pub(super) const ASKED: [&str; 6] = ["value", "arg", "args", "argument", "input", "request"];
pub(super) const ANSWERED: [&str; 6] = ["value", "result", "output", "ret", "returned", "response"];

/// The name of a function as models know it: constants of many languages are written in capitals.
pub(super) fn function_name(name: &str) -> String {
    let name = edn::name(name);
    if name.contains(|c: char| c.is_ascii_lowercase()) { name.into() } else { name.to_lowercase() }
}

/// The name of a field, without the namespace that its keyword had.
fn name(field: &str) -> &str {
    field.rsplit('/').next().unwrap_or(field).trim_start_matches(':')
}

fn event(
    fields: Map<String, Value>,
    fractions: &mut Fractions,
    builder: &mut HistoryBuilder,
) -> Result<Event, String> {
    // If the plain field exists, a namespaced one of the same name means something else.
    let (spaced, plain): (Vec<_>, Vec<_>) =
        fields.into_iter().partition(|(field, _)| field.contains('/'));
    let fields = spaced.into_iter().chain(plain);
    let mut fields: Map<String, Value> = fields.map(|(k, v)| (name(&k).to_owned(), v)).collect();
    let mut any = |names: &[&str]| {
        let name = names.iter().find(|name| fields.get(**name).is_some_and(|v| !v.is_null()));
        fields.shift_remove(*name.unwrap_or(&names[0])).unwrap_or(Value::Null)
    };
    any(&["index"]);
    // A time that is not a number, such as a date, adds nothing to the order of rows. Protobuf writes long numbers as strings.
    let time = any(&["time", "timestamp", "ts"]);
    let time = time.as_number().cloned().or_else(|| time.as_str()?.parse().ok());
    let time = time.and_then(|time| fractions.whole(builder.len(), &time));
    let process = process(&any(&PROCESS), builder);
    let function = any(&FUNCTION);
    let kind = kind(&any(&["type"]))?;
    let value = any(if kind == Kind::Invoke { &ASKED } else { &ANSWERED });
    let error = edn::error(&any(&["error"]));
    let f = match function {
        Value::String(f) => F::parse(&function_name(&f)),
        Value::Null if value.is_array() => F::Txn,
        Value::Null => {
            return Err("the operation has no f, which says what it does, such as read".into());
        }
        other => return Err(format!("f must be a string, not {other}")),
    };
    let value = event_json::payload(&f, value)?;
    Ok(Event { index: 0, time, process, kind, f, value, error, ext: fields })
}

pub(super) fn process(value: &Value, builder: &mut HistoryBuilder) -> Option<Process> {
    let number = value.as_u64().and_then(|n| u32::try_from(n).ok()).filter(|n| *n <= PROCESS_MAX);
    match value {
        Value::Null => None,
        Value::String(s) => Some(edn::named_process(s.trim_start_matches(':'), builder)),
        other => Some(match number {
            Some(number) => Process::Client(number),
            None => builder.named_client(&other.to_string()),
        }),
    }
}

pub(super) fn kind(value: &Value) -> Result<Kind, String> {
    let word = value.as_str().map(|word| edn::name(word).to_ascii_lowercase());
    match word.as_deref() {
        Some("invoke" | "call") => Ok(Kind::Invoke),
        Some("ok" | "return") => Ok(Kind::Ok),
        Some("fail") => Ok(Kind::Fail),
        Some("info" | "unknown" | "timeout") => Ok(Kind::Info),
        None if value.is_null() => Err(
            "the operation has no type: use invoke for its start, and ok, fail or info for its end"
                .into(),
        ),
        _ => Err(format!("type must be invoke, ok, fail or info, not {value}")),
    }
}
