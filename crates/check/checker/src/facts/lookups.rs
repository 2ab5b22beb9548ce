//! What rules look up once for each commit, poll or case. Each table is built when it is first asked for.

use super::Context;
use super::expiry::Keeping;
use super::index::Slot;
use super::position_commits::PositionCommits;
use super::seeks::Seeks;
use crate::facts::excuse::Excuse;
use crate::observations::LAST_STABLE;
use crate::observations::Op;
use crate::observations::peeked;
use crate::observations::seeks;
use perjury_history::Claim;
use perjury_history::{F, KeyId, Kind, Process};
use perjury_model::groups::Assignment;
use perjury_model::points::{Points, by_name, figure};
use rustc_hash::FxHashSet;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::OnceLock;

/// The axes of a generation: its number, the first row that shows it, and the first that shows the next one.
const GENERATION: usize = 0;
const SHOWN: usize = 1;
const NEXT_SHOWN: usize = 2;

/// The tables.
#[derive(Default)]
pub(super) struct Lookups {
    pub(super) keeping: Keeping,
    ends: OnceLock<Vec<OnceLock<Option<i64>>>>,
    first_uses: OnceLock<Vec<OnceLock<usize>>>,
    /// By topic-partition and place, the first row in which a record at that place or a later one was sent.
    first_sends: OnceLock<Vec<OnceLock<Vec<usize>>>>,
    stable: OnceLock<BTreeSet<KeyId>>,
    stored: OnceLock<FxHashSet<(KeyId, Slot)>>,
    seeks: OnceLock<Seeks>,
    position_commits: OnceLock<PositionCommits>,
    /// The rows in which each process seeks or assigns.
    moving: OnceLock<BTreeMap<Option<Process>, Vec<usize>>>,
    plain_groups: OnceLock<BTreeSet<String>>,
    given: OnceLock<BTreeMap<String, Given>>,
    generations: OnceLock<BTreeMap<String, Points<i64, 3>>>,
}

/// The rows of the assignments within one group, ascending.
#[derive(Default)]
struct Given {
    all: Vec<usize>,
    by_key: BTreeMap<String, Vec<usize>>,
}

/// Those of some ascending rows that lie in a range.
pub(crate) fn rows_in(rows: &[usize], range: Range<usize>) -> &[usize] {
    let before = &rows[..rows.partition_point(|row| *row < range.end)];
    &before[before.partition_point(|row| *row < range.start)..]
}

impl Context<'_> {
    /// The end of a topic-partition's log when the history ended, if all its contents are known.
    pub(crate) fn end_of(&self, id: KeyId) -> Option<i64> {
        let ends = self.lookups.ends.get_or_init(|| vec![OnceLock::new(); self.index.keys_len()]);
        *ends[id.index()].get_or_init(|| self.find_end(id))
    }

    /// Whether the last stable offset of a topic-partition had reached the target of the final read when it was last asked for.
    pub(super) fn was_stable_at_the_end(&self, id: KeyId) -> bool {
        let find = || {
            let (mut all, read) = (BTreeSet::new(), self.around.final_read.as_ref()?);
            for ends in self.observed().ends.iter().filter(|ends| ends.invoked > read.begin) {
                let (Some(id), Some(stable)) =
                    (self.key_named(&ends.key), ends.figures[LAST_STABLE])
                else {
                    continue;
                };
                if read.targets.get(&ends.key).is_some_and(|target| stable >= *target) {
                    all.insert(id)
                } else {
                    all.remove(&id)
                };
            }
            Some(all)
        };
        self.lookups.stable.get_or_init(|| find().unwrap_or_default()).contains(&id)
    }

    /// Whether a `read_uncommitted` consumer found this record in the log during the final read.
    pub(crate) fn is_stored(&self, id: KeyId, slot: Slot) -> bool {
        let find = || {
            let begin = self.around.final_read.as_ref().map_or(usize::MAX, |read| read.begin);
            let records = self
                .observed()
                .peeks
                .iter()
                .filter(|row| **row > begin)
                .flat_map(|row| peeked(self.history, *row));
            let slot = |(name, offset, value)| {
                let id = self.key_named(name)?;
                Some((
                    id,
                    self.index
                        .key(id)
                        .slot_of_record(Some(offset), self.history.value_id(&value)?)?,
                ))
            };
            records.filter_map(slot).collect()
        };
        self.lookups.stored.get_or_init(find).contains(&(id, slot))
    }

    /// The row before which nothing was sent to a topic-partition or read from it.
    pub(super) fn first_use(&self, id: KeyId) -> usize {
        let all =
            self.lookups.first_uses.get_or_init(|| vec![OnceLock::new(); self.index.keys_len()]);
        let key = self.index.key(id);
        let began = |slot| match key.senders(slot) {
            [] => key.sent_at(slot).or(key.first_read(slot)),
            senders => senders.iter().map(|one| one.invoked).min(),
        };
        *all[id.index()].get_or_init(|| key.slots().map(began).min().flatten().unwrap_or(0))
    }

    /// The first row in which a record was sent that some version of a log had at this offset or beyond it.
    pub(super) fn first_sent_from(&self, id: KeyId, offset: i64) -> Option<usize> {
        let all =
            self.lookups.first_sends.get_or_init(|| vec![OnceLock::new(); self.index.keys_len()]);
        let key = self.index.key(id);
        let rows = all[id.index()].get_or_init(|| {
            let sent = |slot: Slot| key.first_sent_at(slot).unwrap_or(0);
            let first = |place: u32| key.values_at(place).into_iter().map(sent).min().unwrap_or(0);
            let mut rows = Vec::from_iter((0..).take(key.len()).map(first));
            (1..rows.len()).rev().for_each(|at| rows[at - 1] = rows[at - 1].min(rows[at]));
            rows
        });
        rows.get(key.index_from(offset) as usize).copied()
    }

    /// Why a log may be longer than [`Context::end_of`] says.
    pub(crate) fn unrecorded_sends(&self) -> Option<Excuse> {
        const RULE: &str = "A producer that is not in the history may have made the log longer.";
        self.history.lacks(Claim::AllProducers).then(|| Excuse::unless(Claim::AllProducers, RULE))
    }

    pub(super) fn position_commits(&self) -> &PositionCommits {
        self.lookups.position_commits.get_or_init(|| PositionCommits::find(self))
    }

    /// The seeks of all clients.
    pub(crate) fn seeks(&self) -> &Seeks {
        self.lookups.seeks.get_or_init(|| Seeks::find(self.history, &self.observed.seeks))
    }

    /// The rows of this range in which a process seeks or assigns.
    pub(crate) fn moving(&self, process: Option<Process>, rows: Range<usize>) -> &[usize] {
        let history = self.history;
        let all = self.lookups.moving.get_or_init(|| {
            let moves = |row: &usize| {
                history.op(*row).is_seek() || *history.f(*row) == F::Assign || seeks(history, *row)
            };
            let mut all: BTreeMap<_, Vec<usize>> = BTreeMap::new();
            for row in (0..history.len()).filter(moves) {
                all.entry(history.process(row)).or_default().push(row);
            }
            all
        });
        all.get(&process).map_or(&[], |own| rows_in(own, rows))
    }

    /// Whether a member of this group polls, and takes part in no transaction.
    pub(super) fn has_plain_member(&self, group: &str) -> bool {
        let history = self.history;
        let all = self.lookups.plain_groups.get_or_init(|| {
            let processes = |wanted: Op| -> BTreeSet<Option<Process>> {
                history
                    .client_ops(|op| op == wanted, |_| true)
                    .map(|row| history.process(row))
                    .collect()
            };
            let plain = &processes(Op::Poll) - &processes(Op::Txn);
            let joins = history.client_ops(|op| op == Op::Subscribe, Kind::is_completion);
            let joins = joins.filter(|row| plain.contains(&history.process(*row)));
            joins.map(|row| history.group(row).unwrap_or_default()).collect()
        });
        all.contains(group)
    }

    /// The rows in which members of a group were assigned this topic-partition, or any, ascending.
    pub(crate) fn given(&self, group: &str, key: Option<&str>) -> &[usize] {
        let all = self.lookups.given.get_or_init(|| {
            let mut all: BTreeMap<String, Given> = BTreeMap::new();
            for Assignment { group, key, row, .. } in self.observed.ownership.assignments() {
                let given = all.entry(group.clone()).or_default();
                given.all.push(*row);
                given.by_key.entry(key.clone()).or_default().push(*row);
            }
            all
        });
        let rows =
            all.get(group).and_then(|of| key.map_or(Some(&of.all), |key| of.by_key.get(key)));
        rows.map_or(&[], Vec::as_slice)
    }

    /// Whether the history, up to the second of two rows, lacks a generation of the group after the highest that it shows by the first.
    pub(crate) fn lacks_generation(&self, group: &str, from: usize, until: usize) -> bool {
        let all = self.lookups.generations.get_or_init(|| self.generations());
        let Some(generations) = all.get(group) else { return false };
        let by = |row: usize| generations.all().at_most(SHOWN, row);
        let Some(last) = by(until).greatest(GENERATION) else { return false };
        let first = by(from.min(until)).greatest(GENERATION).copied().unwrap_or(0);
        by(until).within(GENERATION, first, last - 1).above(NEXT_SHOWN, until).exists()
    }

    fn generations(&self) -> BTreeMap<String, Points<i64, 3>> {
        let given =
            self.observed.ownership.assignments().iter().map(|a| (&a.group, a.generation, a.row));
        // A member that keeps what it has goes through generations in which nothing is assigned (KIP-848).
        let committed = self.observed.accepted.iter().map(|c| (&c.at.0, c.generation, c.row));
        let mut shown: BTreeMap<(&String, i64), usize> = BTreeMap::new();
        for (group, generation, row) in given.chain(committed) {
            if let Some(generation) = generation.filter(|generation| *generation >= 0) {
                let first = shown.entry((group, generation)).or_insert(row);
                *first = row.min(*first);
            }
        }
        by_name(shown.iter().map(|(&(group, generation), row)| {
            let next = shown.get(&(group, generation.saturating_add(1))).copied();
            (group.clone(), [generation, figure(*row), next.map_or(i64::MAX, figure)], generation)
        }))
    }
}
