//! The small files of a bundle.

use crate::prepared::Prepared;
use perjury_checker::Report;
use perjury_history::Header;
use perjury_privacy::LEFT_OUT;
use perjury_render::{self as render, Export};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt::Write;

/// How many ranges of damaged offsets get a command that reads them from the cluster.
const KCAT_MAX: usize = 24;
/// The name by which a bundle is called in the commands inside it.
const BUNDLE: &str = "BUNDLE.zip";

/// The program that makes bundles: its version, and the hash of its checker's sources.
pub(crate) fn tool() -> String {
    format!("perjury {} (checker {})", env!("CARGO_PKG_VERSION"), env!("PERJURY_CHECKER"))
}

/// The report on a history that is in evidence. What is private has been left out of that, or the user chose to include it.
pub(crate) fn export<'r>(run: &str, report: &'r Report, header: &Header) -> Export<'r> {
    let mut export = Export::unfiltered(report, header);
    export.origin.run = Some(run.to_owned());
    export
}

/// The member with the signature of the finding that a bundle is about.
pub(crate) const FINDING: &str = "finding.txt";

/// The report in the forms that people read: name and content. The tickets tell the `finding` with this signature.
pub(crate) fn renderings(
    run: &str,
    report: &Report,
    header: &Header,
    finding: Option<&str>,
) -> [(String, String); 3] {
    let focused = crate::ticket::with_first(report, finding);
    let mut export = export(run, &focused, header);
    export.origin.bundle = Some(BUNDLE.into());
    [
        ("report.md".to_owned(), export.markdown()),
        ("report.jira.txt".to_owned(), export.jira()),
        ("report.txt".to_owned(), render::text(report)),
    ]
}

/// All texts: name and content. Commands in them call the bundle by a name that the reader replaces.
pub(crate) fn texts(prepared: &Prepared) -> Vec<(String, Vec<u8>)> {
    let header = &prepared.header;
    let schedule = json!({
        "planned": prepared.plan["schedule"],
        "injected": prepared.report.availability.faults,
    });
    let config = json!({
        "promised": header["config"],
        "cluster": header["cluster"],
        "client": prepared.plan["client"],
        "topic": prepared.plan["topic"],
    });
    let seed = header["seed"].as_u64().map_or_else(|| "none recorded".into(), |s| s.to_string());
    let versions =
        json!({"evidence": tool(), "run": header["versions"], "history_format": header["format"]});
    let mut texts = vec![("README.txt".to_owned(), readme(prepared))];
    let finding = prepared
        .focus
        .as_ref()
        .and_then(|one| one.finding(&prepared.report))
        .map(|one| one.signature.as_str());
    texts.extend(renderings(&prepared.id, &prepared.report, &prepared.history.header, finding));
    texts.extend(finding.map(|signature| (FINDING.to_owned(), format!("{signature}\n"))));
    texts.extend([
        ("reproduce.txt".to_owned(), reproduce(prepared)),
        ("plan.json".to_owned(), pretty(&prepared.plan)),
        ("schedule.json".to_owned(), pretty(&schedule)),
        ("seed.txt".to_owned(), format!("{seed}\n")),
        ("versions.json".to_owned(), pretty(&versions)),
        ("config.json".to_owned(), pretty(&config)),
    ]);
    texts.extend(logs(prepared));
    texts.into_iter().map(|(name, text)| (name, render::inert(&text).into_bytes())).collect()
}

/// Pretty-printed JSON, ending with a newline.
pub(crate) fn pretty(value: &Value) -> String {
    format!("{value:#}\n")
}

/// What each node printed around the anomaly, one file per node.
fn logs(prepared: &Prepared) -> Vec<(String, String)> {
    let mut files: BTreeMap<String, String> = BTreeMap::new();
    for line in &prepared.lines {
        let text = files.entry(format!("logs/node-{}.log", line.line.node)).or_default();
        let at = line.line.at.map_or_else(String::new, |at| format!("{} ", at.to_rfc3339()));
        let seconds = line.t.map_or_else(|| "-".into(), seconds);
        let _ = writeln!(text, "{at}[{seconds}] {}", line.line.text);
    }
    files.into_iter().collect()
}

/// Nanoseconds since the start of the run, in seconds: `12.345678 s`.
fn seconds(ns: i64) -> String {
    let us = ns.unsigned_abs() / 1000;
    let sign = if ns < 0 { "-" } else { "" };
    format!("{sign}{}.{:06} s", us / 1_000_000, us % 1_000_000)
}

fn reproduce(prepared: &Prepared) -> String {
    let mut out = String::from("# Check this bundle again, from the file alone:\n");
    let _ = writeln!(out, "perjury verify {BUNDLE}");
    out.push_str("\n# Check the history again, both whole and shrunk to the anomaly:\n");
    let options = prepared.judged.arguments();
    let _ = writeln!(out, "perjury check history.jsonl{options}");
    if prepared.shrunk.is_some() {
        let _ = writeln!(out, "perjury check shrunk.jsonl{options}");
    }
    let plan = prepared.plan.to_string();
    let is_whole =
        !prepared.redaction.hosts && !plan.contains(LEFT_OUT) && !plan.contains("<path>");
    if !prepared.plan.is_null() && is_whole {
        out.push_str(
            "\n# Run the same plan again: the same operations and faults under the same seed.\n",
        );
        let _ = writeln!(out, "perjury replay {BUNDLE}");
    }
    let damage = render::kcat(&prepared.report, KCAT_MAX);
    if !damage.is_empty() {
        out.push_str(
            "\n# Inspect the damage, if the cluster is still running. Set B to its bootstrap servers.\n",
        );
        out.push_str("export B=localhost:9092\n");
        damage.iter().for_each(|line| {
            let _ = writeln!(out, "{line}");
        });
    }
    out
}

fn readme(prepared: &Prepared) -> String {
    let mut out = String::new();
    let _ = writeln!(out, "{}\n", prepared.report.headline);
    if let Some(answer) = &prepared.report.answer {
        let more = answer.remedy.iter().chain(&answer.availability);
        let sentences: Vec<&str> =
            [&answer.records].into_iter().chain(more).map(|s| &**s).collect();
        let _ = writeln!(out, "{}\n", sentences.join(" "));
    }
    for (i, sentence) in prepared.report.story.iter().enumerate() {
        let _ = writeln!(out, "{}. {}", i + 1, sentence.text);
    }
    let mut redacted = if prepared.redaction.is_none() {
        "No record, topic or host has a pseudonym. Passwords and other secrets are removed."
            .to_owned()
    } else {
        format!(
            "Redacted: {}. The same pseudonym stands for the same original everywhere.",
            prepared.redaction.names().join(", ")
        )
    };
    if prepared.filter.withholds_files() {
        redacted.push_str("\nCommand lines, the output of the user's programs and private properties are left out.");
    }
    if prepared.filter.withholds_logs() {
        redacted.push_str(
            "\nSo are logs/ and nodes/. Evidence that is made with --include-private has them.",
        );
    }
    let shrunk = match (&prepared.shrunk, &prepared.focus) {
        (Some(shrunk), Some(focus)) => format!(
            "shrunk.jsonl     {} of {} events that still show {}\n",
            shrunk.history.len(),
            prepared.history.len(),
            focus.anomaly
        ),
        _ => String::new(),
    };
    let _ = write!(
        out,
        "
This is the evidence of run {}, made by {}.
{about}
It holds every operation of every client, every response, and every fault. In the history an
operation is invoked and ends as ok (it happened), fail (it did not) or info (it timed out, or
its outcome is unknown for another reason).
{redacted}

{originals}
report.html      everything in one page; opens in any browser, without network
report.md        the ticket for the finding in finding.txt (report.jira.txt: in Jira's markup)
report.json      the checker's report as data
history.jsonl    all {} events, one per line
{shrunk}reproduce.txt    commands: check again, run again, inspect the damage
plan.json        the plan; seed.txt, schedule.json, versions.json, config.json: its parts
logs/            what the brokers logged; of 20,000 lines or more, those around the finding
nodes/           the brokers' configurations
manifest.json    a SHA-256 of every file, and what was concluded

To verify it you need only this file and the program: perjury verify {BUNDLE} checks
every hash, checks the history again and compares the verdicts. Without the program, compare
the sha256sum of each file with manifest.json.
",
        prepared.id,
        tool(),
        prepared.history.len(),
        about = render::ABOUT,
        originals = prepared.originals.explanation(),
    );
    out
}
