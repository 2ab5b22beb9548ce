//! No route, plan key, metric or JSON field of an earlier release disappears. `src/pins.rs` pins commands and options.

use crate::support::pinned::{hold, hold_unless, paths};
use crate::support::service::Service;
use crate::support::{binary, ended, stderr, stdout};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The schemas that no successful response names: errors, server-sent events and the webhook's message.
const SENT: [&str; 4] = ["ErrorAnswer", "Progress", "StateChange", "WebhookMessage"];

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

/// The items of an array, or a value that stands for an array of one.
fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// Whether a line gives this field a type. A field without one may have any value, and may get a type later.
fn has_type(lines: &BTreeSet<String>, path: &str) -> bool {
    let typed = format!("{path}: ");
    lines.range(typed.clone()..).next().is_some_and(|line| line.starts_with(&typed))
}

/// The fields of a document's schemas by their paths, so that the names of types are free to change.
struct Fields<'a> {
    document: &'a Value,
    /// The references that are being followed; a schema may contain itself.
    open: Vec<&'a str>,
    lines: BTreeSet<String>,
}

impl<'a> Fields<'a> {
    fn of(document: &'a Value) -> Self {
        Fields { document, open: Vec::new(), lines: BTreeSet::new() }
    }

    fn add(&mut self, path: &str, schema: &'a Value) {
        if schema.is_null() {
            return;
        }
        if let Some(name) = schema["$ref"].as_str().filter(|name| !self.open.contains(name)) {
            self.open.push(name);
            self.add(path, self.document.pointer(&name[1..]).unwrap());
            self.open.pop();
        }
        let kinds = items(&schema["type"]).iter().filter_map(Value::as_str);
        for kind in kinds.filter(|kind| *kind != "null") {
            self.lines.insert(format!("{path}: {kind}"));
        }
        for value in ["enum", "const"].iter().flat_map(|word| items(&schema[word])) {
            self.lines.extend((!value.is_null()).then(|| format!("{path} = {value}")));
        }
        for (name, field) in entries(&schema["properties"]) {
            let path = format!("{path}.{name}");
            self.add(&path, field);
            if !has_type(&self.lines, &path) {
                self.lines.insert(path);
            }
        }
        for (word, step) in [
            ("allOf", ""),
            ("anyOf", ""),
            ("oneOf", ""),
            ("items", "[]"),
            ("prefixItems", "[]"),
            ("additionalProperties", ".*"),
        ] {
            items(&schema[word]).iter().for_each(|part| self.add(&format!("{path}{step}"), part));
        }
    }

    fn hold(&self, name: &str) {
        hold_unless(name, &self.lines, |path| has_type(&self.lines, path));
    }

    fn add_body(&mut self, of: &str, body: &'a Value) {
        for (media, content) in entries(&body["content"]) {
            self.lines.insert(format!("{of} {media}"));
            self.add(&format!("{of} $"), &content["schema"]);
        }
    }
}

/// What a path's parameters are called does not show in a request.
fn route(method: &str, path: &str) -> String {
    let parts = path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
    format!("{} {}", method.to_uppercase(), parts.collect::<Vec<_>>().join("/"))
}

fn routes(description: &Value) -> Fields<'_> {
    let mut fields = Fields::of(description);
    for (path, methods) in entries(&description["paths"]) {
        for (method, operation) in entries(methods) {
            let route = route(method, path);
            let query = items(&operation["parameters"]).iter().filter(|p| p["in"] == "query");
            fields.lines.extend(query.map(|p| format!("{route} ?{}", p["name"].as_str().unwrap())));
            fields.add_body(&format!("{route} request"), &operation["requestBody"]);
            let is_success = |(status, _): &(&String, _)| status.starts_with(['2', '3']);
            for (status, response) in entries(&operation["responses"]).filter(is_success) {
                fields.lines.insert(format!("{route} {status}"));
                fields.add_body(&format!("{route} {status}"), response);
            }
        }
    }
    for name in SENT {
        fields.add(&format!("{name} $"), &description["components"]["schemas"][name]);
    }
    fields
}

/// The name of each sample, alone and with each of its labels.
pub(crate) fn metrics(text: &str) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for sample in text.lines().filter(|line| !line.starts_with('#')) {
        let name = sample.split(['{', ' ']).next().unwrap();
        let labels = sample.split(['{', ',']).skip(1).filter_map(|pair| pair.split_once('='));
        lines.extend(labels.map(|(label, _)| format!("{name} {label}")).chain([name.to_owned()]));
    }
    lines
}

#[test]
fn routes_and_metrics_stay() {
    let store = tempfile::tempdir().unwrap();
    let service = Service::start(store.path(), &["--no-token"]);
    let get = |path| service.open(&service.at(path), "").body_mut().read_to_string().unwrap();
    routes(&json(&get("/openapi.json"))).hold("routes.txt");
    hold("metrics.txt", &metrics(&get("/metrics")));
}

/// The standard output of a command line that runs in this folder.
fn printed(folder: &Path, line: &str) -> String {
    let output = ended(binary().args(line.split(' ')).current_dir(folder));
    assert!(matches!(output.status.code(), Some(0..=2)), "{line}: {}", stderr(&output));
    stdout(&output)
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|why| panic!("no JSON ({why}): {text}"))
}

#[test]
fn plan_keys_stay() {
    let schema = json(&printed(Path::new("."), "campaign schema"));
    let mut fields = Fields::of(&schema);
    fields.add("$", &schema);
    fields.hold("plan-keys.txt");
}

/// Fields that these examples leave out or empty are pinned through the routes that return the same report, run or calibration.
#[test]
fn the_json_of_commands_stays() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let histories = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories");
    fs::copy(histories.join("lost-write/one-of-two-sends.jsonl"), folder.join("lost")).unwrap();
    fs::write(folder.join("a.properties"), "x=1").unwrap();
    fs::write(folder.join("b.properties"), "x=2").unwrap();
    printed(folder, "check lost --keep kept");
    printed(folder, "evidence lost --out evidence.zip");
    printed(folder, "generate --operations 50 --defect lose-acked --out made --truth truth");
    let campaign = printed(folder, "campaign run first-look --detach");
    fs::write(folder.join("sent.txt"), "1\n2\n3\n").unwrap();
    fs::write(folder.join("received.txt"), "1\n1\n3\n").unwrap();
    // An application's run and an audit print what is printed of stored ones, and take far longer.
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases/0.3.0/store.tar.gz");
    let mut tar = std::process::Command::new("tar");
    tar.args(["--one-top-level=old", "--no-same-owner", "-xzf"]).arg(stored).current_dir(folder);
    assert!(ended(&mut tar).status.success());
    let mut lines = BTreeSet::new();
    for (name, line) in [
        ("app", "check old/store/application/20261229T141113.713Z --output json"),
        ("app --dry-run", "app --dry-run --seed 1 --run true --input a --effects topic:b"),
        ("audit", "audit --show --store old/store --output json"),
        ("check --sent", "check --sent sent.txt --received received.txt --output json"),
        ("run", "check old/store/valid/20261229T140954.548Z --output json"),
        ("calibrate", "calibrate --bugs none --clean 0 --output json"),
        ("campaign run --dry-run", "campaign run first-look --dry-run"),
        ("campaign show", &format!("campaign show {}", campaign.trim())),
        ("check", "check lost --output json"),
        ("doctor", "doctor --json --no-start"),
        ("doctor", "doctor --json --no-start --cluster chronik --binary missing"),
        ("doctor --compare", "doctor --json --compare a.properties b.properties"),
        ("findings", "findings --json"),
        ("run --dry-run", "run --dry-run --seed 1"),
        ("runs", "runs --json"),
        ("shrink", "shrink lost --output json"),
        ("verify", "verify evidence.zip --output json"),
        ("workloads", "workloads --output json"),
    ] {
        paths(&format!("{name} $"), &json(&printed(folder, line)), &mut lines);
    }
    // What is known of each node depends on the moment at which the first one exits.
    let failed = json(&printed(folder, "doctor --json --binary /bin/false"));
    lines.extend(entries(&failed["failure"]).map(|(name, _)| format!("doctor $.failure.{name}")));
    let truth = json(&fs::read_to_string(folder.join("truth")).unwrap());
    paths("generate --truth $", &truth, &mut lines);
    hold("json.txt", &lines);
}
