//! Exact counts with a bounded list of the most informative cases.

use super::excuse::{Excuse, Need};
use crate::ledger::{OffsetRanges, Spans};
use crate::observations::{Message, Renumber};
use perjury_history::KeyId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Whether anything explains a case. The most informative cases come first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Standing {
    /// No legal behaviour does.
    #[default]
    Sound,
    /// Only something that the history does not say.
    Open(Need),
    /// Something that the history shows.
    Legal,
}

impl Standing {
    /// That of a case with an excuse, which may need something.
    pub(crate) fn excused(need: Option<Need>) -> Self {
        need.map_or(Standing::Legal, Standing::Open)
    }
}

/// How many cases are open, by what they need, in ascending order.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Open(Vec<(Need, u64)>);

impl Open {
    pub(crate) fn add(&mut self, need: Need, cases: u64) {
        match self.0.binary_search_by_key(&need, |(need, _)| *need) {
            Ok(at) => self.0[at].1 += cases,
            Err(at) => self.0.insert(at, (need, cases)),
        }
    }

    /// One case has turned out to be legal.
    pub(crate) fn remove(&mut self, need: Need) {
        self.0
            .iter_mut()
            .filter(|(own, _)| *own == need)
            .for_each(|(_, cases)| *cases = cases.saturating_sub(1));
    }

    pub(crate) fn merge(&mut self, other: &Open) {
        other.iter().for_each(|(need, cases)| self.add(need, cases));
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Need, u64)> {
        self.0.iter().copied().filter(|(_, cases)| *cases > 0)
    }
}

/// Some cases of one topic-partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Spot {
    count: u64,
    /// How many of them came with an offset.
    located: u64,
    offsets: Spans,
}

impl Spot {
    fn merge(&mut self, other: Spot) {
        self.count += other.count;
        self.located += other.located;
        self.offsets.merge(other.offsets);
    }
}

/// Where all cases are: by the id of their topic-partition, the doubtful ones and the sound ones.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Spots(BTreeMap<u32, [Spot; 2]>);

impl Spots {
    pub(crate) fn merge(&mut self, other: Spots) {
        for (key, spots) in other.0 {
            let own = self.0.entry(key).or_default();
            own.iter_mut().zip(spots).for_each(|(own, other)| own.merge(other));
        }
    }

    /// The topic-partitions that have such cases, with their number and, if each case has one, their offsets.
    pub(crate) fn of(&self, only_sound: bool) -> impl Iterator<Item = (KeyId, u64, OffsetRanges)> {
        self.0.iter().filter_map(move |(key, [doubtful, sound])| {
            let mut all = sound.clone();
            if !only_sound {
                all.merge(doubtful.clone());
            }
            let offsets = if all.located == all.count { all.offsets } else { Spans::default() };
            (all.count > 0).then(|| (KeyId(*key), all.count, offsets.into()))
        })
    }
}

/// How many cases there were, how many of them are sound under Perjury's stricter contract, and the most informative ones.
#[derive(Debug, Clone)]
pub(crate) struct Tally<T> {
    /// All cases.
    pub(crate) count: u64,
    /// Those that no legal behaviour explains.
    pub(crate) sound: u64,
    /// Those that only something that the history does not say explains.
    pub(crate) open: Open,
    /// Where they are.
    pub(crate) spots: Spots,
    cases: Vec<(Rank, Option<Excuse>, T)>,
    max: usize,
}

/// Where a case is: its row and its topic-partition. Nothing for one that another shard counts.
pub(crate) type At = Option<(usize, Option<KeyId>)>;

/// Smaller is more informative. Cases of equal rank are in one shard, so that their order does not depend on how many there
/// are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Rank {
    pub(crate) standing: Standing,
    pub(crate) weight: i64,
    at: At,
}

impl Message for Rank {
    fn renumber(&mut self, with: Renumber<'_>) {
        // The greatest number stands for no row, and ranks last everywhere.
        self.at = self.at.map(|(row, key)| (if row == usize::MAX { row } else { with(row) }, key));
    }
}

impl<T> Tally<T> {
    /// An empty tally that keeps at most `max` cases.
    pub(crate) fn new(max: usize) -> Self {
        Tally {
            count: 0,
            sound: 0,
            open: Open::default(),
            spots: Spots::default(),
            cases: Vec::new(),
            max: max.max(1),
        }
    }

    /// Counts one case, which is sound unless it has an excuse. Sound cases come first and open ones next, then those with the smallest weight, then the earliest row.
    pub(crate) fn add(&mut self, excuse: Option<Excuse>, weight: i64, at: At, case: T) {
        self.add_at(excuse, weight, (at, None), case);
    }

    /// Counts one case, with the offset that its example would name.
    pub(crate) fn add_at(
        &mut self,
        excuse: Option<Excuse>,
        weight: i64,
        place: (At, Option<i64>),
        case: T,
    ) {
        let (at @ Some((_, key)), offset) = place else { return };
        let standing = excuse.map_or(Standing::Sound, |excuse| Standing::excused(excuse.need));
        let sound = standing == Standing::Sound;
        if let Standing::Open(need) = standing {
            self.open.add(need, 1);
        }
        if let Some(key) = key {
            let spot = &mut self.spots.0.entry(key.0).or_default()[usize::from(sound)];
            spot.count += 1;
            spot.located += u64::from(offset.is_some());
            offset.into_iter().for_each(|offset| spot.offsets.add(offset));
        }
        self.count += 1;
        self.sound += u64::from(sound);
        self.keep((Rank { standing, weight, at }, excuse, case));
    }

    fn keep(&mut self, case: (Rank, Option<Excuse>, T)) {
        self.cases.push(case);
        if self.cases.len() >= self.max.saturating_mul(2).max(64) {
            self.trim();
        }
    }

    fn trim(&mut self) {
        self.cases.sort_by_key(|(rank, ..)| *rank);
        self.cases.truncate(self.max);
    }

    /// These cases with the excuses that `judge` makes of those that they have. Every case must have been kept.
    pub(crate) fn rejudged(
        self,
        max: usize,
        judge: impl Fn(&T, Option<Excuse>) -> Option<Excuse>,
    ) -> Tally<T> {
        let mut tally = Tally::new(max);
        for (Rank { weight, at, .. }, excuse, case) in self.cases {
            tally.add(judge(&case, excuse), weight, at, case);
        }
        tally
    }

    /// Counts the cases of another tally as well.
    pub(crate) fn merge(&mut self, other: Tally<T>) {
        self.count += other.count;
        self.sound += other.sound;
        self.open.merge(&other.open);
        self.spots.merge(other.spots);
        for case in other.cases {
            self.keep(case);
        }
    }

    /// The most informative cases, best first.
    pub(crate) fn cases(&mut self) -> impl Iterator<Item = &T> {
        self.trim();
        self.cases.iter().map(|(.., case)| case)
    }

    /// The most informative cases with their ranks and excuses.
    pub(crate) fn ranked(mut self) -> Vec<(Rank, Option<Excuse>, T)> {
        self.trim();
        self.cases
    }
}
