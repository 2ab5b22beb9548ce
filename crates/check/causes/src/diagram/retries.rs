//! Retries: the producer, its first attempt, the answer that it did not get, and the second copy.

use super::case::Case;
use super::conclusion::{copies, copies_excerpt};
use super::sketch::{Drawn, Sketch, is_of_broker};
use crate::context::Context;
use perjury_report::catalogue::causes;
use perjury_report::finding::{Link, Step};
use perjury_rules::case::Observations;
use perjury_rules::names;

/// Draws a duplicate that is proved to come from a retry. Clients do not record their attempts, so those are inferred.
pub(super) fn draw<'c, 'h>(ctx: &'c Context<'h>, case: &Case<'_>) -> Option<Sketch<'c, 'h>> {
    let is_retry =
        case.anomaly == names::DUPLICATE && case.cause != Some(causes::OLD_PRODUCER_ACCEPTED);
    let (key, slot) = case.record().filter(|_| is_retry && !case.chain.is_empty())?;
    let ([first, second], table) = (copies(case)?, ctx.index.key(key));
    let (sent, value) = (table.sent_at(slot)?, ctx.quoted(table, slot));
    let seen = Observations::collect(ctx, [(key, first), (key, second)]);
    let [one, two] = [first, second].map(|offset| seen.get(key, offset, slot));

    let mut sketch = Sketch::new(ctx);
    let (producer, log) = (sketch.client("producer", sent), sketch.part(case.key));
    let began = sketch.at(sent);
    sketch.add(began, producer, format!("sends value {value}")).going_to(log);
    sketch.add(began, log, format!("appends it at offset {first}")).untimed();
    if one.sent.is_none() {
        sketch.add(began, producer, "gets no acknowledgement").coming_from(log).infer().lost = true;
    }
    sketch.brokers(case.chain, Some(log));
    let raised = case.chain.iter().find(|link| link.step == Step::ProducerEpoch);
    if let Some(link) = raised {
        sketch.add(sketch.of(link), producer, &link.label);
    }
    let is_refusal = |link: &&Link| link.step == Step::Read && link.process.is_none();
    let refusal =
        case.chain.iter().find(is_refusal).filter(|_| case.cause == Some(causes::RETRY_REFUSED));
    if let Some(link) = refusal {
        sketch.add(sketch.of(link), producer, "has a retry refused").coming_from(log);
    }
    // The retry follows what provoked it, and precedes whatever shows its copy.
    let provoked = case.chain.iter().filter(|link| is_of_broker(link)).chain(raised).chain(refusal);
    let provoked = provoked.map(|link| sketch.of(link)).max().unwrap_or(began);
    let shown = two.sent.into_iter().chain(two.polled).map(|row| sketch.at(row)).min();
    let again = provoked.min(shown.unwrap_or(provoked)).max(began);
    let resends = refusal.map_or("retries the batch", |_| "sends it again in a new epoch");
    sketch.add(again, producer, resends).going_to(log).infer();
    sketch.add(again, log, format!("appends it again, at offset {second}")).untimed().damage();
    for (offset, copy) in [(first, one), (second, two)] {
        if let Some(row) = copy.sent.filter(|row| ctx.is_ok(*row)) {
            let label = format!("acknowledged at offset {offset}");
            sketch.add(sketch.at(row), producer, label).coming_from(log);
        }
    }
    let reads = match (one.polled, two.polled) {
        (Some(row), Some(other)) if row == other => {
            vec![(row, format!("receives value {value} twice, at offsets {first} and {second}"))]
        }
        (one, two) => {
            let label = |offset| format!("receives value {value} at offset {offset}");
            let both = [one.map(|row| (row, label(first))), two.map(|row| (row, label(second)))];
            both.into_iter().flatten().collect()
        }
    };
    for (row, label) in reads {
        let consumer = sketch.client("consumer", row);
        sketch.add(sketch.at(row), consumer, label).coming_from(log);
    }
    copies_excerpt(&mut sketch, case);
    Some(sketch)
}
