//! The first stage: deals the operations of a piece to the shards that need them.
//!
//! A rule about a topic-partition must come to the same result without the other rows. So a shard gets
//! - the successful sends to its topic-partitions;
//! - all other operations of each client that ever uses one of them;
//! - everything that a client does if that [bears](Bearing) on any topic-partition, as membership of a group does;
//! - the rows of the nemesis and the cluster, and the operations that are not whole within one piece;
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
    /// The position of its client within the piece.
    client: u32,
    is_plain_send: bool,
    is_for_all: bool,
    is_for_join: bool,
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
        let reach = &reaches[route.client as usize];
        if route.is_plain_send && !reach.has_sends {
            for row in operation(from.history, row) {
                each_key(from.history, row, |key| shards.push(from.keys[key.index()].1));
            }
            shards.sort_unstable();
            shards.dedup();
        } else {
            shards.extend(reach.shards.clone());
        }
        // Every operation is somewhere, since it may be part of a cycle.
        if (route.is_for_join || shards.is_empty()) && shards.last() != Some(&self.shards()) {
            shards.push(self.shards());
        }
    }

    /// The route of each row, and the reach of each client.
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
        let (mut places, mut sorts) = (FxHashMap::default(), FxHashSet::default());
        let mut clients: Vec<(Option<Process>, Conduct, Range<u32>)> = Vec::new();
        for row in history.last_rows(|_| true) {
            let (own, kind, process) =
                (traits.of_operation(history, row), history.kind(row), history.process(row));
            let client = *places.entry(process).or_insert_with(|| {
                clients.push((process, Conduct::default(), 0..0));
                u32::try_from(clients.len() - 1).unwrap_or(u32::MAX)
            });
            let (_, conduct, ids) = &mut clients[client as usize];
            *conduct = conduct.and(Conduct::of(own, kind));
            for row in operation(history, row) {
                each_key(history, row, |key| {
                    *ids = hull(ids, &(from.keys[key.index()].0..from.keys[key.index()].0 + 1))
                });
                assigned.at(history, row).into_iter().for_each(|named| *ids = hull(ids, named));
            }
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
                client,
                is_plain_send: kind == Kind::Ok && own.bearing == Bearing::Records,
                is_for_all: sorts.insert((sort, own.sort, if has_hosts { client } else { 0 })),
                is_for_join: own.ends_producer || took > Some(stuck),
            };
            (routes[invoked], routes[row]) = (route, route);
        }
        extremes(history)
            .flat_map(|row| operation(history, row))
            .for_each(|row| routes[row].is_for_all = true);
        let reach = |(process, conduct, ids): (Option<Process>, Conduct, Range<u32>)| {
            let lasting = if let Some(Process::Client(process)) = process {
                self.lasting.get(&process)
            } else {
                None
            };
            lasting.cloned().unwrap_or_else(|| self.reach(conduct, &ids))
        };
        (routes, clients.into_iter().map(reach).collect())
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
