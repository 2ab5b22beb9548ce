//! Gives the report of an earlier release the form of today's, so that nothing else has to know the old forms. A report is evidence,
//! and bundles hold its hash, so this happens whenever one is read, and no file changes.

use crate::catalogue::sequences;
use crate::finding::diagram::{Diagram, Mark, Period, State};
use crate::finding::{Finding, Span};
use crate::phrases::{configuration, places_of};
use crate::promise::{Damage, Lack, Promise, PromiseResult, Results};
use crate::report::{Anomaly, Counts, Judgement, Report};
use crate::words::counted;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use std::cmp::Reverse;

/// What a headline said of its faults up to 0.5.0, and what it says now.
const HEADLINE: [(&str, &str); 2] = [
    (" fault witnessed, ", " fault seen to take effect, "),
    (" faults witnessed, ", " faults seen to take effect, "),
];

/// Enough of a report to tell that it needs no upgrade. An index reads thousands, and skipping is quicker than building their JSON.
#[derive(Deserialize)]
struct Glance {
    /// Present from 0.3.0 on.
    claims: Option<IgnoredAny>,
    /// Present in newer reports on clusters.
    promises: Option<IgnoredAny>,
    #[serde(default)]
    headline: String,
    #[serde(default)]
    model: String,
}

/// Reads a stored `report.json` of any release, as a [`Report`](crate::Report), as a part of one, or as plain JSON.
///
/// # Errors
/// If it is not JSON, or not a `T`.
pub fn read_stored<T: DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    let Glance { claims, promises, headline, model } = serde_json::from_slice(json)?;
    let lacks_results = promises.is_none() && ["kafka", sequences::MODEL].contains(&&*model);
    if claims.is_some() && !lacks_results && !HEADLINE.iter().any(|(old, _)| headline.contains(old))
    {
        return serde_json::from_slice(json);
    }
    let mut report = Value::Object(serde_json::from_slice(json)?);
    upgrade(&mut report);
    if lacks_results {
        add_results(&mut report);
    }
    serde_json::from_value(report)
}

/// Adds only what follows from the report itself. `report` is an object.
fn upgrade(report: &mut Value) {
    if let Some(Value::String(headline)) = report.get_mut("headline") {
        HEADLINE.iter().for_each(|(old, new)| *headline = headline.replace(old, new));
    }
    add_findings(report);
    if report["model"] == "kafka" && report["ledger"].is_null() && report["claims"].is_null() {
        add_places_and_diagrams(report);
        add_counts_as_note(report);
    }
}

/// Release 0.1.0 neither ordered the anomalies nor looked for causes. Each violation is then a finding with the anomaly's name as its
/// signature, as it is today wherever no cause is proved.
fn add_findings(report: &mut Value) {
    let is_violation = |one: &Value| one["judgement"] == "violation";
    let count = |one: &Value| one["violations"].as_u64().or(one["count"].as_u64()).unwrap_or(0);
    let anomalies = report["anomalies"].as_object().cloned().unwrap_or_default();
    let mut anomalies = Vec::from_iter(&anomalies);
    anomalies.sort_by_key(|(_, one)| {
        let cases = if is_violation(one) { count(one) } else { one["count"].as_u64().unwrap_or(0) };
        (!is_violation(one), one["judgement"] == "allowed", Reverse(cases))
    });
    if report["worst_first"].is_null() && !anomalies.is_empty() {
        report["worst_first"] = anomalies.iter().map(|(name, _)| name.as_str()).collect();
    }
    let findings = report["findings"].as_array().cloned().unwrap_or_default();
    anomalies.retain(|(_, one)| is_violation(one));
    if anomalies.is_empty() || findings.iter().any(is_violation) {
        return;
    }
    let why = "The release that wrote this report did not look for the cause.";
    let added = anomalies.into_iter().map(|(name, one)| {
        json!({"signature": name, "anomaly": name, "judgement": "violation", "count": count(one), "why": why, "chain": []})
    });
    report["findings"] = added.chain(findings).collect();
}

/// Up to 0.2.0, only the examples said where an anomaly was, and only its chain showed a finding.
fn add_places_and_diagrams(report: &mut Value) {
    let anomalies = report.get_mut("anomalies").and_then(Value::as_object_mut);
    for stored in anomalies.into_iter().flat_map(|all| all.values_mut()).filter(|it| it.is_object())
    {
        if let Ok(anomaly) = Anomaly::deserialize(&*stored)
            && anomaly.places.is_empty()
        {
            stored["places"] = json!(places_of(anomaly.listed_examples().iter()));
        }
    }
    let findings = report.get_mut("findings").and_then(Value::as_array_mut);
    for stored in findings.into_iter().flatten().filter(|it| it.is_object()) {
        if let Ok(finding) = Finding::deserialize(&*stored)
            && finding.diagram.is_none()
            && let Some(diagram) = diagram_of(&finding)
        {
            stored["diagram"] = json!(diagram);
        }
    }
}

fn diagram_of(finding: &Finding) -> Option<Diagram> {
    let mut diagram = Diagram::of_chain(&finding.chain);
    let Diagram { lanes, events, .. } = &mut diagram;
    // The last response that a client received shows the violation.
    events.iter_mut().rfind(|event| lanes[event.lane].client)?.mark = Mark::Damage;
    let position = |time: i64| {
        let before = events.iter().filter(|event| event.time.unwrap_or(0) < time).count();
        2 * before + usize::from(events.get(before).is_some_and(|event| event.time == Some(time)))
    };
    for node in &finding.nodes {
        let name = format!("broker {}", node.node);
        let Some(lane) = lanes.iter_mut().find(|lane| lane.name == name) else { continue };
        for &Span { from, to, epoch, down } in &node.spans {
            // The end of a leader was noticed only some time after its kill.
            let kills = finding.chain.iter().filter(|link| link.label.starts_with("kill"));
            let kills = kills.filter(|link| link.node == Some(node.node) && !down);
            let to = kills.filter_map(|link| link.time).filter(|at| *at > from).fold(to, i64::min);
            let (state, label) = match epoch {
                _ if down => (State::Down, "down".to_owned()),
                Some(epoch) => (State::Active, format!("leader, epoch {epoch}")),
                None => (State::Active, "leader".to_owned()),
            };
            lane.periods.push(Period { from: position(from), to: position(to), state, label });
        }
    }
    Some(diagram)
}

/// No ledger follows from the counts of a report up to 0.2.0, since they miss records that were lost after a read.
fn add_counts_as_note(report: &mut Value) {
    let Ok(counts) = Counts::deserialize(&report["counts"]) else { return };
    let note = format!(
        "The release that wrote this report kept no ledger. Of {}, {} were read at least once, {} were lost unread, and {} were not \
         read by the end. The places of anomalies are those of their examples. `perjury check --save` writes a new report.",
        counted(counts.acknowledged, "acknowledged record", "acknowledged records"),
        counts.acknowledged_read,
        report["confidence"]["lost"].as_u64().unwrap_or(0),
        counts.unseen,
    );
    if let Some(Value::Array(notes)) = report.get_mut("notes").filter(|_| counts.acknowledged > 0) {
        notes.push(note.into());
    }
}

/// Earlier releases gave promises no results. Findings prove which were broken, and a ledger what became of the records.
fn add_results(stored: &mut Value) {
    let Ok(report) = serde_json::from_value::<Report>(stored.clone()) else { return };
    if !(report.analyses.is_empty() && report.anomalies.is_empty()) {
        let unbroken = Results::new(|promise| {
            let why = "The release that wrote this report did not count its occasions.";
            by_ledger(&report, promise).unwrap_or(PromiseResult::not_tested(Lack::NotCounted, why))
        });
        stored["promises"] = json!(Results::of(&report, &unbroken));
    }
}

/// What the ledger and the contract of an earlier release prove of a promise that no finding broke.
fn by_ledger(report: &Report, promise: Promise) -> Option<PromiseResult> {
    let fates = report.ledger.as_ref()?.fates;
    let (anomaly, allowed) = match promise {
        Promise::Durability => ("lost-write", Damage { lost: fates.lost, ..Damage::default() }),
        Promise::NoDuplicates => {
            ("duplicate", Damage { duplicated: fates.duplicated, ..Damage::default() })
        }
        _ => return None,
    };
    let rule = report.contract.rules.iter().find(|rule| rule.anomaly == anomaly)?;
    let is_whole = !report
        .contract
        .options
        .iter()
        .any(|option| option.starts_with("--only") || option.starts_with("--ignore"));
    let is_legal = is_whole && report.violations().next().is_none();
    if rule.judgement != Judgement::Violation || (is_legal && !allowed.is_empty()) {
        let settings = vec![configuration(&report.contract.config)];
        return Some(PromiseResult::NotPromised { settings, allowed });
    }
    // An earlier release did not say which promise an open case was about.
    let is_decided = report.reasons.iter().all(|code| code.contains("fault"));
    (promise == Promise::Durability && is_whole && is_decided && allowed.is_empty())
        .then(|| PromiseResult::held(promise, fates.present))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::{Fates, Ledger};

    /// As release 0.2.0 or an earlier one wrote it.
    fn read(anomalies: &Value, findings: &Value) -> Report {
        let counts = Counts { acknowledged: 9, acknowledged_read: 7, ..Counts::default() };
        let report = json!({
            "schema": "perjury.report/1", "verdict": "invalid", "model": "kafka", "notes": [], "counts": counts,
            "headline": "INVALID · 2 of 3 faults witnessed, 2 leader kills", "anomalies": anomalies, "findings": findings,
        });
        read_stored(report.to_string().as_bytes()).unwrap()
    }

    #[test]
    fn violations_without_findings_become_findings_and_examples_become_places() {
        let anomaly = |judgement: &str, count: u64| {
            let example = json!({"sentence": "", "ops": [], "key": "a-0", "offset": 5});
            json!({"count": count, "judgement": judgement, "examples": [example]})
        };
        let anomalies = json!({
            "availability-gap": anomaly("allowed", 50), "duplicate": anomaly("violation", 3),
            "poll-skip": anomaly("violation", 40), "unseen": anomaly("unspecified", 9),
        });
        let report = read(&anomalies, &json!([]));
        assert_eq!(report.worst_first, ["poll-skip", "duplicate", "unseen", "availability-gap"]);
        let found = report.findings.iter().map(|one| (one.signature.as_str(), one.count));
        assert_eq!(Vec::from_iter(found), [("poll-skip", 40), ("duplicate", 3)]);
        let place = &report.anomalies["duplicate"].places[0];
        assert_eq!((place.key.as_str(), &place.offsets.ranges[..]), ("a-0", &[[5, 5]][..]));
        assert_eq!(report.headline, "INVALID · 2 of 3 faults seen to take effect, 2 leader kills");
        assert!(report.notes[0].contains("Of 9 acknowledged records, 7 were read"));
    }

    #[test]
    fn a_chain_becomes_a_diagram_in_which_a_leader_ends_at_its_kill() {
        let finding = json!({
            "signature": "early", "anomaly": "lost-write", "judgement": "violation", "count": 1, "why": "",
            "chain": [
                {"step": "acknowledged", "time": 10, "node": 1, "process": 7, "label": "", "text": ""},
                {"step": "fault", "time": 20, "node": 1, "label": "kill", "text": ""},
                {"step": "elected", "time": 5000, "node": 2, "label": "", "text": ""},
                {"step": "read", "time": 5001, "node": 2, "process": 8, "label": "", "text": ""},
            ],
            "nodes": [{"node": 1, "spans": [{"from": 0, "to": 900, "epoch": 0, "down": false}]}],
        });
        let diagram = read(&json!({}), &json!([finding])).findings.remove(0).diagram.unwrap();
        let lanes = Vec::from_iter(diagram.lanes.iter().map(|lane| lane.name.as_str()));
        assert_eq!(lanes, ["client 7", "broker 1", "broker 2", "client 8"]);
        let events = diagram.events.iter().map(|one| (one.lane, one.from, one.mark));
        assert_eq!(
            Vec::from_iter(events),
            [
                (0, Some(1), Mark::Plain),
                (1, None, Mark::Fault),
                (2, None, Mark::Plain),
                (3, Some(2), Mark::Damage)
            ]
        );
        let led = Period { from: 0, to: 3, state: State::Active, label: "leader, epoch 0".into() };
        assert_eq!(diagram.lanes[1].periods, [led]);
    }

    #[test]
    fn promises_get_only_the_results_that_the_report_proves() {
        let words = |judgement: &str, lost: u64, reasons: &[&str], anomalies: Value| {
            let fates = Fates { acknowledged: 9, present: 9 - lost, lost, ..Fates::default() };
            let rules = json!([{"anomaly": "lost-write", "judgement": judgement, "rule": ""}]);
            let report = json!({
                "schema": "perjury.report/1", "verdict": "valid", "model": "kafka", "claims": [], "reasons": reasons,
                "ledger": Ledger { fates, partitions: Vec::new() }, "analyses": {"lost-write": "valid"},
                "contract": {"name": "kafka", "config": {}, "rules": rules}, "anomalies": anomalies,
            });
            read_stored::<Report>(report.to_string().as_bytes()).unwrap().promises.in_brief()
        };
        let torn =
            json!({"torn-transaction": {"count": 9, "violations": 9, "judgement": "violation"}});
        assert_eq!(words("violation", 0, &[], json!({})), "Kept: durability. 18 were not tested.");
        assert_eq!(words("violation", 0, &["claim-missing"], json!({})), "19 were not tested.");
        assert_eq!(
            words("allowed", 2, &[], json!({})),
            "Not promised: durability. 18 were not tested."
        );
        assert_eq!(
            words("violation", 2, &[], torn),
            "Broken: atomic transactions. 18 were not tested."
        );
    }

    #[test]
    fn a_report_of_today_stays_as_it_is() {
        for model in ["kafka", "list-append"] {
            let report = Report::blank(model, 1, 2);
            assert_eq!(
                read_stored::<Report>(json!(report).to_string().as_bytes()).unwrap(),
                report
            );
        }
    }
}
