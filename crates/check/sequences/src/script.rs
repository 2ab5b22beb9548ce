//! Writes a failing sequence as a Python script that needs no Perjury.
//!
//! `reproducer.py` has one function for each operation, whose parameters are the fields of its step. A script has only those that it calls.
//! A broker that is fixed may give records other offsets than the recorded ones, so every offset passes the function `at`.

use crate::defects::Defect;
use crate::departure::Expected;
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
    let field = |(name, value): (&String, &Value)| match (name.as_str(), object["origin"].as_str())
    {
        ("offset", Some("start")) if *value == 0 => label(name) + "0",
        ("offset", _) if object.get("origin").is_some() => label(name) + &moved(object, value),
        ("due", _) => format!(
            "{}[{}]",
            label(name),
            Vec::from_iter(value.as_array().into_iter().flatten().map(|one| moved(object, one)))
                .join(", ")
        ),
        _ => label(name) + &literal(value),
    };
    Vec::from_iter(all.map(field)).join(", ")
}

/// The Python expression for a recorded offset of the partition that `place` names.
fn moved(place: &Value, offset: &Value) -> String {
    format!("at({}, {}, {offset})", place["topic"], place["partition"])
}

/// The Python expression that is true of a right answer about this partition.
fn condition(expected: &Expected, place: &Value) -> String {
    let number = |field: &str, value: Value| match field {
        "offset" | "position" | "high_watermark" | "last_stable_offset" | "log_start_offset"
            if value.as_i64() > Some(0) =>
        {
            moved(place, &value)
        }
        _ => literal(&value),
    };
    match expected {
        Expected::Response => "answer[\"error\"] != UNKNOWN_SERVER_ERROR".to_owned(),
        Expected::Survival => "survives()".to_owned(),
        Expected::Success => "answer[\"error\"] == 0".to_owned(),
        Expected::Refusal => "answer[\"error\"] != 0".to_owned(),
        Expected::Error { legal, may_succeed } => {
            let success = if *may_succeed { "answer[\"error\"] == 0 or " } else { "" };
            format!(
                "{success}errors.for_code(answer[\"error\"]).message in {}",
                literal(&json!(legal))
            )
        }
        Expected::Order => "answer[\"offsets\"] == sorted(set(answer[\"offsets\"]))".to_owned(),
        Expected::Within { field, range } => {
            match [range.start(), range.end()].map(|end| number(field, json!(end))) {
                [low, _] if *range.end() == i64::MAX => format!("answer[{field:?}] >= {low}"),
                [low, high] if low == high => format!("answer[{field:?}] == {low}"),
                [low, high] => format!("{low} <= answer[{field:?}] <= {high}"),
            }
        }
        Expected::OneOf { field, values } => {
            let values = Vec::from_iter(values.iter().map(|one| number(field, one.clone())));
            format!("answer[{field:?}] in [{}]", values.join(", "))
        }
        Expected::Record { offset, content } => {
            let content = content.as_ref().map(|one| json!([one.key, one.value, one.headers]));
            format!(
                "answer[\"records\"].get({}) == {}",
                moved(place, &json!(offset)),
                literal(&json!(content))
            )
        }
        Expected::Timestamp { offset, timestamp } => {
            format!("answer[\"timestamps\"].get({}) == {timestamp}", moved(place, &json!(offset)))
        }
    }
}

/// The call for a step. A write is told the offsets that its batches got in the history.
fn call(Exchange { step, answer, .. }: &Exchange, is_last: bool) -> String {
    let mut value = json!(step);
    let (write, written) = match value.get_mut("write") {
        Some(write) => (write, answer.batches.first().unwrap_or(answer)),
        None => (&mut value, answer),
    };
    let batches = write.get_mut("batches").and_then(Value::as_array_mut).into_iter().flatten();
    for (batch, part) in
        batches.zip(&written.batches).filter(|(_, part)| part.offset.is_some() && !is_last)
    {
        batch["recorded"] = json!(part.offset);
    }
    format!(
        "{}({})",
        value["op"].as_str().unwrap_or_default(),
        fields(&value, |name| format!("{name}="))
    )
}

/// The call that judges the last step.
fn expectation(defect: &Defect<'_>) -> String {
    let (last @ Exchange { step, answer, .. }, mismatch) =
        (defect.wrong.exchange(), &defect.wrong.mismatch);
    let value = json!(step);
    let place = match mismatch.part {
        Some(at) if value.get("batches").is_some() => &value["batches"][at],
        Some(at @ 1..) if value.get("also").is_some() => &value["also"][at - 1],
        _ => &value,
    };
    let part = mismatch.part.map(|at| format!("[\"batches\"][{at}]")).unwrap_or_default();
    let [is_read, may_fail] =
        [step.is_read(), answer.failure.is_some()].map(|flag| literal(&json!(flag)));
    // A defect that could not be shrunk may show only now and then.
    let times = if step.is_read() && mismatch.is_proved && !defect.is_shrunk {
        "    times=200,\n"
    } else {
        ""
    };
    format!(
        "expect(\n    lambda: {}{part},\n    lambda answer: {},\n    is_read={is_read},\n    may_fail={may_fail},\n{times})\n",
        call(last, true),
        condition(&mismatch.expected, place)
    )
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

pub(crate) fn script(space: &Space, defect: &Defect<'_>) -> String {
    let earlier = &defect.exchanges[..defect.exchanges.len() - 1];
    let earlier = earlier.iter().map(|one| format!("until_ready(lambda: {})\n", call(one, false)));
    let code = String::from_iter(earlier) + &expectation(defect);
    let library = library_for(&code)
        .replace("REPLICAS = 1", &format!("REPLICAS = {}", space.replication_factor.max(1)));
    format!("# {}.\n{library}{code}", perjury_report::words::capital(&defect.title()))
}
