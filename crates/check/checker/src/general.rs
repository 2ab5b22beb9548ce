//! Which model a history is judged by, and what that model cannot judge. `perjury_objects` checks the histories that are not Kafka's.

use crate::options::{Model, Options};
use crate::report::{Cases, ReasonDetail, Report};
use crate::{catalogue, words};
use perjury_history::{Claims, F, History, Kind, wellformed};
use perjury_linear::Budget;
use perjury_model::rows::{FaultTimeline, Op, Recorder, Recording, has_failed};
use perjury_objects::elle::{self, Workload};
use perjury_objects::linearizable::{self, ModelName};
use perjury_objects::{Asked, Object, function, how_to_name, models_that_know, unknown_value};
use perjury_rules::judgement::contract::Judge;

pub(crate) use perjury_objects::{failed_unanswered, numbers_as_text};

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

/// The function of a client that a model does not know; that of a micro-operation where it is the transactions' own.
fn unknown_function(model: Model, history: &History, (row, op): (usize, Op)) -> Option<&str> {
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
        Model::Kafka | Model::Linearizable(ModelName::Log) => op.is_followed(),
        object => models_that_know(name).any(|model| model == object.as_str()),
    };
    (!known).then(|| history.f(row).as_str())
}

/// Functions that the model does not know and that may have had an effect, with the first event of the first: whatever they did,
/// the model cannot explain the answers of others. Perjury's recorders know their model.
pub(crate) fn unknown_functions(
    raw: &History,
    history: &Recording<'_>,
    model: Model,
) -> Option<ReasonDetail> {
    if history.recorder == Recorder::Perjury {
        return None;
    }
    if model != Model::Kafka
        && let Some(reason) = unknown_value(raw)
    {
        return Some(reason);
    }
    let mut names: Vec<&str> = Vec::new();
    let mut first = None;
    // In Kafka's model the name alone decides, so most rows need no look.
    let goes_by_name = model == Model::Kafka && history.mops_len() > 0;
    let mut rows =
        history.client_ops(|op| !(goes_by_name && op.is_followed()), |_| true).peekable();
    rows.peek()?;
    let is_remark = wellformed::remarks(raw);
    for i in rows.filter(|i| !is_remark(*i)) {
        let ended = history.pair(i).filter(|_| history.kind(i) == Kind::Invoke).unwrap_or(i);
        if history.kind(ended) == Kind::Fail {
            continue;
        }
        let unknown = unknown_function(model, raw, (i, history.op(i)));
        let Some(name) = unknown.filter(|name| !names.contains(name)) else { continue };
        first.get_or_insert(i);
        names.push(name);
    }
    let (is_txn, first) = (history.op(first?) == Op::Txn, first?);
    // What fits no model counts as Kafka's.
    let fits_none = model == Model::Kafka && history.mops_len() == 0;
    if fits_none && names.iter().all(|name| name.trim_start_matches(':') == "read") {
        let message = "Nothing was written, so the reads prove nothing.".into();
        return Some(ReasonDetail { code: "nothing-written".into(), message });
    }
    let quoted: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    let quoted = words::list(&quoted);
    let (functions, are) = if names.len() == 1 { ("function", "is") } else { ("functions", "are") };
    let is_known = |name: &&str| models_that_know(name).next().is_some();
    let model_given =
        if fits_none { "any model".into() } else { format!("the model {}", model.as_str()) };
    let message = if is_txn && history.mops_len() == 0 {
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
pub(crate) fn unfollowed(history: &Recording<'_>, around: &FaultTimeline) -> Option<ReasonDetail> {
    let row = around.unfollowed?;
    let message = format!(
        "`{}` (event {}) may have removed records, topics or offsets, and Perjury cannot tell which. Record it as a client's \
         `delete-records` with {{key: offset}}, or as `delete-topics` or `delete-groups` with a list of names.",
        history.spelling(row),
        history.index(row)
    );
    Some(ReasonDetail { code: "unknown-function".into(), message })
}

/// Whether a client may have changed settings that promises depend on, and the cluster never described what they are.
pub(crate) fn reconfigures(history: &Recording<'_>, around: &FaultTimeline) -> bool {
    let mut ended = history.client_ops(|op| op == Op::AlterConfigs, Kind::is_completion);
    around.described.is_empty() && ended.any(|row| !has_failed(history, row))
}

fn asked<'a>(history: &History, options: &'a Options) -> Asked<'a> {
    let Options { consistency_models, rules, examples_max, .. } = options;
    let claims = Claims::of(&history.header).assuming(&options.assumed);
    Asked { consistency_models, claims, rules, examples_max: *examples_max }
}

/// Decides linearizability and puts the answer into the report. Returns what is undecided.
pub(crate) fn decide(
    history: &History,
    model: ModelName,
    judge: &Judge<'_>,
    budget: &mut dyn Budget,
    options: &Options,
    result: (&mut Report, &mut Cases),
) -> Vec<ReasonDetail> {
    let object = match options.model {
        Some(_) => Object::Chosen(model),
        None => Object::Recognised(model),
    };
    let asked = asked(history, options);
    let rule = judge.rule(&catalogue::models::NONLINEARIZABLE).rule;
    perjury_objects::check_objects(history, object, &asked, rule, budget, result)
}

/// Looks for anomalies of transactions and puts them into the report. Returns what is undecided.
pub(crate) fn transactions(
    history: &History,
    workload: Workload,
    options: &Options,
    budget: &mut dyn Budget,
    result: (&mut Report, &mut Cases),
) -> Vec<ReasonDetail> {
    perjury_objects::check_transactions(history, workload, &asked(history, options), budget, result)
}
