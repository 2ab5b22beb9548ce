//! A report as JSON. There, the first example of a finding carries the finding's harm and remedy.
//!
//! Only this module knows that: it moves them into the examples when a report is written, and back when one is read. `Report`
//! derives the rest as the inherent functions `Report::serialize` and `Report::deserialize`, which nothing else may call.

use crate::finding::{Dump, Finding};
use crate::harm::{Harm, belongs};
use crate::party::AtFault;
use crate::report::{Anomaly, Example, Owner, Report};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::mem::take;

/// The fields that follow an example's common ones.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "only its schema is used")]
pub(crate) struct FurtherFields {
    #[schemars(flatten)]
    more: Map<String, Value>,
    /// The error that brokers logged at the time of a crash or a stall, as `CLASS in PLACE`.
    #[schemars(skip_serializing_if = "Option::is_none")]
    logged: Option<String>,
    /// What its finding did. Only the first example of a finding has it, and only in a report on a history of Kafka.
    #[schemars(skip_serializing_if = "Option::is_none")]
    harm: Option<HarmJson>,
    /// The signature of its finding, or null if it is in none; absent if one finding has all cases of the anomaly.
    #[schemars(skip_serializing_if = "Option::is_none")]
    finding: Option<Owner>,
    /// What to change in an application. Only the first example of a finding has it, unless the anomaly begins with that example.
    #[schemars(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
}

/// What one finding did, counted over all its cases, and whose fault it is.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Harm")]
struct HarmJson {
    #[serde(flatten)]
    harm: Harm,
    /// Whose fault it is. Only violations in Perjury's own runs have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    at_fault: Option<AtFault>,
    /// The batches of its first case, as the brokers had stored them when the run ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    segments: Vec<Dump>,
    /// Whether its steps come from a capture of the requests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    captured: bool,
}

impl Serialize for Report {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        to_value(self).map_err(serde::ser::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Report {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        from_value(Value::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// This and [`from_value`] are not generic, so that the large derived code is compiled once, and not in every crate that has a report.
fn to_value(report: &Report) -> serde_json::Result<Value> {
    Report::serialize(&written(report.clone()), serde_json::value::Serializer)
}

fn from_value(json: Value) -> serde_json::Result<Report> {
    Report::deserialize(json).map(read)
}

/// The report with everything in `more` that the derived code skips. The order of the steps is that of the fields in JSON.
fn written(mut report: Report) -> Report {
    let Report { anomalies, findings, .. } = &mut report;
    examples(anomalies).for_each(|one| put(&mut one.more, "logged", one.logged.as_ref()));
    for finding in &mut *findings {
        let Some(first) = first_example(anomalies, finding) else { continue };
        let harm = finding.harm.take().map(|harm| HarmJson {
            harm,
            at_fault: finding.at_fault.take(),
            segments: take(&mut finding.segments),
            captured: finding.captured,
        });
        put(&mut first.more, "harm", harm);
    }
    examples(anomalies).for_each(|one| put(&mut one.more, "finding", one.finding.as_ref()));
    for finding in &*findings {
        let Some(first) = first_example(anomalies, finding) else { continue };
        put(&mut first.more, "remedy", finding.remedy.as_ref());
    }
    report
}

/// The inverse of [`written`].
fn read(mut report: Report) -> Report {
    let Report { anomalies, findings, .. } = &mut report;
    for example in examples(anomalies) {
        example.logged = remove(&mut example.more, "logged");
        example.finding = remove(&mut example.more, "finding");
    }
    for finding in findings {
        let Some(first) = first_example(anomalies, finding) else { continue };
        finding.remedy = remove(&mut first.more, "remedy");
        if let Some(HarmJson { harm, at_fault, segments, captured }) =
            remove(&mut first.more, "harm")
        {
            (finding.harm, finding.at_fault) = (Some(harm), at_fault);
            (finding.segments, finding.captured) = (segments, captured);
        }
    }
    report
}

fn examples(anomalies: &mut BTreeMap<String, Anomaly>) -> impl Iterator<Item = &mut Example> {
    anomalies.values_mut().flat_map(|anomaly| &mut anomaly.examples)
}

fn first_example<'a>(
    anomalies: &'a mut BTreeMap<String, Anomaly>,
    finding: &Finding,
) -> Option<&'a mut Example> {
    anomalies.get_mut(&finding.anomaly)?.examples.iter_mut().find(|one| belongs(one, finding))
}

fn put(fields: &mut Map<String, Value>, name: &str, value: Option<impl Serialize>) {
    fields.extend(value.map(|value| (name.to_owned(), json!(value))));
}

/// A field of another shape stays where it is, so that it is not lost.
fn remove<T: DeserializeOwned>(fields: &mut Map<String, Value>, name: &str) -> Option<T> {
    let value = T::deserialize(fields.get(name)?).ok()?;
    fields.shift_remove(name);
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::party::Party;

    /// A report with one anomaly of these examples, and the findings `a` and `b`.
    fn report_with(examples: &Value) -> Value {
        let finding = |signature| json!({"signature": signature, "anomaly": "duplicate", "judgement": "violation", "count": 1, "why": "", "chain": []});
        json!({
            "schema": "perjury.report/1",
            "verdict": "invalid",
            "anomalies": {"duplicate": {"count": 3, "judgement": "violation", "examples": examples}},
            "findings": [finding("a"), finding("b")],
        })
    }

    #[test]
    fn a_finding_gets_what_its_first_example_carries_and_gives_it_back() {
        let mut harm = json!(Harm { records_duplicated: 7, ..Harm::default() });
        harm["at_fault"] = json!({"party": "client", "library": "KafkaJS", "evidence": "the wire"});
        harm["segments"] = json!([{"key": "t-0", "brokers": [1], "lines": ["baseOffset: 3"]}]);
        harm["captured"] = true.into();
        let examples = json!([
            {"sentence": "", "ops": [], "finding": null},
            {"sentence": "", "ops": [], "ms": 5, "logged": "E in P", "harm": harm, "finding": "b", "remedy": "Retry."},
            {"sentence": "", "ops": [], "finding": "a"},
        ]);
        let report: Report = serde_json::from_value(report_with(&examples)).unwrap();

        let [a, b] = &report.findings[..] else { panic!("{report:?}") };
        assert_eq!((&a.harm, &a.at_fault, &a.remedy), (&None, &None, &None));
        assert_eq!(b.harm.as_ref().map(|harm| harm.records_duplicated), Some(7));
        assert_eq!(b.at_fault.as_ref().and_then(|who| who.party), Some(Party::Client));
        assert_eq!((b.segments.len(), b.captured, b.remedy.as_deref()), (1, true, Some("Retry.")));
        let read = &report.anomalies["duplicate"].examples;
        assert_eq!(read[0].finding, Some(Owner::Nobody));
        assert_eq!(read[1].logged.as_deref(), Some("E in P"));
        assert_eq!(json!(read[1].more), json!({"ms": 5}));

        let written = json!(report);
        assert_eq!(written["anomalies"]["duplicate"]["examples"].to_string(), examples.to_string());
        assert_eq!(written["findings"], report_with(&examples)["findings"]);
    }

    #[test]
    fn a_field_of_another_shape_is_kept() {
        let examples = json!([{"sentence": "", "ops": [], "harm": "much", "logged": 3}]);
        let report: Report = serde_json::from_value(report_with(&examples)).unwrap();
        assert_eq!(report.findings[0].harm, None);
        assert_eq!(json!(report)["anomalies"]["duplicate"]["examples"], examples);
    }
}
