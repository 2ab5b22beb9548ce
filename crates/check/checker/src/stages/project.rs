//! The first stage: deals the operations of a piece to the shards that need them.
//!
//! A rule about a topic-partition must come to the same result without the other rows. So a shard gets
//! - the successful sends to its topic-partitions;
//! - all other operations of a client during each *stint*, from one assign to the next, in which it uses one of them. Its first and last stint
//!   in a piece count as using all that it ever does;
//! - but of a run of successful polls that return nothing of its own, only those that show for how long the client went without: the last,
//!   and the first and the last within each period of the delivery budget;
//! - everything that a client does if that [bears](Bearing) on any topic-partition, as membership of a group does;
//! - the rows of the nemesis and the cluster, crashes, and the operations that are not whole within one piece;
//! - *samples*: the first operation of each sort in the piece, so that what holds if any row says so holds in every shard.

use super::plan::Reach;
use super::runs::Runs;
use super::slices::{Source, Writer, text_of};
use super::{Plan, StageError};
use crate::facts::counts;
use crate::facts::survey::Survey;
use crate::observations::{
    self, Bearing, ByExtra, Field, Op, Recording, each_key, has_data, hull, is_client, topic,
};
use crate::options::Options;
use crate::rules::{delivery_limit, stuck_limit};
use perjury_history::{Extra, History, KeyId, Kind, MopRef, Payload, Process, Scalar};
use rustc_hash::{FxHashMap, FxHashSet};
use std::ops::Range;

/// An assign of more topic-partitions is cut down for each shard.
const SHORT_LIST_MAX: usize = 16;

/// Where an operation goes. It is kept at the operation's last row.
#[derive(Debug, Clone, Copy, Default)]
struct Route {
    /// The position of its stint within the piece, and that of the stint that it ends.
    stints: [u32; 2],
    /// The last row of its client's next operation.
    next: u32,
    is_plain_send: bool,
    /// Whether it is a plain poll between two others of the same period, with only plain sends in between.
    is_inner_poll: bool,
    is_for_all: bool,
    is_for_join: bool,
}

/// What one client has done so far.
#[derive(Default)]
struct Client {
    bearing: Bearing,
    /// The ids of all its keys.
    ids: Range<u32>,
    /// The position of its last stint, and the last row of its last operation.
    stint: usize,
    row: Option<usize>,
    /// The row and the period of its last plain poll, and whether another came before in that period. Only plain sends have followed.
    poll: Option<(usize, i64, bool)>,
}

impl Client {
    /// Links an operation to those before it. It has a period if it is a plain poll.
    #[inline]
    fn link(&mut self, routes: &mut [Route], row: usize, period: Option<i64>) {
        if let Some(before) = self.row.replace(row) {
            routes[before].next = u32::try_from(row).unwrap_or(u32::MAX);
        }
        if !routes[row].is_plain_send {
            let before = self.poll.filter(|(_, own, _)| Some(*own) == period);
            before.into_iter().for_each(|(poll, _, follows)| routes[poll].is_inner_poll = follows);
            self.poll = period.map(|period| (row, period, before.is_some()));
        }
    }
}

/// What the clients of a piece do.
#[derive(Default)]
struct Clients {
    all: FxHashMap<Option<Process>, Client>,
    /// The process of each stint, and the ids of its keys unless it is the first.
    stints: Vec<(Option<Process>, Option<Range<u32>>)>,
}

impl Clients {
    /// Adds the operation with this last row, and returns its client and its [stints](Route::stints).
    #[inline]
    fn follow(
        &mut self,
        history: &Recording<'_>,
        row: usize,
        own: Bearing,
        ids: &Range<u32>,
    ) -> (&mut Client, [u32; 2]) {
        let process = history.process(row);
        let client = self.all.entry(process).or_insert_with(|| {
            self.stints.push((process, None));
            Client { stint: self.stints.len() - 1, ..Client::default() }
        });
        let Client { bearing, ids: ever, stint, .. } = client;
        let before = *stint;
        if history.begins_stint(row) {
            *stint = self.stints.len();
            self.stints.push((process, Some(0..0)));
        }
        (*bearing, *ever) = (own.max(*bearing), hull(ever, ids));
        self.stints[*stint].1.iter_mut().for_each(|used| *used = hull(used, ids));
        let stints = [*stint, before].map(|at| u32::try_from(at).unwrap_or(u32::MAX));
        (client, stints)
    }

    fn reaches(self, plan: &Plan) -> Vec<Reach> {
        let reach = |(at, (process, ids)): (usize, (Option<Process>, Option<Range<u32>>))| {
            let Client { bearing, ids: ever, stint: last, .. } = &self.all[&process];
            let lasting = if let Some(Process::Client(process)) = process {
                plan.lasting.get(&process)
            } else {
                None
            };
            let all = lasting.cloned().unwrap_or_else(|| plan.reach(*bearing, ever));
            // Only a client that matters everywhere goes to the join.
            let own = ids.filter(|_| at != *last && !all.shards.contains(&plan.shards()));
            own.map_or(all, |ids| Reach { shards: plan.owners(&ids), has_sends: false })
        };
        self.stints.into_iter().enumerate().map(reach).collect()
    }
}

impl Plan {
    /// Makes the slices of a piece, one for each shard and a last one for the join. Each goes to `keep` before the next is made.
    ///
    /// # Errors
    /// When the plan was not made of this piece.
    pub fn project<T>(
        &self,
        piece: &History,
        mut keep: impl FnMut(u32, Vec<u8>) -> T,
    ) -> Result<Vec<T>, StageError> {
        if piece.is_empty() {
            return Ok((0..=self.shards()).map(|shard| keep(shard, Vec::new())).collect());
        }
        let mut kept = Vec::new();
        self.deal(piece, &mut |shard, slice| kept.push(keep(shard, slice)))
            .ok_or(StageError::Changed)?;
        Ok(kept)
    }

    fn deal(&self, piece: &History, keep: &mut dyn FnMut(u32, Vec<u8>)) -> Option<()> {
        let first = usize::try_from(piece.first()).ok()?;
        self.pieces.get(&first).filter(|events| **events == piece.len())?;
        let ((ids, around), (history, _)) =
            (self.tables(), &observations::read(piece, &Options::default()));
        let keys = (0..).take(piece.keys_len()).map(|id| ids.get(piece.key(KeyId(id))));
        let keys: Vec<(u32, u32)> = keys
            .map(|id| id.map(|id| (*id, self.division.owners[*id as usize])))
            .collect::<Option<_>>()?;
        let from = Source { history, keys: &keys, runs: &Runs::default() };
        let (mut routes, reaches) = self.routes(&from);
        let survey = Survey::of(history, around);
        let for_join =
            |row: usize| operation(piece, row).for_each(|row| routes[row].is_for_join = true);
        let points =
            counts::points(self.division.events).filter_map(|number| number.checked_sub(first));
        points.filter(|row| *row < piece.len()).for_each(for_join);
        let survey = serde_json::to_vec(&survey).ok()?;
        let (mut rows, mut shards) =
            (vec![Vec::<u32>::new(); self.shards() as usize + 1], Vec::new());
        for (row, small) in (0..piece.len()).zip(0..) {
            self.shards_of(
                &from,
                piece.pair(row).map_or(row, |other| other.max(row)),
                (&routes, &reaches),
                &mut shards,
            );
            shards.drain(..).for_each(|shard| rows[shard as usize].push(small));
        }
        let extras = ByExtra::new(history, |extra| (text_of(extra), self.listed_owners(extra)));
        for (shard, rows) in (0..).zip(rows) {
            let mut slice = Writer::default();
            [shard as usize, first, piece.len()].into_iter().for_each(|count| slice.count(count));
            slice.text(if shard == self.shards() { &survey } else { &[] });
            write_rows(&mut slice, (&from, &extras), &rows, (first, shard))?;
            keep(shard, slice.bytes);
        }
        Some(())
    }

    /// For each name in a long list, the only shard that needs it. Every shard needs what may name a whole topic.
    fn listed_owners(&self, extra: &Extra) -> Option<Vec<Option<u32>>> {
        let Payload::Keys(keys) = &extra.payload else { return None };
        let owner = |key: &Scalar| {
            let id = self
                .tables()
                .0
                .get(key)
                .filter(|_| !matches!(key, Scalar::Str(name) if topic(name) == &**name))?;
            Some(self.division.owners[*id as usize])
        };
        (keys.len() > SHORT_LIST_MAX).then(|| keys.iter().map(owner).collect())
    }

    fn shards_of(
        &self,
        from: &Source<'_>,
        row: usize,
        (routes, reaches): (&[Route], &[Reach]),
        shards: &mut Vec<u32>,
    ) {
        let route = routes[row];
        if route.is_for_all {
            return shards.extend(0..=self.shards());
        }
        let reach = &reaches[route.stints[0] as usize];
        let mut add_owners = |row: usize| {
            for row in operation(from.history, row) {
                each_key(from.history, row, |key| shards.push(from.keys[key.index()].1));
            }
        };
        if route.is_plain_send && !reach.has_sends {
            add_owners(row);
        } else if route.is_inner_poll && !reach.shards.contains(&self.shards()) {
            // Up to the next poll, it is the last one before each of these.
            let next = |at: &usize| {
                (*at == row || routes[*at].is_plain_send).then_some(routes[*at].next as usize)
            };
            std::iter::successors(Some(row), next).for_each(add_owners);
        } else {
            shards.extend(reach.shards.clone());
            if route.stints[0] != route.stints[1] {
                shards.extend(reaches[route.stints[1] as usize].shards.clone());
            }
        }
        shards.sort_unstable();
        shards.dedup();
        // Every operation is somewhere, since it may be part of a cycle.
        if shards.is_empty() {
            shards.push(u32::try_from(row).unwrap_or(0) % self.shards());
        }
        if route.is_for_join && shards.last() != Some(&self.shards()) {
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
        let period = delivery_limit(self.delivery_ms.or(history.budgets().delivery_ms)).max(1);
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
            let (client, stints) = clients.follow(history, row, own.bearing, &ids);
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
            routes[row] = Route {
                next: 0,
                is_inner_poll: false,
                stints,
                is_plain_send: kind == Kind::Ok && own.bearing == Bearing::Records,
                is_for_all: history.is_last_crash(row)
                    || sorts.insert((sort, own.sort, process.filter(|_| has_hosts))),
                is_for_join: own.ends_producer || took > Some(stuck),
            };
            client.link(
                &mut routes,
                row,
                history
                    .time(invoked)
                    .filter(|_| is_plain_poll(history, row))
                    .map(|time| time.div_euclid(period)),
            );
        }
        extremes(history)
            .flat_map(|row| operation(history, row))
            .for_each(|row| routes[row].is_for_all = true);
        (routes, clients.reaches(self))
    }
}

/// The text of each extra, and for a long list the only shard that needs each name.
type Extras = ByExtra<(Vec<u8>, Option<Vec<Option<u32>>>)>;

/// Appends these rows of a piece, which begins at the row `first`, as a shard sees them.
fn write_rows(
    slice: &mut Writer,
    (from, extras): (&Source<'_>, &Extras),
    rows: &[u32],
    (first, shard): (usize, u32),
) -> Option<()> {
    let (history, rows) = (from.history, || rows.iter().map(|row| *row as usize));
    let polled = rows().flat_map(|row| history.polled(row));
    let runs = &Runs::of(polled.filter(|records| from.keys[records.key.index()].1 == shard));
    let from = &Source { runs, ..*from };
    slice.runs(from);
    for row in rows() {
        let extra = match extras.at(history, row) {
            Some((_, Some(owners))) if history.op(row) == Op::Assign => {
                &own_list(history, row, owners, shard)?
            }
            other => other.map_or(&[][..], |(text, _)| text),
        };
        slice.row(from, (row, first + row), extra, shard);
    }
    Some(())
}

/// The extra of an assign, without the topic-partitions of other shards. The first stays, so that the list is not empty.
fn own_list(piece: &History, row: usize, owners: &[Option<u32>], shard: u32) -> Option<Vec<u8>> {
    let (Extra { error, ext, .. }, keys) = piece.extra(row).zip(piece.keys_of(row))?;
    let own =
        (0..keys.len()).filter(|at| *at == 0 || owners[*at].is_none_or(|owner| owner == shard));
    let payload = Payload::Keys(own.map(|at| keys[at].clone()).collect());
    Some(text_of(&Extra { payload, error: error.clone(), ext: ext.clone() }))
}

/// Whether this row completes a successful poll that does nothing else.
fn is_plain_poll(history: &Recording<'_>, row: usize) -> bool {
    let is_answered = history.mops(row).len() > 0
        && history.mops(row).all(|mop| matches!(mop, MopRef::Poll(Some(_))));
    history.op(row) == Op::Poll && history.kind(row) == Kind::Ok && is_answered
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
