//! The API's responses match its description.

use axum::http::Method;
use serde_json::{Value, json};
use std::path::Path;
use std::sync::LazyLock;

/// The description, as strict as it can be: an object has no property that its schema does not name.
static DESCRIPTION: LazyLock<Value> = LazyLock::new(|| {
    let mut description = perjury_server::openapi().unwrap();
    close(&mut description["components"]["schemas"]);
    description
});

fn close(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            fields.values_mut().for_each(close);
            if fields.get("properties").is_some_and(Value::is_object) {
                fields.entry("additionalProperties").or_insert(json!(false));
            }
        }
        Value::Array(items) => items.iter_mut().for_each(close),
        _ => {}
    }
}

/// Whether a path is one of those that the description calls `described`.
fn is(described: &str, path: &str) -> bool {
    let (mut described, mut parts) = (described.split('/'), path.split('/'));
    loop {
        match (described.next(), parts.next()) {
            (None, None) => return true,
            (Some(rest), Some(_)) if rest.starts_with("{*") => return true,
            (Some(name), Some(part)) if name.starts_with('{') || name == part => {}
            _ => return false,
        }
    }
}

/// Validates a JSON response against the schema that the description gives for its route and status.
pub(crate) fn check(method: &Method, path: &str, status: u16, answer: &Value) {
    let mut paths = DESCRIPTION["paths"].as_object().unwrap().iter();
    // A path without parameters matches itself.
    let exact = DESCRIPTION["paths"].get(path);
    let route = exact.or_else(|| paths.find(|(name, _)| is(name, path)).map(|(_, route)| route));
    let Some(operation) = route.and_then(|r| r.get(method.as_str().to_ascii_lowercase())) else {
        assert!(status >= 400, "{method} {path} is answered and not described");
        return check_as("ErrorAnswer", answer);
    };
    let responses = &operation["responses"];
    let response = responses.get(status.to_string()).filter(|r| r.get("content").is_some());
    let content = &response.unwrap_or(&responses["default"])["content"]["application/json"];
    let schema = content.get("schema");
    assert!(schema.is_some(), "{method} {path}: no schema for status {status}");
    hold(schema.unwrap(), answer, &format!("{method} {path}, status {status}"));
}

/// Validates a value against the schema of this name.
pub(crate) fn check_as(name: &str, answer: &Value) {
    hold(&json!({"$ref": format!("#/components/schemas/{name}")}), answer, name);
}

fn hold(schema: &Value, answer: &Value, what: &str) {
    let root = json!({"components": DESCRIPTION["components"], "allOf": [schema]});
    let (mut schemas, mut compiler) = (boon::Schemas::new(), boon::Compiler::new());
    let place = "memory:answer.json";
    compiler.add_resource(place, root).unwrap();
    let schema = compiler.compile(place, &mut schemas);
    let schema = schema.unwrap_or_else(|e| panic!("{what}: {e:#}"));
    if let Err(wrong) = schemas.validate(answer, schema) {
        panic!("{what} is not as described: {wrong:#}");
    }
}

/// The pages' types are made from `web/openapi.json`, so that they are built before the server is.
#[test]
fn the_description_that_the_pages_are_built_with_is_the_servers() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../web/openapi.json");
    let described = format!("{:#}\n", perjury_server::openapi().unwrap());
    if std::fs::read_to_string(&path).is_ok_and(|known| known == described) {
        return;
    }
    std::fs::write(&path, described).unwrap();
    panic!(
        "web/openapi.json was stale and is written anew: look at the difference and build the pages again"
    );
}
