//! The native format as a JSON Schema, for the authors of recorders.
//!
//! Settings and claims come from their types. Events are described here, since their reader parses straight into columns.

mod descriptions;

use crate::claims::Claim;
use crate::columns::PROCESS_MAX;
use crate::config::Configuration;
use crate::header::FORMAT;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// The schema of one line of a native history, in draft 2020-12: the header, or an event.
///
/// It cannot express what relates lines to each other, such as consecutive indices.
pub fn json_schema() -> Value {
    let mut definitions = Map::new();
    let header = with_fields(header(), descriptions::HEADER);
    let event = with_fields(event(), descriptions::EVENT);
    for more in [json!({"header": header, "event": event}), records()] {
        definitions.extend(more.as_object().cloned().unwrap_or_default());
    }
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": format!("One line of a Perjury history, format {FORMAT}"),
        "description": "The first line is the header, and every other line is an event. Fields that are not named here are kept.",
        "type": "object",
        "if": {"required": ["perjury"]},
        "then": defined("header"),
        "else": defined("event"),
        "$defs": definitions,
    })
}

fn defined(name: &str) -> Value {
    json!({"$ref": format!("#/$defs/{name}")})
}

fn list(items: &Value) -> Value {
    json!({"type": "array", "items": items})
}

/// An array of at least `least` of these items, and no others.
fn tuple(least: usize, items: &[Value]) -> Value {
    json!({"type": "array", "prefixItems": items, "minItems": least, "items": false})
}

/// An object whose field names are topic-partitions.
fn by_key(values: &Value) -> Value {
    json!({"type": "object", "additionalProperties": values})
}

/// A schema that applies to events whose `field` is one of `names`.
fn when(field: &str, names: &[&str], then: &Value) -> Value {
    json!({"if": {"properties": {field: {"enum": names}}, "required": [field]}, "then": then})
}

/// The value of these functions, where there is one.
fn value_of(functions: &[&str], value: &Value) -> Value {
    when("f", functions, &json!({"properties": {"value": {"anyOf": [{"type": "null"}, value]}}}))
}

/// Adds the description of each field, also of those whose values are not constrained.
fn with_fields(mut object: Value, fields: &[(&str, &str)]) -> Value {
    for (name, description) in fields {
        object["properties"][name]["description"] = (*description).into();
    }
    object
}

/// Adds the description of each function to the rules for one kind of process.
fn with_functions(mut rules: Value, functions: &[(&[&str], &str)]) -> Value {
    let described =
        |(names, description): &(&[&str], &str)| json!({"enum": names, "description": description});
    // Any other function is allowed too.
    rules["properties"]["f"]["anyOf"] =
        functions.iter().map(described).chain([json!(true)]).collect();
    rules
}

fn header() -> Value {
    let claim = |claim: &Claim| {
        (claim.to_string(), json!({"type": "boolean", "description": claim.meaning()}))
    };
    let claims: Map<String, Value> = Claim::ALL.iter().map(claim).collect();
    let text = json!({"type": ["string", "null"]});
    let (count, names) =
        (json!({"type": "integer", "minimum": 0}), list(&json!({"type": "string"})));
    json!({
        "required": ["perjury", "format"],
        "properties": {
            "perjury": {"const": "history"},
            "format": {"type": "string", "pattern": "^[01]\\.[0-9]+$"},
            "claims": {
                "type": ["object", "null"],
                "properties": claims,
            },
            "config": config(),
            "nemesis": names,
            "check_options": names,
            "versions": {"type": "object"},
            "name": text, "workload": text, "started": text,
            "seed": {"type": ["integer", "null"], "minimum": 0},
            "part": {
                "type": ["object", "null"],
                "required": ["number"],
                "properties": {"number": count, "first": count, "bytes": count, "goes_on": {"type": "boolean"}},
            },
        },
        // A newer minor version may have more claims.
        "if": {"properties": {"format": {"const": FORMAT}}},
        "then": {"properties": {"claims": {"propertyNames": {"enum": Claim::ALL}}}},
    })
}

/// The fields of [`Configuration`], also as properties files spell their values, and Kafka's names for them.
fn config() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|s| s.inline_subschemas = true);
    let generated = settings.into_generator().into_root_schema_for::<Configuration>().to_value();
    let mut properties = generated["properties"].as_object().cloned().unwrap_or_default();
    for (name, field) in &mut properties {
        let spelt = match (name.as_str(), field["type"][0].as_str()) {
            ("acks", _) => json!({"enum": [0, 1, -1, "-1"]}),
            ("sub_via", _) => field["items"].clone(),
            (_, Some("boolean")) => json!({"enum": ["true", "false"]}),
            (_, Some("integer")) => {
                json!({"type": ["string", "integer"], "pattern": "^(-1|[0-9]+)$", "minimum": -1, "maximum": -1})
            }
            _ => continue,
        };
        let description = field.as_object_mut().and_then(|field| field.remove("description"));
        *field = json!({"description": description, "anyOf": [field.take(), spelt]});
    }
    for name in Configuration::SETTINGS {
        properties.entry(name).or_insert_with(|| json!({"not": {"type": "object"}}));
    }
    json!({"type": "object", "properties": properties})
}

fn event() -> Value {
    let (integer, flag) = (json!({"type": "integer"}), json!({"type": "boolean"}));
    let name = json!({"type": ["string", "integer", "null"]});
    let client = json!({"type": "integer", "minimum": 0, "maximum": PROCESS_MAX});
    // A member may not know its generation.
    let generation = json!({"type": ["integer", "null"]});
    let mops = list(&defined("micro-operation"));
    // A transaction of another kind of store has other micro-operations.
    let named =
        json!({"type": "array", "minItems": 1, "prefixItems": [{"enum": ["send", "poll"]}]});
    json!({
        "required": ["type", "f"],
        "properties": {
            "index": {"type": "integer", "minimum": 0},
            "time": {"type": ["integer", "null"]},
            "process": {"anyOf": [client, {"enum": ["nemesis", "cluster", null]}]},
            "type": {"enum": ["invoke", "ok", "fail", "info"]},
            "f": {"type": "string"},
            "error": {
                "properties": {"code": name, "message": {"type": ["string", "null"]}},
            },
            "host": name, "group": name, "member": name, "transactional_id": name, "producer": name,
            "generation": generation, "commit_at": integer, "record_ts": integer,
            "idempotence": flag, "seek_to_beginning": flag,
            "acks": {"enum": [0, 1, -1, "0", "1", "-1", "all"]},
            "isolation_level": {"enum": ["read_committed", "read_uncommitted"]},
            "offsets": by_key(&defined("position")),
            "derived": list(&tuple(4, &["key", "value", "key", "value"].map(defined))),
            "rebalance_log": list(&json!({
                "type": "object",
                "properties": {"type": {"type": "string"}, "keys": list(&defined("key")), "generation": generation},
            })),
        },
        "allOf": [
            value_of(&["send", "poll"], &mops),
            value_of(&["txn"], &json!({"if": list(&named), "then": mops})),
            {"if": {"properties": {"process": {"not": {"type": "string"}}}}, "then": with_functions(of_clients(), descriptions::OF_CLIENTS)},
            when("process", &["nemesis"], &with_functions(of_the_nemesis(), descriptions::OF_THE_NEMESIS)),
            when("process", &["cluster"], &with_functions(of_the_cluster(), descriptions::OF_THE_CLUSTER)),
        ],
    })
}

fn records() -> Value {
    let [key, value, offset] = ["key", "value", "offset"].map(defined);
    let figure = json!({"type": ["integer", "null"]});
    let details = json!({"type": "object", "properties": {"ts": figure, "epoch": figure, "key": {}, "corrupt": {}}});
    let answered = tuple(2, &[offset.clone(), value.clone()]);
    json!({
        "key": {"description": "A topic-partition, written topic-partition.", "type": ["string", "number", "boolean"]},
        "value": {"description": "The value of a record; null for a tombstone.", "type": ["string", "number", "boolean", "null"]},
        "offset": figure,
        "position": {
            "description": "An offset, as a number or as text, or an object that has it.",
            "type": ["integer", "string", "object", "null"],
            "pattern": "^-?[0-9]+$",
            "properties": {"offset": defined("position")},
        },
        "micro-operation": {"anyOf": [
            tuple(3, &[json!({"const": "send"}), key, json!({"anyOf": [value, answered]})]),
            tuple(1, &[json!({"const": "poll"}), by_key(&list(&defined("record")))]),
        ]},
        "record": tuple(2, &[offset, value, details]),
    })
}

fn of_clients() -> Value {
    let (keys, positions) = (list(&defined("key")), by_key(&defined("position")));
    let asked_or = |answer: &Value| json!({"anyOf": [keys, answer]});
    let offset = defined("offset");
    let ends = by_key(&json!({
        "type": ["integer", "string", "object", "null"],
        "properties": {"beginning": offset, "end": offset, "high_watermark": offset, "last_stable": offset, "leader_epoch": offset},
    }));
    let place = json!({"type": "object", "required": ["topic", "partition", "offset"]});
    json!({"allOf": [
        value_of(&["assign", "subscribe", "pause", "resume"], &keys),
        value_of(&["assigned", "revoked", "lost"], &json!({"type": "object", "properties": {"keys": keys}})),
        value_of(&["commit", "alter-consumer-group-offsets", "delete-records", "offsets-for-times"], &positions),
        value_of(&["seek"], &json!({"anyOf": [positions, place]})),
        value_of(&["committed"], &asked_or(&positions)),
        value_of(&["list-offsets"], &asked_or(&ends)),
        value_of(&["peek"], &asked_or(&by_key(&list(&defined("record"))))),
        value_of(&["create-topics", "delete-topics", "delete-groups"], &list(&json!({"type": "string"}))),
    ]})
}

fn of_the_nemesis() -> Value {
    let offsets = by_key(&defined("offset"));
    let (text, flag) = (json!({"type": "string"}), json!({"type": "boolean"}));
    let fault = json!({"properties": {
        "fault": {"type": "integer", "minimum": 0},
        "phase": {"enum": ["inject", "injected", "heal", "healed"]},
        "nodes": list(&json!({"type": "integer"})),
        "target": text, "key": defined("key"), "witnessed": flag, "witness": {"type": "object"},
    }});
    json!({"allOf": [
        {"properties": {"value": {"if": {"required": ["fault", "phase"]}, "then": fault}}},
        value_of(&["final-reads"], &json!({"type": "object", "required": ["phase"], "properties": {
            "phase": {"enum": ["begin", "end"]},
            "completed": flag, "targets": offsets, "reached": offsets, "beginnings": offsets,
        }})),
        value_of(&["recorder-error"], &json!({"properties": {"message": text}})),
        value_of(&["interrupted"], &json!({"properties": {"reason": text}})),
        value_of(&["stalled"], &json!({"properties": {"ms": {"type": "number"}}})),
    ]})
}

fn of_the_cluster() -> Value {
    let figure = json!({"type": ["integer", "null"]});
    let of_a_partition = json!({"type": "object", "required": ["topic", "partition"], "properties": {
        "topic": {"type": "string"}, "partition": {"type": "integer"}, "isr": list(&json!({"type": "integer"})),
        "node": figure, "from": figure, "to": figure, "epoch": figure, "start": figure, "end": figure, "fault": figure,
        "ms": {"type": "number"}, "step": {"type": "string"}, "line": {"type": "string"},
    }});
    json!({"allOf": [
        value_of(&["beginnings"], &json!({"type": "object", "properties": {"offsets": by_key(&defined("offset"))}})),
        value_of(&["leader", "isr", "election", "replica"], &of_a_partition),
    ]})
}
