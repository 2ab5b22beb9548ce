//! A case whose requests were captured: an event for each step, between clients and the brokers that they spoke to.

use super::failover;
use super::sketch::{PROXY, Sketch, is_of_broker};
use crate::context::Context;
use perjury_report::finding::diagram::{Diagram, Mark, State};
use perjury_report::finding::{Finding, Link, Step};

/// A step, and how it is drawn.
pub(crate) struct Told {
    pub(crate) link: Link,
    /// Its place in the order, which it has even if its time is not known.
    pub(crate) at: i64,
    /// Whether its client speaks as a consumer.
    pub(crate) is_read: bool,
    pub(crate) mark: Mark,
    /// Set if the proxy delayed its request.
    pub(crate) delay: Option<Delay>,
    /// Whether it is the first request of a later transaction of its producer.
    pub(crate) begins_transaction: bool,
}

/// The two steps of a request that the proxy delayed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Delay {
    /// The client sends the request, and the proxy keeps it until this time.
    HeldUntil(i64),
    /// The proxy passes the request on to the broker.
    Released,
}

impl From<Link> for Told {
    fn from(link: Link) -> Told {
        let is_read = link.step == Step::Read || link.label.starts_with(crate::chain::RECEIVE);
        Told {
            at: link.time.unwrap_or(i64::MAX),
            is_read,
            link,
            mark: Mark::Plain,
            delay: None,
            begins_transaction: false,
        }
    }
}

/// `is_transactional` says whether the producers' steps belong to transactions.
pub(crate) fn draw(
    ctx: &Context<'_>,
    finding: &Finding,
    steps: &[Told],
    is_transactional: bool,
) -> Diagram {
    let mut sketch = Sketch::new(ctx);
    if finding.chain.iter().any(|link| link.step == Step::Elected) {
        failover::periods(&mut sketch, finding);
    }
    let is_alone = |link: &Link| is_of_broker(link) && link.process.is_none();
    sketch.brokers(
        &Vec::from_iter(finding.chain.iter().filter(|link| is_alone(link)).cloned()),
        None,
    );
    let mut transactions = Vec::<Transaction>::new();
    for step in steps.iter().filter(|one| !is_alone(&one.link)) {
        let Told { link, at, is_read, mark, delay, begins_transaction } = step;
        let role = if *is_read { "consumer" } else { "producer" };
        let client = match delay {
            Some(Delay::Released) => Some(sketch.part(PROXY)),
            _ => link.process.map(|process| sketch.lane(format!("{role} {process}"), true)),
        };
        let other = match delay {
            Some(Delay::HeldUntil(end)) => {
                let proxy = sketch.part(PROXY);
                sketch.period(proxy, *at..=*end, State::Impaired, "holds the request");
                Some(proxy)
            }
            _ => link.node.map(|node| sketch.broker(node)),
        };
        let Some(lane) = client.or(other) else { continue };
        let event = sketch.add(*at, lane, &link.label);
        *(if link.step == Step::Read { &mut event.from } else { &mut event.to }) =
            client.and(other);
        (event.time, event.mark) = (link.time, *mark);
        if is_transactional && client.is_some() && !is_read && *delay != Some(Delay::Released) {
            match transactions.iter_mut().rfind(|one| one.lane == lane) {
                Some(open) if !begins_transaction => open.last = *at,
                earlier => {
                    let label = if earlier.is_some() { "later transaction" } else { "transaction" };
                    transactions.push(Transaction { lane, first: *at, last: *at, label });
                }
            }
        }
    }
    for Transaction { lane, first, last, label } in transactions {
        sketch.period(lane, first..=last, State::Active, label);
    }
    sketch.finish()
}

/// The times of the first and the last step that are drawn of one transaction.
struct Transaction {
    lane: usize,
    first: i64,
    last: i64,
    label: &'static str,
}
