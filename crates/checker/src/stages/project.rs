//! The first stage: deals the operations of a piece to the shards that need them.
//!
//! A rule about a topic-partition must come to the same result without the other rows. So a shard gets
//! - the successful sends to its topic-partitions;
//! - all other operations of a client during each *stint*, from one assign to the next, in which it uses one of them. Its first and last stint
//!   in a piece count as using all that it ever does;
//! - everything that a client does if that [bears](Bearing) on any topic-partition, as membership of a group does;
//! - the rows of the nemesis and the cluster, crashes, and the operations that are not whole within one piece;
//! - *samples*: the first operation of each sort in the piece, so that what holds if any row says so holds in every shard.

use super::outline::Conduct;
use super::plan::Reach;
use super::slices::{Source, Writer, text_of};
use super::{Plan, StageError};
use crate::facts::counts;
use crate::facts::survey::Survey;
use crate::observations::{
    self, Bearing, ByExtra, Field, Message, Recording, each_key, has_data, hull, is_client,
};
use crate::options::Options;
use crate::rules::stuck_limit;
use perjury_history::{History, KeyId, Kind, MopRef, Payload, Process};
use rustc_hash::{FxHashMap, FxHashSet};
use std::ops::Range;

/// Where a row goes.
#[derive(Debug, Clone, Copy, Default)]
struct Route {
    /// The position of its stint within the piece, and that of the stint that it ends.
    stints: [u32; 2],
    is_plain_send: bool,
    is_for_all: bool,
    is_for_join: bool,
}

/// What the clients of a piece do.
#[derive(Default)]
struct Clients {
    /// For each process its conduct, the ids of all its keys, and the position of its last stint.
    all: FxHashMap<Option<Process>, (Conduct, Range<u32>, usize)>,
    /// The process of each stint, and the ids of its keys unless it is the first.
    stints: Vec<(Option<Process>, Option<Range<u32>>)>,
}

impl Clients {
    /// Adds the operation with this last row, and returns its [stints](Route::stints).
    #[inline]
    fn follow(
        &mut self,
        history: &Recording<'_>,
        row: usize,
        own: Conduct,
        ids: &Range<u32>,
    ) -> [u32; 2] {
        let process = history.process(row);
        let (conduct, ever, stint) = self.all.entry(process).or_insert_with(|| {
            self.stints.push((process, None));
            (own, 0..0, self.stints.len() - 1)
        });
        let before = *stint;
        if history.begins_stint(row) {
            *stint = self.stints.len();
            self.stints.push((process, Some(0..0)));
        }
        (*conduct, *ever) = (conduct.and(own), hull(ever, ids));
        self.stints[*stint].1.iter_mut().for_each(|used| *used = hull(used, ids));
        [*stint, before].map(|at| u32::try_from(at).unwrap_or(u32::MAX))
    }

    fn reaches(self, plan: &Plan) -> Vec<Reach> {
        let reach = |(at, (process, ids)): (usize, (Option<Process>, Option<Range<u32>>))| {
            let (conduct, ever, last) = &self.all[&process];
            let lasting = if let Some(Process::Client(process)) = process {
                plan.lasting.get(&process)
            } else {
                None
            };
            let all = lasting.cloned().unwrap_or_else(|| plan.reach(*conduct, ever));
            // Only a client that matters everywhere goes to the join.
            let own = ids.filter(|_| at != *last && !all.shards.contains(&plan.shards()));
            own.map_or(all, |ids| Reach { shards: plan.owners(&ids), has_sends: false })
        };
        self.stints.into_iter().enumerate().map(reach).collect()
    }
}

impl Plan {
    /// The slices of a piece: one for each shard, and a last one for the join.
    ///
    /// # Errors
    /// When the plan was not made of this piece.
    pub fn project(&self, piece: &History) -> Result<Vec<Vec<u8>>, StageError> {
        let mut slices: Vec<Writer> = (0..=self.shards()).map(|_| Writer::default()).collect();
        if !piece.is_empty() {
            self.deal(piece, &mut slices).ok_or(StageError::Changed)?;
        }
        Ok(slices.into_iter().map(|slice| slice.bytes).collect())
    }

    fn deal(&self, piece: &History, slices: &mut [Writer]) -> Option<()> {
        let first = usize::try_from(piece.first()).ok()?;
        let (all, by_key) =
            &self.pieces.get(&first).filter(|known| known.events == piece.len())?.open;
        let ((ids, around), (history, _)) =
            (self.tables(), &observations::read(piece, &Options::default()));
        let keys = (0..).take(piece.keys_len()).map(|id| ids.get(piece.key(KeyId(id))));
        let keys: Vec<(u32, u32)> = keys
            .map(|id| id.map(|id| (*id, self.division.owners[*id as usize])))
            .collect::<Option<_>>()?;
        let from =
            Source { history, keys: &keys, has_details: piece.record_metas().next().is_some() };
        let (mut routes, reaches) = self.routes(&from);
        let mut survey = Survey::of(history, around, |key| {
            key.map_or(*all, |key| by_key.get(key).copied().unwrap_or(0))
        });
        survey.sends.thin(history, around);
        let mut for_join =
            |row: usize| operation(piece, row).for_each(|row| routes[row].is_for_join = true);
        survey.renumber(&mut |row| {
            for_join(row);
            first + row
        });
        let points =
            counts::points(self.division.events).filter_map(|number| number.checked_sub(first));
        points.filter(|row| *row < piece.len()).for_each(for_join);
        let survey = serde_json::to_vec(&survey).ok()?;
        for (shard, slice) in (0..).zip(&mut *slices) {
            [shard as usize, first, piece.len()].into_iter().for_each(|count| slice.count(count));
            slice.text(if shard == self.shards() { &survey } else { &[] });
        }
        let (extras, mut shards) = (ByExtra::new(history, text_of), Vec::new());
        for (row, route) in routes.into_iter().enumerate() {
            self.shards_of(&from, row, (route, &reaches), &mut shards);
            let extra = extras.at(history, row).map_or(&[][..], Vec::as_slice);
            shards.drain(..).for_each(|shard| {
                slices[shard as usize].row(&from, (row, first + row), extra, shard)
            });
        }
        Some(())
    }

    fn shards_of(
        &self,
        from: &Source<'_>,
        row: usize,
        (route, reaches): (Route, &[Reach]),
        shards: &mut Vec<u32>,
    ) {
        if route.is_for_all {
            return shards.extend(0..=self.shards());
        }
        let reach = &reaches[route.stints[0] as usize];
        if route.is_plain_send && !reach.has_sends {
            for row in operation(from.history, row) {
                each_key(from.history, row, |key| shards.push(from.keys[key.index()].1));
            }
        } else {
            shards.extend(reach.shards.clone());
            if route.stints[0] != route.stints[1] {
                shards.extend(reaches[route.stints[1] as usize].shards.clone());
            }
        }
        shards.sort_unstable();
        shards.dedup();
        // Every operation is somewhere, since it may be part of a cycle.
        if (route.is_for_join || shards.is_empty()) && shards.last() != Some(&self.shards()) {
            shards.push(self.shards());
        }
    }

    /// The route of each row, and the reach of each stint.
    fn routes(&self, from: &Source<'_>) -> (Vec<Route>, Vec<Reach>) {
        let history = from.history;
        let (traits, has_hosts) = (ByExtra::traits(history), history.says(Field::Host));
        let assigned = ByExtra::new(history, |extra| {
            let Payload::Keys(keys) = &extra.payload else { return 0..0 };
            keys.iter()
                .filter_map(|key| self.tables().0.get(key))
                .fold(0..0, |ids, id| hull(&ids, &(*id..id + 1)))
        });
        let stuck = stuck_limit(self.stuck_ms.or(history.budgets().stuck_ms));
        let mut routes = vec![Route { is_for_all: true, ..Route::default() }; history.len()];
        let (mut clients, mut sorts) = (Clients::default(), FxHashSet::default());
        for row in history.last_rows(|_| true) {
            let (own, kind, process) =
                (traits.of_operation(history, row), history.kind(row), history.process(row));
            let mut ids = 0..0;
            for row in operation(history, row) {
                each_key(history, row, |key| {
                    let (id, _) = from.keys[key.index()];
                    ids = hull(&ids, &(id..id + 1));
                });
                assigned.at(history, row).into_iter().for_each(|named| ids = hull(&ids, named));
            }
            let stints = clients.follow(history, row, Conduct::of(own, kind), &ids);
            let Some(invoked) = history.pair(row) else { continue };
            let has_records = history
                .mops(row)
                .any(|mop| matches!(mop, MopRef::Poll(Some(poll)) if poll.records_len() > 0));
            let has_mops = history.mops(row).len() + history.mops(invoked).len() > 0;
            let sort = u32::from_le_bytes([
                history.f_id(row),
                kind as u8,
                has_records.into(),
                has_mops.into(),
            ]);
            let took = history
                .time(row)
                .zip(history.time(invoked))
                .map(|(to, from)| to.saturating_sub(from));
            let route = Route {
                stints,
                is_plain_send: kind == Kind::Ok && own.bearing == Bearing::Records,
                is_for_all: history.is_last_crash(row)
                    || sorts.insert((sort, own.sort, process.filter(|_| has_hosts))),
                is_for_join: own.ends_producer || took > Some(stuck),
            };
            (routes[invoked], routes[row]) = (route, route);
        }
        extremes(history)
            .flat_map(|row| operation(history, row))
            .for_each(|row| routes[row].is_for_all = true);
        (routes, clients.reaches(self))
    }
}

/// The rows of the operation that has this row.
#[inline]
pub(super) fn operation(history: &History, row: usize) -> impl Iterator<Item = usize> + use<> {
    [row].into_iter().chain(history.pair(row))
}

/// The rows that may be the first, the last or the newest of the history in some way.
fn extremes(history: &Recording<'_>) -> impl Iterator<Item = usize> {
    let of_clients = || (0..history.len()).rev().filter(|row| is_client(history, *row));
    let succeeded =
        of_clients().find(|row| history.kind(*row) == Kind::Ok && has_data(history.f(*row)));
    let newest =
        history.rows_that_may_say(Field::RecordTs).max_by_key(|row| history.record_ts(*row));
    [Some(0), of_clients().next(), succeeded, newest].into_iter().flatten()
}
