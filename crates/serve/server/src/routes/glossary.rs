//! What each anomaly means, with an example from the corpus.

use axum::Json;
use perjury_checker::{GlossaryEntry, glossary as entries};
use rust_embed::RustEmbed;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use std::sync::LazyLock;

/// The golden corpus: one small history per claim, in a folder named after the anomaly that it shows.
#[derive(RustEmbed)]
#[folder = "../../../histories"]
struct Corpus;

/// A small history that shows the anomaly.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[schemars(rename = "GlossaryExample")]
struct Shown {
    /// Its path below `histories`.
    file: String,
    /// The history.
    jsonl: String,
}

/// The explanation of one anomaly.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[schemars(rename = "GlossaryEntry")]
pub(crate) struct Explained {
    /// Its name.
    name: &'static str,
    /// Its name in plain words.
    title: &'static str,
    /// Who defines it under this name: `queue` (Jepsen's `tests.kafka`), `transactions` (Elle) or `promises` (Perjury).
    group: &'static str,
    /// What it is.
    what: &'static str,
    /// How it affects an application.
    why: &'static str,
    /// How it is found.
    how: &'static str,
    /// What is promised, and which configuration promises less.
    contract: String,
    /// What usually causes it, most likely first.
    causes: Vec<&'static str>,
    /// What to do.
    actions: Vec<&'static str>,
    /// Where it is defined and described.
    source: &'static str,
    /// The smallest history of the golden corpus that shows it.
    example: Option<Shown>,
}

/// Every anomaly, the worst first.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct Glossary {
    anomalies: Vec<Explained>,
}

static GLOSSARY: LazyLock<Glossary> =
    LazyLock::new(|| Glossary { anomalies: entries().into_iter().map(explained).collect() });

/// Every anomaly: what it is, why it is bad, how it is found, likely causes, what to do.
#[utoipa::path(get, path = "/glossary", tag = "runs",
    responses((status = 200, description = "every anomaly", body = Glossary)))]
pub(crate) async fn glossary() -> Json<&'static Glossary> {
    Json(&GLOSSARY)
}

fn explained(entry: GlossaryEntry) -> Explained {
    Explained {
        name: entry.name,
        title: entry.title,
        group: entry.group,
        what: entry.what,
        why: entry.why,
        how: entry.how,
        contract: entry.contract,
        causes: entry.causes.to_vec(),
        actions: entry.actions,
        source: entry.source,
        example: example(entry.name),
    }
}

/// How the names of the corpus' judgements end.
const EXPECTED: &str = ".expected.json";

/// The shortest history of the anomaly's folder whose expectation names it.
fn example(name: &str) -> Option<Shown> {
    let prefix = format!("{name}/");
    let files = Corpus::iter().filter(|f| f.starts_with(&prefix) && !f.ends_with(EXPECTED));
    let shown = files.filter(|file| shows(file, name)).filter_map(|file| {
        let content = Corpus::get(&file)?;
        let jsonl = String::from_utf8(content.data.into_owned()).ok()?;
        Some(Shown { file: file.into_owned(), jsonl })
    });
    // The native form before those of other recorders.
    shown.min_by_key(|s| (!s.file.ends_with(".jsonl"), s.jsonl.len(), s.file.clone()))
}

fn shows(file: &str, anomaly: &str) -> bool {
    let read = || -> Option<bool> {
        let expected = format!("{}{EXPECTED}", file.rsplit_once('.')?.0);
        let expected: Value = serde_json::from_slice(&Corpus::get(&expected)?.data).ok()?;
        Some(expected["anomalies"].get(anomaly).is_some())
    };
    read().unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_anomalies_are_shown_by_a_history() {
        let all = &GLOSSARY.anomalies;
        let lost = all.iter().find(|e| e.name == "lost-write").unwrap();
        assert!(lost.example.as_ref().unwrap().jsonl.contains("\"send\""));
        let shown = all.iter().filter(|e| e.example.is_some()).count();
        assert!(shown * 4 > all.len() * 3, "{shown} of {}", all.len());
    }
}
