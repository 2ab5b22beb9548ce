//! What one run of an audit has shown. It is kept with the campaign, so a scorecard outlives the runs that are pruned.

use super::Round;
use super::scorecard::Breach;
use super::strike::Strike;
use perjury_checker::report::Example;
use perjury_checker::{Judgement, Report};
use perjury_history::Maintenance;
use perjury_report::catalogue::brief::brief;
use perjury_report::catalogue::published::{Published, party};
use perjury_report::words::capital;
use perjury_run::Promise;
use perjury_store::RunDir;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Range;

/// Reasons of an unknown verdict that say only how hard a run was. A scorecard counts the witnessed faults itself.
const OF_FAULTS: [&str; 3] =
    ["no-fault-witnessed", "faults-not-witnessed", "too-few-ok-during-faults"];

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Outcome {
    pub(super) took_ms: u64,
    pub(super) operations: u64,
    /// Why it does not show that promises were kept.
    pub(super) inconclusive: Option<String>,
    pub(super) acknowledged: u64,
    /// The kinds of the witnessed faults, if writes were exposed to them.
    pub(super) faults: Vec<String>,
    /// How many of them fired on an event or hit a request.
    pub(super) aimed: u64,
    /// The strikes whose faults are among them.
    #[serde(default)]
    pub(super) struck: Vec<Strike>,
    pub(super) longest_gap_ms: Option<u64>,
    /// The worst violation of each promise.
    pub(super) broken: BTreeMap<Promise, Breach>,
    /// The violation that leads each of its findings.
    #[serde(default)]
    pub(super) findings: Vec<Breach>,
    /// The promises that its configuration does not make, each with the rule that says so.
    pub(super) unpromised: BTreeMap<Promise, String>,
    /// Records that were lost or duplicated, whether or not that broke a promise.
    pub(super) lost: u64,
    pub(super) duplicated: u64,
    /// Records that compaction or a deletion has removed.
    #[serde(default)]
    pub(super) removed: u64,
}

impl Outcome {
    /// That of a run in these milliseconds of its audit.
    pub(super) fn of(
        round: &Round,
        dir: &RunDir,
        problem: Option<&str>,
        during: Range<u64>,
    ) -> Outcome {
        let took_ms = during.end - during.start;
        let Ok(Some(report)) = dir.report::<Report>() else {
            return Outcome {
                took_ms,
                inconclusive: Some(problem.unwrap_or("it left no report").to_owned()),
                ..Outcome::default()
            };
        };
        let missing =
            report.reason_details.iter().find(|reason| !OF_FAULTS.contains(&reason.code.as_str()));
        // The scorecard is about an upgrade, so a run counts only if there was one.
        let unfinished = report
            .availability
            .faults
            .iter()
            .find(|fault| fault.f == Maintenance::Upgrade.as_str() && !fault.witnessed);
        let unfinished = unfinished.map(|fault| {
            format!(
                "The upgrade did not finish: {}.",
                fault.why.as_deref().unwrap_or("it was not witnessed")
            )
        });
        let was_exposed = !report.reasons.iter().any(|reason| reason == OF_FAULTS[2]);
        let witnessed =
            || report.availability.faults.iter().filter(|fault| fault.witnessed && was_exposed);
        let seen = |number: u32| witnessed().find(|fault| fault.fault == u64::from(number));
        let came = |(last, strike): &&(u32, Strike)| match (seen(last.wrapping_sub(1)), seen(*last))
        {
            (_, None) => false,
            _ if strike.state.cause().is_none() => true,
            (None, _) => false,
            // One that does not wait for an event has to come while its state lasts.
            (Some(first), Some(second)) => strike.event.is_some() || second.start < first.end,
        };
        let struck = Vec::from_iter(round.strikes.iter().filter(came).map(|(_, strike)| *strike));
        let rule_of = |promise: Promise| {
            let rule = report
                .contract
                .rules
                .iter()
                .find(|rule| rule.anomaly == promise.deciding_anomaly())?;
            (promise.is_tried_by(round.workload) && rule.judgement != Judgement::Violation)
                .then(|| (promise, rule.rule.clone()))
        };
        let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
        let all = breaches(&dir.id().to_string(), &report, during.end);
        let leads = |one: &&Breach| {
            let mut findings = report.findings.iter();
            let own = findings.find(|finding| Some(&finding.signature) == one.signature.as_ref());
            own.is_none_or(|finding| finding.anomaly == one.anomaly)
        };
        Outcome {
            took_ms,
            operations: report.operations,
            inconclusive: missing.map(|reason| reason.message.clone()).or(unfinished),
            acknowledged: fates.acknowledged,
            faults: witnessed().map(|fault| fault.f.clone()).collect(),
            aimed: struck.iter().filter(|one| one.event.is_some() || one.api.is_some()).count()
                as u64,
            struck,
            longest_gap_ms: report.availability.longest_gap_ms,
            findings: all.iter().filter(leads).cloned().collect(),
            broken: all
                .into_iter()
                .rev()
                .map(|one| (Promise::broken_by(&one.anomaly, round.workload), one))
                .collect(),
            unpromised: Promise::ALL.into_iter().filter_map(rule_of).collect(),
            lost: fates.lost,
            duplicated: fates.duplicated,
            removed: fates.removed,
        }
    }
}

/// All violations of a run, once for each of their causes: the worst first, and new ones before those of published bugs.
pub(super) fn breaches(run: &str, report: &Report, at_ms: u64) -> Vec<Breach> {
    let violations =
        report.by_severity().into_iter().filter(|(_, one)| one.judgement == Judgement::Violation);
    let mut all = Vec::new();
    for (name, anomaly) in violations {
        let finding = report.findings.iter().find(|finding| finding.is_about(name));
        let breach = |cause: Option<&str>, example: Option<&Example>, cases: u64| Breach {
            run: run.to_owned(),
            anomaly: name.to_owned(),
            title: anomaly.title.clone(),
            cases,
            example: example.map(|example| example.sentence.clone()),
            cause: cause.and(finding).map(|finding| finding.why.clone()),
            signature: finding.map(|finding| finding.signature.clone()),
            party: cause.map(|cause| party(cause).to_owned()),
            published: cause.and_then(Published::of).map(|bug| bug.to_string()),
            found_after_ms: Some(at_ms),
        };
        let cause = finding.and_then(|finding| finding.cause.as_deref());
        all.push(breach(cause, anomaly.examples.first(), anomaly.violations));
        all.extend(other_causes(&anomaly.examples).into_iter().map(|(cause, examples)| Breach {
            cause: brief(cause).map(|brief| format!("{}.", capital(brief))),
            signature: Some(cause.to_owned()),
            ..breach(Some(cause), examples.first().copied(), examples.len() as u64)
        }));
    }
    all.sort_by_key(|one| one.published.is_some());
    all
}

/// The examples whose cause is not that of their finding, by that cause.
fn other_causes(examples: &[Example]) -> BTreeMap<&str, Vec<&Example>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for example in examples {
        if let Some(cause) = example.more.get("other_cause").and_then(Value::as_str) {
            all.entry(cause).or_default().push(example);
        }
    }
    all
}
