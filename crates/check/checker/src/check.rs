//! Turns a history into a report: history, model, cases, judgement, causes, report. `run` has the whole way.

use crate::catalogue::published::System;
use crate::conclusion::{self, Figures, Stages};
use crate::guesses::{self, Guess};
use crate::ledger::DamagedRecord;
use crate::listed::Checked;
use crate::options::Options;
use crate::report::{Cases, ContractReport, Report};
use crate::subject::Subject;
use crate::verdict::Outcome;
use perjury_history::printed::FileAccount;
use perjury_history::{Claims, History};
use perjury_linear::{Budget, Limits};
use perjury_model::par::{self, attempt};
use perjury_model::rows;
use perjury_rules::context::Context;
use perjury_rules::detectors::transactions::cycles;
use perjury_rules::judgement::judge;
use perjury_rules::judgement::judged::Judged;
use perjury_rules::rule::Rule;
use perjury_rules::table::RULES;

/// Checks a history.
///
/// The report depends only on the history and the options, and not on [`Options::threads`]. A panic in an analysis is caught and
/// makes that analysis *unknown* with the reason `checker-panic`.
pub fn check(history: &History, options: &Options) -> Report {
    check_within(history, options, &mut Limits::new(options.search_steps, options.search_bytes))
}

/// Checks a history within a budget. Searches that can grow without bound call `budget` at every step, so the caller can limit
/// their time. Everything else is near-linear in the history and ignores the budget.
pub fn check_within(history: &History, options: &Options, budget: &mut dyn Budget) -> Report {
    checked(history, options, budget).report
}

/// The report, with the cases that it lists.
pub(crate) fn checked(history: &History, options: &Options, budget: &mut dyn Budget) -> Checked {
    of_effects(history, options).unwrap_or_else(|| {
        guesses::avoid(history, options, &mut |history, guess| {
            run(history, options, RULES, guess, budget)
        })
    })
}

/// Lists every record that the ledger of this history's report counts as lost or duplicated. For an application, those of all trials.
pub fn damaged_records(
    history: &History,
    options: &Options,
    report: &Report,
) -> Vec<DamagedRecord> {
    if report.ledger.is_none() {
        return Vec::new();
    }
    let claims = Claims::of(&history.header).assuming(&options.assumed);
    let of_effects = perjury_app_checker::damage_of_application(history, &options.rules)
        .or_else(|| perjury_app_checker::damage_of_sides(history, &claims));
    of_effects.unwrap_or_else(|| {
        let subject = Subject::read(history, options);
        let (ctx, mut all) = (subject.facts(), Vec::new());
        for page in ctx.fates() {
            all.extend(page.lost.iter().chain(&page.duplicated).map(|one| {
                let value = ctx.value(ctx.index.key(page.id), one.slot).to_string();
                DamagedRecord::new(one.proof.is_some(), page.ledger.key.clone(), one.offset, value)
            }));
        }
        all
    })
}

/// The whole check. Each stage returns what the next one takes; a stage that panics returns its message, and the verdict is unknown.
fn run(
    history: &History,
    asked: &Options,
    rules: &[Rule],
    guess: Guess<'_>,
    budget: &mut dyn Budget,
) -> Checked {
    // History: what it says, and what it is held to.
    let subject = Subject::read(history, asked);
    let fit = subject.fit(guess.doubt);

    // Model: what happened in the cluster.
    let (model, overview) = subject.reconstruct(&fit, asked);
    let Some(model) = &model else {
        return conclusion::of_other(&subject, &fit, overview, asked, guess.claim, budget);
    };

    // Cases and judgement: each rule runs once, beside the search for cycles, and each case gets a ruling.
    let (cycles, judged) = par::join(
        asked.threads,
        || attempt(|| cycles::search(model, budget)),
        || judge::all(model, judge::detect(model, rules)),
    );
    let outcome = Outcome::of(model, judged, cycles, overview.coverage);

    // Causes: proofs sort the cases and the damaged records into findings.
    let figures = attempt(|| Figures::measure(model));
    let fates = figures.as_ref().map(Figures::fates).unwrap_or_default();
    let causes = attempt(|| perjury_causes::find(model, outcome.judged().collect(), fates));

    // Report: the verdict, and sentences for the cases that are listed.
    let stages = Stages { counts: overview.counts, outcome, figures, causes };
    conclusion::of_kafka(&subject, model, stages, asked, guess.claim)
}

/// Has `look` at the judged cases of the rules, without cycles, causes or a report. Nothing, unless rules can run on the history.
pub(crate) fn with_judged_cases<T>(
    history: &History,
    options: &Options,
    look: impl FnOnce(&Context<'_>, &[Judged<'_>]) -> T,
) -> Option<T> {
    if of_effects(history, options).is_some() {
        return None;
    }
    let subject = Subject::read(history, options);
    let model = subject.reconstruct(&subject.fit(None), options).0?;
    let all = judge::all(&model, judge::detect(&model, RULES)).of_rules.into_iter();
    let asked = all.filter(|(name, _)| model.options.rules.looks_for(name));
    let judged = Vec::from_iter(asked.filter_map(|(_, judged)| judged.ok()));
    attempt(|| look(&model, &judged)).ok()
}

/// The report on an application, on two sides or on sequences of requests, if the history is of such.
fn of_effects(history: &History, options: &Options) -> Option<Checked> {
    let max = options.examples_max;
    let sides = || {
        let claims = Claims::of(&history.header).assuming(&options.assumed);
        let (mut report, cases) =
            perjury_app_checker::check_sides(history, &claims, &options.rules, max)?;
        report.findings = conclusion::unexamined(&report);
        Some((report, cases))
    };
    let sequences = || perjury_sequences::check(history, &options.rules, system(history));
    // `rows_showing` finds the proofs of these two.
    let whole = perjury_app_checker::check(history, &options.rules, max).or_else(sequences);
    let (report, cases) = whole.map(|report| (report, Cases::new())).or_else(sides)?;
    let contract = ContractReport { options: options.words(), ..report.contract.clone() };
    let report = Report { contract, files: FileAccount::all(&history.header), ..report };
    Some(Checked::of_other(report, cases))
}

/// The rows that prove an anomaly of an application or of sequences of requests. A trial proves something only as a whole, and a sequence
/// was shrunk when it was recorded.
pub(crate) fn rows_showing(
    history: &History,
    options: &Options,
    anomaly: &str,
) -> Option<Vec<usize>> {
    perjury_app_checker::rows_showing(history, &options.rules, anomaly)
        .or_else(|| perjury_sequences::rows_showing(history, system(history), anomaly))
}

fn system(history: &History) -> System<'_> {
    System { kafka: rows::kafka_version(&history.header), ..System::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::coverage::CoverageCheck;
    use perjury_sim::{Defect, generate};
    use std::sync::Mutex;

    /// The positions in [`RULES`] of the detectors that were called.
    static CALLS: Mutex<Vec<usize>> = Mutex::new(Vec::new());

    /// The rule of this anomaly, with a detector that counts its calls.
    macro_rules! counting {
        ($name:expr) => {{
            fn position() -> usize {
                RULES.iter().position(|rule| rule.entry.name == $name).expect("a rule")
            }
            Rule {
                detect: |ctx| {
                    par::locked(&CALLS).push(position());
                    (RULES[position()].detect)(ctx)
                },
                ..RULES[position()]
            }
        }};
    }

    #[test]
    fn each_detector_runs_once_although_its_cases_are_sampled_and_sorted() {
        let rules = [counting!("lost-write"), counting!("duplicate")];
        let defects = vec![Defect::LoseAcked, Defect::DuplicateOnRetry];
        let (history, _) =
            generate(&perjury_sim::Options { defects, ..perjury_sim::Options::seeded(3) });
        let options = Options::default();
        let report =
            run(&history, &options, &rules, Guess::default(), &mut Limits::new(0, 0)).report;
        for name in ["lost-write", "duplicate"] {
            assert!(
                report.findings.iter().any(|one| one.is_about(name) && one.harm.is_some()),
                "{name}"
            );
        }
        let called = Vec::from_iter(par::locked(&CALLS).iter().map(|at| RULES[*at].entry.name));
        assert_eq!(called, rules.map(|rule| rule.entry.name));
    }

    #[test]
    fn a_panic_makes_the_verdict_unknown_and_names_the_analysis() {
        let mut gate = CoverageCheck::default();
        let given = gate.guarded("lost-write", || -> u8 { panic!("index out of bounds") });
        assert_eq!(given, None);
        assert_eq!(gate.reasons.len(), 1);
        assert_eq!(gate.reasons[0].code, "checker-panic");
        let message = &gate.reasons[0].message;
        assert!(message.contains("lost-write") && message.contains("index out of bounds"));
        assert_eq!(gate.guarded("duplicate", || 7), Some(7));
    }
}
