//! From the outlines of all pieces to the plan: whether a history can be divided, and which shard gets what.

use super::Undivided;
use super::outline::{Client, MALFORMED, Outline, UNTIMED};
use crate::observations::{self, Bearing, Details, Division, FaultTimeline, hull};
use crate::options::{Model, Options};
use indexmap::IndexSet;
use perjury_history::{Event, Header, HistoryBuilder, Part, Scalar};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::ops::Range;
use std::sync::OnceLock;

pub(super) const INCOMPLETE: &str = "its files are not all the parts of one history";

/// Shards are not worth it if together they take this many times the memory of the whole.
const OVERLAP_MAX: u64 = 4;
/// About how many bytes each shard takes for every topic-partition, its own or not.
const KEY_BYTES: u64 = 1_200;

/// How many shards a history gets.
#[derive(Debug, Clone, Copy)]
pub enum Shards {
    /// This many, or fewer where topic-partitions are few or differ in size.
    UpTo(NonZeroU32),
    /// As many as it takes for each to be checked in about this many bytes.
    Within(u64),
    /// The same, but a topic-partition that is too large for that gets a shard of its own, if this is much smaller than the whole.
    WithinOrAlone(u64),
}

/// How a history is checked in stages. All its tasks need it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Plan {
    pub(super) header: Header,
    /// How many bytes of a torn line were dropped.
    pub(super) torn: Option<u64>,
    pub(super) division: Division,
    /// By their ids.
    pub(super) keys: Vec<Scalar>,
    /// The greatest of any operation.
    bearing: Bearing,
    /// The shards of each client that spans pieces.
    pub(super) lasting: BTreeMap<u32, Reach>,
    /// How many events each piece has, by its first row.
    pub(super) pieces: BTreeMap<usize, usize>,
    notes: Vec<Event>,
    end: Option<i64>,
    /// The budgets of the options that decide which rows matter.
    pub(super) stuck_ms: Option<u64>,
    pub(super) delivery_ms: Option<u64>,
    #[serde(skip)]
    tables: OnceLock<(FxHashMap<Scalar, u32>, FaultTimeline)>,
}

/// Where the operations of a client go.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Reach {
    pub(super) shards: Range<u32>,
    /// Whether its successful sends go there too, and not only to the shards of their records.
    pub(super) has_sends: bool,
}

impl Plan {
    /// The header of the history.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// How many shards there are. They count from 0, and the join has this number.
    pub fn shards(&self) -> u32 {
        self.division.shards
    }

    /// The id of each key, and when faults were.
    pub(super) fn tables(&self) -> &(FxHashMap<Scalar, u32>, FaultTimeline) {
        self.tables.get_or_init(|| {
            let mut notes = HistoryBuilder::default();
            self.notes.iter().for_each(|note| notes.push(note));
            let (_, mut around) = observations::read(&notes.finish(), &Options::default());
            around.end = self.end;
            (self.keys.iter().cloned().zip(0..).collect(), around)
        })
    }

    /// The shards of the topic-partitions with these ids.
    pub(super) fn owners(&self, ids: &Range<u32>) -> Range<u32> {
        let owner = |id: u32| self.division.owners[id as usize];
        if ids.is_empty() { 0..0 } else { owner(ids.start)..owner(ids.end - 1) + 1 }
    }

    /// Where the operations of a client go that behaves like this, and uses the topic-partitions with these ids.
    pub(super) fn reach(&self, bearing: Bearing, ids: &Range<u32>) -> Reach {
        // Any consumer may be a member of a group, and whatever it does keeps the group alive.
        let has_sends = self.bearing == Bearing::Others && bearing > Bearing::Records;
        let is_everywhere = has_sends || bearing >= Bearing::Anything;
        Reach {
            shards: if is_everywhere { 0..self.shards() + 1 } else { self.owners(ids) },
            has_sends,
        }
    }
}

/// What is known of a client that later pieces may have.
#[derive(Debug, Default)]
struct Known {
    bearing: Bearing,
    ids: Range<u32>,
    /// What it assigned before anybody used it.
    unused: BTreeSet<Scalar>,
    bytes: u64,
    spans_pieces: bool,
}

/// A set of processes. A long run has millions, with numbers that are close together.
#[derive(Debug, Default)]
struct Processes(FxHashMap<u32, u64>);

impl Processes {
    fn has(&self, process: u32) -> bool {
        self.0.get(&(process / 64)).is_some_and(|bits| bits >> (process % 64) & 1 == 1)
    }

    fn add(&mut self, process: u32) {
        *self.0.entry(process / 64).or_default() |= 1 << (process % 64);
    }
}

/// Takes the outlines of the pieces of a history in order, and makes its [`Plan`].
#[derive(Debug, Default)]
pub struct Planner {
    header: Option<Header>,
    /// Where the latest piece belongs. The pieces of one file have the same number.
    part: Part,
    torn: Option<u64>,
    events: usize,
    end: Option<i64>,
    notes: Vec<Event>,
    details: Details,
    bearing: Bearing,
    keys: IndexSet<Scalar>,
    /// For each key, its memory.
    partitions: Vec<u64>,
    pieces: BTreeMap<usize, usize>,
    /// The ids of the keys of each piece, and the memory for its operations.
    passing: Vec<(Range<u32>, u64)>,
    seen: Processes,
    retired: Processes,
    /// The function of each process's open operation.
    unended: FxHashMap<u32, String>,
    clients: BTreeMap<u32, Known>,
}

fn require(holds: bool, why: &str) -> Result<(), Undivided> {
    holds.then_some(()).ok_or_else(|| Undivided(why.to_owned()))
}

fn only(id: usize) -> Range<u32> {
    u32::try_from(id).map_or(0..0, |id| id..id + 1)
}

impl Planner {
    /// Adds the next piece.
    ///
    /// # Errors
    /// When the history has to be checked whole.
    pub fn add(&mut self, mut outline: Outline) -> Result<(), Undivided> {
        outline.obstacle.take().map_or(Ok(()), |why| Err(Undivided(why)))?;
        let part = outline.header.part.take();
        let is_first = self.header.is_none();
        let header = self.header.get_or_insert_with(|| outline.header.clone());
        let is_next = part.map_or(is_first, |part| {
            let is_adjacent = part.first == self.events as u64;
            match part.number.checked_sub(self.part.number) {
                Some(0) => is_adjacent,
                // A file without events has no first index to check.
                Some(1) => !is_first && (is_adjacent || outline.events == 0),
                _ => false,
            }
        });
        require(
            is_next
                && (&header.started, header.seed) == (&outline.header.started, outline.header.seed),
            INCOMPLETE,
        )?;
        self.torn = outline.torn.or(self.torn);
        self.part = part.unwrap_or_default();
        let Some((from, to)) = outline.times else { return Ok(()) };
        require(self.end.replace(to) <= Some(from), UNTIMED)?;
        let mut ids = 0..0;
        for partition in std::mem::take(&mut outline.partitions) {
            let (id, _) = self.keys.insert_full(partition.key);
            self.partitions.resize(self.keys.len(), 0);
            self.partitions[id] += partition.bytes;
            ids = hull(&ids, &only(id));
        }
        self.pieces.insert(self.events, outline.events);
        self.events += outline.events;
        self.notes.append(&mut outline.notes);
        (self.details, self.bearing) =
            (self.details.and(outline.details), self.bearing.max(outline.bearing));
        self.passing.push((ids, outline.bytes));
        self.follow(outline)?;
        require(self.events < u32::MAX as usize, "it has too many events")
    }

    /// Follows the clients into a piece.
    fn follow(&mut self, outline: Outline) -> Result<(), Undivided> {
        let Outline { processes, begun, unended, clients, .. } = outline;
        for (process, f) in begun {
            require(self.unended.remove(&process) == Some(f), MALFORMED)?;
        }
        let mut listed: FxHashMap<u32, Client> =
            clients.into_iter().map(|client| (client.process, client)).collect();
        for (process, is_retired) in processes {
            require(!self.retired.has(process) && !self.unended.contains_key(&process), MALFORMED)?;
            let (client, spans_pieces) = (listed.remove(&process), self.seen.has(process));
            self.seen.add(process);
            if is_retired {
                self.retired.add(process);
            }
            if !spans_pieces && (is_retired || client.is_none()) {
                continue;
            }
            let is_unlisted =
                client.is_none() || (spans_pieces && !self.clients.contains_key(&process));
            let (known, client) =
                (self.clients.entry(process).or_default(), client.unwrap_or_default());
            known.bearing = known.bearing.max(client.bearing);
            if is_unlisted {
                known.bearing = known.bearing.max(Bearing::Anything);
            }
            (known.bytes, known.spans_pieces) = (known.bytes + client.bytes, spans_pieces);
            for key in client.keys {
                match self.keys.get_index_of(&key) {
                    Some(id) => known.ids = hull(&known.ids, &only(id)),
                    None => drop(known.unused.insert(key)),
                }
            }
        }
        self.unended.extend(unended);
        Ok(())
    }

    /// The header of the history, once a piece was added.
    pub fn header(&self) -> Option<&Header> {
        self.header.as_ref()
    }

    /// The plan for a check with these options.
    ///
    /// # Errors
    /// When the history has to be checked whole.
    pub fn plan(&self, options: &Options, shards: Shards) -> Result<Plan, Undivided> {
        require(!self.part.goes_on, INCOMPLETE)?;
        let is_kafka = options.model.is_none_or(|model| model == Model::Kafka);
        require(is_kafka && !self.keys.is_empty(), "it is not checked as one of Kafka")?;
        let has_twin = |key: &Scalar| {
            key.as_int().is_some_and(|int| self.keys.contains(&Scalar::from(int.to_string())))
        };
        require(
            !self.keys.iter().any(has_twin),
            "it names a topic-partition both by a number and by a text",
        )?;
        let mut plan = Plan {
            header: self.header.clone().unwrap_or_default(),
            division: Division {
                is_ordered: true,
                events: self.events,
                details: self.details,
                ..Division::default()
            },
            keys: self.keys.iter().cloned().collect(),
            bearing: self.bearing,
            lasting: BTreeMap::new(),
            pieces: self.pieces.clone(),
            notes: self.notes.clone(),
            end: self.end,
            torn: self.torn,
            stuck_ms: options.budgets.stuck_ms,
            delivery_ms: options.budgets.delivery_ms,
            tables: OnceLock::new(),
        };
        match shards {
            Shards::UpTo(count) => drop(self.divide(&mut plan, count.get().into())),
            Shards::Within(bytes) => self.fit(&mut plan, bytes.max(1), false)?,
            Shards::WithinOrAlone(bytes) => self.fit(&mut plan, bytes.max(1), true)?,
        }
        let lasting = self.clients.iter().filter(|(_, known)| known.spans_pieces);
        plan.lasting =
            lasting.map(|(process, known)| (*process, self.reach(&plan, known))).collect();
        Ok(plan)
    }

    fn reach(&self, plan: &Plan, known: &Known) -> Reach {
        let later = known.unused.iter().filter_map(|key| self.keys.get_index_of(key));
        plan.reach(known.bearing, &later.fold(known.ids.clone(), |ids, id| hull(&ids, &only(id))))
    }

    /// Divides the history into ever more shards, until each is small enough.
    fn fit(&self, plan: &mut Plan, bytes: u64, may_exceed: bool) -> Result<(), Undivided> {
        let whole: u64 = self.divide(plan, 1).iter().sum();
        let mut count = whole.div_ceil(bytes);
        loop {
            let loads = self.divide(plan, count);
            require(
                loads.iter().sum::<u64>() <= OVERLAP_MAX * whole,
                "its topic-partitions share too many operations",
            )?;
            let fits = |(load, keys): (&u64, &[u32])| {
                *load <= bytes || (may_exceed && keys.len() == 1 && *load <= whole / 4 * 3)
            };
            if loads.iter().zip(plan.division.owners.chunk_by(u32::eq)).all(fits) {
                return Ok(());
            }
            require(
                count < 2 * self.keys.len() as u64,
                "one of its topic-partitions is too large by itself",
            )?;
            count += count.div_ceil(8);
        }
    }

    /// Gives each shard a range of ids, so that topic-partitions that are used at the same time stay together. Returns about how much
    /// memory each shard takes.
    fn divide(&self, plan: &mut Plan, count: u64) -> Vec<u64> {
        let total: u64 = self.partitions.iter().sum();
        let (mut loads, mut before, mut last) = (Vec::<u64>::new(), 0, None);
        let Division { shards, owners, .. } = &mut plan.division;
        (*shards, *owners) = (0, Vec::new());
        for bytes in &self.partitions {
            let place = u128::from(before + bytes / 2) * u128::from(count) / u128::from(total);
            if last.replace(place) != Some(place) {
                loads.push(KEY_BYTES * self.keys.len() as u64);
                *shards += 1;
            }
            owners.push(*shards - 1);
            loads[*shards as usize - 1] += bytes;
            before += bytes;
        }
        let consumer = Bearing::Client;
        let mut used = vec![0; loads.len()];
        for (ids, bytes) in &self.passing {
            let Range { start, end } = plan.reach(consumer, ids).shards;
            used.iter_mut().take(end as usize).skip(start as usize).for_each(|used| *used += bytes);
        }
        let everywhere = self.clients.values().filter(|known| known.bearing >= Bearing::Anything);
        let everywhere: u64 = everywhere.map(|known| known.bytes).sum();
        let all: u64 = self.passing.iter().map(|(_, bytes)| bytes).sum();
        loads.into_iter().zip(used).map(|(own, used)| own + all.min(used + everywhere)).collect()
    }
}
