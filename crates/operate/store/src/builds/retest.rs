//! What a run must have done before the absence of a finding from it means anything.

use crate::record::RunRecord;
use perjury_report::promise::{Promise, PromiseResult};
use std::collections::BTreeSet;

/// The promises whose occasions are faults.
const OF_FAULTS: [Promise; 3] = [Promise::NoDuplicates, Promise::Recovery, Promise::RecoveryTime];

/// The test of one finding, as the runs that showed it define it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retest<'r> {
    anomalies: BTreeSet<&'r str>,
    /// The promises that its leading anomaly broke. Its consequences differ from run to run.
    promises: BTreeSet<Promise>,
    /// The kinds of faults that took effect in all of those runs.
    faults: BTreeSet<&'r str>,
    /// Whether a run has shown it without any fault.
    needs_no_fault: bool,
}

impl<'r> Retest<'r> {
    /// The test of the finding with this signature. Only the runs that show it matter.
    pub fn of(signature: &str, runs: impl IntoIterator<Item = &'r RunRecord>) -> Retest<'r> {
        let (mut anomalies, mut promises) = (BTreeSet::new(), BTreeSet::new());
        let mut common: Option<BTreeSet<&str>> = None;
        let mut needs_no_fault = false;
        for run in runs {
            for found in run.findings.iter().filter(|one| one.signature == signature) {
                anomalies.insert(found.anomaly.as_str());
                for (promise, result) in &run.promises {
                    let mut own = result.breaches().iter().filter(|one| one.finding == signature);
                    promises
                        .extend(own.any(|one| one.anomaly == found.anomaly).then_some(*promise));
                }
                let faults =
                    common.get_or_insert_with(|| run.faults.iter().map(String::as_str).collect());
                faults.retain(|kind| run.faults.contains(*kind));
                needs_no_fault |= run.faults.is_empty();
            }
        }
        Retest { anomalies, promises, faults: common.unwrap_or_default(), needs_no_fault }
    }

    /// Whether this run kept the promises that the finding broke, under the faults that had shown it.
    #[must_use]
    pub fn is_passed_by(&self, run: &RunRecord) -> bool {
        let is_kept = |promise: &Promise| match run.promises.get(promise) {
            Some(result) => result.is_kept(),
            // A broker that drops connections by itself brings about the retries that it duplicates. Its fix leaves no occasion, so
            // the same traffic has to do, if it was read back.
            None if self.needs_no_fault && OF_FAULTS.contains(promise) => {
                run.promises.get(&Promise::Durability).is_some_and(PromiseResult::is_kept)
            }
            None => false,
        };
        let has_kept = self.promises.iter().all(is_kept)
            && self.faults.iter().all(|kind| run.faults.contains(*kind));
        // The same damage with another signature may be the same bug, whose cause was not proved this time.
        let is_free = run.findings.iter().all(|one| !self.anomalies.contains(one.anomaly.as_str()));
        // A fix that an earlier release has verified stays verified.
        run.is_full_try && is_free && (has_kept || run.lacks_occasions())
    }
}
