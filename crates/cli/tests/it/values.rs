//! Large and unruly text from a history, in the output of commands and in bundles.

use crate::support::{perjury, stderr, stdout};
use serde_json::{Value, json};
use std::path::Path;

/// Writes a history in which the second of these values is lost.
fn write(path: &Path, key: &str, values: &[String]) {
    let config = json!({"acks": "all", "idempotence": true});
    let header = json!({"perjury": "history", "format": "1.0", "config": config});
    let mut ops = Vec::new();
    for (at, value) in values.iter().enumerate() {
        ops.push(("send", json!([["send", key, value]]), json!([["send", key, [at, value]]])));
    }
    let read: Vec<_> = values.iter().enumerate().filter(|(at, _)| *at != 1).collect();
    ops.push(("poll", json!([["poll"]]), json!([["poll", {key: read}]])));
    let rows = ops.into_iter().flat_map(|(f, asked, got)| [(f, "invoke", asked), (f, "ok", got)]);
    let rows = rows.enumerate().map(|(index, (f, kind, value))| {
        json!({"index": index, "time": index, "process": 0, "type": kind, "f": f, "value": value})
    });
    let lines: Vec<String> =
        [header].into_iter().chain(rows).map(|row| format!("{row}\n")).collect();
    std::fs::write(path, lines.concat()).unwrap();
}

fn assert_inert(text: &str, what: &str) {
    for line in text.split('\n') {
        let is_command = line.trim_start().starts_with("::") || line.contains("##[");
        assert!(!is_command && !line.contains(['\x1b', '\r', '\u{9b}']), "{what}: {line:?}");
    }
}

#[test]
fn no_output_commands_a_workflow_or_a_terminal() {
    let dir = tempfile::tempdir().unwrap();
    let paths = ["in.jsonl", "store", "out.zip"].map(|name| dir.path().join(name));
    let [path, store, bundle] = paths.each_ref().map(|path| path.to_str().unwrap());
    let unruly = format!("\x1b[31m\u{9b}\r\n##[error]{}", " ::error::x".repeat(12));
    write(&paths[0], &format!("{unruly}-0"), &[0, 1, 2].map(|n| format!("{n}{unruly}")));
    let forms = ["json", "markdown", "jira", "junit", "sarif"]
        .map(|form| vec!["check", path, "--output", form, "--include-private"]);
    let others = [
        vec!["check", path, "--explain", "--keep", "a", "--store", store],
        vec!["shrink", path],
        vec!["runs", "--store", store],
        vec!["findings", "--store", store, "--output=json"],
        vec!["evidence", path, "-o", bundle, "--include-private"],
        vec!["verify", bundle],
    ];
    for args in forms.iter().chain(&others) {
        let output = perjury(args);
        assert_eq!(
            output.status.code(),
            Some(i32::from(args[0] == "check")),
            "{}",
            stderr(&output)
        );
        assert_inert(&(stdout(&output) + &stderr(&output)), &args.join(" "));
    }
    assert_inert(&stderr(&perjury(&["check", &unruly])), "an error");
    let report: Value = serde_json::from_str(&stdout(&perjury(&forms[0]))).unwrap();
    assert_eq!(report["anomalies"]["lost-write"]["examples"][0]["value"], format!("1{unruly}"));
    let mut bundle = zip::ZipArchive::new(std::fs::File::open(bundle).unwrap()).unwrap();
    for name in
        ["README.txt", "report.txt", "report.md", "report.jira.txt", "report.json", "reproduce.txt"]
    {
        assert_inert(&std::io::read_to_string(bundle.by_name(name).unwrap()).unwrap(), name);
    }
}

#[test]
fn large_records_make_evidence_and_a_short_ticket() {
    let dir = tempfile::tempdir().unwrap();
    let paths = ["in.jsonl", "out.zip"].map(|name| dir.path().join(name));
    let [path, bundle] = paths.each_ref().map(|path| path.to_str().unwrap());
    let values: Vec<String> = (0..200).map(|n| format!("{n:010000}")).collect();
    write(&paths[0], "orders-0", &values);
    let tracker = ["--tracker", "github", "--url", "http://127.0.0.1:9", "--project", "a/b"];
    let ticket = [&["ticket", path, "--dry-run", "--include-private"][..], &tracker].concat();
    for args in
        [vec!["evidence", path, "-o", bundle, "--include-private"], vec!["verify", bundle], ticket]
    {
        let output = perjury(&args);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
        assert!(output.stdout.len() < 10_000, "{}", stdout(&output));
    }
}
