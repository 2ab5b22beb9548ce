//! A record is its send and its place, whatever its value.
//!
//! A send of a repeated value gets a slot of its own if the offset that it was told identifies its record. All else with that value shares
//! one slot (see `senders`), and so do tombstones.

use super::build;
use super::key::KeyIndex;
use crate::par;
use crate::rows::{Field, Op, Recording, unplaced_keys};
use crate::settings::promises::Promises;
use perjury_history::{KeyId, Kind, MopRef, Scalar, ValueId};
use rustc_hash::FxHashMap;

/// Where one repeated value was seen.
#[derive(Debug, Default)]
struct Uses {
    /// The last row of each send, by the offset that it was told.
    placed: FxHashMap<i64, Vec<usize>>,
    /// Those of the others.
    unplaced: Vec<usize>,
    /// The first poll at each offset.
    polled: FxHashMap<Option<i64>, usize>,
}

impl Uses {
    /// The offsets at which the value is the record of exactly one known send.
    fn identified(&self, history: &Recording<'_>, promises: &Promises) -> Vec<i64> {
        if self.polled.contains_key(&None) {
            return Vec::new();
        }
        let mut sends = self.placed.values().flatten().chain(&self.unplaced);
        let may_be_cut = promises.unclean()
            || sends.any(|row| {
                history.kind(*row).is_completion() && promises.is_cut_since(history, *row)
            });
        let may_be_written = |row: &&usize| {
            history.kind(**row) != Kind::Fail || promises.leaves_open(history, **row)
        };
        let unplaced = self.unplaced.iter().filter(may_be_written).count();
        let owner = |offset: i64| {
            let &[row] = &self.placed.get(&offset)?[..] else { return None };
            // Where its own record may be gone, another send may have left the one that was polled there.
            let may_be_gone = may_be_cut || !promises.durable(promises.acks(history, row));
            let is_doubtful = unplaced > 0 || history.kind(row) != Kind::Ok;
            (!(may_be_gone && is_doubtful && self.polled.contains_key(&Some(offset))))
                .then_some((row, offset))
        };
        // A poll that came before every send that was told its offset saw a log that was cut since, and the record of another send.
        let is_stray = |(offset, poll): &(&Option<i64>, &usize)| {
            let is_later = |row: &usize| may_be_cut && Some(**poll) < history.pair(*row);
            let told = offset.and_then(|offset| self.placed.get(&offset));
            told.is_none_or(|rows| rows.iter().all(is_later))
        };
        let strays = self.polled.iter().filter(is_stray).count();
        let mut all = Vec::from_iter(self.placed.keys().copied().filter_map(owner));
        all.retain(|(row, _)| strays == 0 || (!may_be_cut && promises.writes_once(history, *row)));
        // A record at an offset that nobody was told needs a send that it can be a copy of.
        if strays > unplaced && all.len() == self.placed.len() {
            let first = all
                .iter()
                .copied()
                .min_by_key(|&(row, offset)| (history.kind(row) != Kind::Ok, offset));
            all.retain(|one| Some(*one) != first);
        }
        all.into_iter().map(|(_, offset)| offset).collect()
    }
}

/// Fills anew the tables in which offsets tell records with one value apart. Most histories have none, and their rows are not visited.
pub(crate) fn identify(history: &Recording<'_>, promises: &Promises, tables: &mut [KeyIndex]) {
    // `derived` names records by their values, and a send without a partition may have written any of them.
    let is_meant = |(id, table): (u32, &KeyIndex)| {
        table.has_repeats()
            && !history.says(Field::Derived)
            && unplaced_keys(history, KeyId(id)).is_empty()
    };
    let wanted = Vec::from_iter((0..).zip(&*tables).map(is_meant));
    if !wanted.contains(&true) {
        return;
    }
    let mut all = vec![Vec::new(); tables.len()];
    #[expect(clippy::iter_over_hash_type, reason = "the records only become the keys of a map")]
    for ((id, value), uses) in uses(history, tables, &wanted) {
        all[id.index()]
            .extend(uses.identified(history, promises).into_iter().map(|offset| (value, offset)));
    }
    let wanted = Vec::from_iter(all.iter().map(|records| !records.is_empty()));
    let filled = par::by_key(&wanted, 1, |mine| {
        build::fill(
            history,
            mine,
            mine.ids().map(|id| KeyIndex::telling_apart(&all[id.index()])).collect(),
        )
    });
    tables
        .iter_mut()
        .zip(filled)
        .zip(wanted)
        .filter(|(_, is)| *is)
        .for_each(|((old, new), _)| *old = new);
}

fn uses(
    history: &Recording<'_>,
    tables: &[KeyIndex],
    wanted: &[bool],
) -> FxHashMap<(KeyId, ValueId), Uses> {
    let tombstone = history.value_id(&Scalar::TOMBSTONE.into());
    let is_repeated = |id: KeyId, value: ValueId| {
        let table = &tables[id.index()];
        wanted[id.index()]
            && Some(value) != tombstone
            && table.slot_of(value).is_some_and(|slot| table.was_sent_again(slot))
    };
    let mut all = FxHashMap::<_, Uses>::default();
    for row in history.last_rows(Op::has_data) {
        for mop in history.mops(row) {
            if let MopRef::Send { key, value, offset, .. } = mop
                && is_repeated(key, value)
            {
                let uses = all.entry((key, value)).or_default();
                match offset.filter(|offset| *offset >= 0 && history.kind(row).is_completion()) {
                    Some(offset) => uses.placed.entry(offset).or_default().push(row),
                    None => uses.unplaced.push(row),
                }
            }
        }
        for group in history.polled(row).filter(|group| wanted[group.key.index()]) {
            for (offset, value) in group.iter().filter(|(_, value)| is_repeated(group.key, *value))
            {
                all.entry((group.key, value)).or_default().polled.entry(offset).or_insert(row);
            }
        }
    }
    all
}
