//! From a history of sequences to a report. A wrong answer is a violation if no lag explains it, or if it has shown again after a long
//! wait.

use crate::defects::{Defect, defects};
use crate::departure::Rule;
use crate::findings::{add_crash, add_defect};
use crate::judging::{Shown, Wrong};
use crate::problem::CLOSED;
use crate::rows::{Crash, Purpose, Recording, is_of_sequences};
use perjury_history::History;
use perjury_report::catalogue::Rules;
use perjury_report::catalogue::brokers::BROKER_CRASH;
use perjury_report::catalogue::published::System;
use perjury_report::catalogue::sequences::{ANOMALIES, MODEL};
use perjury_report::promise::{Lack, Promise, PromiseResult, Results};
use perjury_report::report::*;
use perjury_report::words::{self, counted};
use std::collections::BTreeMap;

/// A run with fewer sequences that wrote, read back and ran to their end shows too little.
const COMPLETE_MIN: u64 = 10;
/// A defect may end most sequences early. So many right answers still show that the search got beyond it.
const JUDGED_MIN: u64 = 30;
/// So many closed connections after one kind of request are no chance.
const CLOSED_MAX: u64 = 10;
/// How many differences from Apache Kafka are listed.
const DIFFERENCES_MAX: usize = 8;

/// The wrong answers of random sequences that are no proof and that no defect accounts for, with their number, by their rules.
type Unconfirmed<'r> = BTreeMap<&'r Rule, (&'r Wrong<'r>, u64)>;

fn unconfirmed<'r>(shown: &'r Shown<'r>, defects: &[Defect<'_>]) -> Unconfirmed<'r> {
    let mut all = Unconfirmed::new();
    let is_open = |one: &&Wrong<'_>| {
        let is_case = |case: &&Wrong<'_>| std::ptr::eq(*case, *one);
        !one.mismatch.is_proved
            && one.sequence.purpose == Purpose::Explore
            && defects
                .iter()
                .all(|defect| defect.wrong.rule != one.rule && !defect.cases.iter().any(is_case))
    };
    for wrong in shown.wrong.iter().filter(is_open) {
        let (first, count) = all.entry(&wrong.rule).or_insert((wrong, 0));
        *count += 1;
        if first.sequence.is_followed {
            *first = wrong;
        }
    }
    all
}

fn in_words(wrong: &Wrong<'_>) -> String {
    format!("{} in {}", wrong.mismatch.problem.words, wrong.rule.api)
}

/// Why the verdict is not valid, apart from the findings.
fn reasons(
    recording: &Recording,
    shown: &Shown<'_>,
    open: &Unconfirmed<'_>,
    has_findings: bool,
) -> Vec<ReasonDetail> {
    let is_too_little =
        if has_findings { shown.judged < JUDGED_MIN } else { shown.complete < COMPLETE_MIN };
    let unfollowed = open.values().find(|(wrong, _)| !wrong.sequence.is_followed);
    let closed = open
        .values()
        .find(|(wrong, count)| wrong.rule.problem == CLOSED.code && *count >= CLOSED_MAX);
    let all = [
        recording.unreadable.map(|row| ("unknown-function", format!("Event {row} is not one that this version knows of sequences."))),
        is_too_little.then(|| {
            let complete = counted(shown.complete, "sequence", "sequences");
            ("workload-not-exercised", format!("Only {complete} wrote records, read them back and ran to the end. {}", obstacle(shown)))
        }),
        (!recording.is_done).then(|| ("workload-not-exercised", "The search ended before its time was over.".to_owned())),
        unfollowed.map(|(wrong, _)| {
            ("not-confirmed", format!("In one sequence, {}, but there was no time to try that again. Give the run more time.", in_words(wrong)))
        }),
        closed.map(|(wrong, count)| {
            ("not-confirmed", format!("In {count} sequences, {}, but not when they are repeated. See the broker's log.", in_words(wrong)))
        }),
    ];
    let mut details = Vec::from_iter(
        all.into_iter()
            .flatten()
            .map(|(code, message)| ReasonDetail { code: code.into(), message }),
    );
    details.dedup_by(|later, earlier| later.code == earlier.code);
    details
}

/// What kept most sequences from their end.
fn obstacle(shown: &Shown<'_>) -> String {
    let commonest = |all: &BTreeMap<String, u64>| {
        all.iter().max_by_key(|(_, count)| **count).map(|(why, count)| (why.clone(), *count))
    };
    match (commonest(&shown.given_up), commonest(&shown.differences)) {
        (_, Some((what, _))) if shown.refused > shown.judged => {
            format!("Most steps were refused: {what}.")
        }
        (Some((why, count)), _) if 2 * count > shown.sequences => {
            format!("Most ended early because {why}.")
        }
        _ => "Give the run more time.".to_owned(),
    }
}

/// The result of a promise that no defect broke.
fn unbroken(recording: &Recording, shown: &Shown<'_>, promise: Promise) -> PromiseResult {
    if promise != Promise::CorrectAnswers {
        PromiseResult::not_tested(Lack::NoOccasion, "Sequences of raw requests do not test it.")
    } else if recording.first_exit.is_some() && recording.crashes.is_empty() {
        PromiseResult::not_tested(Lack::Undecided, "A crash of a broker ended the search.")
    } else {
        PromiseResult::held(promise, shown.judged)
    }
}

/// What became of the sequences of earlier findings.
fn of_kept(recording: &Recording, shown: &Shown<'_>) -> Option<String> {
    let kept = recording
        .sequences
        .iter()
        .filter_map(|(number, one)| Some((number, one.finding.as_ref()?, one)));
    let (mut failing, mut passing, mut open) = (0, Vec::new(), Vec::new());
    for (number, finding, sequence) in kept {
        match sequence.exchanges.last() {
            _ if shown.wrong.iter().any(|one| one.number == *number) => failing += 1,
            Some(last) if last.answer.failure.is_none() && sequence.is_followed => {
                passing.push(finding)
            }
            _ => open.push(finding),
        }
    }
    let listed = |what: &str, all: &[&String]| {
        (!all.is_empty()).then(|| format!(" {what}: {}.", words::list(all)))
    };
    let count = failing + (passing.len() + open.len()) as u64;
    let rest = [
        listed("These pass now", &passing),
        listed("These could not be replayed to their end", &open),
    ];
    (count > 0).then(|| {
        format!(
            "Kept sequences that still fail: {failing} of {count}.{}",
            String::from_iter(rest.into_iter().flatten())
        )
    })
}

fn notes(shown: &Shown<'_>, defects: &[Defect<'_>], open: &Unconfirmed<'_>) -> Vec<String> {
    let times = |count: &u64| counted(*count, "time", "times");
    let mut differences = Vec::from_iter(&shown.differences);
    differences.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let differences = differences.into_iter().take(DIFFERENCES_MAX);
    let passing = Vec::from_iter(
        open.values().map(|(wrong, count)| format!("{} ({})", in_words(wrong), times(count))),
    );
    let passing = (!passing.is_empty()).then(|| {
        format!(
            "Lag can explain these failures, and they were not confirmed: {}.",
            passing.join("; ")
        )
    });
    let published = (1..)
        .zip(defects)
        .filter_map(|(number, one)| Some(format!("Defect {number}: {}", one.published?)));
    published
        .chain(
            differences.map(|(what, count)| format!("Compatibility: {what} ({}).", times(count))),
        )
        .chain(passing)
        .collect()
}

fn add_findings(
    report: &mut Report,
    history: &History,
    recording: &Recording,
    defects: &[Defect<'_>],
    rules: &Rules,
) {
    defects.iter().for_each(|defect| add_defect(report, history, recording, defect));
    let is_shown =
        |number: u32| defects.iter().flat_map(|one| &one.cases).any(|case| case.number == number);
    let is_traced = |crash: &Crash| crash.sequence.is_some_and(is_shown);
    let is_like_traced = |crash: &Crash| {
        recording.crashes.iter().any(|(_, other)| is_traced(other) && other.is_like(crash))
    };
    let untraced =
        recording.crashes.iter().find(|(_, crash)| !is_traced(crash) && !is_like_traced(crash));
    let has_any = !recording.crashes.is_empty() || report.anomalies.contains_key(BROKER_CRASH.name);
    if let Some(crash) = untraced
        .or(recording.first_exit.as_ref().filter(|_| !has_any))
        .filter(|_| rules.looks_for(BROKER_CRASH.name))
    {
        add_crash(report, history, crash);
    }
}

/// Checks a history of the workload `protocol`; `None` for any other history.
#[must_use]
pub fn check(history: &History, rules: &Rules, system: System<'_>) -> Option<Report> {
    let recording = is_of_sequences(&history.header).then(|| Recording::read(history))?;
    let mut shown = Shown::of(&recording);
    let mut conformance = std::mem::take(&mut shown.conformance);
    let mut report = Report::blank(MODEL, history.operations(), history.len() as u64);
    (report.contract.name, report.contract.config) =
        ("kafka".to_owned(), history.header.config.clone());
    let asked = ANOMALIES.iter().filter(|one| rules.looks_for(one.name));
    report.analyses.extend(asked.map(|one| (one.name.to_owned(), Verdict::Valid)));
    (report.coverage.faults_injected, report.coverage.faults_witnessed) =
        (recording.restarts, recording.restarts);
    let mut defects = defects(&shown.wrong, system);
    let open = unconfirmed(&shown, &defects);
    for case in defects.iter().flat_map(|one| &one.cases) {
        conformance.add_wrong(case.exchange(), &case.rule.api);
    }
    report.conformance = conformance.rows(&recording.space);
    defects.retain(|one| rules.looks_for(one.wrong.mismatch.problem.anomaly.name));
    add_findings(&mut report, history, &recording, &defects, rules);
    let tried = format!(
        "{} in {}, with {}",
        counted(shown.judged, "step", "steps"),
        counted(shown.sequences, "sequence", "sequences"),
        counted(recording.restarts, "restart", "restarts")
    );
    let text = format!(
        "Each answer was compared with a model of Kafka: {tried}. Not counted are {}, and {} after which the broker caught up.",
        counted(shown.refused, "refused step", "refused steps"),
        counted(shown.lagging, "answer", "answers")
    );
    report.story.push(Sentence { text, ops: Vec::new() });
    report.notes = rules
        .note()
        .into_iter()
        .chain(of_kept(&recording, &shown))
        .chain(notes(&shown, &defects, &open))
        .collect();
    report.reason_details = reasons(&recording, &shown, &open, !report.findings.is_empty());
    report.reasons = report.reason_details.iter().map(|one| one.code.clone()).collect();
    report.worst_first = report.by_severity().into_iter().map(|(name, _)| name.into()).collect();
    report.conclude(&Results::new(|promise| unbroken(&recording, &shown, promise)), rules);
    report.headline =
        format!("{} · {} · {tried}", report.verdict.as_str().to_uppercase(), gist(&report));
    Some(report)
}

fn gist(report: &Report) -> String {
    let without_stop = |sentence: &str| sentence.trim_end_matches('.').to_owned();
    match (&report.findings[..], report.reason_details.first()) {
        ([only], _) => without_stop(&only.why),
        ([first, rest @ ..], _) => format!(
            "{} · {}",
            without_stop(&first.why),
            counted(rest.len() as u64, "more defect", "more defects")
        ),
        ([], Some(reason)) => without_stop(&reason.message),
        ([], None) => "every response followed Kafka's protocol".to_owned(),
    }
}

/// The rows of the sequence that proves the worst defect with this anomaly; `None` for any other history.
#[must_use]
pub fn rows_showing(history: &History, system: System<'_>, anomaly: &str) -> Option<Vec<usize>> {
    let recording = is_of_sequences(&history.header).then(|| Recording::read(history))?;
    let shown = Shown::of(&recording);
    let all = defects(&shown.wrong, system);
    let Some(wrong) =
        all.iter().map(|one| one.wrong).find(|one| one.mismatch.problem.anomaly.name == anomaly)
    else {
        let (row, _) = recording.crashes.first().or(recording.first_exit.as_ref())?;
        return Some(vec![recording.space_row?, *row]);
    };
    let steps = wrong.sequence.exchanges[..=wrong.at].iter().flat_map(|one| one.rows);
    let crash = recording.crashes.iter().find(|(_, crash)| crash.sequence == Some(wrong.number));
    Some(
        [recording.space_row?]
            .into_iter()
            .chain(wrong.sequence.row)
            .chain(steps)
            .chain(crash.map(|(row, _)| *row))
            .collect(),
    )
}
