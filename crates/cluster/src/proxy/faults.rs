//! Faults of single frames and of whole client links, through the proxy.

use super::{Direction, FrameAction, FrameRule, Link, LinkCounts, Proxy, api_number};
use crate::clock::Clock;
use crate::driver::{DriverError, unsupported};
use crate::fault::{FaultKind, FaultObservation, FaultSettings, FaultSpec, sight};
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
pub(crate) struct FrameFaults<'a> {
    pub(crate) proxy: Option<&'a Proxy>,
    pub(crate) clock: Clock,
}

impl FrameFaults<'_> {
    /// The proxy, and its link in front of a node.
    fn before(&self, node: NodeId) -> Result<(&Proxy, Arc<Link>), DriverError> {
        let proxy = self.proxy.ok_or(DriverError::NotPrepared)?;
        Ok((proxy, proxy.of_clients(node).ok_or(DriverError::NotPrepared)?))
    }

    pub(crate) async fn apply(
        &self,
        fault: &FaultSpec,
        node: NodeId,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let (proxy, link) = self.before(node)?;
        let settings = &fault.settings;
        if whole(fault) {
            let before = self.round_trips(&link).await;
            let delay = Duration::from_millis(settings.delay_ms);
            proxy.delay(&[node], delay, fault.kind == FaultKind::Reorder);
            let after = self.round_trips(&link).await;
            return Ok(vec![self.slower(node, fault.kind, delay, &before, &after)]);
        }
        let rule = rule(fault.kind, settings)?;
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
        kind: FaultKind,
        delay: Duration,
        before: &[Option<Duration>],
        after: &[Option<Duration>],
    ) -> FaultObservation {
        let least = |times: &[Option<Duration>]| times.iter().flatten().min().copied();
        let most = |times: &[Option<Duration>]| times.iter().flatten().max().copied();
        let shows = match (most(before), least(after), most(after)) {
            (Some(before), Some(least), Some(most)) if kind == FaultKind::Reorder => {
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

    pub(crate) async fn heal(
        &self,
        fault: &FaultSpec,
        node: NodeId,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let (proxy, link) = self.before(node)?;
        if whole(fault) {
            proxy.delay(&[node], Duration::ZERO, false);
        } else {
            link.remove_rule(rule(fault.kind, &fault.settings)?);
        }
        // The node may be paused by another fault, which must not hold up the next one of requests.
        let limit = if whole(fault) { PATIENCE } else { OPPORTUNITY / 2 };
        let (_, answered) = answer_state(&link.address().to_string(), limit).await;
        let after = if answered { "answers" } else { "does not answer" }.to_owned();
        let what = format!("node {node} through its link");
        let at_ns = self.clock.now_ns();
        Ok(vec![FaultObservation { what, before: None, after, at_ns, shows: answered }])
    }
}

/// Whether the fault concerns whole links and not the frames of one API.
fn whole(fault: &FaultSpec) -> bool {
    fault.kind == FaultKind::Reorder
        || (fault.kind == FaultKind::Delay && fault.settings.api.is_none())
}

/// Checks the settings of a fault of single frames before any cluster is formed.
///
/// # Errors
/// A sentence with what the fault can take.
pub fn check_frame_fault(fault: &FaultSpec) -> Result<(), String> {
    match rule(fault.kind, &fault.settings) {
        Err(DriverError::Settings(why)) => Err(why),
        _ => Ok(()),
    }
}

fn rule(kind: FaultKind, settings: &FaultSettings) -> Result<FrameRule, DriverError> {
    let (direction, action, usual) = match kind {
        FaultKind::DropRequest => (Direction::Up, FrameAction::Drop, "Produce"),
        FaultKind::DropResponse => (Direction::Down, FrameAction::Drop, "Produce"),
        FaultKind::HoldRequest => (Direction::Up, FrameAction::Hold, "Produce"),
        FaultKind::LateRequest => (Direction::Up, FrameAction::Late, "Produce"),
        FaultKind::HoldResponse => (Direction::Down, FrameAction::Hold, "Produce"),
        FaultKind::DuplicateRequest => (Direction::Up, FrameAction::Duplicate, "Produce"),
        FaultKind::ForgeResponse => (Direction::Up, FrameAction::Forge, "Produce"),
        FaultKind::CutFetch => (Direction::Down, FrameAction::Cut, "Fetch"),
        FaultKind::StaleMetadata => (Direction::Down, FrameAction::Stale, "Metadata"),
        FaultKind::Throttle => (
            Direction::Down,
            FrameAction::Throttle(settings.delay_ms.try_into().unwrap_or(i32::MAX)),
            "Produce",
        ),
        FaultKind::ErrorResponse => {
            let api = api_number(settings.api.as_deref().unwrap_or("Produce"));
            let chosen = api.and_then(|api| {
                super::errors::choose(api, settings.error.as_deref(), settings.pick)
            });
            let (direction, action) = chosen.map_err(DriverError::Settings)?;
            (direction, action, "Produce")
        }
        FaultKind::Delay => {
            let delay = Duration::from_millis(settings.delay_ms);
            (Direction::Down, FrameAction::Delay(delay), "Produce")
        }
        other => return Err(unsupported(other, "it is not a frame fault".to_owned())),
    };
    let asked = settings.api.as_deref().unwrap_or(usual);
    let only = match action {
        FrameAction::Forge => Some("Produce"),
        FrameAction::Cut => Some("Fetch"),
        FrameAction::Stale => Some("Metadata"),
        _ => None,
    };
    if let Some(only) = only.filter(|only| !only.eq_ignore_ascii_case(asked)) {
        let text = format!("{kind} works only for {only}, not for {asked}");
        return Err(DriverError::Settings(text));
    }
    let api = api_number(asked).map_err(DriverError::Settings)?;
    let frames = (settings.frames > 0).then_some(settings.frames);
    Ok(FrameRule { api, direction, action, frames, client: settings.client })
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
