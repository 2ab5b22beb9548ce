//! Changes one field or error code of a recorded answer at a time.

use perjury_sequences::{Answer, Departure, Model, STEP_FUNCTION, Space, Step};
use rand::{Rng, RngExt};
use serde_json::{Value, from_value, json};
use std::collections::BTreeMap;

/// The fields by which the recorder says what it did. They come from no response to the step.
const OF_RECORDER: [&str; 5] = ["also_sent", "ended_by", "is_asked_again", "has_member", "failure"];
/// Kafka's error codes end below this.
const CODES: std::ops::Range<i16> = -1..134;

/// The space of a history, and its sequences with their numbers.
pub(super) fn sequences(rows: &[Value]) -> (Space, BTreeMap<u64, Vec<(Step, Answer)>>) {
    let space = rows.iter().find(|row| row["value"]["what"] == "space").unwrap();
    let mut values = BTreeMap::<u64, Vec<Value>>::new();
    for row in rows.iter().filter(|row| row["f"] == STEP_FUNCTION) {
        values.entry(row["process"].as_u64().unwrap()).or_default().push(row["value"].clone());
    }
    let exchange = |[step, answer]: &[Value; 2]| {
        (from_value(step.clone()).unwrap(), from_value(answer.clone()).unwrap())
    };
    let all = values
        .into_iter()
        .map(|(number, all)| (number, all.as_chunks().0.iter().map(exchange).collect()));
    (from_value(space["value"].clone()).unwrap(), all.collect())
}

/// Whether the model follows a sequence to its end.
pub(super) fn is_right(space: &Space, exchanges: &[(Step, Answer)]) -> bool {
    let mut model = Model::new(space);
    exchanges.iter().all(|(step, answer)| {
        !matches!(
            step.apply(&mut model, answer),
            Err(Departure::Violation(_) | Departure::Unknown(_))
        ) || answer.is_asked_again
    })
}

#[derive(Debug)]
pub(super) struct Change {
    /// The field, such as `records/offset`, without the part of the answer that has it.
    pub(super) field: String,
    /// Null stands for a field or an element that is left out.
    pub(super) old: Value,
    pub(super) new: Value,
    pub(super) answer: Answer,
}

/// Other values for a value, each with the names that lead to what differs, and the old and the new value of that.
fn variants(value: &Value, rng: &mut impl Rng) -> Vec<(String, [Value; 2], Value)> {
    let own = |new: Value| (String::new(), [value.clone(), new.clone()], new);
    match value {
        Value::Number(number) => {
            let distance = rng.random_range(100..1_000);
            Vec::from(
                [1, -1, distance, -distance].map(|by| own(json!(number.as_i64().unwrap() + by))),
            )
        }
        Value::String(text) => vec![own(json!(format!("x{text}")))],
        Value::Null => vec![own(json!("x"))],
        Value::Bool(_) => Vec::new(),
        Value::Array(all) if all.is_empty() => Vec::new(),
        Value::Array(all) => {
            let at = rng.random_range(0..all.len());
            let with = |others: &[Value]| json!([&all[..at], others, &all[at + 1..]].concat());
            let one = &all[at];
            let mut changed = Vec::from_iter(
                variants(one, rng)
                    .into_iter()
                    .map(|(field, values, new)| (field, values, with(&[new]))),
            );
            if one.is_object() || one.is_array() {
                changed.push((String::new(), [one.clone(), Value::Null], with(&[])));
                changed.push((
                    String::new(),
                    [Value::Null, one.clone()],
                    with(&[one.clone(), one.clone()]),
                ));
                changed.extend((all.len() > 1).then(|| own(all.iter().rev().cloned().collect())));
            }
            changed
        }
        Value::Object(fields) => {
            let is_own =
                |name: &str| !OF_RECORDER.contains(&name) && !["error", "batches"].contains(&name);
            let of_field = |(name, field): (&String, &Value)| {
                let with = |(inner, values, new): (String, _, Value)| {
                    let mut whole = value.clone();
                    whole[name] = new;
                    (format!("{name}/{inner}").trim_end_matches('/').to_owned(), values, whole)
                };
                Vec::from_iter(variants(field, rng).into_iter().map(with))
            };
            fields.iter().filter(|(name, _)| is_own(name)).flat_map(of_field).collect()
        }
    }
}

/// The changes of an answer: some for each field, success in place of an error, and so many other error codes.
pub(super) fn changes(answer: &Answer, errors: usize, rng: &mut impl Rng) -> Vec<Change> {
    let parts =
        if answer.batches.is_empty() { std::slice::from_ref(answer) } else { &answer.batches };
    let mut all = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        let mut changed = variants(&json!(part), rng);
        let codes = (0..errors).map(|_| rng.random_range(CODES)).chain([0]);
        for error in codes
            .map(|code| (code != 0).then(|| perjury_wire::error_name(code)))
            .filter(|error| *error != part.error)
        {
            let new =
                Answer { error: error.clone(), has_member: part.has_member, ..Answer::default() };
            changed.push(("error".to_owned(), [json!(part.error), json!(error)], json!(new)));
        }
        // The recorder leaves out these two offsets if they are negative, which means unknown.
        changed
            .retain(|(field, [_, new], _)| !(field.ends_with("_offset") && new.as_i64() < Some(0)));
        for (field, [old, new], value) in changed {
            let (mut whole, value) = (answer.clone(), from_value(value).unwrap());
            match whole.batches.get_mut(at) {
                Some(own) => *own = value,
                None => whole = value,
            }
            all.push(Change { field, old, new, answer: whole });
        }
    }
    all
}
