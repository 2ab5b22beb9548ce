//! Where consumers went on after their seeks, if nothing else can have moved them in between.

use crate::records::Records;
use crate::rows::{Op, moves, sought, sought_keys};
use perjury_history::{KeyId, Kind, Process};
use std::collections::{BTreeMap, BTreeSet};

/// Operations that leave a consumer where it is, or move it by what they return.
const STEADY: [Op; 8] = [
    Op::Poll,
    Op::Txn,
    Op::Send,
    Op::Commit,
    Op::Committed,
    Op::ListOffsets,
    Op::Pause,
    Op::Resume,
];

/// The first record that a consumer received after a seek.
#[derive(Debug, Clone, Copy)]
pub struct Landing {
    /// The topic-partition.
    pub key: KeyId,
    /// The row of the seek, and the offset that it requested.
    pub seek: (usize, i64),
    /// The row of the poll, and the offset of the record.
    pub poll: (usize, i64),
}

/// The first record after each seek to an offset.
pub fn landings(ctx: &Records<'_>) -> Vec<Landing> {
    let history = ctx.history;
    let mut all = Vec::new();
    let mut waiting: BTreeMap<Process, BTreeMap<KeyId, (usize, i64)>> = BTreeMap::new();
    let has_silent_groups = ctx.promises.subscribes() && !ctx.promises.records_rebalances;
    let mut alone: BTreeSet<Process> = BTreeSet::new();
    for row in history.client_ops(|_| true, Kind::is_completion) {
        let (Some(process), op) = (history.process(row), history.op(row)) else { continue };
        match op {
            Op::Assign if ctx.is_ok(row) => _ = alone.insert(process),
            Op::Subscribe => _ = alone.remove(&process),
            _ => {}
        }
        if has_silent_groups && !alone.contains(&process) {
            waiting.remove(&process);
            continue;
        }
        if op.is_seek() {
            let seeks = waiting.entry(process).or_default();
            seeks.retain(|id, _| sought(history, row, &ctx.key(*id)).is_none());
            for key in sought_keys(history, row).filter(|_| op == Op::Seek && ctx.is_ok(row)) {
                let offset = sought(history, row, key).flatten();
                seeks.extend(ctx.key_named(key).zip(offset.map(|offset| (row, offset))));
            }
            continue;
        }
        let Some(seeks) = waiting.get_mut(&process) else { continue };
        if !(ctx.is_ok(row) && STEADY.contains(&op) && moves(history, row).is_empty()) {
            waiting.remove(&process);
            continue;
        }
        for group in history.polled(row).filter(|group| !group.is_empty()) {
            if let (Some(seek), Some(offset)) = (seeks.remove(&group.key), group.offset(0)) {
                all.push(Landing { key: group.key, seek, poll: (row, offset) });
            }
        }
    }
    all
}
