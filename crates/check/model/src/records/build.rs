//! Builds the index in one walk over the rows.

use super::index::Index;
use super::key::KeyIndex;
use super::senders;
use crate::par;
use crate::rows::{Op, Recording, is_partly_answered};
use crate::settings::promises::Promises;
use perjury_history::{Claim, IsolationLevel, KeyId, Kind, MopRef, RecordsRef};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// With fewer micro-operations per row than this, most of a pass over the rows is the same for all keys.
const MOPS_PER_HEAVY_ROW: usize = 4;

/// How many threads should each pass over all rows. Where rows are light, the pass is most of the work, so it gets half of the cores.
fn over_all_rows(history: &Recording<'_>, threads: usize) -> usize {
    let is_heavy = history.mops_len() >= history.len() * MOPS_PER_HEAVY_ROW;
    if is_heavy { threads } else { threads.div_ceil(2) }
}

pub(super) fn tables(history: &Recording<'_>, threads: usize) -> Vec<KeyIndex> {
    par::by_key(&vec![true; history.keys_len()], over_all_rows(history, threads), |mine| {
        fill(history, mine, mine.ids().map(|_| KeyIndex::default()).collect())
    })
}

pub(super) fn complete<'h>(
    history: &'h Recording<'h>,
    mut keys: Vec<KeyIndex>,
    promises: &Promises,
    threads: usize,
) -> Index<'h> {
    senders::find(history, promises, &mut keys);
    let proved = prove(history, &keys, promises);
    let shows_uncommitted = promises.shows_uncommitted();
    par::for_each_mut(&mut keys, threads, |key| {
        key.finish(|row| proved.contains_key(&(row as usize)))
    });
    Index { history, keys, named: named(history), proved, shows_uncommitted }
}

/// Fills the tables of the keys of one thread.
pub(super) fn fill(
    history: &Recording<'_>,
    mine: &par::Keys,
    mut keys: Vec<KeyIndex>,
) -> Vec<KeyIndex> {
    // How far ok operations have read each stretch of a log. Reading those records again changes nothing.
    let mut known = vec![0; history.stretches_len()];
    for i in history.last_rows(Op::has_data) {
        let Ok(row) = u32::try_from(i) else { break };
        let kind = history.kind(i);
        let open = kind == Kind::Invoke;
        let (reads, writes) = (history.op(i).reads(), history.op(i).writes());
        let partly = writes && is_partly_answered(history, i);
        for mop in history.mops(i) {
            match mop {
                MopRef::Send { key, value, offset, done } => {
                    let Some(at) = mine.place(key).filter(|_| writes) else { continue };
                    let invoked = history.pair(i).and_then(|at| u32::try_from(at).ok());
                    if open || (partly && !done) {
                        keys[at].send_open(invoked.unwrap_or(row), value);
                    } else {
                        keys[at].send((invoked, row), kind, value, offset);
                    }
                }
                MopRef::Poll(Some(poll)) if reads && !open => {
                    for group in poll.groups() {
                        let Some(at) = mine.place(group.key) else { continue };
                        let key = &mut keys[at];
                        let again = kept(&mut known, group, kind == Kind::Ok);
                        if again == group.len() {
                            continue;
                        }
                        for (offset, value) in group.rest(again).iter() {
                            key.record(row, kind == Kind::Ok, offset, value);
                        }
                    }
                }
                MopRef::Poll(_) => {}
            }
        }
    }
    keys
}

/// The keys that assignments and subscriptions name, ascending, by the id of their extra.
fn named(history: &Recording<'_>) -> Vec<Option<Box<[KeyId]>>> {
    let mut all = Vec::new();
    for row in
        history.client_ops(|op| matches!(op, Op::Assign | Op::Subscribe), Kind::is_completion)
    {
        let Some(extra) = history.extra_id(row).map(|id| id as usize) else { continue };
        all.resize(all.len().max(extra + 1), None);
        all[extra].get_or_insert_with(|| {
            let keys = history.keys_of(row).unwrap_or_default().iter();
            let mut ids: Box<[KeyId]> = keys.filter_map(|key| history.key_id(key)).collect();
            ids.sort_unstable();
            ids
        });
    }
    all
}

/// How many of these records ok operations had already read, without a gap from the start of the known log.
pub(crate) fn kept(known: &mut [usize], group: RecordsRef<'_>, is_ok: bool) -> usize {
    let Some(place) = group.place() else { return 0 };
    let (known, at) = (&mut known[place.stretch as usize], place.at as usize);
    let skip = known.saturating_sub(at).min(group.len());
    if is_ok && at <= *known {
        *known = (*known).max(at + group.len());
    }
    skip
}

/// The info completions with at least one record that an ok operation read, each with the row of the first such read. Only a
/// `read_committed` consumer proves that a transaction committed. Of a value that other operations sent too, only the record at the
/// operation's own offset counts: an application that repeats its work produces the same outputs.
fn prove(
    history: &Recording<'_>,
    keys: &[KeyIndex],
    promises: &Promises,
) -> BTreeMap<usize, usize> {
    let shows_uncommitted = promises.shows_uncommitted();
    // A send that the history lacks may have had the same value.
    let has_others = history.lacks(Claim::AllProducers) && !history.claims.has(Claim::UniqueValues);
    let is_shared = |key: &KeyIndex, slot| has_others || key.was_sent_again(slot);
    let mut proofs = Vec::new();
    let mut wanted: Vec<FxHashMap<_, usize>> = vec![FxHashMap::default(); keys.len()];
    for row in history.client_ops(Op::writes, |kind| kind == Kind::Info) {
        let may_abort = promises.atomic(history.op(row)) || promises.aborts_apart;
        for mop in history.mops(row) {
            let MopRef::Send { key: id, value, offset, .. } = mop else { continue };
            let key = &keys[id.index()];
            let Some(slot) = key.slot_of_record(offset, value) else { continue };
            let Some(read) = key.first_read(slot) else { continue };
            // Where logs may be truncated, another send may have taken the offset.
            let is_own = |offset: &i64| {
                promises.lasts(history, row)
                    && (!key.was_sent_again(slot) || key.senders_at(slot, *offset).len() == 1)
            };
            if is_shared(key, slot) {
                wanted[id.index()].extend(offset.filter(is_own).map(|at| ((slot, Some(at)), row)));
            } else if (shows_uncommitted && may_abort) || key.older.is_some() {
                wanted[id.index()].insert((slot, None), row);
            } else {
                proofs.push((row, read));
            }
        }
    }
    let is_asked = wanted.iter().any(|wanted| !wanted.is_empty());
    let proves = |read: &usize| {
        !shows_uncommitted
            || promises.isolation(history, *read) == Some(IsolationLevel::ReadCommitted)
    };
    let reads = history.client_ops(Op::reads, |kind| kind == Kind::Ok);
    for read in reads.take_while(|_| is_asked).filter(proves) {
        for group in history.polled(read) {
            let (key, wanted) = (&keys[group.key.index()], &mut wanted[group.key.index()]);
            if wanted.is_empty() {
                continue;
            }
            for (offset, value) in
                group.iter().filter(|(offset, _)| offset.is_none_or(|at| !key.is_older(at)))
            {
                let Some(slot) = key.slot_of_record(offset, value) else { continue };
                let record = (slot, offset.filter(|_| is_shared(key, slot)));
                proofs.extend(wanted.remove(&record).map(|row| (row, read)));
            }
        }
    }
    proofs.sort_unstable();
    proofs.dedup_by_key(|(row, _)| *row);
    proofs.into_iter().collect()
}
