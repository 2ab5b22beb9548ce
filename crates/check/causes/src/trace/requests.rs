//! Requests in words. Every number in them is one that Wireshark shows.

use super::batches::content;
use crate::diagram::requests::{Delay, Told};
use perjury_model::values::trace::{About, Body, Fetch, Produce, Request, Trace};
use perjury_report::finding::diagram::Mark;
use perjury_report::finding::{Link, Step};
use perjury_report::words;

const SLOW_NS: i64 = 250_000_000;

/// One step, or two for a request that arrived late. `is_overtaken` tells it at the time of its response.
pub(super) fn tell(trace: &Trace, request: &Request, is_overtaken: bool) -> Vec<Told> {
    let Request { client, broker, correlation_id, sent, .. } = request;
    let is_read = request.is_of_consumer();
    let (is_retry, is_later) = (is_retry(trace, request), is_of_later_transaction(trace, request));
    let step = |kind, time, label, text| Told {
        is_read,
        begins_transaction: is_later,
        ..link(request, kind, time, label, text).into()
    };
    let (name, mut details) = asked(trace, request);
    details.push(format!("correlation id {correlation_id}"));
    let (who, what) = (
        format!("{} {client}", if is_read { "consumer" } else { "producer" }),
        format!("{name} ({})", details.join(", ")),
    );
    let (brief, answer) = answer(trace, request);
    let by = if request.is_forged { ", from the proxy" } else { "" };
    let got =
        request.answered.map_or_else(|| "no response".to_owned(), |_| format!("{answer}{by}"));
    let sending = format!(
        "{} {} {what} to broker {broker}",
        if is_later { format!("In a later transaction, {who}") } else { words::capital(&who) },
        if is_retry { "retried" } else { "sent" }
    );
    if let Some(arrived) = request.arrived {
        let held = request.answered.map_or(", and the client got no response", |_| "");
        let then = request.answered.map(|_| format!("; the client got {got}")).unwrap_or_default();
        let text = format!(
            "The delayed {name} (correlation id {correlation_id}) of {who} reached broker {broker}{then}."
        );
        return vec![
            Told {
                delay: Some(Delay::HeldUntil(arrived)),
                mark: Mark::Fault,
                ..step(
                    Step::Acknowledged,
                    *sent,
                    format!("{name}, delayed"),
                    format!("{sending}. Perjury's proxy delayed it{held}."),
                )
            },
            Told {
                delay: Some(Delay::Released),
                mark: Mark::Fault,
                ..step(Step::Fault, arrived, format!("the delayed {name} arrives"), text)
            },
        ];
    }
    let label = format!(
        "{name}{}: {}",
        if is_retry { " again" } else { "" },
        request.answered.map_or("no response", |_| &brief)
    );
    let when = time_of_slow_response(request);
    let mut told = match request
        .answered
        .filter(|_| is_overtaken || matches!(request.body, Body::Fetch(_) | Body::Answer { .. }))
    {
        Some(time) => step(
            Step::Read,
            time,
            label,
            format!("Broker {broker} answered the {what} of {who} with {got}."),
        ),
        None => step(Step::Acknowledged, *sent, label, format!("{sending}, and {when}got {got}.")),
    };
    told.link.line = warning(trace, request);
    vec![told]
}

/// Other steps may lie between a request and a slow response, so its sentence says when the response came.
fn time_of_slow_response(request: &Request) -> String {
    let slow = request.answered.filter(|at| at.saturating_sub(request.sent) > SLOW_NS);
    slow.map(|at| format!("at {} ", words::seconds(at))).unwrap_or_default()
}

fn link(request: &Request, step: Step, time: i64, label: String, text: String) -> Link {
    Link {
        step,
        time: Some(time),
        node: Some(request.broker),
        process: Some(request.client),
        label,
        text,
        op: None,
        line: None,
    }
}

/// The earlier requests of the same producer.
fn before<'t>(
    trace: &'t Trace,
    request: &'t Request,
) -> impl DoubleEndedIterator<Item = &'t Request> {
    trace.requests.iter().filter(|one| {
        one.client == request.client
            && one.sent < request.sent
            && !matches!(one.body, Body::Fetch(_))
    })
}

fn is_retry(trace: &Trace, request: &Request) -> bool {
    let records = |one: &Request| one.produce().map(|batch| batch.records.clone());
    before(trace, request)
        .rfind(|one| asked(trace, one) == asked(trace, request) && records(one) == records(request))
        // Only a retry has the same sequence number, even if the client had not read the response.
        .is_some_and(|one| {
            !one.succeeded() || one.produce().is_some_and(|batch| batch.producer_id >= 0)
        })
}

fn is_of_later_transaction(trace: &Trace, request: &Request) -> bool {
    request.produce().is_some()
        && before(trace, request)
            .next_back()
            .is_some_and(|one| one.succeeded() && matches!(one.body, Body::EndTxn { .. }))
}

/// What the coordinator logged when it refused the request.
fn warning(trace: &Trace, request: &Request) -> Option<String> {
    let mut all = trace
        .logged
        .iter()
        .filter(|one| one.about == About::Transaction && request.error.is_some());
    all.find(|one| one.broker == request.broker && one.time >= request.sent)
        .map(|one| one.line.clone())
}

/// The name of a request, and its fields.
fn asked(trace: &Trace, request: &Request) -> (String, Vec<String>) {
    let (api, key) = (request.api.clone(), trace.key.clone());
    match &request.body {
        Body::Produce(Produce {
            key, producer_id, producer_epoch, base_sequence, count, ..
        }) => {
            let producer = (*producer_id >= 0).then(|| {
                format!(
                    "producer id {producer_id}, epoch {producer_epoch}, sequence {base_sequence}"
                )
            });
            (
                api,
                [format!("{} for {key}", words::counted((*count).into(), "record", "records"))]
                    .into_iter()
                    .chain(producer)
                    .collect(),
            )
        }
        Body::EndTxn { transactional_id, producer_id, producer_epoch, committed } => (
            format!("EndTxn {}", if *committed { "commit" } else { "abort" }),
            vec![format!(
                "transactional id {transactional_id}, producer id {producer_id}, epoch {producer_epoch}"
            )],
        ),
        Body::Fetch(Fetch { fetch_offset, aborted, .. }) => (
            api,
            vec![
                format!("{key} from offset {fetch_offset}"),
                aborted.as_ref().map_or("read_uncommitted", |_| "read_committed").to_owned(),
            ],
        ),
        Body::Commit { offset } => (api, vec![format!("offset {offset} of {key}")]),
        _ => (api, vec![key]),
    }
}

/// Its response, in brief and in full.
fn answer(trace: &Trace, request: &Request) -> (String, String) {
    let twice = |text: String| (text.clone(), text);
    match (&request.error, &request.body) {
        (Some(error), _) => twice(error.clone()),
        (_, Body::Produce(Produce { base_offset: Some(first), count, records, .. })) => {
            let last = first.saturating_add(i64::from(*count) - 1);
            let offsets = if *count == 1 {
                format!("offset {first}")
            } else {
                format!("offsets {first}–{last}")
            };
            match &records[..] {
                [] => twice(offsets),
                [only] if *count == 1 => twice(format!("{offsets} for {}", content(trace, only))),
                _ => {
                    let each = Vec::from_iter(records.iter().map(|one| {
                        format!(
                            "{} at offset {}",
                            content(trace, one),
                            first.saturating_add(one.offset)
                        )
                    }));
                    (offsets.clone(), format!("{offsets}, with {}", words::list(&each)))
                }
            }
        }
        (_, Body::Fetch(fetch)) => twice(fetched(trace, fetch)),
        (_, Body::Answer { offset }) => twice(format!("offset {offset}")),
        _ => twice("success".to_owned()),
    }
}

fn fetched(trace: &Trace, Fetch { fetch_offset, end, aborted, records }: &Fetch) -> String {
    let covered = trace.offsets.iter().filter(|offset| (fetch_offset..end).contains(offset));
    let each =
        Vec::from_iter(covered.map(
            |offset| match records.iter().find(|one| one.offset == *offset) {
                Some(one) => format!("{} at offset {offset}", content(trace, one)),
                None => format!("no record at offset {offset}"),
            },
        ));
    let is_of_transactions =
        trace.requests.iter().any(|one| matches!(one.body, Body::EndTxn { .. }))
            || aborted.iter().any(|all| !all.is_empty());
    let listed = aborted.as_ref().zip(records.first()).filter(|_| is_of_transactions).map(
        |(aborted, record)| match aborted.iter().find(|one| one.has(record)) {
            Some(one) => format!(
                ", listing its transaction as aborted (producer id {}, first offset {})",
                one.producer_id, one.first_offset
            ),
            None => ", without listing its transaction as aborted".to_owned(),
        },
    );
    words::list(&each) + &listed.unwrap_or_default()
}
