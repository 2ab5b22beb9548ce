//! The steps of a causal chain, each with the event that shows it.

use crate::facts::Context;
use crate::facts::faults::Fault;
use crate::facts::index::{Slot, writes_count};
use crate::facts::replicas::{Happened, Replicas, Term};
use crate::finding::{Lane, Link, Span, Step};
use crate::report::Example;
use crate::words;
use perjury_history::note::{ClusterNote, Observation};
use perjury_history::{F, KeyId, Kind, MopRef, Note, Process, ReplicaStep};
use std::collections::{BTreeMap, BTreeSet};

/// How long after an acknowledgement a fault still belongs to the same chain.
const SAME_STORY_NS: i64 = 60_000_000_000;
/// How many topic-partitions of an operation are named.
const KEYS_MAX: usize = 3;

/// A link for the completion of a client's operation.
pub(super) fn operation(
    ctx: &Context<'_>,
    step: Step,
    row: usize,
    node: Option<i32>,
    label: String,
    text: String,
) -> Link {
    let process = match ctx.history.process(row) {
        Some(Process::Client(n)) => Some(n),
        _ => None,
    };
    let (time, op) = (ctx.history.time(row), Some(row as u64));
    Link { step, time, node, process, label, text, op, line: None }
}

/// The operations that prove an example, without further details.
pub(super) fn of_example(ctx: &Context<'_>, example: &Example) -> Vec<Link> {
    let link = |row: usize| {
        let reads = *ctx.history.f(row) == F::Poll;
        let step = if reads { Step::Read } else { Step::Acknowledged };
        let ended = if ctx.is_ok(row) { "" } else { ", not acknowledged" };
        let described = ctx.described.get().and_then(|all| all.get(&row).cloned());
        let (op, done) = (ctx.op(row), described.unwrap_or_else(|| done(&by_key(ctx, row))));
        let text = match done.as_str() {
            "nothing" if reads => format!("{} received nothing{ended}.", words::capital(&op)),
            "nothing" => format!("{}{ended}.", words::capital(&op)),
            done => format!("{} {done}{ended}.", words::capital(&op)),
        };
        operation(ctx, step, row, None, format!("{op}{ended}"), text)
    };
    rows(example).map(link).collect()
}

/// The operations that prove an example, each with what it did with the example's record or its group's offset. Only the shard that
/// has the topic-partition knows that.
pub(super) fn of_case(ctx: &Context<'_>, example: &Example) -> Vec<Link> {
    let to_link = |(mut link, row): (Link, usize)| {
        let (op, name) = (ctx.op(row), example.key.as_deref().unwrap_or_default());
        if let Some(done) = with_group(ctx, name, row) {
            link.label = format!("{op} {done}");
            link.text = format!("{} {done} for {name}.", words::capital(&op));
        } else if let Some(done) = with_record(ctx, example, row) {
            link.label = format!("{op} {done}");
        }
        link
    };
    of_example(ctx, example).into_iter().zip(rows(example)).map(to_link).collect()
}

fn with_group(ctx: &Context<'_>, name: &str, row: usize) -> Option<String> {
    let observed = ctx.observed();
    if let Some(answer) = observed.committed.iter().find(|a| a.row == row && a.at.1 == name) {
        let offset = answer.offset.map_or_else(|| "no offset".into(), |at| format!("offset {at}"));
        return Some(format!("was told {offset}"));
    }
    let mut claims = observed.claims.iter().filter(|_| !writes_count(ctx.history.f(row)));
    let claim = claims.find(|c| c.row == row && c.at.1 == name)?;
    Some(format!("stored offset {}", claim.offset))
}

fn with_record(ctx: &Context<'_>, example: &Example, row: usize) -> Option<String> {
    let (key, value) = (ctx.key_named(example.key.as_deref()?)?, example.value.as_ref()?);
    let is_it = |of: KeyId, slot: Slot| of == key && ctx.value(ctx.index.key(key), slot) == *value;
    let (mut wrote, mut read) = (false, false);
    ctx.index.for_each_write(row, |of, slot, _| wrote |= is_it(of, slot));
    ctx.index.for_each_read(row, |of, slot, _| read |= is_it(of, slot));
    Some(match (wrote, read) {
        (true, _) if ctx.is_ok(row) => format!("wrote {value}, acknowledged"),
        (true, _) if ctx.history.kind(row) == Kind::Fail => format!("sent {value} and failed"),
        (false, true) => format!("read {value}"),
        _ => return None,
    })
}

/// The rows of an example that appear in a chain.
fn rows(example: &Example) -> impl Iterator<Item = usize> {
    example.ops.iter().filter_map(|op| usize::try_from(*op).ok()).take(6)
}

/// Shards exchange what the operations of these examples did.
pub(super) fn describe_together<'e>(
    ctx: &Context<'_>,
    examples: impl Iterator<Item = &'e Example>,
) {
    if ctx.peers.is_alone() {
        return;
    }
    let rows: BTreeSet<usize> = examples.flat_map(rows).collect();
    let mut all: BTreeMap<usize, ByKey> = BTreeMap::new();
    for (row, of_shard) in
        ctx.peers.union(rows.into_iter().map(|row| (row, by_key(ctx, row))).collect())
    {
        all.entry(row).or_default().iter_mut().zip(of_shard).for_each(|(all, one)| all.extend(one));
    }
    ctx.described.get_or_init(|| all.iter().map(|(row, keys)| (*row, done(keys))).collect());
}

/// What an operation sent and received, as text, by topic-partition.
type ByKey = [BTreeMap<String, String>; 2];

fn by_key(ctx: &Context<'_>, row: usize) -> ByKey {
    let name = |key| ctx.history.key(key).to_string();
    let mut sent: BTreeMap<String, u64> = BTreeMap::new();
    let mut read: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    for mop in ctx.history.mops(row) {
        match mop {
            MopRef::Send { key, .. } if ctx.index.owns(key) => {
                *sent.entry(name(key)).or_default() += 1
            }
            MopRef::Poll(Some(poll)) => {
                for records in
                    poll.groups().filter(|one| !one.is_empty() && ctx.index.owns(one.key))
                {
                    let offsets = (0..records.len()).filter_map(|i| records.offset(i));
                    read.entry(name(records.key)).or_default().extend(offsets);
                }
            }
            _ => {}
        }
    }
    let sends = sent.into_iter().map(|(key, n)| {
        let words = format!("{} to {key}", words::counted(n, "record", "records"));
        (key, words)
    });
    let reads = read.into_iter().map(|(key, mut offsets)| {
        offsets.sort_unstable();
        let words = if offsets.is_empty() {
            key.clone()
        } else {
            format!("{key} ({})", words::offsets(&offsets, 3))
        };
        (key, words)
    });
    [sends.collect(), reads.collect()]
}

/// What an operation did, as a phrase: "sent 3 records to orders-0 and read orders-2 (offsets 20–31)".
fn done(keys: &ByKey) -> String {
    let to_link = ["sent", "read"].into_iter().zip(keys).filter(|(_, all)| !all.is_empty());
    let to_link: Vec<String> = to_link
        .map(|(verb, all)| {
            format!("{verb} {}", words::list_some(&Vec::from_iter(all.values()), KEYS_MAX))
        })
        .collect();
    words::list(&to_link)
}

/// What the node wrote into its log in this row, and when it was read.
fn line(ctx: &Context<'_>, row: usize) -> Option<(Option<u64>, String)> {
    let Note::Cluster(ClusterNote { at, seen, .. }) = ctx.history.note(row)? else { return None };
    match seen {
        Observation::Replica(said) => Some((at, said.line)),
        Observation::TopicDiscarded { line, .. } => Some((at, line)),
        _ => None,
    }
}

pub(super) fn of_node(
    ctx: &Context<'_>,
    step: Step,
    at: (i32, i64, usize),
    label: String,
    text: String,
) -> Link {
    let (node, time, row) = at;
    let said = line(ctx, row);
    // Events that one node logged stay in its order.
    let read = said.as_ref().and_then(|(at, _)| i64::try_from((*at)?).ok());
    let (time, op) = (Some(read.unwrap_or(time)), Some(row as u64));
    let line = said.map(|(_, line)| line);
    Link { step, time, node: Some(node), process: None, label, text, op, line }
}

/// The election of a leader. `remark` ends the sentence: " although …".
pub(super) fn elected(ctx: &Context<'_>, term: &Term, remark: &str) -> Link {
    let node = term.node;
    let epoch = term.epoch.map_or_else(String::new, |epoch| format!(" in epoch {epoch}"));
    let (from, end) = match term.start {
        Some(start) => {
            (format!(", from offset {start}"), format!(", its log ending at offset {start}"))
        }
        None => (String::new(), String::new()),
    };
    let label = format!("leader{epoch}{from}");
    let text = format!("Node {node} became leader{epoch}{end}{remark}.");
    of_node(ctx, Step::Elected, (node, term.time, term.row), label, text)
}

/// The truncation of a log, or its loss at a restart.
pub(super) fn cut(ctx: &Context<'_>, key: &str, what: &Happened) -> Option<Link> {
    let at = (what.node, what.time, what.row);
    let node = what.node;
    Some(match what.step {
        ReplicaStep::Truncated { from, to } => {
            let from = from.map_or_else(String::new, |from| format!(" from {from}"));
            let label = format!("cuts its log{from} to {to}");
            let text = format!("Node {node} truncated its log of {key}{from} to offset {to}.");
            of_node(ctx, Step::Truncated, at, label, text)
        }
        ReplicaStep::Recovered { end } => {
            let label = format!("back, log ends at {end}");
            let text =
                format!("Node {node} came back, and its log of {key} ended at offset {end}.");
            of_node(ctx, Step::Restarted, at, label, text)
        }
        ReplicaStep::BeginningMoved { to } => {
            let label = format!("deletes all below {to}");
            let text = format!("Node {node} deleted the records of {key} below offset {to}.");
            of_node(ctx, Step::Truncated, at, label, text)
        }
        ReplicaStep::Leads { .. } | ReplicaStep::Follows { .. } => return None,
    })
}

/// The faults injected between two times, each node once.
pub(super) fn faults(ctx: &Context<'_>, from: i64, to: i64) -> Vec<Link> {
    let struck = |start: i64| start >= from && start <= to && start - from <= SAME_STORY_NS;
    let faults = ctx.around.faults.iter().filter(|f| f.witnessed && f.start.is_some_and(struck));
    faults.flat_map(|fault| fault.nodes.iter().map(|node| hit(fault, *node))).collect()
}

fn hit(fault: &Fault, node: i32) -> Link {
    Link {
        step: Step::Fault,
        time: fault.start,
        node: Some(node),
        process: None,
        label: fault.f.clone(),
        text: format!("{}.", words::capital(&fault.phrase_of(&[node]))),
        op: Some(fault.row as u64),
        line: None,
    }
}

/// How a node came to be out of sync with this leader at this time: the set that it left, and the fault that it had then.
pub(super) fn out_of_sync(
    ctx: &Context<'_>,
    (key, replicas): (&str, &Replicas),
    node: i32,
    leader: i32,
    time: i64,
) -> Vec<Link> {
    let Some(left) = replicas.left_in_sync(node, leader, time) else { return Vec::new() };
    let stayed = match left.nodes.as_slice() {
        [one] => format!("node {one} alone"),
        many => format!("nodes {}", words::list(many)),
    };
    let text = format!("Node {node} was out of the in-sync set of {key}, which held {stayed}.");
    let at = (node, left.time, left.row);
    let link = of_node(ctx, Step::OutOfSync, at, "not in sync".to_owned(), text);
    fault_of(ctx, node, left.time).into_iter().chain([link]).collect()
}

/// The fault that a node had at this time.
pub(super) fn fault_of(ctx: &Context<'_>, node: i32, time: i64) -> Option<Link> {
    let had = |fault: &&Fault| {
        fault.witnessed
            && fault.nodes.contains(&node)
            && fault.start.is_some_and(|start| start <= time)
            && ctx.around.end_of(fault).is_none_or(|end| end >= time)
    };
    ctx.around.faults.iter().rev().find(had).map(|fault| hit(fault, node))
}

/// A fault that was aimed at the leader of another topic-partition, as it affected this one: its node may have led this one too.
fn seen_from(ctx: &Context<'_>, key: &str, fault: &Fault) -> Option<Fault> {
    fault.key.as_deref().filter(|aim| *aim != key && fault.target.as_deref() == Some("leader"))?;
    let terms = ctx.around.nodes.of(key).map_or(&[][..], |replicas| replicas.terms.as_slice());
    let term = terms.iter().rfind(|term| Some(term.time) <= fault.start)?;
    let hit_leader = fault.nodes.contains(&term.node);
    Some(Fault { key: Some(key.to_owned()), hit_leader, ..fault.clone() })
}

/// The chain with its faults described for the topic-partition that it is about.
pub(super) fn about(ctx: &Context<'_>, key: Option<&str>, mut chain: Vec<Link>) -> Vec<Link> {
    for link in chain.iter_mut().filter(|link| link.step == Step::Fault) {
        let fault = ctx.around.faults.iter().find(|fault| link.op == Some(fault.row as u64));
        let own = fault.zip(key).and_then(|(fault, key)| seen_from(ctx, key, fault));
        if let Some((own, node)) = own.zip(link.node) {
            *link = hit(&own, node);
        }
    }
    chain
}

/// Describes the fault next to an example for the example's topic-partition.
pub(super) fn name_own_key(ctx: &Context<'_>, example: &mut Example) {
    let fault = ctx.around.faults.iter().find(|fault| Some(fault.id) == example.fault);
    if let Some((fault, key)) = fault.zip(example.key.as_deref())
        && let Some(own) = seen_from(ctx, key, fault)
    {
        example.sentence = example.sentence.replace(&fault.phrase(), &own.phrase());
    }
}

/// Sorts the links by time, with each event once.
pub(super) fn ordered(mut chain: Vec<Link>) -> Vec<Link> {
    chain.sort_by_key(|link| (link.time, link.op));
    chain.dedup_by(|b, a| a.op == b.op && a.node == b.node && a.text == b.text);
    chain
}

/// The nodes over the time of a chain.
pub(super) fn lanes(ctx: &Context<'_>, replicas: Option<&Replicas>, chain: &[Link]) -> Vec<Lane> {
    let times = || chain.iter().filter_map(|link| link.time);
    let (Some(from), Some(to)) = (times().min(), times().max()) else { return Vec::new() };
    let terms = replicas.map_or(&[][..], |r| r.terms.as_slice());
    let end = (0..ctx.history.len()).rev().find_map(|row| ctx.history.time(row)).unwrap_or(to);
    let lane = |node: i32| {
        let down = ctx.around.nodes.away(node, i64::MIN, end);
        let led =
            terms.iter().enumerate().filter(|(_, term)| term.node == node).map(|(n, term)| {
                let next = terms.get(n + 1).map_or(end, |next| next.time);
                let dead = down.iter().map(|(at, _)| *at).find(|at| *at > term.time);
                let to = dead.map_or(next, |dead| dead.min(next));
                Span { from: term.time, to, epoch: term.epoch, down: false }
            });
        let away = down.iter().map(|&(from, to)| Span { from, to, epoch: None, down: true });
        // What began before the chain, or went on after it, keeps its own times.
        let seen = |span: &Span| span.from < span.to && span.from <= to && span.to >= from;
        let mut spans: Vec<Span> = led.chain(away).filter(seen).collect();
        spans.sort_by_key(|span| (span.from, span.to));
        Lane { node, spans }
    };
    ctx.around.nodes.ids().map(lane).collect()
}
