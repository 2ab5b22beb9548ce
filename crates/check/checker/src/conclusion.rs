//! The last stage of a check: the figures, the examples, the verdict and its sentences.

use crate::figures::{availability, counts};
use crate::finding::Finding;
use crate::ledger::{Fates, Ledger};
use crate::listed::Checked;
use crate::options::{Model, Options};
use crate::report::{
    Anomaly, Availability, Cases, ContractReport, Counts, Judgement, RealtimeLag, Report, Verdict,
};
use crate::subject::{Fit, Overview, Subject};
use crate::verdict::answer::{self, Allowances};
use crate::verdict::coverage::CoverageCheck;
use crate::verdict::explain::SummaryWriter;
use crate::verdict::{Outcome, conclude, confidence, goals, open, results};
use crate::{examples, general};
use perjury_causes::Causes;
use perjury_history::Claim;
use perjury_history::printed::FileAccount;
use perjury_linear::Budget;
use perjury_model::consumers::walk::Lag;
use perjury_model::par::attempt;
use perjury_model::producers::outages::Outages;
use perjury_report::transaction_version;
use perjury_rules::context::Context;
use perjury_rules::names;
use perjury_rules::table::RULES;
use std::collections::BTreeMap;

/// What was measured, whatever the verdict.
pub(crate) struct Figures {
    availability: Option<Availability>,
    worst_realtime_lag: Option<RealtimeLag>,
    /// The sentence about the longest outage.
    outage: Option<String>,
    ledger: Ledger,
    allowances: Allowances,
    clusters: Vec<confidence::Cluster>,
}

impl Figures {
    pub(crate) fn measure(ctx: &Context<'_>) -> Self {
        let timed = Some(ctx).filter(|ctx| !ctx.is_time_reversed);
        let told = |Lag { ns, time, process, key }| RealtimeLag {
            time,
            process,
            key: ctx.key(key),
            lag_ns: ns,
        };
        Figures {
            availability: timed
                .map(|ctx| availability::measure(ctx.history, ctx.around, ctx.outages())),
            worst_realtime_lag: timed.and_then(|ctx| ctx.walk.lag).map(told),
            outage: timed.and_then(answer::outage),
            ledger: counts::ledger(ctx),
            allowances: Allowances::find(ctx),
            clusters: confidence::clusters(ctx),
        }
    }

    /// What became of the acknowledged records.
    pub(crate) fn fates(&self) -> Fates {
        self.ledger.fates
    }
}

/// What the stages of a check of Kafka have returned. An error is the message of a panic.
pub(crate) struct Stages<'c> {
    pub(crate) counts: Counts,
    pub(crate) outcome: Outcome<'c>,
    pub(crate) figures: Result<Figures, String>,
    pub(crate) causes: Result<Causes, String>,
}

/// The report on a history of Kafka. `guess` is the claim on which its verdict would rest, and why.
pub(crate) fn of_kafka(
    subject: &Subject<'_>,
    ctx: &Context<'_>,
    stages: Stages<'_>,
    asked: &Options,
    guess: Option<(Claim, &str)>,
) -> Checked {
    let Stages { counts, outcome: Outcome { anomalies, analyses, mut coverage }, figures, causes } =
        stages;
    guess.inspect(|&(claim, why)| coverage.waits_for(claim.into(), why.into()));
    let mut report = Report { analyses, ..blank(subject, Model::Kafka, counts, &coverage, asked) };
    let omitted: u64 =
        ctx.history.printed.omitted().map(|(_, [first, last])| last.abs_diff(first) + 1).sum();
    report.counts.acknowledged += omitted;
    report.counts.acknowledged_read += omitted;
    let (mut allowances, mut outage) = (Allowances::default(), None);
    if let Some(figures) = coverage.noted("ledger", figures) {
        let kills = coverage.coverage.leader_kills;
        report.confidence = confidence::state(&figures.fates(), kills, &figures.clusters)
            .filter(|_| !ctx.around.is_watch);
        report.availability = figures.availability.unwrap_or(report.availability);
        (report.ledger, report.worst_realtime_lag) =
            (Some(figures.ledger), figures.worst_realtime_lag);
        (allowances, outage) = (figures.allowances, figures.outage);
    }
    let Causes { findings, mut listed } = coverage.noted("causes", causes).unwrap_or_default();
    report.findings = findings;
    let mut cases = BTreeMap::new();
    for (analysis, judged) in &anomalies {
        let listed = listed.remove(judged.name()).unwrap_or_else(|| judged.whole.listed.clone());
        let examples = coverage.guarded(judged.name(), || examples::write(ctx, judged, &listed));
        let anomaly = Anomaly {
            examples: examples.unwrap_or_default(),
            ..examples::anomaly(analysis, judged)
        };
        report.anomalies.insert(judged.name().into(), anomaly);
        cases.insert(
            judged.name().to_owned(),
            listed.into_iter().map(|one| one.description.into()).collect(),
        );
    }
    let writer = SummaryWriter { outage, ..writer(subject, asked, &allowances) };
    Checked::new(finish(subject, Model::Kafka, Some(ctx), report, coverage, &writer), cases)
}

/// The report on a history that is not Kafka's, or in which nothing can be judged.
pub(crate) fn of_other(
    subject: &Subject<'_>,
    fit: &Fit,
    overview: Overview,
    asked: &Options,
    guess: Option<(Claim, &str)>,
    budget: &mut dyn Budget,
) -> Checked {
    let Overview { counts, mut coverage, .. } = overview;
    let mut report = blank(subject, fit.model, counts, &coverage, asked);
    let mut cases = Cases::new();
    judge_other(subject, fit, budget, (&mut report, &mut cases), &mut coverage);
    guess.inspect(|&(claim, why)| coverage.waits_for(claim.into(), why.into()));
    let allowances = Allowances::default();
    let writer = writer(subject, asked, &allowances);
    Checked::of_other(finish(subject, fit.model, None, report, coverage, &writer), cases)
}

/// Has the checker of the history's model fill in the report.
fn judge_other(
    subject: &Subject<'_>,
    fit: &Fit,
    budget: &mut dyn Budget,
    (report, cases): (&mut Report, &mut Cases),
    coverage: &mut CoverageCheck,
) {
    let Subject { raw: history, options, .. } = subject;
    let open = match fit.model {
        _ if !fit.is_judged => {
            report.contract.name = names::NO_CONTRACT.into();
            return report.contract.rules.clear();
        }
        Model::Kafka => {
            let is_asked =
                |name: &&str| report.contract.rules.iter().any(|rule| rule.anomaly == *name);
            let names = RULES.iter().map(|rule| rule.entry.name).filter(is_asked).chain(["cycles"]);
            return report.analyses.extend(names.map(|name| (name.to_owned(), Verdict::Unknown)));
        }
        Model::Transactions(workload) => coverage.guarded(workload.as_str(), || {
            general::transactions(history, workload, options, budget, (report, cases))
        }),
        Model::Linearizable(name) => coverage.guarded("linearizability", || {
            general::decide(history, name, &subject.contract(), budget, options, (report, cases))
        }),
    };
    open.into_iter().flatten().for_each(|reason| coverage.reason(&reason.code, reason.message));
}

/// A report without results.
fn blank(
    subject: &Subject<'_>,
    model: Model,
    counts: Counts,
    coverage: &CoverageCheck,
    asked: &Options,
) -> Report {
    let Subject { history, around, promises, options, .. } = subject;
    let mut report = Report {
        contract: ContractReport {
            name: options.contract.as_str().into(),
            config: promises.config.clone(),
            rules: subject.rules(false),
            options: asked.words(),
            ..ContractReport::default()
        },
        files: FileAccount::all(&subject.raw.header),
        counts,
        availability: availability::measure(history, around, &Outages::default()),
        ..Report::blank(model.as_str(), history.operations(), history.len() as u64)
    };
    if coverage.time_reversed {
        report.availability.faults.clear();
    }
    report
}

fn writer<'a>(
    subject: &'a Subject<'_>,
    asked: &'a Options,
    allowances: &'a Allowances,
) -> SummaryWriter<'a> {
    SummaryWriter {
        around: &subject.around,
        rules: &asked.rules,
        allowances,
        outage: None,
        library: subject.history.driven_library(),
        cluster: crate::tested::tested_cluster(&subject.raw.header, subject.history.recorder),
    }
}

fn finish(
    subject: &Subject<'_>,
    model: Model,
    ctx: Option<&Context<'_>>,
    mut report: Report,
    mut coverage: CoverageCheck,
    writer: &SummaryWriter<'_>,
) -> Report {
    let Subject { history, around, .. } = subject;
    report.findings.extend(unexamined(&report));
    report.coverage = coverage.coverage.clone();
    if model == Model::Kafka {
        report.claims = open::claims(history, &coverage);
        if report.violations().next().is_some() {
            report.contract.rules = subject.rules(true);
            coverage.notes.extend(around.transaction_version().map(transaction_version::note));
        }
    }
    report.goals =
        coverage.guarded("goals", || goals::measure(subject.raw, &report)).unwrap_or_default();
    let unbroken =
        ctx.map(|ctx| attempt(|| results::unbroken(ctx, &report, writer.allowances, &coverage)));
    let unbroken =
        unbroken.and_then(|all| coverage.noted("promises", all)).unwrap_or_else(results::unchecked);
    conclude(report, coverage, &unbroken, writer)
}

/// Findings for the violations that have none, so that each has a signature: causes are sought only in histories of Kafka.
pub(crate) fn unexamined(report: &Report) -> Vec<Finding> {
    let is_open = |(name, anomaly): &(&str, &Anomaly)| {
        anomaly.judgement == Judgement::Violation
            && !report.findings.iter().any(|f| f.is_about(name))
    };
    let unproved = |(name, cases): (&str, &Anomaly)| {
        Finding::new(name, cases.judgement, cases.listed(), perjury_causes::UNPROVED.to_owned())
    };
    report.by_severity().into_iter().filter(is_open).map(unproved).collect()
}
