//! What belongs to one finding alone: its cases, its harm and its remedy.

use crate::catalogue::published::Published;
use crate::catalogue::{self, Entry};
use crate::finding::Finding;
use crate::ledger::{Fates, Place};
use crate::phrases::{self, OF_LOSS};
use crate::report::{Anomaly, Example, Judgement, Owner, Report};
use crate::words;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// What stands between the anomaly and the error in the signature of a crash or a stall.
const BEFORE_ERROR: &str = "-logged-";

/// The signature of a crash or a stall at whose time a broker logged this error, which has the form `CLASS in PLACE`.
#[must_use]
pub fn signature_with_error(anomaly: &str, error: &str) -> String {
    format!("{anomaly}{BEFORE_ERROR}{}", error.replace(' ', "-"))
}

/// The anomaly in such a signature.
#[must_use]
pub fn signature_without_error(signature: &str) -> Option<&str> {
    Some(signature.split_once(BEFORE_ERROR)?.0)
}

/// What one finding did, counted over all its cases.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Harm {
    /// Its cases by anomaly.
    pub cases: BTreeMap<String, u64>,
    /// Where those of its leading anomaly are, if it has only some of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub places: Vec<Place>,
    /// The periods in which the first operations of all its violations began, such as the sends of lost or duplicated records. Each is a
    /// start and an end in nanoseconds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub periods: Vec<[i64; 2]>,
    /// Acknowledged records that are gone, other than tombstones.
    pub records_lost: u64,
    /// Acknowledged records of committed transactions that are still in the log, but that `read_committed` consumers skip as aborted.
    #[serde(skip_serializing_if = "is_zero")]
    pub records_hidden: u64,
    /// Acknowledged records that are in the log more than once.
    pub records_duplicated: u64,
    /// Keys that have a value again after their deletion.
    pub deleted_keys_returned: u64,
    /// Inputs with two outputs.
    pub inputs_processed_twice: u64,
    /// Records of aborted transactions that consumers received.
    pub aborted_records_read: u64,
    /// The transactions of those records.
    pub aborted_transactions_read: u64,
    /// Transactions of which some records are visible, and others are not.
    pub partial_transactions: u64,
    /// Groups that cannot fetch their offsets.
    pub groups_stuck: u64,
    /// Whether a published bug of this system, version and client has its cause.
    pub published: bool,
    /// The name of that bug, if the finding is a sequence of raw requests and therefore has no cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub published_as: Option<String>,
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}

impl Harm {
    /// One figure over all findings of a report.
    pub fn total(report: &Report, figure: fn(&Harm) -> u64) -> u64 {
        report.findings.iter().filter_map(|one| one.harm.as_ref()).map(figure).sum()
    }

    /// The harm in words, where the cases of its leading anomaly are not what a user counts.
    pub fn phrase(&self, anomaly: &str) -> Option<String> {
        let fates = Fates {
            lost: self.records_lost,
            duplicated: self.records_duplicated,
            ..Fates::default()
        };
        match anomaly {
            _ if OF_LOSS.contains(&anomaly) => {
                let all = Vec::from_iter(
                    (fates.lost > 0)
                        .then(|| phrases::lost(&fates))
                        .into_iter()
                        .chain(self.keys())
                        .chain(self.hidden()),
                );
                (!all.is_empty()).then(|| words::list(&all))
            }
            "duplicate" => (fates.duplicated > 0).then(|| phrases::duplicated(&fates)),
            "exactly-once-violation" => self
                .inputs()
                .filter(|_| self.cases.get(anomaly) == Some(&self.inputs_processed_twice)),
            "G1a" => self.aborted(),
            "hanging-transaction" => self.groups(),
            _ => None,
        }
    }

    /// A sentence for each kind of harm that a ledger does not tell.
    pub fn sentences(&self) -> Vec<String> {
        let partial = some(
            self.partial_transactions,
            "transaction took effect only in part",
            "transactions took effect only in part",
        );
        [self.keys(), self.hidden(), self.inputs(), self.aborted(), partial, self.groups()]
            .into_iter()
            .flatten()
            .map(|text| text + ".")
            .collect()
    }

    /// Adds the figures that [`Harm::sentences`] tells.
    #[must_use]
    pub fn and(mut self, other: &Harm) -> Harm {
        self.deleted_keys_returned += other.deleted_keys_returned;
        self.records_hidden += other.records_hidden;
        self.inputs_processed_twice += other.inputs_processed_twice;
        self.aborted_records_read += other.aborted_records_read;
        self.aborted_transactions_read += other.aborted_transactions_read;
        self.partial_transactions += other.partial_transactions;
        self.groups_stuck += other.groups_stuck;
        self
    }

    /// The records that a ledger counts as lost, although the harm is another.
    #[must_use]
    pub fn called_otherwise(&self) -> u64 {
        self.deleted_keys_returned + self.records_hidden
    }

    fn hidden(&self) -> Option<String> {
        some(
            self.records_hidden,
            "committed record is treated as aborted",
            "committed records are treated as aborted",
        )
    }

    fn keys(&self) -> Option<String> {
        some(self.deleted_keys_returned, "deleted key came back", "deleted keys came back")
    }

    fn inputs(&self) -> Option<String> {
        some(
            self.inputs_processed_twice,
            "input was processed twice",
            "inputs were processed twice",
        )
    }

    fn groups(&self) -> Option<String> {
        some(
            self.groups_stuck,
            "group cannot fetch its offsets",
            "groups cannot fetch their offsets",
        )
    }

    fn aborted(&self) -> Option<String> {
        let records = some(self.aborted_records_read, "record", "records")?;
        let transactions =
            some(self.aborted_transactions_read, "aborted transaction", "aborted transactions")?;
        let transactions = if self.aborted_transactions_read == 1 {
            "an aborted transaction"
        } else {
            &transactions
        };
        Some(format!(
            "{records} of {transactions} {} read",
            if self.aborted_records_read == 1 { "was" } else { "were" }
        ))
    }
}

fn some(count: u64, one: &str, many: &str) -> Option<String> {
    (count > 0).then(|| words::counted(count, one, many))
}

/// Whether an example of one of its anomalies is a case of this finding.
pub fn belongs(example: &Example, finding: &Finding) -> bool {
    match &example.finding {
        Some(Owner::Finding(signature)) => *signature == finding.signature,
        Some(Owner::Nobody) => false,
        None => true,
    }
}

/// The example that a finding's chain is about.
pub fn first_example<'r>(report: &'r Report, finding: &Finding) -> Option<&'r Example> {
    report.anomalies.get(&finding.anomaly)?.examples.iter().find(|one| belongs(one, finding))
}

/// The cases of an anomaly that belong to a finding.
pub fn cases<'r>(report: &'r Report, finding: &Finding, name: &str) -> Option<Cow<'r, Anomaly>> {
    let whole = report.anomalies.get(name).filter(|_| finding.is_about(name))?;
    let (harm, leads) = (finding.harm.as_ref(), name == finding.anomaly);
    let counted = harm.and_then(|harm| harm.cases.get(name).copied());
    let count = if leads { finding.count } else { counted.unwrap_or(whole.listed()) };
    if count == whole.listed() || whole.examples.iter().all(|one| one.finding.is_none()) {
        return Some(Cow::Borrowed(whole));
    }
    let examples =
        whole.listed_examples().iter().filter(|one| belongs(one, finding)).cloned().collect();
    let places = harm.filter(|_| leads).map(|harm| harm.places.clone()).unwrap_or_default();
    Some(Cow::Owned(Anomaly {
        count,
        violations: count.min(whole.violations),
        examples,
        places,
        ..whole.clone()
    }))
}

/// The violations of one anomaly in one finding.
#[derive(Debug)]
pub struct Part<'r> {
    /// The finding.
    pub finding: &'r Finding,
    /// The anomaly.
    pub entry: &'static Entry,
    /// Those cases.
    pub cases: Cow<'r, Anomaly>,
}

impl Part<'_> {
    /// Whether it only follows from this one: they have one finding, or are unexplained signs of the losses in the ledger.
    pub fn follows(&self, report: &Report, lead: &Part<'_>) -> bool {
        let is_loss = |one: &Part<'_>| {
            one.finding.cause.is_none() && phrases::is_about_loss(report, &one.finding.anomaly)
        };
        self.finding.signature == lead.finding.signature || (is_loss(self) && is_loss(lead))
    }
}

/// All violations, finding by finding.
pub fn parts(report: &Report) -> Vec<Part<'_>> {
    let told = phrases::violations(report);
    let broken = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
    let named = broken.flat_map(|one| {
        [&one.anomaly].into_iter().chain(&one.explains).map(move |name| (one, name))
    });
    named
        .filter_map(|(finding, name)| {
            let (entry, _) = told.iter().find(|(entry, _)| entry.name == name)?;
            Some(Part { finding, entry, cases: cases(report, finding, name)? })
        })
        .collect()
}

/// What a finding did, in a few words: "4 deleted keys came back".
pub fn title(report: &Report, finding: &Finding) -> Option<String> {
    let entry = catalogue::entry(&finding.anomaly)?;
    let own = finding.harm.as_ref().and_then(|harm| phrases::harmed(report, entry, harm));
    Some(own.unwrap_or_else(|| phrases::counted_cases(report, entry, finding.count)))
}

/// The published bug that a finding is.
pub fn published(finding: &Finding) -> Option<Published> {
    let harm = finding.harm.as_ref().filter(|harm| harm.published)?;
    match &harm.published_as {
        Some(name) => Published::named(name),
        None => Published::of(finding.cause.as_deref()?),
    }
}

/// What others have published about the cause of a finding.
pub fn remedy(finding: &Finding) -> Option<String> {
    let resemblance = || Some(Published::of(finding.cause.as_deref()?)?.resemblance());
    published(finding).map(|bug| bug.to_string()).or_else(resemblance)
}

/// The report on an application with only this finding, which does not lead its anomaly. All trials have the same input, so the answer
/// and the ledger of the leading trial say nothing about it.
fn only_further_cause(report: &Report, finding: &Finding) -> Option<Report> {
    let whole = report.anomalies.get(&finding.anomaly).filter(|_| report.is_of_application())?;
    let at = whole.examples.iter().position(|one| belongs(one, finding)).filter(|at| *at > 0)?;
    let example = &whole.examples[at];
    let own = Anomaly {
        count: finding.count,
        violations: finding.count,
        examples: vec![example.clone()],
        places: Vec::new(),
        ..whole.clone()
    };
    let mut narrow = Report {
        anomalies: [(finding.anomaly.clone(), own)].into(),
        findings: vec![finding.clone()],
        ledger: None,
        ..report.clone()
    };
    if let Some(answer) = &mut narrow.answer {
        answer.records.clone_from(&example.sentence);
        answer.remedy.clone_from(&finding.remedy);
    }
    Some(narrow)
}

/// The report with nothing about any finding but its first.
pub fn first_only(report: &Report) -> Cow<'_, Report> {
    let [finding, others @ ..] = &report.findings[..] else { return Cow::Borrowed(report) };
    if let Some(narrow) = only_further_cause(report, finding) {
        return Cow::Owned(narrow);
    }
    // The ledger is about all findings. Unless a cause or a kind of harm tells them apart, they are told together.
    let is_loss = |one: &Finding| one.cause.is_none() && OF_LOSS.contains(&one.anomaly.as_str());
    let is_apart = |other: &Finding| {
        other.judgement == Judgement::Violation && !(is_loss(finding) && is_loss(other))
    };
    let of_log = (finding.anomaly == catalogue::brokers::BROKER_EXCEPTION.name
        && !others.is_empty())
    .then(Harm::default);
    let Some(harm) = finding.harm.clone().filter(|_| others.iter().any(is_apart)).or(of_log) else {
        return Cow::Borrowed(report);
    };
    let own = |name: &String| Some((name.clone(), cases(report, finding, name)?.into_owned()));
    let mut narrow = Report {
        anomalies: report.anomalies.keys().filter_map(own).collect(),
        findings: vec![finding.clone()],
        ..report.clone()
    };
    if let Some(answer) = &mut narrow.answer {
        let fates = Fates {
            lost: harm.records_lost,
            duplicated: harm.records_duplicated,
            ..Fates::default()
        };
        let counted = [
            title(report, finding),
            (fates.lost > 0).then(|| phrases::lost(&fates)),
            (fates.duplicated > 0).then(|| phrases::duplicated(&fates)),
        ];
        let mut said: Vec<String> = Vec::new();
        for sentence in counted
            .into_iter()
            .flatten()
            .map(|text| words::capital(&text) + ".")
            .chain(harm.sentences())
        {
            said.extend((!said.contains(&sentence)).then_some(sentence));
        }
        (answer.records, answer.availability, answer.remedy) =
            (said.join(" "), None, remedy(finding));
    }
    Cow::Owned(narrow)
}
