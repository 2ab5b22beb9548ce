//! When a group's committed offsets may have expired, or have been changed by a commit that is not recorded.
//!
//! They are kept for `offsets.retention.minutes`, seven days by default, after the last commit, and for as long as a member
//! subscribes to the topic. Consumers with assigned partitions keep them only by committing (Kafka broker configuration,
//! `offsets.retention.minutes`; KIP-211).

use super::keeping::{Activity, Keeper, Removed};
use super::layer::Consumers;
use crate::excuses::excuse::Excuse;
use crate::points::{Points, by_name, figure};
use crate::rows::{
    Field, Offsets, Op, asked_offsets, deleted_topics, has_failed, keys, listed_names, seeks,
    sought, topic,
};
use perjury_history::{Claim, Kind, Process, SubVia};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Seven days, Kafka's default.
const KEPT_MS: u64 = 7 * 24 * 3_600_000;

/// No session of a member is shorter (Kafka broker configuration, `group.min.session.timeout.ms`).
const SESSION_MS: u64 = 6_000;

const UNKNOWN: &str = "The history lacks a generation of the group: an unrecorded member may have owned the partition and committed what \
                       it read (Kafka protocol guide, group membership).";

/// Whether a client moves its consumer of this topic-partition on purpose.
pub fn is_moved(ctx: &Consumers<'_>, key: &str, row: usize) -> bool {
    seeks(ctx.history, row) || sought(ctx.history, row, key).is_some()
}

/// Whether a client that commits its position by itself may have been moved in these rows.
pub fn may_commit_a_seek(ctx: &Consumers<'_>, key: &str, rows: Range<usize>) -> bool {
    !ctx.promises.names_all_commits() && ctx.seeks().any(key, rows)
}

/// Why a member that is not in the history may have committed for a group between two rows: one of the generations in between is
/// unknown, and nobody states that all members are recorded.
pub fn unknown_members(
    ctx: &Consumers<'_>,
    group: &str,
    (from, until): (usize, usize),
) -> Option<Excuse> {
    let is_open =
        !ctx.history.claims.states(Claim::AllPolls) && ctx.lacks_generation(group, from, until);
    is_open.then(|| Excuse::unless(Claim::AllPolls, UNKNOWN))
}

/// The rows of the last successful deletion of a group that ended before this row, if nobody set or removed offsets by hand
/// since: its invocation and its completion.
pub fn deletion(ctx: &Consumers<'_>, group: &str, before: usize) -> Option<(usize, usize)> {
    let removals = &ctx.observed().removals;
    let row = *removals[..removals.partition_point(|row| *row < before)].last()?;
    let invoked =
        ctx.invoked(row).filter(|_| ctx.is_ok(row) && ctx.history.op(row) == Op::DeleteGroups)?;
    let is_named = |row: usize| listed_names(ctx.history, row).any(|name| name == group);
    (is_named(row) || is_named(invoked)).then_some((invoked, row))
}

const ROW: usize = 0;
const PAUSE: usize = 1;

fn removals(ctx: &Consumers<'_>) -> BTreeMap<Removed, Points<(), 2>> {
    let history = ctx.history;
    let or_any = |names: Vec<String>| -> Vec<Option<String>> {
        if names.is_empty() { vec![None] } else { names.into_iter().map(Some).collect() }
    };
    let mut all = Vec::new();
    for &row in &ctx.observed().removals {
        let named = match history.group(row) {
            Some(named) => vec![named],
            None if history.op(row) != Op::DeleteGroups => Vec::new(),
            None => keys(history, row),
        };
        all.extend(or_any(named).into_iter().map(|name| (Removed::Group(name), row)));
        all.push((Removed::SomeGroup, row));
    }
    for &row in &ctx.observed().topic_deletions {
        let named = deleted_topics(history, row);
        // Nothing that the history commits can be removed with the predecessor of its topic.
        let is_current = |name: &Option<String>| {
            name.as_ref().is_none_or(|name| !ctx.around.is_replaced_after(name, row))
        };
        all.extend(
            or_any(named).into_iter().filter(is_current).map(|name| (Removed::Topic(name), row)),
        );
    }
    by_name(all.into_iter().filter_map(|(removed, row)| {
        let ended = history.pair(row).map_or(row, |other| other.max(row));
        let has_failed = has_failed(history, ended);
        // A removal without an answer may take effect at any later time.
        let is_open = !ctx.is_ok(ended)
            && history.process(ended).is_some_and(Process::is_client)
            && !has_failed;
        let last = if is_open { i64::MAX } else { figure(row) };
        // Of several things that it asked for, some may have been done.
        (!has_failed || keys(history, row).len() > 1).then_some((removed, [figure(row), last], ()))
    }))
}

/// Whether what a group had committed at the first of two rows may be forgotten at the second: somebody removed the group, its
/// offsets or their topic, or nobody kept them for too long.
pub fn expired(ctx: &Consumers<'_>, at: &(String, String), from: usize, until: usize) -> bool {
    let removals = ctx.keeping.removals.get_or_init(|| removals(ctx));
    let by_hand = || {
        let group =
            if at.0.is_empty() { Removed::SomeGroup } else { Removed::Group(Some(at.0.clone())) };
        let topic = Removed::Topic(Some(topic(&at.1).to_owned()));
        let since = ctx.invoked(from).unwrap_or(from).min(from);
        let all = [group, Removed::Group(None), topic, Removed::Topic(None)];
        let mut all = all.iter().filter_map(|removed| removals.get(removed));
        all.any(|rows| rows.all().below(0, until).at_least(1, since).exists())
    };
    let kept = ctx.promises.config.offsets_retention_ms.unwrap_or(KEPT_MS);
    (!removals.is_empty() && by_hand()) || is_silent(ctx, at, (from, until), kept)
}

/// Whether the offsets of any group may be forgotten at any time of the history.
pub(crate) fn may_expire(ctx: &Consumers<'_>) -> bool {
    let kept = ctx.promises.config.offsets_retention_ms.unwrap_or(KEPT_MS);
    let lasted =
        ctx.around.end.zip(ctx.history.time(0)).map(|(end, start)| end.saturating_sub(start));
    !ctx.observed().removals.is_empty()
        || !ctx.observed().topic_deletions.is_empty()
        || lasted.is_none_or(|ns| ns.unsigned_abs() / 1_000_000 >= kept)
}

/// Whether the group may have been removed between two rows, so that the next group with its name restarts its generations. One
/// that has neither members nor offsets is removed at any time.
pub fn was_removed(ctx: &Consumers<'_>, at: &(String, String), from: usize, until: usize) -> bool {
    let commits = ctx.observed().commits.range((at.0.clone(), String::new())..);
    let mut commits = commits.take_while(|((group, _), _)| *group == at.0);
    let has_offsets = commits.any(|(_, c)| c.between(until, until).is_some());
    let conversions = ctx.keeping.conversions.get_or_init(|| conversions(ctx));
    let was_converted =
        conversions.get(&at.0).is_some_and(|rows| rows.iter().any(|r| from < *r && *r <= until));
    was_converted
        || expired(ctx, at, from, until)
        || (!has_offsets && is_silent(ctx, at, (from, until), SESSION_MS))
}

/// A member that joins an empty group with the other protocol replaces the group and keeps its offsets (KIP-848, offline upgrade
/// and downgrade). That shows as a generation below one that was assigned before the member began, which no late answer explains.
fn conversions(ctx: &Consumers<'_>) -> BTreeMap<String, Vec<usize>> {
    let mut found: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    if !ctx.history.mixes_protocols() {
        return found;
    }
    let mut began = BTreeMap::new();
    for row in 0..ctx.history.len() {
        began.entry(ctx.history.process(row)).or_insert(row);
    }
    // By group, the rows at which its generation rose since the last conversion.
    let mut rises: BTreeMap<&str, Vec<(usize, i64)>> = BTreeMap::new();
    for assignment in ctx.observed().ownership.assignments() {
        let Some(generation) = assignment.generation else { continue };
        let rises = rises.entry(&assignment.group).or_default();
        let began = began.get(&ctx.history.process(assignment.row)).copied().unwrap_or_default();
        let earlier = rises[..rises.partition_point(|(row, _)| *row < began)].last();
        if earlier.is_some_and(|(_, highest)| generation < *highest) {
            rises.clear();
            found.entry(assignment.group.clone()).or_default().push(assignment.row);
        }
        if rises.last().is_none_or(|(_, highest)| generation > *highest) {
            rises.push((assignment.row, generation));
        }
    }
    found
}

/// Whether no member of the group that subscribed to the topic did anything for so long between two rows, and nobody
/// committed.
fn is_silent(
    ctx: &Consumers<'_>,
    (group, key): &(String, String),
    (from, until): (usize, usize),
    ms: u64,
) -> bool {
    let history = ctx.history;
    let kept = i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000);
    let (Some(mut last), Some(end)) = (history.time(from), history.time(until)) else {
        return false;
    };
    if end.saturating_sub(last) < kept {
        return false;
    }
    let activity = ctx.keeping.activity.get_or_init(|| activity(ctx));
    let keepers = [
        Keeper::Member(None),
        Keeper::Member(Some(topic(key).to_owned())),
        Keeper::Commit(key.clone()),
    ];
    let all = keepers.map(|keeper| activity.get(&(group.clone(), keeper)));
    let mut next = from;
    loop {
        let rest =
            all.iter().flatten().map(|rows| rows.all().at_least(ROW, next).below(ROW, until));
        let firsts = rest.filter_map(|rows| Some((*rows.least(ROW)?, rows)));
        let Some(((_, time), rows)) = firsts.min_by_key(|(first, _)| *first) else {
            return end.saturating_sub(last) >= kept;
        };
        if time.saturating_sub(last) >= kept {
            return true;
        }
        // Nothing expires before this kind of activity pauses.
        let latest = rows.greatest(ROW);
        let Some((row, time)) = rows.at_least(PAUSE, kept).least(ROW).or(latest) else {
            return false;
        };
        (next, last) = (row + 1, *time);
    }
}

fn activity(ctx: &Consumers<'_>) -> BTreeMap<(String, Keeper), Activity> {
    let (history, via) = (ctx.history, &ctx.promises.config.sub_via);
    let may_subscribe = via.is_empty() || via.contains(&SubVia::Subscribe);
    // The group of each process, and the topics to which it subscribes.
    let mut members: BTreeMap<Process, (String, BTreeSet<Option<String>>)> = BTreeMap::new();
    let mut all: BTreeMap<_, Vec<(usize, i64)>> = BTreeMap::new();
    for row in 0..history.len() {
        let Some(process) = history.process(row).filter(|p| p.is_client()) else { continue };
        // A client that has only produced is in no group.
        let only_sends =
            || !history.says_at(row, Field::Group) && !history.says_at(row, Field::Offsets);
        if history.op(row) == Op::Send && !members.contains_key(&process) && only_sends() {
            continue;
        }
        let new = || (String::new(), BTreeSet::from_iter(may_subscribe.then_some(None)));
        let (group, topics) = members.entry(process).or_insert_with(new);
        if let Some(named) = history.group(row) {
            *group = named;
        }
        match (history.op(row), history.kind(row)) {
            (Op::Subscribe, Kind::Ok) => {
                let names = history.keys_of(row).unwrap_or_default().iter();
                *topics = names.map(|name| Some(topic(&name.to_string()).to_owned())).collect();
            }
            (Op::Assign, Kind::Ok) => topics.clear(),
            _ => {}
        }
        // A client that queries a group's offsets need not be a member. Without members, each topic-partition's offset expires
        // separately.
        let topics = topics.iter().filter(|_| history.op(row) != Op::Committed);
        let asked = asked_offsets(history, row).filter(|_| history.kind(row) != Kind::Fail);
        let commits =
            asked.into_iter().flat_map(Offsets::keys).map(|key| Keeper::Commit(key.to_owned()));
        for keeper in topics.cloned().map(Keeper::Member).chain(commits) {
            all.entry((group.clone(), keeper))
                .or_default()
                .extend(history.time(row).map(|time| (row, time)));
        }
    }
    let paced = |rows: &[(usize, i64)]| {
        let next = rows.iter().skip(1).map(|(_, time)| *time).chain([i64::MAX]);
        let point = |(&(row, time), next): (&(usize, i64), i64)| {
            ([figure(row), next.saturating_sub(time)], (row, time))
        };
        rows.iter().zip(next).map(point).collect::<Activity>()
    };
    all.into_iter().map(|(keeper, rows)| (keeper, paced(&rows))).collect()
}
