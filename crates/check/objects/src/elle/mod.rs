//! General histories: transactions over lists and registers, and a few small workloads ([`Workload`]).
//!
//! [`check`] recognises the workload, finds anomalies under the names that Elle gives them, and judges them by consistency
//! models (`strict-serializable` by default). Lists show all dependencies between transactions: they become a graph whose
//! cycles [`crate::graph`] finds. Registers do not: whether any order of their writes explains what was read is decided by
//! `crate::isolation`.

mod bank;
mod counter;
mod edges;
mod levels;
mod list;
mod lost;
mod models;
mod register;
mod report;
mod simple;
mod txns;
mod visible;

pub use models::{canonical_model, consistency_models, excluded_by, model_names, prohibited_by};
pub use txns::unknown_function;

pub use report::{GeneralAnomaly, GeneralExample, GeneralReason, GeneralReport, GeneralVerdict};

use crate::graph::{self as graph, Findings, Rel};
use crate::recording::IF_ZEROED;
use edges::TxnGraph;
use list::{AppendedTwice, Lists};
use perjury_history::{Claim, Claims, History};
use perjury_linear::Budget;
use perjury_report::words::capital;
use register::Registers;
use report::Cases;
use std::collections::BTreeSet;
use txns::{Mop, Shape, Txn, Txns};

/// A workload of general histories.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Workload {
    /// Transactions over lists: `[["append", k, v], ["r", k, [v, …]]]`.
    ListAppend,
    /// Transactions over registers: `[["w", k, v], ["r", k, v]]`.
    RwRegister,
    /// `generate` returns ids.
    UniqueIds,
    /// `add` an element, `read` all of them.
    Set,
    /// `add` a number, `read` the sum.
    Counter,
    /// `transfer` between accounts, `read` all balances.
    Bank,
    /// `enqueue`, `dequeue` in any order, and `drain` what is left.
    TotalQueue,
}

impl Workload {
    /// All workloads.
    pub const ALL: [Workload; 7] = [
        Workload::ListAppend,
        Workload::RwRegister,
        Workload::UniqueIds,
        Workload::Set,
        Workload::Counter,
        Workload::Bank,
        Workload::TotalQueue,
    ];

    /// The invariant of a small workload, and the rule in a sentence. `None` for transactions, which are judged by consistency
    /// models.
    pub(crate) fn invariant(self) -> Option<(&'static str, &'static str)> {
        match self {
            Workload::ListAppend | Workload::RwRegister => None,
            Workload::UniqueIds => Some(("the uniqueness of ids", "No id is given out twice.")),
            Workload::Set => Some((
                "the durability of elements",
                "Added elements are never lost, and no others appear.",
            )),
            Workload::Counter => Some((
                "the sum of what was added",
                "A counter holds the sum of what was added to it.",
            )),
            Workload::Bank => Some((
                "a constant total",
                "Transfers move money between accounts; they neither make nor lose any.",
            )),
            Workload::TotalQueue => {
                Some(("the durability of elements", "What was put into the queue comes out of it."))
            }
        }
    }

    /// Whether these consistency models imply this workload's invariant. A bank needs consistent snapshots and no lost
    /// updates, a counter also needs fresh reads; acknowledged writes must persist under any model.
    pub(crate) fn is_promised_by(self, models: &[String]) -> bool {
        let needed: &[&str] = match self {
            Workload::Bank => &["G-single", "lost-update"],
            Workload::Counter => &["G-single-realtime", "lost-update"],
            _ => &[],
        };
        let excluded = prohibited_by(models.iter().map(String::as_str));
        needed.iter().all(|anomaly| excluded.contains(anomaly))
    }

    /// The name used on the command line and in reports, which is elle-cli's.
    pub fn as_str(self) -> &'static str {
        match self {
            Workload::ListAppend => "list-append",
            Workload::RwRegister => "rw-register",
            Workload::UniqueIds => "unique-ids",
            Workload::Set => "set",
            Workload::Counter => "counter",
            Workload::Bank => "bank",
            Workload::TotalQueue => "total-queue",
        }
    }
}

impl std::str::FromStr for Workload {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        let found = Workload::ALL.into_iter().find(|w| w.as_str() == s);
        found.ok_or_else(|| {
            let names: Vec<_> = Workload::ALL.iter().map(|w| w.as_str()).collect();
            format!("no workload is called {s:?}; there are {}", names.join(", "))
        })
    }
}

/// Options for checking a general history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The workload; recognised from the content when absent.
    pub workload: Option<Workload>,
    /// The consistency models that must hold, by any of their names.
    pub consistency_models: Vec<String>,
    /// Anomalies that are prohibited in addition to those that the models prohibit.
    pub anomalies: Vec<String>,
    /// How many examples to list for each anomaly.
    pub examples_max: usize,
    /// The most edges that the search for one class of cycles may visit in one component.
    pub work_max: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            workload: None,
            consistency_models: vec!["strict-serializable".to_owned()],
            anomalies: Vec::new(),
            examples_max: 32,
            work_max: graph::Options::default().work_max,
        }
    }
}

/// Detects the workload from a history's operations.
pub fn recognise(history: &History) -> Option<Workload> {
    match txns::shape(history) {
        Some(Shape::Lists) => Some(Workload::ListAppend),
        Some(Shape::Registers) => Some(Workload::RwRegister),
        None => simple::recognise(history),
    }
}

/// Checks a general history, under the claims of its header.
pub fn check(history: &History, options: &Options, budget: &mut dyn Budget) -> GeneralReport {
    check_under(history, Claims::of(&history.header), options, budget)
}

pub(crate) fn check_under(
    history: &History,
    claims: Claims,
    options: &Options,
    budget: &mut dyn Budget,
) -> GeneralReport {
    let Some(workload) = options.workload.or_else(|| recognise(history)) else {
        let message = "No general workload matches the operations of this history.";
        return GeneralReport::unknown("unrecognised", "unrecognised", message.to_owned());
    };
    if let Err(why) = consistency_models(&options.consistency_models) {
        let message = format!("{}.", capital(&why));
        return GeneralReport::unknown(workload.as_str(), "unknown-model", message);
    }
    match workload {
        Workload::ListAppend => check_lists(history, options, budget),
        Workload::RwRegister => check_registers(history, claims, options, budget),
        small => simple::check(history, small, options.examples_max),
    }
}

fn check_lists(history: &History, options: &Options, budget: &mut dyn Budget) -> GeneralReport {
    let txns = Txns::read(history, Shape::Lists);
    if txns.are_unanswered() {
        return unanswered("list-append");
    }
    let lists = match Lists::new(&txns) {
        Ok(lists) => lists,
        Err(AppendedTwice { key, value }) => {
            let message =
                format!("Value {value} was appended to key {key} twice; appends must be unique.");
            return GeneralReport::unknown("list-append", "values-not-unique", message);
        }
    };
    let mut cases = Cases::new(options.examples_max);
    lists.anomalies(&mut cases);
    let explain =
        |rel: Rel, from: u32, to: u32, a: &str, b: &str| lists.explain(rel, from, to, a, b);
    let edges = lists.edges();
    lists.crossed(&edges, &mut cases);
    let held = visible::decide(|| lists.sight(), &txns, options, &mut cases);
    let asked = Orders::asked(options);
    // Without invocations the order of each process is all that is known of real time.
    let by_process =
        asked == Orders::Process || (asked != Orders::None && !history.has_invocations());
    let source = TxnGraph::new(&txns, edges.clone(), by_process, &explain);
    let mut search =
        graph::Options { realtime: asked == Orders::Realtime, work_max: options.work_max };
    let findings = graph::find(&source, &search, budget);
    let mut reasons = note(&findings, &mut cases);
    let is_reported =
        |(_, txn, mop): (_, &Txn, Mop)| txn.is_ok() && matches!(mop, Mop::List(_, Some(_)));
    if findings.is_empty || !txns.each().any(is_reported) {
        reasons.push(txns.text_read.as_ref().map_or_else(nothing_depends, |text| no_list(text)));
    }
    // Which other models are refuted shows only when sessions and real time are told apart.
    let mut refuting = Vec::new();
    if asked != Orders::Realtime || cases.found.keys().any(|name| name.ends_with("-realtime")) {
        search.realtime = true;
        let all = graph::find(&TxnGraph::new(&txns, edges, true, &explain), &search, budget);
        refuting.extend(all.cycles.iter().map(|c| c.name));
        refuting.extend(all.exists.iter().map(|e| e.name));
    }
    let found = cases.found.keys().map(String::as_str).chain(refuting.iter().copied());
    let (not, also) = excluded_by(found);
    let is_refuted = |model: &str| not.contains(&model) || also.contains(&model);
    let holds = |model: &str| {
        models::is_decided(model, is_refuted)
            || (!is_refuted(model) && visible::holds(&held, model))
    };
    reasons.extend(undecided(options, |model| is_refuted(model) || holds(model)));
    let report = conclude(Workload::ListAppend, &txns, cases, reasons, options, &refuting, &holds);
    let notes = lists.note().into_iter().chain(written_back(&report, options)).collect();
    GeneralReport { notes, ..report }
}

/// A note where elements are gone from lists, and the models that were asked for allow updates to be lost.
fn written_back(report: &GeneralReport, options: &Options) -> Option<String> {
    let is_gone = ["incompatible-order", "lost-write"]
        .iter()
        .any(|name| report.anomalies.contains_key(*name));
    (is_gone && !prohibited(options).contains("lost-update")).then(|| {
        "Elements also vanish if clients read a list, append to it and write it back, and the store allows lost updates. Append in a \
         single statement instead."
            .to_owned()
    })
}

/// Why the verdict is unknown, if a requested model was not decided.
fn undecided(options: &Options, is_decided: impl Fn(&str) -> bool) -> Option<GeneralReason> {
    let is_open = |asked: &&String| !is_decided(canonical_model(asked).unwrap_or(asked));
    let asked = options.consistency_models.iter().find(is_open)?;
    Some(GeneralReason {
        code: "isolation-undecided".to_owned(),
        message: format!(
            "It is undecided whether {asked} holds: either the search ran out of budget, or only a weaker level is known to hold and only \
             a stronger one to be refuted."
        ),
    })
}

fn check_registers(
    history: &History,
    claims: Claims,
    options: &Options,
    budget: &mut dyn Budget,
) -> GeneralReport {
    let txns = Txns::read(history, Shape::Registers);
    if txns.are_unanswered() {
        return unanswered("rw-register");
    }
    let registers = Registers::new(&txns);
    if registers.lack_values() {
        let message = "Many values were read, but no operation wrote any of them: either the history omits the written values, or other \
                       clients wrote them.";
        return GeneralReport::unknown("rw-register", "values-not-told", message.to_owned());
    }
    // A claim that only follows from the format gives way to what the reads show.
    let claim = Claim::ZeroedRegisters;
    if claims.has(claim) {
        let holds = claims.states(claim) || !registers.show_first_value();
        let registers = if holds { registers.zeroed() } else { registers };
        return judge_registers(&txns, registers, options, budget);
    }
    let may_be_zeroed = registers.may_be_zeroed();
    let mut report = judge_registers(&txns, registers.begun_with_rows(), options, budget);
    if report.verdict == GeneralVerdict::Invalid && may_be_zeroed {
        let zeroed = judge_registers(&txns, Registers::new(&txns).zeroed(), options, budget);
        report.notes.extend((zeroed.verdict == GeneralVerdict::Valid).then(|| IF_ZEROED.into()));
    }
    report
}

fn judge_registers(
    txns: &Txns,
    registers: Registers<'_>,
    options: &Options,
    budget: &mut dyn Budget,
) -> GeneralReport {
    let mut cases = Cases::new(options.examples_max);
    registers.anomalies(&mut cases);
    let held = visible::decide(|| registers.sight(), txns, options, &mut cases);
    let decided = levels::decide(
        &registers,
        Orders::asked(options),
        &options.consistency_models,
        &mut cases,
        budget,
    );
    let mut reasons = Vec::new();
    if registers.is_empty() {
        reasons.push(nothing_depends());
    }
    let refuting = &decided.refuting;
    let found = cases.found.keys().map(String::as_str).chain(refuting.iter().copied());
    let (not, also) = excluded_by(found);
    let is_refuted = |model: &str| not.contains(&model) || also.contains(&model);
    let holds =
        |model: &str| decided.holds(model) || (!is_refuted(model) && visible::holds(&held, model));
    reasons.extend(undecided(options, |model| holds(model) || is_refuted(model)));
    let report = conclude(Workload::RwRegister, txns, cases, reasons, options, refuting, &holds);
    GeneralReport { notes: registers.note().into_iter().collect(), ..report }
}

/// The reason for reads that return strings instead of lists.
fn no_list(text: &str) -> GeneralReason {
    let message =
        format!("Reads return text such as {text}, not lists. Record what was read as [1, 2, 3].");
    GeneralReason { code: "reads-not-lists".to_owned(), message }
}

/// No read says what it found.
fn unanswered(model: &str) -> GeneralReport {
    let message = "Every read found nothing, even for keys that had been written: either the completions omit what was read, or no write \
                   ever became visible. Record what each read returned.";
    GeneralReport::unknown(model, "values-not-told", message.to_owned())
}

fn nothing_depends() -> GeneralReason {
    GeneralReason {
        code: "empty-transaction-graph".to_owned(),
        message: "No transaction depends on another, so the history proves nothing.".to_owned(),
    }
}

/// The prohibited anomalies.
fn prohibited(options: &Options) -> BTreeSet<&str> {
    let mut names: BTreeSet<&str> =
        prohibited_by(options.consistency_models.iter().map(String::as_str));
    names.extend(options.anomalies.iter().map(String::as_str));
    names
}

/// Which orders besides dependencies are needed, given the prohibited anomalies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Orders {
    None,
    Process,
    Realtime,
}

impl Orders {
    fn asked(options: &Options) -> Orders {
        prohibited(options).into_iter().map(Orders::of).max().unwrap_or(Orders::None)
    }

    /// What an anomaly is about.
    fn of(name: &str) -> Orders {
        match name {
            name if name.ends_with("-realtime") => Orders::Realtime,
            name if name.ends_with("-process") => Orders::Process,
            _ => Orders::None,
        }
    }
}

/// Records cycles. A `cycle-exists` anomaly is reported only if nothing more definite was found.
fn note(findings: &Findings, cases: &mut Cases) -> Vec<GeneralReason> {
    for cycle in &findings.cycles {
        cases.add(cycle.name, || GeneralExample {
            sentence: cycle.sentence.clone(),
            ops: cycle.ops.clone(),
            steps: cycle.steps.clone(),
            ..GeneralExample::default()
        });
    }
    let (not, also) = excluded_by(cases.found.keys().map(String::as_str));
    for exists in &findings.exists {
        let model = models::model_of_cycle_exists(exists.name);
        if model.is_none_or(|m| !not.contains(&m) && !also.contains(&m)) {
            cases.add(exists.name, || GeneralExample {
                sentence: exists.sentence.clone(),
                ops: exists.ops.clone(),
                ..GeneralExample::default()
            });
        }
    }
    let mut reasons = Vec::new();
    if let Some(given_up) = findings.given_up.first() {
        reasons.push(GeneralReason {
            code: "cycle-search-timeout".to_owned(),
            message: format!(
                "The search for {} among {} transactions that depend on each other gave up.",
                given_up.name, given_up.size
            ),
        });
    }
    reasons
}

/// Puts the report together. `refuting` lists anomalies that count against models without being reported; `may_hold` says
/// which models may hold if no anomaly excludes them.
fn conclude(
    workload: Workload,
    txns: &Txns,
    mut cases: Cases,
    reasons: Vec<GeneralReason>,
    options: &Options,
    refuting: &[&str],
    may_hold: &dyn Fn(&str) -> bool,
) -> GeneralReport {
    let names = prohibited(options);
    let mut verdict =
        if reasons.is_empty() { GeneralVerdict::Valid } else { GeneralVerdict::Unknown };
    for (name, anomaly) in &mut cases.found {
        anomaly.prohibited = names.contains(name.as_str());
        if anomaly.prohibited {
            verdict = GeneralVerdict::Invalid;
        }
    }
    let found = cases.found.keys().map(String::as_str).chain(refuting.iter().copied());
    let (not, also_not) = excluded_by(found);
    let strongest =
        models::strongest(|m| may_hold(m) && !not.contains(&m) && !also_not.contains(&m));
    GeneralReport {
        model: workload.as_str().to_owned(),
        verdict,
        reasons,
        notes: Vec::new(),
        operations: txns.txns.len() as u64,
        anomalies: cases.found,
        not,
        also_not,
        strongest,
    }
}
