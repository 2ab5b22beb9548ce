//! Looks up which operations saw which value at an offset, for the few offsets that some cases are about.

use crate::context::Context;
use perjury_model::records::Slot;
use perjury_model::values::{KeyId, MopRef, RecordsRef};
use rustc_hash::FxHashMap;

/// The rows that put one value at one offset.
#[derive(Debug, Clone, Copy, Default)]
pub struct Seen {
    /// The completion whose send was answered with this offset.
    pub sent: Option<usize>,
    /// The first completion that polled it there.
    pub polled: Option<usize>,
}

impl Seen {
    /// The row that shows it best: a poll, else the acknowledgement.
    pub fn row(self) -> Option<usize> {
        self.polled.or(self.sent)
    }
}

/// What was seen at the wanted places.
#[derive(Debug, Default)]
pub struct Observations {
    seen: FxHashMap<(KeyId, i64, Slot), Seen>,
}

impl Observations {
    /// Walks the history once for these places, given as offsets by key.
    pub fn collect(ctx: &Context<'_>, wanted: impl IntoIterator<Item = (KeyId, i64)>) -> Self {
        let mut by_key: Vec<Vec<i64>> = vec![Vec::new(); ctx.index.keys_len()];
        let mut any = false;
        for (key, offset) in wanted {
            by_key[key.index()].push(offset);
            any = true;
        }
        let mut found = Observations::default();
        if !any {
            return found;
        }
        by_key.iter_mut().for_each(|offsets| offsets.sort_unstable());
        for i in ctx.index.data_completions() {
            found.look(ctx, i, &by_key);
        }
        found
    }

    fn look(&mut self, ctx: &Context<'_>, i: usize, by_key: &[Vec<i64>]) {
        let is_wanted =
            |key: KeyId, offset: i64| by_key[key.index()].binary_search(&offset).is_ok();
        // Most answers are ruled out without a look at their records.
        let may_hold = |group: &RecordsRef<'_>| {
            let wanted = &by_key[group.key.index()];
            !wanted.is_empty()
                && group.consecutive_from().is_none_or(|first| {
                    let next = wanted.get(wanted.partition_point(|offset| *offset < first));
                    next.is_some_and(|next| next.abs_diff(first) < group.len() as u64)
                })
        };
        let op = ctx.history.op(i);
        for mop in ctx.history.mops(i) {
            match mop {
                MopRef::Send { key, value, offset: Some(offset), .. }
                    if op.writes() && is_wanted(key, offset) =>
                {
                    if let Some(slot) = ctx.index.key(key).slot_of_record(Some(offset), value) {
                        self.seen.entry((key, offset, slot)).or_default().sent.get_or_insert(i);
                    }
                }
                MopRef::Poll(Some(poll)) if op.reads() => {
                    for group in poll.groups().filter(may_hold) {
                        let table = ctx.index.key(group.key);
                        let records = group.iter().filter_map(|(o, v)| Some((o?, v)));
                        for (offset, value) in records.filter(|(o, _)| is_wanted(group.key, *o)) {
                            if let Some(slot) = table.slot_of_record(Some(offset), value) {
                                let place = (group.key, offset, slot);
                                self.seen.entry(place).or_default().polled.get_or_insert(i);
                            }
                        }
                    }
                }
                MopRef::Send { .. } | MopRef::Poll(_) => {}
            }
        }
    }

    /// The operations that saw this value there.
    pub fn get(&self, key: KeyId, offset: i64, slot: Slot) -> Seen {
        self.seen.get(&(key, offset, slot)).copied().unwrap_or_default()
    }

    /// How it was seen, in words: "acknowledged by send 12 and polled by poll 30".
    pub fn words(&self, ctx: &Context<'_>, key: KeyId, offset: i64, slot: Slot) -> String {
        let seen = self.get(key, offset, slot);
        let sent = seen.sent.map(|row| {
            let verb = if ctx.is_ok(row) { "acknowledged by" } else { "written by" };
            format!("{verb} {}", ctx.op(row))
        });
        let polled = seen.polled.map(|row| format!("returned by {}", ctx.op(row)));
        let parts: Vec<String> = sent.into_iter().chain(polled).collect();
        perjury_report::words::list(&parts)
    }
}
