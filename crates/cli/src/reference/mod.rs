//! The manual's reference pages, which are generated from the code. A test that finds its page stale writes it anew and fails.

mod anomalies;
mod commands;
mod schema;

use std::path::Path;

fn expect_current(file: &str, title: &str, text: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../web/manual").join(file);
    let origin = "This page is generated from the code: `cargo xtask test` renews it.";
    let page = format!("# {title}\n\n{}\n\n---\n\n{origin}\n", text.trim());
    if !std::fs::read_to_string(&path).is_ok_and(|known| known == page) {
        std::fs::write(&path, page).unwrap();
        panic!("web/manual/{file} was stale and is written anew: look at the difference");
    }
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
fn causes() {
    use perjury_report::catalogue::{brief, published::Published};
    let lead = "A finding is named after its cause, if its history proves one. `--known` and `perjury explain` take these names. Causes in \
                clusters come first, then those in [applications](applications.md).";
    let link = |name| {
        Published::of(name).map(|bug| format!("[published]({})", bug.link)).unwrap_or_default()
    };
    let rows = brief::all().map(|(name, text)| [format!("`{name}`"), prose(text), link(name)]);
    expect_current(
        "causes.md",
        "Causes",
        &format!("{lead}\n\n{}", table(["cause", "what happened", "known bug"], rows)),
    );
}

#[test]
fn faults_and_workloads() {
    let faults = perjury_history::FaultType::described()
        .map(|(name, text)| [format!("`{name}`"), prose(text)]);
    let workloads = perjury_run::Workload::ALL
        .map(|one| one.describe())
        .map(|one| [format!("`{}`", one.name), prose(one.what), prose(one.needs)]);
    let promises =
        perjury_run::Promise::ALL.map(|one| [one.name().to_owned(), prose(one.meaning())]);
    let text = format!(
        "## Faults\n\n[Clusters and faults](clusters-and-faults.md#faults) says what each needs.\n\n{}## Workloads\n\n{}## Promises\n\n\
         These are the rows of [an audit's scorecard](audit.md).\n\n{}",
        table(["fault", "what happens"], faults),
        table(["workload", "what clients do", "needs"], workloads),
        table(["promise", "meaning"], promises)
    );
    expect_current("faults-and-workloads.md", "Faults, workloads and promises", &text);
}

#[test]
fn plan_files() {
    let lead = "A plan file is TOML, and describes the runs of [a campaign](run-a-campaign.md). `perjury campaign schema` prints \
                this page as a JSON Schema, for editors.";
    let plan = perjury_campaign::plan_schema();
    let types = schema::page(&plan, &plan["$defs"]);
    expect_current("plan-files.md", "Plan files", &format!("{lead}\n\n{types}"));
}

#[test]
fn report_json() {
    let lead = "What `--output json` prints and a run directory holds. [Read a report](read-a-report.md) says where to begin. Later \
                releases may add fields and remove none. `/openapi.json` of `perjury serve` has the same types as JSON Schemas.";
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
