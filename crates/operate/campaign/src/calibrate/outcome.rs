//! The outcome of one calibration run.

use super::design::Trial;
use super::detect::{Detection, detect};
use super::files::RUNS;
use super::recount::{ledger_differences, recount};
use perjury_checker::{Judgement, Report};
use perjury_store::RunDir;
use perjury_testbed::Bug;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The outcome of one run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Outcome {
    /// The run's key; see [`Trial::key`].
    pub key: String,
    /// The bug that was switched on; none for a clean run.
    pub bug: Option<Bug>,
    /// The workload.
    pub workload: String,
    /// The fault.
    pub fault: String,
    /// The fault's target.
    pub target: String,
    /// The seed.
    pub seed: u64,
    /// `invalid`, `valid` or `unknown`; `none` for a run without a report.
    pub verdict: String,
    /// The violations, with their cases.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub anomalies: BTreeMap<String, u64>,
    /// The causes that the report proves, the one of the worst violation first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<String>,
    /// The signature of the worst finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signature: Option<String>,
    /// What was reported without being a violation, with its cases.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub noted: BTreeMap<String, u64>,
    /// When the violation first showed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detection: Option<Detection>,
    /// Where the report's ledger differs from the recount: empty if nowhere, absent if they were not compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger_differences: Option<Vec<String>>,
    /// Its directory below that of the calibration, if it was kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// Why the run did not end as planned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl Outcome {
    /// What is known of a trial before its run.
    pub(super) fn planned(trial: &Trial) -> Self {
        Outcome {
            key: trial.key(),
            bug: trial.bug,
            workload: trial.cell.workload.into(),
            fault: trial.cell.fault.into(),
            target: trial.cell.target.into(),
            seed: trial.seed,
            verdict: "none".into(),
            ..Outcome::default()
        }
    }

    /// Adds what the run in this directory has shown; `problem` is why it did not end as planned.
    pub(super) fn after(self, dir: &RunDir, problem: Option<String>) -> Self {
        let report: Option<Report> = dir.report().unwrap_or_default();
        let mut outcome = Outcome { run: Some(format!("{RUNS}/{}", dir.id())), problem, ..self };
        let Some(report) = report else {
            outcome.problem.get_or_insert_with(|| "the run left no report".into());
            return outcome;
        };
        outcome.verdict = report.verdict.to_string();
        let broken: Vec<_> =
            report.findings.into_iter().filter(|f| f.judgement == Judgement::Violation).collect();
        outcome.signature = broken.first().map(|f| f.signature.clone());
        outcome.causes = broken.into_iter().filter_map(|f| f.cause).collect();
        for (name, anomaly) in report.anomalies {
            let convicts = anomaly.judgement == Judgement::Violation;
            let list = if convicts { &mut outcome.anomalies } else { &mut outcome.noted };
            list.insert(name, if convicts { anomaly.violations } else { anomaly.count });
        }
        let text = std::fs::read_to_string(dir.history_path()).unwrap_or_default();
        // The file of a run that was long enough to have segments holds only its end.
        if !dir.path().join("segments").exists() {
            let ledger = serde_json::json!(report.ledger);
            outcome.ledger_differences = Some(ledger_differences(&recount(&text), &ledger));
        }
        if outcome.found() {
            outcome.detection = detect(&text);
        }
        outcome
    }

    /// Whether the run found a violation.
    #[must_use]
    pub fn found(&self) -> bool {
        self.verdict == "invalid"
    }

    /// Whether the outcome is not what a perfect checker would have said.
    #[must_use]
    pub fn is_unexpected(&self) -> bool {
        self.found() != self.bug.is_some()
            || self.problem.is_some()
            || self.wrong_cause().is_some()
            || self.miscounted().is_some()
    }

    /// What is unexpected about it, if anything is.
    #[must_use]
    pub fn surprise(&self) -> Option<String> {
        let names = Vec::from_iter(self.anomalies.keys().map(String::as_str));
        let what = match (&self.problem, self.wrong_cause()) {
            _ if !self.is_unexpected() => return None,
            (Some(problem), _) => format!("failed: {problem}"),
            _ if self.miscounted().is_some() => "its ledger differs from the recount".to_owned(),
            _ if self.bug.is_none() => {
                format!("accused the correct cluster of {}", names.join(", "))
            }
            (None, Some(cause)) => format!("named another cause ({cause})"),
            (None, None) => format!("did not find the bug ({})", self.verdict),
        };
        let kept = self.run.as_deref().map_or_else(String::new, |run| format!(" · kept as {run}"));
        Some(format!("{}: {what}{kept}", self.key))
    }

    /// Where the report's ledger differs from the recount, if it does.
    pub(super) fn miscounted(&self) -> Option<&[String]> {
        self.ledger_differences.as_deref().filter(|differences| !differences.is_empty())
    }

    /// A cause that the report names and that is not true of the bug.
    fn wrong_cause(&self) -> Option<&String> {
        let bug = self.bug?;
        self.causes.iter().find(|named| !bug.causes().contains(&named.as_str()))
    }
}
