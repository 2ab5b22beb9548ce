//! Derives the verdict of a report from the judged cases.

use super::contract::Judge;
use super::coverage::CoverageCheck;
use super::explain::SummaryWriter;
use super::{answer, places};
use crate::catalogue::{self, Entry, Origin};
use crate::facts::excuse::Ruling;
use crate::names;
use crate::options::Contract;
use crate::report::{Anomaly, Example, Judgement, Report, RuleReport, Verdict};
use crate::rules::Found;
use perjury_history::History;
use std::collections::BTreeSet;

/// Judges what was found and puts it into the report. Returns the verdict of the analysis.
pub(crate) fn record(
    judge: &Judge<'_>,
    (history, report): (&History, &mut Report),
    entry: &Entry,
    analysis: &str,
    found: Found,
) -> Verdict {
    if found.count == 0 || !judge.options.rules.looks_for(entry.name) {
        return Verdict::Valid;
    }
    let rule = judge.rule_for(entry, found.was_read);
    let prohibited = match judge.options.contract {
        Contract::Kafka => found.sound,
        Contract::Jepsen if entry.origin == Origin::Jepsen => found.count,
        Contract::Jepsen => 0,
    };
    let is_broken = rule.judgement == Judgement::Violation && prohibited > 0;
    let places = places::of(history, &found, is_broken && prohibited < found.count);
    let (mut examples, excuses): (Vec<_>, Vec<_>) =
        found.cases.into_iter().map(|case| (case.example, case.excuse)).unzip();
    examples.iter_mut().for_each(Example::abridge);
    let (judgement, violations, text) = match rule.judgement {
        Judgement::Violation if prohibited > 0 => {
            // If there are violations, each legal case says why it is not one.
            for (example, excuse) in examples.iter_mut().zip(excuses) {
                if let Some(Ruling { judgement, rule, .. }) = excuse
                    && prohibited < found.count
                {
                    let text = format!(" This case is {}: {rule}", judgement.as_str());
                    example.sentence.push_str(&text);
                }
            }
            (Judgement::Violation, prohibited, rule.rule)
        }
        Judgement::Violation => {
            let (judgement, rule) = together(excuses);
            let is_open = found.open.iter().next().is_some();
            let judgement = if is_open { Judgement::Unspecified } else { judgement };
            (judgement, 0, rule)
        }
        other => (other, 0, rule.rule),
    };
    let anomaly = Anomaly {
        count: found.count,
        violations,
        judgement,
        rule: text,
        title: entry.title.into(),
        analysis: analysis.into(),
        examples,
        places,
        harmless: false,
    };
    report.anomalies.insert(entry.name.into(), anomaly);
    if judgement == Judgement::Violation { Verdict::Invalid } else { Verdict::Valid }
}

/// What makes all cases legal, each reason once. Nothing is documented to allow them all where one of them is unspecified.
fn together(excuses: Vec<Option<Ruling>>) -> (Judgement, String) {
    let mut seen = BTreeSet::new();
    let mut reasons: Vec<Ruling> = excuses.into_iter().flatten().collect();
    reasons.retain(|excuse| seen.insert(excuse.rule.clone()));
    let is_allowed = reasons.iter().all(|excuse| excuse.judgement == Judgement::Allowed);
    let judgement = if is_allowed { Judgement::Allowed } else { Judgement::Unspecified };
    let rules: Vec<String> = reasons.into_iter().map(|excuse| excuse.rule).collect();
    (judgement, rules.join(" "))
}

/// Draws the conclusion and writes headline and story.
pub(crate) fn conclude(
    mut report: Report,
    gate: CoverageCheck,
    writer: &SummaryWriter<'_>,
) -> Report {
    report.coverage = gate.coverage;
    report.notes.extend(gate.notes);
    report.reasons = gate.reasons.iter().map(|r| r.code.clone()).collect();
    report.reason_details = gate.reasons;
    let missing = if report.reasons.is_empty() { Verdict::Valid } else { Verdict::Unknown };
    report.verdict = report.analyses.values().fold(missing, |all, one| all.and(*one));
    report.worst_first = report.by_severity().into_iter().map(|(n, _)| n.to_owned()).collect();
    mark_harmless(&mut report);
    report.answer = answer::write(&report, writer.around, writer.allowances);
    report.headline = writer.headline(&report);
    report.story = writer.story(&report);
    report
}

/// Marks what is legal and harms nobody. Only Kafka's histories have such observations.
fn mark_harmless(report: &mut Report) {
    let Some(ledger) = &report.ledger else { return };
    let is_intact = ledger.fates.lost == 0;
    for (name, anomaly) in &mut report.anomalies {
        let Some(entry) = catalogue::entry(name) else { continue };
        // The configuration prohibits it, so each case has a reason of its own: retention, compaction, a rebalance or a seek.
        let is_prohibited =
            |rule: &RuleReport| rule.anomaly == *name && rule.judgement == Judgement::Violation;
        let is_explained = is_intact
            && anomaly.judgement == Judgement::Allowed
            && (name == names::LOST_HEAD
                || (entry.clause.is_of_positions()
                    && report.contract.rules.iter().any(is_prohibited)));
        let is_consequence = report.findings.iter().any(|finding| finding.explains.contains(name));
        anomaly.harmless = (is_explained && !is_consequence)
            || (anomaly.judgement != Judgement::Violation && entry.clause.is_harmless());
    }
}
