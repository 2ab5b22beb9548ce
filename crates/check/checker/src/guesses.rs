//! What a history leaves to be guessed: the unit of its times, and whether an operation that failed with an error of unknown meaning had
//! no effect. Such a history is checked in each way of reading it. If the verdicts differ, the verdict is unknown.

use crate::options::{Contract, Options};
use crate::report::{ReasonDetail, Report, Verdict};
use perjury_history::formats::times;
use perjury_history::{Claim, Claims, History, HistoryBuilder, errors};

/// The code of the reason that the verdict depends on the unit of the history's times.
pub const TIME_UNIT_UNKNOWN: &str = "time-unit-unknown";

/// What a check is told of a guess that would decide its verdict.
#[derive(Clone, Copy)]
pub(crate) enum Guess<'a> {
    /// Nothing can be judged without it.
    Basic(&'a ReasonDetail),
    /// It is that this claim holds, as the sentence explains.
    Claim(Claim, &'a str),
}

/// The report of `check` on the history, unless a guess would decide its verdict.
pub(crate) fn avoid(
    history: &History,
    options: &Options,
    check: &mut dyn FnMut(&History, Option<Guess<'_>>) -> Report,
) -> Report {
    let report = of_failures(history, options, check);
    for (unit, scaled) in times::in_other_units(history) {
        let other = of_failures(&scaled, options, check).verdict;
        if other != report.verdict {
            let message = format!(
                "The history does not show the unit of its times, and the verdict depends on it: {} in nanoseconds, {other} in {unit}. Give \
                 the unit with --time-unit ns, us, ms or s.",
                report.verdict
            );
            let reason = ReasonDetail { code: TIME_UNIT_UNKNOWN.into(), message };
            return check(history, Some(Guess::Basic(&reason)));
        }
    }
    report
}

/// Keeps only the violations that remain if the operations with errors of unknown meaning may have taken effect.
fn of_failures(
    history: &History,
    options: &Options,
    check: &mut dyn FnMut(&History, Option<Guess<'_>>) -> Report,
) -> Report {
    let report = check(history, None);
    if report.verdict != Verdict::Invalid || options.contract == Contract::Jepsen {
        return report;
    }
    let claims = Claims::of(&history.header).assuming(&options.assumed);
    let rows = Vec::from_iter(errors::doubtful_failures(history, claims));
    let cited = report.violations().flat_map(|(_, one)| &one.examples).flat_map(|one| &one.ops);
    let cited = cited.filter_map(|op| usize::try_from(*op).ok());
    let Some(row) =
        cited.filter(|op| rows.binary_search(op).is_ok()).chain(rows.iter().copied()).next()
    else {
        return report;
    };
    let opened = left_open(history, &rows);
    let other = check(&opened, None);
    if other.verdict == Verdict::Invalid {
        let count = |one: &Report| one.violations().map(|(_, all)| all.violations).sum::<u64>();
        return if count(&other) < count(&report) { other } else { report };
    }
    let message = format!(
        "There is a violation only if operations that are recorded as failed had no effect, and Perjury does not know what their errors mean, \
         such as that of event {}. Record such an operation as info, or say --assume definite-failures if it certainly had no effect.",
        history.first() + row as u64
    );
    check(&opened, Some(Guess::Claim(Claim::DefiniteFailures, &message)))
}

/// The history in which the errors of these rows leave the outcomes of their operations open.
fn left_open(history: &History, rows: &[usize]) -> History {
    let mut builder = HistoryBuilder::new(history.marked_header().into_owned());
    for (row, mut event) in history.events().enumerate() {
        if let Some(error) = event.error.as_mut().filter(|_| rows.binary_search(&row).is_ok()) {
            error.message = errors::OUTCOME_UNKNOWN.into();
        }
        builder.push(&event);
    }
    builder.finish()
}
