//! What clients observed of groups: commits, committed offsets, assignments and seeks. `perjury_history::event` documents these rows.

use super::commits::{Commit, Commits};
use super::members::{Members, Overlap, Start};
use super::ownership::{Assignment, Ownership, Restart};
use crate::brokers::cluster::Cluster;
use crate::points::{self, Among, Points, by_name};
use crate::rows::{
    Field, Offsets, Op, Recording, asked_offsets, committed_offsets, has_failed, is_alteration,
    is_confirmed, moves, names_nothing, period,
};
use perjury_history::{Claim, Kind, OpError};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::OnceLock;

/// One response about a committed offset.
#[derive(Debug, Clone)]
pub struct Committed {
    /// Group and topic-partition.
    pub at: (String, String),
    /// The row of the invocation.
    pub invoked: usize,
    /// The row of the answer.
    pub row: usize,
    /// The offset; nothing if none was committed.
    pub offset: Option<i64>,
}

/// An accepted commit of a member.
#[derive(Debug, Clone)]
pub struct Accepted {
    /// Group and topic-partition.
    pub at: (String, String),
    /// The member.
    pub member: String,
    /// The generation, or the member's epoch, if that was said.
    pub generation: Option<i64>,
    /// The row of the invocation.
    pub invoked: usize,
    /// The row of the ok completion.
    pub row: usize,
    /// The offset.
    pub offset: i64,
    /// Whether the client committed its own position, with no explicit offset.
    pub is_position: bool,
}

/// The ends of commits, by the row of their invocation and their offset.
type Ended = Points<Option<usize>, 2>;

/// All these observations, in the order of the history.
#[derive(Debug, Default)]
pub struct Observed {
    /// Offsets committed, by group and topic-partition.
    pub commits: BTreeMap<(String, String), Commits>,
    /// The same by topic-partition, and by whether their group has no name.
    commits_by_key: OnceLock<BTreeMap<(String, bool), Ended>>,
    /// The groups that committed in transactions, or tried to.
    pub transactional: BTreeSet<String>,
    /// Answers about committed offsets.
    pub committed: Vec<Committed>,
    /// Refusals to give one, since a transaction that commits it is open.
    pub unstable: Vec<Committed>,
    /// Which member owned which topic-partition.
    pub ownership: Ownership,
    /// Members that kept reading another member's topic-partition.
    pub overlaps: Vec<Overlap>,
    /// Where consumers of groups began to read.
    pub starts: Vec<Start>,
    /// Commits that are ok.
    pub accepted: Vec<Accepted>,
    /// Operations that say from which inputs their outputs were derived, each with the group for which it consumed.
    pub derived: Vec<(usize, String)>,
    /// The rows of `peek` results, whose records may be uncommitted.
    pub peeks: Vec<usize>,
    /// Operations by which clients moved their consumers on purpose.
    pub seeks: Vec<usize>,
    /// The rows in which anybody removes or moves the offsets of a group by hand.
    pub removals: Vec<usize>,
    /// The rows in which anybody deletes topics.
    pub(crate) topic_deletions: Vec<usize>,
}

impl Observed {
    /// Reads the rows of clients. `taken` returns the row by which an operation of unknown outcome had certainly taken effect.
    pub fn read(
        history: &Recording<'_>,
        cluster: &Cluster,
        taken: impl Fn(usize) -> Option<usize>,
    ) -> Self {
        let mut all = Observed {
            removals: history.rows_of_ops(Op::changes_offsets).collect(),
            topic_deletions: history.rows_of_ops(|op| op == Op::DeleteTopics).collect(),
            ..Observed::default()
        };
        all.removals.retain(|row| !is_alteration(history, *row));
        let mut members = Members::of(history);
        let fields = [Field::Offsets, Field::Derived, Field::Group, Field::RebalanceLog];
        let has_groups =
            history.has_op(Op::is_rebalance) || fields.into_iter().any(|field| history.says(field));
        for row in history.client_ops(|op| has_groups || !op.is_ordinary(), |_| true) {
            all.row(history, &mut members, row);
        }
        let restart = |from, to| {
            let next_loss = members.losses.get(members.losses.partition_point(|row| *row <= from));
            match cluster.may_have_restarted(period(history, from, to)) {
                false => Restart::None,
                true if next_loss.is_some_and(|row| *row <= to) => Restart::MemberLost,
                true => Restart::Possible,
            }
        };
        all.ownership = Ownership::new(members.assignments, restart);
        all.starts = members.starts;
        all.overlaps = members.overlaps;
        let mut given: BTreeMap<(&String, &String), Vec<(usize, i64)>> = BTreeMap::new();
        for Assignment { group, key, row, generation, .. } in all.ownership.assignments() {
            given.entry((group, key)).or_default().extend(generation.map(|one| (*row, one)));
        }
        for ((group, key), commits) in &mut all.commits {
            commits.finish(&taken, given.get(&(group, key)).map_or(&[], Vec::as_slice));
        }
        all
    }

    /// Whether an offset that was seen in this row matches a commit that may be for the same group, because one of the two names no group.
    pub fn has_unnamed_source(
        &self,
        (group, key): &(String, String),
        offset: i64,
        row: usize,
    ) -> bool {
        self.commits_to(key, !group.is_empty(), offset..=offset, row)
            .is_some_and(|all| all.exists())
    }

    /// Whether any group had begun to commit one of these offsets of a topic-partition before this row.
    pub fn was_committed(&self, key: &str, offsets: RangeInclusive<i64>, row: usize) -> bool {
        let mut all = [false, true]
            .into_iter()
            .filter_map(|is| self.commits_to(key, is, offsets.clone(), row));
        all.any(|commits| commits.any(|ended| *ended != Some(0)))
    }

    /// The ends of the commits of these offsets that were invoked before a row: of the group without a name, or of all others.
    fn commits_to(
        &self,
        key: &str,
        is_unnamed: bool,
        offsets: RangeInclusive<i64>,
        row: usize,
    ) -> Option<Among<'_, Option<usize>, 2>> {
        let all = self.commits_by_key.get_or_init(|| {
            by_name(self.commits.iter().flat_map(|((group, key), commits)| {
                let name = move || (key.clone(), group.is_empty());
                commits
                    .iter()
                    .map(move |c| (name(), [points::figure(c.invoked), c.offset], c.ended))
            }))
        });
        let commits = all.get(&(key.to_owned(), is_unnamed))?.all();
        Some(commits.below(0, row).within(1, *offsets.start(), *offsets.end()))
    }

    /// Leaves out what is about the offsets of these topic-partitions.
    pub fn forget(&mut self, gone: impl Fn(&str) -> bool) {
        self.commits.retain(|(_, key), _| !gone(key));
        self.committed.retain(|answer| !gone(&answer.at.1));
        self.unstable.retain(|answer| !gone(&answer.at.1));
        self.starts.retain(|start| !gone(&start.at.1));
        self.accepted.retain(|commit| !gone(&commit.at.1));
    }

    fn row(&mut self, history: &Recording<'_>, members: &mut Members, row: usize) {
        let kind = history.kind(row);
        match history.op(row) {
            Op::Send | Op::Txn | Op::Poll if kind.is_completion() => {
                let invocation = history.pair(row).and_then(|row| history.extra_id(row));
                if history.extra_id(row).or(invocation).is_none() && members.is_empty() {
                    return;
                }
                if history.says_at(row, Field::Offsets) {
                    if history.op(row) == Op::Txn {
                        self.transactional.insert(members.group(history, row));
                    }
                    self.commit(history, members, row);
                }
                if history.says_at(row, Field::Derived) {
                    self.derived.push((row, members.group(history, row)));
                }
                members.operation(history, row);
            }
            Op::Txn if history.pair(row).is_none() => self.commit(history, members, row),
            Op::Subscribe | Op::Assign if kind.is_completion() => members.subscribed(history, row),
            op if !op.is_ordinary() => self.other(history, members, row),
            _ => {}
        }
    }

    fn other(&mut self, history: &Recording<'_>, members: &mut Members, row: usize) {
        let kind = history.kind(row);
        if history.op(row).is_seek() && matches!(kind, Kind::Ok | Kind::Info) {
            members.sought(history, row);
            self.seeks.push(row);
        }
        match (history.op(row), kind) {
            (_, Kind::Invoke) if history.pair(row).is_some() => {}
            _ if asked_offsets(history, row).is_some() => self.commit(history, members, row),
            (Op::Committed, Kind::Ok | Kind::Fail) => {
                let all = match history.error(row) {
                    _ if kind == Kind::Ok => &mut self.committed,
                    Some(error) if error.code == "UNSTABLE_OFFSET_COMMIT" => &mut self.unstable,
                    _ => return,
                };
                let group = members.group(history, row);
                let Some(invoked) = history.pair(row) else { return };
                for (key, offset) in committed_offsets(history, row) {
                    let at = (group.clone(), key.clone());
                    all.push(Committed { at, invoked, row, offset });
                }
            }
            (Op::Assigned | Op::Revoked, Kind::Ok | Kind::Info) => {
                moves(history, row).into_iter().for_each(|one| members.change(history, row, one));
            }
            (Op::Peek | Op::ShareFetch, Kind::Ok) => self.peeks.push(row),
            _ => {}
        }
    }

    /// The offsets that an operation committed, or may have committed.
    fn commit(&mut self, history: &Recording<'_>, members: &Members, row: usize) {
        let kind = history.kind(row);
        let asked = asked_offsets(history, row);
        let is_several = !history.op(row).is_ordinary()
            && asked.is_some_and(|asked| asked.keys().count() > 1)
            && history.error(row).is_some_and(OpError::is_of_a_partition);
        // A recorder may know whether a producer was fenced before it requested its commit.
        let may_commit = history.op(row) == Op::Txn
            && !history.claims.has(Claim::DefiniteFailures)
            && history.meaning(row).is_some_and(perjury_history::ErrorMeaning::leaves_commit_open);
        if has_failed(history, row) && !is_several && !may_commit {
            return;
        }
        let group = members.group(history, row);
        let invoked = history.pair(row).filter(|_| kind.is_completion()).unwrap_or(row);
        let ended = is_confirmed(history, row).then_some(row);
        let generation = history.generation(row);
        for (key, offset) in asked.into_iter().flat_map(Offsets::iter) {
            let at = (group.clone(), key.to_owned());
            let commits = self.commits.entry(at.clone()).or_default();
            commits.add(Commit { offset, invoked, ended, row, generation });
            if let Some(row) = ended.filter(|row| !is_alteration(history, *row)) {
                let member = members.name(history, row);
                // The offsets that a transaction commits come from its application.
                let is_position = !history.op(row).is_ordinary()
                    && invoked != row
                    && names_nothing(history, invoked);
                self.accepted.push(Accepted {
                    at,
                    member,
                    generation,
                    invoked,
                    row,
                    offset,
                    is_position,
                });
            }
        }
    }
}
