//! The steps of a causal chain, each with the event that shows it.

use crate::context::Context;
use crate::faults::{self, seen_from};
use perjury_model::Period;
use perjury_model::brokers::faults::Fault;
use perjury_model::brokers::replicas::{LeaderEpoch, PartitionLog, ReplicaEvent};
use perjury_model::cold::Order;
use perjury_model::records::Slot;
use perjury_model::rows::{Ends, FIGURES, LEADER_EPOCH, Op, is_client};
use perjury_model::values::{KeyId, Kind, MopRef, Process, ReplicaStep};
use perjury_report::finding::{Lane, Link, Span, Step};
use perjury_report::words;
use perjury_rules::case::Description;
use perjury_rules::sentences::faults::FaultPhrases;
use std::collections::{BTreeMap, BTreeSet};

/// How long after an acknowledgement a fault still belongs to the same chain.
const SAME_STORY_NS: i64 = 60_000_000_000;
/// How many topic-partitions of an operation are named.
const KEYS_MAX: usize = 3;

/// A link for the completion of a client's operation.
pub(crate) fn operation(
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

/// The role of a client that sends.
pub(crate) const PRODUCER: &str = "producer";
/// How the label of a link begins in which a consumer receives records.
pub(crate) const RECEIVE: &str = "receive";
/// What an operation without records did.
const NOTHING: &str = "nothing";

/// Who did the operation of this row: "producer 3", "consumer 5".
pub(crate) fn who(ctx: &Context<'_>, row: usize) -> String {
    let role = match ctx.history.op(row) {
        Op::Send | Op::Txn | Op::InitTransactions => PRODUCER,
        op if is_of_consumer(op) => "consumer",
        _ => "client",
    };
    named(ctx, role, row)
}

/// Whether only consumers do this operation.
pub(crate) fn is_of_consumer(op: Op) -> bool {
    matches!(
        op,
        Op::Poll
            | Op::Peek
            | Op::ShareFetch
            | Op::ShareAcknowledge
            | Op::Assign
            | Op::Subscribe
            | Op::Commit
            | Op::Committed
            | Op::Assigned
            | Op::Revoked
    )
}

/// The client of this row in a role.
pub(crate) fn named(ctx: &Context<'_>, role: &str, row: usize) -> String {
    let shared = ctx.history.producer(row);
    match (shared.filter(|_| role == PRODUCER), ctx.history.process(row)) {
        (Some(number), _) => format!("{role} {number}"),
        (None, Some(Process::Client(number))) => format!("{role} {number}"),
        (None, Some(_)) => "the cluster".to_owned(),
        (None, None) => format!("a {role}"),
    }
}

/// A link that says what a client did: "received offset 7".
pub(crate) fn did(
    ctx: &Context<'_>,
    step: Step,
    row: usize,
    node: Option<i32>,
    done: String,
) -> Link {
    // A transactional client is a producer and a consumer at once, so what it did decides its name.
    let is_consuming = done.starts_with(RECEIVE) && ctx.history.op(row) == Op::Txn;
    let who = if is_consuming { named(ctx, "consumer", row) } else { who(ctx, row) };
    let who = words::capital(&who);
    let op =
        if is_client(ctx.history, row) { format!(" ({})", ctx.op(row)) } else { String::new() };
    let text = format!("{who} {done}{op}.");
    operation(ctx, step, row, node, done, text)
}

/// The operations that prove a case, each with what it did.
pub(crate) fn of_operations(ctx: &Context<'_>, case: &Description) -> Vec<Link> {
    rows(case).map(|row| of_row(ctx, case, row, None)).collect()
}

/// The links of a case's operations, each with what its operation did with the case's record.
pub(crate) fn of_case(ctx: &Context<'_>, case: &Description) -> Vec<Link> {
    let known = |row| with_record(ctx, case, row).or_else(|| with_start(ctx, case, row));
    rows(case).map(|row| of_row(ctx, case, row, known(row))).collect()
}

/// Where a member began after an assignment, if that was beyond the case's offset.
fn with_start(ctx: &Context<'_>, case: &Description, row: usize) -> Option<String> {
    let (name, offset) = (case.partition.as_deref()?, case.offset?);
    let start = ctx.observed().starts.iter().find(|s| s.row == row && s.at.1 == name)?;
    (case.value.is_some() && offset < start.offset)
        .then(|| format!("began to read {name} at offset {}", start.offset))
}

pub(crate) fn of_row(
    ctx: &Context<'_>,
    case: &Description,
    row: usize,
    known: Option<String>,
) -> Link {
    let op = ctx.history.op(row);
    let step = if matches!(ctx.history.op(row), Op::Poll | Op::ShareFetch) {
        Step::Read
    } else {
        Step::Acknowledged
    };
    let name = case.partition.as_deref().unwrap_or_default();
    let plain = || {
        let done = match (done(ctx, row), ctx.history.op(row)) {
            (done, _) if done != NOTHING => done,
            (_, Op::Poll) => "received nothing".to_owned(),
            (_, Op::OffsetsForTimes) => "asked for the offset of a time".to_owned(),
            (_, Op::InitTransactions) => "took over the transactional id".to_owned(),
            _ if !is_client(ctx.history, row) => format!("reported the state of {name}"),
            _ => format!("called {}", ctx.history.spelling(row)),
        };
        match ctx.history.kind(row) {
            Kind::Fail if op == Op::Txn => format!("{done}, and its transaction was aborted"),
            Kind::Fail
                if let (Op::Committed, Some(error)) =
                    (ctx.history.op(row), ctx.history.error(row)) =>
            {
                format!("{done}, which failed with {}", error.code)
            }
            Kind::Fail => format!("{done}, which failed"),
            Kind::Info if is_client(ctx.history, row) => format!("{done}, with an unknown outcome"),
            _ => done,
        }
    };
    did(
        ctx,
        step,
        row,
        None,
        known
            .or_else(|| of_share_group(ctx, case, row))
            .or_else(|| observed(ctx, name, row))
            .unwrap_or_else(plain),
    )
}

/// What an operation of a share group did with the case's record.
pub(crate) fn of_share_group(ctx: &Context<'_>, case: &Description, row: usize) -> Option<String> {
    let (name, offset) = (case.partition.as_deref()?, case.offset?);
    let partition = ctx.history.deliveries.partitions.get(name)?;
    if let Some((_, start)) = partition.starts.iter().find(|(at, _)| *at == row) {
        return Some(format!(
            "was told that the share group is done below offset {start} of {name}"
        ));
    }
    partition.records.get(&offset)?.iter().find_map(|one| match one.answer {
        _ if one.row == row => {
            Some(format!("received offset {offset} of {name} (delivery {})", one.count))
        }
        Some(answer) if answer.ended.is_some_and(|(ended, _)| ended == row) => {
            let silence = if answer.reply == perjury_spec::share::Reply::Unreported {
                ", and was told no outcome"
            } else {
                ""
            };
            Some(format!(
                "{} offset {offset} of {name}{silence}",
                perjury_model::rows::done(answer.how)
            ))
        }
        _ => None,
    })
}

/// What an operation did with a group's offset or assignment, or learnt of the ends of a log.
fn observed(ctx: &Context<'_>, name: &str, row: usize) -> Option<String> {
    let observed = ctx.observed();
    if let Some(answer) = observed.committed.iter().find(|a| a.row == row && a.at.1 == name) {
        let offset = answer.offset.map_or_else(|| "no offset".into(), |at| format!("offset {at}"));
        return Some(format!("fetched the committed offset of {name}, and got {offset}"));
    }
    if let Some(claim) = observed.accepted.iter().find(|c| c.row == row && c.at.1 == name) {
        return Some(format!("committed offset {} of {name}", claim.offset));
    }
    if let Some(given) = observed.ownership.assigned_in(name, row) {
        let generation = given.generation.map(|number| format!(" in generation {number}"));
        return Some(format!("was assigned {name}{}", generation.unwrap_or_default()));
    }
    if let Some(ends) = ctx.ends.iter().find(|e| e.row == row && e.key == name) {
        return Some(format!("was told {} for {name}", figures(ends)));
    }
    let below = ctx.deletions.iter().find(|d| d.ended == Some(row) && d.key == name)?.below?;
    Some(format!("deleted the records of {name} below offset {below}"))
}

/// The offsets in an answer about the ends of a log.
pub(crate) fn figures(ends: &Ends) -> String {
    let named = FIGURES.into_iter().zip(ends.figures).take(LEADER_EPOCH);
    let all = [("log start offset", ends.beginning)].into_iter().chain(named);
    words::list(&Vec::from_iter(all.filter_map(|(name, at)| Some(format!("{name} {}", at?)))))
}

fn with_record(ctx: &Context<'_>, case: &Description, row: usize) -> Option<String> {
    let (key, value) = (ctx.key_named(case.partition.as_deref()?)?, case.value.as_ref()?);
    let is_it = |of: KeyId, slot: Slot| of == key && ctx.value(ctx.index.key(key), slot) == *value;
    let (mut wrote, mut read) = (None, None);
    let placed = |of, slot, offset| is_it(of, slot).then(|| ctx.placed(of, slot, offset));
    ctx.index.for_each_write(row, |of, slot, at| wrote = wrote.take().or(placed(of, slot, at)));
    ctx.index.for_each_read(row, |of, slot, at| read = read.take().or(placed(of, slot, at)));
    let is_txn = ctx.history.op(row) == Op::Txn && ctx.promises.config.transactional != Some(false);
    Some(match (wrote, read, ctx.history.kind(row)) {
        (Some(it), _, Kind::Ok) if is_txn => {
            format!("committed the transaction in which it had written {it}")
        }
        (Some(it), _, Kind::Ok) => format!("wrote {it}, which was acknowledged"),
        (Some(it), _, Kind::Fail) if is_txn => {
            format!("reported that the transaction in which it had written {it} was aborted")
        }
        (Some(it), _, Kind::Fail) => format!("sent {it}, which failed"),
        (None, Some(it), _) => format!("received {it}"),
        _ => return None,
    })
}

/// The rows of a case that appear in a chain.
fn rows(case: &Description) -> impl Iterator<Item = usize> {
    case.operations.iter().copied().take(6)
}

/// What an operation did, as a phrase: "sent 3 records to orders-0 and received offsets 20–31 of orders-2".
fn done(ctx: &Context<'_>, row: usize) -> String {
    let name = |key| ctx.history.key(key).to_string();
    let mut sent: BTreeMap<String, u64> = BTreeMap::new();
    let mut read: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    for mop in ctx.history.mops(row) {
        match mop {
            MopRef::Send { key, .. } => *sent.entry(name(key)).or_default() += 1,
            MopRef::Poll(Some(poll)) => {
                for records in poll.groups().filter(|one| !one.is_empty()) {
                    let offsets = (0..records.len()).filter_map(|i| records.offset(i));
                    read.entry(name(records.key)).or_default().extend(offsets);
                }
            }
            _ => {}
        }
    }
    let sends = sent
        .into_iter()
        .map(|(key, n)| format!("{} to {key}", words::counted(n, "record", "records")));
    let reads = read.into_iter().map(|(key, mut offsets)| {
        offsets.sort_unstable();
        if offsets.is_empty() {
            format!("records of {key}")
        } else {
            format!("{} of {key}", words::offsets(&offsets, 3))
        }
    });
    let to_link: Vec<String> =
        [("sent", Vec::from_iter(sends)), ("received", Vec::from_iter(reads))]
            .into_iter()
            .filter(|(_, all)| !all.is_empty())
            .map(|(verb, all)| format!("{verb} {}", words::list_some(&all, KEYS_MAX)))
            .collect();
    words::list(&to_link)
}

pub(crate) fn of_node(
    ctx: &Context<'_>,
    step: Step,
    at: (i32, i64, usize),
    label: String,
    text: String,
) -> Link {
    let (node, time, row) = at;
    let said = ctx.history.logged_line(row);
    // Events that one node logged stay in its order.
    let read =
        said.as_ref().and_then(|(at, _)| at.map_or(ctx.history.time(row), |at| at.try_into().ok()));
    let (time, op) = (Some(read.unwrap_or(time)), Some(row as u64));
    let line = said.map(|(_, line)| line);
    Link { step, time, node: Some(node), process: None, label, text, op, line }
}

/// The election of a leader. `remark` ends the sentence: " although …".
pub(crate) fn elected(ctx: &Context<'_>, term: &LeaderEpoch, remark: &str) -> Link {
    let node = term.node;
    let epoch = term.epoch.map_or_else(String::new, |epoch| format!(" in epoch {epoch}"));
    let (from, end) = match term.start {
        Some(start) => {
            (format!(", from offset {start}"), format!(", with a log end offset of {start}"))
        }
        None => (String::new(), String::new()),
    };
    let label = format!("becomes leader{epoch}{from}");
    let text = format!("Broker {node} became leader{epoch}{end}{remark}.");
    of_node(ctx, Step::Elected, (node, term.time, term.row), label, text)
}

/// The truncation of a log, or its loss at a restart.
pub(crate) fn cut(ctx: &Context<'_>, key: &str, what: &ReplicaEvent) -> Option<Link> {
    let at = (what.node, what.time, what.row);
    let node = what.node;
    Some(match what.step {
        ReplicaStep::Truncated { from, to } => {
            let from = from.map_or_else(String::new, |from| format!(" from offset {from}"));
            let label = format!("truncates its log to offset {to}");
            let text = format!("Broker {node} truncated its log of {key}{from} to offset {to}.");
            of_node(ctx, Step::Truncated, at, label, text)
        }
        ReplicaStep::Recovered { end } => {
            let label = format!("restarts; its log ends at offset {end}");
            let text = format!("Broker {node} came back with a log end offset of {end} in {key}.");
            of_node(ctx, Step::Restarted, at, label, text)
        }
        ReplicaStep::BeginningMoved { to } => {
            let label = format!("deletes all records below offset {to}");
            let text = format!("Broker {node} deleted the records of {key} below offset {to}.");
            of_node(ctx, Step::Truncated, at, label, text)
        }
        ReplicaStep::Leads { .. } | ReplicaStep::Follows { .. } => return None,
    })
}

/// The faults injected between two times, each node once.
pub(crate) fn faults(ctx: &Context<'_>, from: i64, to: i64) -> Vec<Link> {
    ctx.cluster
        .faults
        .injected_between(from, to.min(from.saturating_add(SAME_STORY_NS)))
        .flat_map(hits)
        .collect()
}

fn hits(fault: &Fault) -> Vec<Link> {
    fault.nodes.iter().map(|node| hit(fault, *node)).collect()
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
pub(crate) fn out_of_sync(
    ctx: &Context<'_>,
    (key, replicas): (&str, &PartitionLog),
    node: i32,
    leader: i32,
    time: i64,
) -> Vec<Link> {
    let Some(left) = replicas.left_in_sync(node, leader, time) else { return Vec::new() };
    let stayed = match left.nodes.as_slice() {
        [one] => format!("broker {one} alone"),
        many => format!("brokers {}", words::list(many)),
    };
    let text =
        format!("Broker {node} dropped out of the in-sync replicas of {key}, leaving {stayed}.");
    let at = (node, left.time, left.row);
    let link =
        of_node(ctx, Step::OutOfSync, at, "drops out of the in-sync replicas".to_owned(), text);
    fault_of(ctx, node, left.time).into_iter().chain([link]).collect()
}

/// The last fault that hit a node between two times. What it ended may be noticed only after it was healed.
pub(crate) fn last_fault(ctx: &Context<'_>, node: i32, from: i64, to: i64) -> Vec<Link> {
    let mut recent =
        ctx.cluster.faults.injected_between(from.max(to.saturating_sub(SAME_STORY_NS)), to);
    recent
        .rfind(|fault| !fault.is_of_frames() && fault.nodes.contains(&node))
        .map_or_else(Vec::new, hits)
}

/// The fault that a node had at this time, on all nodes that it hit.
pub(crate) fn shared_fault(ctx: &Context<'_>, node: i32, time: i64) -> Vec<Link> {
    let own = fault_of(ctx, node, time);
    own.and_then(|link| faults::of_link(ctx, &link)).map_or_else(Vec::new, hits)
}

/// The fault that a node itself had at this time.
pub(crate) fn fault_of(ctx: &Context<'_>, node: i32, time: i64) -> Option<Link> {
    let had =
        |fault: &Fault| fault.witnessed && !fault.is_of_frames() && fault.nodes.contains(&node);
    ctx.cluster.faults.last_during(time, time, had).map(|fault| hit(fault, node))
}

/// The same, if it can have kept the node from fetching. A fault that hits the requests of clients cannot.
pub(crate) fn outage_of(ctx: &Context<'_>, node: i32, time: i64) -> Option<Link> {
    let had =
        |fault: &Fault| fault.witnessed && fault.nodes.contains(&node) && fault.stops_replication();
    ctx.cluster.faults.last_during(time, time, had).map(|fault| hit(fault, node))
}

/// The chain with its faults described for the topic-partition that it is about.
pub(crate) fn about(ctx: &Context<'_>, key: Option<&str>, mut chain: Vec<Link>) -> Vec<Link> {
    for link in &mut chain {
        let fault = faults::of_link(ctx, link);
        let own = fault.zip(key).and_then(|(fault, key)| seen_from(ctx, key, fault));
        if let Some((own, node)) = own.zip(link.node) {
            *link = hit(&own, node);
        }
    }
    chain
}

/// Sorts the links by time, with each event once.
pub(crate) fn ordered(mut chain: Vec<Link>) -> Vec<Link> {
    chain.order_by_key(|link| (link.time, link.op, link.node));
    chain.dedup_by(|b, a| a.op == b.op && a.node == b.node && a.text == b.text);
    chain
}

/// The nodes over the time of a chain.
pub(crate) fn lanes(
    ctx: &Context<'_>,
    replicas: Option<&PartitionLog>,
    chain: &[Link],
) -> Vec<Lane> {
    let times = || chain.iter().filter_map(|link| link.time);
    let (Some(from), Some(to)) = (times().min(), times().max()) else { return Vec::new() };
    let terms = replicas.map_or(&[][..], PartitionLog::leaders);
    let end = (0..ctx.history.len()).rev().find_map(|row| ctx.history.time(row)).unwrap_or(to);
    let lane = |node: i32| {
        let mut down = ctx.cluster.brokers.downtimes(node, Period { from: i64::MIN, to: end });
        // The end of a process is noticed some time after its kill.
        for Period { from: since, .. } in &mut down {
            let fault = fault_of(ctx, node, *since).and_then(|link| faults::of_link(ctx, &link));
            *since = fault.filter(|f| f.kills()).and_then(|f| f.start).unwrap_or(*since);
        }
        let until = |n: usize| terms.get(n + 1).map_or(end, |next| next.time);
        let is_near = |(n, term): &(usize, &LeaderEpoch)| {
            term.node == node && term.time <= to && until(*n) >= from
        };
        let led = terms.iter().enumerate().filter(is_near).map(|(n, term)| {
            let next = until(n);
            let dead = down.iter().map(|away| away.from).find(|at| *at > term.time);
            let to = dead.map_or(next, |dead| dead.min(next));
            Span { from: term.time, to, epoch: term.epoch, down: false }
        });
        let away =
            down.iter().map(|&Period { from, to }| Span { from, to, epoch: None, down: true });
        // What began before the chain, or went on after it, keeps its own times.
        let seen = |span: &Span| span.from < span.to && span.from <= to && span.to >= from;
        let mut spans: Vec<Span> = led.chain(away).filter(seen).collect();
        spans.order_by_key(|span| (span.from, span.to));
        Lane { node, spans }
    };
    let named = chain.iter().filter_map(|link| link.node);
    let brokers = ctx
        .cluster
        .brokers
        .ids()
        .filter(|node| Some(i64::from(*node)) != ctx.history.separate_controller());
    BTreeSet::from_iter(brokers.chain(named)).into_iter().map(lane).collect()
}
