//! Failovers: a lane for each broker, with when it led and which faults it had.

use super::case::Case;
use super::conclusion::passing;
use super::sketch::{Drawn, Sketch, is_of_broker, row_of};
use crate::chain::RECEIVE;
use crate::context::Context;
use crate::faults;
use perjury_report::finding::diagram::State;
use perjury_report::finding::{Finding, Step};
use perjury_rules::sentences::faults::FaultPhrases;

/// In a larger cluster, brokers that took no part are left out.
const BROKERS_MAX: usize = 5;

pub(super) fn draw<'c, 'h>(
    ctx: &'c Context<'h>,
    case: &Case<'_>,
    finding: &Finding,
) -> Sketch<'c, 'h> {
    let mut sketch = Sketch::new(ctx);
    periods(&mut sketch, finding);
    sketch.brokers(&finding.chain, None);
    let of_clients = || finding.chain.iter().filter(|link| !is_of_broker(link));
    let answers = of_clients().filter_map(row_of).count();
    let passed = (answers <= 1 && !case.chain.is_empty()).then(|| passing(ctx, case)).flatten();
    // No read passes a record that is missing from the end of its log, so the damage is the last thing that a broker did.
    if answers == 1 && passed.is_none() {
        sketch.newest().map(|event| event.damage());
    }
    for link in of_clients() {
        let Some(row) = row_of(link) else { continue };
        let is_read = link.label.starts_with(RECEIVE);
        let client = if is_read { sketch.client("consumer", row) } else { sketch.actor(row) };
        let broker = link.node.map(|node| sketch.broker(node));
        sketch.add(sketch.of(link), client, &link.label).from = broker;
    }
    // The first answer is the promise, and the last one breaks it.
    if answers > 1 {
        sketch.newest().map(|event| event.damage());
    } else if let Some((row, label)) = passed {
        let consumer = sketch.client("consumer", row);
        sketch.add(sketch.at(row), consumer, label).damage();
    }
    sketch
}

pub(super) fn periods(sketch: &mut Sketch<'_, '_>, finding: &Finding) {
    let took_part = |node: i32| finding.chain.iter().any(|link| link.node == Some(node));
    let is_small = finding.nodes.len() <= BROKERS_MAX;
    for of in finding.nodes.iter().filter(|lane| is_small || took_part(lane.node)) {
        let lane = sketch.broker(of.node);
        if !sketch.is_timed() {
            continue;
        }
        for span in &of.spans {
            let (state, label) = match span.epoch {
                _ if span.down => (State::Down, "down".to_owned()),
                Some(epoch) => (State::Active, format!("leader, epoch {epoch}")),
                None => (State::Active, "leader".to_owned()),
            };
            // The metadata may name a leader before it says itself that it leads.
            let own =
                finding.chain.iter().filter(|l| l.step == Step::Elected && l.node == Some(of.node));
            let said = own.filter_map(|l| l.time).find(|time| (span.from..span.to).contains(time));
            let from = said.filter(|_| !span.down).unwrap_or(span.from);
            sketch.period(lane, from..=span.to, state, label);
        }
        let own = finding.chain.iter().filter(|l| l.step == Step::Fault && l.node == Some(of.node));
        let ctx = sketch.ctx;
        for fault in own.filter_map(|link| faults::of_link(ctx, link)) {
            let is_down = of.spans.iter().any(|s| s.down && Some(s.from) == fault.start);
            if let (Some(from), Some(to), false) = (fault.start, ctx.around.end_of(fault), is_down)
            {
                let state = if fault.kills() { State::Down } else { State::Impaired };
                sketch.period(lane, from..=to, state, fault.done());
            }
        }
    }
}
