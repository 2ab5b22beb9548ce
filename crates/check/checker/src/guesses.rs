//! What a history leaves to be guessed: the unit of its times, and whether an operation that failed with an error of unknown meaning had
//! no effect. Such a history is checked in each way of reading it. If the verdicts differ, the verdict is unknown.

use crate::listed::Checked;
use crate::options::{Contract, Options};
use crate::report::{ReasonDetail, Report, Verdict};
use perjury_history::formats::times;
use perjury_history::{Claim, Claims, History, HistoryBuilder, errors};

/// The code of the reason that the verdict depends on the unit of the history's times.
pub const TIME_UNIT_UNKNOWN: &str = "time-unit-unknown";

/// What a check is told of a guess that would decide its verdict.
#[derive(Clone, Copy, Default)]
pub(crate) struct Guess<'a> {
    /// Why nothing can be judged without it.
    pub(crate) doubt: Option<&'a ReasonDetail>,
    /// The claim that it takes to hold, and the sentence that explains it.
    pub(crate) claim: Option<(Claim, &'a str)>,
}

/// The report of `check` on the history, unless a guess would decide its verdict.
pub(crate) fn avoid(
    history: &History,
    options: &Options,
    check: &mut dyn FnMut(&History, Guess<'_>) -> Checked,
) -> Checked {
    let checked = of_failures(history, options, check);
    let report = &checked.report;
    for (unit, scaled) in times::in_other_units(history) {
        let other = of_failures(&scaled, options, check).report.verdict;
        if other != report.verdict {
            let message = format!(
                "The history does not show the unit of its times, and the verdict depends on it: {} in nanoseconds, {other} in {unit}. Give \
                 the unit with --time-unit ns, us, ms or s.",
                report.verdict
            );
            let reason = ReasonDetail { code: TIME_UNIT_UNKNOWN.into(), message };
            return check(history, Guess { doubt: Some(&reason), claim: None });
        }
    }
    checked
}

/// Keeps only the violations that remain if the operations with errors of unknown meaning may have taken effect.
fn of_failures(
    history: &History,
    options: &Options,
    check: &mut dyn FnMut(&History, Guess<'_>) -> Checked,
) -> Checked {
    let checked = check(history, Guess::default());
    let report = &checked.report;
    if report.verdict != Verdict::Invalid || options.contract == Contract::Jepsen {
        return checked;
    }
    let claims = Claims::of(&history.header).assuming(&options.assumed);
    let rows = Vec::from_iter(errors::doubtful_failures(history, claims));
    let cited = report
        .violations()
        .flat_map(|(name, _)| checked.cases(name))
        .flat_map(|one| one.rows.iter().copied());
    let Some(row) =
        cited.filter(|op| rows.binary_search(op).is_ok()).chain(rows.iter().copied()).next()
    else {
        return checked;
    };
    let opened = left_open(history, &rows);
    let other = check(&opened, Guess::default());
    if other.report.verdict == Verdict::Invalid {
        let count = |one: &Report| one.violations().map(|(_, all)| all.violations).sum::<u64>();
        return if count(&other.report) < count(report) { other } else { checked };
    }
    let message = format!(
        "There is a violation only if operations that are recorded as failed had no effect, and Perjury does not know what their errors mean, \
         such as that of event {}. Record such an operation as info, or say --assume definite-failures if it certainly had no effect.",
        history.first() + row as u64
    );
    check(&opened, Guess { doubt: None, claim: Some((Claim::DefiniteFailures, &message)) })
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
