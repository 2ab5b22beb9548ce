//! What one run of an audit has shown. It is kept with the campaign, so a scorecard outlives the runs that are pruned.

use super::Round;
use super::scorecard::Breach;
use super::strike::Strike;
use perjury_checker::{Judgement, Report};
use perjury_history::Maintenance;
use perjury_report::catalogue::published::Published;
use perjury_run::Promise;
use perjury_store::RunDir;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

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
    /// The strikes whose last fault is among them.
    #[serde(default)]
    pub(super) struck: Vec<Strike>,
    pub(super) longest_gap_ms: Option<u64>,
    /// The worst violation of each promise.
    pub(super) broken: BTreeMap<Promise, Breach>,
    /// The promises that its configuration does not make, each with the rule that says so.
    pub(super) unpromised: BTreeMap<Promise, String>,
    /// Records that were lost or duplicated, whether or not that broke a promise.
    pub(super) lost: u64,
    pub(super) duplicated: u64,
}

impl Outcome {
    pub(super) fn of(round: &Round, dir: &RunDir, problem: Option<&str>, took_ms: u64) -> Outcome {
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
        let was_seen = |number: u32| witnessed().any(|fault| fault.fault == u64::from(number));
        let struck = Vec::from_iter(
            round.strikes.iter().filter(|(last, _)| was_seen(*last)).map(|(_, strike)| *strike),
        );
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
            broken: breaches(round, dir, &report),
            unpromised: Promise::ALL.into_iter().filter_map(rule_of).collect(),
            lost: fates.lost,
            duplicated: fates.duplicated,
        }
    }
}

fn breaches(round: &Round, dir: &RunDir, report: &Report) -> BTreeMap<Promise, Breach> {
    let mut all = BTreeMap::new();
    let finding_of = |name| report.findings.iter().find(|finding| finding.is_about(name));
    let published = |name| Published::of(&finding_of(name)?.signature);
    let mut anomalies = report.by_severity();
    anomalies.sort_by_key(|(name, _)| published(*name).is_some());
    for (name, anomaly) in anomalies {
        if anomaly.judgement != Judgement::Violation {
            continue;
        }
        let finding = finding_of(name);
        all.entry(Promise::broken_by(name, round.workload)).or_insert_with(|| Breach {
            run: dir.id().to_string(),
            anomaly: name.to_owned(),
            title: anomaly.title.clone(),
            cases: anomaly.violations,
            example: anomaly.examples.first().map(|example| example.sentence.clone()),
            cause: finding
                .filter(|finding| finding.cause.is_some())
                .map(|finding| finding.why.clone()),
            signature: finding.map(|finding| finding.signature.clone()),
            published: published(name).map(|bug| bug.to_string()),
        });
    }
    all
}
