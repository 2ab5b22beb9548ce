//! What can be said of a report without its history.

use crate::pseudonyms::is_public_text;
use perjury_report::ledger::Ledger;
use perjury_report::promise::{Breach, PromiseResult, Results};
use perjury_report::report::{Anomaly, Example, ReasonDetail, Report};

const WHY: &str = "The details are left out, because they quote the history's data. `perjury check --include-private` prints them.";

/// The verdict and the counts. They quote no key, value or name.
pub(crate) fn result_only(whole: &Report) -> Report {
    let mut report = Report::blank(&whole.model, whole.operations, whole.events);
    let counted = |one: &Anomaly| Anomaly {
        examples: vec![Example { sentence: WHY.into(), ..Example::default() }],
        places: Vec::new(),
        // It may name the file from which a setting came.
        rule: if is_public_text(&one.rule) { one.rule.clone() } else { String::new() },
        ..one.clone()
    };
    report.anomalies =
        whole.anomalies.iter().map(|(name, one)| (name.clone(), counted(one))).collect();
    report.ledger =
        whole.ledger.as_ref().map(|all| Ledger { partitions: Vec::new(), ..all.clone() });
    let reason = |code: &String| ReasonDetail { code: code.clone(), message: WHY.into() };
    report.reason_details = whole.reasons.iter().map(reason).collect();
    report.reasons.clone_from(&whole.reasons);
    report.analyses.clone_from(&whole.analyses);
    report.worst_first.clone_from(&whole.worst_first);
    report.contract.name.clone_from(&whole.contract.name);
    report.verdict = whole.verdict;
    report.promises = Results::new(|promise| public(&whole.promises[promise]));
    let found = whole.worst_first.iter().chain(&whole.reasons).cloned().collect::<Vec<_>>();
    let verdict = whole.verdict.as_str().to_uppercase();
    report.headline = match found.as_slice() {
        [] => verdict,
        all => format!("{verdict} · {}", all.join(", ")),
    };
    report.notes.push(WHY.into());
    report
}

/// A signature may quote an error that a broker logged. All other text of a result is Perjury's own.
fn public(result: &PromiseResult) -> PromiseResult {
    let unsigned = |one: &Breach| Breach { finding: one.anomaly.clone(), ..one.clone() };
    match result {
        PromiseResult::Broken { by } => {
            PromiseResult::Broken { by: by.iter().map(unsigned).collect() }
        }
        other => other.clone(),
    }
}
