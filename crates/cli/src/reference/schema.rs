//! A JSON Schema as tables: its fields, and a section for each type that they lead to.

use super::{prose, table};
use serde_json::Value;

pub(super) fn page(root: &Value, definitions: &Value) -> String {
    let mut named = Named(Vec::new());
    let mut text = named.body(root);
    // Describing a type may name more.
    for done in 0.. {
        let Some(name) = named.0.get(done).cloned() else { break };
        let schema = &definitions[&name];
        text += &format!("## {name}\n\n{}\n\n{}", description(schema), named.body(schema));
    }
    text
}

fn description(schema: &Value) -> String {
    prose(schema["description"].as_str().unwrap_or_default())
}

/// The alternatives of a schema, but for null: a field that may be null is shown as optional.
fn alternatives(schema: &Value) -> Vec<&Value> {
    let all = ["oneOf", "anyOf"].into_iter().filter_map(|key| schema[key].as_array()).flatten();
    all.filter(|one| one["type"] != "null").collect()
}

fn may_be_null(schema: &Value) -> bool {
    let has = |key: &str, null: fn(&Value) -> bool| {
        schema[key].as_array().is_some_and(|all| all.iter().any(null))
    };
    has("type", |name| name == "null") || has("anyOf", |one| one["type"] == "null")
}

/// The types that were referred to, in the order of their first mention.
struct Named(Vec<String>);

impl Named {
    fn body(&mut self, schema: &Value) -> String {
        let mut text = String::new();
        if let Some(fields) = schema["properties"].as_object() {
            let required = schema["required"].as_array().cloned().unwrap_or_default();
            let rows = fields.iter().map(|(name, field)| {
                let is_given = required.contains(&name.as_str().into()) && !may_be_null(field);
                let kind = self.kind(field) + if is_given { "" } else { ", optional" };
                let default = &field["default"];
                let is_told =
                    default.is_null() || default.is_object() || *default == Value::Array(vec![]);
                let default =
                    if is_told { String::new() } else { format!(" Default: `{default}`.") };
                [format!("`{name}`"), kind, description(field) + &default]
            });
            text += &table(["field", "type", "meaning"], rows);
        }
        let alternatives = alternatives(schema);
        if alternatives.iter().any(|one| !description(one).is_empty()) {
            let rows = alternatives.into_iter().map(|one| [self.kind(one), description(one)]);
            text += &table(["one of", "meaning"], rows);
        }
        if text.is_empty() { format!("Type: {}.\n\n", self.kind(schema)) } else { text }
    }

    /// The type in a few words.
    fn kind(&mut self, schema: &Value) -> String {
        if let Some(name) = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
            if !self.0.iter().any(|known| known == name) {
                self.0.push(name.to_owned());
            }
            return format!("[{name}](#{})", name.to_lowercase());
        }
        let values = schema["enum"].as_array().into_iter().flatten().chain(schema.get("const"));
        let mut kinds: Vec<String> =
            values.filter(|v| !v.is_null()).map(|v| format!("`{v}`")).collect();
        kinds.extend(alternatives(schema).into_iter().map(|one| self.kind(one)));
        if kinds.is_empty() {
            let names = schema["type"].as_array().into_iter().flatten().chain([&schema["type"]]);
            let names = names.filter_map(Value::as_str).filter(|name| *name != "null");
            kinds.extend(names.map(|name| self.of_type(name, schema)));
        }
        if kinds.is_empty() { "any".to_owned() } else { kinds.join(" or ") }
    }

    fn of_type(&mut self, name: &str, schema: &Value) -> String {
        if let Some(parts) = schema["prefixItems"].as_array() {
            let parts: Vec<String> = parts.iter().map(|part| self.kind(part)).collect();
            return format!("\\[{}\\]", parts.join(", "));
        }
        if let Some(fields) = schema["properties"].as_object() {
            let fields =
                fields.iter().map(|(name, field)| format!("`{name}`: {}", self.kind(field)));
            return format!("{{{}}}", fields.collect::<Vec<_>>().join(", "));
        }
        let patterned = schema["patternProperties"].as_object().and_then(|all| all.values().next());
        match name {
            "array" => format!("list of {}", self.kind(&schema["items"])),
            "object" => format!(
                "map to {}",
                self.kind(patterned.unwrap_or(&schema["additionalProperties"]))
            ),
            name => name.to_owned(),
        }
    }
}
