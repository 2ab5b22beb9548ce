//! The files in `tests/pins`: sorted lines, each something that a release offered to programs. Lines are added and never removed.

use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The objects whose keys are data: the anomalies that a history happens to show.
const BY_ANOMALY: [&str; 2] = ["anomalies", "must"];

/// Adds the path of each field of a value.
pub(crate) fn paths(path: &str, value: &Value, lines: &mut BTreeSet<String>) {
    for (name, field) in value.as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        if !BY_ANOMALY.contains(&name.as_str()) {
            paths(&path, field, lines);
        }
        lines.insert(path);
    }
    for item in value.as_array().into_iter().flatten() {
        paths(&format!("{path}[]"), item, lines);
    }
}

/// Fails if a line of this file is not `offered` today. With `PERJURY_PIN=1` it first adds the lines that are new.
pub(crate) fn hold(name: &str, offered: &BTreeSet<String>) {
    hold_unless(name, offered, |_| false);
}

/// The same for names that are accepted without being listed: a line stays if it `still_works`.
pub(crate) fn hold_unless(
    name: &str,
    offered: &BTreeSet<String>,
    still_works: impl Fn(&str) -> bool,
) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/pins").join(name);
    let text = fs::read_to_string(&path).unwrap();
    let mut pinned: BTreeSet<&str> = text.lines().collect();
    if std::env::var_os("PERJURY_PIN").is_some_and(|value| value == "1") {
        pinned.extend(offered.iter().map(String::as_str));
        fs::write(&path, pinned.iter().flat_map(|line| [line, "\n"]).collect::<String>()).unwrap();
    }
    assert!(!pinned.is_empty(), "{name} pins nothing; PERJURY_PIN=1 fills it");
    let is_gone = |line: &&str| !offered.contains(*line) && !still_works(line);
    let gone: Vec<&str> = pinned.into_iter().filter(is_gone).collect();
    assert!(
        gone.is_empty(),
        "programs rely on these lines of crates/cli/tests/pins/{name}, which are gone. Leave a deprecated alias for each; do \
         not edit the file.\n{}",
        gone.join("\n")
    );
}
