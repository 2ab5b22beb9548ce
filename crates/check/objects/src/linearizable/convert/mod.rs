//! Converts the rows of a history to operations on objects.
//!
//! Line order is the real-time order. An operation whose outcome is unknown, or that never completed, has no return. A failed operation did
//! not happen; what a failed compare-and-set observed depends on the recorder. Objects are separated by key, since linearizability is local
//! (Herlihy and Wing 1990).

pub(crate) mod codes;
mod kafka;
mod keyed;
mod locks;
mod multi;

pub(super) use codes::NIL;
pub(super) use kafka::logs;
pub(super) use keyed::{Kvs, Registers, kvs, queues, registers};
pub(super) use locks::{may_be_shared, mutexes, owners_at_once};
pub(super) use multi::{MultiHistory, multi_register};

use super::outcome::ModelName;
use crate::calls::{Call, calls, canonical, function, gives_back_elements, swap};
use perjury_history::{F, History, Kind, MopRef, Process, Scalar};
use rustc_hash::FxHashSet;
use serde_json::Value;

/// The operations on one key.
#[derive(Debug, Clone)]
pub(super) struct Object<T> {
    /// The key, when the history has keys.
    pub(super) key: Option<Scalar>,
    /// The operations.
    pub(super) body: T,
}

/// A row whose value does not fit its function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Malformed {
    pub(super) index: u64,
    pub(super) message: String,
}

impl Malformed {
    fn new(index: usize, message: impl Into<String>) -> Self {
        Malformed { index: index as u64, message: message.into() }
    }
}

/// How many client operations recognition looks at.
const LOOK: usize = 1000;

/// What the operations of a history look like.
pub(super) fn recognise(history: &History) -> Option<ModelName> {
    let rows = (0..history.len()).filter(|i| is_client(history, *i));
    let mut kafka_only = false;
    for i in rows.take(LOOK) {
        let name = match function(history, i) {
            "acquire" | "release" => ModelName::Mutex,
            "enqueue" | "dequeue" if gives_back_elements(&calls(history)) => ModelName::Queue,
            "enqueue" | "dequeue" => return None,
            "get" | "put" => ModelName::Kv,
            "append" if keyed::is_string_append(history, i) => ModelName::Kv,
            "read" | "write" | "cas" if holds_registers(history) => ModelName::CasRegister,
            "read" | "write" | "cas" => return None,
            "txn" if history.json(i).is_some_and(multi::is_transaction) => ModelName::MultiRegister,
            "send" | "poll" | "txn" if history.mops(i).next().is_some() => ModelName::Log,
            "list-offsets" | "fetch" => ModelName::Log,
            "assign" | "subscribe" => {
                kafka_only = true;
                continue;
            }
            _ => continue,
        };
        return Some(name);
    }
    kafka_only.then_some(ModelName::Log)
}

/// Whether reads return what writes wrote. Where they return rows of a table, several registers at once, or something that no operation of
/// the history wrote, these are objects of another kind.
fn holds_registers(history: &History) -> bool {
    let calls = calls(history);
    let is_collection = |value: &Value| value.is_array() || value.is_object();
    let mut written: FxHashSet<String> = FxHashSet::default();
    for call in calls.iter().filter(|call| matches!(call.f, "write" | "cas")) {
        let value = if call.f == "cas" {
            swap(call.written).map_or(call.written, |(_, to)| to)
        } else {
            call.written
        };
        // Scalars are told apart by what was read alone.
        written.insert(if is_collection(value) { canonical(value) } else { String::new() });
    }
    let mut reads = calls.iter().filter(|call| call.f == "read" && call.is_ok()).peekable();
    if written.is_empty() {
        return reads.peek().is_none();
    }
    let mut answer =
        reads.map(|read| read.answered).filter(|value| is_collection(value)).peekable();
    answer.peek().is_none() || answer.any(|value| written.contains(&canonical(value)))
}

/// Whether any operation of a client is known to have happened.
pub(super) fn has_ok(history: &History) -> bool {
    (0..history.len()).any(|i| history.kind(i) == Kind::Ok && is_client(history, i))
}

/// Whether any operation observed the state of an object of this kind, and any has a value.
pub(crate) fn has_answer(history: &History, model: ModelName) -> bool {
    let tells = |f: &str| match model {
        ModelName::CasRegister => matches!(f, "read" | "cas"),
        ModelName::Kv => f == "get",
        ModelName::Queue => f == "dequeue",
        ModelName::Mutex | ModelName::MultiRegister | ModelName::Log => true,
    };
    let says = |call: &Call<'_>| !call.written.is_null() || !call.answered.is_null();
    let calls = calls(history);
    let are_said = model == ModelName::Mutex || history.mops_len() > 0 || calls.iter().any(says);
    are_said && calls.iter().any(|call| call.is_ok() && tells(call.f))
}

/// Whether each read is invoked with the value that it returns. It may be testing whether that value is present among others.
pub(super) fn looks_up(history: &History) -> bool {
    let calls = calls(history);
    let mut reads = calls.iter().filter(|call| call.f == "read" && call.is_ok()).peekable();
    reads.peek().is_some() && reads.all(|read| !read.asked.is_null() && read.asked == read.answered)
}

/// Whether row `i` belongs to a client. Foreign histories may not name their processes.
pub(crate) fn is_client(history: &History, i: usize) -> bool {
    history.process(i).is_none_or(Process::is_client)
}

fn process(history: &History, i: usize) -> Option<u32> {
    match history.process(i) {
        Some(Process::Client(p)) => Some(p),
        _ => None,
    }
}

/// An invocation with how it ended.
#[derive(Debug, Clone, Copy)]
struct Row {
    invoke: usize,
    /// The completion and its kind, if there is one.
    end: Option<(usize, Kind)>,
}

impl Row {
    /// The event of the return; none when the outcome is unknown.
    fn returned(&self) -> Option<usize> {
        self.end.filter(|(_, kind)| *kind == Kind::Ok).map(|(i, _)| i)
    }

    fn failed(&self) -> Option<usize> {
        self.end.filter(|(_, kind)| *kind == Kind::Fail).map(|(i, _)| i)
    }
}

/// All operations of clients, in order of invocation.
fn rows(history: &History) -> impl Iterator<Item = Row> + '_ {
    let invocations =
        (0..history.len()).filter(|i| history.kind(*i) == Kind::Invoke && is_client(history, *i));
    invocations.map(|invoke| {
        let end = history.pair(invoke).map(|end| (end, history.kind(end)));
        Row { invoke, end }
    })
}

fn event(i: usize) -> u64 {
    i as u64
}

/// Whether a row is a send, poll or txn with micro-operations.
fn has_mops(history: &History, i: usize) -> bool {
    matches!(history.f(i), F::Send | F::Poll | F::Txn) && history.mops(i).len() > 0
}

/// Whether a micro-operation was answered.
fn is_answered(mop: &MopRef<'_>) -> bool {
    match mop {
        MopRef::Send { done, .. } => *done,
        MopRef::Poll(poll) => poll.is_some(),
    }
}
