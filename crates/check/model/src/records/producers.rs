//! What the producers of each topic-partition are like. A transaction or a retry in one says nothing about another.

use super::key::KeyIndex;
use super::writers::Producers;
use crate::rows::{Op, Recording, unplaced_keys};
use crate::settings::promises::Promises;
use perjury_history::{Claim, KeyId, MopRef};
use rustc_hash::FxHashSet;

/// Most histories have one kind of producer, and their rows are not visited.
pub(crate) fn mark_producers(
    history: &Recording<'_>,
    promises: &Promises,
    tables: &mut [KeyIndex],
) {
    let any = Producers {
        has_transactions: promises.has_transactions,
        is_read_in_transactions: promises.has_transactions,
        may_copy: promises.may_copy(),
    };
    tables.iter_mut().for_each(|table| table.producers = any);
    let shows_all =
        history.claims.has(Claim::AllProducers) && history.first() == 0 && !promises.aborts_apart;
    if !shows_all || !promises.has_several_producers() {
        return;
    }
    let inits = history.rows_of_ops(|op| op == Op::InitTransactions);
    let transactional: FxHashSet<_> = inits.map(|row| history.process(row)).collect();
    let mut all = vec![Producers::default(); tables.len()];
    for row in history.last_rows(Op::writes) {
        let is_transaction = promises.may_be_atomic(history.op(row))
            || history.settings(row).transactional_id.is_some()
            || transactional.contains(&history.process(row));
        let may_copy = any.may_copy && !promises.writes_once(history, row);
        for group in history.polled(row).filter(|_| any.has_transactions && is_transaction) {
            all[group.key.index()].is_read_in_transactions = true;
        }
        // A completion need not repeat the invocation's value.
        for mop in [row].into_iter().chain(history.pair(row)).flat_map(|row| history.mops(row)) {
            if let MopRef::Send { key, .. } = mop {
                all[key.index()].has_transactions |= any.has_transactions && is_transaction;
                all[key.index()].may_copy |= may_copy;
            }
        }
    }
    for ((id, table), own) in (0u32..).map(KeyId).zip(tables).zip(all) {
        // Any producer may have left its partition to the client.
        if unplaced_keys(history, id).is_empty() {
            table.producers = own;
        }
    }
}
