//! Faults of single frames and of whole client links, through the proxy.

use super::{Direction, FrameAction, FrameRule, Link, LinkCounts, Proxy};
use crate::clock::Clock;
use crate::driver_error::DriverError;
use crate::fault::{FaultObservation, sight};
use crate::node::NodeId;
use crate::probe::answer_state;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long clients are given to send a frame that a rule hits.
pub(super) const OPPORTUNITY: Duration = Duration::from_secs(2);
/// How often the link's counters are looked at meanwhile.
pub(super) const POLL: Duration = Duration::from_millis(10);
/// How much longer than the delay a request over a delayed link may take on a busy machine.
const PATIENCE: Duration = Duration::from_secs(10);
/// How many connections show that delays are uneven.
const CONNECTIONS: usize = 6;

/// Injects and heals faults in the links of a proxy.
#[derive(Debug)]
pub(crate) struct FrameFaults {
    pub(crate) proxy: Option<Arc<Proxy>>,
    pub(crate) clock: Clock,
}

impl FrameFaults {
    /// The proxy, and its link in front of a node.
    fn before(&self, node: NodeId) -> Result<(&Proxy, Arc<Link>), DriverError> {
        let proxy = self.proxy.as_deref().ok_or(DriverError::NotPrepared)?;
        Ok((proxy, proxy.of_clients(node).ok_or(DriverError::NotPrepared)?))
    }

    /// Delays everything on a node's link, and measures round trips before and after. With `is_uneven`, each connection gets another delay.
    pub(crate) async fn delay_link(
        &self,
        node: NodeId,
        delay: Duration,
        is_uneven: bool,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let (proxy, link) = self.before(node)?;
        let before = self.round_trips(&link).await;
        proxy.delay(&[node], delay, is_uneven);
        let after = self.round_trips(&link).await;
        Ok(vec![self.slower(node, is_uneven, delay, &before, &after)])
    }

    /// Adds a rule to a node's link, and waits for it to hit a frame.
    pub(crate) async fn add_rule(
        &self,
        node: NodeId,
        rule: FrameRule,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let (proxy, link) = self.before(node)?;
        let before = link.counts();
        link.add_rule(rule);
        let deadline = Instant::now() + OPPORTUNITY;
        // Most requests go to one leader or coordinator, so the other nodes of a fault may never get one.
        let went_elsewhere = || {
            !link.has_hit(rule) && proxy.each(|_, _| true).iter().any(|other| other.has_hit(rule))
        };
        let has_shown = || link.has_hit(rule) && effect(rule, &before, &link.counts());
        while !has_shown() && !went_elsewhere() && Instant::now() < deadline {
            tokio::time::sleep(POLL).await;
        }
        Ok(vec![self.seen_at(&link, node, rule, &before)])
    }

    /// What the sockets of the link carried since `before`, which shows whether a rule did anything.
    fn seen_at(
        &self,
        link: &Link,
        node: NodeId,
        rule: FrameRule,
        before: &LinkCounts,
    ) -> FaultObservation {
        let after = link.counts();
        let since = |count: fn(&LinkCounts) -> u64| count(&after).saturating_sub(count(before));
        let text = format!(
            "{} frames hit; {} requests received and {} forwarded, {} responses received and {} forwarded, {} dropped, {} duplicated, {} \
             changed",
            since(|c| c.hit),
            since(|c| c.up_in),
            since(|c| c.up_out),
            since(|c| c.down_in),
            since(|c| c.down_out),
            since(|c| c.dropped),
            since(|c| c.added),
            since(|c| c.changed),
        );
        let text = match rule.action {
            FrameAction::Refuse(code) | FrameAction::Fail(code, _) => {
                format!("{}: {text}", super::error_name(code))
            }
            _ => text,
        };
        let what = format!("the link between clients and node {node}");
        // The counters also count what the rules for other clients do meanwhile.
        let shows = link.has_hit(rule) && effect(rule, before, &after);
        sight(what, "nothing hit", text, self.clock.now_ns(), shows)
    }

    /// How long an ApiVersions request takes on each of some new connections.
    async fn round_trips(&self, link: &Link) -> Vec<Option<Duration>> {
        let address = link.address().to_string();
        let bound = PATIENCE + 2 * link.conditions().delay;
        let asked = (0..CONNECTIONS).map(|_| async {
            let began = Instant::now();
            let (_, answered) = answer_state(&address, bound).await;
            answered.then(|| began.elapsed())
        });
        futures::future::join_all(asked).await
    }

    fn slower(
        &self,
        node: NodeId,
        is_uneven: bool,
        delay: Duration,
        before: &[Option<Duration>],
        after: &[Option<Duration>],
    ) -> FaultObservation {
        let least = |times: &[Option<Duration>]| times.iter().flatten().min().copied();
        let most = |times: &[Option<Duration>]| times.iter().flatten().max().copied();
        let shows = match (most(before), least(after), most(after)) {
            (Some(before), Some(least), Some(most)) if is_uneven => {
                most > before && most - least >= delay / 4
            }
            (Some(before), Some(least), _) => least > before && least >= delay * 2,
            _ => false,
        };
        let text = |times: &[Option<Duration>]| {
            let each = times.iter().map(|time| match time {
                Some(time) => format!("{} ms", time.as_millis()),
                None => "no answer".to_owned(),
            });
            each.collect::<Vec<_>>().join(", ")
        };
        let what = format!("answers of node {node} on {CONNECTIONS} connections");
        sight(what, text(before), text(after), self.clock.now_ns(), shows)
    }

    /// Undoes [`FrameFaults::delay_link`].
    pub(crate) async fn end_delay(
        &self,
        node: NodeId,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let (proxy, link) = self.before(node)?;
        proxy.delay(&[node], Duration::ZERO, false);
        Ok(self.answers(node, &link, PATIENCE).await)
    }

    /// Undoes [`FrameFaults::add_rule`].
    pub(crate) async fn remove_rule(
        &self,
        node: NodeId,
        rule: FrameRule,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let (_, link) = self.before(node)?;
        link.remove_rule(rule);
        // The node may be paused by another fault, which must not hold up the next fault of requests.
        Ok(self.answers(node, &link, OPPORTUNITY / 2).await)
    }

    async fn answers(&self, node: NodeId, link: &Link, limit: Duration) -> Vec<FaultObservation> {
        let (_, answered) = answer_state(&link.address().to_string(), limit).await;
        let after = if answered { "answers" } else { "does not answer" }.to_owned();
        let what = format!("node {node} through its link");
        let at_ns = self.clock.now_ns();
        vec![FaultObservation { what, before: None, after, at_ns, shows: answered }]
    }
}

/// Whether what the sockets carried differs in the way that the rule wants. What is read off one
/// socket and what is written to the other is counted apart from the rule.
fn effect(rule: FrameRule, before: &LinkCounts, after: &LinkCounts) -> bool {
    let since = |count: fn(&LinkCounts) -> u64| count(after).saturating_sub(count(before));
    let hit = since(|c| c.hit) > 0;
    let missing = match rule.direction {
        Direction::Up => after.up_in > after.up_out,
        Direction::Down => after.down_in > after.down_out,
    };
    match rule.action {
        FrameAction::Drop | FrameAction::Forge | FrameAction::Refuse(_) => {
            hit && since(|c| c.dropped) > 0
        }
        FrameAction::Hold | FrameAction::Late | FrameAction::Delay(_) => hit && missing,
        FrameAction::Duplicate => hit && since(|c| c.added) > 0,
        FrameAction::Cut
        | FrameAction::Fail(..)
        | FrameAction::Throttle(_)
        | FrameAction::Stale => hit && since(|c| c.changed) > 0,
    }
}
