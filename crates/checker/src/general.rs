//! Histories that are not Kafka's: checked against consistency models by the crate's `elle` module, or against a sequential
//! object by its `linearizable` module.

use crate::calls::{calls, datum, function};
use crate::catalogue;
use crate::elle::{self, GeneralExample, GeneralReason, GeneralReport, GeneralVerdict, Workload};
use crate::facts::faults::FaultTimeline;
use crate::facts::index::is_client;
use crate::facts::observed::{has_failed, is_known};
use crate::facts::tally::Excuse;
use crate::judgement::coverage::is_native;
use crate::judgement::{Judge, record};
use crate::linearizable::{self, ModelName, ObjectOutcome, Outcome};
use crate::options::{Model, Options};
use crate::report::{Anomaly, Example, Judgement, ReasonDetail, Report, Verdict};
use crate::rules::Found;
use crate::words::{self, capital};
use perjury_history::{F, History, Kind, OpError, formats, wellformed};
use perjury_linear::Budget;
use perjury_linear::outcome::{Attempt, Violation};
use serde_json::{Map, Value, json};

/// The name of the analysis and of its anomaly.
const NONLINEARIZABLE: &str = "nonlinearizable";

/// Which model a history is judged by: the one that was asked for, or the one that its operations fit. A history without
/// any recognisable operation counts as Kafka's, whose gate says that nothing was seen.
pub(crate) fn model_of(history: &History, options: &Options) -> Model {
    if let Some(model) = options.model {
        return model;
    }
    if history.mops_len() > 0 {
        return Model::Kafka;
    }
    if let Some(workload) = elle::recognise(history) {
        return Model::Transactions(workload);
    }
    match linearizable::recognise(history) {
        Some(ModelName::Log) | None => Model::Kafka,
        Some(name) => Model::Linearizable(name),
    }
}

/// What operations on registers mean to their recorder. In logs of the etcd test a register is initially empty, and a failed
/// compare-and-set found another value; elsewhere the initial value is inferred, and a failed compare-and-set did not happen.
fn meaning(history: &History) -> linearizable::Options {
    let (initial, failed_cas) = match formats::source(history) {
        Some(formats::Format::EtcdLog) => {
            (linearizable::Initial::Nil, linearizable::FailedCas::Differs)
        }
        _ => (linearizable::Initial::Infer, linearizable::FailedCas::Nothing),
    };
    linearizable::Options { initial, failed_cas, ..linearizable::Options::default() }
}

/// The functions that each model of single objects knows.
const FUNCTIONS: [(&str, &[&str]); 9] = [
    ("cas-register", &["read", "write", "cas", "delete"]),
    ("kv", &["get", "put", "append", "delete"]),
    ("set", &["add", "broadcast", "read"]),
    ("counter", &["add", "read"]),
    ("queue", &["enqueue", "dequeue"]),
    ("total-queue", &["enqueue", "dequeue", "drain"]),
    ("mutex", &["acquire", "release"]),
    ("bank", &["transfer", "read"]),
    ("unique-ids", &["generate"]),
];

/// The function of a client that a model does not know; that of a micro-operation where it is the transactions' own.
fn unknown_function(model: Model, history: &History, row: usize) -> Option<&str> {
    let name = function(history, row);
    let known = match model {
        Model::Transactions(workload @ (Workload::ListAppend | Workload::RwRegister)) => {
            return elle::unknown_function(history, row, Some(workload));
        }
        Model::Linearizable(ModelName::MultiRegister) => {
            name == "txn" || history.json(row).is_some_and(serde_json::Value::is_array)
        }
        // Transactions that fit no model.
        Model::Kafka if history.mops_len() == 0 && *history.f(row) == F::Txn => {
            return elle::unknown_function(history, row, None);
        }
        Model::Kafka | Model::Linearizable(ModelName::Log) => is_known(history.f(row)),
        object => {
            FUNCTIONS.iter().any(|(of, known)| *of == object.as_str() && known.contains(&name))
        }
    };
    (!known).then(|| history.f(row).as_str())
}

/// What to do about functions that a model does not know.
fn how_to_name(names: &[&str]) -> String {
    let names: Vec<&str> = names.iter().map(|name| name.trim_start_matches(':')).collect();
    let knows = |(_, known): &&(&str, &[&str])| names.iter().all(|name| known.contains(name));
    let models: Vec<&str> = FUNCTIONS.iter().filter(knows).map(|(model, _)| *model).collect();
    if !models.is_empty() {
        return format!("Choose a model that knows it with --model: {}.", models.join(", "));
    }
    let known = FUNCTIONS.iter().map(|(model, known)| format!("{} ({model})", known.join(", ")));
    format!(
        "Name operations as one model does (--model chooses it): {}.",
        known.collect::<Vec<_>>().join("; ")
    )
}

/// Functions that the model does not know and that may have had an effect, with the first event of the first: whatever they did,
/// the model cannot explain the answers of others. Perjury's recorders know their model.
pub(crate) fn unknown_functions(history: &History, model: Model) -> Option<ReasonDetail> {
    if is_native(history) {
        return None;
    }
    if model != Model::Kafka
        && let Some(call) = calls(history).iter().find(|call| call.lacks_value)
    {
        let message = format!(
            "The client chose what `{}` writes, and operation {} ended without recording it, so any value that is read may be that one. \
             Record it in the invocation.",
            call.f,
            call.event()
        );
        return Some(ReasonDetail { code: "unknown-value".into(), message });
    }
    let mut names: Vec<&str> = Vec::new();
    let mut first = None;
    let is_remark = wellformed::remarks(history);
    for i in (0..history.len()).filter(|i| is_client(history, *i) && !is_remark(*i)) {
        let ended = history.pair(i).filter(|_| history.kind(i) == Kind::Invoke).unwrap_or(i);
        if history.kind(ended) == Kind::Fail {
            continue;
        }
        let unknown = unknown_function(model, history, i);
        let Some(name) = unknown.filter(|name| !names.contains(name)) else { continue };
        first.get_or_insert(i);
        names.push(name);
    }
    let first = first?;
    // What fits no model counts as Kafka's.
    let fits_none = model == Model::Kafka && history.mops_len() == 0;
    if fits_none && names.iter().all(|name| name.trim_start_matches(':') == "read") {
        let message = "Nothing was written, so the reads prove nothing.".into();
        return Some(ReasonDetail { code: "nothing-written".into(), message });
    }
    let quoted: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    let quoted = words::list(&quoted);
    let (functions, are) = if names.len() == 1 { ("function", "is") } else { ("functions", "are") };
    let is_known = |name: &&str| {
        let name = name.trim_start_matches(':');
        FUNCTIONS.iter().any(|(_, known)| known.contains(&name))
    };
    let model_given =
        if fits_none { "any model".into() } else { format!("the model {}", model.as_str()) };
    let message = if *history.f(first) == F::Txn && history.mops_len() == 0 {
        format!(
            "Event {first} is a transaction that is not known to {model_given} ({quoted}). Record one as a list of [\"r\", key, null] \
             and either [\"append\", key, value] (--model list-append) or [\"w\", key, value] (--model rw-register), and what was \
             read in its completion."
        )
    } else if fits_none && names.iter().all(is_known) {
        format!(
            "No model was recognised by the values of {quoted} (first in event {first}): nothing was written, or what was read \
             is of another kind. {}",
            how_to_name(&names)
        )
    } else {
        let is_kafka = model == Model::Kafka && !fits_none;
        let advice = if is_kafka { "--model chooses another.".into() } else { how_to_name(&names) };
        format!(
            "The {functions} {quoted} (first in event {first}) {are} not known to {model_given}. {advice}"
        )
    };
    Some(ReasonDetail { code: "unknown-function".into(), message })
}

/// Why nothing can be judged if records, topics or offsets were removed in a way that is not known.
pub(crate) fn unfollowed(history: &History, around: &FaultTimeline) -> Option<ReasonDetail> {
    let row = around.unfollowed.filter(|_| history.header.workload.is_none())?;
    let message = format!(
        "`{}` (event {}) may have removed records, topics or offsets, and Perjury cannot tell which. Record it as a client's \
         `delete-records` with {{key: offset}}, or as `delete-topics` or `delete-groups` with a list of names.",
        history.f(row).as_str(),
        history.first() + row as u64
    );
    Some(ReasonDetail { code: "unknown-function".into(), message })
}

/// Whether a client may have changed settings that promises depend on, and the cluster never described what they are.
pub(crate) fn reconfigures(history: &History, around: &FaultTimeline) -> bool {
    let alters = |f: &F| f.as_str().contains("alter") && f.as_str().contains("config");
    let mut ended = history.client_rows(alters, Kind::is_completion);
    around.described.is_empty() && ended.any(|row| !has_failed(history, row, false))
}

/// Decides linearizability and puts the answer into the report. Returns what is undecided.
pub(crate) fn decide(
    history: &History,
    model: ModelName,
    judge: &Judge<'_>,
    budget: &mut dyn Budget,
    examples_max: usize,
    report: &mut Report,
) -> Vec<ReasonDetail> {
    let asked = &judge.options.consistency_models;
    let is_asked = asked.iter().any(|m| elle::canonical_model(m) == Some("strict-serializable"));
    let is_asked_for = judge.options.model.is_some();
    let options =
        linearizable::Options { model: is_asked_for.then_some(model), ..meaning(history) };
    let mut outcome = linearizable::decide(history, &options, budget);
    let is_about_order =
        |(_, v): (_, &Violation)| matches!(v.rule, "overtaken" | "cannot-be-placed");
    if !is_asked_for && model == ModelName::Queue && outcome.violations().any(is_about_order) {
        // Nobody promised that elements leave the queue in the order in which they came.
        outcome = linearizable::decide_unordered(history, budget);
        if outcome.violations().next().is_none() {
            report.model = Workload::TotalQueue.as_str().into();
            report.notes.push(
                "Elements left the queue in a different order than they entered it. If the queue must keep their order, choose --model \
                 queue."
                    .into(),
            );
            return transactions(history, Workload::TotalQueue, judge.options, budget, report);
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
    if let Some(entry) = catalogue::entry(NONLINEARIZABLE) {
        let mut found = found(history, &outcome, examples_max);
        if !is_asked && found.count > 0 {
            let rule =
                format!("{} was asked for, not linearizability.", capital(&words::list(asked)));
            found.sound = 0;
            let excuse = Some(Excuse::unspecified(rule));
            found.cases.iter_mut().for_each(|case| case.excuse.clone_from(&excuse));
            verdict = verdict.and(Verdict::Unknown);
        }
        verdict = verdict.and(record(judge, (history, report), entry, "linearizability", found));
    }
    report.analyses.insert("linearizability".into(), verdict);
    let mut reasons: Vec<ReasonDetail> = Vec::new();
    if !is_asked && outcome.violations().next().is_some() {
        let message = format!(
            "Operations on single objects are only checked for linearizability, which is refuted here; it is undecided whether they \
             satisfy {}.",
            words::list(asked)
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

/// A note where numbers were written and came back as text: they count as the same.
pub(crate) fn numbers_as_text(history: &History) -> Option<String> {
    /// How many rows are looked at.
    const LOOK: usize = 1000;
    fn says_number(value: &Value) -> bool {
        match value {
            Value::String(text) => text.parse().is_ok_and(|i: i64| i.to_string() == *text),
            Value::Array(all) => all.iter().any(says_number),
            _ => false,
        }
    }
    let any = |kind: Kind| {
        let rows =
            (0..history.len()).filter(|i| history.kind(*i) == kind && is_client(history, *i));
        rows.take(LOOK).any(|i| says_number(datum(history, i)))
    };
    (any(Kind::Ok) && history.has_invocations() && !any(Kind::Invoke)).then(|| {
        "Numbers came back as text, and count as equal. Jepsen and Elle treat \"1\" and 1 as different values, and call such a history \
         invalid."
            .to_owned()
    })
}

/// A note where a change is recorded as failed, and its error says that nobody knows.
pub(crate) fn failed_unanswered(history: &History) -> Option<String> {
    let row = (0..history.len()).find(|i| {
        history.kind(*i) == Kind::Fail
            && is_client(history, *i)
            && history.mops_len() == 0
            && !matches!(function(history, *i), "read" | "get")
            && history.error(*i).is_some_and(OpError::leaves_open)
    })?;
    Some(format!(
        "Operation {row} is recorded as failed although it got no response. Such operations may have happened; Jepsen and Elle assume that \
         they did not."
    ))
}

/// Looks for anomalies of transactions and puts them into the report. Returns what is undecided.
pub(crate) fn transactions(
    history: &History,
    workload: Workload,
    options: &Options,
    budget: &mut dyn Budget,
    report: &mut Report,
) -> Vec<ReasonDetail> {
    let asked = elle::Options {
        workload: Some(workload),
        consistency_models: options.consistency_models.clone(),
        examples_max: options.examples_max,
        ..elle::Options::default()
    };
    let mut found = elle::check(history, &asked, budget);
    let asked_for = capital(&words::list(&options.consistency_models));
    if !workload.is_promised_by(&options.consistency_models) && !found.anomalies.is_empty() {
        leave_open(&mut found, workload, &asked_for);
    }
    let (name, models) = match workload.invariant() {
        Some((invariant, _)) => ("invariant", vec![invariant.to_owned()]),
        None => ("consistency", options.consistency_models.clone()),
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
            (None, true) => exclusion(&options.consistency_models, &name),
            (_, false) => format!("{asked_for} does not exclude it."),
        };
        let title = catalogue::of_objects(catalogue::entry(&name).map_or(&name, |e| e.title));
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
            examples: anomaly.examples.into_iter().map(transaction_example).collect(),
            places: Vec::new(),
            harmless: false,
        };
        anomaly.examples.iter_mut().for_each(Example::abridge);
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
fn other_repeatable_read(options: &Options, refuted: &[String]) -> Option<String> {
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

fn transaction_example(example: GeneralExample) -> Example {
    let mut more = Map::new();
    if !example.steps.is_empty() {
        more.insert("steps".into(), json!(example.steps));
    }
    Example {
        sentence: example.sentence,
        key: example.key,
        offset: None,
        value: example.value.map(Into::into),
        ops: example.ops,
        fault: None,
        more,
    }
}

fn found(history: &History, outcome: &Outcome, examples_max: usize) -> Found {
    let count = outcome.violations().count() as u64;
    let shown = outcome.violations().take(examples_max);
    let cases =
        shown.map(|(object, violation)| example(history, object, violation).into()).collect();
    Found { count, sound: count, cases, ..Found::default() }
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

fn example(history: &History, object: &ObjectOutcome, violation: &Violation) -> Example {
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
    Example {
        sentence,
        key: object.key.as_ref().map(ToString::to_string),
        offset: None,
        value: None,
        ops: refs.map(|op| op.ret.unwrap_or(op.invoke)).collect(),
        fault: None,
        more,
    }
}
