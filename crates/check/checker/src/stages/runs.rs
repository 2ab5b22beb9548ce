//! The records of some polls, each once. Consumers read the same log again and again, so a slice has *runs* of records, and its polls
//! refer to them.

use perjury_history::{Place, RecordsRef};
use rustc_hash::FxHashMap;

/// Records that are adjacent in what is known of a log, each of which some poll returned.
#[derive(Clone, Copy)]
struct Run<'h> {
    place: Place,
    records: RecordsRef<'h>,
}

impl<'h> Run<'h> {
    /// Takes in another that begins within it or right after it.
    #[inline]
    fn absorb(&mut self, other: Run<'h>) -> bool {
        let skipped = other.place.at.checked_sub(self.place.at).map(|at| at as usize);
        let skipped = skipped
            .filter(|at| self.place.stretch == other.place.stretch && *at <= self.records.len());
        if skipped.is_some_and(|skipped| skipped + other.records.len() > self.records.len()) {
            self.records = self.records.through(other.records);
        }
        skipped.is_some()
    }
}

/// The runs of some polls of one piece, numbered from 0.
#[derive(Default)]
pub(super) struct Runs<'h> {
    /// Ascending by place.
    all: Vec<Run<'h>>,
    /// What polls returned that does not fit into its log, or has no offsets.
    apart: Vec<RecordsRef<'h>>,
}

impl<'h> Runs<'h> {
    pub(super) fn of(polled: impl Iterator<Item = RecordsRef<'h>>) -> Self {
        let (mut runs, mut latest) = (Runs::default(), FxHashMap::<u32, usize>::default());
        for records in polled.filter(|records| !records.is_empty()) {
            let Some(place) = records.place() else {
                runs.apart.push(records);
                continue;
            };
            let (run, next) = (Run { place, records }, runs.all.len());
            let at = latest.entry(place.stretch).or_insert(next);
            if !runs.all.get_mut(*at).is_some_and(|latest| latest.absorb(run)) {
                *at = next;
                runs.all.push(run);
            }
        }
        runs.all.sort_unstable_by_key(|run| (run.place.stretch, run.place.at));
        runs.all.dedup_by(|next, run| run.absorb(*next));
        runs
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = RecordsRef<'h>> {
        self.all.iter().map(|run| run.records)
    }

    /// The records of the runs, and those that are in none.
    pub(super) fn with_others(&self) -> impl Iterator<Item = RecordsRef<'h>> {
        self.iter().chain(self.apart.iter().copied())
    }

    /// The number of the run that has what one of these polls returned, and how many of its records come before.
    #[inline]
    pub(super) fn find(&self, records: RecordsRef<'_>) -> Option<(usize, usize)> {
        let Place { stretch, at } = records.place().filter(|_| !records.is_empty())?;
        let begun =
            self.all.partition_point(|run| (run.place.stretch, run.place.at) <= (stretch, at));
        let number = begun.checked_sub(1)?;
        Some((number, (at - self.all[number].place.at) as usize))
    }
}
