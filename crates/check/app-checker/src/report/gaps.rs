//! What a sweep has not shown, and what it saw that breaks no promise.

use super::Facts;
use crate::entry::Strike;
use crate::outcome::Harm;
use crate::point::Point;
use crate::table::{Row, Situation, TABLE};
use crate::wire::Wire;
use perjury_history::wire::{Api, Request};
use perjury_report::report::{ReasonDetail, Report, Sentence, Verdict};
use perjury_report::words;
use std::collections::BTreeSet;

fn has_reached(facts: &Facts<'_>, is_wanted: impl Fn(&Point) -> bool) -> bool {
    facts
        .judged
        .iter()
        .any(|one| one.trial.is_reached() && one.trial.point.as_ref().is_some_and(&is_wanted))
}

/// Nothing can be lost while nothing is committed, so such trials prove nothing.
pub(super) fn without_commit(facts: &Facts<'_>) -> Option<ReasonDetail> {
    let mut commits = Wire { app: facts.app, trial: facts.rehearsal }.commits();
    let is_in_time = commits.any(|one| {
        let has_moved =
            one.commits().is_some_and(|offsets| offsets.values().any(|offset| *offset > 0));
        has_moved && facts.rehearsal.last_fed.is_none_or(|(_, fed)| one.at < fed)
    });
    if facts.app.inputs.is_empty()
        || facts.has_own_position
        || is_in_time
        || has_reached(facts, |point| point.api() == Some(&Api::Commit))
    {
        return None;
    }
    let (code, message) = if facts.has_commits {
        let message = "The application commits so rarely that no crash point was at a commit. Shorten its interval (auto.commit.interval.ms; \
                       offset.flush.interval.ms in Kafka Connect, commit.interval.ms in Kafka Streams), or raise --patience.";
        ("no-commit-reached", message)
    } else {
        let message = "The application never commits an offset, so each restart reads all of its input again. Commit after the work; \
                       if it commits rarely, raise --patience.";
        ("never-commits", message)
    };
    Some(ReasonDetail { code: code.into(), message: message.into() })
}

pub(super) fn tell(facts: &Facts<'_>, report: &mut Report) {
    let valid = facts
        .judged
        .iter()
        .filter(|one| one.outcome.verdict(facts.app, one.trial) == Verdict::Valid);
    let hung: Vec<&Point> = valid
        .filter_map(|one| one.trial.struck(Strike::Restart).and(one.trial.point.as_ref()))
        .collect();
    if !hung.is_empty() {
        report.notes.push(format!(
            "After {} the application hung, and finished only when it was restarted.",
            words::list_some(&hung, 3)
        ));
    }
    let is_repeated = |point: &&Point| {
        let mut own = facts.judged.iter().filter(|one| one.trial.point.as_ref() == Some(point));
        own.any(|one| one.trial.is_alone && one.trial.is_over() && !one.outcome.has_stall)
    };
    let stalled = facts.judged.iter().filter(|one| one.outcome.has_stall);
    let once =
        Vec::from_iter(stalled.filter_map(|one| one.trial.point.as_ref()).filter(is_repeated));
    if !once.is_empty() {
        report.notes.push(format!(
            "After {} the application stopped working for a while. It recovered when the trial was repeated alone.",
            words::list_some(&once, 3)
        ));
    }
    if facts.expected.late_ms > 0 {
        report.notes.push(format!(
            "Some results came only after {} s of silence.",
            facts.expected.late_ms.div_ceil(1000)
        ));
    }
    if report.verdict != Verdict::Valid {
        return;
    }
    if let Some(uneven) = uneven(facts) {
        report.headline.push_str(&format!("; without any fault, {uneven}"));
        let advice = format!("Without any fault, {uneven}. If that is not meant, give --each 1.");
        report
            .answer
            .iter_mut()
            .for_each(|answer| answer.records = format!("{} {advice}", answer.records));
    }
    report.story.insert(
        1,
        Sentence { text: format!("Not tried: {}.", words::list(&untried(facts))), ops: Vec::new() },
    );
}

/// A bug that needs no crash looks like filtering, or like several effects.
fn uneven(facts: &Facts<'_>) -> Option<String> {
    let (inputs, counts, sources) =
        (&facts.rehearsal.inputs, &facts.expected.counts, facts.app.effects.len());
    let none = inputs.iter().filter(|one| sources > 0 && counts.total(one.id) == 0).count();
    let several = inputs
        .iter()
        .filter(|one| (0..sources).any(|source| counts.count(one.id, source) > 1))
        .count();
    let parts = [(none, "no effect"), (several, "several effects")]
        .into_iter()
        .filter(|(n, _)| *n > 0 && facts.app.each.is_none());
    let parts: Vec<String> = parts
        .map(|(n, what)| format!("{} had {what}", words::counted(n as u64, "record", "records")))
        .collect();
    (!parts.is_empty()).then(|| words::list(&parts))
}

/// Whether the application could meet what a row tries. Perjury cannot know of services that it was not told of.
fn applies(row: &Row, facts: &Facts<'_>) -> bool {
    let calls = |wanted: fn(bool) -> bool| {
        facts
            .rehearsal
            .requests()
            .any(|one| matches!(one, Request::Call { http, .. } if wanted(*http)))
    };
    match row.situation {
        Situation::Services => true,
        Situation::HttpErrors => calls(|http| http),
        _ if row.moments.are_calls() => calls(|_| true),
        Situation::Rebalances => !facts.app.inputs.is_empty(),
        _ => !row.moments.are_writes() || facts.app.outputs().next().is_some(),
    }
}

fn untried(facts: &Facts<'_>) -> Vec<&'static str> {
    let situations = |is_wanted: &dyn Fn(&Row) -> bool| -> BTreeSet<Situation> {
        TABLE.iter().filter(|row| is_wanted(row)).map(|row| row.situation).collect()
    };
    let tried = situations(&|row| has_reached(facts, |point| row.includes(point)));
    let left = &situations(&|row| applies(row, facts)) - &tried;
    let contents = match Harm::Altered.breaks(facts.app) {
        true => "contents that differ between the rehearsals",
        false => "the contents of effects",
    };
    let others = [
        (
            !facts.app.inputs.is_empty() && !facts.can_show(Harm::Aborted),
            "aborted input (--aborted)",
        ),
        (facts.expected.compared.len() < facts.app.effects.len(), contents),
        (
            facts.app.without_file_writes && facts.app.writes_outside(),
            "crashes between two writes to files (they need Linux)",
        ),
        (true, "a power loss"),
    ];
    let others = others.into_iter().filter(|(is_untried, _)| *is_untried).map(|(_, what)| what);
    left.into_iter().map(Into::into).chain(others).collect()
}
