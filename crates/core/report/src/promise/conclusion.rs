//! From the occasions that a check has counted to the result of each promise, and from those to the verdict.

use super::{Lack, Promise, PromiseResult, Results, breaches};
use crate::catalogue::{self, Clause, Rules};
use crate::report::{ReasonDetail, Report, Verdict};
use crate::words;

/// The code of the reason that no promise was kept, although nothing else is missing.
pub const NOTHING_TESTED: &str = "nothing-tested";

impl Report {
    /// Gives each promise its result, and derives the verdict from them. The report must have its findings and reasons. `unbroken` has
    /// the result that each promise gets if none of those bears on it.
    ///
    /// Whoever leaves out anomalies asks for a verdict on the others, so `rules` affect only the results.
    pub fn conclude(&mut self, unbroken: &Results, rules: &Rules) {
        let results = Results::of(self, unbroken);
        let any = |is_meant: fn(&PromiseResult) -> bool| results.iter().any(|(_, it)| is_meant(it));
        let is_broken = any(PromiseResult::is_broken);
        // Jepsen's contract exists to give Jepsen's verdicts, which need no occasions.
        let is_earned = any(PromiseResult::is_kept) || self.contract.name == "jepsen";
        if !is_broken && !is_earned && self.reasons.is_empty() {
            let message = "The history tests no promise that its configuration makes.".into();
            self.reasons.push(NOTHING_TESTED.into());
            self.reason_details.push(ReasonDetail { code: NOTHING_TESTED.into(), message });
        }
        self.verdict = match (is_broken, self.reasons.is_empty()) {
            (true, _) => Verdict::Invalid,
            (false, true) => Verdict::Valid,
            (false, false) => Verdict::Unknown,
        };
        self.promises = results.unless(|promise| left_out(promise, rules));
    }
}

impl Results {
    /// The results of a report, where `unbroken` has those that neither its violations nor its reasons bear on.
    pub(crate) fn of(report: &Report, unbroken: &Results) -> Results {
        let breaches = breaches::of(report);
        let results = Results::new(|promise| {
            let own = breaches.iter().filter(|(broken, _)| *broken == promise);
            match Vec::from_iter(own.map(|(_, breach)| breach.clone())) {
                by if by.is_empty() => unbroken[promise].clone(),
                by => PromiseResult::Broken { by },
            }
        });
        let results = results.unless(|promise| undermined(promise, report, &results));
        report.reasons.iter().fold(results, |results, code| results.despite(code))
    }

    /// The results of a check that is inconclusive for the reason with this code.
    pub(crate) fn despite(&self, code: &str) -> Results {
        let why = format!("The check is inconclusive ({code}).");
        self.unless(|promise| casts_doubt(code, promise).then(|| (Lack::Undecided, why.clone())))
    }

    /// These results, except that a kept promise was not tested if something is lacking for it.
    fn unless(&self, lacking: impl Fn(Promise) -> Option<(Lack, String)>) -> Results {
        Results::new(|promise| match self[promise].is_kept().then(|| lacking(promise)).flatten() {
            Some((lack, why)) => PromiseResult::NotTested { lack, why },
            None => self[promise].clone(),
        })
    }
}

/// Why a promise cannot count as kept, because another one was broken.
fn undermined(promise: Promise, report: &Report, results: &Results) -> Option<(Lack, String)> {
    let foundations: &[Promise] = match promise {
        Promise::AtomicTransactions => &[Promise::Isolation],
        Promise::ExactlyOnce => &[Promise::Isolation, Promise::AtomicTransactions],
        _ => &[],
    };
    let broken = foundations.iter().find(|other| results[**other].is_broken());
    let why = broken.map(|other| format!("It depends on {}, which was broken.", other.name()));
    let why = why.or_else(|| {
        let is_own =
            |name: &str| Promise::of_anomaly(name, &report.contract.config) == Some(promise);
        let (name, _) = report.violations().find(|(name, _)| is_own(name))?;
        Some(format!("The breach of another promise also caused {name}."))
    });
    why.map(|why| (Lack::Undecided, why))
}

/// Whether the reason with this code leaves open that a promise held.
fn casts_doubt(code: &str, promise: Promise) -> bool {
    use Promise::{CommittedOffsets, Durability, GroupOwnership, Isolation, Offsets, Order};
    use Promise::{Recovery, RecoveryTime, StableBrokers, ValidResponses};
    match code {
        // These say how hard the run was. A promise that needs a fault has no occasion without one.
        "no-fault-witnessed" | "faults-not-witnessed" | "too-few-ok-during-faults" => false,
        // These are about open cases, and the checker knows the promise of each.
        "claim-missing" | "clocks-may-disagree" | "roles-not-stated" | "dump-incomplete" => false,
        "superseded-or-lost" | "start-not-stated" => matches!(promise, Durability | Order),
        "cycle-search-timeout" => matches!(promise, Isolation | Order),
        "recovery-not-shown" => matches!(promise, Recovery | RecoveryTime),
        "no-final-read" | "final-read-incomplete" => !matches!(
            promise,
            GroupOwnership
                | CommittedOffsets
                | Offsets
                | RecoveryTime
                | StableBrokers
                | ValidResponses
        ),
        _ => true,
    }
}

/// Names the anomalies that could have broken a promise and were not looked for.
fn left_out(promise: Promise, rules: &Rules) -> Option<(Lack, String)> {
    let can_break = |clause: Clause| !clause.is_harmless() && clause != Clause::BrokerAssertions;
    let left =
        catalogue::all().filter(|entry| !rules.looks_for(entry.name) && can_break(entry.clause));
    let names = Vec::from_iter(left.map(|entry| entry.name).filter(|name| promise.concerns(name)));
    let why = format!("The check did not look for {}.", words::list_some(&names, 3));
    (!names.is_empty()).then_some((Lack::LeftOut, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn concluded(occasions: u64, reasons: &[&str], rules: &Rules) -> Report {
        let mut report = Report::blank("kafka", 1, 2);
        report.reasons = reasons.iter().map(|code| (*code).to_owned()).collect();
        report.conclude(&Results::new(|promise| PromiseResult::held(promise, occasions)), rules);
        report
    }

    fn kept(report: &Report) -> usize {
        report.promises.iter().filter(|(_, result)| result.is_kept()).count()
    }

    #[test]
    fn a_report_in_which_nothing_was_kept_is_not_valid() {
        let report = concluded(0, &[], &Rules::default());
        assert_eq!((report.verdict, &*report.reasons[0]), (Verdict::Unknown, NOTHING_TESTED));
        assert_eq!(concluded(1, &[], &Rules::default()).verdict, Verdict::Valid);
    }

    #[test]
    fn a_reason_takes_the_promises_that_it_touches_and_an_unknown_one_takes_all() {
        let with = |code| concluded(1, &[code], &Rules::default());
        assert_eq!(kept(&with("no-fault-witnessed")), Promise::ALL.len());
        let unread = with("final-read-incomplete").promises;
        assert!(!unread[Promise::Durability].is_kept() && unread[Promise::StableBrokers].is_kept());
        assert_eq!(kept(&with("checker-panic")), 0);
        let mut report = concluded(1, &[], &Rules::default());
        report.add_reason("a-reason-of-the-run", "The run was cut short.");
        assert_eq!((report.verdict, kept(&report)), (Verdict::Unknown, 0));
    }

    #[test]
    fn an_anomaly_that_is_left_out_takes_its_promise_unless_it_is_harmless() {
        let report = concluded(1, &[], &Rules::without(["lost-tail", "int-send-skip"]).unwrap());
        let why = report.promises[Promise::Durability].grounds();
        assert_eq!(why, "The check did not look for lost-tail.");
        assert_eq!((report.verdict, kept(&report)), (Verdict::Valid, Promise::ALL.len() - 1));
    }
}
