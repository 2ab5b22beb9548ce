//! Transactions of reads and writes over several registers.

use super::codes::Codes;
use super::keyed::did_not_happen;
use super::{Malformed, event, process, rows};
use perjury_history::History;
use perjury_linear::op::Op;
use perjury_linear::search::automata::Access;
use serde_json::Value;

/// The transactions of a history, with its registers and values. Code 0 is nil.
pub(in crate::linearizable) struct MultiHistory {
    pub(in crate::linearizable) ops: Vec<Op<Box<[Access]>>>,
    /// The values of writes that failed.
    pub(in crate::linearizable) aborted: Vec<u32>,
    /// Register `k` of an access has code `k + 1` here.
    pub(in crate::linearizable) keys: Codes,
    pub(in crate::linearizable) values: Codes,
}

impl MultiHistory {
    /// How many registers there are.
    pub(in crate::linearizable) fn registers(&self) -> usize {
        self.keys.len() - 1
    }
}

fn keyword(value: &Value) -> Option<&str> {
    value.as_str().map(|s| s.trim_start_matches(':'))
}

/// Whether a datum is a list of reads and writes of registers.
pub(super) fn is_transaction(value: &Value) -> bool {
    value.as_array().is_some_and(|mops| {
        !mops.is_empty()
            && mops.iter().all(|mop| {
                let name = mop.get(0).and_then(keyword);
                matches!(name, Some("r" | "read" | "w" | "write"))
                    && !mop.get(2).is_some_and(Value::is_array)
            })
    })
}

/// Reads all transactions. A read-only transaction of unknown outcome is left out; in others of unknown outcome the
/// reads say nothing.
pub(in crate::linearizable) fn multi_register(
    history: &History,
) -> Result<MultiHistory, Malformed> {
    let mut multi = MultiHistory {
        ops: Vec::new(),
        aborted: Vec::new(),
        keys: Codes::new(),
        values: Codes::new(),
    };
    for row in rows(history) {
        let at = row.returned().unwrap_or(row.invoke);
        let Some(mops) = history.json(at).and_then(Value::as_array) else { continue };
        let mut accesses = Vec::with_capacity(mops.len());
        for mop in mops {
            let Some([f, key, value]) = mop.as_array().map(Vec::as_slice) else {
                return Err(Malformed::new(at, "an access is [function, register, value]"));
            };
            let register = multi.keys.code(key) - u32::from(!key.is_null());
            match keyword(f) {
                Some("r" | "read") if row.returned().is_some() => {
                    accesses.push(Access::Read(register, multi.values.code(value)));
                }
                Some("r" | "read") => {}
                Some("w" | "write") => {
                    accesses.push(Access::Write(register, multi.values.code(value)));
                }
                _ => {
                    return Err(Malformed::new(
                        at,
                        format!("an access must be a read or a write, not {f}"),
                    ));
                }
            }
        }
        if did_not_happen(history, row) {
            multi.aborted.extend(accesses.iter().filter_map(|access| match *access {
                Access::Write(_, value) => Some(value),
                Access::Read(_, _) => None,
            }));
            continue;
        }
        if accesses.is_empty() {
            continue;
        }
        let (process, invoke) = (process(history, row.invoke), event(row.invoke));
        let ret = row.returned().map(event);
        multi.ops.push(Op { process, invoke, ret, call: accesses.into() });
    }
    Ok(multi)
}
