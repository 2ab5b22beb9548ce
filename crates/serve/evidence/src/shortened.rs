//! Shortens large values for the one-file report, whose size must not depend on the size of records.

use crate::hash::sha256;
use serde_json::Value;

/// A longer value of a record is shortened.
const VALUE_CHARS_MAX: usize = 120;
/// No sentence, command or line of a log is longer.
const TEXT_CHARS_MAX: usize = 4000;
/// How much of each end of a value stays.
const END_CHARS: usize = 20;

/// The data with its long texts shortened. Equal texts stay equal, and different ones different.
pub(crate) fn shortened(mut data: Value) -> Value {
    shorten(&mut data, TEXT_CHARS_MAX);
    data
}

fn shorten(data: &mut Value, max: usize) {
    match data {
        Value::String(text) if text.len() > max => {
            let chars = text.chars().count();
            if chars > max {
                let head: String = text.chars().take(END_CHARS).collect();
                let tail: String = text.chars().skip(chars - END_CHARS).collect();
                let hash = sha256(&[text.as_bytes()]);
                *text = format!("{head}…{tail} ({chars} characters, SHA-256 {}…)", &hash[..8]);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| shorten(item, max)),
        Value::Object(fields) => {
            for (name, field) in fields {
                let max = match name.as_str() {
                    "value" | "values" | "derived" | "record_key" => VALUE_CHARS_MAX,
                    // The value of a fault or of a broker's event holds prose.
                    "line" | "why" => TEXT_CHARS_MAX,
                    _ => max,
                };
                shorten(field, max);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn values_are_shortened_and_stay_distinct_and_prose_stays() {
        let value = |middle: &str| format!("{0}{middle}{0}", "é".repeat(100));
        let prose = "word ".repeat(100);
        let data = json!({"value": [value("a"), value("b"), {"line": prose}], "sentence": prose});
        let short = shortened(data);
        assert!(short["value"][0].as_str().unwrap().contains("(201 characters"), "{short}");
        assert_ne!(short["value"][0], short["value"][1]);
        assert_eq!([&short["value"][2]["line"], &short["sentence"]], [&prose, &prose]);
    }
}
