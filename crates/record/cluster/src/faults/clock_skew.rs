//! The fault `clock-skew`. The node's own log witnesses it, or another process with the same clock.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::{DriverError, Outcomes};
use crate::environment::{CLOCK, SkewedClock, clock};
use crate::error::about;
use crate::fault::{FaultObservation, FaultType, sight};
use crate::local::{LocalProcesses, blocking};
use crate::node::NodeId;
use async_trait::async_trait;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a node has to log that its clock jumped.
const LOGGED: Duration = Duration::from_secs(3);

pub(super) struct ClockSkew;

#[async_trait]
impl Fault for ClockSkew {
    fn describe(&self) -> Description {
        Description {
            settings: &["skew-ms"],
            odds: Some(Odds::new(5, 3)),
            ..Description::new(FaultType::ClockSkew, Needs::OwnClock)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.each(|node| set_clock(victims, node, victims.settings.skew_ms)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.each(|node| set_clock(victims, node, 0)).await
    }
}

/// Sets a node's clock offset in milliseconds, and checks whether it moved.
async fn set_clock(
    victims: &Victims<'_>,
    node: NodeId,
    skew_ms: i64,
) -> Result<Vec<FaultObservation>, DriverError> {
    let processes = victims.processes()?;
    let clock =
        processes.environment()?.clocks.get(&node).cloned().ok_or(DriverError::NotPrepared)?;
    if clock.is_read_by_node() {
        set_own_clock(processes, clock, node, skew_ms).await
    } else {
        set_faked_clock(processes, clock, node, skew_ms).await
    }
}

/// The node itself logs by how much its clock jumped.
async fn set_own_clock(
    processes: &LocalProcesses,
    clock: Arc<SkewedClock>,
    node: NodeId,
    skew_ms: i64,
) -> Result<Vec<FaultObservation>, DriverError> {
    let last = || {
        let mut lines = processes.log_tail(node, usize::MAX).into_iter().rev();
        lines.find(|line| clock::jump(line).is_some())
    };
    let before = last();
    let moved = blocking(move || clock.set(skew_ms)).await.map_err(about(CLOCK))?;
    let limit = Instant::now() + LOGGED;
    let seen = loop {
        let line = last().filter(|line| before.as_ref() != Some(line));
        if line.is_some() || Instant::now() > limit {
            break line.and_then(|line| clock::jump(&line));
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    let after = seen.map_or("nothing was logged".to_owned(), |ms| format!("it jumped by {ms} ms"));
    let shows = seen.is_some_and(|seen| went(seen, moved));
    let (what, at_ns) = (format!("the clock in the log of node {node}"), processes.now_ns());
    Ok(vec![FaultObservation { what, before: None, after, at_ns, shows }])
}

/// Another process with the same clock reports the time.
async fn set_faked_clock(
    processes: &LocalProcesses,
    clock: Arc<SkewedClock>,
    node: NodeId,
    skew_ms: i64,
) -> Result<Vec<FaultObservation>, DriverError> {
    let worn = processes.process_of(node).is_some_and(SkewedClock::is_worn_by);
    let (before, moved, after) = blocking(move || {
        let before = clock.twin_skew_ms();
        let moved = clock.set(skew_ms)?;
        // Until then the node may still use what the file said before.
        std::thread::sleep(clock::CACHE + Duration::from_millis(100));
        Ok((before, moved, clock.twin_skew_ms()))
    })
    .await
    .map_err(about(CLOCK))?;
    let shows = match (&before, &after) {
        (Ok(before), Ok(after)) => went(after.saturating_sub(*before), moved),
        _ => false,
    };
    let said = |skew: Result<i64, String>| match skew {
        Ok(skew) => format!("{skew} ms off"),
        Err(error) => error,
    };
    let (before, after, at_ns) = (said(before), said(after), processes.now_ns());
    let loaded = if worn { "loaded" } else { "not loaded" };
    let what = format!("libfaketime in the memory map of node {node}");
    let map = FaultObservation { what, before: None, after: loaded.to_owned(), at_ns, shows: worn };
    let what = format!("the clock of a process started next to node {node}");
    Ok(vec![sight(what, before, after, at_ns, shows), map])
}

/// Whether a clock that was seen to jump by `seen` is nearer to where it was moved than to where it was.
fn went(seen: i64, moved: i64) -> bool {
    seen.abs_diff(moved) < seen.unsigned_abs()
}
