//! Derives the verdict of a report from the judged cases.

use super::coverage::{self, CoverageCheck};
use super::explain::SummaryWriter;
use super::{answer, open, values};
use crate::options::Model;
use crate::report::{Judgement, Report, RuleReport, Verdict};
use crate::{catalogue, words};
use perjury_history::KeyId;
use perjury_model::excuses::excuse::Need;
use perjury_model::executions::search::Unsearched;
use perjury_report::promise::Results;
use perjury_rules::context::Context;
use perjury_rules::detectors::log::impossible_answer;
use perjury_rules::detectors::transactions::cycles::Cycles;
use perjury_rules::judgement::judge::{self, Judgements};
use perjury_rules::judgement::judged::Judged;
use perjury_rules::names;
use perjury_rules::sentences::stalls;
use std::collections::{BTreeMap, BTreeSet};

/// The anomalies that the report will have, the verdict of each analysis, and what keeps the history from being valid.
pub(crate) struct Outcome<'c> {
    /// Each with the name of the analysis that found it.
    pub(crate) anomalies: Vec<(&'static str, Judged<'c>)>,
    pub(crate) analyses: BTreeMap<String, Verdict>,
    pub(crate) coverage: CoverageCheck,
}

impl<'c> Outcome<'c> {
    /// Takes in the judged cases and the cycles. `coverage` has what was known before the rules ran.
    pub(crate) fn of(
        ctx: &'c Context<'c>,
        Judgements { of_rules, impossible }: Judgements<'c>,
        cycles: Result<Cycles<'c>, String>,
        coverage: CoverageCheck,
    ) -> Self {
        let mut outcome = Outcome { anomalies: Vec::new(), analyses: BTreeMap::new(), coverage };
        outcome.note_unstated(ctx);
        outcome.enter_rules(ctx, of_rules);
        outcome.note_unshown(ctx);
        outcome.enter_cycles(ctx, cycles);
        outcome.enter_specification(ctx, impossible);
        outcome
    }

    /// The judged cases of the anomalies.
    pub(crate) fn judged(&self) -> impl Iterator<Item = &Judged<'c>> {
        self.anomalies.iter().map(|(_, judged)| judged)
    }

    /// Notes the settings that the history does not state, and that decide whether records are missing.
    fn note_unstated(&mut self, ctx: &Context<'_>) {
        let coverage = &mut self.coverage;
        let superseded = coverage.guarded("compaction", || coverage::superseded(ctx)).flatten();
        superseded.into_iter().for_each(|why| coverage.waits_for(Need::CleanupPolicy, why));
        let unstated = coverage.guarded("starts", || coverage::unstated_start(ctx)).flatten();
        unstated.into_iter().for_each(|why| coverage.waits_for(Need::Start, why));
    }

    /// Notes what the run has not shown: its last reads, its recovery, and the effect of its faults.
    fn note_unshown(&mut self, ctx: &Context<'_>) {
        let hangs =
            self.judged().any(|one| one.name() == names::HANGING_TRANSACTION && one.is_violated());
        let coverage = &mut self.coverage;
        values::note_repeated(ctx, coverage);
        if ctx.history.has_deliveries()
            && let Some((told, open)) = coverage
                .guarded("share-group", || perjury_rules::sentences::share_groups::account(ctx))
        {
            coverage.notes.insert(0, told);
            open.into_iter().for_each(|why| coverage.reason(names::FINAL_READ_INCOMPLETE, why));
        }
        let stalled = coverage.guarded("recovery", || stalls::open_question(ctx, hangs)).flatten();
        let unread = coverage.guarded("final-reads", || coverage::whole_reads(ctx)).flatten();
        unread.into_iter().for_each(|why| coverage.reason(names::FINAL_READ_INCOMPLETE, why));
        stalled.into_iter().for_each(|why| coverage.reason("recovery-not-shown", why));
        let opaque = coverage.guarded("faults", || open::opaque_fault(ctx)).flatten();
        opaque.into_iter().for_each(|why| coverage.reason("unknown-function", why));
    }

    /// Enters what each rule found.
    fn enter_rules(
        &mut self,
        ctx: &Context<'_>,
        all: Vec<(&'static str, Result<Judged<'c>, String>)>,
    ) {
        let mut unconfirmed = Vec::new();
        for (name, found) in all {
            let found = self.coverage.noted(name, found);
            if ctx.options.rules.looks_for(name) {
                unconfirmed.extend(found.iter().flat_map(|found| &found.unsearched));
                let verdict = found.map_or(Verdict::Unknown, |found| self.enter(ctx, name, found));
                self.analyses.insert(name.into(), verdict);
            }
        }
        self.name_unsearched(ctx, &unconfirmed);
    }

    /// Judges and enters the cycles, if their search ended.
    fn enter_cycles(&mut self, ctx: &Context<'_>, searched: Result<Cycles<'c>, String>) {
        let mut verdict = Verdict::Unknown;
        if let Some(Cycles { found, given_up }) = self.coverage.noted("cycles", searched) {
            verdict = if given_up.is_some() { Verdict::Unknown } else { Verdict::Valid };
            for (rule, cases) in found {
                let Some(found) =
                    self.coverage.guarded("cycles", || judge::of_search(ctx, rule, cases))
                else {
                    verdict = verdict.and(Verdict::Unknown);
                    continue;
                };
                if ctx.options.rules.looks_for(found.name()) {
                    verdict = verdict.and(self.enter(ctx, "cycles", found));
                }
            }
            given_up.into_iter().for_each(|why| self.coverage.reason("cycle-search-timeout", why));
        }
        self.analyses.insert("cycles".into(), verdict);
    }

    /// Enters what the specification says of the topic-partitions that no rule accuses.
    fn enter_specification(
        &mut self,
        ctx: &Context<'_>,
        found: Option<Result<Judged<'c>, String>>,
    ) {
        let name = impossible_answer::RULE.entry.name;
        let Some(found) = found.and_then(|found| self.coverage.noted(name, found)) else {
            return;
        };
        // What the specification has no words for needs a note only to qualify a valid verdict.
        let is_valid = self.coverage.reasons.is_empty() && !self.judged().any(Judged::is_violated);
        let named =
            found.unsearched.iter().filter(|(why, _)| is_valid || *why != Unsearched::Unspecified);
        self.name_unsearched(ctx, &Vec::from_iter(named.copied()));
        if found.whole.count > 0 {
            let verdict = self.enter(ctx, name, found);
            self.analyses.insert(name.into(), verdict);
        }
    }

    /// Returns the verdict of the analysis. Open cases become reasons of the whole.
    fn enter(&mut self, ctx: &Context<'_>, analysis: &'static str, found: Judged<'c>) -> Verdict {
        let verdict = if found.is_violated() { Verdict::Invalid } else { Verdict::Valid };
        if found.whole.count > 0 {
            open::ask(ctx, &found, &mut self.coverage);
            self.anomalies.push((analysis, found));
        }
        verdict
    }

    fn name_unsearched(&mut self, ctx: &Context<'_>, all: &[(Unsearched, KeyId)]) {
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
            let names = Vec::from_iter(ids.into_iter().map(|id| ctx.key(id)));
            let note = format!("Only the rules checked {}: {text}.", words::list_some(&names, 8));
            if !names.is_empty() && why != Unsearched::Unspecified {
                let why = "The search for an execution of Kafka left a topic-partition undecided.";
                self.coverage.undecided(impossible_answer::RULE.entry.name, why);
            }
            self.coverage.notes.extend((!names.is_empty()).then_some(note));
        }
    }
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
