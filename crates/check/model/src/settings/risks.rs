//! The faults that may cut a committed log, and how far each of them reaches.
//!
//! A power loss or an unclean election takes what had been written by its end. It explains neither damage that was seen before it began,
//! nor damage to what was sent after it.

use crate::points::{Points, figure};
use crate::rows::{FaultTimeline, Recording};
use perjury_history::{Configuration, Kind};

const BEGAN: usize = 0;
const ENDED: usize = 1;

/// The rows from one to another, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rows {
    /// The first.
    pub first: usize,
    /// The last.
    pub last: usize,
}

impl Rows {
    /// All rows from this one on.
    pub const fn since(first: usize) -> Self {
        Rows { first, last: usize::MAX }
    }
}

/// What faults may have done to the logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Harms {
    /// An unclean election was requested, which topic settings do not prevent.
    pub elects_unclean: bool,
    /// Some replicas lost unsynced data.
    pub(crate) hits_some: bool,
    /// All in-sync replicas did at once.
    pub hits_all: bool,
    /// Synced data was destroyed too, so an fsync was no protection.
    pub hits_synced: bool,
}

/// Faults by their rows, each with its nodes if these are known.
type Faults = Points<Vec<i32>, 2>;

/// All of them, by the field of [`Harms`].
#[derive(Debug)]
pub(crate) struct Risks {
    elections: Faults,
    some: Faults,
    all: Faults,
    synced: Faults,
    /// The row in which the first began, if there is any.
    pub(crate) first: Option<usize>,
}

impl Risks {
    pub(crate) fn of(
        history: &Recording<'_>,
        around: &FaultTimeline,
        config: &Configuration,
    ) -> Self {
        let span =
            |began: usize, ended: Option<usize>| [figure(began), ended.map_or(i64::MAX, figure)];
        let is_all = |hit: usize| {
            hit == usize::MAX || config.replication_factor.is_some_and(|all| hit >= all as usize)
        };
        let (mut some, mut all, mut synced) = (Vec::new(), Vec::new(), Vec::new());
        let min_in_sync = config.min_insync_replicas.unwrap_or(1) as usize;
        for one in around.cluster.data_losses(min_in_sync) {
            let fault = (span(one.row, one.ended_in), one.nodes);
            let spares_synced = history.spares_synced_data(history.spelling(one.row));
            synced.extend((!spares_synced).then(|| fault.clone()));
            if is_all(one.replicas) { &mut all } else { &mut some }.push(fault);
        }
        // The header names such faults, and the rows do not say when they were.
        if history.asks_to_take_data() && (history.first() > 0 || some.len() + all.len() == 0) {
            some.push((span(0, None), Vec::new()));
            synced.extend(history.asks_to_take_synced_data().then(|| (span(0, None), Vec::new())));
        }
        let elections = Vec::from_iter(around.unclean_elections.iter().map(|&row| {
            let asked = history.pair(row).map_or(row, |other| other.min(row));
            (span(asked, (history.kind(row) == Kind::Ok).then_some(row)), Vec::new())
        }));
        let first = elections.iter().chain(&some).chain(&all).map(|(rows, _)| rows[BEGAN]).min();
        let [elections, some, all, synced] = [elections, some, all, synced].map(Faults::from_iter);
        Risks { elections, some, all, synced, first: first.and_then(|row| row.try_into().ok()) }
    }

    /// The harms of those that overlap these rows and hit such a node.
    pub(crate) fn during(&self, rows: Rows, has_replica: &dyn Fn(&i32) -> bool) -> Harms {
        if self.first.is_none() {
            return Harms::default();
        }
        let [elects_unclean, hits_some, hits_all, hits_synced] =
            [&self.elections, &self.some, &self.all, &self.synced].map(|faults| {
                let meanwhile = faults.all().at_most(BEGAN, rows.last).at_least(ENDED, rows.first);
                meanwhile.any(|nodes| nodes.is_empty() || nodes.iter().any(has_replica))
            });
        Harms { elects_unclean, hits_some, hits_all, hits_synced }
    }
}
