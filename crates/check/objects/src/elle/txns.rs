//! Transactions over lists or registers, read from a history.

use super::Workload;
use crate::calls::canonical;
use crate::linearizable::convert::codes::Codes;
use perjury_history::{History, Kind, OpError, Process};
use rustc_hash::FxHashMap;
use serde_json::Value;

/// The code of nil: the initial value of a register.
pub(super) const NIL: u32 = 0;

/// One access of a transaction. Keys and values are codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mop {
    /// A value was appended to a list.
    Append(u32, u32),
    /// A list was read: the range of its elements in [`Txns::elements`]. `None`: not known.
    List(u32, Option<(u32, u32)>),
    /// A register was written.
    Write(u32, u32),
    /// A register was read. `None`: not known.
    Read(u32, Option<u32>),
}

/// A transaction with its outcome. One that never completed counts as info.
#[derive(Debug, Clone, Copy)]
pub(super) struct Txn {
    /// The event index that reports use for it.
    pub(super) event: u64,
    pub(super) invoke: Option<u64>,
    pub(super) kind: Kind,
    pub(super) process: Option<u32>,
    first: u32,
    end: u32,
}

impl Txn {
    pub(super) fn is_ok(&self) -> bool {
        self.kind == Kind::Ok
    }

    /// Whether it may have happened.
    pub(super) fn is_possible(&self) -> bool {
        self.kind != Kind::Fail
    }
}

/// All transactions of a history in order of completion.
#[derive(Debug)]
pub(super) struct Txns {
    pub(super) txns: Vec<Txn>,
    mops: Vec<Mop>,
    elements: Vec<u32>,
    pub(super) keys: Codes,
    pub(super) values: Codes,
    /// The first text that was read where lists belong.
    pub(super) text_read: Option<String>,
}

/// What the accesses of transactions look like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Lists,
    Registers,
}

pub(super) fn keyword(value: &Value) -> Option<&str> {
    value.as_str().map(|s| s.trim_start_matches(':'))
}

const ACCESSES: [&str; 5] = ["append", "r", "w", "read", "write"];

/// The micro-operations of a row, and the key of the group of objects on which it works where a test has several: then its value
/// is a pair, as Jepsen's `independent` makes them.
fn micro_operations(history: &History, i: usize) -> Option<(Option<&Value>, &[Value])> {
    let value = history.json(i)?.as_array()?;
    if let [key, Value::Array(mops)] = value.as_slice()
        && !key.is_array()
        && mops.iter().all(Value::is_array)
    {
        return Some((Some(key), mops));
    }
    Some((None, value))
}

/// The accesses of a row, if it is a transaction, and the key of its group.
fn accesses(history: &History, i: usize) -> Option<(Option<&Value>, &[Value])> {
    let (group, mops) = micro_operations(history, i)?;
    let fits = |mop: &Value| {
        let parts = mop.as_array().is_some_and(|m| m.len() >= 2 && m.len() <= 3);
        parts && mop.get(0).and_then(keyword).is_some_and(|name| ACCESSES.contains(&name))
    };
    mops.iter().all(fits).then_some((group, mops))
}

/// What a row does that is no access of this workload: the name of its first other micro-operation, or its own function.
pub fn unknown_function(history: &History, row: usize, workload: Option<Workload>) -> Option<&str> {
    // A completion may say anything, as long as its invocation says what was to be done.
    let asked = history.pair(row).filter(|_| history.kind(row) != Kind::Invoke).unwrap_or(row);
    let is_known = |name: &str| match (workload, name) {
        (Some(Workload::ListAppend), "w" | "write") | (Some(Workload::RwRegister), "append") => {
            false
        }
        _ => ACCESSES.contains(&name),
    };
    let mops = micro_operations(history, asked).map(|(_, mops)| mops).unwrap_or_default();
    let other = mops.iter().filter_map(|mop| keyword(mop.get(0)?)).find(|name| !is_known(name));
    other.or_else(|| accesses(history, asked).is_none().then(|| history.f(row).as_str()))
}

/// What the transactions of a history work on, judged by the first write; by the reads where there is none.
pub(super) fn shape(history: &History) -> Option<Shape> {
    let mut read = None;
    for i in 0..history.len() {
        for mop in accesses(history, i).map(|(_, mops)| mops).unwrap_or_default() {
            match mop.get(0).and_then(keyword) {
                Some("append") => return Some(Shape::Lists),
                Some("w" | "write") => return Some(Shape::Registers),
                _ if mop.get(2).is_some_and(Value::is_array) => read = Some(Shape::Lists),
                _ => read = read.or(Some(Shape::Registers)),
            }
        }
    }
    read
}

/// The accesses of a transaction. Its writes come from the invocation, whatever the result, unless the client chose them; some
/// clients return only the reads. A transaction that is not ok has only the accesses of its invocation.
fn complete<'v>(asked: Option<&'v [Value]>, answer: &'v [Value], is_ok: bool) -> Vec<&'v Value> {
    let says_all = |asked: &&[Value]| asked.len() >= answer.len() || (!is_ok && !asked.is_empty());
    let Some(asked) = asked.filter(says_all) else {
        return answer.iter().collect();
    };
    let is_read = |mop: &Value| matches!(mop.get(0).and_then(keyword), Some("r" | "read"));
    let mut answers: Vec<&Value> = answer.iter().collect();
    let mut answered = |mop: &'v Value| {
        let is_said = !is_read(mop) && mop.get(2).is_some_and(|value| !value.is_null());
        let fits = |a: &&Value| !is_said && is_read(a) == is_read(mop) && a.get(1) == mop.get(1);
        answers.iter().position(fits).map_or(mop, |at| answers.remove(at))
    };
    asked.iter().map(&mut answered).collect()
}

impl Txns {
    pub(super) fn read(history: &History, shape: Shape) -> Txns {
        let mut txns = Txns {
            txns: Vec::new(),
            mops: Vec::new(),
            elements: Vec::new(),
            keys: Codes::new(),
            values: Codes::new(),
            text_read: None,
        };
        for i in 0..history.len() {
            if !history.process(i).is_none_or(Process::is_client) {
                continue;
            }
            let (kind, invoke) = match history.kind(i) {
                Kind::Invoke if history.pair(i).is_some() => continue,
                Kind::Invoke => (Kind::Info, Some(i as u64)),
                // A transaction without a response has an unknown outcome, whatever its recorder calls it.
                Kind::Fail if history.error(i).is_some_and(OpError::leaves_open) => {
                    (Kind::Info, history.pair(i).map(|p| p as u64))
                }
                kind => (kind, history.pair(i).map(|p| p as u64)),
            };
            // A completion that does not say what was done did what was asked for, and what it read is not known.
            let asked = || Some((accesses(history, history.pair(i)?)?, Kind::Info));
            let answer = accesses(history, i).map(|accesses| (accesses, kind)).or_else(asked);
            let Some(((group, mops), reads)) = answer else { continue };
            let process = match history.process(i) {
                Some(Process::Client(p)) => Some(p),
                _ => None,
            };
            let asked = history.pair(i).and_then(|asked| accesses(history, asked));
            let asked = asked.map(|(_, asked)| asked);
            let first = txns.small();
            for mop in complete(asked, mops, kind == Kind::Ok) {
                let mop = txns.mop(group, mop, shape, reads);
                txns.mops.push(mop);
            }
            let end = txns.small();
            txns.txns.push(Txn { event: i as u64, invoke, kind, process, first, end });
        }
        txns
    }

    fn small(&self) -> u32 {
        u32::try_from(self.mops.len()).unwrap_or(u32::MAX)
    }

    fn mop(&mut self, group: Option<&Value>, mop: &Value, shape: Shape, kind: Kind) -> Mop {
        let null = &Value::Null;
        let (key, value) = (mop.get(1).unwrap_or(null), mop.get(2).unwrap_or(null));
        let key = match group {
            Some(group) => {
                let name = format!("{}/{}", canonical(group), canonical(key));
                self.keys.code(&Value::String(name))
            }
            None => self.keys.code(key),
        };
        match (mop.get(0).and_then(keyword), shape) {
            (Some("append"), _) => Mop::Append(key, self.values.code(value)),
            (Some("w" | "write"), _) => Mop::Write(key, self.values.code(value)),
            (_, Shape::Lists) => {
                // The reads of a transaction that is not ok prove nothing.
                if kind != Kind::Ok {
                    return Mop::List(key, None);
                }
                let first = u32::try_from(self.elements.len()).unwrap_or(u32::MAX);
                let Some(elements) = value.as_array() else {
                    if value.is_string() && self.text_read.is_none() {
                        self.text_read = Some(value.to_string());
                    }
                    // A list that was never appended to is nil; a string fits no known format.
                    return Mop::List(key, value.is_null().then_some((first, first)));
                };
                for element in elements {
                    let code = self.values.code(element);
                    self.elements.push(code);
                }
                let end = u32::try_from(self.elements.len()).unwrap_or(u32::MAX);
                Mop::List(key, Some((first, end)))
            }
            (_, Shape::Registers) => {
                let known = kind == Kind::Ok || !value.is_null();
                Mop::Read(key, known.then(|| self.values.code(value)))
            }
        }
    }

    pub(super) fn mops(&self, txn: &Txn) -> &[Mop] {
        &self.mops[txn.first as usize..txn.end as usize]
    }

    /// The mops of all transactions, each with its transaction's number.
    pub(super) fn each(&self) -> impl Iterator<Item = (u32, &Txn, Mop)> {
        (0u32..)
            .zip(&self.txns)
            .flat_map(|(t, txn)| self.mops(txn).iter().map(move |m| (t, txn, *m)))
    }

    /// Whether no read says what it found: all are nil, and many are of keys that had been written before they began. Where few
    /// writes were acknowledged, a store may have lost them all.
    pub(super) fn are_unanswered(&self) -> bool {
        const MANY: usize = 8;
        let (mut written, mut writes): (FxHashMap<u32, u64>, usize) = Default::default();
        for (_, txn, mop) in self.each().filter(|(_, txn, _)| txn.is_ok()) {
            if let Mop::Append(k, _) | Mop::Write(k, _) = mop {
                writes += 1;
                let first = written.entry(k).or_insert(txn.event);
                *first = txn.event.min(*first);
            }
        }
        let mut late = 0;
        for (_, txn, mop) in self.each().filter(|(_, txn, _)| txn.is_ok()) {
            let (key, is_nil) = match mop {
                Mop::List(k, Some((first, end))) => (k, first == end),
                Mop::Read(k, Some(v)) => (k, v == NIL),
                _ => continue,
            };
            if !is_nil {
                return false;
            }
            let begun = txn.invoke.unwrap_or(txn.event);
            late += usize::from(written.get(&key).is_some_and(|written| *written < begun));
        }
        late >= MANY && writes >= MANY
    }

    pub(super) fn list(&self, (first, end): (u32, u32)) -> &[u32] {
        &self.elements[first as usize..end as usize]
    }

    pub(super) fn event(&self, txn: u32) -> u64 {
        self.txns[txn as usize].event
    }

    pub(super) fn key(&self, key: u32) -> String {
        self.keys.name(key)
    }

    pub(super) fn value(&self, value: u32) -> String {
        self.values.name(value)
    }

    /// Formats a list, without its middle if it is long.
    pub(super) fn show(&self, list: &[u32]) -> String {
        const ENDS: usize = 8;
        let names = |part: &[u32]| {
            let names: Vec<String> = part.iter().map(|v| self.value(*v)).collect();
            names.join(" ")
        };
        if list.len() <= 3 * ENDS {
            return format!("[{}]", names(list));
        }
        let tail = &list[list.len() - ENDS..];
        format!("[{} … {}] ({} elements)", names(&list[..ENDS]), names(tail), list.len())
    }
}

/// A key and a value as one number.
pub(super) fn pair(key: u32, value: u32) -> u64 {
    (u64::from(key) << 32) | u64::from(value)
}
