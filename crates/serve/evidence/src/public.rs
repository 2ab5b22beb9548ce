//! A history and its report as others may see them. The report is made anew from the filtered history, so it quotes no original.

use crate::Outcome;
use crate::error::EvidenceError;
use perjury_checker::Report;
use perjury_checker::ledger::Fates;
use perjury_history::History;
use perjury_privacy::Filter;
use perjury_render::Export;
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use std::collections::BTreeSet;

/// What stands for a name that may not be shown.
pub(crate) const NAMELESS: &str = "history";

/// The forms of a report that are made to be passed on, with the pseudonyms that its bundle has. `check` repeats the check that made
/// the report. If that depends on the original values, only its result remains.
pub fn export_checked_again(
    filter: &Filter,
    history: &History,
    report: &Report,
    check: &dyn Fn(&History) -> Report,
) -> Export<'static> {
    let Some(public) = filter.with_rows(history, &report.model).history(history) else {
        return Export::unfiltered(report, &history.header).into_owned();
    };
    match same_as(report, check(&public), "") {
        Ok(mut again) => {
            again.number_from(public.first());
            Export::unfiltered(&again, &public.header).into_owned()
        }
        Err(_) => filter.export(report, &history.header),
    }
}

/// How an export calls the run `NAME/TIME`.
pub fn public_id(filter: &Filter, name: &str, time: &str) -> String {
    format!("{}/{time}", if filter.shows_name(name, false) { name } else { NAMELESS })
}

/// The report after `what` was replaced or left out, unless that has changed what it concludes.
pub(crate) fn same_as(before: &Report, after: Report, what: &str) -> Result<Report, EvidenceError> {
    let fates = |report: &Report| report.ledger.as_ref().map(|ledger| ledger.fates);
    // A warning about a line in a log goes with that line, and no verdict depends on it.
    let outcome = |report: &Report| {
        let mut outcome = Outcome::of(report);
        outcome.anomalies.remove(BROKER_EXCEPTION.name);
        outcome
    };
    // A cause may lose its proof with a private log, but none may take its place.
    let causes = |report: &Report| {
        BTreeSet::from_iter(report.findings.iter().filter_map(|one| one.cause.clone()))
    };
    if outcome(before) == outcome(&after)
        && fates(before) == fates(&after)
        && causes(&after).is_subset(&causes(before))
    {
        return Ok(after);
    }
    Err(EvidenceError::VerdictChanged {
        redaction: what.into(),
        before: conclusion(before),
        after: conclusion(&after),
    })
}

/// All that filtering must preserve, for a message.
fn conclusion(report: &Report) -> String {
    let records = report.ledger.as_ref().map_or_else(String::new, |ledger| {
        let Fates { present, lost, removed, undetermined, duplicated, .. } = ledger.fates;
        format!(
            " with {present} records present, {lost} lost, {removed} removed, {undetermined} undetermined and {duplicated} duplicated"
        )
    });
    let causes = report.findings.iter().filter_map(|one| one.cause.as_deref());
    let causes = String::from_iter(causes.map(|cause| format!(", caused by {cause}")));
    format!("{}{records}{causes}", Outcome::of(report))
}
