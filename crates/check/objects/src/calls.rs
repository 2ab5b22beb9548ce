//! The requests and responses of clients in histories that are not Kafka's.
//!
//! # Several objects
//! A history identifies its objects by a key, in one of three ways: a `key` field on every operation, values that are maps with a
//! `key` (and a `value`), or pairs `[key value]`, as Jepsen's `independent` makes them. Values count as such pairs if a read is
//! invoked with `[key nil]`, or is invoked with a key and returns a pair with it, or if every invocation has a pair or only a
//! key. A compare-and-set has a nested pair, or the key before its two values. A response may omit the key.
//!
//! # Versions and other data that come with a value
//! If no operation writes maps, a read that returns a map with a `value` carries additional data, such as a revision. If every
//! operation is invoked with `[nil value]`, as in Jepsen's test of etcd, responses are pairs of a version and a value.
//!
//! # What was written
//! Some clients choose it themselves, so that only the completion has it. This is assumed if no invocation of the function has a
//! value, or if an invocation leaves fields empty that its completion fills.
//!
//! # Missing invocations
//! In a history with invocations, a completion without one counts as invoked at the start of the history.

use perjury_history::{History, Kind, OpError, Process, Scalar, wellformed};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeSet;

const NULL: &Value = &Value::Null;

/// An operation of a client with its outcome.
#[derive(Debug, Clone)]
pub(crate) struct Call<'h> {
    /// The function, without the colon of a keyword.
    pub(crate) f: &'h str,
    /// The calling process.
    pub(crate) process: Option<u32>,
    /// The object, where the history has several.
    pub(crate) key: Option<Scalar>,
    /// The earliest event at which it may have taken effect.
    pub(crate) invoke: u64,
    /// The event of its completion, and how it ended.
    pub(crate) end: Option<(u64, Kind)>,
    /// The invocation's value.
    pub(crate) asked: &'h Value,
    /// The value that it tried to write: from the invocation, or chosen by its client.
    pub(crate) written: &'h Value,
    /// Whether its client chose the value to write and never recorded it.
    pub(crate) lacks_value: bool,
    /// The completion's value.
    pub(crate) answered: &'h Value,
    /// Whether the test marked it as one of its last reads.
    pub(crate) is_final: bool,
}

impl Call<'_> {
    pub(crate) fn is_ok(&self) -> bool {
        self.end.is_some_and(|(_, kind)| kind == Kind::Ok)
    }

    pub(crate) fn is_failed(&self) -> bool {
        self.end.is_some_and(|(_, kind)| kind == Kind::Fail)
    }

    /// The event index that reports use for it.
    pub(crate) fn event(&self) -> u64 {
        self.end.map_or(self.invoke, |(event, _)| event)
    }

    /// The event of the return; none when the outcome is unknown.
    pub(crate) fn returned(&self) -> Option<u64> {
        self.end.filter(|(_, kind)| *kind == Kind::Ok).map(|(event, _)| event)
    }
}

/// The name of a row's function without the colon of a keyword. Functions of locks and key-value stores are mapped to the models'
/// names.
pub fn function(history: &History, i: usize) -> &str {
    match history.f(i).as_str().trim_start_matches(':') {
        "lock" => "acquire",
        "unlock" => "release",
        "set" => "put",
        "final-read" => "read",
        name => name,
    }
}

/// The datum of a row, or nil.
pub(crate) fn datum(history: &History, i: usize) -> &Value {
    history.json(i).unwrap_or(NULL)
}

/// A value as text that is the same for equal values: maps have no order.
pub(crate) fn canonical(value: &Value) -> String {
    fn sorted(value: &Value) -> Cow<'_, Value> {
        match value {
            Value::Object(map) => {
                let mut fields: Vec<_> = map.iter().collect();
                fields.sort_by_key(|(name, _)| *name);
                let fields = fields.into_iter().map(|(n, v)| (n.clone(), sorted(v).into_owned()));
                Cow::Owned(Value::Object(fields.collect()))
            }
            Value::Array(list) if list.iter().any(|v| v.is_object() || v.is_array()) => {
                Cow::Owned(Value::Array(list.iter().map(|v| sorted(v).into_owned()).collect()))
            }
            other => Cow::Borrowed(other),
        }
    }
    sorted(value).to_string()
}

/// The scalar that a value stands for. Key "1" means key 1.
pub(crate) fn scalar(value: &Value) -> Scalar {
    match value {
        Value::Number(n) => match n.as_i64() {
            Some(i) => Scalar::Int(i),
            None => Scalar::from(n.to_string()),
        },
        Value::String(s) => match s.parse::<i64>().ok().filter(|i| i.to_string() == *s) {
            Some(i) => Scalar::Int(i),
            None => Scalar::from(s.as_str()),
        },
        other => Scalar::from(canonical(other)),
    }
}

/// A field of a map, whose name may be a keyword.
pub(crate) fn field<'v>(value: &'v Value, name: &str) -> Option<&'v Value> {
    let map = value.as_object()?;
    map.iter().find(|(key, _)| key.trim_start_matches(':') == name).map(|(_, value)| value)
}

/// The key and the value in a map.
pub(crate) fn named_in(value: &Value) -> Option<(&Value, &Value)> {
    let any = |names: [&str; 3]| names.into_iter().find_map(|name| field(value, name));
    Some((any(["key", "k", "id"])?, any(["value", "v", "val"]).unwrap_or(NULL)))
}

/// What a compare-and-set expects, and what it writes: `[from to]`, or a map with both.
pub(crate) fn swap(value: &Value) -> Option<(&Value, &Value)> {
    const FROM: [&str; 6] = ["from", "old", "expected", "expect", "compare", "current"];
    const TO: [&str; 7] = ["to", "new", "update", "desired", "swap", "set", "value"];
    if let Some([from, to]) = value.as_array().map(Vec::as_slice) {
        return Some((from, to));
    }
    let any = |names: &[&str]| names.iter().find_map(|name| field(value, name));
    Some((any(&FROM)?, any(&TO)?))
}

/// Where a history has the keys of its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Keys {
    None,
    Fields,
    Maps,
    Pairs,
}

/// The functions that write a value.
const WRITES: [&str; 8] =
    ["write", "cas", "add", "broadcast", "enqueue", "put", "append", "delete"];

/// Whether an operation of this function reads rather than writes.
fn is_reading(f: &str) -> bool {
    matches!(f, "read" | "get" | "dequeue" | "acquire" | "release")
}

impl Keys {
    fn of(history: &History, rows: &[usize]) -> Keys {
        let named = |i: usize| history.extra(i).is_some_and(|e| e.ext.contains_key("key"));
        let pair = |i: usize| match datum(history, i).as_array().map(Vec::as_slice) {
            Some([key, value]) => Some((key, value)),
            _ => None,
        };
        // Whether a read proves that values are pairs.
        let shows = |i: &usize| {
            let asked = datum(history, *i);
            let answered = history.pair(*i).and_then(pair);
            is_reading(function(history, *i))
                && match pair(*i) {
                    Some((key, value)) => value.is_null() && !key.is_null(),
                    None => !asked.is_null() && answered.is_some_and(|(key, _)| key == asked),
                }
        };
        let is_pair = |i: &usize| {
            pair(*i).is_some_and(|(key, value)| {
                let holds = function(history, *i) != "cas" || value.is_array();
                holds && !key.is_array() && !key.is_object() && !key.is_null()
            })
        };
        let asks_key = |i: &usize| {
            let asked = datum(history, *i);
            is_reading(function(history, *i)) && (asked.is_number() || asked.is_string())
        };
        let are_pairs =
            || rows.iter().any(is_pair) && rows.iter().all(|i| is_pair(i) || asks_key(i));
        if rows.is_empty() {
            Keys::None
        } else if rows.iter().all(|i| named(*i) || history.pair(*i).is_some_and(named)) {
            Keys::Fields
        } else if rows.iter().all(|i| named_in(datum(history, *i)).is_some()) {
            Keys::Maps
        } else if rows.iter().any(shows) || are_pairs() {
            Keys::Pairs
        } else {
            Keys::None
        }
    }

    /// The key of an operation, and its argument.
    fn asked(self, history: &History, i: usize) -> (Option<Scalar>, &Value) {
        let value = datum(history, i);
        let named = |i: usize| history.extra(i).and_then(|e| e.ext.get("key"));
        match self {
            Keys::None => (None, value),
            Keys::Fields => {
                (named(i).or_else(|| history.pair(i).and_then(named)).map(scalar), value)
            }
            Keys::Maps => match named_in(value) {
                // The expected value of a compare-and-set may be in another field.
                Some((key, _)) if function(history, i) == "cas" && swap(value).is_some() => {
                    (Some(scalar(key)), value)
                }
                Some((key, value)) => (Some(scalar(key)), value),
                None => (None, value),
            },
            Keys::Pairs => match value.as_array().map(Vec::as_slice) {
                Some([key, value]) => (Some(scalar(key)), value),
                Some([key, _, _]) if function(history, i) == "cas" => (Some(scalar(key)), value),
                _ if value.is_null() => (None, NULL),
                _ => (Some(scalar(value)), NULL),
            },
        }
    }
}

/// The result of an operation on this object, without the key if that is repeated.
pub(crate) fn answer<'h>(key: Option<&Scalar>, value: &'h Value) -> &'h Value {
    let is_it = |named: &Value| key == Some(&scalar(named));
    match (value.as_array().map(Vec::as_slice), named_in(value)) {
        (Some([named, value]), _) | (_, Some((named, value))) if is_it(named) => value,
        _ => value,
    }
}

/// Whether a result fills the fields that this map leaves empty.
fn fills(asked: &Value, answered: &Value) -> bool {
    let (Some(asked), Some(answered)) = (asked.as_object(), answered.as_object()) else {
        return false;
    };
    let agrees = |(name, value): (&String, &Value)| {
        answered.get(name).is_some_and(|reply| value.is_null() || reply == value)
    };
    asked.values().any(Value::is_null) && asked.iter().all(agrees)
}

/// The outcome of an operation. A write that timed out may have happened, whatever its recorder calls it. Some recorders return
/// whether it happened; an element that was not added may have been there before.
fn outcome(history: &History, call: &Call<'_>, end: usize, kind: Kind) -> Kind {
    let is_write = WRITES.contains(&call.f);
    let is_change = is_write || matches!(call.f, "dequeue" | "drain" | "acquire" | "release");
    let is_open = || history.error(end).is_some_and(OpError::leaves_open);
    let no = &Value::Bool(false);
    let is_refused = call.answered == no && call.asked != no;
    match (kind, call.f) {
        (Kind::Fail, _) if is_change && is_open() => Kind::Info,
        (Kind::Ok, "add" | "broadcast") if is_refused => Kind::Info,
        (Kind::Ok, "acquire" | "release") if is_refused => Kind::Fail,
        (Kind::Ok, _) if is_refused && is_write => Kind::Fail,
        // A status, a count or the value that was there: what it means is not known.
        (Kind::Ok, "cas") if !is_consent(call.answered) => Kind::Info,
        _ => kind,
    }
}

/// Whether this result means that a compare-and-set succeeded.
fn is_consent(answered: &Value) -> bool {
    match answered {
        Value::Number(_) => false,
        Value::String(word) => word.trim_start_matches(':').eq_ignore_ascii_case("ok"),
        _ => true,
    }
}

/// Whether what came out may be what was put in: both are single values, or both are rows or lists, of which some are equal.
pub(crate) fn are_alike<'v>(
    put: impl Iterator<Item = &'v Value>,
    out: impl Iterator<Item = &'v Value>,
) -> bool {
    let is_row = |value: &Value| value.is_array() || value.is_object();
    let (rows, single): (Vec<&Value>, Vec<&Value>) = put.partition(|value| is_row(value));
    let mut out = out.peekable();
    if rows.is_empty() == single.is_empty() || out.peek().is_none() {
        return true;
    }
    let rows: BTreeSet<String> = rows.into_iter().map(canonical).collect();
    out.any(|value| match rows.is_empty() {
        true => !is_row(value),
        false => is_row(value) && rows.contains(&canonical(value)),
    })
}

/// Whether a queue returns single elements as they were put in.
pub(crate) fn gives_back_elements(calls: &[Call<'_>]) -> bool {
    let put = calls.iter().filter(|call| call.f == "enqueue").map(|call| call.written);
    let taken = calls.iter().filter(|call| call.f == "dequeue" && call.is_ok());
    let drained = calls.iter().filter(|call| call.f == "drain" && call.is_ok());
    let drained = drained.filter_map(|call| call.answered.as_array()).flatten();
    let out = taken.map(|call| call.answered).chain(drained);
    are_alike(put.filter(|v| !v.is_null()), out.filter(|v| !v.is_null()))
}

/// Whether this is a word for "nothing", or a result that only says that there is nothing.
pub(crate) fn is_nothing(value: &Value) -> bool {
    let is_word = |word: &str| {
        let word = word.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
        let words = ["empty", "none", "nil", "null", "missing", "nosuchkey"];
        words.contains(&word.as_str())
            || word.ends_with("notfound")
            || word.ends_with("doesnotexist")
    };
    match value {
        Value::String(word) => is_word(word),
        Value::Object(_) => {
            let is_denied = ["found", "exists"]
                .iter()
                .any(|name| field(value, name).is_some_and(|said| *said == Value::Bool(false)));
            is_denied || field(value, "error").is_some_and(is_nothing)
        }
        _ => false,
    }
}

/// All operations of clients, in the order of the rows that begin them.
pub(crate) fn calls(history: &History) -> Vec<Call<'_>> {
    let is_remark = wellformed::remarks(history);
    let begins = |i: &usize| {
        let is_client = history.process(*i).is_none_or(Process::is_client) && !is_remark(*i);
        is_client && (history.kind(*i) == Kind::Invoke || history.pair(*i).is_none())
    };
    let rows: Vec<usize> = (0..history.len()).filter(begins).collect();
    let keys = Keys::of(history, &rows);
    // The functions that have an argument in some invocation.
    let said: BTreeSet<&str> = rows
        .iter()
        .filter(|i| !keys.asked(history, **i).1.is_null())
        .map(|i| function(history, *i))
        .collect();
    let call = |i: usize| {
        let kind = history.kind(i);
        let process = match history.process(i) {
            Some(Process::Client(p)) => Some(p),
            _ => None,
        };
        let (invoke, end) = match kind {
            Kind::Invoke => (i as u64, history.pair(i).map(|end| (end, history.kind(end)))),
            _ if history.has_invocations() => (0, Some((i, kind))),
            _ => (i as u64, Some((i, kind))),
        };
        let f = function(history, i);
        let (key, asked) = keys.asked(history, i);
        let reply = end.filter(|(end, _)| *end != i).map(|(end, _)| datum(history, end));
        // A key in a separate field is not repeated in values.
        let repeated = key.as_ref().filter(|_| keys != Keys::Fields);
        let answered = reply.map_or(asked, |value| answer(repeated, value));
        let mut call = Call {
            f,
            process,
            key,
            invoke,
            end: None,
            asked,
            written: asked,
            lacks_value: false,
            answered,
            is_final: is_final(history, i) || end.is_some_and(|(end, _)| is_final(history, end)),
        };
        call.end = end.map(|(end, kind)| (end as u64, outcome(history, &call, end, kind)));
        let is_chosen = (asked.is_null() && !said.contains(f)) || fills(asked, answered);
        if call.is_ok() && is_chosen {
            call.written = answered;
        }
        let is_open = !call.is_ok() && !call.is_failed();
        let writes_value = WRITES.contains(&f) && f != "delete";
        call.lacks_value = asked.is_null() && is_chosen && is_open && writes_value;
        call
    };
    let mut calls: Vec<Call<'_>> = rows.into_iter().map(call).collect();
    leave_out_versions(&mut calls);
    if !calls.iter().any(|call| !is_reading(call.f) && is_nothing(call.written)) {
        let reads = calls.iter_mut().filter(|call| is_reading(call.f) && is_nothing(call.answered));
        reads.for_each(|read| read.answered = NULL);
    }
    calls
}

/// A version and a value, or a placeholder for them.
fn versioned(value: &Value) -> Option<(&Value, &Value)> {
    let [version, value] = value.as_array()?.as_slice() else { return None };
    Some((version, value))
}

/// The value in a result that has additional data, such as a revision.
pub(crate) fn beside_others(answer: &Value) -> &Value {
    ["value", "val", "v"].iter().find_map(|name| field(answer, name)).unwrap_or(answer)
}

/// Strips versions and other additional data from results.
fn leave_out_versions(calls: &mut [Call<'_>]) {
    let mut written = calls.iter().filter(|call| WRITES.contains(&call.f)).peekable();
    if written.peek().is_some() && !written.any(|call| call.written.is_object()) {
        let reads = calls.iter_mut().filter(|call| is_reading(call.f));
        reads.for_each(|read| read.answered = beside_others(read.answered));
    }
    let is_versioned = |call: &Call<'_>| {
        let is_version =
            |reply: &Value| versioned(reply).is_some_and(|(v, _)| v.is_u64() || v.is_null());
        versioned(call.asked).is_some_and(|(version, _)| version.is_null())
            && (!call.is_ok() || is_version(call.answered))
    };
    let tells = |call: &Call<'_>| versioned(call.answered).is_some_and(|(v, _)| v.is_u64());
    if calls.iter().any(|call| call.is_ok() && tells(call)) && calls.iter().all(is_versioned) {
        for call in calls {
            for value in [&mut call.asked, &mut call.written, &mut call.answered] {
                *value = versioned(value).map_or(*value, |(_, value)| value);
            }
        }
    }
}

/// Whether the test marked this row as one of its last reads.
fn is_final(history: &History, i: usize) -> bool {
    let ext = history.extra(i).map(|e| &e.ext);
    ext.is_some_and(|ext| ext.get("final?").and_then(Value::as_bool) == Some(true))
}
