//! Turns a history into a report: observe, detect, judge, explain.

use crate::catalogue::published::System;
use crate::catalogue::{self, Entry, Rules};
use crate::cold::Order;
use crate::facts::excuse::Need;
use crate::facts::outages::Outages;
use crate::facts::promises::Promises;
use crate::facts::survey::Survey;
use crate::facts::terms::Terms;
use crate::facts::walk::Lag;
use crate::facts::{Context, availability, counts, recovery};
use crate::guesses::{self, Guess};
use crate::judgement::answer::{self, Allowances};
use crate::judgement::coverage::{self, CoverageCheck};
use crate::judgement::explain::SummaryWriter;
use crate::judgement::judge::{self, Findings};
use crate::judgement::{Entries, Judge, conclude, confidence, goals, open, results, values};
use crate::ledger::DamagedRecord;
use crate::observations::{self, FaultTimeline, Recording};
use crate::options::{Budgets, Model, Options};
use crate::par::{self, attempt};
use crate::report::{ContractReport, RealtimeLag, ReasonDetail, Report, RuleReport, Verdict};
use crate::rules::{RULES, cycles};
use crate::{causes, general, names};
use perjury_history::printed::FileAccount;
use perjury_history::{Claims, History};
use perjury_linear::{Budget, Limits};
use perjury_report::transaction_version;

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
    if let Some(report) = of_effects(history, options) {
        return report;
    }
    guesses::avoid(history, options, &mut |history, guess| {
        run(history, options, Extent::Report(guess), budget)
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

/// Finds and judges the anomalies that have rules. The report has no cycles, causes or ledger.
pub(crate) fn check_rules(history: &History, options: &Options) -> Report {
    of_effects(history, options)
        .unwrap_or_else(|| run(history, options, Extent::Rules, &mut Limits::new(0, 0)))
}

/// What is wanted.
#[derive(Clone, Copy)]
enum Extent<'a> {
    Rules,
    /// With the guess that would decide its verdict, if there is one.
    Report(Option<Guess<'a>>),
}

fn run(history: &History, asked: &Options, extent: Extent<'_>, budget: &mut dyn Budget) -> Report {
    // Observe.
    let subject = Subject::read(history, asked);
    let mut fit = subject.fit();
    if let Extent::Report(Some(Guess::Basic(reason))) = extent {
        (fit.is_judged, fit.unknown) = (false, Some(reason.clone()));
    }
    let (facts, mut draft) = par::join(
        asked.threads,
        || fit.is_kafka().then(|| attempt(|| subject.facts())),
        || Draft::begin(&subject, &fit, asked),
    );
    let facts = facts.and_then(|facts| draft.admit(facts));
    // Detect and judge.
    match &facts {
        Some(ctx) => draft.judge_kafka(ctx, extent, budget),
        None => draft.judge_other(&subject, &fit, budget),
    }
    if let Extent::Report(Some(Guess::Claim(claim, why))) = extent {
        draft.coverage.waits_for(claim.into(), why.into());
    }
    // Explain.
    if let Some(ctx) = facts.as_ref().filter(|_| !matches!(extent, Extent::Rules)) {
        draft.measure(ctx);
        let found = draft.coverage.guarded("causes", || causes::find(ctx, &draft.report));
        causes::put(ctx, &mut draft.report, found.unwrap_or_default());
    }
    draft.finish(&subject, facts.as_ref(), fit.model, &asked.rules)
}

/// The report on an application, on two sides or on sequences of requests, if the history is of such.
fn of_effects(history: &History, options: &Options) -> Option<Report> {
    let max = options.examples_max;
    let sides = || {
        let claims = Claims::of(&history.header).assuming(&options.assumed);
        let mut report = perjury_app_checker::check_sides(history, &claims, &options.rules, max)?;
        report.findings = causes::unexamined(&report);
        Some(report)
    };
    let sequences = || {
        perjury_sequences::check(
            history,
            &options.rules,
            System { kafka: observations::kafka_version(&history.header), client: None },
        )
    };
    let report = perjury_app_checker::check(history, &options.rules, max)
        .or_else(sides)
        .or_else(sequences)?;
    let contract = ContractReport { options: options.words(), ..report.contract.clone() };
    Some(Report { contract, files: FileAccount::all(&history.header), ..report })
}

/// A history, and what it is held to.
struct Subject<'h> {
    history: Recording<'h>,
    around: FaultTimeline,
    promises: Promises,
    options: Options,
}

/// How a history fits its model.
struct Fit {
    model: Model,
    /// Whether anything can be checked.
    is_judged: bool,
    /// What the model cannot check.
    unknown: Option<ReasonDetail>,
}

impl Fit {
    fn is_kafka(&self) -> bool {
        self.is_judged && self.model == Model::Kafka
    }
}

impl<'h> Subject<'h> {
    fn read(history: &'h History, asked: &Options) -> Self {
        let (history, around) = observations::read(history, asked);
        // Removing operations creates anomalies, so a shrunk history is checked only for those of the whole.
        let is_shown = |name: &str| match around.watched.lost_topic {
            // The offsets of a topic and its successor cannot be compared.
            Some(_) => name == names::LOST_TOPIC,
            None => history.may_show(name),
        };
        let options = Options { rules: asked.rules.among(is_shown), ..asked.clone() };
        let promises = Promises::new(&history, &around, &options).strongest();
        Subject { history, around, promises, options }
    }

    fn facts(&self) -> Context<'_> {
        Context::new(&self.history, &self.around, &self.promises, &self.options)
    }

    fn contract(&self) -> Judge<'_> {
        Judge { promises: &self.promises, options: &self.options }
    }

    fn fit(&self) -> Fit {
        let Subject { history, around, options, .. } = self;
        let model = general::model_of(history, options);
        let unfollowed = general::unfollowed(history, around).filter(|_| model == Model::Kafka);
        // Sends and polls are checked regardless; nothing else can be checked if an unknown operation may have had an effect.
        let is_apart = model == Model::Kafka && history.mops_len() > 0 && unfollowed.is_none();
        let unknown = unfollowed.or_else(|| general::unknown_functions(history, model));
        let is_judged = unknown.is_none() || (is_apart && !general::reconfigures(history, around));
        Fit { model, is_judged, unknown }
    }

    /// What the contract says of each anomaly that is looked for. A fault that suspended a promise shows there, unless that would
    /// contradict a violation beyond its reach.
    fn rules(&self, is_violated: bool) -> Vec<RuleReport> {
        let promises = self.promises.under(if is_violated {
            Terms::default()
        } else {
            self.promises.worst_faults()
        });
        let is_left_out = |entry: &Entry| {
            RULES
                .iter()
                .any(|rule| rule.entry.name == entry.name && !(rule.applies_to)(&self.history))
        };
        let possible =
            catalogue::all().filter(|entry| entry.clause.is_of_clusters() && !is_left_out(entry));
        let mut rules = Vec::from_iter(
            possible.filter(|entry| self.options.rules.looks_for(entry.name)).map(|entry| {
                let ruling = Judge { promises: &promises, ..self.contract() }.rule(entry);
                RuleReport {
                    anomaly: entry.name.into(),
                    judgement: ruling.judgement,
                    rule: ruling.rule,
                }
            }),
        );
        rules.order_by(|a, b| a.anomaly.cmp(&b.anomaly));
        rules
    }
}

/// A report while it is written.
struct Draft {
    report: Report,
    coverage: CoverageCheck,
    progress: availability::Progress,
    allowances: Allowances,
    outage: Option<String>,
}

impl Draft {
    /// All that needs no index.
    fn begin(subject: &Subject<'_>, fit: &Fit, asked: &Options) -> Self {
        let Subject { history, around, promises, options } = subject;
        let surveyed = attempt(|| Survey::of(history, around));
        let (panic, survey) =
            (surveyed.as_ref().map(drop).map_err(Clone::clone), surveyed.unwrap_or_default());
        let mut coverage = coverage::gate(history, &survey, around, options, fit.is_kafka());
        coverage.noted("counts", panic);
        if let Some(reason) = &fit.unknown {
            coverage.reason(&reason.code, &reason.message);
        }
        let is_untimed =
            || !history.is_timed() && (0..history.len()).all(|row| history.time(row).is_none());
        let is_told = coverage.reasons.iter().any(|reason| reason.code == "missing-times");
        if fit.is_kafka() && asked.budgets != Budgets::default() && !is_told && is_untimed() {
            coverage
                .reason("missing-times", "The events have no times, so no budget can be checked.");
        }
        if fit.model == Model::Kafka && promises.shares {
            let message = "The consumers belong to share groups, whose members take turns on a partition, so delivery of every record is \
                           not checked. Read the topic with a consumer group as well.";
            coverage.reason("share-group", message);
        }
        coverage.notes.extend(asked.rules.note());
        coverage.notes.splice(..0, around.watched.notes.iter().cloned());
        let mut report = Report {
            contract: ContractReport {
                name: options.contract.as_str().into(),
                config: promises.config.clone(),
                rules: subject.rules(false),
                options: asked.words(),
                ..ContractReport::default()
            },
            files: FileAccount::all(&history.header),
            counts: survey.counts.clone(),
            availability: availability::measure(history, around, &Outages::default()),
            ..Report::blank(fit.model.as_str(), history.operations(), history.len() as u64)
        };
        if coverage.time_reversed {
            coverage
                .notes
                .push("Time goes backwards in this history, so no durations were measured.".into());
            report.availability.faults.clear();
        }
        if fit.model != Model::Kafka && fit.is_judged {
            coverage.notes.extend(general::numbers_as_text(history));
            coverage.notes.extend(general::failed_unanswered(history));
        }
        let progress = survey.progress_of_clients();
        Draft { report, coverage, progress, allowances: Allowances::default(), outage: None }
    }

    /// The facts, if rules can run on them.
    fn admit<'a>(&mut self, facts: Result<Context<'a>, String>) -> Option<Context<'a>> {
        let mut ctx = self.coverage.noted("index", facts)?;
        (ctx.progress, ctx.is_time_reversed) = (self.progress, self.coverage.time_reversed);
        self.coverage.guarded("counts", || counts::values(&ctx, &mut self.report.counts));
        values::are_comparable(&ctx, &mut self.coverage).then_some(ctx)
    }

    fn judge_kafka(&mut self, ctx: &Context<'_>, extent: Extent<'_>, budget: &mut dyn Budget) {
        let search = || {
            // The figures need these, and most histories leave this thread nothing else to do.
            let _ = attempt(|| ctx.outages());
            attempt(|| cycles::search(ctx, budget))
        };
        let (cycles, findings) = par::join(
            ctx.options.threads,
            || (!matches!(extent, Extent::Rules)).then(search),
            || attempt(|| judge::findings(ctx)),
        );
        let Draft { report, coverage, .. } = self;
        let Findings { of_rules, impossible } =
            coverage.noted("rules", findings).unwrap_or_default();
        let superseded = coverage.guarded("compaction", || coverage::superseded(ctx)).flatten();
        superseded.into_iter().for_each(|why| coverage.waits_for(Need::CleanupPolicy, why));
        let unstated = coverage.guarded("starts", || coverage::unstated_start(ctx)).flatten();
        unstated.into_iter().for_each(|why| coverage.waits_for(Need::Start, why));
        let are_rules_kept = Entries { ctx, report, coverage }.of_rules(of_rules);
        values::note_repeated(ctx, coverage);
        if ctx.history.has_deliveries()
            && let Some((told, open)) =
                coverage.guarded("share-group", || crate::facts::sharing::account(ctx))
        {
            coverage.notes.insert(0, told);
            open.into_iter().for_each(|why| coverage.reason(names::FINAL_READ_INCOMPLETE, why));
        }
        let hangs = report.violations().any(|(name, _)| name == names::HANGING_TRANSACTION);
        let stalled =
            coverage.guarded("recovery", || recovery::open_question(ctx, hangs)).flatten();
        let unread = coverage.guarded("final-reads", || coverage::whole_reads(ctx)).flatten();
        unread.into_iter().for_each(|why| coverage.reason(names::FINAL_READ_INCOMPLETE, why));
        stalled.into_iter().for_each(|why| coverage.reason("recovery-not-shown", why));
        let opaque = coverage.guarded("faults", || open::opaque_fault(ctx)).flatten();
        opaque.into_iter().for_each(|why| coverage.reason("unknown-function", why));
        let Some(cycles) = cycles.map(|cycles| coverage.noted("cycles", cycles)) else { return };
        let are_cycles_legal = Entries { ctx, report, coverage }.of_cycles(cycles);
        // A shrunk history is never valid.
        if coverage.reasons.is_empty() || (are_cycles_legal && ctx.history.is_shrunk()) {
            Entries { ctx, report, coverage }
                .of_specification(impossible, are_rules_kept && are_cycles_legal);
        }
    }

    /// Judges a history that is not Kafka's, or says that nothing can be judged.
    fn judge_other(&mut self, subject: &Subject<'_>, fit: &Fit, budget: &mut dyn Budget) {
        let (Draft { report, coverage, .. }, Subject { history, options, .. }) = (self, subject);
        let open = match fit.model {
            _ if !fit.is_judged => {
                report.contract.name = names::NO_CONTRACT.into();
                return report.contract.rules.clear();
            }
            Model::Kafka => {
                let is_asked =
                    |name: &&str| report.contract.rules.iter().any(|rule| rule.anomaly == *name);
                let names =
                    RULES.iter().map(|rule| rule.entry.name).filter(is_asked).chain(["cycles"]);
                return report
                    .analyses
                    .extend(names.map(|name| (name.to_owned(), Verdict::Unknown)));
            }
            Model::Transactions(workload) => coverage.guarded(workload.as_str(), || {
                general::transactions(history, workload, options, budget, report)
            }),
            Model::Linearizable(name) => coverage.guarded("linearizability", || {
                general::decide(
                    history,
                    name,
                    &subject.contract(),
                    budget,
                    options.examples_max,
                    report,
                )
            }),
        };
        open.into_iter().flatten().for_each(|reason| coverage.reason(&reason.code, reason.message));
    }

    /// Completes the figures.
    fn measure(&mut self, ctx: &Context<'_>) {
        let Draft { report, coverage, allowances, outage, .. } = self;
        if !ctx.is_time_reversed {
            coverage.guarded("availability", || {
                report.availability = availability::measure(ctx.history, ctx.around, ctx.outages());
                *outage = answer::outage(ctx);
                let told = |Lag { ns, time, process, key }| RealtimeLag {
                    time,
                    process,
                    key: ctx.key(key),
                    lag_ns: ns,
                };
                report.worst_realtime_lag = ctx.walk.lag.map(told);
            });
        }
        let omitted: u64 =
            ctx.history.printed.omitted().map(|(_, [first, last])| last.abs_diff(first) + 1).sum();
        report.counts.acknowledged += omitted;
        report.counts.acknowledged_read += omitted;
        report.ledger = coverage.guarded("ledger", || counts::ledger(ctx));
        *allowances = coverage.guarded("ledger", || Allowances::find(ctx)).unwrap_or_default();
        let clusters =
            coverage.guarded("confidence", || confidence::clusters(ctx)).unwrap_or_default();
        let kills = coverage.coverage.leader_kills;
        report.confidence = report
            .ledger
            .as_ref()
            .filter(|_| !ctx.around.is_watch)
            .and_then(|ledger| confidence::state(&ledger.fates, kills, &clusters));
    }

    fn finish(
        self,
        subject: &Subject<'_>,
        facts: Option<&Context<'_>>,
        model: Model,
        rules: &Rules,
    ) -> Report {
        let Draft { mut report, mut coverage, allowances, outage, .. } = self;
        let Subject { history, around, .. } = subject;
        report.findings.extend(causes::unexamined(&report));
        report.coverage = coverage.coverage.clone();
        if model == Model::Kafka {
            report.claims = open::claims(history, &coverage);
            if report.violations().next().is_some() {
                report.contract.rules = subject.rules(true);
                coverage.notes.extend(around.transaction_version().map(transaction_version::note));
            }
        }
        report.goals =
            coverage.guarded("goals", || goals::measure(history, &report)).unwrap_or_default();
        let unbroken =
            facts.map(|ctx| attempt(|| results::unbroken(ctx, &report, &allowances, &coverage)));
        let unbroken = unbroken
            .and_then(|all| coverage.noted("promises", all))
            .unwrap_or_else(results::unchecked);
        conclude(
            report,
            coverage,
            &unbroken,
            &SummaryWriter {
                around,
                rules,
                allowances: &allowances,
                outage,
                library: history.driven_library(),
                cluster: history.tested_cluster(),
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
