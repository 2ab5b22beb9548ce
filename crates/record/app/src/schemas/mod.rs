//! Turns values from JSON into Avro or Protobuf, and results back. JSON Schema changes only their prefix.
//!
//! With a registry they have Confluent's prefix: a zero, the id of the schema in four bytes, and for Protobuf the place of the message in
//! its file. A result may have that in a header instead, with a one and the schema's GUID.

mod avro;
mod common_types;
mod protobuf;
mod registry;

use crate::plan::{AppPlan, pairs};
use apache_avro::Uuid;
use parking_lot::Mutex;
use prost_reflect::MessageDescriptor;
use registry::Registry;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

pub(crate) use registry::Server;

#[derive(Debug)]
enum Codec {
    Avro(Box<apache_avro::Schema>),
    Protobuf(MessageDescriptor),
    Json,
}

/// The schemas of a sweep. All trials share the registry, so a schema keeps its id.
#[derive(Debug, Default)]
pub(crate) struct Schemas {
    /// By topic, with their ids.
    given: BTreeMap<String, (Codec, u32)>,
    registry: Option<Arc<Mutex<Registry>>>,
}

/// Avro's schemas are JSON too, but have no objects.
fn is_json_schema(text: &str) -> bool {
    let schema: Value = serde_json::from_str(text).unwrap_or_default();
    schema["type"] == "object"
        || ["$schema", "$ref", "properties", "oneOf", "anyOf", "allOf"]
            .iter()
            .any(|word| schema.get(word).is_some())
}

impl Schemas {
    pub(crate) fn read(plan: &AppPlan) -> Result<Schemas, String> {
        let (mut registry, mut given) = (Registry::default(), BTreeMap::new());
        for (topic, file) in pairs(&plan.schema) {
            let (name, message) = file
                .rsplit_once('#')
                .filter(|(name, _)| name.ends_with(".proto"))
                .unwrap_or((file, ""));
            let (path, subject) = (plan.path(Path::new(name)), format!("{topic}-value"));
            let read = if name.ends_with(".proto") {
                protobuf::read(&path, message, &subject, &mut registry)
                    .map(|(message, id)| (Codec::Protobuf(message), id))
            } else {
                crate::text::read(&path).and_then(|text| {
                    if is_json_schema(&text) {
                        return Ok((
                            Codec::Json,
                            registry.add(&subject, registry::Schema::json(text)),
                        ));
                    }
                    Ok((
                        Codec::Avro(avro::parse(&text)?.into()),
                        registry.add(&subject, registry::Schema::avro(text)),
                    ))
                })
            };
            given.insert(
                topic.to_owned(),
                read.map_err(|why| format!("the schema {file} cannot be used: {why}"))?,
            );
        }
        Ok(Schemas { given, registry: plan.has_registry().then(|| Arc::new(registry.into())) })
    }

    /// Starts the registry, if the application uses it.
    pub(crate) async fn serve(&self) -> std::io::Result<Option<Server>> {
        let Some(registry) = &self.registry else { return Ok(None) };
        Server::start(Arc::clone(registry)).await.map(Some)
    }

    pub(crate) fn encode(&self, topic: &str, text: String) -> Result<Vec<u8>, String> {
        let Some((codec, id)) = self.given.get(topic) else { return Ok(text.into_bytes()) };
        let unfit = |why: String| {
            format!(
                "a value does not fit the schema of {topic}: {why}. Give it as JSON, such as --value '{{\"id\":{{id}}}}'"
            )
        };
        let json: Value = serde_json::from_str(&text).map_err(|error| unfit(error.to_string()))?;
        let (place, body) = match codec {
            Codec::Avro(schema) => (Vec::new(), avro::encode(schema, &json)),
            Codec::Protobuf(message) => {
                (protobuf::place(message), protobuf::encode(message, &json))
            }
            Codec::Json => (Vec::new(), Ok(text.into_bytes())),
        };
        let body = body.map_err(unfit)?;
        Ok(if self.registry.is_some() {
            [&[0][..], &id.to_be_bytes(), &place, &body].concat()
        } else {
            body
        })
    }

    /// A value of a topic, or without one a key, as JSON. `header` is the one that may name its schema. What no schema fits stays as it is.
    pub(crate) fn decode<'b>(
        &self,
        topic: Option<&str>,
        header: Option<&[u8]>,
        bytes: &'b [u8],
    ) -> Cow<'b, [u8]> {
        let given = topic.and_then(|topic| self.given.get(topic)).map(|(codec, _)| codec);
        let prefixed = bytes.split_first_chunk().filter(|([zero, _, _, _, _], _)| *zero == 0);
        let in_header = header.and_then(|header| match header.split_first()? {
            (0, id) => Some(u32::from_be_bytes(*id.first_chunk()?)),
            (_, guid) => registry::id_of(Uuid::from_bytes(*guid.first_chunk()?)),
        });
        let in_prefix = prefixed.map(|([_, id @ ..], body)| (u32::from_be_bytes(*id), body));
        let registered = in_header.map(|id| (id, bytes)).or(in_prefix).and_then(|(id, body)| {
            let registry = self.registry.as_ref()?.lock();
            if registry.is_json(id) {
                serde_json::from_slice(body).ok()
            } else {
                avro::decode(registry.avro(id)?, body)
            }
        });
        let json = registered.or_else(|| match (given?, prefixed) {
            (Codec::Avro(schema), _) => {
                avro::decode(schema, bytes).or_else(|| avro::decode(schema, prefixed?.1))
            }
            (Codec::Json, _) => serde_json::from_slice(prefixed?.1).ok(),
            // No message begins with a zero.
            (Codec::Protobuf(message), Some((_, body))) => {
                protobuf::decode(message, protobuf::after_place(body)?)
            }
            (Codec::Protobuf(message), None) => protobuf::decode(message, bytes),
        });
        json.map_or(bytes.into(), |mut json| {
            // Maps come in any order.
            json.sort_all_objects();
            json.to_string().into_bytes().into()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schemas(run: &str, file: &str) -> Result<Schemas, String> {
        let dir = tempfile::tempdir().unwrap();
        let avro = r#"{"type":"record","name":"test","fields":[{"name":"a","type":"long"},{"name":"b","type":"string"}]}"#;
        let proto =
            "syntax = \"proto3\";\r\nmessage One { int32 a = 1; }\r\nmessage Two { string b = 2; }";
        let money = "syntax = 'proto3'; import 'google/type/money.proto'; message M { google.type.Money m = 1; }";
        let decimal = "syntax = 'proto3'; import 'confluent/meta.proto'; import 'confluent/type/decimal.proto'; message D { \
             confluent.type.Decimal d = 1 [(confluent.field_meta) = { params: [{ key: 'scale', value: '2' }] }]; }";
        for (name, text) in [
            ("d.proto", decimal),
            ("t.avsc", avro),
            ("t.proto", proto),
            ("m.proto", money),
            ("t.json", r#"{"type":"object"}"#),
        ] {
            std::fs::write(dir.path().join(name), format!("\u{feff}{text}")).unwrap();
        }
        Schemas::read(&AppPlan {
            run: run.into(),
            schema: vec![format!("t={file}")],
            directory: Some(dir.path().into()),
            ..AppPlan::default()
        })
    }

    #[test]
    fn values_have_the_prefix_only_with_a_registry() {
        for (file, json, prefix, body) in [
            ("t.avsc", r#"{"a":27,"b":"foo"}"#, &b"\0\0\0\0\x01"[..], &b"\x36\x06foo"[..]),
            ("t.proto", r#"{"a":150}"#, b"\0\0\0\0\x01\0", b"\x08\x96\x01"),
            ("m.proto", r#"{"m":{"nanos":5}}"#, b"\0\0\0\0\x01\0", b"\x0a\x02\x18\x05"),
            ("d.proto", r#"{"d":{"scale":2}}"#, b"\0\0\0\0\x01\0", b"\x0a\x02\x18\x02"),
            ("t.json", r#"{"a":1}"#, b"\0\0\0\0\x01", br#"{"a":1}"#),
            ("t.proto#Two", r#"{"b":"x"}"#, b"\0\0\0\0\x01\x02\x02", b"\x12\x01x"),
        ] {
            for (run, bytes) in
                [("app", body.to_vec()), ("app {registry}", [prefix, body].concat())]
            {
                let schemas = schemas(run, file).unwrap();
                assert_eq!(schemas.encode("t", json.into()).unwrap(), bytes, "{file}");
                assert_eq!(schemas.decode(Some("t"), None, &bytes), json.as_bytes(), "{file}");
                assert!(schemas.encode("t", "seven".into()).unwrap_err().contains("--value"));
            }
        }
        assert!(schemas("app", "t.proto#Three").unwrap_err().contains("One, Two"));
    }

    #[tokio::test]
    async fn a_result_may_name_its_schema_in_a_header_by_the_guid_that_the_registry_gives() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let schemas = schemas("app {registry}", "t.avsc").unwrap();
        let server = schemas.serve().await.unwrap().unwrap();
        let get = async |path: &str| -> Value {
            let mut stream =
                tokio::net::TcpStream::connect(&server.url["http://".len()..]).await.unwrap();
            stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
            let mut text = String::new();
            stream.read_to_string(&mut text).await.unwrap();
            serde_json::from_str(text.split_once("\r\n\r\n").unwrap().1).unwrap()
        };
        let latest = get("/subjects/t-value/versions/latest").await;
        let guid: Uuid = latest["guid"].as_str().unwrap().parse().unwrap();
        assert_eq!(get(&format!("/schemas/guids/{guid}")).await["schema"], latest["schema"]);
        let header = [&[1][..], guid.as_bytes()].concat();
        assert_eq!(*schemas.decode(None, Some(&header), b"\x36\x06foo"), *br#"{"a":27,"b":"foo"}"#);
    }
}
