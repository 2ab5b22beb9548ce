//! Avro's binary encoding, from and to JSON.
//!
//! A union is given as its bare value, or as in Avro's own JSON encoding. Decimals are numbers or their text. Dates and times are numbers
//! in the schema's unit, or text as in RFC 3339. Bytes are text with one character for each byte, from U+0000 to U+00FF.

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{
    DecimalSchema, InnerDecimalSchema, NamesRef, RecordSchema, ResolvedSchema, SchemaKind,
};
use apache_avro::types::Value as Datum;
use apache_avro::writer::datum::GenericDatumWriter;
use apache_avro::{BigDecimal, Decimal, Schema};
use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, TimeDelta};
use serde_json::{Map, Value};

/// How many digits a decimal may have before or after its point. An exponent could ask for any number of them.
const DIGITS_MAX: i64 = 1000;

pub(super) fn parse(text: &str) -> Result<Schema, String> {
    Schema::parse_str(text).map_err(|error| error.to_string())
}

pub(super) fn encode(schema: &Schema, json: &Value) -> Result<Vec<u8>, String> {
    let resolved = ResolvedSchema::new(schema).map_err(|error| error.to_string())?;
    let datum = Names(resolved.get_names()).datum(schema, json)?;
    let bytes = GenericDatumWriter::builder(schema)
        .build()
        .and_then(|writer| writer.write_value_to_vec(datum));
    bytes.map_err(|error| error.to_string())
}

/// Nothing unless the bytes are exactly one value.
pub(super) fn decode(schema: &Schema, mut bytes: &[u8]) -> Option<Value> {
    let datum = GenericDatumReader::builder(schema).build().ok()?.read_value(&mut bytes).ok()?;
    let resolved = ResolvedSchema::new(schema).ok().filter(|_| bytes.is_empty())?;
    Names(resolved.get_names()).json(schema, datum)
}

/// The named types of a schema.
#[derive(Clone, Copy)]
struct Names<'s>(&'s NamesRef<'s>);

impl<'s> Names<'s> {
    fn follow(self, schema: &'s Schema) -> &'s Schema {
        match schema {
            Schema::Ref { name } => self.0.get(name).copied().unwrap_or(schema),
            _ => schema,
        }
    }

    fn datum(self, schema: &'s Schema, json: &Value) -> Result<Datum, String> {
        let schema = self.follow(schema);
        let unfit = || format!("{json} is no {}", type_name(schema));
        let plain = |json: Value| {
            Datum::try_from(json).and_then(|datum| datum.resolve(schema)).map_err(|_| unfit())
        };
        match (schema, json) {
            (Schema::Record(record), Value::Object(fields)) => self.record(record, fields),
            (Schema::Array(array), Value::Array(all)) => all
                .iter()
                .map(|one| self.datum(&array.items, one))
                .collect::<Result<_, _>>()
                .map(Datum::Array),
            (Schema::Map(map), Value::Object(all)) => {
                let entry =
                    |(key, one): (&String, &Value)| Ok((key.clone(), self.datum(&map.types, one)?));
                all.iter().map(entry).collect::<Result<_, _>>().map(Datum::Map)
            }
            (Schema::Union(union), _) => self
                .union(union.variants(), json)
                .ok_or_else(|| format!("{json} fits no type of its union")),
            (Schema::Decimal(decimal), _) => {
                number(json).and_then(|one| scaled(&one, decimal)).ok_or_else(|| {
                    format!(
                        "{json} is no decimal of {} digits with {} after the point",
                        decimal.precision, decimal.scale
                    )
                })
            }
            (Schema::BigDecimal, _) => number(json).map(Datum::BigDecimal).ok_or_else(unfit),
            (Schema::Bytes | Schema::Fixed(_), Value::String(text)) => bytes(text, schema),
            (_, Value::String(text)) => {
                plain(time(schema, text).map_or_else(|| json.clone(), Value::from))
            }
            _ => plain(json.clone()),
        }
    }

    fn record(self, record: &'s RecordSchema, given: &Map<String, Value>) -> Result<Datum, String> {
        if let Some(unknown) = given.keys().find(|name| !record.lookup.contains_key(*name)) {
            let known = Vec::from_iter(record.fields.iter().map(|field| field.name.as_str()));
            return Err(format!("{unknown}: there is no such field among [{}]", known.join(", ")));
        }
        let fields = record.fields.iter().map(|field| {
            let mut names = [&field.name].into_iter().chain(&field.aliases);
            let datum = match (names.find_map(|name| given.get(name)), &field.default) {
                (Some(json), _) => self.datum(&field.schema, json),
                // The default of a decimal is its bytes, each as one character.
                (None, Some(Value::String(text))) if self.is_decimal(&field.schema) => {
                    bytes(text, self.follow(&field.schema))
                }
                (None, Some(default)) => self.datum(&field.schema, default),
                (None, None) => Err("it is missing".into()),
            };
            datum
                .map(|datum| (field.name.clone(), datum))
                .map_err(|why| format!("{}: {why}", field.name))
        });
        fields.collect::<Result<_, _>>().map(Datum::Record)
    }

    fn is_decimal(self, schema: &'s Schema) -> bool {
        match self.follow(schema) {
            Schema::Union(union) => {
                union.variants().first().is_some_and(|first| self.is_decimal(first))
            }
            other => matches!(other, Schema::Decimal(_)),
        }
    }

    /// The type that the value names, or else the first that takes it as it is, or else the first that it can be turned into.
    fn union(self, types: &'s [Schema], json: &Value) -> Option<Datum> {
        let fitting = |json: &Value, is_meant: &dyn Fn(&Schema) -> bool| {
            let mut meant = (0..).zip(types).filter(|(_, one)| is_meant(self.follow(one)));
            meant.find_map(|(at, one)| Some(Datum::Union(at, self.datum(one, json).ok()?.into())))
        };
        let named = json.as_object().filter(|one| one.len() == 1).and_then(|one| one.iter().next());
        let named = named.and_then(|(name, json)| {
            fitting(json, &|one| {
                type_name(one) == *name || one.name().is_some_and(|own| own.name() == name)
            })
        });
        let is_same = |one: &Schema| {
            matches!((one, json), (Schema::String, Value::String(_)))
                || json.is_i64() && matches!(one, Schema::Int | Schema::Long)
        };
        named.or_else(|| fitting(json, &is_same)).or_else(|| fitting(json, &|_| true))
    }

    fn json(self, schema: &'s Schema, datum: Datum) -> Option<Value> {
        match (self.follow(schema), datum) {
            (Schema::Record(record), Datum::Record(fields)) => {
                let fields = record.fields.iter().zip(fields);
                fields
                    .map(|(field, (name, one))| Some((name, self.json(&field.schema, one)?)))
                    .collect()
            }
            (Schema::Array(array), Datum::Array(all)) => {
                all.into_iter().map(|one| self.json(&array.items, one)).collect()
            }
            (Schema::Map(map), Datum::Map(all)) => {
                all.into_iter().map(|(key, one)| Some((key, self.json(&map.types, one)?))).collect()
            }
            (Schema::Union(union), Datum::Union(at, one)) => {
                self.json(union.variants().get(at as usize)?, *one)
            }
            (Schema::Decimal(decimal), Datum::Decimal(unscaled)) => {
                let scale =
                    i64::try_from(decimal.scale).ok().filter(|scale| *scale <= DIGITS_MAX)?;
                Some(BigDecimal::new(unscaled.into(), scale).to_plain_string().into())
            }
            (_, datum) => Value::try_from(datum).ok(),
        }
    }
}

/// As Avro's JSON encoding names the type in a union: a logical type has the name of the one that it is made of.
fn type_name(schema: &Schema) -> String {
    match schema {
        _ if let Some(name) = schema.name() => name.fullname(None),
        Schema::Decimal(_) | Schema::BigDecimal => "bytes".into(),
        Schema::Uuid(_) => "string".into(),
        Schema::Date | Schema::TimeMillis => "int".into(),
        _ if ticks_per_second(schema).is_some() => "long".into(),
        _ => format!("{:?}", SchemaKind::from(schema)).to_lowercase(),
    }
}

fn bytes(text: &str, schema: &Schema) -> Result<Datum, String> {
    let bytes: Result<Vec<u8>, _> = text.chars().map(u8::try_from).collect();
    let bytes =
        bytes.map_err(|_| format!("{text:?} is no bytes: it has a character above \\u00ff"))?;
    Datum::Bytes(bytes).resolve(schema).map_err(|error| error.to_string())
}

fn number(json: &Value) -> Option<BigDecimal> {
    let number: BigDecimal =
        json.as_str().map_or_else(|| json.to_string(), str::to_owned).parse().ok()?;
    (number.fractional_digit_count().abs() <= DIGITS_MAX).then_some(number)
}

/// Nothing if it would have to be rounded, or has too many digits.
fn scaled(number: &BigDecimal, schema: &DecimalSchema) -> Option<Datum> {
    let scaled =
        number.with_scale(i64::try_from(schema.scale).ok().filter(|scale| *scale <= DIGITS_MAX)?);
    let is_exact = scaled == *number && scaled.digits() <= schema.precision.get() as u64;
    let mut bytes = is_exact.then(|| scaled.into_bigint_and_exponent().0.to_signed_bytes_be())?;
    if let InnerDecimalSchema::Fixed(fixed) = &schema.inner {
        let sign = if bytes.first()? & 0x80 == 0 { 0 } else { 0xff };
        bytes.splice(..0, vec![sign; fixed.size.checked_sub(bytes.len())?]);
    }
    Decimal::new(bytes).ok().map(Datum::Decimal)
}

fn ticks_per_second(schema: &Schema) -> Option<i64> {
    match schema {
        Schema::TimeMillis | Schema::TimestampMillis | Schema::LocalTimestampMillis => Some(1_000),
        Schema::TimeMicros | Schema::TimestampMicros | Schema::LocalTimestampMicros => {
            Some(1_000_000)
        }
        Schema::TimestampNanos | Schema::LocalTimestampNanos => Some(1_000_000_000),
        _ => None,
    }
}

/// A date or a time as the number that the schema has for it.
fn time(schema: &Schema, text: &str) -> Option<i64> {
    let epoch = DateTime::UNIX_EPOCH.naive_utc();
    let since: TimeDelta = match schema {
        Schema::Date => return Some((text.parse::<NaiveDate>().ok()? - epoch.date()).num_days()),
        Schema::TimeMillis | Schema::TimeMicros => text.parse::<NaiveTime>().ok()? - NaiveTime::MIN,
        Schema::TimestampMillis | Schema::TimestampMicros | Schema::TimestampNanos => {
            DateTime::parse_from_rfc3339(text).ok()?.naive_utc() - epoch
        }
        _ => text.parse::<NaiveDateTime>().ok()? - epoch,
    };
    let ticks = ticks_per_second(schema)?;
    since
        .num_seconds()
        .checked_mul(ticks)?
        .checked_add(i64::from(since.subsec_nanos()) / (1_000_000_000 / ticks))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DECIMAL: &str = r#"{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}"#;

    fn bytes(schema: &str, json: &str) -> Result<Vec<u8>, String> {
        encode(&parse(schema).unwrap(), &serde_json::from_str(json).unwrap())
    }

    /// The bytes are those that fastavro writes.
    #[test]
    fn logical_types_and_unions_have_the_bytes_of_another_library() {
        let fixed = r#"{"type":"fixed","name":"f","size":4,"logicalType":"decimal","precision":6,"scale":2}"#;
        let nested = r#"{"type":"record","name":"a.R","fields":[{"name":"n","type":["null","R"],"default":null}]}"#;
        for (schema, json, due) in [
            (DECIMAL, r#""12.50""#, &b"\x04\x04\xe2"[..]),
            (DECIMAL, "12.5", b"\x04\x04\xe2"),
            (fixed, "-1", b"\xff\xff\xff\x9c"),
            (&format!(r#"["null",{DECIMAL}]"#), r#"{"bytes":"12.50"}"#, b"\x02\x04\x04\xe2"),
            (r#"["null","bytes","string"]"#, r#""a""#, b"\x04\x02a"),
            (r#""bytes""#, r#""\u00ff""#, b"\x02\xff"),
            (r#"{"type":"fixed","name":"f","size":2}"#, r#""\u00ffa""#, b"\xffa"),
            (r#"["null","string"]"#, r#"{"string":"a"}"#, b"\x02\x02a"),
            (nested, r#"{"n":{"a.R":{}}}"#, b"\x02\0"),
            (r#"{"type":"int","logicalType":"date"}"#, r#""1970-01-03""#, b"\x04"),
            (
                r#"{"type":"long","logicalType":"timestamp-millis"}"#,
                r#""1970-01-01T01:00:00.003+01:00""#,
                b"\x06",
            ),
        ] {
            assert_eq!(bytes(schema, json).as_deref(), Ok(due), "{json}");
        }
        assert_eq!(decode(&parse(DECIMAL).unwrap(), b"\x04\x04\xe2"), Some("12.50".into()));
    }

    #[test]
    fn nothing_of_a_value_is_dropped() {
        let order =
            r#"{"type":"record","name":"R","fields":[{"name":"amount","type":"int","default":0}]}"#;
        let misspelt = bytes(order, r#"{"amout":7}"#).unwrap_err();
        assert_eq!(misspelt, "amout: there is no such field among [amount]");
        assert!(bytes(r#""bytes""#, r#""€""#).unwrap_err().contains("above"));
    }

    #[test]
    fn a_decimal_is_never_rounded() {
        for json in ["12.505", "12345.5", r#""twelve""#, r#""1e999999999""#] {
            assert!(bytes(DECIMAL, json).unwrap_err().contains("6 digits with 2"), "{json}");
        }
    }
}
