//! The layer of the consumers: their groups, commits and positions.

use super::deliveries::Deliveries;
use super::keeping::Keeping;
use super::observed::Observed;
use super::ownership::Assignment;
use super::position_commits::PositionCommits;
use super::positions::Positions;
use super::seeks::Seeks;
use super::walk::{Keep, Walk};
use crate::options::Contract;
use crate::points::{Points, by_name, figure};
use crate::producers::Producers;
use crate::records::{Index, Records};
use crate::rows::{Op, Recorder, seeks};
use crate::settings::promises::Promises;
use perjury_history::{Kind, Process};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, Range};
use std::sync::OnceLock;

/// The axes of a generation: its number, the first row that shows it, and the first that shows the next one.
const GENERATION: usize = 0;
const SHOWN: usize = 1;
const NEXT_SHOWN: usize = 2;

/// What is known of the consumers. The tables in a `OnceLock` are built when they are first asked for.
pub struct Consumers<'a> {
    producers: Producers<'a>,
    observed: Observed,
    /// The jumps between consecutive reads, and between consecutive sends.
    pub walk: Walk,
    pub(crate) keeping: Keeping,
    deliveries: OnceLock<Deliveries>,
    seeks: OnceLock<Seeks>,
    position_commits: OnceLock<PositionCommits>,
    /// The rows in which each process seeks or assigns.
    moving: OnceLock<BTreeMap<Option<Process>, Vec<usize>>>,
    plain_groups: OnceLock<BTreeSet<String>>,
    given: OnceLock<BTreeMap<String, Given>>,
    generations: OnceLock<BTreeMap<String, Points<i64, 3>>>,
}

impl<'a> Deref for Consumers<'a> {
    type Target = Producers<'a>;

    #[inline]
    fn deref(&self) -> &Producers<'a> {
        &self.producers
    }
}

/// The rows of the assignments within one group, ascending.
#[derive(Default)]
struct Given {
    all: Vec<usize>,
    by_key: BTreeMap<String, Vec<usize>>,
}

/// The part of some ascending rows that lies in a range.
pub fn rows_in(rows: &[usize], range: Range<usize>) -> &[usize] {
    let before = &rows[..rows.partition_point(|row| *row < range.end)];
    &before[before.partition_point(|row| *row < range.start)..]
}

/// The row by which the offsets of an unconfirmed commit had certainly been stored. Outputs show that only for a transaction.
fn offsets_taken(index: &Index<'_>, promises: &Promises, row: usize) -> Option<usize> {
    let op = index.history.op(row);
    index.taken_by(row).filter(|_| op.writes() && promises.atomic(op))
}

/// What the walk has to know of the clients and of the logs.
fn keep(records: &Records<'_>) -> Keep {
    let Records { history, promises, options, .. } = records;
    Keep {
        // What a client printed may begin anywhere, wherever it began to read.
        from_beginning: promises.config.from_beginning == Some(true)
            && history.first() == 0
            && history.recorder != Recorder::Printed,
        is_idempotent: promises.is_idempotent(),
        loss: promises.loss(None),
        silent_groups: promises.subscribes() && !promises.records_rebalances,
        has_all_members: history.recorder == Recorder::Printed,
        is_removing: records.is_removing,
        may_be_moved: records.may_be_moved(),
        as_reference: options.contract == Contract::Jepsen,
    }
}

impl<'a> Consumers<'a> {
    /// Follows all members of groups, and walks along every process.
    pub(crate) fn new(producers: Producers<'a>) -> Self {
        let Records { history, around, promises, options, index, .. } = &*producers;
        let mut observed =
            Observed::read(history, &around.cluster, |row| offsets_taken(index, promises, row));
        observed.forget(|key| around.is_recreated(key));
        let walk = Positions::find(history, options).walk(
            (index, &observed),
            options.threads,
            keep(&producers),
        );
        Consumers {
            producers,
            observed,
            walk,
            keeping: Keeping::default(),
            deliveries: OnceLock::new(),
            seeks: OnceLock::new(),
            position_commits: OnceLock::new(),
            moving: OnceLock::new(),
            plain_groups: OnceLock::new(),
            given: OnceLock::new(),
            generations: OnceLock::new(),
        }
    }

    /// What clients observed of groups.
    pub fn observed(&self) -> &Observed {
        &self.observed
    }

    /// What polls returned to each group.
    pub fn deliveries(&self) -> &Deliveries {
        self.deliveries.get_or_init(|| Deliveries::find(&self.index))
    }

    /// Whether every commit of a group is in the history: clients do not commit automatically, and the recorder states that or
    /// recorded commits. A client that commits in transactions does not commit otherwise (Java's producer,
    /// `sendOffsetsToTransaction`), but another member may.
    pub fn has_all_commits(&self, group: &str) -> bool {
        match self.promises.config.auto_commit {
            _ if self.promises.commits_positions => false,
            Some(true) => false,
            Some(false) => {
                let is_said = self.history.stated_config().auto_commit.is_some();
                is_said || !self.observed.commits.is_empty()
            }
            None => self.observed.transactional.contains(group) && !self.has_plain_member(group),
        }
    }

    pub(crate) fn position_commits(&self) -> &PositionCommits {
        self.position_commits.get_or_init(|| PositionCommits::find(self))
    }

    /// The seeks of all clients.
    pub fn seeks(&self) -> &Seeks {
        self.seeks.get_or_init(|| Seeks::find(self.history, &self.observed.seeks))
    }

    /// The rows of this range in which a process seeks or assigns.
    pub fn moving(&self, process: Option<Process>, rows: Range<usize>) -> &[usize] {
        let history = self.history;
        let all = self.moving.get_or_init(|| {
            let moves = |row: &usize| {
                history.op(*row).is_seek() || history.op(*row) == Op::Assign || seeks(history, *row)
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
    pub(crate) fn has_plain_member(&self, group: &str) -> bool {
        let history = self.history;
        let all = self.plain_groups.get_or_init(|| {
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
    pub fn given(&self, group: &str, key: Option<&str>) -> &[usize] {
        let all = self.given.get_or_init(|| {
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
        let all = self.generations.get_or_init(|| self.generations());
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
