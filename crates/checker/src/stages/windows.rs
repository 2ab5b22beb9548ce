//! Deals the operations of a topic-partition that is too large for one shard to its [windows](crate::observations::Window).
//!
//! Of what the topic-partition would get as one shard, a window gets
//! - the operations in its zones and its margins;
//! - those that every shard or the join gets;
//! - *landmarks*: what shows where the log begins and ends, and how far the final reads went;
//! - where it lacks operations of a process, and its share of the values that were sent.

use super::project::operation;
use super::slices::{Reader, Writer};
use crate::observations::{
    MARGIN, Recording, Window, Windows, is_client, offsets_shown, seeks, writes_count,
};
use perjury_history::{F, History, KeyId, Kind, MopRef, Process, Scalar};
use rustc_hash::{FxHashMap, FxHashSet};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::OnceLock;

/// A zone as a number. It is negative if the zone only stands in for that of the process's previous operation, in an earlier piece.
fn coded(zone: usize, stands_in: bool) -> i64 {
    let zone = i64::try_from(zone).unwrap_or(i64::MAX);
    if stands_in { !zone } else { zone }
}

/// What one window gets of a piece.
#[derive(Default)]
pub(super) struct Dealt {
    /// Ascending, each with its [home](coded).
    rows: Vec<(u32, i64)>,
    /// Where an operation of a process is absent, or is the first after such a one: the process and the row.
    gaps: Vec<(u32, usize)>,
    digests: Vec<i64>,
}

impl Dealt {
    pub(super) fn rows(&self) -> Vec<u32> {
        self.rows.iter().map(|(row, _)| *row).collect()
    }

    /// All but the rows, for [`Gathered::read`]. The piece begins at the row `first`.
    pub(super) fn text(&self, first: usize) -> Vec<u8> {
        let mut text = Writer::default();
        text.count(self.gaps.len());
        for (process, row) in &self.gaps {
            [*process as usize, first + row].into_iter().for_each(|count| text.count(count));
        }
        text.count(self.digests.len());
        let mut last = 0;
        for digest in &self.digests {
            text.int(digest.wrapping_sub(std::mem::replace(&mut last, *digest)));
        }
        let mut last = 0;
        for (_, zone) in &self.rows {
            text.int(zone - std::mem::replace(&mut last, *zone));
        }
        text.bytes
    }
}

/// An operation of a client, by its last row.
struct Placed {
    row: usize,
    process: u32,
    offsets: Option<(i64, i64)>,
    /// The zone in which it is at home, and the last one that it touches, if the piece shows where its process is.
    zones: Option<(usize, usize)>,
    is_for_all: bool,
}

/// The rows of a piece that one topic-partition would get as one shard.
pub(super) struct Hand<'a> {
    pub(super) history: &'a Recording<'a>,
    pub(super) windows: &'a Windows,
    /// The id of the topic-partition in the piece, if it has one.
    pub(super) key: Option<KeyId>,
    pub(super) name: &'a Scalar,
    pub(super) rows: &'a [u32],
    /// The zone that is being written.
    pub(super) now: usize,
}

impl Hand<'_> {
    /// What each window gets. `is_shared` says whether an operation goes to all shards or to the join, and `lasts` whether a process has
    /// operations in other pieces.
    pub(super) fn deal(
        &self,
        is_shared: impl Fn(usize) -> bool,
        lasts: impl Fn(u32) -> bool,
    ) -> Vec<Dealt> {
        let (history, windows) = (self.history, self.windows);
        let mut operations = self.placed(is_shared);
        self.mark_landmarks(&mut operations);
        let mut all = Vec::from_iter(windows.cuts.iter().map(|_| Dealt::default()));
        let (every, mut before) = (0..all.len(), FxHashMap::<u32, Range<usize>>::default());
        for Placed { row, process, zones, is_for_all, .. } in operations {
            let (home, last) = zones.unwrap_or((self.now, self.now));
            let near =
                windows.of_zone(home.saturating_sub(MARGIN))..windows.of_zone(last + MARGIN) + 1;
            let stands_in = zones.is_none() && lasts(process);
            let (to, home) = (
                if is_for_all || stands_in { every.clone() } else { near },
                coded(home, stands_in),
            );
            let from = before.insert(process, to.clone()).or(lasts(process).then(|| every.clone()));
            if let Some(from) = from.filter(|from| *from != to) {
                let first = operation(history, row).min().unwrap_or(row);
                let changed = from
                    .clone()
                    .chain(to.clone())
                    .filter(|at| from.contains(at) != to.contains(at));
                changed.for_each(|at| all[at].gaps.push((process, first)));
            }
            for window in &mut all[to] {
                window.rows.extend(
                    operation(history, row).filter_map(|row| Some((row.try_into().ok()?, home))),
                );
            }
            if history.kind(row).is_completion() && writes_count(history.f(row)) {
                for mop in history.mops(row) {
                    let MopRef::Send { key, value, .. } = mop else { continue };
                    let (digest, at) = windows.digest(history, value);
                    all[at].digests.extend((Some(key) == self.key).then_some(digest));
                }
            }
        }
        let notes =
            Vec::from_iter(self.rows.iter().filter(|row| !is_client(history, **row as usize)));
        for window in &mut all {
            window.rows.extend(notes.iter().map(|row| (**row, coded(self.now, false))));
            window.rows.sort_unstable();
            window.gaps.sort_unstable_by_key(|(_, row)| *row);
        }
        all
    }

    /// The operations, in order. One that shows no offsets and does not concern the end of the log stays where its process is.
    fn placed(&self, is_shared: impl Fn(usize) -> bool) -> Vec<Placed> {
        let (history, zones) = (self.history, &self.windows.zones);
        let (mut all, mut places) = (Vec::new(), FxHashMap::<u32, usize>::default());
        for row in self.rows.iter().map(|row| *row as usize) {
            let Some(Process::Client(process)) = history.process(row) else { continue };
            if history.pair(row).is_some_and(|other| other > row) {
                continue;
            }
            let offsets = self.key.and_then(|key| offsets_shown(history, row, key));
            let is_assigned = *history.f(row) == F::Assign
                && history.keys_of(row).is_some_and(|keys| keys.contains(self.name));
            let rewinds = is_assigned && seeks(history, row);
            let own = match offsets {
                Some((lowest, highest)) => {
                    Some((zones.of_offset(lowest), zones.of_offset(highest)))
                }
                None if rewinds => Some((0, 0)),
                None if is_assigned || writes_count(history.f(row)) => Some((self.now, self.now)),
                None => places.get(&process).map(|zone| (*zone, *zone)),
            };
            places.extend(own.map(|(_, last)| (process, last)));
            all.push(Placed {
                row,
                process,
                offsets,
                zones: own,
                is_for_all: rewinds || is_shared(row),
            });
        }
        all
    }

    fn mark_landmarks(&self, all: &mut [Placed]) {
        let history = self.history;
        let shown = || all.iter().enumerate().filter_map(|(at, one)| Some((at, one, one.offsets?)));
        let is_send = |one: &Placed| writes_count(history.f(one.row));
        let polls = || shown().filter(|(_, one, _)| !is_send(one));
        let ok_polls = || polls().filter(|(_, one, _)| history.kind(one.row) == Kind::Ok);
        let is_unplaced = |mop| matches!(mop, MopRef::Send { offset: None, .. });
        // Lag counts from the first offset that is shown, and a send without one hides those before it.
        let showing = || shown().filter(|(_, one, _)| history.kind(one.row) != Kind::Fail);
        let ends = [
            showing().next(),
            showing().find(|(_, one, _)| !history.mops(one.row).any(is_unplaced)),
            shown().filter(|(_, one, _)| is_send(one)).min_by_key(|(.., (lowest, _))| *lowest),
            ok_polls().min_by_key(|(.., (_, highest))| Reverse(*highest)),
        ];
        let mut marks = Vec::from_iter(ends.into_iter().flatten().map(|(at, ..)| at));
        // Final reads come when the last zone has been written, or else far behind the end of the log.
        let is_late = |one: &Placed| {
            self.now + 1 == self.windows.zones.len()
                || one.zones.is_some_and(|(home, _)| home + 1 < self.now)
        };
        let late = FxHashSet::from_iter(
            polls().filter(|(_, one, _)| is_late(one)).map(|(_, one, _)| one.process),
        );
        let mut spans = BTreeMap::<(u32, bool), [(i64, usize); 2]>::new();
        for (at, one, (lowest, highest)) in
            polls().filter(|(_, one, _)| late.contains(&one.process))
        {
            let own = [(lowest, at), (highest, at)];
            let [low, high] =
                spans.entry((one.process, history.kind(one.row) == Kind::Ok)).or_insert(own);
            (*low, *high) = (own[0].min(*low), own[1].max(*high));
        }
        marks.extend(spans.into_values().flatten().map(|(_, at)| at));
        marks.into_iter().for_each(|at| all[at].is_for_all = true);
    }
}

/// What a window has been dealt, while its slices are read.
#[derive(Default)]
pub(super) struct Gathered {
    /// [Coded](coded), for each row that was dealt.
    zones: Vec<i32>,
    gaps: Vec<(u32, usize)>,
    digests: Vec<i64>,
}

impl Gathered {
    /// Adds a [text](Dealt::text). Returns nothing if it is damaged.
    pub(super) fn read(&mut self, mut text: Reader<'_>) -> Option<()> {
        for _ in 0..text.count()? {
            self.gaps.push((u32::try_from(text.count()?).ok()?, text.count()?));
        }
        let mut digest = 0i64;
        for _ in 0..text.count()? {
            digest = digest.wrapping_add(text.int()?);
            self.digests.push(digest);
        }
        let mut zone = 0i64;
        while !text.is_empty() {
            zone = zone.checked_add(text.int()?)?;
            self.zones.push(i32::try_from(zone).ok()?);
        }
        Some(())
    }

    /// The window of these rows, which have these numbers in the whole history. Those in `cited` were not dealt to it.
    pub(super) fn window<'d>(
        self,
        (all, at): (&'d Windows, usize),
        (history, numbers): (&History, &[u32]),
        cited: &FxHashSet<usize>,
    ) -> Option<Window<'d>> {
        let mut zones = self.zones.into_iter();
        let home =
            |row: usize| if cited.contains(&row) { Some(None) } else { zones.next().map(Some) };
        let coded: Vec<Option<i32>> = (0..history.len()).map(home).collect::<Option<_>>()?;
        let mut homes = Vec::from_iter(
            coded.iter().map(|zone| zone.map(|zone| zone.max(!zone).cast_unsigned())),
        );
        let (mut before_gaps, mut after_gaps) = (FxHashSet::default(), FxHashSet::default());
        // By process, its last completion that was dealt, unless a gap has followed.
        let mut lasts = FxHashMap::<u32, Option<usize>>::default();
        let mut gaps = self.gaps.into_iter().peekable();
        for row in history.client_rows(|_| true, Kind::is_completion) {
            while let Some((process, _)) = gaps.next_if(|(_, gap)| *gap <= numbers[row] as usize) {
                before_gaps.extend(lasts.insert(process, None).flatten());
            }
            let Some(Process::Client(process)) = history.process(row) else { continue };
            match lasts.get(&process) {
                Some(None) => _ = after_gaps.insert(row),
                Some(Some(last)) if coded[row].is_some_and(i32::is_negative) => {
                    homes[row] = homes[*last]
                }
                _ => {}
            }
            lasts.extend(homes[row].map(|_| (process, Some(row))));
        }
        before_gaps.extend(gaps.filter_map(|(process, _)| lasts.remove(&process).flatten()));
        let (digests, refusal) = (self.digests, OnceLock::new());
        Some(Window { all, at, homes, before_gaps, after_gaps, digests, refusal })
    }
}
