//! When a group's committed offsets may legally have expired, not be visible yet, or have moved back.
//!
//! They are kept for `offsets.retention.minutes`, seven days by default, after the last commit, and for as long as a member
//! subscribes to the topic. Consumers with assigned partitions keep them only by committing (Kafka broker configuration,
//! `offsets.retention.minutes`; KIP-211).

use super::Context;
use super::observed::{Observed, asked_offsets, group_of, has_failed, keys, seeks, sought};
use super::tally::Excuse;
use perjury_history::{F, IsolationLevel, Kind, Process, Scalar, SubVia};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Seven days, Kafka's default.
const KEPT_MS: u64 = 7 * 24 * 3_600_000;

/// No session of a member is shorter (Kafka broker configuration, `group.min.session.timeout.ms`).
const SESSION_MS: u64 = 6_000;

const EXPIRED: &str = "The offsets of a group without members are retained for offsets.retention.minutes, seven days by default (Kafka \
                       broker configuration, offsets.retention.minutes; KIP-211).";

const PENDING: &str = "A transaction's offsets become visible once its markers are written, which may be after its commit was \
                       acknowledged; only read_committed consumers wait for them (KIP-98; KIP-447).";

const UNKNOWN: &str = "The history lacks a generation of the group: an unrecorded member may have owned the partition and committed what \
                       it read (Kafka protocol guide, group membership).";

const MOVED: &str = "With auto-commit a client commits its position, even after the application moved it back (Kafka consumer \
                     configuration, enable.auto.commit).";

/// Why the offsets that the operation of one row committed may not be visible yet to the client of another, if so.
pub(crate) fn pending(ctx: &Context<'_>, row: usize, reader: usize) -> Option<Excuse> {
    let is_pending = *ctx.history.f(row) == F::Txn
        && ctx.promises.isolation(ctx.history, reader) != Some(IsolationLevel::ReadCommitted);
    is_pending.then(|| Excuse::allowed(PENDING))
}

/// Why what a group had committed at one row may be forgotten at another, if it may be.
pub(crate) fn forgotten(
    ctx: &Context<'_>,
    at: &(String, String),
    from: usize,
    until: usize,
) -> Option<Excuse> {
    expired(ctx, at, from, until).then(|| Excuse::allowed(EXPIRED))
}

/// Whether a client moves its consumer of this topic-partition on purpose.
pub(crate) fn is_moved(ctx: &Context<'_>, key: &str, row: usize) -> bool {
    seeks(ctx.history, row) || sought(ctx.history, row, key).is_some()
}

/// The highest offset that clients had sought in a topic-partition by a row. `Some(None)` if the offset is unknown; `None` if there
/// was no seek.
pub(crate) fn sought_before(ctx: &Context<'_>, key: &str, row: usize) -> Option<Option<i64>> {
    let before = ctx.observed().seeks.iter().take_while(|seek| **seek < row);
    let all = before.filter_map(|seek| sought(ctx.history, *seek, key));
    all.reduce(|one, other| Some(one?.max(other?)))
}

/// Why clients may have automatically committed a lower offset between two rows, if so: one of them was moved.
pub(crate) fn moved(ctx: &Context<'_>, key: &str, from: usize, until: usize) -> Option<Excuse> {
    let is_moved = |row: usize| sought(ctx.history, row, key).is_some();
    let commits_by_itself = !ctx.promises.names_all_commits();
    (commits_by_itself && (from..until).any(is_moved)).then(|| Excuse::allowed(MOVED))
}

/// The topic of a key. Keys that are numbers are the partitions of one.
pub(crate) fn topic_of(key: &Scalar) -> &str {
    match key {
        Scalar::Str(key) => topic(key),
        Scalar::Int(_) => "",
    }
}

/// Whether a send to this key leaves the partition of this topic to its client: it names the topic alone, or partition -1.
pub(crate) fn is_anywhere_in(key: &Scalar, topic: &str) -> bool {
    matches!(key, Scalar::Str(key) if matches!(key.strip_prefix(topic), Some("" | "--1")))
}

/// The topic of `topic-partition`.
pub(crate) fn topic(key: &str) -> &str {
    match key.rsplit_once('-') {
        Some((topic, partition)) if partition.parse::<u32>().is_ok() => topic,
        _ => key,
    }
}

/// Why a member that is not in the history may have committed for a group between two rows: one of the generations in between is
/// unknown. Perjury's recorders record all members.
pub(crate) fn unknown_members(
    ctx: &Context<'_>,
    group: &str,
    (from, until): (usize, usize),
) -> Option<Excuse> {
    let Observed { assignments, claims, .. } = ctx.observed();
    let given = assignments.iter().map(|a| (&a.group, a.row, a.generation));
    // A member that keeps what it has goes through generations in which nothing is assigned (KIP-848).
    let committed = claims.iter().map(|c| (&c.at.0, c.row, c.generation));
    let known = given.chain(committed).filter(|(of, row, _)| *of == group && *row <= until);
    let known: Vec<(usize, i64)> =
        known.filter_map(|(_, row, g)| Some((row, g.filter(|g| *g >= 0)?))).collect();
    let before = known.iter().filter(|(row, _)| *row <= from).map(|(_, g)| *g).max();
    let since = known.iter().map(|(_, generation)| *generation);
    let seen: BTreeSet<i64> = since.filter(|g| before.is_none_or(|before| before <= *g)).collect();
    let has_gap = seen.iter().zip(seen.iter().skip(1)).any(|(one, next)| next - one > 1);
    (has_gap && ctx.history.header.workload.is_none()).then(|| Excuse::unspecified(UNKNOWN))
}

/// The rows of the last successful deletion of a group that ended before this row, if nobody set or removed offsets by hand
/// since: its invocation and its completion.
pub(crate) fn deletion(ctx: &Context<'_>, group: &str, before: usize) -> Option<(usize, usize)> {
    let removals = &ctx.observed().removals;
    let row = *removals[..removals.partition_point(|row| *row < before)].last()?;
    let f = ctx.history.f(row).as_str().trim_start_matches(':');
    let invoked = ctx.invoked(row).filter(|_| ctx.is_ok(row) && f.contains("group"))?;
    let is_named = |row: usize| {
        let names = ctx.history.json(row).and_then(Value::as_array);
        names.is_some_and(|names| names.iter().any(|name| name == group))
    };
    (f.starts_with("delete") && (is_named(row) || is_named(invoked))).then_some((invoked, row))
}

/// Whether what an administrator does in this row may be about this group. One without a name may be any.
fn concerns(ctx: &Context<'_>, row: usize, group: &str) -> bool {
    let names_groups = !ctx.history.f(row).as_str().contains("offsets");
    let named = match group_of(ctx.history, row) {
        Some(named) => vec![named],
        None if names_groups => keys(ctx.history, row),
        None => Vec::new(),
    };
    group.is_empty() || named.is_empty() || named.iter().any(|name| name == group)
}

/// Whether what a group had committed at the first of two rows may be forgotten at the second: somebody removed the group, its
/// offsets or their topic, or nobody kept them for too long.
pub(crate) fn expired(ctx: &Context<'_>, at: &(String, String), from: usize, until: usize) -> bool {
    let names = |row: usize| {
        let named = keys(ctx.history, row);
        named.is_empty() || named.iter().any(|name| name == topic(&at.1))
    };
    let removes = |row: &usize| {
        let ended = ctx.history.pair(*row).map_or(*row, |other| other.max(*row));
        // A removal without an answer may take effect at any later time.
        let is_open = !ctx.is_ok(ended)
            && ctx.history.process(ended).is_some_and(Process::is_client)
            && !has_failed(ctx.history, ended, false);
        *row < until
            && (is_open || ctx.invoked(from).unwrap_or(from).min(from) <= *row)
            && !has_failed(ctx.history, ended, keys(ctx.history, *row).len() > 1)
    };
    let Observed { removals, topic_deletions, .. } = ctx.observed();
    let of_group = removals.iter().filter(|row| concerns(ctx, **row, &at.0));
    let mut by_hand = of_group.chain(topic_deletions.iter().filter(|row| names(**row)));
    let kept = ctx.promises.config.offsets_retention_ms.unwrap_or(KEPT_MS);
    by_hand.any(removes) || is_silent(ctx, at, (from, until), kept)
}

/// Whether the group may have been removed between two rows, so that the next group with its name restarts its generations. One
/// that has neither members nor offsets is removed at any time.
pub(crate) fn was_removed(
    ctx: &Context<'_>,
    at: &(String, String),
    from: usize,
    until: usize,
) -> bool {
    let commits = ctx.observed().commits.iter().filter(|((group, _), _)| *group == at.0);
    let has_offsets = commits.into_iter().any(|(_, c)| c.between(until, until).is_some());
    expired(ctx, at, from, until) || (!has_offsets && is_silent(ctx, at, (from, until), SESSION_MS))
}

/// Whether no member of the group that subscribed to the topic did anything for so long between two rows, and nobody
/// committed.
fn is_silent(
    ctx: &Context<'_>,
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
    let via = &ctx.promises.config.sub_via;
    let may_subscribe = via.is_empty() || via.contains(&SubVia::Subscribe);
    // The group of each process, and whether it subscribes to the topic.
    let mut members: BTreeMap<Process, (String, bool)> = BTreeMap::new();
    for row in 0..until {
        let Some(process) = history.process(row).filter(|p| p.is_client()) else { continue };
        let (of, subscribes) =
            members.entry(process).or_insert_with(|| (String::new(), may_subscribe));
        if let Some(named) = group_of(history, row) {
            *of = named;
        }
        match (history.f(row), history.kind(row)) {
            (F::Subscribe, Kind::Ok) => {
                let names = history.keys_of(row).unwrap_or_default();
                *subscribes = names.iter().any(|name| topic(&name.to_string()) == topic(key));
            }
            (F::Assign, Kind::Ok) => *subscribes = false,
            _ => {}
        }
        // A client that queries a group's offsets need not be a member. Without members, each topic-partition's offset expires
        // separately.
        let is_member = *subscribes && history.f(row).as_str() != "committed";
        let commits = || {
            let names_key =
                asked_offsets(history, row).is_some_and(|asked| asked.contains_key(key));
            names_key && history.kind(row) != Kind::Fail
        };
        let is_active = row >= from && of == group && (is_member || commits());
        if let Some(time) = history.time(row).filter(|_| is_active) {
            if time.saturating_sub(last) >= kept {
                return true;
            }
            last = time;
        }
    }
    end.saturating_sub(last) >= kept
}
