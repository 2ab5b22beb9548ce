//! The report: the result of a check, as data. It is deterministic to the byte and holds no timing of the check itself.

pub use crate::anomaly::{Anomaly, Case, Cases, Example, Owner};
use crate::catalogue;
use crate::finding::Finding;
use crate::ledger::{Answer, Fates, Ledger};
use crate::phrases;
use crate::promise::Results;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The name and version of the report's schema.
pub const SCHEMA: &str = "perjury.report/1";

/// The result of a check. Invalid takes precedence over unknown, and unknown over valid.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    PartialOrd,
    Ord,
    Default,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// Nothing that the contract prohibits was found, and enough was seen to say so.
    #[default]
    Valid,
    /// Nothing prohibited was found, but not enough was seen; the report's `reasons` say what is missing.
    Unknown,
    /// At least one anomaly is a violation of the contract.
    Invalid,
}

impl Verdict {
    /// The word used in every format.
    pub fn as_str(self) -> &'static str {
        match self {
            Verdict::Valid => "valid",
            Verdict::Unknown => "unknown",
            Verdict::Invalid => "invalid",
        }
    }

    /// The verdict for a reader. A valid run that lost or duplicated records says so: "valid, with loss".
    #[must_use]
    pub fn in_words(self, fates: &Fates) -> &'static str {
        match (self, fates.lost > 0, fates.duplicated > 0) {
            (Verdict::Valid, true, true) => "valid, with loss and duplicates",
            (Verdict::Valid, true, false) => "valid, with loss",
            (Verdict::Valid, false, true) => "valid, with duplicates",
            _ => self.as_str(),
        }
    }

    /// Combines the verdicts of two parts.
    #[must_use]
    pub fn and(self, other: Verdict) -> Verdict {
        self.max(other)
    }
}

impl std::fmt::Display for Verdict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

/// How the contract classifies an anomaly.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Judgement {
    /// The configuration promises that it does not happen.
    Violation,
    /// The configuration is documented to permit it.
    Allowed,
    /// Nothing is promised either way.
    Unspecified,
}

impl Judgement {
    /// The word used in every format.
    pub fn as_str(self) -> &'static str {
        match self {
            Judgement::Violation => "violation",
            Judgement::Allowed => "allowed",
            Judgement::Unspecified => "unspecified",
        }
    }
}

/// Why a verdict is unknown, or would be if nothing were violated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReasonDetail {
    /// A stable code such as `no-fault-witnessed`.
    pub code: String,
    /// A sentence that says what is missing and what to do.
    pub message: String,
}

/// One numbered sentence of the story.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Sentence {
    /// The sentence.
    pub text: String,
    /// Indices of the events that it refers to.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ops: Vec<u64>,
}

/// The number of operations of one function, by outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Outcomes {
    /// Operations that took effect.
    pub ok: u64,
    /// Operations that did not take effect.
    pub fail: u64,
    /// Operations with an unknown outcome, including those that never completed.
    pub info: u64,
}

/// The counts of one topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct KeyCounts {
    /// The topic-partition.
    pub key: String,
    /// Distinct acknowledged values.
    pub acknowledged: u64,
    /// Distinct values that an ok operation read.
    pub read: u64,
    /// Acknowledged values that no ok operation read.
    pub unseen: u64,
    /// Records that the ledger has as lost.
    pub lost: u64,
    /// The highest observed offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub highest_offset: Option<i64>,
}

/// One point of the series of acknowledged values that had not been read yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnseenPoint {
    /// Nanoseconds since the start of the run.
    pub time: i64,
    /// Acknowledged and unread values over all keys.
    pub unseen: u64,
}

/// Counts of operations, records and errors.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Counts {
    /// Operations that only send.
    pub sends: Outcomes,
    /// Operations that only poll.
    pub polls: Outcomes,
    /// Operations that do both, and transactions of general histories.
    pub txns: Outcomes,
    /// All other client operations.
    pub others: Outcomes,
    /// Distinct acknowledged values over all keys.
    pub acknowledged: u64,
    /// Distinct acknowledged values that an ok operation read.
    pub acknowledged_read: u64,
    /// Acknowledged values that no ok operation read.
    pub unseen: u64,
    /// Records that ok and other completions polled, repeats included.
    pub polled_records: u64,
    /// The busiest 256 topic-partitions at most, those with losses first, then by name.
    pub keys: Vec<KeyCounts>,
    /// How many topic-partitions there are.
    pub keys_total: u64,
    /// Error codes of failed and unknown client operations.
    pub errors: BTreeMap<String, u64>,
    /// Error codes of only the client operations with an unknown outcome.
    pub info_causes: BTreeMap<String, u64>,
    /// Unread acknowledged values over time, at most 256 points.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unseen_series: Vec<UnseenPoint>,
}

/// How thoroughly the run tested the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Coverage {
    /// The faults that the run asked for.
    pub faults_asked: Vec<String>,
    /// Faults that were injected, or attempted.
    pub faults_injected: u64,
    /// Faults whose effect an independent observation confirms.
    pub faults_witnessed: u64,
    /// Witnessed kills of a node that led a topic-partition.
    pub leader_kills: u64,
    /// Ok operations with a send that completed during a fault.
    pub ok_sends_during_faults: u64,
    /// Ok operations that polled records and completed during a fault.
    pub ok_polls_during_faults: u64,
    /// `completed`, `incomplete` or `absent`.
    pub final_read: String,
}

/// How one fault affected clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FaultReport {
    /// The fault's number.
    pub fault: u64,
    /// The kind of fault: `kill`, `pause`, ….
    pub f: String,
    /// Its target: `leader`, `follower`, `all`, `random`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The nodes it hit.
    pub nodes: Vec<i32>,
    /// The topic-partition whose leader or follower was the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// When it began, in nanoseconds since the start of the run.
    pub start: Option<i64>,
    /// When it was healed, or the end of the history.
    pub end: Option<i64>,
    /// Whether an independent observation proves that it took effect.
    pub witnessed: bool,
    /// Why it counts as witnessed or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// How long the longest election that it caused took, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub election_ms: Option<u64>,
    /// From its start to the completion of the first ok send that was invoked after it, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_ok_send_after_ms: Option<u64>,
    /// The longest time without an ok send that overlaps the fault, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_gap_ms: Option<u64>,
}

/// The availability of the cluster as clients saw it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Availability {
    /// How long the cluster took to form, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub formation_ms: Option<u64>,
    /// The faults, ordered by start time.
    pub faults: Vec<FaultReport>,
    /// The longest time for which a topic-partition took no write although clients tried, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_gap_ms: Option<u64>,
    /// When that gap began, in nanoseconds since the start of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub longest_gap_at: Option<i64>,
    /// Recorded changes of a topic-partition's leader.
    pub leader_changes: u64,
}

/// One rule of the contract.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RuleReport {
    /// The anomaly.
    pub anomaly: String,
    /// How the contract classifies it.
    pub judgement: Judgement,
    /// The reason, with its source.
    pub rule: String,
}

/// One claim about the history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClaimReport {
    /// Its name, as `--assume` takes it.
    pub claim: String,
    /// What it guarantees.
    pub meaning: String,
    /// Whether it holds.
    pub holds: bool,
    /// Who says so.
    pub source: perjury_history::ClaimSource,
    /// Whether it does not hold, and the verdict is open for that reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub would_settle: bool,
}

/// The contract that was applied.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct ContractReport {
    /// `kafka`, `jepsen`, or `consistency` for histories that are not Kafka's.
    pub name: String,
    /// The configuration that it is derived from.
    pub config: perjury_history::Configuration,
    /// The consistency models that were asked for; empty for histories of Kafka.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub models: Vec<String>,
    /// The other options of the check, as arguments of `perjury check`. They reproduce this report.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<String>,
    /// The consistency models that the history refutes, whether they were asked for or not.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refuted: Vec<String>,
    /// The strongest well-known consistency models that it does not refute.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub strongest: Vec<String>,
    /// One rule for each anomaly of the catalogue, by name.
    pub rules: Vec<RuleReport>,
}

/// The statistical confidence that the run's size gives.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Confidence {
    /// Acknowledged records, as in the ledger.
    pub acknowledged: u64,
    /// Witnessed kills of leaders.
    pub leader_kills: u64,
    /// Lost records, as in the ledger.
    pub lost: u64,
    /// Witnessed faults with acknowledged writes. Each write belongs to the first fault that ended after it.
    #[serde(default)]
    pub faults: u64,
    /// How many of these faults lost writes.
    #[serde(default)]
    pub faults_that_lost: u64,
    /// The interval of the chance that an acknowledged write is lost, 0 to 1, at 95 % with faults as trials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share_lost: Option<[f64; 2]>,
    /// Upper bound of the chance to lose a write at 95 % confidence, if writes were independent. Absent if a record is lost or
    /// undetermined, and with fewer than four records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub per_write: Option<f64>,
    /// Upper bound of the chance that a leader kill loses writes at 95 % confidence. Absent if a record is lost or undetermined, and
    /// without a leader kill. `statement` gives it from 30 kills on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub per_kill: Option<f64>,
    /// The same in one or two sentences, without the last full stop.
    pub statement: String,
}

/// What a calibration with known bugs shows about a run's plan. The checker does not compute it: a caller that has a calibration
/// adds it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Calibrated {
    /// The calibration.
    pub calibration: String,
    /// How many classes of bugs are known.
    pub known: u64,
    /// How many of them a run of this plan finds with a probability of at least 0.95.
    pub sure: u64,
    /// The probability for each class that the plan can find at all, 0 to 1, from the lower end of the measured recall's
    /// interval and with faults as trials.
    pub chances: BTreeMap<String, f64>,
    /// The same in one sentence.
    pub statement: String,
}

/// A lower bound on the longest time for which a consumer's newest polled record of a key was out of date
/// (Jepsen `worst-realtime-lag`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RealtimeLag {
    /// When the poll was invoked, in nanoseconds since the start of the run.
    pub time: i64,
    /// The process that polled.
    pub process: u32,
    /// The topic-partition.
    pub key: String,
    /// The lag in nanoseconds.
    pub lag_ns: i64,
}

/// A goal of a named plan and what was measured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Goal {
    /// What it is about: `formation`, `election`, `loss`, `consumed`, ….
    pub name: String,
    /// The target; empty for a figure without a goal.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub aim: String,
    /// What was measured, with its unit.
    pub measured: String,
    /// Whether the goal was met; absent for a figure without a goal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub met: Option<bool>,
}

/// The result of checking one history. Reports of earlier versions can be read too; their missing fields are empty.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
// The module `json` implements the traits around the derived code.
#[serde(remote = "Self")]
#[schemars(rename = "Report")]
pub struct Report {
    /// Always `perjury.report/1`.
    pub schema: String,
    /// The conclusion.
    pub verdict: Verdict,
    /// What each file was taken for; absent for a history that was recorded in the native format.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<perjury_history::printed::FileAccount>,
    /// The result of each promise of a cluster; absent if the history is not about a cluster.
    #[serde(default, skip_serializing_if = "Results::is_unchecked")]
    #[schemars(with = "BTreeMap<String, crate::promise::PromiseResult>")]
    pub promises: Results,
    /// Codes of what is missing for a verdict; empty when nothing is.
    #[serde(default)]
    pub reasons: Vec<String>,
    /// The same reasons, each with a message.
    #[serde(default)]
    pub reason_details: Vec<ReasonDetail>,
    /// Further remarks for the reader.
    #[serde(default)]
    pub notes: Vec<String>,
    /// What kind of history it is: `kafka`, `list-append`, `register`, ….
    #[serde(default)]
    pub model: String,
    /// Client operations, counted by their invocations.
    #[serde(default)]
    pub operations: u64,
    /// Rows of the history.
    #[serde(default)]
    pub events: u64,
    /// The verdict in one line.
    #[serde(default)]
    pub headline: String,
    /// What was lost or duplicated, for how long writes were unavailable, and what would have prevented it; absent without a ledger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<Answer>,
    /// What became of every acknowledged record; absent if the history is not one of Kafka or could not be checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger: Option<Ledger>,
    /// The verdict in three to eight sentences.
    #[serde(default)]
    pub story: Vec<Sentence>,
    /// The anomalies that were found, by name. No entry has a count of 0.
    #[serde(default)]
    pub anomalies: BTreeMap<String, Anomaly>,
    /// The violations grouped by cause, worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// The verdict of each analysis that ran.
    #[serde(default)]
    pub analyses: BTreeMap<String, Verdict>,
    /// Counts of operations, records and errors.
    #[serde(default)]
    pub counts: Counts,
    /// How thoroughly the run tested the cluster.
    #[serde(default)]
    pub coverage: Coverage,
    /// The availability of the cluster as clients saw it.
    #[serde(default)]
    pub availability: Availability,
    /// The contract that was applied.
    #[serde(default)]
    pub contract: ContractReport,
    /// What the recorder guarantees and what it does not: the verdict rests on the claims that hold.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<ClaimReport>,
    /// The statistical confidence that the run's size gives; absent when nothing was acknowledged.
    pub confidence: Option<Confidence>,
    /// What the calibration shows about the plan; absent if there is no calibration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub calibration: Option<Calibrated>,
    /// The longest lag of a consumer; absent if unknown.
    pub worst_realtime_lag: Option<RealtimeLag>,
    /// The goals of the named plan that was run, with their measurements. They do not affect the verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub goals: Vec<Goal>,
    /// The names of the anomalies that were found: violations first, and worst first within each judgement.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub worst_first: Vec<String>,
    /// How the broker answered each version of each API; only for the workload `protocol`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conformance: Vec<crate::conformance::ApiConformance>,
}

impl Report {
    /// Whether it is about an application, and not about a cluster.
    pub fn is_of_application(&self) -> bool {
        self.model == catalogue::applications::MODEL
    }

    /// Whether it compares two sides by id.
    pub fn is_of_sides(&self) -> bool {
        self.model == catalogue::files::SIDES_MODEL
    }

    /// Its verdict [for a reader](Verdict::in_words).
    pub fn verdict_in_words(&self) -> &'static str {
        self.verdict.in_words(&self.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default())
    }

    /// The names of the anomalies that the contract prohibits, in order.
    pub fn violations(&self) -> impl Iterator<Item = (&str, &Anomaly)> {
        let all = self.anomalies.iter().map(|(name, a)| (name.as_str(), a));
        all.filter(|(_, a)| a.judgement == Judgement::Violation)
    }

    /// Adds a reason why the verdict cannot be *valid* that the history does not show, such as that its run was interrupted.
    pub fn add_reason(&mut self, code: &str, message: &str) {
        self.verdict = self.verdict.and(Verdict::Unknown);
        self.promises = self.promises.despite(code);
        if !self.reasons.iter().any(|reason| reason == code) {
            self.reasons.insert(0, code.into());
            self.reason_details
                .insert(0, ReasonDetail { code: code.into(), message: message.into() });
        }
        if let Some((answer, ledger)) = self.answer.as_mut().zip(self.ledger.as_ref()) {
            answer.tone = phrases::tone(self.verdict, &ledger.fates);
        }
        if self.verdict == Verdict::Unknown {
            let of_cluster = self.ledger.as_ref().filter(|_| !self.is_of_application());
            let fates = of_cluster.map(|ledger| ledger.fates).unwrap_or_default();
            let lost = (fates.lost > 0).then(|| phrases::lost(&fates));
            let twice = (fates.duplicated > 0).then(|| phrases::duplicated(&fates));
            let (_, tested) = crate::tested::split(&self.headline);
            self.headline =
                phrases::unknown_headline(lost.into_iter().chain(twice), message) + tested;
        }
    }

    /// Renumbers the events of a report on a part of a history to match the whole history. `first` is the index of the part's first
    /// event. Event indices then differ from row numbers.
    pub fn number_from(&mut self, first: u64) {
        let examples = self.anomalies.values_mut().flat_map(|a| &mut a.examples);
        let shown = self.story.iter_mut().map(|sentence| &mut sentence.ops);
        let ops = examples.map(|example| &mut example.ops).chain(shown).flatten();
        let links = self.findings.iter_mut().flat_map(|finding| &mut finding.chain);
        ops.chain(links.filter_map(|link| link.op.as_mut())).for_each(|op| *op += first);
    }

    /// The anomalies, violations first. Within one judgement the anomaly of the first finding leads, and the others follow in the order
    /// of the catalogue.
    pub fn by_severity(&self) -> Vec<(&str, &Anomaly)> {
        let mut all: Vec<_> = self.anomalies.iter().map(|(name, a)| (name.as_str(), a)).collect();
        let lead = self.findings.first().map(|finding| finding.anomaly.as_str());
        all.sort_by_key(|(name, a)| (a.judgement, Some(*name) != lead, catalogue::severity(name)));
        all
    }

    /// The first anomaly in that order: a violation if there is any.
    pub fn worst(&self) -> Option<(&str, &Anomaly)> {
        self.by_severity().first().copied()
    }
}
