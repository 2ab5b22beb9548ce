//! What clients observed of groups, transactional ids and log offsets: every operation that is neither a send nor a poll.
//! `perjury_history::event` documents these rows.

use super::members::{Members, Overlap};
use super::values::{Asked, asked_end, is_offset_or_none, object, offset_in};
use super::{Field, Offsets, Op, Recording, Request, Start, has_failed, moves, period};
use perjury_history::{Claim, F, Kind, OpError, Process};
use perjury_model::Model;
use perjury_model::commits::{Commit, Commits};
use perjury_model::groups::{Assignment, Ownership, Restart};
use perjury_model::points::{self, Among, Points, by_name};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::OnceLock;

/// The last rows of the commits that may have happened and do not say which offsets they stored, as Java's `commitSync()` does not.
pub(crate) fn commits_without_offsets(history: &Recording<'_>) -> impl Iterator<Item = usize> {
    let is_clear = move |Offsets(asked): Offsets<'_>| {
        history.claims.states(Claim::AllCommits)
            || (!asked.is_empty() && asked.values().all(is_offset_or_none))
    };
    history.rows_of_ops(|op| op == Op::Commit).filter(move |row| {
        (history.kind(*row) != Kind::Invoke || history.pair(*row).is_none())
            && !asked_offsets(history, *row).is_some_and(is_clear)
            && !has_failed(history, *row)
    })
}

/// Whether the coordinator confirmed the commit of this row. A call may return before it answers, or return an error for a partition.
pub(crate) fn is_confirmed(history: &Recording<'_>, row: usize) -> bool {
    let is_open = !history.op(row).is_ordinary()
        && (history.error(row).is_some() || Field::Async.is_set(history, row));
    history.kind(row) == Kind::Ok && !is_open
}

/// Whether an administrator sets offsets of a group, and says which: that is a commit in no member's name.
fn is_alteration(history: &Recording<'_>, row: usize) -> bool {
    let are_named = |offsets: &Map<String, Value>| offsets.values().all(|o| offset_in(o).is_some());
    history.op(row) == Op::AlterOffsets
        && history.group(row).is_some()
        && object(history, row).is_some_and(are_named)
}

/// One response about the end of a topic-partition.
#[derive(Debug, Clone)]
pub(crate) struct Ends {
    /// The topic-partition.
    pub(crate) key: String,
    /// The row of the invocation.
    pub(crate) invoked: usize,
    /// The row of the answer.
    pub(crate) row: usize,
    /// The client that invoked it.
    pub(crate) process: Option<u32>,
    /// End offset, high watermark, last stable offset and leader epoch, as far as they were reported.
    pub(crate) figures: [Option<i64>; 4],
    /// The offset of the first record that may be there, if it was reported.
    pub(crate) beginning: Option<i64>,
}

impl Ends {
    /// The request, with the leader epoch of its answer.
    pub(crate) fn request(&self) -> Request {
        Request { asked: self.invoked, answered: self.row, epoch: self.figures[LEADER_EPOCH] }
    }

    /// That for one of its figures. The last stable offset takes a request of its own, whose leader epoch is not recorded.
    pub(crate) fn request_of(&self, figure: usize) -> Request {
        let request = self.request();
        Request { epoch: request.epoch.filter(|_| figure != LAST_STABLE), ..request }
    }
}

/// The names of [`Ends::figures`] in words.
pub(crate) const FIGURES: [&str; 4] =
    ["end offset", "high watermark", "last stable offset", "leader epoch"];
/// The place of the high watermark in [`Ends::figures`].
pub(crate) const HIGH_WATERMARK: usize = 1;
/// The place of the last stable offset in [`Ends::figures`].
pub(crate) const LAST_STABLE: usize = 2;
/// The place of the leader epoch in [`Ends::figures`].
pub(crate) const LEADER_EPOCH: usize = 3;

/// One response about a committed offset.
#[derive(Debug, Clone)]
pub(crate) struct Committed {
    /// Group and topic-partition.
    pub(crate) at: (String, String),
    /// The row of the invocation.
    pub(crate) invoked: usize,
    /// The row of the answer.
    pub(crate) row: usize,
    /// The offset; nothing if none was committed.
    pub(crate) offset: Option<i64>,
}

/// An accepted commit of a member.
#[derive(Debug, Clone)]
pub(crate) struct Accepted {
    /// Group and topic-partition.
    pub(crate) at: (String, String),
    /// The member.
    pub(crate) member: String,
    /// The generation, or the member's epoch, if that was said.
    pub(crate) generation: Option<i64>,
    /// The row of the invocation.
    pub(crate) invoked: usize,
    /// The row of the ok completion.
    pub(crate) row: usize,
    /// The offset.
    pub(crate) offset: i64,
    /// Whether the client committed its own position, with no explicit offset.
    pub(crate) is_position: bool,
}

/// Records of a topic-partition were deleted, or may have been.
#[derive(Debug, Clone)]
pub(crate) struct Deletion {
    /// The topic-partition.
    pub(crate) key: String,
    /// All records below this offset; `None` if deletion of all records was requested and no response says how far that was.
    pub(crate) below: Option<i64>,
    /// The row of the invocation.
    pub(crate) invoked: usize,
    /// The row of the ok completion; nothing where the outcome is unknown.
    pub(crate) ended: Option<usize>,
}

/// A process took over a transactional id.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Init {
    /// The process.
    pub(crate) process: u32,
    /// The row of the invocation.
    pub(crate) invoked: usize,
    /// The row of the ok completion.
    pub(crate) row: usize,
}

/// The ends of commits, by the row of their invocation and their offset.
type Ended = Points<Option<usize>, 2>;

/// All these observations, in the order of the history.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    /// Answers about ends.
    pub(crate) ends: Vec<Ends>,
    /// Offsets committed, by group and topic-partition.
    pub(crate) commits: BTreeMap<(String, String), Commits>,
    /// The same by topic-partition, and by whether their group has no name.
    commits_by_key: OnceLock<BTreeMap<(String, bool), Ended>>,
    /// The groups that committed in transactions, or tried to.
    pub(crate) transactional: BTreeSet<String>,
    /// Answers about committed offsets.
    pub(crate) committed: Vec<Committed>,
    /// Refusals to give one, since a transaction that commits it is open.
    pub(crate) unstable: Vec<Committed>,
    /// Which member owned which topic-partition.
    pub(crate) ownership: Ownership,
    /// Members that kept reading another member's topic-partition.
    pub(crate) overlaps: Vec<Overlap>,
    /// Where consumers of groups began to read.
    pub(crate) starts: Vec<Start>,
    /// The takeovers of each transactional id.
    pub(crate) inits: BTreeMap<String, Vec<Init>>,
    /// Commits that are ok.
    pub(crate) accepted: Vec<Accepted>,
    /// Deletions of records that did not fail.
    pub(crate) deletions: Vec<Deletion>,
    /// Operations that say from which inputs their outputs were derived, each with the group for which it consumed.
    pub(crate) derived: Vec<(usize, String)>,
    /// The rows of `peek` results, whose records may be uncommitted.
    pub(crate) peeks: Vec<usize>,
    /// Operations by which clients moved their consumers on purpose.
    pub(crate) seeks: Vec<usize>,
    /// The rows in which anybody removes or moves the offsets of a group by hand.
    pub(crate) removals: Vec<usize>,
    /// The rows in which anybody deletes topics.
    pub(crate) topic_deletions: Vec<usize>,
}

/// The offsets that an operation asks to commit, by topic-partition.
pub(crate) fn asked_offsets<'h>(history: &'h Recording<'_>, row: usize) -> Option<Offsets<'h>> {
    let asked = match history.op(row) {
        Op::Commit => object(history, row),
        Op::AlterOffsets if is_alteration(history, row) => object(history, row),
        op if op.is_ordinary() => Field::Offsets.of(history, row)?.as_object(),
        _ => None,
    };
    asked.map(Offsets)
}

impl Observed {
    /// Reads the rows of clients. `taken` returns the row by which an operation of unknown outcome had certainly taken effect.
    pub(crate) fn read(
        history: &Recording<'_>,
        model: &Model,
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
            match model.may_have_restarted(period(history, from, to)) {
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
    pub(crate) fn has_unnamed_source(
        &self,
        (group, key): &(String, String),
        offset: i64,
        row: usize,
    ) -> bool {
        self.commits_to(key, !group.is_empty(), offset..=offset, row)
            .is_some_and(|all| all.exists())
    }

    /// Whether any group had begun to commit one of these offsets of a topic-partition before this row.
    pub(crate) fn was_committed(
        &self,
        key: &str,
        offsets: RangeInclusive<i64>,
        row: usize,
    ) -> bool {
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
    pub(crate) fn forget(&mut self, gone: impl Fn(&str) -> bool) {
        self.ends.retain(|ends| !gone(&ends.key));
        self.commits.retain(|(_, key), _| !gone(key));
        self.committed.retain(|answer| !gone(&answer.at.1));
        self.unstable.retain(|answer| !gone(&answer.at.1));
        self.starts.retain(|start| !gone(&start.at.1));
        self.accepted.retain(|commit| !gone(&commit.at.1));
        self.deletions.retain(|deletion| !gone(&deletion.key));
    }

    fn row(&mut self, history: &Recording<'_>, members: &mut Members, row: usize) {
        let kind = history.kind(row);
        match history.f(row) {
            F::Send | F::Txn | F::Poll if kind.is_completion() => {
                let invocation = history.pair(row).and_then(|row| history.extra(row));
                if history.extra(row).or(invocation).is_none() && members.is_empty() {
                    return;
                }
                if history.says_at(row, Field::Offsets) {
                    if *history.f(row) == F::Txn {
                        self.transactional.insert(members.group(history, row));
                    }
                    self.commit(history, members, row);
                }
                if history.says_at(row, Field::Derived) {
                    self.derived.push((row, members.group(history, row)));
                }
                members.operation(history, row);
            }
            F::Txn if history.pair(row).is_none() => self.commit(history, members, row),
            F::Subscribe | F::Assign if kind.is_completion() => members.subscribed(history, row),
            F::Other(_) => self.other(history, members, row),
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
            (Op::ListOffsets, Kind::Ok) => self.ends(history, row),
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
                let answers = object(history, row).into_iter().flatten();
                for (key, offset) in answers.filter(|(_, offset)| is_offset_or_none(offset)) {
                    let at = (group.clone(), key.clone());
                    let offset = offset_in(offset);
                    all.push(Committed { at, invoked, row, offset });
                }
            }
            (Op::Assigned | Op::Revoked, Kind::Ok | Kind::Info) => {
                moves(history, row).into_iter().for_each(|one| members.change(history, row, one));
            }
            (Op::InitTransactions, Kind::Ok) => {
                let id = history.settings(row).transactional_id;
                let (Some(id), Some(invoked), Some(Process::Client(process))) =
                    (id, history.pair(row), history.process(row))
                else {
                    return;
                };
                self.inits.entry(id.into()).or_default().push(Init { process, invoked, row });
            }
            (Op::Peek | Op::ShareFetch, Kind::Ok) => self.peeks.push(row),
            (Op::DeleteRecords, _) => self.deletion(history, row),
            _ => {}
        }
    }

    fn ends(&mut self, history: &Recording<'_>, row: usize) {
        let Some(invoked) = history.pair(row) else { return };
        let process = match history.process(row) {
            Some(Process::Client(process)) => Some(process),
            _ => None,
        };
        for (key, reply) in object(history, row).into_iter().flatten() {
            let one = |name: &str| reply.get(name).and_then(offset_in);
            let (end, beginning) = match asked_end(history, row, key) {
                Asked::End => (offset_in(reply), None),
                Asked::Beginning => (None, offset_in(reply)),
                Asked::Other => continue,
            };
            let end = end.or_else(|| one("end"));
            let figures = [end, one("high_watermark"), one("last_stable"), one("leader_epoch")];
            let beginning = beginning.or_else(|| one("beginning"));
            self.ends.push(Ends { key: key.clone(), invoked, row, process, figures, beginning });
        }
    }

    fn deletion(&mut self, history: &Recording<'_>, row: usize) {
        let kind = history.kind(row);
        let pair = history.pair(row);
        // Of several things that it asked for, some may have been done.
        if has_failed(history, row) && object(history, row).is_none_or(|asked| asked.len() < 2) {
            return;
        }
        let invoked = pair.unwrap_or(row);
        let ended = (kind == Kind::Ok).then_some(row);
        for (key, offset) in object(history, row).into_iter().flatten() {
            // -1 asks for all records that are there.
            let below = offset_in(offset);
            self.deletions.push(Deletion { key: key.clone(), below, invoked, ended });
        }
    }

    /// The offsets that an operation committed, or may have committed.
    fn commit(&mut self, history: &Recording<'_>, members: &Members, row: usize) {
        let kind = history.kind(row);
        let asked = asked_offsets(history, row);
        let is_several = !history.op(row).is_ordinary()
            && asked.is_some_and(|asked| asked.0.len() > 1)
            && history.error(row).is_some_and(OpError::is_of_a_partition);
        // A recorder may know whether a producer was fenced before it requested its commit.
        let may_commit = *history.f(row) == F::Txn
            && !history.claims.has(Claim::DefiniteFailures)
            && history.error(row).is_some_and(OpError::leaves_commit_open);
        if has_failed(history, row) && !is_several && !may_commit {
            return;
        }
        let group = members.group(history, row);
        let invoked = history.pair(row).filter(|_| kind.is_completion()).unwrap_or(row);
        let ended = is_confirmed(history, row).then_some(row);
        let generation = Field::Generation.of(history, row).and_then(Value::as_i64);
        for (key, offset) in asked.into_iter().flat_map(Offsets::iter) {
            let at = (group.clone(), key.to_owned());
            let commits = self.commits.entry(at.clone()).or_default();
            commits.add(Commit { offset, invoked, ended, row, generation });
            if let Some(row) = ended.filter(|row| !is_alteration(history, *row)) {
                let member = members.name(history, row);
                // The offsets that a transaction commits come from its application.
                let is_position = !history.op(row).is_ordinary()
                    && invoked != row
                    && history.json(invoked).is_none();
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
