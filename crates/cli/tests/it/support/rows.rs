//! A run's history, read without the checker. That allows whatever an application may do, so a workload that leaves out a part of its
//! work is still valid.

use serde_json::Value;
use std::path::Path;

/// The rows of the newest run of a store.
pub(crate) fn rows(store: &Path) -> Vec<Value> {
    let history = std::fs::read_to_string(super::latest(store).join("history.jsonl")).unwrap();
    history.lines().skip(1).map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Those of one `type` and `f`.
pub(crate) fn of<'r>(rows: &'r [Value], kind: &str, f: &str) -> Vec<&'r Value> {
    rows.iter().filter(|row| row["type"] == kind && row["f"] == f).collect()
}

/// An error, and so another attempt, unless one of the rows is as described.
pub(crate) fn has(rows: &[&Value], what: &str, is: impl Fn(&Value) -> bool) -> Result<(), String> {
    rows.iter().any(|row| is(row)).then_some(()).ok_or_else(|| format!("no {what}"))
}
