//! The report as SARIF 2.1.0: one result for each anomaly. Its location is the line of the history where its first case
//! begins; the other events are listed in the message and in the properties. A harmless observation is a result of the kind `informational`.

use super::origin::Origin;
use super::{is_harmless, plain};
use perjury_report::report::{Anomaly, Judgement, Report};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The artifact that every result points to: results belong to the history stored next to the report.
const HISTORY: &str = "history.jsonl";

const SCHEMA: &str = "https://json.schemastore.org/sarif-2.1.0.json";

/// The report as a SARIF log, in JSON.
pub(crate) fn sarif(report: &Report, origin: &Origin) -> String {
    format!("{:#}\n", log(report, origin))
}

fn log(report: &Report, origin: &Origin) -> Value {
    let mut run = json!({
        "tool": { "driver": {
            "name": "perjury",
            "version": env!("CARGO_PKG_VERSION"),
            "rules": rules(report),
        }},
        "results": results(report),
        "properties": {
            "verdict": report.verdict,
            "reasons": report.reasons,
            "answer": report.answer,
            "ledger": report.ledger.as_ref().map(|ledger| ledger.fates),
            "seed": origin.seed,
            "cluster": origin.cluster,
            "versions": origin.versions.iter().cloned().collect::<BTreeMap<_, _>>(),
            "bundle": origin.bundle,
        },
    });
    if let Some(id) = &origin.run {
        run["automationDetails"] = json!({ "id": id });
    }
    json!({ "$schema": SCHEMA, "version": "2.1.0", "runs": [run] })
}

fn rules(report: &Report) -> Vec<Value> {
    report
        .by_severity()
        .iter()
        .map(|(name, anomaly)| {
            let help = perjury_report::catalogue::entry(name).map_or("", |e| e.advice);
            json!({
                "id": name,
                "shortDescription": { "text": anomaly.title },
                "fullDescription": { "text": anomaly.rule },
                "help": { "text": help },
            })
        })
        .collect()
}

fn results(report: &Report) -> Vec<Value> {
    report
        .by_severity()
        .iter()
        .enumerate()
        .map(|(index, (name, anomaly))| {
            let first = anomaly.examples.first();
            let text = first.map_or_else(|| anomaly.title.clone(), |e| plain(&e.sentence));
            json!({
                "ruleId": name,
                "ruleIndex": index,
                "kind": if is_harmless(anomaly) { "informational" } else { "fail" },
                "level": level(anomaly),
                "message": { "text": text },
                "locations": [{
                    "physicalLocation": {
                        "artifactLocation": { "uri": HISTORY },
                        "region": region(anomaly),
                    },
                }],
                "occurrenceCount": anomaly.count,
                "properties": {
                    "judgement": anomaly.judgement,
                    "events": first.map(|e| &e.ops),
                },
            })
        })
        .collect()
}

/// The line of the first event of the first case, or that of the header. GitHub's code scanning asks for all four figures.
fn region(anomaly: &Anomaly) -> Value {
    let event = anomaly.examples.first().and_then(|example| example.ops.first());
    let line = event.map_or(1, |index| index + 2);
    json!({ "startLine": line, "startColumn": 1, "endLine": line + 1, "endColumn": 1 })
}

fn level(anomaly: &Anomaly) -> &'static str {
    match anomaly.judgement {
        // SARIF allows no other level for what is not a failure (3.27.10).
        _ if is_harmless(anomaly) => "none",
        Judgement::Violation => "error",
        Judgement::Unspecified => "warning",
        Judgement::Allowed => "note",
    }
}
