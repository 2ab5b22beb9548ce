//! The summary of each run in the list.

use crate::id::RunId;
use crate::ledger::{RunAnswer, RunLedger, verdict_in_words};
use crate::provenance::Provenance;
use crate::run_dir::RunDir;
use crate::stand_in::StandIn;
use crate::status::WriterState;
use crate::subject::Subject;
use crate::verification::RunEvidence;
use chrono::{DateTime, SecondsFormat, Utc};
use perjury_report::Report;
use perjury_report::catalogue::sequences;
use perjury_report::promise::{Lack, Promise, PromiseResult};
use perjury_report::report::SCHEMA;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// How complete a run directory is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RunStatus {
    /// It has a history and a report.
    Complete,
    /// Its writer is alive.
    Running,
    /// Its writer was stopped or died. It may have a report on the partial history.
    Interrupted,
    /// It has a history and no report.
    Unchecked,
    /// It cannot be read; `problem` says why and what to do.
    Unreadable,
}

impl RunStatus {
    /// Its name, as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            RunStatus::Complete => "complete",
            RunStatus::Running => "running",
            RunStatus::Interrupted => "interrupted",
            RunStatus::Unchecked => "unchecked",
            RunStatus::Unreadable => "unreadable",
        }
    }
}

/// The part of a report that a list needs. Unknown fields are skipped, absent ones are empty: a report of a newer
/// version still lists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct ReportView {
    /// Schema name and version.
    pub schema: String,
    /// `valid`, `invalid` or `unknown`.
    pub verdict: String,
    /// Reason codes of an unknown verdict.
    pub reasons: Vec<String>,
    /// How many operations were invoked.
    pub operations: u64,
    /// A one-line summary.
    pub headline: String,
    /// What was lost or duplicated.
    pub answer: Option<RunAnswer>,
    /// The acknowledged records by their fate.
    pub ledger: Option<RunLedger>,
    /// Each anomaly that was found, by name.
    pub anomalies: BTreeMap<String, AnomalyView>,
    /// The anomalies grouped by cause.
    pub findings: Vec<RunFinding>,
    /// The result of each promise. A newer version may have other promises and results.
    promises: BTreeMap<String, Value>,
    availability: Option<AvailabilityView>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct AvailabilityView {
    faults: Vec<FaultView>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct FaultView {
    f: String,
    witnessed: bool,
}

impl ReportView {
    /// The results of the promises that the run had an occasion to break.
    fn results(&self) -> BTreeMap<Promise, PromiseResult> {
        let known = self.promises.iter().filter_map(|(name, result)| {
            let promise: Promise = serde_json::from_value(name.as_str().into()).ok()?;
            Some((promise, PromiseResult::deserialize(result).ok()?))
        });
        let is_idle = |result: &PromiseResult| {
            matches!(
                result,
                PromiseResult::NotTested { lack: Lack::NotChecked | Lack::NoOccasion, .. }
            )
        };
        known.filter(|(_, result)| !is_idle(result)).collect()
    }

    fn witnessed_faults(&self) -> BTreeSet<String> {
        let faults = self.availability.iter().flat_map(|all| &all.faults);
        faults.filter(|one| one.witnessed).map(|one| one.f.clone()).collect()
    }

    /// Takes what librdkafka did out of the results of the tested library. Only the whole report says who is at fault.
    fn leave_out(&mut self, stand_in: &StandIn, whole: &Report) {
        let findings = stand_in.findings(whole);
        for finding in &mut self.findings {
            finding.is_of_stand_in = findings.contains(&finding.signature.as_str());
        }
        let results = json!(stand_in.results_of_library(whole));
        self.promises = serde_json::from_value(results).unwrap_or_default();
    }

    /// Its findings, as a list shows them.
    fn findings(&self) -> Vec<RunFinding> {
        let mut findings = self.findings.clone();
        // Without a cause, a list would say nothing about a finding but that.
        for finding in findings.iter_mut().filter(|one| one.signature == one.anomaly) {
            let title = self.anomalies.get(&finding.anomaly).map_or("", |one| &one.title);
            if let Some((first, rest)) = title.split_at_checked(1) {
                finding.why = format!("{}{rest}. {}", first.to_uppercase(), finding.why);
            }
        }
        findings
    }
}

/// The part of an anomaly that a list needs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct AnomalyView {
    /// What happened, in a few words.
    pub title: String,
    /// How many cases.
    pub count: u64,
    /// How many of them the contract prohibits; absent in reports that judge an anomaly as a whole.
    pub violations: Option<u64>,
    /// `violation`, `allowed` or `unspecified`.
    pub judgement: String,
    /// Whether it is only an observation that correct clusters show too.
    pub harmless: bool,
}

impl AnomalyView {
    /// How many cases the contract prohibits.
    pub fn prohibited(&self) -> u64 {
        let whole = if self.judgement == "violation" { self.count } else { 0 };
        self.violations.unwrap_or(whole)
    }

    /// What a contract prohibits is an anomaly, however harmless it is.
    fn is_observation(&self) -> bool {
        self.harmless && self.prohibited() == 0
    }
}

/// The effect of one cause on a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RunFinding {
    /// Identifies the same problem across runs: the cause's name, or the anomaly's if no cause is proved. For a crash or a
    /// stall, the error that a broker logged follows the anomaly.
    pub signature: String,
    /// The worst anomaly that it explains.
    pub anomaly: String,
    /// `violation`, `allowed` or `unspecified`.
    pub judgement: String,
    /// The number of cases of that anomaly.
    pub count: u64,
    /// The cause in a sentence; if none is proved, what happened.
    pub why: String,
    /// For a sequence of raw requests that was not shrunk, the codes of all that is unusual in its steps.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub features: Vec<String>,
    /// Whether it is of Perjury's own librdkafka, in a role that the tested library lacks. It then does not count against that library.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_of_stand_in: bool,
}

impl RunFinding {
    /// Whether it broke a promise.
    #[must_use]
    pub fn is_violation(&self) -> bool {
        self.judgement == "violation"
    }

    /// Whether it is an exception in a broker's log. That breaks no promise, but is a defect all the same.
    #[must_use]
    pub fn is_exception(&self) -> bool {
        self.anomaly == "broker-exception"
    }

    /// Its own title, if it was found by sequences of raw requests. Their few anomalies do not tell their many defects apart.
    #[must_use]
    pub fn own_title(&self) -> Option<&str> {
        let is_of_sequences = sequences::ANOMALIES.iter().any(|entry| entry.name == self.anomaly);
        is_of_sequences.then(|| self.why.trim_end_matches('.'))
    }

    /// Whether it is followed across runs.
    pub(crate) fn is_tracked(&self) -> bool {
        (self.is_violation() && !self.is_of_stand_in) || self.is_exception()
    }
}

/// One line of the list of runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct RunSummary {
    /// `<name>/<time>`.
    pub id: String,
    /// The campaign's or run's name.
    pub name: String,
    /// The directory's name.
    pub time: String,
    /// How complete it is.
    pub status: RunStatus,
    /// `valid`, `invalid` or `unknown`; absent without a report.
    pub verdict: Option<String>,
    /// The verdict for a reader, such as `valid, with loss`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict_in_words: Option<String>,
    /// The result of each promise, without those that nothing in the run could have broken. In a run of a client library, these are
    /// that library's.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, PromiseResult>")]
    pub promises: BTreeMap<Promise, PromiseResult>,
    /// Reason codes of an unknown verdict.
    pub reasons: Vec<String>,
    /// How many operations were invoked; absent without a report.
    pub operations: Option<u64>,
    /// Each anomaly's name and count.
    pub anomalies: BTreeMap<String, u64>,
    /// Each harmless observation's name and count. They are not anomalies.
    pub observations: BTreeMap<String, u64>,
    /// How many cases of anomalies are violations of the contract.
    pub violations: u64,
    /// The findings, grouped by cause, worst first.
    pub findings: Vec<RunFinding>,
    /// A one-line summary.
    pub headline: Option<String>,
    /// What was lost or duplicated, whatever the verdict; absent without a ledger.
    pub answer: Option<RunAnswer>,
    /// The acknowledged records by their fate; absent if the report has no ledger.
    pub ledger: Option<RunLedger>,
    /// The workload's name.
    pub workload: Option<String>,
    /// The client library and its version, unless that is librdkafka or the history is not Perjury's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// The faults that were asked for.
    pub nemesis: Vec<String>,
    /// The kinds of faults that were seen to take effect.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub faults_witnessed: BTreeSet<String>,
    /// The seed.
    pub seed: Option<u64>,
    /// The cluster driver and its version, such as `testbed 0.1.0`.
    pub cluster: Option<String>,
    /// The cluster's name in `clusters.toml`, if it is described there.
    pub cluster_name: Option<String>,
    /// The bootstrap address of a cluster that was already running.
    pub cluster_address: Option<String>,
    /// What it tested, if its driver does not say that: a cluster's name or address, `app:NAME` or `files:NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tested: Option<String>,
    /// The verification of the bundle that it was made from, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<RunEvidence>,
    /// Its build, its campaign and its purpose.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// The bugs that were switched on.
    pub bugs: Vec<String>,
    /// Wall-clock start, RFC 3339.
    pub started: Option<String>,
    /// Wall-clock end, RFC 3339, if the writer recorded it.
    pub finished: Option<String>,
    /// What is wrong with the directory and what to do about it.
    pub problem: Option<String>,
}

impl RunSummary {
    /// What its findings belong to.
    #[must_use]
    pub fn subject(&self) -> Subject {
        subject_of(self.tested.clone(), self.cluster.as_deref().unwrap_or_default())
    }

    /// Whether it was judged, and broke no promise.
    #[must_use]
    pub fn is_without_violation(&self) -> bool {
        self.violations == 0 && matches!(self.verdict.as_deref(), Some("valid" | "unknown"))
    }

    /// Whether it has violations, and all of them are [of librdkafka](RunFinding::is_of_stand_in) and not of the tested library.
    #[must_use]
    pub fn only_stand_in_failed(&self) -> bool {
        let mut violations = self.findings.iter().filter(|one| one.is_violation()).peekable();
        violations.peek().is_some() && violations.all(|one| one.is_of_stand_in)
    }

    /// The tone of its answer, if it has one.
    #[must_use]
    pub fn tone(&self) -> Option<&str> {
        self.answer.as_ref().map(|answer| answer.tone.as_str())
    }
}

/// The subject of a summary with these fields.
pub(crate) fn subject_of(tested: Option<String>, cluster: &str) -> Subject {
    let driver = cluster_parts(cluster).0.to_owned();
    Subject { name: tested.unwrap_or_else(|| driver.clone()), driver }
}

/// Driver and version of a cluster as a summary names it.
pub(crate) fn cluster_parts(cluster: &str) -> (&str, &str) {
    cluster.split_once(' ').unwrap_or((cluster, ""))
}

/// What was read from a run directory, before its status is evaluated.
#[derive(Debug, Default)]
pub(crate) struct Look {
    report: Option<ReportView>,
    header: Option<Value>,
    state: Option<crate::status::StatusFile>,
    has_history: bool,
    /// What the header would have said, for a run that ended before its first event.
    planned: Option<Value>,
    provenance: Option<Provenance>,
    evidence: Option<RunEvidence>,
    problem: Option<String>,
}

impl Look {
    /// Reads report, header and status. Every failure becomes a sentence, none an error.
    pub(crate) fn at(run: &RunDir) -> Look {
        let path = run.path().display().to_string();
        let has_history = matches!(run.file("history.jsonl"), Ok(Some(_)));
        let mut look = Look { has_history, ..Look::default() };
        match run.report::<ReportView>() {
            Ok(report) => look.report = report,
            Err(e) => {
                look.problem = Some(format!(
                    "{e}. Run `perjury check --save {path}` to check the history again and write a new report."
                ));
            }
        }
        if let Some(schema) =
            look.report.as_ref().map(|r| r.schema.as_str()).filter(|s| *s != SCHEMA)
        {
            look.problem = Some(format!(
                "The report's schema is {schema:?}, and this version reads {SCHEMA:?}. Run `perjury check --save {path}` to write a new one."
            ));
            look.report = None;
        }
        match run.header() {
            Ok(header) => look.header = header,
            Err(e) => look.note(format!("{e}. Check the permissions of the file.")),
        }
        if let Some(stand_in) = look.header.as_ref().and_then(StandIn::of)
            && let Some(view) = &mut look.report
            && let Ok(Some(whole)) = run.report::<Report>()
        {
            view.leave_out(&stand_in, &whole);
        }
        if !has_history {
            look.planned = run.plan().ok().flatten().map(header_of_plan);
        }
        match run.provenance() {
            Ok(provenance) => look.provenance = provenance,
            Err(e) => look.note(format!("{e}. Remove the file.")),
        }
        match run.evidence() {
            Ok(evidence) => look.evidence = evidence,
            Err(e) => look.note(format!("{e}. Check the bundle again.")),
        }
        match run.status() {
            Ok(state) => look.state = state,
            Err(e) => look.note(format!("{e}. If it is damaged and the run is over, remove it.")),
        }
        // A writer that says why it ended before its first event has said all that there is to say.
        let explained = look
            .state
            .as_ref()
            .is_some_and(|s| s.status == WriterState::Interrupted && s.reason.is_some());
        if !look.has_history && !explained {
            look.note(format!(
                "There is no history.jsonl in {path}: the run was copied without it, or ended before its first event. Copy the file in, or remove the directory."
            ));
        }
        look
    }

    /// Whether the history was there and its first line was not whole yet.
    pub(crate) fn is_early(&self) -> bool {
        self.has_history && self.header.is_none()
    }

    fn note(&mut self, problem: String) {
        self.problem.get_or_insert(problem);
    }

    fn status(&self) -> RunStatus {
        let writer = self.state.as_ref().map(|s| (s.status, s.is_writer_alive()));
        match (writer, &self.report) {
            (Some((WriterState::Running, true)), _) => RunStatus::Running,
            (Some((WriterState::Running | WriterState::Interrupted, _)), Some(_)) => {
                RunStatus::Interrupted
            }
            (_, Some(_)) => RunStatus::Complete,
            (_, None) if self.problem.is_some() => RunStatus::Unreadable,
            (Some((WriterState::Running | WriterState::Interrupted, _)), None) => {
                RunStatus::Interrupted
            }
            (_, None) => RunStatus::Unchecked,
        }
    }

    /// The line of the list. The writer's life is looked at now, the rest is what was read.
    pub(crate) fn summary(&self, id: &RunId) -> RunSummary {
        let header = self.header.as_ref().or(self.planned.as_ref()).unwrap_or(&Value::Null);
        let cluster = &header["cluster"];
        let report = self.report.clone().unwrap_or_default();
        let has_report = self.report.is_some();
        let violations = report.anomalies.values().map(AnomalyView::prohibited).sum();
        let counts = |harmless: bool| {
            let all = report.anomalies.iter().filter(|(_, a)| a.is_observation() == harmless);
            all.map(|(name, a)| (name.clone(), a.count)).collect()
        };
        let planned = &header["plan"]["cluster"];
        // A cluster that was already running does not tell its version; its description may.
        let version = text(&cluster["version"]).or_else(|| text(&planned["version"]));
        let subject = Subject::of(header, Some(id.name()));
        RunSummary {
            tested: (subject.name != subject.driver).then_some(subject.name),
            evidence: self.evidence.clone(),
            provenance: self.provenance(version.as_deref()),
            id: id.to_string(),
            name: id.name().to_owned(),
            time: id.time().to_owned(),
            status: self.status(),
            verdict: has_report.then(|| report.verdict.clone()),
            verdict_in_words: has_report.then(|| verdict_in_words(&report.verdict, report.ledger)),
            promises: report.results(),
            faults_witnessed: report.witnessed_faults(),
            operations: has_report.then_some(report.operations),
            violations,
            anomalies: counts(false),
            observations: counts(true),
            findings: report.findings(),
            reasons: report.reasons,
            headline: (!report.headline.is_empty()).then_some(report.headline),
            answer: report.answer,
            ledger: report.ledger,
            client: text(&header["plan"]["client_library"]),
            workload: text(&header["workload"]),
            nemesis: faults(header),
            seed: header["seed"].as_u64(),
            cluster: text(&cluster["driver"]).map(|driver| match version {
                Some(version) => format!("{driver} {version}"),
                None => driver,
            }),
            cluster_name: text(&planned["described_as"]),
            cluster_address: text(&planned["bootstrap"]),
            bugs: texts(&cluster["bugs"]),
            started: self.started(id).map(rfc3339),
            finished: self.state.as_ref().and_then(|s| s.finished).map(rfc3339),
            problem: self.problem(),
        }
    }

    /// Without a label, a build is named after the version of its cluster.
    fn provenance(&self, version: Option<&str>) -> Provenance {
        let recorded = self.provenance.clone().unwrap_or_default();
        Provenance { build: recorded.build.or(version.map(str::to_owned)), ..recorded }
    }

    fn problem(&self) -> Option<String> {
        self.problem.clone().or_else(|| {
            let reason = self.state.as_ref()?.reason.as_ref()?;
            Some(match reason.strip_prefix("it was interrupted") {
                Some(rest) => format!("It was interrupted{rest}"),
                None => format!("Interrupted: {reason}"),
            })
        })
    }

    /// The wall-clock start: the writer's, else the header's, else what the directory's name says.
    pub(crate) fn started(&self, id: &RunId) -> Option<DateTime<Utc>> {
        let header = || {
            let text = self.header.as_ref()?["started"].as_str()?;
            Some(DateTime::parse_from_rfc3339(text).ok()?.with_timezone(&Utc))
        };
        self.state.as_ref().map(|s| s.started).or_else(header).or_else(|| id.started())
    }
}

/// The fields of a history's header that follow from the plan of its run.
#[must_use]
pub fn header_of_plan(plan: Value) -> Value {
    let cluster = &plan["cluster"];
    let cluster = json!({"driver": cluster["driver"], "bugs": cluster["bugs"]});
    json!({"cluster": cluster, "workload": plan["workload"], "seed": plan["seed"], "plan": plan})
}

pub(crate) fn rfc3339(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::Millis, true)
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(s) => Some(s.clone()),
        Value::Number(n) => Some(n.to_string()),
        _ => None,
    }
}

/// The kinds of faults of a run. That of an audit demands only the first of its schedule.
fn faults(header: &Value) -> Vec<String> {
    let mut all = texts(&header["nemesis"]);
    let scheduled = header["plan"]["schedule"].as_array().into_iter().flatten();
    for kind in scheduled.filter_map(|one| text(&one["f"])) {
        if !all.contains(&kind) {
            all.push(kind);
        }
    }
    all
}

fn texts(value: &Value) -> Vec<String> {
    value.as_array().map(|a| a.iter().filter_map(text).collect()).unwrap_or_default()
}
