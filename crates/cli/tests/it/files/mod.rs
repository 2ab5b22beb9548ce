//! The files that people have: what tools and applications print, dumps, tables, and lists of ids.

mod doubts;
mod formats;
mod grounds;
mod real;
mod roles;
mod sides;

use crate::support::{binary, ended, stderr};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Output;
use tempfile::TempDir;

/// A directory in which commands run.
struct Desk(TempDir);

impl Desk {
    fn with(files: &[(&str, &str)]) -> Desk {
        let desk = Desk(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, text)| desk.put(name, text));
        desk
    }

    /// With one history of the corpus, as `all.log`.
    fn of_corpus(name: &str) -> Desk {
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../histories/{name}.log"));
        Desk::with(&[("all.log", &std::fs::read_to_string(path).unwrap())])
    }

    fn put(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn text(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    /// Runs the program. Words in single quotes are one argument.
    fn run(&self, line: &str) -> Output {
        let parts = line.split('\'').enumerate();
        let words = parts.flat_map(|(at, part)| {
            if at % 2 == 1 { vec![part] } else { part.split_whitespace().collect() }
        });
        ended(binary().current_dir(self.0.path()).args(words))
    }

    fn report(&self, line: &str) -> Value {
        let output = self.run(&format!("check -o json {line}"));
        serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{line}: {}", stderr(&output)))
    }

    /// `valid`, the worst violation, or the first reason of an unknown verdict after a question mark.
    fn result(&self, line: &str) -> String {
        let report = self.report(line);
        match report["verdict"].as_str().unwrap() {
            "invalid" => report["worst_first"][0].as_str().unwrap().into(),
            "unknown" => format!("?{}", report["reasons"][0].as_str().unwrap()),
            valid => valid.into(),
        }
    }

    #[track_caller]
    fn refuses(&self, line: &str, words: &str) -> String {
        let output = self.run(&format!("check {line}"));
        let said = stderr(&output);
        assert!(output.status.code() == Some(254) && said.contains(words), "{line}: {said}");
        said
    }
}

/// VerifiableProducer's log of a, b and c at the first offsets of bills-0.
fn producer() -> String {
    let line = |(offset, value): (usize, char)| {
        let line = json!({"timestamp": offset, "name": "producer_send_success", "value": value, "topic": "bills", "partition": 0, "offset": offset});
        format!("{line}\n")
    };
    "abc".chars().enumerate().map(line).collect()
}
