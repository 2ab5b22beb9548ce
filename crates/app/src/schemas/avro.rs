//! Avro's binary encoding, from and to plain JSON.

use apache_avro::Schema;
use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::types::Value as Datum;
use apache_avro::writer::datum::GenericDatumWriter;
use serde_json::Value;

pub(super) fn parse(text: &str) -> Result<Schema, String> {
    Schema::parse_str(text).map_err(|error| error.to_string())
}

pub(super) fn encode(schema: &Schema, json: Value) -> Result<Vec<u8>, String> {
    let datum = Datum::try_from(json).and_then(|datum| datum.resolve(schema));
    let bytes = datum
        .and_then(|datum| GenericDatumWriter::builder(schema).build()?.write_value_to_vec(datum));
    bytes.map_err(|error| error.to_string())
}

/// Nothing unless the bytes are exactly one value.
pub(super) fn decode(schema: &Schema, mut bytes: &[u8]) -> Option<Value> {
    let datum = GenericDatumReader::builder(schema).build().ok()?.read_value(&mut bytes).ok()?;
    Value::try_from(datum).ok().filter(|_| bytes.is_empty())
}
