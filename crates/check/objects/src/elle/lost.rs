//! Acknowledged appends that are missing from their list, although the last read of it contains an append that was invoked after them.
//! A read that is merely stale would lack both.

use super::report::{Cases, GeneralExample};
use super::txns::{Mop, Txn, Txns, pair};
use rustc_hash::{FxHashMap, FxHashSet};

/// The ok read of a list that was invoked last.
struct LastRead<'t> {
    txn: &'t Txn,
    list: &'t [u32],
    /// What was appended last of all that it found, with the event of its invocation.
    newest: Option<(u64, u32)>,
}

/// Records the lost appends. `writer` returns the transaction that appended a value to a key, if it may have happened.
pub(super) fn appends(txns: &Txns, writer: impl Fn(u32, u32) -> Option<u32>, cases: &mut Cases) {
    let last = last_reads(txns, writer);
    let there: FxHashSet<u64> =
        last.iter().flat_map(|(k, read)| read.list.iter().map(|v| pair(*k, *v))).collect();
    let mut lost: Vec<(u32, u32, u32)> = Vec::new();
    for (t, txn, mop) in txns.each().filter(|(_, txn, _)| txn.is_ok()) {
        let Mop::Append(k, v) = mop else { continue };
        let newest = last.get(&k).and_then(|read| read.newest);
        if newest.is_some_and(|(invoked, _)| txn.event < invoked) && !there.contains(&pair(k, v)) {
            lost.push((t, k, v));
        }
    }
    if lost.is_empty() {
        return;
    }
    // A read that found one while the last read was in progress saw another order of the same appends.
    let mut found: FxHashSet<u64> = FxHashSet::default();
    for (_, txn, mop) in txns.each().filter(|(_, txn, _)| txn.is_ok()) {
        let Mop::List(k, Some(range)) = mop else { continue };
        if last.get(&k).is_some_and(|read| Some(txn.event) > read.txn.invoke) {
            found.extend(txns.list(range).iter().map(|v| pair(k, *v)));
        }
    }
    lost.retain(|(_, k, v)| !found.contains(&pair(*k, *v)));
    for (t, k, v) in lost {
        let Some(LastRead { txn, newest: Some((_, next)), .. }) = last.get(&k) else { continue };
        cases.add("lost-write", || {
            let (event, key, value) = (txns.event(t), txns.key(k), txns.value(v));
            let next = txns.value(*next);
            let sentence = format!(
                "Operation {event} appended {value} to key {key}, and returned before {next} was appended. Operation {}, the last \
                 that read the key, found {next} and not {value}.",
                txn.event
            );
            let ops = vec![event, txn.event];
            GeneralExample { sentence, key: Some(key), value: Some(value), ops, steps: Vec::new() }
        });
    }
}

/// The last read of each key.
fn last_reads(
    txns: &Txns,
    writer: impl Fn(u32, u32) -> Option<u32>,
) -> FxHashMap<u32, LastRead<'_>> {
    let mut last: FxHashMap<u32, LastRead<'_>> = FxHashMap::default();
    for (_, txn, mop) in txns.each().filter(|(_, txn, _)| txn.is_ok()) {
        let Mop::List(k, Some(range)) = mop else { continue };
        if last.get(&k).is_none_or(|read| read.txn.invoke < txn.invoke) {
            last.insert(k, LastRead { txn, list: txns.list(range), newest: None });
        }
    }
    last.iter_mut().for_each(|(k, read)| {
        let appends = read.list.iter().filter_map(|v| {
            let writer = writer(*k, *v)?;
            Some((txns.txns[writer as usize].invoke?, *v))
        });
        read.newest = appends.max();
    });
    last
}
