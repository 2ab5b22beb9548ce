//! The README and the manual's guides say what happens: their commands are run, and their links followed.
//!
//! `crates/cli/README.md` says how a page writes commands, exit codes, output and files.

mod links;
mod page;
pub(crate) mod reader;

use crate::support::{left_out, perjury, stderr};
use page::{Page, Step, Typed};
use reader::Reader;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The only commands that are not run here, because they build the program. `cargo xtask install` runs both installs and the demo, and
/// `cargo xtask test` is what runs this test.
const BUILDS: [&str; 4] = [
    "cargo install --locked --git URL perjury",
    "pip install \"git+URL#subdirectory=crates/cli/python\"",
    "cargo xtask demo",
    "cargo xtask test",
];

/// The guide whose commands need Python's client. `cargo xtask applications` follows it, and other pages may only repeat its commands.
pub(crate) const APPLICATIONS: &str = "web/manual/test-my-application.md";

/// How often a run is tried. On a busy machine it may miss a bug, or do too little for a verdict.
const TRIES: usize = 5;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

/// The commands of the applications' guide that need a database server. They have a test of their own.
pub(crate) fn commands_for_postgresql() -> String {
    let guide = std::fs::read_to_string(root().join(APPLICATIONS)).unwrap();
    let (_, rest) = guide.split_once("```sh\n").unwrap();
    rest.split_once("\n```").unwrap().0.to_owned()
}

/// Does what a page says, from top to bottom. If a command shows something else, the last run before it is tried again.
pub(crate) fn follow(path: &str) {
    follow_some(path, |_| true);
}

fn follow_some(path: &str, is_entered: impl Fn(&Typed) -> bool) {
    let mut text = std::fs::read_to_string(root().join(path)).unwrap();
    if path == APPLICATIONS {
        text = text.replace(&format!("```sh\n{}\n```", commands_for_postgresql()), "");
    }
    let page = Page::parse(&text);
    let reader = Reader::new();
    let (mut next, mut last_run, mut followed) = (0, None, 0);
    let mut misses = vec![0; page.steps.len()];
    while let Some(step) = page.steps.get(next) {
        match step {
            Step::Save { name, text } => reader.save(name, text),
            Step::Type(typed) if BUILDS.contains(&typed.line.as_str()) || !is_entered(typed) => {}
            Step::Type(typed) if typed.line.starts_with("perjury app ") && path != APPLICATIONS => {
                let guide = std::fs::read_to_string(root().join(APPLICATIONS)).unwrap();
                assert!(guide.contains(&typed.line), "{path}: the guide lacks `{}`", typed.line);
            }
            Step::Type(typed) if typed.starts_kafka() && !reader.has(&["java", "mvn"]) => {
                left_out(&format!("`{}` needs java and mvn", typed.line));
            }
            Step::Type(typed) => {
                last_run = typed.needs_cluster().then_some(next).or(last_run);
                let (code, output) = reader.enter(typed);
                if let Err(why) = typed.agrees_with(code, &output) {
                    let miss = format!("{path}: `{}` {why}:\n{output}", typed.line);
                    let is_violation = code == Some(1) && !typed.line.starts_with("perjury doctor");
                    assert!(
                        !is_violation || typed.code == 1,
                        "a violation is not bad luck: {miss}"
                    );
                    next = last_run.unwrap_or_else(|| panic!("{miss}"));
                    eprintln!("{miss}");
                    misses[next] += 1;
                    assert!(misses[next] < TRIES, "{path} is wrong in {TRIES} tries");
                    continue;
                }
                followed += 1;
            }
        }
        next += 1;
    }
    assert!(followed > 0, "{path} has no commands");
}

#[test]
fn every_mentioned_command_exists() {
    let manual = root().join("web/manual").read_dir().unwrap().map(|file| file.unwrap().path());
    let pages = manual.filter(|path| path.extension().is_some_and(|e| e == "md"));
    let mut pages_by_mention = BTreeMap::new();
    for path in pages.chain([root().join("README.md")]) {
        for mention in page::mentions(&std::fs::read_to_string(&path).unwrap()) {
            pages_by_mention.insert(mention, path.clone());
        }
    }
    assert!(pages_by_mention.contains_key("perjury serve"));
    let refused = Vec::from_iter(pages_by_mention.iter().filter_map(|(mention, path)| {
        let words: Vec<&str> = mention.split_whitespace().skip(1).chain(["--help"]).collect();
        let help = perjury(&words);
        (!help.status.success())
            .then(|| format!("{} mentions `{mention}`: {}", path.display(), stderr(&help)))
    }));
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

#[test]
fn readme() {
    follow("README.md");
}

#[test]
fn getting_started() {
    follow_some("web/manual/getting-started.md", |typed| !typed.starts_kafka());
}

#[test]
#[ignore = "the suite kills one leader of Apache Kafka already: cargo xtask slow"]
fn getting_started_with_apache_kafka() {
    follow_some("web/manual/getting-started.md", Typed::starts_kafka);
}

#[test]
fn test_my_cluster() {
    follow("web/manual/test-my-cluster.md");
}

#[test]
fn check_a_restart() {
    follow("web/manual/check-a-restart.md");
}

#[test]
fn run_a_campaign() {
    follow("web/manual/run-a-campaign.md");
}

#[test]
fn test_every_build() {
    follow("web/manual/test-every-build.md");
}

#[test]
fn read_a_report() {
    follow("web/manual/read-a-report.md");
}

#[test]
fn file_a_ticket() {
    follow("web/manual/file-a-ticket.md");
}

#[test]
fn check_files() {
    follow("web/manual/check-files.md");
}

#[test]
fn input_formats() {
    follow("web/manual/input-formats.md");
}

#[test]
fn run_in_ci() {
    follow("web/manual/run-in-ci.md");
}

#[test]
fn history_format() {
    follow("web/manual/history-format.md");
}
