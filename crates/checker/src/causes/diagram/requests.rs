//! A case whose requests were captured: an event for each step, between clients and the brokers that they spoke to.

use super::failover;
use super::sketch::{Sketch, is_of_broker};
use crate::facts::Context;
use crate::finding::diagram::{Diagram, Mark};
use crate::finding::{Finding, Link, Step};

/// A step, and how it is drawn.
pub(in crate::causes) struct Told {
    pub(in crate::causes) link: Link,
    /// Its place in the order, which it has even if its time is not known.
    pub(in crate::causes) at: i64,
    /// Whether its client speaks as a consumer.
    pub(in crate::causes) is_read: bool,
    pub(in crate::causes) mark: Mark,
    /// Whether its request is held back.
    pub(in crate::causes) is_held: bool,
}

impl From<Link> for Told {
    fn from(link: Link) -> Told {
        let is_read =
            link.step == Step::Read || link.label.starts_with(crate::causes::chain::RECEIVE);
        Told { at: link.time.unwrap_or(i64::MAX), is_read, link, mark: Mark::Plain, is_held: false }
    }
}

pub(in crate::causes) fn draw(ctx: &Context<'_>, finding: &Finding, steps: &[Told]) -> Diagram {
    let mut sketch = Sketch::new(ctx);
    if finding.chain.iter().any(|link| link.step == Step::Elected) {
        failover::periods(&mut sketch, finding);
    }
    let is_alone = |link: &Link| is_of_broker(link) && link.process.is_none();
    sketch.brokers(
        &Vec::from_iter(finding.chain.iter().filter(|link| is_alone(link)).cloned()),
        None,
    );
    for Told { link, at, is_read, mark, is_held } in steps.iter().filter(|one| !is_alone(&one.link))
    {
        let role = if *is_read { "consumer" } else { "producer" };
        let client = link.process.map(|process| sketch.lane(format!("{role} {process}"), true));
        let broker = link.node.map(|node| sketch.broker(node));
        let Some(lane) = client.or(broker) else { continue };
        let event = sketch.add(*at, lane, &link.label);
        *(if link.step == Step::Read { &mut event.from } else { &mut event.to }) =
            client.and(broker);
        (event.time, event.mark, event.lost) = (link.time, *mark, *is_held);
    }
    sketch.finish()
}
