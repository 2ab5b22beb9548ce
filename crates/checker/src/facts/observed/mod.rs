//! What clients observed of groups, transactional ids and log offsets: every operation that is neither a send nor a poll.
//! `perjury_history::event` documents these rows.

mod commits;
mod members;
mod moves;
mod words;

pub(crate) use commits::{Commits, Range};
pub(crate) use members::{Assignment, Overlap, Start};
pub(crate) use moves::{
    Move, REBALANCE_LOGS, SEEKS, is_rebalance, is_seek, moves, rebalance_log, seeks, sought,
    sought_names, unsettles,
};
pub(crate) use words::{is_known, leaves_open};

use super::points::{self, Among, Points, by_name};
use members::Members;
use perjury_history::{F, History, Kind, OpError, Payload, Process, Scalar};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::OnceLock;
use words::{Asked, asked_end, figure};

/// The prefixes of admin functions that remove groups or their offsets, or set offsets.
const REMOVALS: [&str; 7] = [
    "delete-consumer-group",
    "delete-group",
    "delete-offsets",
    "alter-consumer-group",
    "alter-group",
    "alter-offsets",
    "reset-offsets",
];

/// An offset, alone or with metadata. For none the protocol says -1, and librdkafka -1001.
pub(crate) fn offset_in(value: &Value) -> Option<i64> {
    figure(value).filter(|offset| *offset >= 0)
}

/// Whether this is an offset, or says that there is none. An error, or a form that is not understood, says neither.
fn is_offset_or_none(value: &Value) -> bool {
    let has_error =
        value.get("error").is_some_and(|error| error.is_string() || error.as_i64() > Some(0));
    let is_none = value.get("offset").unwrap_or(value).is_null() || figure(value).is_some();
    offset_in(value).is_some() || (is_none && !has_error)
}

/// The last rows of the commits that may have happened and do not say which offsets they stored, as Java's `commitSync()` does not.
pub(crate) fn commits_without_offsets(history: &History) -> impl Iterator<Item = usize> {
    let is_clear = move |asked: &Map<String, Value>| {
        history.header.workload.is_some()
            || (!asked.is_empty() && asked.values().all(is_offset_or_none))
    };
    history.rows_of(|f| f.as_str() == "commit").filter(move |row| {
        (history.kind(*row) != Kind::Invoke || history.pair(*row).is_none())
            && !asked_offsets(history, *row).is_some_and(is_clear)
            && !has_failed(history, *row, false)
    })
}

/// Whether the coordinator confirmed the commit of this row. A call may return before it answers, or return an error for a partition.
pub(crate) fn is_confirmed(history: &History, row: usize) -> bool {
    let is_set = |name: &&str| extension(history, row, name).is_some_and(|is| is == true);
    let is_open = matches!(history.f(row), F::Other(_))
        && history.header.workload.is_none()
        && (history.error(row).is_some() || ["async", "asynchronous"].iter().any(is_set));
    history.kind(row) == Kind::Ok && !is_open
}

/// Whether an operation certainly had no effect. Of several things that it asked for, some may have been done.
pub(crate) fn has_failed(history: &History, row: usize, is_several: bool) -> bool {
    history.kind(row) == Kind::Fail
        && !is_several
        && history.error(row).is_none_or(|error| !leaves_open(error))
}

/// Whether an administrator sets offsets of a group, and says which: that is a commit in no member's name.
fn is_alteration(history: &History, row: usize) -> bool {
    let are_named = |offsets: &Map<String, Value>| offsets.values().all(|o| offset_in(o).is_some());
    matches!(history.f(row).as_str(), "alter-consumer-group-offsets" | "alter-offsets")
        && group_of(history, row).is_some()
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
pub(crate) struct Claim {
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
    /// The assignments of topic-partitions to members.
    pub(crate) assignments: Vec<Assignment>,
    /// Members that kept reading another member's topic-partition.
    pub(crate) overlaps: Vec<Overlap>,
    /// Where consumers of groups began to read.
    pub(crate) starts: Vec<Start>,
    /// The takeovers of each transactional id.
    pub(crate) inits: BTreeMap<String, Vec<Init>>,
    /// Commits that are ok.
    pub(crate) claims: Vec<Claim>,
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

/// A further field of the row, else of its invocation.
pub(crate) fn extension<'h>(history: &'h History, row: usize, name: &str) -> Option<&'h Value> {
    let said = |row: usize| history.extra(row)?.ext.get(name);
    said(row).or_else(|| history.pair(row).and_then(said))
}

/// A further field of the row, as text.
pub(crate) fn text<'h>(history: &'h History, row: usize, name: &str) -> Option<&'h str> {
    extension(history, row, name).and_then(Value::as_str)
}

/// The fields in which an operation names its group.
pub(crate) const GROUPS: [&str; 7] =
    ["group", "group_id", "group-id", "group.id", "groupId", "consumer_group", "consumer-group"];

/// The group that the operation of this row names, by a string or a number.
pub(crate) fn group_of(history: &History, row: usize) -> Option<String> {
    let group = GROUPS.iter().find_map(|name| extension(history, row, name))?;
    (group.is_string() || group.is_number()).then(|| to_text(group))
}

/// A key or value as text.
pub(crate) fn to_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn object(history: &History, row: usize) -> Option<&Map<String, Value>> {
    let pair = || history.pair(row).and_then(|row| history.json(row));
    history.json(row).or_else(pair).and_then(Value::as_object)
}

/// The offsets that an operation asks to commit, by topic-partition.
pub(crate) fn asked_offsets(history: &History, row: usize) -> Option<&Map<String, Value>> {
    match history.f(row) {
        F::Other(f) if &**f == "commit" || is_alteration(history, row) => object(history, row),
        F::Other(_) => None,
        _ => extension(history, row, "offsets").and_then(Value::as_object),
    }
}

/// The keys that a row's value names, as an array or below `keys`.
pub(crate) fn keys(history: &History, row: usize) -> Vec<String> {
    match history.extra(row).map(|e| &e.payload) {
        Some(Payload::Keys(keys)) => keys.iter().map(Scalar::to_string).collect(),
        Some(Payload::Json(value)) => {
            let keys = value.get("keys").unwrap_or(value).as_array();
            keys.into_iter().flatten().map(to_text).collect()
        }
        _ => Vec::new(),
    }
}

impl Observed {
    /// Reads the rows of clients. `taken` returns the row by which an operation of unknown outcome had certainly taken effect.
    pub(crate) fn read(history: &History, taken: impl Fn(usize) -> Option<usize>) -> Self {
        let rows = |verbs: &[&str]| {
            let is_meant = |f: &F| {
                verbs.iter().any(|name| f.as_str().trim_start_matches(':').starts_with(name))
            };
            history.rows_of(is_meant).collect()
        };
        let mut all = Observed {
            removals: rows(&REMOVALS),
            topic_deletions: rows(&["delete-topic"]),
            ..Observed::default()
        };
        all.removals.retain(|row| !is_alteration(history, *row));
        let mut members = Members::of(history);
        let fields = ["offsets", "derived"].into_iter().chain(GROUPS).chain(REBALANCE_LOGS);
        let has_groups =
            history.has(is_rebalance) || fields.into_iter().any(|name| history.has_field(name));
        for row in history.client_rows(|f| has_groups || matches!(f, F::Other(_)), |_| true) {
            all.row(history, &mut members, row);
        }
        all.assignments = members.assignments;
        all.starts = members.starts;
        all.overlaps = members.overlaps;
        let mut given: BTreeMap<(&String, &String), Vec<(usize, i64)>> = BTreeMap::new();
        for Assignment { group, key, row, generation, .. } in &all.assignments {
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
        self.starts.retain(|start| !gone(&start.at.1));
        self.claims.retain(|claim| !gone(&claim.at.1));
        self.deletions.retain(|deletion| !gone(&deletion.key));
    }

    fn row(&mut self, history: &History, members: &mut Members, row: usize) {
        let kind = history.kind(row);
        match history.f(row) {
            F::Send | F::Txn | F::Poll if kind.is_completion() => {
                let invocation = history.pair(row).and_then(|row| history.extra(row));
                if history.extra(row).or(invocation).is_none() && members.is_empty() {
                    return;
                }
                if extension(history, row, "offsets").is_some() {
                    if *history.f(row) == F::Txn {
                        self.transactional.insert(members.group(history, row));
                    }
                    self.commit(history, members, row);
                }
                if extension(history, row, "derived").is_some() {
                    self.derived.push((row, members.group(history, row)));
                }
                members.operation(history, row);
            }
            F::Txn if history.pair(row).is_none() => self.commit(history, members, row),
            F::Subscribe | F::Assign if kind.is_completion() => members.subscribed(history, row),
            F::Other(f) => self.other(history, members, row, f),
            _ => {}
        }
    }

    fn other(&mut self, history: &History, members: &mut Members, row: usize, f: &str) {
        let kind = history.kind(row);
        if is_seek(history.f(row)) && matches!(kind, Kind::Ok | Kind::Info) {
            members.sought(history, row);
            self.seeks.push(row);
        }
        match (f, kind) {
            ("list-offsets", Kind::Ok) => self.ends(history, row),
            (_, Kind::Invoke) if history.pair(row).is_some() => {}
            _ if asked_offsets(history, row).is_some() => self.commit(history, members, row),
            ("committed", Kind::Ok) => {
                let group = members.group(history, row);
                let Some(invoked) = history.pair(row) else { return };
                let answers = object(history, row).into_iter().flatten();
                for (key, offset) in answers.filter(|(_, offset)| is_offset_or_none(offset)) {
                    let at = (group.clone(), key.clone());
                    let offset = offset_in(offset);
                    self.committed.push(Committed { at, invoked, row, offset });
                }
            }
            ("assigned" | "revoked" | "lost", Kind::Ok | Kind::Info) => {
                moves(history, row).into_iter().for_each(|one| members.change(history, row, one));
            }
            ("init-transactions", Kind::Ok) => {
                let id = text(history, row, "transactional_id");
                let (Some(id), Some(invoked), Some(Process::Client(process))) =
                    (id, history.pair(row), history.process(row))
                else {
                    return;
                };
                self.inits.entry(id.into()).or_default().push(Init { process, invoked, row });
            }
            ("peek", Kind::Ok) => self.peeks.push(row),
            ("delete-records", _) => self.deletion(history, row),
            _ => {}
        }
    }

    fn ends(&mut self, history: &History, row: usize) {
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

    fn deletion(&mut self, history: &History, row: usize) {
        let kind = history.kind(row);
        let pair = history.pair(row);
        if has_failed(history, row, object(history, row).is_some_and(|asked| asked.len() > 1)) {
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
    fn commit(&mut self, history: &History, members: &Members, row: usize) {
        let kind = history.kind(row);
        let asked = asked_offsets(history, row);
        let is_several = matches!(history.f(row), F::Other(_))
            && asked.is_some_and(|asked| asked.len() > 1)
            && history.error(row).is_some_and(OpError::is_of_a_partition);
        // Perjury's recorders know whether a producer was fenced before it requested its commit.
        let may_commit = *history.f(row) == F::Txn
            && history.header.workload.is_none()
            && history.error(row).is_some_and(OpError::leaves_commit_open);
        if has_failed(history, row, is_several) && !may_commit {
            return;
        }
        let group = members.group(history, row);
        let invoked = history.pair(row).filter(|_| kind.is_completion()).unwrap_or(row);
        let ended = is_confirmed(history, row).then_some(row);
        let generation = extension(history, row, "generation").and_then(Value::as_i64);
        for (key, offset) in asked.into_iter().flatten() {
            let Some(offset) = offset_in(offset) else { continue };
            let at = (group.clone(), key.clone());
            let commits = self.commits.entry(at.clone()).or_default();
            commits.add(commits::Commit { offset, invoked, ended, row, generation });
            if let Some(row) = ended.filter(|row| !is_alteration(history, *row)) {
                let member = members.name(history, row);
                // The offsets that a transaction commits come from its application.
                let is_position = matches!(history.f(row), F::Other(_))
                    && invoked != row
                    && history.json(invoked).is_none();
                self.claims.push(Claim {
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
