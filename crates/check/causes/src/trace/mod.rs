//! Tells a proof by the requests and batches that its run has looked up.
//!
//! The history knows when a call returned, which may be long after its requests took effect. So requests replace the calls that wrote,
//! and the segment decides the order of all that it holds.

mod batches;
mod requests;

use crate::context::Context;
use crate::diagram::requests::{Told, draw};
use perjury_model::cold::Order;
use perjury_model::rows::{Op, says_transaction_ended};
use perjury_model::values::Kind;
use perjury_model::values::trace::{About, Body, Case, Logged, Trace};
use perjury_report::finding::diagram::Mark;
use perjury_report::finding::{Finding, Link, Step};
use perjury_report::words;
use perjury_rules::case::Description;

/// Returns whether the history has a trace of this very case. Otherwise it does nothing.
pub(crate) fn retell(ctx: &Context<'_>, finding: &mut Finding, shown: &Description) -> bool {
    let case = Case {
        finding: finding.signature.clone(),
        key: shown.partition.clone(),
        offset: shown.offset,
        value: shown.value.clone(),
    };
    let Some(trace) = ctx.around.witnessed.traces.iter().find(|one| one.case == case) else {
        return false;
    };
    let (dumps, excerpts): (Vec<_>, Vec<_>) = batches::by_replica(trace).into_iter().unzip();
    (finding.segments, finding.captured) = (dumps, !trace.requests.is_empty());
    let mut logs = finding.diagram.as_ref().map(|diagram| diagram.logs.clone()).unwrap_or_default();
    if excerpts.len() > 1 {
        logs = excerpts;
    }

    if finding.captured || !trace.logged.is_empty() {
        if let Some(((key, offset), read)) =
            shown.older_value().zip(finding.chain.iter_mut().rfind(|link| link.step == Step::Read))
            && let Some(row) = read.op.and_then(|op| usize::try_from(op).ok())
        {
            // All else that the poll returned is beside the point.
            *read = crate::chain::did(
                ctx,
                Step::Read,
                row,
                None,
                format!("received offset {offset} of {}, the old value of key {key}", trace.key),
            );
        }
        let steps = steps(ctx, finding, trace);
        finding.chain = steps.iter().map(|one| one.link.clone()).collect();
        let is_transactional =
            trace.requests.iter().any(|one| matches!(one.body, Body::EndTxn { .. }));
        finding.diagram = Some(Box::new(draw(ctx, finding, &steps, is_transactional)));
    }
    if let Some(diagram) = &mut finding.diagram {
        diagram.logs = logs;
    }
    true
}

fn steps(ctx: &Context<'_>, finding: &Finding, trace: &Trace) -> Vec<Told> {
    let has_arrival = trace.requests.iter().any(|one| one.arrived.is_some());
    let has_in_sync = trace.logged.iter().any(|one| matches!(one.about, About::InSync(_)));
    // What such a client reported is the very thing that is wrong.
    let is_of_client = crate::party::cause_of(finding).is_none_or(crate::party::is_of_client);
    let mut all = in_order_of_log(trace);
    for link in &finding.chain {
        match link.step {
            Step::Fault if link.node.is_none() && has_arrival => {}
            Step::OutOfSync if has_in_sync => {}
            _ => all.extend(of_call(ctx, link, trace, is_of_client).map(Told::from).map(
                |mut told| {
                    let op = link
                        .op
                        .and_then(|op| usize::try_from(op).ok())
                        .map(|row| ctx.history.op(row));
                    told.is_read |= op.is_some_and(|op| {
                        crate::chain::is_of_consumer(op)
                            || matches!(op, Op::ListOffsets | Op::OffsetsForTimes)
                    });
                    told
                },
            )),
        }
    }
    all.extend(trace.logged.iter().filter_map(|one| logged(one, &trace.key)).map(Told::from));
    all.order_by_key(|one| one.at);
    // The harm shows in the last read, or else in the last thing that a client learnt.
    let of_clients =
        all.iter_mut().filter(|one| one.link.process.is_some() && one.mark == Mark::Plain);
    if let Some(last) = of_clients.max_by_key(|one| one.is_read) {
        last.mark = Mark::Damage;
    }
    all
}

/// The requests and markers. A batch is appended some time between its request and its response, so one that the log has after a
/// marker is told at its response if its request was earlier.
fn in_order_of_log(trace: &Trace) -> Vec<Told> {
    let markers = batches::markers(trace);
    let mut placed = Vec::new();
    let mut all = Vec::new();
    for request in &trace.requests {
        let offset =
            request.produce().filter(|one| one.key == trace.key).and_then(|one| one.base_offset);
        let is_overtaken = markers.iter().any(|(at, marker)| {
            offset > Some(*at) && marker.at >= request.arrived.unwrap_or(request.sent)
        });
        let mut told = requests::tell(trace, request, is_overtaken);
        placed.extend(
            offset.filter(|_| !markers.is_empty()).and_then(|offset| Some((offset, told.pop()?))),
        );
        all.extend(told);
    }
    placed.extend(markers);
    placed.order_by_key(|(offset, _)| *offset);
    // A marker has the broker's clock, which is coarser and may be skewed.
    let mut latest = i64::MAX;
    for (_, one) in placed.iter_mut().rev() {
        keep_within(one, i64::MIN, latest);
        latest = if one.link.process.is_some() { one.at } else { latest };
    }
    let mut earliest = i64::MIN;
    for (_, one) in &mut placed {
        keep_within(one, earliest, i64::MAX);
        earliest = one.at;
    }
    all.extend(placed.into_iter().map(|(_, one)| one));
    all
}

/// Moves a marker between its neighbours in the log. Its time is then not told.
fn keep_within(step: &mut Told, from: i64, to: i64) {
    if step.link.process.is_none() && !(from..=to).contains(&step.at) {
        (step.at, step.link.time) = (step.at.clamp(from, to), None);
    }
}

/// What is left to say of a call once its requests are told.
fn of_call(ctx: &Context<'_>, link: &Link, trace: &Trace, is_of_client: bool) -> Option<Link> {
    let (Some(row), Some(process)) =
        (link.op.and_then(|op| usize::try_from(op).ok()), link.process)
    else {
        return Some(link.clone());
    };
    // Sends that overlap have a process each, and share one producer.
    let process = ctx.history.producer(row).and_then(|one| one.try_into().ok()).unwrap_or(process);
    let link = &Link { process: Some(process), ..link.clone() };
    let during = ctx.invoked(row).and_then(|row| ctx.history.time(row))..=ctx.history.time(row);
    let mut own = trace
        .requests
        .iter()
        .filter(|one| one.client == process && during.contains(&Some(one.sent)));
    if link.label.starts_with(crate::chain::RECEIVE) && ctx.history.op(row) == Op::Txn {
        let text = format!("Consumer {process} had {} by the end of {}.", link.label, ctx.op(row));
        return Some(Link { text, ..link.clone() });
    }
    if link.step != Step::Acknowledged || !own.any(|one| one.produce().is_some()) {
        let is_fetched = trace
            .requests
            .iter()
            .any(|one| one.client == process && matches!(one.body, Body::Fetch(_)));
        return Some(Link { node: link.node.filter(|_| !is_fetched), ..link.clone() });
    }
    if !trace.requests.iter().any(|one| matches!(one.body, Body::EndTxn { .. })) {
        return (is_of_client || !ctx.is_ok(row)).then(|| link.clone());
    }
    let outcome = match ctx.history.kind(row) {
        Kind::Ok => "committed",
        Kind::Fail if ctx.history.error(row).is_some_and(says_transaction_ended) => "failed",
        Kind::Fail => "aborted",
        _ => "undecided",
    };
    let text =
        format!("Producer {process} reported the transaction as {outcome} ({}).", ctx.op(row));
    Some(Link {
        label: format!("reports the transaction as {outcome}"),
        text,
        node: None,
        ..link.clone()
    })
}

fn logged(Logged { broker, time, about, line }: &Logged, key: &str) -> Option<Link> {
    let (step, label, done) = match about {
        About::InSync(set) => {
            let set =
                format!("broker{} {}", if set.len() == 1 { "" } else { "s" }, words::list(set));
            (
                Step::OutOfSync,
                format!("logs that the ISR is only {set}"),
                format!("logged that the ISR of {key} had shrunk to {set}"),
            )
        }
        About::Cleaning => (
            Step::Acknowledged,
            "compacts its log".to_owned(),
            format!("began to compact its log of {key}"),
        ),
        _ => return None,
    };
    Some(Link {
        step,
        time: Some(*time),
        node: Some(*broker),
        process: None,
        label,
        text: format!("Broker {broker} {done}."),
        op: None,
        line: Some(line.clone()),
    })
}
