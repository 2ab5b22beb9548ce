//! The plan that each of some sixty command lines resolves to, and that a plan file with the same settings gives the same.
//!
//! `plans.jsonl` holds the arguments, and where their plan differs from that of the first line (a JSON merge patch, RFC 7396). After an
//! intended change, `PERJURY_PINS=write cargo xtask test plans::` regenerates it.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use clap::Parser;
use perjury_run::{Author, Clusters, RunPlan, Settings, command_line};
use serde_json::{Map, Value, json};
use std::path::PathBuf;

#[derive(Parser)]
struct Words {
    #[command(flatten)]
    settings: Settings,
    #[arg(long)]
    seed: u64,
    #[arg(long)]
    name: Option<String>,
    #[arg(long)]
    plan: Option<String>,
}

fn parsed(words: &[String]) -> Words {
    let mut parsed = Words::try_parse_from([&["run".to_owned()], words].concat()).unwrap();
    parsed.settings.named_plan = parsed.plan.take();
    parsed
}

fn resolved(words: &Words, settings: &Settings) -> RunPlan {
    let clusters = Clusters::default();
    settings.resolve(words.name.as_deref(), words.seed, clusters.for_author(Author::User)).unwrap()
}

fn pins() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests").join("plans.jsonl")
}

/// Every line of the file: the arguments, and the whole plan.
fn pinned() -> Vec<(Vec<String>, Value)> {
    let text = std::fs::read_to_string(pins()).unwrap();
    let mut first = json!({});
    let mut all = Vec::new();
    for line in text.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        let mut plan = first.clone();
        patch(&mut plan, &line["plan"]);
        if all.is_empty() {
            first = plan.clone();
        }
        all.push((serde_json::from_value(line["words"].clone()).unwrap(), plan));
    }
    all
}

/// Applies a merge patch.
fn patch(target: &mut Value, change: &Value) {
    let Value::Object(change) = change else {
        *target = change.clone();
        return;
    };
    if !target.is_object() {
        *target = json!({});
    }
    let target = target.as_object_mut().unwrap();
    for (key, value) in change {
        if value.is_null() {
            target.shift_remove(key);
        } else {
            patch(target.entry(key).or_insert(Value::Null), value);
        }
    }
}

/// The merge patch that turns `from` into `to`.
fn difference(from: &Value, to: &Value) -> Value {
    let (Value::Object(old), Value::Object(new)) = (from, to) else { return to.clone() };
    let gone =
        old.keys().filter(|key| !new.contains_key(*key)).map(|key| (key.clone(), Value::Null));
    let changed = new.iter().filter(|(key, value)| old.get(*key) != Some(value));
    let changed = changed.map(|(key, value)| {
        (key.clone(), old.get(key).map_or_else(|| value.clone(), |old| difference(old, value)))
    });
    Value::Object(gone.chain(changed).collect::<Map<_, _>>())
}

/// Numbers and missing optional fields as a file has them.
fn written(plan: &RunPlan) -> Value {
    let mut value = serde_json::to_value(plan).unwrap();
    strip(&mut value);
    value
}

fn strip(value: &mut Value) {
    if let Value::Object(map) = value {
        map.retain(|_, value| !value.is_null());
        map.values_mut().for_each(strip);
    }
}

#[test]
fn command_lines_and_plan_files_resolve_to_the_plans_that_are_pinned() {
    let write = std::env::var_os("PERJURY_PINS").is_some_and(|value| value == "write");
    let (mut lines, mut first) = (String::new(), None);
    for (words, expected) in pinned() {
        let given = parsed(&words);
        let plan = resolved(&given, &given.settings);
        let actual = written(&plan);
        if write {
            let change =
                first.as_ref().map_or_else(|| actual.clone(), |first| difference(first, &actual));
            lines += &format!("{}\n", json!({"words": words, "plan": change}));
            first.get_or_insert(actual);
            continue;
        }
        assert_eq!(actual, expected, "{words:?}");
        let file = toml::to_string(&given.settings).unwrap();
        let read: Settings =
            toml::from_str(&file).unwrap_or_else(|error| panic!("{error}: {file}"));
        assert_eq!(resolved(&given, &read), plan, "{file}");
    }
    if write {
        std::fs::write(pins(), lines).unwrap();
    }
}

#[test]
fn the_command_that_a_report_shows_makes_the_same_run() {
    let clusters = Clusters::default();
    for (words, _) in pinned() {
        let given = parsed(&words);
        let plan = resolved(&given, &given.settings);
        let Some(command) = command_line(&plan, &clusters) else {
            assert!(plan.scenario.is_some(), "no command for {words:?}");
            continue;
        };
        // No pinned argument needs more than single quotes.
        let mut again = Vec::new();
        for (n, part) in command.split('\'').enumerate() {
            if n % 2 == 1 {
                again.push(part.to_owned());
            } else {
                again.extend(part.split_whitespace().map(str::to_owned));
            }
        }
        let again = parsed(&again[2..]);
        let mut replayed = resolved(&again, &again.settings);
        replayed.cluster.placement = plan.cluster.placement;
        replayed.sources.clone_from(&plan.sources);
        assert_eq!(replayed, plan, "{command}");
    }
}

#[test]
fn that_command_keeps_the_proxy_and_needs_root_only_if_its_faults_do() {
    let words = ["--seed", "7", "--network", "both", "--nemesis", "kill"];
    let given = parsed(&words.map(str::to_owned));
    let command = command_line(&resolved(&given, &given.settings), &Clusters::default()).unwrap();
    let again = parsed(&Vec::from_iter(command.split(' ').skip(2).map(str::to_owned)));
    let placement = resolved(&again, &again.settings).cluster.placement;
    assert!(placement.proxy && !placement.namespaces, "{command}");
}
