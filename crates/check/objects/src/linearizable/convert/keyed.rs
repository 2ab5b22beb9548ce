//! Registers, string stores and queues.

use super::Object;
use super::codes::{Codes, NIL};
use super::{Malformed, Row, event, process, rows};
use crate::calls::{
    Call, answer, beside_others, calls, canonical, datum, function, is_nothing, named_in, scalar,
    swap,
};
use crate::linearizable::decide::FailedCas;
use perjury_history::{History, OpError, Scalar};
use perjury_linear::op::{Op, OpRef};
use perjury_linear::queue::{Queue, QueueCall};
use perjury_linear::register::{Register, RegisterCall};
use perjury_linear::search::automata::KvCall;
use rustc_hash::FxHashMap;
use serde_json::Value;

const NULL: &Value = &Value::Null;

/// Objects by key, in order of first appearance.
pub(super) struct Objects<T> {
    ids: FxHashMap<Option<Scalar>, usize>,
    pub(super) list: Vec<Object<T>>,
}

impl<T: Default> Objects<T> {
    pub(super) fn new() -> Self {
        Objects { ids: FxHashMap::default(), list: Vec::new() }
    }

    pub(super) fn of(&mut self, key: Option<Scalar>) -> &mut T {
        let at = *self.ids.entry(key).or_insert_with_key(|key| {
            self.list.push(Object { key: key.clone(), body: T::default() });
            self.list.len() - 1
        });
        &mut self.list[at].body
    }
}

/// The operation with what it did.
pub(super) fn op<T>(call: &Call<'_>, did: T) -> Op<T> {
    Op { process: call.process, invoke: call.invoke, ret: call.returned(), call: did }
}

/// The operation as one that ended, although it failed.
fn ended(call: &Call<'_>) -> OpRef {
    OpRef { invoke: call.invoke, ret: call.end.map(|(event, _)| event) }
}

/// The registers of a history.
pub(in crate::linearizable) struct Registers {
    pub(in crate::linearizable) objects: Vec<Object<Register>>,
    /// The values; code 0 is nil.
    pub(in crate::linearizable) codes: Codes,
    /// What compare-and-sets that failed were to write.
    pub(in crate::linearizable) not_swapped: Vec<u32>,
}

/// The registers of a history, with its values.
pub(in crate::linearizable) fn registers(
    history: &History,
    failed_cas: FailedCas,
) -> Result<Registers, Malformed> {
    let mut objects: Objects<Register> = Objects::new();
    let (mut codes, mut not_swapped) = (Codes::new(), Vec::new());
    for call in calls(history) {
        match call.f {
            "read" if call.is_ok() => {
                let read = RegisterCall::Read(codes.code(call.answered));
                objects.of(call.key.clone()).ops.push(op(&call, read));
            }
            "write" | "delete" => {
                let value = if call.f == "delete" { NIL } else { codes.code(call.written) };
                let register = objects.of(call.key.clone());
                if call.is_failed() {
                    register.aborted.push((value, ended(&call)));
                } else {
                    register.ops.push(op(&call, RegisterCall::Write(value)));
                }
            }
            "cas" => {
                let Some((from, to)) = swapped(&call) else {
                    let at = usize::try_from(call.event()).unwrap_or_default();
                    return Err(Malformed::new(at, "cas takes [from, to]"));
                };
                let (from, to) = (codes.code(from), codes.code(to));
                let register = objects.of(call.key.clone());
                if !call.is_failed() {
                    register.ops.push(op(&call, RegisterCall::Cas(from, to)));
                    continue;
                }
                not_swapped.push(to);
                if let Some(saw) = failed(history, &call, from, failed_cas, &mut codes) {
                    let OpRef { invoke, ret } = ended(&call);
                    register.ops.push(Op { process: call.process, invoke, ret, call: saw });
                }
            }
            _ => {}
        }
    }
    Ok(Registers { objects: objects.list, codes, not_swapped })
}

/// The two values of a compare-and-set. After a key they may appear without their own brackets.
fn swapped<'h>(call: &Call<'h>) -> Option<(&'h Value, &'h Value)> {
    match call.written.as_array().map(Vec::as_slice) {
        Some([_, from, to]) if call.key.is_some() => Some((from, to)),
        _ => swap(call.written),
    }
}

/// What a failed compare-and-set says.
fn failed(
    history: &History,
    call: &Call<'_>,
    from: u32,
    failed_cas: FailedCas,
    codes: &mut Codes,
) -> Option<RegisterCall> {
    let fail = usize::try_from(call.event()).ok()?;
    if let Some(current) = history.extra(fail).and_then(|e| e.ext.get("current")) {
        return Some(RegisterCall::Read(codes.code(current)));
    }
    let observed = failed_cas == FailedCas::Differs && history.error(fail).is_none();
    observed.then_some(RegisterCall::Differs(from))
}

/// The key that a row names in a field of its own.
fn named_key(history: &History, i: usize) -> Option<Scalar> {
    Some(scalar(history.extra(i)?.ext.get("key")?))
}

/// Whether a row appends a string to a key, as in a string store.
pub(super) fn is_string_append(history: &History, i: usize) -> bool {
    named_key(history, i).is_some() && datum(history, i).is_string()
}

/// Key and value of a row of a string store: the key is in a field of its own, in a map, or first in a pair.
fn split(history: &History, i: usize) -> (Option<Scalar>, &Value) {
    let value = datum(history, i);
    if let Some(key) = named_key(history, i) {
        return (Some(key), value);
    }
    if let Some((key, value)) = named_in(value) {
        return (Some(scalar(key)), value);
    }
    match value.as_array().map(Vec::as_slice) {
        Some([key, value]) => (Some(scalar(key)), value),
        Some([key]) => (Some(scalar(key)), NULL),
        _ => (None, value),
    }
}

/// The operations on one key of a string store.
pub(in crate::linearizable) type Kvs = Vec<Op<KvCall>>;

/// The keys of a string store.
pub(in crate::linearizable) fn kvs(history: &History) -> Vec<Object<Kvs>> {
    let mut objects: Objects<Kvs> = Objects::new();
    let puts = |row: &Row| matches!(function(history, row.invoke), "put" | "append");
    let put = || rows(history).filter(puts).map(|row| split(history, row.invoke).1);
    let (puts_nothing, puts_maps) = (put().any(is_nothing), put().any(Value::is_object));
    let is_keyed = rows(history).filter(puts).any(|row| split(history, row.invoke).0.is_some());
    for row in rows(history) {
        let f = function(history, row.invoke);
        let (mut key, asked) = split(history, row.invoke);
        if matches!(f, "get" | "delete") && key.is_none() {
            if asked.is_null() && is_keyed {
                // A result for many keys at once fits no known format.
                continue;
            }
            key = (!asked.is_null()).then(|| scalar(asked));
        }
        let call = match f {
            "get" => match row.returned() {
                Some(end) => {
                    let got = answer(key.as_ref(), datum(history, end));
                    let got = if puts_maps { got } else { beside_others(got) };
                    KvCall::Get(text(if is_nothing(got) && !puts_nothing { NULL } else { got }))
                }
                None => continue,
            },
            "put" | "append" | "delete" if did_not_happen(history, row) => continue,
            "put" => KvCall::Put(text(asked)),
            "append" => KvCall::Append(text(asked)),
            // A key that is not there reads as one that holds nothing.
            "delete" => KvCall::Put(text(NULL)),
            _ => continue,
        };
        let (process, invoke) = (process(history, row.invoke), event(row.invoke));
        objects.of(key).push(Op { process, invoke, ret: row.returned().map(event), call });
    }
    objects.list
}

/// Whether a write definitely failed, or its result says that it did not happen.
pub(super) fn did_not_happen(history: &History, row: Row) -> bool {
    let is_open = |end| history.error(end).is_some_and(OpError::leaves_open);
    row.failed().is_some_and(|end| !is_open(end))
        || row.returned().is_some_and(|end| *datum(history, end) == Value::Bool(false))
}

fn text(value: &Value) -> Box<str> {
    match value {
        Value::Null => Box::default(),
        Value::String(s) => s.as_str().into(),
        other => canonical(other).into(),
    }
}

/// The queues of a history, with its values. A dequeue that is ok without a value found the queue empty; one that
/// failed did not happen.
pub(in crate::linearizable) fn queues(history: &History) -> (Vec<Object<Queue>>, Codes) {
    let mut objects: Objects<Queue> = Objects::new();
    let mut codes = Codes::new();
    for call in calls(history) {
        let did = match call.f {
            "enqueue" => QueueCall::Enqueue(codes.code(call.written)),
            "dequeue" if call.is_failed() => continue,
            "dequeue" => match call.returned().map(|_| codes.code(call.answered)) {
                None => QueueCall::Take,
                Some(NIL) => QueueCall::Empty,
                Some(value) => QueueCall::Dequeue(value),
            },
            _ => continue,
        };
        let queue = objects.of(call.key.clone());
        match did {
            QueueCall::Enqueue(value) if call.is_failed() => {
                queue.aborted.push((value, ended(&call)));
            }
            did => queue.ops.push(op(&call, did)),
        }
    }
    (objects.list, codes)
}
