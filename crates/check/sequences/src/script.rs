//! Writes a failing sequence as a Python script that needs no Perjury.
//!
//! `reproducer.py` has one function for each operation, whose parameters are the fields of its step. A script has only those that it calls.

use crate::departure::{Expected, Mismatch};
use crate::rows::Exchange;
use crate::space::Space;
use serde_json::{Value, json};

const LIBRARY: &str = include_str!("reproducer.py");
/// The fields that only shrinking needs.
const INTERNAL: [&str; 3] = ["op", "id", "origin"];

fn literal(value: &Value) -> String {
    match value {
        Value::Null => "None".to_owned(),
        Value::Bool(true) => "True".to_owned(),
        Value::Bool(false) => "False".to_owned(),
        Value::Array(all) => format!("[{}]", Vec::from_iter(all.iter().map(literal)).join(", ")),
        Value::Object(_) => format!("{{{}}}", fields(value, |name| format!("{}: ", json!(name)))),
        Value::Number(_) | Value::String(_) => value.to_string(),
    }
}

fn fields(object: &Value, label: impl Fn(&str) -> String) -> String {
    let all = object
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(name, _)| !INTERNAL.contains(&name.as_str()));
    Vec::from_iter(all.map(|(name, value)| label(name) + &literal(value))).join(", ")
}

/// The Python expression that is true of a right answer.
fn condition(expected: &Expected) -> String {
    match expected {
        Expected::Response => "answer[\"error\"] != UNKNOWN_SERVER_ERROR".to_owned(),
        Expected::Success => "answer[\"error\"] == 0".to_owned(),
        Expected::Refusal => "answer[\"error\"] != 0".to_owned(),
        Expected::Within { field, range } => match (*range.start(), *range.end()) {
            (low, i64::MAX) => format!("answer[{field:?}] >= {low}"),
            (low, high) if low == high => format!("answer[{field:?}] == {low}"),
            (low, high) => format!("{low} <= answer[{field:?}] <= {high}"),
        },
        Expected::OneOf { field, values } => {
            format!("answer[{field:?}] in {}", literal(&json!(values)))
        }
        Expected::Record { offset, content } => {
            let content = content.as_ref().map(|one| json!([one.key, one.value, one.headers]));
            format!("answer[\"records\"].get({offset}) == {}", literal(&json!(content)))
        }
        Expected::Timestamp { offset, timestamp } => {
            format!("answer[\"timestamps\"].get({offset}) == {timestamp}")
        }
    }
}

/// The beginning of the library, and the functions that this code needs.
fn library_for(code: &str) -> String {
    let mut blocks = LIBRARY.trim_end().split("\n\n\n");
    let (beginning, functions) = (blocks.next().unwrap_or_default(), Vec::from_iter(blocks));
    let is_called = |function: &str, text: &str| {
        let name = function
            .strip_prefix("def ")
            .and_then(|rest| rest.split_once('('))
            .map(|(name, _)| name);
        text.split(|letter: char| !letter.is_alphanumeric() && letter != '_' && letter != '(')
            .any(|word| word.split('(').rev().skip(1).any(|called| Some(called) == name))
    };
    // A function calls only those before it.
    let mut needed = String::new();
    for function in functions.iter().rev() {
        if is_called(function, code) || is_called(function, &needed) {
            needed = format!("{function}\n\n\n{needed}");
        }
    }
    format!("{beginning}\n\n\n{needed}")
}

pub(crate) fn script(
    title: &str,
    space: &Space,
    exchanges: &[Exchange],
    mismatch: &Mismatch,
) -> String {
    let mut code = String::new();
    for (at, Exchange { step, answer, .. }) in exchanges.iter().enumerate() {
        let value = json!(step);
        let call = format!(
            "{}({})",
            value["op"].as_str().unwrap_or_default(),
            fields(&value, |name| format!("{name}="))
        );
        code += &match (at + 1 == exchanges.len(), step.is_read()) {
            (false, _) => format!("until_ready(lambda: {call})\n"),
            (true, is_read) => {
                let batch =
                    mismatch.batch.map(|at| format!("[\"batches\"][{at}]")).unwrap_or_default();
                let condition = condition(&mismatch.expected);
                let [is_read, may_fail] =
                    [is_read, answer.failure.is_some()].map(|flag| literal(&json!(flag)));
                format!(
                    "expect(\n    lambda: {call}{batch},\n    lambda answer: {condition},\n    is_read={is_read},\n    may_fail={may_fail},\n)\n"
                )
            }
        };
    }
    let library = library_for(&code)
        .replace("REPLICAS = 1", &format!("REPLICAS = {}", space.replication_factor.max(1)));
    // A title can have no line break, but a history from elsewhere may name any feature.
    let title = perjury_report::words::capital(&title.replace(char::is_control, " "));
    format!("# {title}.\n{library}{code}")
}
