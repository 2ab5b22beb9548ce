//! The manual's reference pages, which are generated from the code. A test that finds its page stale writes it anew and fails.

mod anomalies;
mod causes;
mod commands;
mod faults;
mod history;
mod limits;
mod responses;
mod schema;

use std::path::{Path, PathBuf};

fn manual() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../web/manual")
}

/// Writes a page anew if it is stale, and returns whether it was.
fn renew(file: &str, title: &str, text: &str) -> bool {
    let path = manual().join(file);
    let origin = "This page is generated from the code: `cargo xtask test` renews it.";
    let page = format!("# {title}\n\n{}\n\n---\n\n{origin}\n", text.trim());
    let is_stale = !std::fs::read_to_string(&path).is_ok_and(|known| known == page);
    if is_stale {
        std::fs::write(&path, page).unwrap();
    }
    is_stale
}

fn expect_current(file: &str, title: &str, text: &str) {
    let is_stale = renew(file, title, text);
    assert!(!is_stale, "web/manual/{file} was stale and is written anew: look at the difference");
}

/// A doc comment or help text on one line, with Markdown's signs kept as text outside its code spans.
fn prose(text: &str) -> String {
    // Rustdoc's links lead nowhere here.
    let text = text.replace("[`", "`").replace("`]", "`");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut escaped = String::new();
    let mut is_code = false;
    for sign in text.chars() {
        is_code ^= sign == '`';
        if !is_code && matches!(sign, '<' | '*' | '\\' | '~' | '$') {
            escaped.push('\\');
        }
        escaped.push(sign);
    }
    escaped
}

fn table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let row = |cells: [String; N]| {
        format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
    };
    let rows: String = rows.into_iter().map(row).collect();
    format!("{}{}|\n{rows}\n", row(head.map(String::from)), "|---".repeat(N))
}

#[test]
fn commands() {
    expect_current("commands.md", "Commands", &commands::page());
}

#[test]
fn anomalies() {
    expect_current("anomalies.md", "Anomalies", &anomalies::page());
}

#[test]
fn faults_and_workloads() {
    expect_current("faults-and-workloads.md", "Faults, workloads and promises", &faults::page());
}

#[test]
fn history_fields() {
    expect_current("history-fields.md", "The fields of a history", &history::page());
}

#[test]
fn responses() {
    expect_current(
        "protocol-fields.md",
        "What the workload protocol does not compare",
        &responses::page(),
    );
}

#[test]
fn limits() {
    expect_current("limits.md", "Limits", &limits::page());
}

#[test]
fn plan_files() {
    let lead = "A plan file is TOML, and describes the runs of [a campaign](run-a-campaign.md). `perjury campaign schema` prints \
                this page as a JSON Schema, for editors.\n\n\
                You can write a key with dashes or with underscores. The aliases of an option also work as keys. For example, \
                `--duration` is an alias of `--time-limit`, so in `[run]` you can write `duration = \"5s\"` instead of \
                `time_limit = \"5s\"`.";
    let plan = perjury_campaign::plan_schema();
    let types = schema::page(&plan, &plan["$defs"]);
    expect_current("plan-files.md", "Plan files", &format!("{lead}\n\n{types}"));
}

#[test]
fn report_json() {
    let lead = "This page describes the report that `--output json` prints and that each run directory contains. [Read a \
          report](read-a-report.md) says where to begin. Ignore \
                fields that you do not know. `/openapi.json` of `perjury serve` has the same types as JSON Schemas.";
    let all = &perjury_server::openapi().unwrap()["components"]["schemas"];
    let types = schema::page(&all["Report"], all);
    expect_current("report-json.md", "report.json", &format!("{lead}\n\n{types}"));
}

#[test]
fn signs_of_markdown_stay_text() {
    assert_eq!(
        prose("store/<name>\n or `<a>`, see [`Plan`]"),
        "store/\\<name> or `<a>`, see `Plan`"
    );
    assert_eq!(table(["a"], [["`x|y`".to_owned()]]), "| a |\n|---|\n| `x\\|y` |\n\n");
}
