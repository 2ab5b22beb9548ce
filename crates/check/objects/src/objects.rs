//! Puts what [`linearizable`] decides into a report.

use crate::calls::{datum, function};
use crate::elle::{self, Workload};
use crate::linearizable::{self, FailedCas, Initial, ModelName, ObjectOutcome, Outcome};
use crate::{Asked, check_transactions};
use perjury_history::{Claim, Claims, History, formats};
use perjury_linear::Budget;
use perjury_linear::outcome::{Attempt, Violation};
use perjury_report::catalogue::models::NONLINEARIZABLE;
use perjury_report::phrases;
use perjury_report::report::{
    Anomaly, Case, Cases, Example, Judgement, ReasonDetail, Report, Verdict,
};
use perjury_report::words::{self, capital};
use serde_json::{Map, Value, json};

/// The sequential object that a history is checked against.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Object {
    /// The user chose it.
    Chosen(ModelName),
    /// The operations fit it.
    Recognised(ModelName),
}

/// What operations on registers mean to their recorder. In logs of the etcd test a register is initially empty, and a failed
/// compare-and-set found another value; elsewhere the initial value is inferred, and a failed compare-and-set did not happen.
/// The claim that registers began at 0 goes before both.
fn meaning(history: &History, model: ModelName, claims: Claims) -> linearizable::Options {
    let (initial, failed_cas) = match formats::source(history) {
        Some(formats::FileFormat::EtcdLog) => (Initial::Nil, FailedCas::Differs),
        _ => (Initial::Infer, FailedCas::Nothing),
    };
    let is_zeroed = claims.has(Claim::ZeroedRegisters)
        && matches!(model, ModelName::CasRegister | ModelName::MultiRegister);
    let initial = if is_zeroed { Initial::Value(0.into()) } else { initial };
    linearizable::Options { initial, failed_cas, ..linearizable::Options::default() }
}

/// Decides linearizability and puts the answer into the report. `rule` is the contract's sentence that demands it. Returns what is
/// undecided.
pub fn check_objects(
    history: &History,
    object: Object,
    asked: &Asked<'_>,
    rule: String,
    budget: &mut dyn Budget,
    (report, listed): (&mut Report, &mut Cases),
) -> Vec<ReasonDetail> {
    let is_strict = |model: &String| elle::canonical_model(model) == Some("strict-serializable");
    let is_asked = asked.consistency_models.iter().any(is_strict);
    let models = words::list(asked.consistency_models);
    let (model, chosen) = match object {
        Object::Chosen(model) => (model, Some(model)),
        Object::Recognised(model) => (model, None),
    };
    let options = linearizable::Options { model: chosen, ..meaning(history, model, asked.claims) };
    let mut outcome = linearizable::decide(history, &options, budget);
    let is_about_order =
        |(_, v): (_, &Violation)| matches!(v.rule, "overtaken" | "cannot-be-placed");
    if object == Object::Recognised(ModelName::Queue) && outcome.violations().any(is_about_order) {
        // Nobody promised that elements leave the queue in the order in which they came.
        outcome = linearizable::decide_unordered(history, budget);
        if outcome.violations().next().is_none() {
            report.model = Workload::TotalQueue.as_str().into();
            report.notes.push(
                "Elements left the queue in a different order than they entered it. If the queue must keep their order, choose --model \
                 queue."
                    .into(),
            );
            return check_transactions(
                history,
                Workload::TotalQueue,
                asked,
                budget,
                (report, listed),
            );
        }
    }
    report.contract.name = "consistency".into();
    report.contract.models = vec!["linearizable".into()];
    report.contract.rules.clear();
    report.notes.extend(outcome.notes.iter().cloned());
    report.notes.extend(found_nil(history, model, &outcome));
    let is_open = outcome.unknowns().next().is_some();
    let is_blind = !is_open && !linearizable::has_answer(history, model);
    let mut verdict = if is_open || is_blind { Verdict::Unknown } else { Verdict::Valid };
    if outcome.violations().next().is_some() && asked.rules.looks_for(NONLINEARIZABLE.name) {
        let (cases, mut anomaly) = anomaly(history, &outcome, asked.examples_max, rule);
        listed.insert(NONLINEARIZABLE.name.into(), cases);
        if !is_asked {
            anomaly.rule = format!("{} was asked for, not linearizability.", capital(&models));
            (anomaly.judgement, anomaly.violations) = (Judgement::Unspecified, 0);
        }
        verdict = if is_asked { Verdict::Invalid } else { Verdict::Unknown };
        report.anomalies.insert(NONLINEARIZABLE.name.into(), anomaly);
    }
    report.analyses.insert("linearizability".into(), verdict);
    let mut reasons: Vec<ReasonDetail> = Vec::new();
    if !is_asked && outcome.violations().next().is_some() {
        let message = format!(
            "Operations on single objects are only checked for linearizability, which is refuted here; it is undecided whether they \
             satisfy {models}."
        );
        reasons.push(ReasonDetail { code: "isolation-undecided".into(), message });
    }
    if is_blind && outcome.violations().next().is_none() {
        let message = "No operation in this history returned the value of an object.".into();
        reasons.push(ReasonDetail { code: "no-successful-read".into(), message });
    }
    for unknown in outcome.unknowns() {
        if !reasons.iter().any(|r| r.code == unknown.reason) {
            let (code, message) = (unknown.reason.to_owned(), unknown.sentence.clone());
            reasons.push(ReasonDetail { code, message });
        }
    }
    reasons
}

/// A note where nothing but reads of nil contradicts the others: Knossos takes these for reads that saw nothing.
fn found_nil(history: &History, model: ModelName, outcome: &Outcome) -> Option<String> {
    let is_it = |(_, violation): (_, &Violation)| {
        let row = violation.op.ret.and_then(|row| usize::try_from(row).ok());
        row.filter(|row| function(history, *row) == "read").is_some_and(|row| {
            let answer = datum(history, row);
            answer.is_null()
                || answer.as_array().is_some_and(|pair| pair.len() == 2 && pair[1].is_null())
        })
    };
    let any = model == ModelName::CasRegister && outcome.violations().next().is_some();
    (any && outcome.violations().all(is_it)).then(|| {
        "Only reads that found nil fit no order. Jepsen treats them as reads that saw nothing, and may call this history valid."
            .to_owned()
    })
}

/// The violations as one anomaly that `rule` prohibits.
fn anomaly(
    history: &History,
    outcome: &Outcome,
    examples_max: usize,
    rule: String,
) -> (Vec<Case>, Anomaly) {
    let count = outcome.violations().count() as u64;
    let shown = outcome.violations().take(examples_max);
    let (cases, mut examples): (_, Vec<Example>) =
        shown.map(|(object, violation)| case(history, object, violation)).unzip();
    examples.iter_mut().for_each(Example::abridge);
    let anomaly = Anomaly {
        count,
        violations: count,
        judgement: Judgement::Violation,
        rule,
        title: NONLINEARIZABLE.title.into(),
        analysis: "linearizability".into(),
        places: phrases::ranked(phrases::places_of(examples.iter()), count),
        examples,
        harmless: false,
    };
    (cases, anomaly)
}

/// How much of the longest linearizable prefix a report lists: its end, where the violation is.
const PREFIX_MAX: usize = 64;

/// What is known of the longest linearizable prefix, as a sentence with a space before it.
fn prefix(violation: &Violation) -> String {
    let op = violation.op;
    let why = violation.attempts.first().map_or_else(String::new, |attempt| {
        let ends: Vec<String> = attempt.tail.iter().map(|o| o.shown().to_string()).collect();
        match ends.as_slice() {
            [] => String::new(),
            ends => format!(" One such order ends with {}.", words::list(ends)),
        }
    });
    let placed = words::counted(violation.prefix.len() as u64, "operation", "operations");
    format!(
        " The events before {} can be put into an order ({placed}); {op}, which returned there, is the first that fits \
         nowhere.{why}",
        violation.prefix_end,
    )
}

/// The event index that a report uses for the operation invoked here: its completion, if it has one.
fn named(history: &History, invoked: u64) -> u64 {
    let completed = usize::try_from(invoked).ok().and_then(|row| history.pair(row));
    completed.map_or(invoked, |row| row as u64)
}

fn attempt(attempt: &Attempt) -> Value {
    let tail = attempt.tail.iter().map(|op| json!({ "invoke": op.invoke, "ret": op.ret }));
    json!({ "tail": tail.collect::<Vec<_>>(), "state": attempt.state, "why": attempt.why })
}

fn case(history: &History, object: &ObjectOutcome, violation: &Violation) -> (Case, Example) {
    let refs = std::iter::once(&violation.op).chain(&violation.others);
    let mut more = Map::new();
    more.insert("rule".into(), json!(violation.rule));
    more.insert("prefix_end".into(), json!(violation.prefix_end));
    let attempts: Vec<Value> = violation.attempts.iter().map(attempt).collect();
    more.insert("attempts".into(), json!(attempts));
    let last = &violation.prefix[violation.prefix.len().saturating_sub(PREFIX_MAX)..];
    let last: Vec<u64> = last.iter().map(|invoked| named(history, *invoked)).collect();
    more.insert("prefix".into(), json!(last));
    more.insert("prefix_length".into(), json!(violation.prefix.len()));
    let mut sentence = capital(&violation.sentence);
    if !sentence.ends_with('.') {
        sentence.push('.');
    }
    sentence.push_str(&prefix(violation));
    // The rest of an attempt refers to rows.
    let states = violation.attempts.iter().map(|attempt| attempt.state.clone());
    let case = Case {
        key: object.key.as_ref().map(ToString::to_string),
        ops: refs.map(|op| op.ret.unwrap_or(op.invoke)).collect(),
        observed: [violation.rule.to_owned()].into_iter().chain(states).collect(),
        ..Case::default()
    };
    let example = case.example(sentence, more);
    (case, example)
}
