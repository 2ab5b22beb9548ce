//! Estimates the memory use of free-form JSON. Columns are smaller than their text, but parsed JSON may be a hundred times as
//! large.

use crate::columns::Extra;
use crate::event::{Event, Mop, OpError, Payload, PolledKey, Record, RecordMeta, Scalar};
use crate::header::Header;
use serde_json::{Map, Value};

/// Lists and objects make room for this many items at once.
const ITEMS_MIN: usize = 4;

fn of_value(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Array(items) => {
            items.capacity() * size_of::<Value>() + items.iter().map(of_value).sum::<usize>()
        }
        Value::Object(fields) => of_object(fields),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}

fn of_object(fields: &Map<String, Value>) -> usize {
    let own = fields.len().next_multiple_of(ITEMS_MIN) * size_of::<(String, Value)>();
    own + fields.iter().map(|(name, value)| name.len() + of_value(value)).sum::<usize>()
}

fn of_payload(payload: &Payload) -> usize {
    match payload {
        Payload::Json(value) => of_value(value),
        Payload::Keys(keys) => keys.iter().map(Scalar::weight).sum(),
        Payload::Mops(mops) => mops.iter().map(|mop| size_of::<Mop>() + of_mop(mop)).sum(),
        Payload::None => 0,
    }
}

fn of_mop(mop: &Mop) -> usize {
    let of_key = |(key, records): &PolledKey| {
        size_of::<PolledKey>() + key.text_len() + records.iter().map(of_record).sum::<usize>()
    };
    match mop {
        Mop::Send { key, value, .. } => key.text_len() + value.text_len(),
        Mop::Poll(keys) => keys.iter().flatten().map(of_key).sum(),
    }
}

fn of_record(record: &Record) -> usize {
    let of_meta = |meta: &RecordMeta| {
        size_of::<RecordMeta>()
            + meta.key.iter().chain(&meta.corrupt).map(String::len).sum::<usize>()
    };
    size_of::<Record>() + record.value.text_len() + record.meta.as_deref().map_or(0, of_meta)
}

fn of_error(error: &OpError) -> usize {
    error.code.len() + error.message.len()
}

impl Scalar {
    fn text_len(&self) -> usize {
        match self {
            Scalar::Int(_) => 0,
            Scalar::Str(text) => text.len(),
        }
    }

    /// About how many bytes it takes in memory.
    pub fn weight(&self) -> usize {
        size_of::<Scalar>() + self.text_len()
    }
}

impl Extra {
    /// About how many bytes it takes in memory.
    pub fn weight(&self) -> usize {
        size_of::<Extra>() + of_payload(&self.payload) + of_object(&self.ext)
    }
}

impl Event {
    /// About how many bytes it takes in memory.
    pub fn weight(&self) -> usize {
        let texts = self.f.as_str().len() + self.error.as_ref().map_or(0, of_error);
        size_of::<Event>() + texts + of_payload(&self.value) + of_object(&self.ext)
    }
}

impl Header {
    /// About how many bytes it takes in memory, as JSON.
    pub fn weight(&self) -> usize {
        serde_json::to_value(self).as_ref().map_or(0, of_value)
    }
}
