//! Puts what [`elle`] finds into a report.

use crate::Asked;
use crate::elle::{self, GeneralExample, GeneralReason, GeneralReport, GeneralVerdict, Workload};
use perjury_history::History;
use perjury_linear::Budget;
use perjury_report::catalogue;
use perjury_report::report::{
    Anomaly, Case, Cases, Example, Judgement, ReasonDetail, Report, Verdict,
};
use perjury_report::words::{self, capital};
use serde_json::{Map, json};

/// Looks for anomalies of transactions and puts them into the report. Returns what is undecided.
pub fn check_transactions(
    history: &History,
    workload: Workload,
    options: &Asked<'_>,
    budget: &mut dyn Budget,
    (report, listed): (&mut Report, &mut Cases),
) -> Vec<ReasonDetail> {
    let asked = elle::Options {
        workload: Some(workload),
        consistency_models: options.consistency_models.to_vec(),
        examples_max: options.examples_max,
        ..elle::Options::default()
    };
    let mut found = elle::check_under(history, options.claims, &asked, budget);
    let asked_for = capital(&words::list(options.consistency_models));
    if !workload.is_promised_by(options.consistency_models) && !found.anomalies.is_empty() {
        leave_open(&mut found, workload, &asked_for);
    }
    let (name, models) = match workload.invariant() {
        Some((invariant, _)) => ("invariant", vec![invariant.to_owned()]),
        None => ("consistency", options.consistency_models.to_vec()),
    };
    report.contract.name = name.into();
    report.contract.models = models;
    report.contract.rules.clear();
    let mut prohibited = false;
    for (name, anomaly) in found.anomalies {
        if !options.rules.looks_for(&name) {
            continue;
        }
        prohibited |= anomaly.prohibited;
        let rule = match (workload.invariant(), anomaly.prohibited) {
            (Some((_, rule)), true) => rule.to_owned(),
            (None, true) => exclusion(options.consistency_models, &name),
            (_, false) => format!("{asked_for} does not exclude it."),
        };
        let title = catalogue::of_objects(catalogue::entry(&name).map_or(&name, |e| e.title));
        let (cases, examples) = anomaly.examples.into_iter().map(transaction_case).unzip();
        let mut anomaly = Anomaly {
            count: anomaly.count,
            violations: if anomaly.prohibited { anomaly.count } else { 0 },
            judgement: if anomaly.prohibited {
                Judgement::Violation
            } else {
                Judgement::Unspecified
            },
            rule,
            title,
            analysis: workload.as_str().into(),
            examples,
            places: Vec::new(),
            harmless: false,
        };
        anomaly.examples.iter_mut().for_each(Example::abridge);
        listed.insert(name.clone(), cases);
        report.anomalies.insert(name, anomaly);
    }
    let levels = found.not.iter().chain(&found.also_not);
    report.contract.refuted = levels.map(ToString::to_string).collect();
    report.contract.strongest = found.strongest.iter().map(ToString::to_string).collect();
    report.notes.extend(found.notes);
    report.notes.extend(levels_note(&found.not, &found.strongest));
    report.notes.extend(other_repeatable_read(options, &report.contract.refuted));
    let verdict = match found.verdict {
        GeneralVerdict::Valid => Verdict::Valid,
        GeneralVerdict::Unknown => Verdict::Unknown,
        GeneralVerdict::Invalid if prohibited => Verdict::Invalid,
        // Everything that made it invalid was left out.
        GeneralVerdict::Invalid if found.reasons.is_empty() => Verdict::Valid,
        GeneralVerdict::Invalid => Verdict::Unknown,
    };
    report.analyses.insert(workload.as_str().into(), verdict);
    let reasons = found.reasons.into_iter();
    reasons.map(|r| ReasonDetail { code: r.code, message: r.message }).collect()
}

/// Says which of the models that were asked for exclude an anomaly.
fn exclusion(asked: &[String], anomaly: &str) -> String {
    let excludes = |model: &&String| elle::prohibited_by([model.as_str()]).contains(anomaly);
    let models: Vec<&String> = asked.iter().filter(excludes).collect();
    let verb = if models.len() == 1 { "excludes" } else { "exclude" };
    format!("{} {verb} it (Adya 1999; Elle).", capital(&words::list(&models)))
}

/// The anomalies found are not violations if the requested models do not imply the workload's invariant, which says nothing else
/// about them.
fn leave_open(found: &mut GeneralReport, workload: Workload, asked_for: &str) {
    found.anomalies.values_mut().for_each(|anomaly| anomaly.prohibited = false);
    let message = format!(
        "{asked_for} does not promise {}, and whether it holds cannot be seen in a {}: record transactions over lists for that.",
        workload.invariant().map_or("it", |(invariant, _)| invariant),
        workload.as_str()
    );
    found.reasons.push(GeneralReason { code: "isolation-undecided".into(), message });
}

/// A note for those who asked for the repeatable read of SQL databases.
fn other_repeatable_read(options: &Asked<'_>, refuted: &[String]) -> Option<String> {
    let is_refuted = |model: &str| refuted.iter().any(|refuted| refuted == model);
    let is_it = |model: &String| elle::canonical_model(model) == Some("repeatable-read");
    let is_asked = options.consistency_models.iter().any(is_it);
    (is_asked && is_refuted("repeatable-read") && !is_refuted("snapshot-isolation")).then(|| {
        "Repeatable-read is Adya's level here, which excludes write skew. The REPEATABLE READ of PostgreSQL promises \
         snapshot-isolation, which this history does not refute."
            .to_owned()
    })
}

/// Which consistency models are refuted, and what is left.
fn levels_note(not: &[&str], strongest: &[&str]) -> Option<String> {
    let left = match strongest {
        [] => "No standard model is proved to hold".to_owned(),
        [one] => format!("The strongest model that is not refuted is {one}"),
        several => {
            format!("The strongest models that are not refuted are {}", words::list(several))
        }
    };
    let refuted = format!("Refuted: {}, and every stronger model.", words::list(not));
    (!not.is_empty()).then(|| format!("{refuted} {left}."))
}

fn transaction_case(found: GeneralExample) -> (Case, Example) {
    let GeneralExample { sentence, key, value, ops, steps } = found;
    let more = (!steps.is_empty()).then(|| ("steps".to_owned(), json!(steps)));
    let case = Case { key, value: value.map(Into::into), ops, ..Case::default() };
    let example = case.example(sentence, Map::from_iter(more));
    (case, example)
}
