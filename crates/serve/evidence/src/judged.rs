//! The claimed result of a history, for comparison with a new check.

use perjury_checker::Report;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

/// What two checks must agree on: the verdict, why it is unknown, and how often each anomaly occurs and is a violation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// `valid`, `invalid` or `unknown`.
    pub verdict: String,
    /// Reason codes of an unknown verdict.
    pub reasons: Vec<String>,
    /// Each anomaly with its cases and how many of them are violations.
    pub anomalies: BTreeMap<String, (u64, u64)>,
}

impl Outcome {
    /// The outcome of this report.
    pub fn of(report: &Report) -> Outcome {
        let count = |a: &perjury_checker::report::Anomaly| (a.count, a.violations);
        Outcome {
            verdict: report.verdict.to_string(),
            reasons: report.reasons.clone(),
            anomalies: report.anomalies.iter().map(|(n, a)| (n.clone(), count(a))).collect(),
        }
    }

    /// The outcome that a report of any version states; `None` if it is not a report.
    pub(crate) fn stated(report: &Value) -> Option<Outcome> {
        let counts = |(name, a): (&String, &Value)| {
            Some((name.clone(), (a["count"].as_u64()?, a["violations"].as_u64()?)))
        };
        Some(Outcome {
            verdict: report["verdict"].as_str()?.to_owned(),
            reasons: Vec::deserialize(&report["reasons"]).ok()?,
            anomalies: report["anomalies"]
                .as_object()?
                .iter()
                .map(counts)
                .collect::<Option<_>>()?,
        })
    }

    /// Whether this anomaly breaks a promise.
    pub(crate) fn is_violated(&self, anomaly: &str) -> bool {
        self.anomalies.get(anomaly).is_some_and(|(_, violations)| *violations > 0)
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.verdict)?;
        let anomalies: Vec<String> =
            self.anomalies.iter().map(|(name, (count, _))| format!("{name} × {count}")).collect();
        let all: Vec<&str> = self
            .reasons
            .iter()
            .map(String::as_str)
            .chain(anomalies.iter().map(String::as_str))
            .collect();
        if all.is_empty() { Ok(()) } else { write!(f, " ({})", all.join(", ")) }
    }
}
