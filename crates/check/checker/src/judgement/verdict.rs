//! Derives the verdict of a report from the judged cases.

use super::coverage::CoverageCheck;
use super::explain::SummaryWriter;
use super::found::{Found, Listed};
use super::judge;
use super::{answer, open};
use crate::catalogue;
use crate::facts::Context;
use crate::facts::executions::Unsearched;
use crate::options::Model;
use crate::report::{Anomaly, Judgement, Report, RuleReport, Verdict};
use crate::rules::cycles::Cycles;
use crate::rules::{Rule, impossible_answer};
use crate::{names, words};
use perjury_history::KeyId;
use perjury_report::promise::Results;
use std::collections::{BTreeMap, BTreeSet};

/// Puts judged cases into a report.
pub(crate) struct Entries<'a> {
    pub(crate) ctx: &'a Context<'a>,
    pub(crate) report: &'a mut Report,
    pub(crate) coverage: &'a mut CoverageCheck,
}

impl Entries<'_> {
    /// Enters what each of the running rules found. Returns whether all of it is legal.
    pub(crate) fn of_rules(&mut self, all: Vec<Result<Found, String>>) -> bool {
        let mut all = all.into_iter();
        let (mut is_legal, mut unconfirmed) = (true, Vec::new());
        for rule in judge::running(self.ctx) {
            let name = rule.entry.name;
            let found = all.next().and_then(|found| self.coverage.noted(name, found));
            is_legal &= found.as_ref().is_some_and(Found::is_legal);
            if self.ctx.options.rules.looks_for(name) {
                unconfirmed.extend(found.iter().flat_map(|found| &found.unsearched));
                let verdict = found.map_or(Verdict::Unknown, |found| self.enter(rule, name, found));
                self.report.analyses.insert(name.into(), verdict);
            }
        }
        self.name_unsearched(&unconfirmed);
        is_legal
    }

    /// Judges and enters the cycles, if their search ended. Returns whether all are legal.
    pub(crate) fn of_cycles(&mut self, searched: Option<Cycles<'_>>) -> bool {
        let (mut verdict, mut is_legal) = (Verdict::Unknown, true);
        if let Some(Cycles { found, given_up }) = searched {
            verdict = if given_up.is_some() { Verdict::Unknown } else { Verdict::Valid };
            for (rule, cases) in found {
                let found = judge::judged(self.ctx, &rule, cases, &BTreeMap::new());
                let is_asked = self.ctx.options.rules.looks_for(rule.entry.name);
                is_legal &= found.is_legal() || (!is_asked && self.ctx.history.is_shrunk());
                if is_asked {
                    verdict = verdict.and(self.enter(&rule, "cycles", found));
                }
            }
            given_up.into_iter().for_each(|why| self.coverage.reason("cycle-search-timeout", why));
        }
        self.report.analyses.insert("cycles".into(), verdict);
        is_legal
    }

    /// Enters what the specification says of the topic-partitions that no rule accuses. Only a history that `is_legal` so far has a note
    /// about those that were not searched.
    pub(crate) fn of_specification(
        &mut self,
        found: Option<Result<Found, String>>,
        is_legal: bool,
    ) {
        let rule = &impossible_answer::RULE;
        let Some(found) = found.and_then(|found| self.coverage.noted(rule.entry.name, found))
        else {
            return;
        };
        if is_legal {
            self.name_unsearched(&found.unsearched);
        }
        if found.count() > 0 {
            let verdict = self.enter(rule, rule.entry.name, found);
            self.report.analyses.insert(rule.entry.name.into(), verdict);
        }
    }

    /// Returns the verdict of the analysis. Open cases become reasons of the whole.
    fn enter(&mut self, rule: &Rule, analysis: &str, found: Found) -> Verdict {
        let Some(first) = found.listed.first() else { return Verdict::Valid };
        open::ask(self.ctx, rule, &found, self.coverage);
        let (count, violations, places) =
            (found.count(), found.violations(), found.places(self.ctx.history));
        let (judgement, text) = if violations > 0 {
            (Judgement::Violation, first.ruling.rule.clone())
        } else {
            together(&found.listed)
        };
        let example = |Listed { mut example, ruling, .. }| {
            example.abridge();
            // Beside violations, each other case says why it is not one.
            if violations > 0 && ruling.judgement != Judgement::Violation {
                example.sentence +=
                    &format!(" This case is {}: {}", ruling.judgement.as_str(), ruling.rule);
            }
            example
        };
        let anomaly = Anomaly {
            count,
            violations,
            judgement,
            rule: text,
            title: rule.entry.title.into(),
            analysis: analysis.into(),
            examples: found.listed.into_iter().map(example).collect(),
            places,
            harmless: false,
        };
        self.report.anomalies.insert(rule.entry.name.into(), anomaly);
        if violations > 0 { Verdict::Invalid } else { Verdict::Valid }
    }

    fn name_unsearched(&mut self, all: &[(Unsearched, KeyId)]) {
        for (why, text) in [
            (Unsearched::TooLarge, "there is too much to search for an execution of Kafka"),
            (Unsearched::OverBudget, "the search for an execution of Kafka used up its budget"),
            (
                Unsearched::Unspecified,
                "the history says too little to search for an execution of Kafka",
            ),
        ] {
            let mut ids = BTreeSet::new();
            ids.extend(all.iter().filter(|(own, _)| *own == why).map(|(_, id)| *id));
            let names = Vec::from_iter(ids.into_iter().map(|id| self.ctx.key(id)));
            let note = format!("Only the rules checked {}: {text}.", words::list_some(&names, 8));
            if !names.is_empty() && why != Unsearched::Unspecified {
                let why = "The search for an execution of Kafka left a topic-partition undecided.";
                self.coverage.undecided(impossible_answer::RULE.entry.name, why);
            }
            self.coverage.notes.extend((!names.is_empty()).then_some(note));
        }
    }
}

/// What makes all cases legal, each reason once. Nothing is documented to allow them all where one of them is unspecified.
fn together(listed: &[Listed]) -> (Judgement, String) {
    let mut seen = BTreeSet::new();
    let rules = listed.iter().map(|one| one.ruling.rule.as_str()).filter(|rule| seen.insert(*rule));
    let is_allowed = listed.iter().all(|one| one.ruling.judgement == Judgement::Allowed);
    (
        if is_allowed { Judgement::Allowed } else { Judgement::Unspecified },
        Vec::from_iter(rules).join(" "),
    )
}

/// Draws the conclusion and writes headline and story. `unbroken` is what `results::unbroken` says of a Kafka history.
pub(crate) fn conclude(
    mut report: Report,
    gate: CoverageCheck,
    unbroken: &Results,
    writer: &SummaryWriter<'_>,
) -> Report {
    report.coverage = gate.coverage;
    report.notes.extend(gate.notes);
    report.reasons = gate.reasons.iter().map(|r| r.code.clone()).collect();
    report.reason_details = gate.reasons;
    if report.model == Model::Kafka.as_str() {
        report.conclude(unbroken, writer.rules);
    } else {
        let missing = if report.reasons.is_empty() { Verdict::Valid } else { Verdict::Unknown };
        report.verdict = report.analyses.values().fold(missing, |all, one| all.and(*one));
    }
    report.worst_first = report.by_severity().into_iter().map(|(n, _)| n.to_owned()).collect();
    mark_harmless(&mut report);
    report.answer = answer::write(&report, writer.outage.clone(), writer.allowances);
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
