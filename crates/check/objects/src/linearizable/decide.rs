//! Chooses a model and an algorithm for a history, and checks it.

use super::convert::{self, Kvs, Malformed, MultiHistory, NIL, Object, Registers};
use super::outcome::{ModelName, ObjectOutcome, Outcome};
use crate::recording::IF_ZEROED;
use perjury_history::{History, Scalar, ValueId};
use perjury_linear::log::{self, Holes, Log};
use perjury_linear::op::Op;
use perjury_linear::outcome::{Answer, Method, Violation};
use perjury_linear::queue::{self, Queue, QueueCall};
use perjury_linear::register::{self, Register, RegisterCall};
use perjury_linear::search::automata::{Access, KvCall, MultiRegister, Mutex, MutexCall, ReadKv};
use perjury_linear::search::{self, Automaton};
use perjury_linear::{Budget, Unknown};
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;

/// What a register holds before anything is written to it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Initial {
    /// Nothing (nil).
    #[default]
    Nil,
    /// This value.
    Value(Scalar),
    /// Infers the initial value: nil, or, if that fails and nil was never read, the one value that was read but never written.
    /// All registers get the same value, and a note reports it.
    Infer,
}

/// What a failed compare-and-set means.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum FailedCas {
    /// It did not happen and observed nothing, as Jepsen defines it.
    #[default]
    Nothing,
    /// Without an error it observed that the value differed, as in the logs of Jepsen's etcd test of 2014.
    Differs,
}

/// Options for checking linearizability.
#[derive(Debug, Clone)]
pub struct Options {
    /// The model. If absent, it is detected from the content, in its most lenient variant.
    pub model: Option<ModelName>,
    /// Whether to build a linearization where there is one.
    pub certificate: bool,
    /// The initial value of registers. For transactions over several registers, nil means that it is inferred.
    pub initial: Initial,
    /// What a failed compare-and-set means.
    pub failed_cas: FailedCas,
    /// How to interpret log offsets with no known value.
    pub holes: Holes,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            model: None,
            certificate: true,
            initial: Initial::default(),
            failed_cas: FailedCas::default(),
            holes: Holes::default(),
        }
    }
}

/// Detects the model from the functions and values of a history's operations.
pub fn recognise(history: &History) -> Option<ModelName> {
    convert::recognise(history)
}

fn unknown(reason: &'static str, reached: u64, sentence: impl Into<String>) -> Unknown {
    Unknown { reason, reached, sentence: sentence.into() }
}

/// Decides whether a history is linearizable.
///
/// Search is the last resort: logs by the windows of their offsets, registers and queues with unique values in near-linear time,
/// everything else by a frontier of configurations within `budget`. Each key is decided alone.
pub fn decide(history: &History, options: &Options, budget: &mut dyn Budget) -> Outcome {
    let Some(model) = options.model.or_else(|| recognise(history)) else {
        return Outcome::undecided(
            None,
            unknown("unrecognised", 0, "No model matches the operations of this history."),
        );
    };
    if !history.has_invocations() {
        let sentence = "Linearizability needs invocations, and this history has none: also record the start of each operation, with the \
                        type `invoke`.";
        return Outcome::undecided(Some(model), unknown("no-invocations", 0, sentence));
    }
    if !convert::has_ok(history) {
        let sentence = "No operation of this history is known to have happened.";
        let open = unknown("no-successful-operation", 0, sentence);
        return Outcome::undecided(Some(model), open);
    }
    let outcome = match model {
        ModelName::Log => decide_logs(history, options, budget),
        ModelName::CasRegister => decide_registers(history, options, budget),
        ModelName::Queue => Ok(decide_queues(history, options, budget)),
        ModelName::Mutex => decide_locks(history, options, budget),
        ModelName::Kv => Ok(decide_kvs(history, options, budget)),
        ModelName::MultiRegister => decide_multi(history, options, budget),
    };
    outcome.unwrap_or_else(|Malformed { index, message }| {
        let sentence = format!("Event {index} is malformed: {message}.");
        Outcome::undecided(Some(model), unknown("malformed-operation", index, sentence))
    })
}

fn decide_logs(
    history: &History,
    options: &Options,
    budget: &mut dyn Budget,
) -> Result<Outcome, Malformed> {
    let name = |code: i64| history.value(ValueId(code)).to_string();
    let logs = convert::logs(history, options.holes)?;
    let objects = logs.into_iter().map(|Object { key, body }: Object<Log>| ObjectOutcome {
        key,
        operations: body.ops.len() as u64,
        method: Method::LogWindows,
        answer: log::decide(&body, options.certificate, budget, &name),
    });
    Ok(Outcome::of(ModelName::Log, objects.collect(), Vec::new()))
}

fn decide_registers(
    history: &History,
    options: &Options,
    budget: &mut dyn Budget,
) -> Result<Outcome, Malformed> {
    let Registers { objects: mut registers, mut codes, not_swapped } =
        convert::registers(history, options.failed_cas)?;
    let given = match &options.initial {
        Initial::Value(value) => codes.scalar(value),
        _ => NIL,
    };
    let mut seen = seen_of(&registers);
    // These are tried, too, and say nothing of their registers.
    seen.extend(not_swapped.into_iter().map(|tried| Seen { found: None, tried: Some(tried) }));
    let name = |code: u32| codes.name(code);
    let mut decide = |initial: u32| -> Vec<ObjectOutcome> {
        let decided = registers.iter_mut().map(|Object { key, body }| {
            body.initial = initial;
            let (method, answer) = register::decide(body, options.certificate, budget, &name);
            ObjectOutcome { key: key.clone(), operations: body.ops.len() as u64, method, answer }
        });
        decided.collect()
    };
    let broken = |objects: &[ObjectOutcome]| objects.iter().filter(|o| o.is_broken()).count();
    let mut objects = decide(given);
    let mut notes = Vec::new();
    if options.initial == Initial::Infer
        && broken(&objects) > 0
        && let Some(other) = inferred(&seen)
    {
        let again = decide(other);
        if broken(&again) < broken(&objects) {
            notes.push(inferred_note(&name(other)));
            objects = again;
        }
    }
    if options.initial == Initial::Infer
        && broken(&objects) > 0
        && let Some(zero) = zero_found(&seen, codes.int(0))
        && decide(zero).iter().all(ObjectOutcome::is_linearizable)
    {
        notes.push(IF_ZEROED.into());
    }
    if broken(&objects) > 0 && lack_values(&seen) {
        let sentence = "No read found a value that an operation wrote. Either the history omits the values, other clients wrote as well, \
                        or no write ever became visible. Record the values, and give the logs of all clients together.";
        return Ok(Outcome::undecided(
            Some(ModelName::CasRegister),
            unknown("values-not-told", 0, sentence),
        ));
    }
    for object in &mut objects {
        if let Answer::NotLinearizable(violation) = &mut object.answer {
            never_written(violation, &seen, &name);
        }
    }
    if options.model.is_none() && broken(&objects) > 0 && convert::looks_up(history) {
        let sentence = "Each `read` names the value that it returns, like a membership test on a set. If the object holds one value at a \
                        time, choose --model register.";
        return Ok(Outcome::undecided(
            Some(ModelName::CasRegister),
            unknown("register-or-set", 0, sentence),
        ));
    }
    Ok(Outcome::of(ModelName::CasRegister, objects, notes))
}

/// Decides the keys of a string store. One may hold something before the history begins.
fn decide_kvs(history: &History, options: &Options, budget: &mut dyn Budget) -> Outcome {
    let keys = convert::kvs(history);
    let (mut objects, mut notes) = (Vec::new(), Vec::new());
    for Object { key, body } in &keys {
        let mut decide = |initial: &str| ObjectOutcome {
            key: key.clone(),
            operations: body.len() as u64,
            method: Method::Frontier,
            answer: search::decide(
                &ReadKv::new(body).beginning_with(initial),
                body,
                options.certificate,
                budget,
            ),
        };
        let mut object = decide("");
        if object.is_broken()
            && options.initial == Initial::Infer
            && let Some(initial) = held_first(&keys, body)
        {
            let again = decide(initial);
            if again.reach() > object.reach() {
                object = again;
                notes = vec!["Some keys had an initial value.".into()];
            }
        }
        objects.push(object);
    }
    Outcome::of(ModelName::Kv, objects, notes)
}

/// What a key held before anybody wrote it: what the first `get` found that returned before that, unless somebody put this
/// anywhere.
fn held_first<'k>(keys: &'k [Object<Kvs>], body: &'k Kvs) -> Option<&'k str> {
    let gets = body.iter().filter_map(|op| match &op.call {
        KvCall::Get(found) => Some((op.ret?, found)),
        _ => None,
    });
    let (ret, found) = gets.min()?;
    let before = |op: &&Op<KvCall>| op.invoke < ret;
    let is_written = body.iter().filter(before).any(|op| !matches!(op.call, KvCall::Get(_)));
    let mut others = keys.iter().flat_map(|key| &key.body);
    let is_copy = others.any(|op| matches!(&op.call, KvCall::Put(value) if value == found));
    (!is_written && !is_copy).then_some(found)
}

/// What the operations on registers show about their initial value.
fn seen_of(registers: &[Object<Register>]) -> Vec<Seen> {
    let mut seen = Vec::new();
    for Object { body, .. } in registers {
        for op in &body.ops {
            let found = |value: u32| op.ret.map(|ret| (value, ret));
            let (found, tried) = match op.call {
                RegisterCall::Read(v) => (found(v), None),
                RegisterCall::Write(v) => (None, Some(v)),
                RegisterCall::Cas(from, to) => (found(from), Some(to)),
                RegisterCall::Differs(_) => continue,
            };
            seen.push(Seen { found, tried });
        }
        let failed = body.aborted.iter().map(|(v, _)| Some(*v));
        seen.extend(failed.map(|tried| Seen { found: None, tried }));
    }
    seen
}

/// Whether the history does not say what was read or written, or others wrote as well: of many reads none found a value that
/// somebody tried to write. Where all found nothing, a store may have lost a few writes.
fn lack_values(seen: &[Seen]) -> bool {
    const MANY: usize = 8;
    let tried: FxHashSet<u32> = seen.iter().filter_map(|s| s.tried).collect();
    let found: Vec<u32> = found(seen).collect();
    let writes = if found.iter().all(|value| *value == NIL) { MANY } else { 1 };
    let is_written = |value: &u32| *value != NIL && tried.contains(value);
    tried.len() >= writes && found.len() >= MANY && !found.iter().any(is_written)
}

/// Adds an explanation if the operation that fits nowhere read a value that was never written.
fn never_written(violation: &mut Violation, seen: &[Seen], name: &dyn Fn(u32) -> String) {
    let Some(ret) = violation.op.ret.filter(|_| violation.rule == "cannot-be-placed") else {
        return;
    };
    let mut reads = seen.iter().filter(|s| s.tried.is_none()).filter_map(|s| s.found);
    let Some((value, _)) = reads.find(|(value, at)| *at == ret && *value != NIL) else {
        return;
    };
    if seen.iter().all(|s| s.tried != Some(value)) {
        let (op, value) = (violation.op, name(value));
        violation.sentence = format!("{op} read {value}, which nobody tried to write.");
    }
}

fn inferred_note(value: &str) -> String {
    format!(
        "The history does not say the initial value of the registers; it is linearizable with {value}, not with nil."
    )
}

/// What an operation shows about the registers' initial value.
#[derive(Debug, Clone, Copy)]
struct Seen {
    /// The value that it found there, with the event of its return.
    found: Option<(u32, u64)>,
    /// The value that it tried to write.
    tried: Option<u32>,
}

/// The value that all registers may have held initially when it cannot have been nil: the only one that was found and that nobody
/// tried to write.
fn inferred(seen: &[Seen]) -> Option<u32> {
    let tried: FxHashSet<u32> = seen.iter().filter_map(|s| s.tried).collect();
    let mut others = found(seen).filter(|value| !tried.contains(value));
    let first = others.next()?;
    (others.all(|value| value == first) && found(seen).all(|value| value != NIL)).then_some(first)
}

fn found(seen: &[Seen]) -> impl Iterator<Item = u32> {
    seen.iter().filter_map(|s| Some(s.found?.0))
}

/// The code of 0, if somebody found it and nobody nil, as if registers had begun at 0.
fn zero_found(seen: &[Seen], zero: Option<u32>) -> Option<u32> {
    zero.filter(|zero| found(seen).any(|v| v == *zero) && found(seen).all(|v| v != NIL))
}

fn decide_queues(history: &History, options: &Options, budget: &mut dyn Budget) -> Outcome {
    let (queues, codes) = convert::queues(history);
    let name = |code: u32| codes.name(code);
    let objects = queues.into_iter().map(|Object { key, body }: Object<Queue>| {
        let (method, answer) = queue::decide(&body, options.certificate, budget, &name);
        ObjectOutcome { key, operations: body.ops.len() as u64, method, answer }
    });
    let objects = objects.collect();
    Outcome::of(ModelName::Queue, objects, Vec::new())
}

/// Checks queues that may return their elements in any order, by treating each value as a separate queue. An empty dequeue
/// contradicts every value that was in the queue, unless a dequeue of unknown outcome may have taken it.
pub fn decide_unordered(history: &History, budget: &mut dyn Budget) -> Outcome {
    /// The most empty dequeues that are checked against each value.
    const EMPTY_MAX: usize = 1000;
    let (queues, codes) = convert::queues(history);
    let name = |code: u32| codes.name(code);
    let mut objects = Vec::new();
    for Object { key, body } in queues {
        let has = |call: QueueCall| body.ops.iter().filter(move |op| op.call == call);
        let is_sure = has(QueueCall::Take).next().is_none();
        let empty: Vec<_> =
            has(QueueCall::Empty).filter(|_| is_sure).take(EMPTY_MAX).cloned().collect();
        let mut values: BTreeMap<u32, Queue> = BTreeMap::new();
        for op in &body.ops {
            let (QueueCall::Enqueue(value) | QueueCall::Dequeue(value)) = op.call else { continue };
            let alone = || Queue { ops: empty.clone(), ..Queue::default() };
            values.entry(value).or_insert_with(alone).ops.push(op.clone());
        }
        for failed in &body.aborted {
            if let Some(alone) = values.get_mut(&failed.0) {
                alone.aborted.push(*failed);
            }
        }
        objects.extend(values.into_values().map(|mut body| {
            body.ops.sort_by_key(|op| op.invoke);
            let (method, answer) = queue::decide(&body, false, budget, &name);
            ObjectOutcome { key: key.clone(), operations: body.ops.len() as u64, method, answer }
        }));
    }
    Outcome::of(ModelName::Queue, objects, Vec::new())
}

/// Checks locks. Unless a plain lock was requested, it may be reentrant.
fn decide_locks(
    history: &History,
    options: &Options,
    budget: &mut dyn Budget,
) -> Result<Outcome, Malformed> {
    let mut decide = |is_reentrant: bool| -> Result<Vec<ObjectOutcome>, Malformed> {
        let locks = convert::mutexes(history, is_reentrant)?;
        let has_ends =
            |ops: &[Op<MutexCall>]| ops.iter().any(|op| matches!(op.call, MutexCall::Expire(_)));
        let model = |ops: &[Op<MutexCall>]| Mutex { is_reentrant, is_leased: has_ends(ops) };
        Ok(by_search(model, locks, options, budget))
    };
    let (mut objects, mut notes) = (decide(false)?, Vec::new());
    let undecided = |why: &str| {
        let sentence = format!("{why}. If the lock may have only one owner, choose --model mutex.");
        Ok(Outcome::undecided(Some(ModelName::Mutex), unknown("lock-or-semaphore", 0, sentence)))
    };
    if options.model.is_none() && objects.iter().any(ObjectOutcome::is_broken) {
        if convert::may_be_shared(history) {
            return undecided(
                "The argument of `acquire` may be a number of semaphore permits, a share of the lock or the number of another lock",
            );
        }
        // The variant that gets further explains more.
        for (object, again) in objects.iter_mut().zip(decide(true)?) {
            if object.is_broken() && again.reach() > object.reach() {
                *object = again;
                notes = vec![REENTRANT.to_owned()];
            }
        }
        for (object, lock) in objects.iter().zip(convert::mutexes(history, true)?) {
            if object.is_broken()
                && let Some(owners) = convert::owners_at_once(&lock.body)
            {
                return undecided(&format!(
                    "Up to {owners} held it at once, more often than not, as if it were a semaphore with that many permits"
                ));
            }
        }
    }
    Ok(Outcome::of(ModelName::Mutex, objects, notes))
}

const REENTRANT: &str = "The owner acquired the lock again, as with a reentrant lock. If that is not allowed, choose --model mutex.";

fn by_search<M: Automaton>(
    model: impl Fn(&[Op<M::Call>]) -> M,
    objects: Vec<Object<Vec<Op<M::Call>>>>,
    options: &Options,
    budget: &mut dyn Budget,
) -> Vec<ObjectOutcome> {
    let outcomes = objects.into_iter().map(|Object { key, body }| ObjectOutcome {
        key,
        operations: body.len() as u64,
        method: Method::Frontier,
        answer: search::decide(&model(&body), &body, options.certificate, budget),
    });
    outcomes.collect()
}

fn decide_multi(
    history: &History,
    options: &Options,
    budget: &mut dyn Budget,
) -> Result<Outcome, Malformed> {
    let mut multi = convert::multi_register(history)?;
    let first = match &options.initial {
        Initial::Value(value) => multi.values.scalar(value),
        _ => 0,
    };
    let registers = multi.registers();
    let run = |initial: Vec<u32>, budget: &mut dyn Budget| {
        let model = MultiRegister {
            initial,
            key: &|k| multi.keys.name(k + 1),
            name: &|v| multi.values.name(v),
        };
        ObjectOutcome {
            key: None,
            operations: multi.ops.len() as u64,
            method: Method::Frontier,
            answer: search::decide(&model, &multi.ops, options.certificate, budget),
        }
    };
    let mut notes = Vec::new();
    let mut outcome = run(vec![first; registers], budget);
    let open = !matches!(options.initial, Initial::Value(_));
    let seen = if open && outcome.is_broken() { seen_by(&multi) } else { Vec::new() };
    if let Some(other) = inferred(&seen) {
        let again = run(vec![other; registers], budget);
        if again.is_linearizable() {
            notes.push(inferred_note(&multi.values.name(other)));
            outcome = again;
        }
    }
    if outcome.is_broken()
        && let Some(zero) = zero_found(&seen, multi.values.int(0))
        && run(vec![zero; registers], budget).is_linearizable()
    {
        notes.push(IF_ZEROED.into());
    }
    Ok(Outcome::of(ModelName::MultiRegister, vec![outcome], notes))
}

/// What transactions show about the registers' initial value.
fn seen_by(multi: &MultiHistory) -> Vec<Seen> {
    let failed = multi.aborted.iter().map(|value| Seen { found: None, tried: Some(*value) });
    let mut seen: Vec<Seen> = failed.collect();
    for op in &multi.ops {
        seen.extend(op.call.iter().map(|access| match *access {
            Access::Read(_, v) => Seen { found: op.ret.map(|ret| (v, ret)), tried: None },
            Access::Write(_, v) => Seen { found: None, tried: Some(v) },
        }));
    }
    seen
}
