//! Turns a history into a report: runs the analyses, judges their results, and assembles the report.

use crate::catalogue::{self, Rules};
use crate::causes;
use crate::cold::Order;
use crate::facts::Context;
use crate::facts::availability;
use crate::facts::counts;
use crate::facts::excuse::Need;
use crate::facts::overall::ODD_VALUES;
use crate::facts::promises::Promises;
use crate::facts::survey::Survey;
use crate::facts::walk::Lag;
use crate::general;
use crate::judgement::answer::Allowances;
use crate::judgement::cases::{CASES_MAX, by_case};
use crate::judgement::clocks::by_clocks;
use crate::judgement::confidence;
use crate::judgement::confirm::Confirmation;
use crate::judgement::coverage::{self, CoverageCheck};
use crate::judgement::explain::SummaryWriter;
use crate::judgement::goals;
use crate::judgement::open::{self, by_claims};
use crate::judgement::refute::refuted;
use crate::judgement::{Judge, conclude, record};
use crate::names;
use crate::observations;
use crate::observations::{FaultTimeline, Recording, Share};
use crate::options::{Contract, Model, Options};
use crate::par::{self, attempt};
use crate::report::{
    Availability, ContractReport, RealtimeLag, ReasonDetail, Report, RuleReport, Verdict,
};
use crate::rules::cycles::{self, Cycles};
use crate::rules::{FOUND, Found, RULES, asked_rules};
use perjury_history::printed::FileAccount;
use perjury_history::{Claim, Claims, History};
use perjury_linear::{Budget, Limits};
use std::borrow::Cow;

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
    check_among(history, (options, Extent::Report), budget, None)
}

/// Finds and judges the anomalies that have rules. The report has no cycles, causes or ledger.
pub(crate) fn check_rules(history: &History, options: &Options) -> Report {
    check_among(history, (options, Extent::Rules), &mut Limits::new(0, 0), None)
}

/// How much of a report is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Extent {
    Rules,
    Report,
}

/// What the join of a check in stages has besides its rows.
type Joining<'a> = (&'a Share<'a>, &'a Survey);

/// The report that the answers of the shards give so far, by the rows of the join.
pub(crate) fn join(
    history: &History,
    joining: Joining<'_>,
    options: &Options,
    budget: &mut dyn Budget,
) -> Report {
    check_among(history, (options, Extent::Report), budget, Some(joining))
}

/// Works with the facts of one shard.
pub(crate) fn with_facts<T>(
    history: &History,
    share: &Share<'_>,
    options: &Options,
    work: impl FnOnce(&Context<'_>) -> T,
) -> T {
    let (history, around) = observations::read_share((history, Some(share)), options);
    let options = fitted(options, &history);
    let promises = Promises::new(&history, &around, &options).strongest();
    work(&Context::new(&history, &around, &promises, &widened(&options, &promises)))
}

/// If cases are judged one by one, all of them are needed.
fn widened(options: &Options, promises: &Promises) -> Options {
    let examples_max = if promises.differ() { CASES_MAX } else { options.examples_max };
    Options { examples_max, ..options.clone() }
}

/// The report on an application or on two sides, if the history is of such.
fn of_effects(history: &History, options: &Options) -> Option<Report> {
    let max = options.examples_max;
    let sides = || {
        let claims = Claims::of(&history.header).assuming(&options.assumed());
        let mut report = perjury_effects::check_sides(history, &claims, &options.rules, max)?;
        report.findings = causes::unexamined(&report);
        Some(report)
    };
    let report = perjury_effects::check(history, &options.rules, max).or_else(sides)?;
    let contract = ContractReport { options: options.words(), ..report.contract.clone() };
    Some(Report { contract, files: FileAccount::all(&history.header), ..report })
}

fn check_among(
    history: &History,
    (options, extent): (&Options, Extent),
    budget: &mut dyn Budget,
    joining: Option<Joining<'_>>,
) -> Report {
    if let Some(report) = of_effects(history, options) {
        return report;
    }
    let (files, max) = (FileAccount::all(&history.header), options.examples_max);
    let (history, around) =
        observations::read_share((history, joining.map(|(share, _)| share)), options);
    let history = &history;
    let (chosen, asked, options) = (options.words(), &options.rules, &fitted(options, history));
    let promises = Promises::new(history, &around, options).strongest();
    let model = general::model_of(history, options);
    let unfollowed = general::unfollowed(history, &around).filter(|_| model == Model::Kafka);
    // Sends and polls are checked regardless; nothing else can be checked if an unknown operation may have had an effect.
    let is_apart = model == Model::Kafka && history.mops_len() > 0 && unfollowed.is_none();
    let unknown = unfollowed.or_else(|| general::unknown_functions(history, model));
    let judged = unknown.is_none() || (is_apart && !general::reconfigures(history, &around));
    let lone = coverage::lone_shard(history).filter(|_| joining.is_none());
    let (judged, unknown) = (judged && lone.is_none(), lone.or(unknown));
    let judge = Judge { promises: &promises, options };
    let wide = widened(options, &promises);
    let facts = || Context::new(history, &around, &promises, &wide);
    let (context, (mut report, mut gate, survey)) = par::join(
        options.threads,
        || (model == Model::Kafka && judged).then(|| attempt(facts)),
        || {
            draft(
                (history, &around),
                joining.map(|(_, survey)| survey),
                &judge,
                (model, judged),
                (unknown, asked),
            )
        },
    );
    (report.contract.options, report.files) = (chosen, files);
    let mut allowances = Allowances::default();
    match model {
        _ if !judged => {
            report.contract.name = names::NO_CONTRACT.into();
            report.contract.rules.clear();
        }
        Model::Kafka => {
            let context = context.and_then(|context| noted(&mut gate, "index", context));
            allowances =
                kafka((context, &survey), (options, extent), budget, &mut report, &mut gate);
        }
        Model::Transactions(workload) => {
            let open = guarded(&mut gate, workload.as_str(), || {
                general::transactions(history, workload, options, budget, &mut report)
            });
            open.into_iter().flatten().for_each(|r| gate.reason(&r.code, r.message));
        }
        Model::Linearizable(name) => {
            let open = guarded(&mut gate, "linearizability", || {
                general::decide(history, name, &judge, budget, max, &mut report)
            });
            open.into_iter().flatten().for_each(|r| gate.reason(&r.code, r.message));
        }
    }
    report.findings.extend(causes::unexamined(&report));
    report.coverage = gate.coverage.clone();
    if model == Model::Kafka {
        report.claims = open::claims(history, &gate);
    }
    report.goals =
        guarded(&mut gate, "goals", || goals::measure(history, &report)).unwrap_or_default();
    conclude(
        report,
        gate,
        &SummaryWriter { around: &around, rules: asked, allowances: &allowances },
    )
}

/// The first draft of the report, and the doubts about it: all that needs no index. `unknown` says what the model cannot check.
fn draft<'s>(
    (history, around): (&Recording<'_>, &FaultTimeline),
    of_pieces: Option<&'s Survey>,
    judge: &Judge<'_>,
    (model, judged): (Model, bool),
    (unknown, asked): (Option<ReasonDetail>, &Rules),
) -> (Report, CoverageCheck, Cow<'s, Survey>) {
    let surveyed = attempt(|| {
        of_pieces.map_or_else(|| Cow::Owned(Survey::of(history, around, |_| 0)), Cow::Borrowed)
    });
    let (panic, survey) =
        (surveyed.as_ref().map(drop).map_err(Clone::clone), surveyed.unwrap_or_default());
    let mut gate =
        coverage::gate((history, &survey), around, judge.options, model == Model::Kafka && judged);
    noted(&mut gate, "counts", panic);
    if let Some(reason) = unknown {
        gate.reason(&reason.code, reason.message);
    }
    if model == Model::Kafka && judge.promises.shares {
        let message = "The consumers belong to share groups, whose members take turns on a partition, so delivery of every record is not \
                       checked. Read the topic with a consumer group as well.";
        gate.reason("share-group", message);
    }
    let mut report = blank(history, &survey, judge);
    report.model = model.as_str().into();
    gate.notes.extend(asked.note());
    report.availability = measured(history, around, &survey, &mut gate);
    if model != Model::Kafka && judged {
        gate.notes.extend(general::numbers_as_text(history));
        gate.notes.extend(general::failed_unanswered(history));
    }
    report.counts = counts::with_open(history, survey.counts.clone());
    (report, gate, survey)
}

/// The availability that clients saw, as far as their times show it.
fn measured(
    history: &Recording<'_>,
    around: &FaultTimeline,
    survey: &Survey,
    gate: &mut CoverageCheck,
) -> Availability {
    if !gate.time_reversed {
        return guarded(gate, "availability", || {
            availability::measure(history, around, &survey.sends)
        })
        .unwrap_or_default();
    }
    gate.notes.push("Time goes backwards in this history, so no durations were measured.".into());
    Availability {
        formation_ms: around.formation_ms,
        leader_changes: around.leaders.len() as u64,
        ..Availability::default()
    }
}

/// The options for this history. Removing operations creates anomalies, so a shrunk history is checked only for those of the whole.
fn fitted(options: &Options, history: &Recording<'_>) -> Options {
    let is_there = |name: &str| history.may_show(name);
    Options { rules: options.rules.among(is_there), ..options.clone() }
}

/// Runs all analyses of Kafka histories, and returns which of the damage is allowed. There is no context if building it panicked.
fn kafka(
    (context, survey): (Option<Context<'_>>, &Survey),
    (options, extent): (&Options, Extent),
    budget: &mut dyn Budget,
    report: &mut Report,
    gate: &mut CoverageCheck,
) -> Allowances {
    match context {
        Some(mut context) if has_comparable_values(&context, gate) => {
            context.availability = report.availability.clone();
            context.progress = survey.progress.across_pieces(context.history, context.around);
            let (cycles, found) = par::join(
                options.threads,
                || (extent == Extent::Report).then(|| attempt(|| cycles::search(&context, budget))),
                || attempt(|| context.gather(&FOUND).collect()),
            );
            let found = noted(gate, "rules", found).unwrap_or_default();
            analyse(&context, found, options, report, gate);
            let Some(cycles) = cycles else { return Allowances::default() };
            measure(&context, report, gate);
            let cycles = noted(gate, "cycles", cycles);
            judge_cycles(&context, cycles, options, report, gate);
            ask_specification((&context, survey), options, budget, report, gate);
            let found = guarded(gate, "causes", || causes::find(&context, report));
            causes::put(&context, report, found.unwrap_or_default());
            let allowances =
                guarded(gate, "ledger", || Allowances::find(&context)).unwrap_or_default();
            let is_strict =
                options.contract == Contract::Kafka && options.rules == Rules::default();
            let ledger =
                report.ledger.as_ref().filter(|_| is_strict && has_seen_no_loss(report, gate));
            let unexplained = ledger.and_then(|ledger| allowances.unexplained(&ledger.fates));
            unexplained.into_iter().for_each(|why| gate.reason("loss-unexplained", why));
            allowances
        }
        unusable => {
            if let Some(context) = unusable {
                guarded(gate, "counts", || counts::values(&context, &mut report.counts));
            }
            let is_asked =
                |name: &&str| report.contract.rules.iter().any(|rule| rule.anomaly == *name);
            let names = RULES.iter().map(|(e, _)| e.name).filter(is_asked).chain(["cycles"]);
            report.analyses = names.map(|n| (n.to_owned(), Verdict::Unknown)).collect();
            Allowances::default()
        }
    }
}

/// Whether nothing so far speaks against a valid verdict, and no anomaly of loss has been judged: that would have its own explanation.
fn has_seen_no_loss(report: &Report, gate: &CoverageCheck) -> bool {
    gate.reasons.is_empty()
        && report.analyses.values().all(|one| *one == Verdict::Valid)
        && !crate::phrases::OF_LOSS.into_iter().any(|name| report.anomalies.contains_key(name))
}

/// Whether sends and polls write their values alike. Otherwise every record would seem lost, and another one read in its place.
fn has_comparable_values(ctx: &Context<'_>, gate: &mut CoverageCheck) -> bool {
    let Some(all) = guarded(gate, "index", || ctx.gather(&ODD_VALUES)) else { return false };
    let retyped =
        all.filter_map(|odd| odd.retyped).min().filter(|_| ctx.options.contract == Contract::Kafka);
    let Some((key, value)) = retyped else { return true };
    let message = format!(
        "One record of {} has the value {value} as a number and as text: record the values of sends and polls in one form.",
        ctx.key(key)
    );
    gate.reason("numbers-as-text", message);
    false
}

/// Judges what the search for cycles among operations found, if it ended.
fn judge_cycles(
    ctx: &Context<'_>,
    searched: Option<Cycles>,
    options: &Options,
    report: &mut Report,
    gate: &mut CoverageCheck,
) {
    let Some(searched) = searched else {
        report.analyses.insert("cycles".into(), Verdict::Unknown);
        return;
    };
    let judge = Judge { promises: ctx.promises, options };
    let mut verdict = Verdict::Valid;
    for (name, found) in searched.found {
        if let Some(entry) = catalogue::entry(name) {
            let found = by_case(&judge, ctx.history, entry, found);
            let found = by_clocks(ctx, &judge, entry, found, gate);
            let found = by_claims(ctx, &judge, entry, found, gate);
            verdict = verdict.and(record(&judge, (ctx.history, report), entry, "cycles", found));
        }
    }
    if let Some(why) = searched.given_up {
        verdict = verdict.and(Verdict::Unknown);
        gate.reason("cycle-search-timeout", why);
    }
    report.analyses.insert("cycles".into(), verdict);
}

/// Lets the specification judge a history that the rules have found valid.
fn ask_specification(
    (ctx, survey): (&Context<'_>, &Survey),
    options: &Options,
    budget: &mut dyn Budget,
    report: &mut Report,
    gate: &mut CoverageCheck,
) {
    let entry = &catalogue::log::IMPOSSIBLE_ANSWER;
    // A shrunk history is never valid. It is asked only if the whole one had such an answer.
    let is_valid = (gate.reasons.is_empty() || ctx.history.is_shrunk())
        && report.analyses.values().all(|v| *v == Verdict::Valid);
    if !is_valid || options.contract != Contract::Kafka || !options.rules.looks_for(entry.name) {
        return;
    }
    let Some(found) = guarded(gate, entry.name, || refuted(ctx)).filter(|found| found.count > 0)
    else {
        return;
    };
    // An anomaly that was left out must not come back under this name.
    if options.rules != Rules::default() && !ctx.history.is_shrunk() {
        let all = Options { rules: Rules::default(), ..options.clone() };
        if !check_among(
            ctx.history,
            (&all, Extent::Report),
            budget,
            ctx.history.share.zip(Some(survey)),
        )
        .anomalies
        .contains_key(entry.name)
        {
            return;
        }
    }
    let judge = Judge { promises: ctx.promises, options };
    let verdict = record(&judge, (ctx.history, report), entry, entry.name, found);
    report.analyses.insert(entry.name.into(), verdict);
}

/// An empty report.
fn blank(history: &Recording<'_>, survey: &Survey, judge: &Judge<'_>) -> Report {
    let of_clusters = catalogue::all().filter(|e| history.can_show(e));
    let asked = of_clusters.filter(|e| judge.options.rules.looks_for(e.name));
    let rules = asked.map(|e| {
        let rule = judge.rule(e);
        RuleReport { anomaly: e.name.into(), judgement: rule.judgement, rule: rule.rule }
    });
    let mut rules: Vec<RuleReport> = rules.collect();
    rules.order_by(|a, b| a.anomaly.cmp(&b.anomaly));
    let contract = ContractReport {
        name: judge.options.contract.as_str().into(),
        config: judge.promises.config.clone(),
        rules,
        ..ContractReport::default()
    };
    Report {
        contract,
        ..Report::blank("kafka", survey.operations(history), history.whole_len() as u64)
    }
}

/// The result of an [`attempt`]; a panic becomes the reason `checker-panic` and returns `None`.
fn noted<T>(gate: &mut CoverageCheck, what: &str, done: Result<T, String>) -> Option<T> {
    let note = |text| {
        let message = format!("The analysis {what} panicked, so its result is unknown: {text}.");
        gate.reason("checker-panic", message);
    };
    done.map_err(note).ok()
}

/// Runs `work` as an [`attempt`] whose result is [`noted`].
fn guarded<T>(gate: &mut CoverageCheck, what: &str, work: impl FnOnce() -> T) -> Option<T> {
    noted(gate, what, attempt(work))
}

/// Judges what the [`asked_rules`] found in all shards.
fn analyse(
    ctx: &Context<'_>,
    shards: Vec<Vec<Result<Found, String>>>,
    options: &Options,
    report: &mut Report,
    gate: &mut CoverageCheck,
) {
    let judge = Judge { promises: ctx.promises, options };
    let superseded = guarded(gate, "compaction", || coverage::superseded(ctx)).flatten();
    superseded.into_iter().for_each(|why| gate.waits_for(Need::CleanupPolicy, why));
    let unstated = guarded(gate, "starts", || coverage::unstated_start(ctx)).flatten();
    unstated.into_iter().for_each(|why| gate.waits_for(Need::Start, why));

    let mut shards: Vec<_> = shards.into_iter().map(Vec::into_iter).collect();
    let mut confirmation = Confirmation::default();
    for (entry, _) in asked_rules(ctx) {
        let all = shards.iter_mut().filter_map(Iterator::next);
        let merged = all.reduce(|one, other| Ok(one?.merge(other?, ctx.options.examples_max)));
        let verdict = match merged.and_then(|found| noted(gate, entry.name, found)) {
            None => Verdict::Unknown,
            Some(found) => {
                let found = by_case(&judge, ctx.history, entry, found);
                let found = by_clocks(ctx, &judge, entry, found, gate);
                let found = confirmation.of(ctx, &judge, entry, found, gate);
                let found = by_claims(ctx, &judge, entry, found, gate);
                record(&judge, (ctx.history, report), entry, entry.name, found)
            }
        };
        report.analyses.insert(entry.name.into(), verdict);
    }
    guarded(gate, "counts", || counts::values(ctx, &mut report.counts));
    repeated_values(ctx, gate);
    let unread = guarded(gate, "final-reads", || coverage::whole_reads(ctx)).flatten();
    unread.into_iter().for_each(|why| gate.reason("final-read-incomplete", why));
    let opaque = guarded(gate, "faults", || open::opaque_fault(ctx)).flatten();
    opaque.into_iter().for_each(|why| gate.reason("unknown-function", why));
}

/// Completes the figures of the report.
fn measure(ctx: &Context<'_>, report: &mut Report, gate: &mut CoverageCheck) {
    let lag = ctx.gather(&counts::LAG).fold(None, Lag::longer);
    report.worst_realtime_lag = lag.filter(|_| !gate.time_reversed).map(|lag| RealtimeLag {
        time: lag.time,
        process: lag.process,
        key: ctx.key(lag.key),
        lag_ns: lag.ns,
    });
    report.ledger = guarded(gate, "ledger", || counts::ledger(ctx));
    let kills = gate.coverage.leader_kills;
    let clusters = guarded(gate, "confidence", || confidence::clusters(ctx)).unwrap_or_default();
    report.confidence = report
        .ledger
        .as_ref()
        .and_then(|ledger| confidence::state(&ledger.fates, kills, &clusters));
}

/// What several operations sent proves less about the cluster, and is a defect of a recorder that claims unique values.
fn repeated_values(ctx: &Context<'_>, gate: &mut CoverageCheck) {
    let Some((key, value)) = &ctx.gather(&ODD_VALUES).filter_map(|odd| odd.repeated).min() else {
        return;
    };
    let key = ctx.key(*key);
    let message = format!(
        "Several operations sent {} to {key}: values must be unique for a key.",
        crate::words::value(value)
    );
    if ctx.history.claims.has(Claim::UniqueValues) {
        gate.reason("values-not-unique", message);
    } else {
        gate.notes.push(message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_makes_the_verdict_unknown_and_names_the_analysis() {
        let mut gate = CoverageCheck::default();
        let given = guarded(&mut gate, "lost-write", || -> u8 { panic!("index out of bounds") });
        assert_eq!(given, None);
        assert_eq!(gate.reasons.len(), 1);
        assert_eq!(gate.reasons[0].code, "checker-panic");
        let message = &gate.reasons[0].message;
        assert!(message.contains("lost-write") && message.contains("index out of bounds"));
        assert_eq!(guarded(&mut gate, "duplicate", || 7), Some(7));
    }
}
