//! Judges each case by the settings that were in force for it.
//!
//! Topics may have their own settings, settings may change, and producers may be configured differently. Rules find what the
//! strongest of these promises prohibits; this module judges each case by the promise that applied to it.

use super::contract::Judge;
use crate::catalogue::Entry;
use crate::cold::Order;
use crate::facts::excuse::Ruling;
use crate::facts::tally::Standing;
use crate::observations::Recording;
use crate::options::Contract;
use crate::report::{Example, Judgement};
use crate::rules::Found;

/// How many cases of an anomaly are looked at one by one.
pub(crate) const CASES_MAX: usize = 100_000;

/// The same cases, but those that were not prohibited where and when they happened no longer count as violations.
pub(crate) fn by_case(
    judge: &Judge<'_>,
    history: &Recording<'_>,
    entry: &Entry,
    mut found: Found,
) -> Found {
    if !judge.promises.differ() {
        return found;
    }
    let is_prohibited = judge.rule(entry).judgement == Judgement::Violation;
    if is_prohibited && judge.options.contract == Contract::Kafka {
        found = judged(judge, history, entry, found);
    }
    found.cases.truncate(judge.options.examples_max);
    found
}

fn judged(judge: &Judge<'_>, history: &Recording<'_>, entry: &Entry, mut found: Found) -> Found {
    for case in &mut found.cases {
        let standing = case.rank.standing;
        if standing == Standing::Legal {
            continue;
        }
        let ruling = of_case(judge, history, entry, &case.example, found.was_read);
        if ruling.judgement == Judgement::Violation {
            continue;
        }
        match standing {
            Standing::Open(need) => found.open.remove(need),
            _ => found.sound -= 1,
        }
        ruling.need.into_iter().for_each(|need| found.open.add(need, 1));
        case.excuse(ruling);
    }
    found.cases.order_by_key(|case| case.rank.standing);
    found
}

/// What the contract says of one case.
fn of_case(
    judge: &Judge<'_>,
    history: &Recording<'_>,
    entry: &Entry,
    example: &Example,
    was_read: bool,
) -> Ruling {
    let rows: Vec<usize> = example.ops.iter().filter_map(|op| usize::try_from(*op).ok()).collect();
    let promises = judge.promises.of_case(history, example.key.as_deref(), &rows);
    Judge { promises: &promises, options: judge.options }.rule_for(entry, was_read)
}
