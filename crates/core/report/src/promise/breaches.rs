//! Which promises the findings of a report broke.

use super::{Breach, Promise};
use crate::finding::Finding;
use crate::harm::{self, Harm};
use crate::report::{Judgement, Report};

/// Every violation of a report, under each promise that it broke.
pub(super) fn of(report: &Report) -> Vec<(Promise, Breach)> {
    let findings = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
    let mut all = Vec::from_iter(findings.flat_map(|finding| of_finding(report, finding)));
    // A violation without a finding has its anomaly's name as its signature.
    for (name, anomaly) in report.violations() {
        let promise = Promise::of_anomaly(name, &report.contract.config);
        if let Some(promise) = promise.filter(|_| all.iter().all(|(_, one)| one.anomaly != name)) {
            let cases = anomaly.listed();
            all.push((promise, Breach { finding: name.into(), anomaly: name.into(), cases }));
        }
    }
    all
}

fn of_finding(report: &Report, finding: &Finding) -> Vec<(Promise, Breach)> {
    let harm = finding.harm.clone().unwrap_or_default();
    let promise_of = |anomaly: &str| Promise::of_anomaly(anomaly, &report.contract.config);
    let breach = |anomaly: &str, cases| Breach {
        finding: finding.signature.clone(),
        anomaly: anomaly.to_owned(),
        cases,
    };
    let Some(own) = of_harm(&harm).or_else(|| promise_of(&finding.anomaly)) else {
        return Vec::new();
    };
    let mut all = vec![(own, breach(&finding.anomaly, finding.count))];
    for name in &finding.explains {
        let cases = harm::cases(report, finding, name).map_or(0, |cases| cases.violations);
        let promise = promise_of(name).filter(|promise| is_further(*promise, &harm)).unwrap_or(own);
        all.extend((cases > 0).then(|| (promise, breach(name, cases))));
    }
    // Whichever anomaly leads, what the finding did to records and transactions breaks their promises.
    for (promise, harmed) in [
        (Promise::AtomicTransactions, harm.partial_transactions + harm.records_hidden),
        (Promise::NoDuplicates, harm.records_duplicated),
    ] {
        if harmed > 0 && all.iter().all(|(broken, _)| *broken != promise) {
            all.push((promise, breach(&finding.anomaly, finding.count)));
        }
    }
    all
}

/// The promise of a finding whose harm says more than its leading anomaly. Records that count as aborted are still in the log.
fn of_harm(harm: &Harm) -> Option<Promise> {
    if harm.groups_stuck > 0 {
        return Some(Promise::CommittedOffsets);
    }
    (harm.records_hidden > 0 && harm.records_lost == 0).then_some(Promise::AtomicTransactions)
}

/// Whether a consequence of a finding with this harm breaks a promise of its own. A record that is gone also leaves a gap and a lower
/// end offset, which break no further one.
fn is_further(promise: Promise, harm: &Harm) -> bool {
    match promise {
        Promise::Order | Promise::Offsets => false,
        Promise::Durability => harm.records_lost > 0,
        _ => true,
    }
}
