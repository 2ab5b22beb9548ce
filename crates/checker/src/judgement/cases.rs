//! Judges each case by the settings that were in force for it.
//!
//! Topics may have their own settings, settings may change, and producers may be configured differently. Rules find what the
//! strongest of these promises prohibits; this module judges each case by the promise that applied to it.

use super::contract::{Judge, Rule};
use crate::catalogue::{Clause, Entry};
use crate::facts::tally::Excuse;
use crate::options::Contract;
use crate::report::{Example, Judgement};
use crate::rules::Found;
use perjury_history::History;

/// How many cases of an anomaly are looked at one by one.
pub(crate) const CASES_MAX: usize = 100_000;

/// The same cases, but those that were not prohibited where and when they happened no longer count as violations.
pub(crate) fn by_case(
    judge: &Judge<'_>,
    history: &History,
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

fn judged(judge: &Judge<'_>, history: &History, entry: &Entry, mut found: Found) -> Found {
    let sound = found.sound_examples();
    let mut all = Vec::new();
    for (at, mut case) in found.cases.into_iter().enumerate() {
        let (is_sound, was_read) = (at < sound, found.was_read);
        case.excuse = case.excuse.or_else(|| {
            let Rule { judgement, rule } =
                of_case(judge, history, entry, &case.example, is_sound && was_read);
            (judgement != Judgement::Violation).then_some(Excuse { judgement, rule })
        });
        found.sound -= u64::from(is_sound && case.excuse.is_some());
        all.push((!is_sound || case.excuse.is_some(), case));
    }
    all.sort_by_key(|(is_legal, _)| *is_legal);
    found.cases = all.into_iter().map(|(_, case)| case).collect();
    found
}

/// What the contract says of one case.
fn of_case(
    judge: &Judge<'_>,
    history: &History,
    entry: &Entry,
    example: &Example,
    was_read: bool,
) -> Rule {
    let rows: Vec<usize> = example.ops.iter().filter_map(|op| usize::try_from(*op).ok()).collect();
    let promises = judge.promises.of_case(history, example.key.as_deref(), &rows);
    let judge = Judge { promises: &promises, options: judge.options };
    let rule = judge.rule(entry);
    if was_read && rule.judgement != Judgement::Violation {
        return judge.rule(&Entry { clause: Clause::StableLog, ..*entry });
    }
    rule
}
