//! Values and keys as small dense numbers.

use crate::calls::canonical;
use perjury_history::Scalar;
use rustc_hash::FxHashMap;
use serde_json::Value;

/// The code of nil, the value of a register that was never written.
pub(crate) const NIL: u32 = 0;

/// A table of values.
#[derive(Debug, Clone)]
pub(crate) struct Codes {
    ints: FxHashMap<i64, u32>,
    texts: FxHashMap<String, u32>,
    names: Vec<String>,
}

/// The integer that a value is, or says.
fn whole(value: &Value) -> Option<i64> {
    let says = |text: &str| text.parse().ok().filter(|i: &i64| i.to_string() == text);
    match value {
        Value::Number(n) => n.as_i64().or_else(|| says(n.to_string().strip_suffix(".0")?)),
        Value::String(s) => says(s),
        _ => None,
    }
}

impl Codes {
    /// A table that knows nil.
    pub(crate) fn new() -> Self {
        Codes {
            ints: FxHashMap::default(),
            texts: FxHashMap::default(),
            names: vec!["nil".to_owned()],
        }
    }

    /// The code of a value; nil is [`NIL`]. A write of 1 may be read as "1" or 1.0, and `:a` as "a": stores and formats
    /// have their own types.
    pub(crate) fn code(&mut self, value: &Value) -> u32 {
        #[expect(clippy::cast_possible_truncation, reason = "a history has fewer than 2^32 values")]
        let next = self.names.len() as u32;
        if let Some(i) = whole(value) {
            return *self.ints.entry(i).or_insert_with(|| {
                self.names.push(i.to_string());
                next
            });
        }
        let text = match value {
            Value::Null => return NIL,
            Value::String(s) => s.clone(),
            other => canonical(other),
        };
        *self.texts.entry(text.trim_start_matches(':').to_owned()).or_insert_with(|| {
            self.names.push(text);
            next
        })
    }

    /// The code of an integer that was seen.
    pub(crate) fn int(&self, value: i64) -> Option<u32> {
        self.ints.get(&value).copied()
    }

    /// The code of a scalar, new if it was not seen.
    pub(crate) fn scalar(&mut self, value: &Scalar) -> u32 {
        match value {
            Scalar::Int(i) => self.code(&Value::from(*i)),
            Scalar::Str(s) => self.code(&Value::from(&**s)),
        }
    }

    /// Formats a code for messages.
    pub(crate) fn name(&self, code: u32) -> String {
        self.names.get(code as usize).cloned().unwrap_or_else(|| code.to_string())
    }

    /// How many codes there are, nil included.
    pub(crate) fn len(&self) -> usize {
        self.names.len()
    }
}
