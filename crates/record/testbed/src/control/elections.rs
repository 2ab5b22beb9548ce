//! When this node may stand for election.
//!
//! A follower that was paused and resumed finds its election timeout long expired, raises the term and deposes a healthy
//! leader. Pre-vote would not prevent this when a busy machine stalls all followers at once.
//! So elections are disabled while a leader is heard, and stay disabled for a while after a pause, which gives a live
//! leader time to be heard again. openraft's own timeout, which is longer, still decides when an election begins.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::time::MissedTickBehavior;

use super::plane::ControlPlane;

/// Period of the look.
const TICK: Duration = Duration::from_millis(50);

/// A look that comes this late means that the process was not running.
const STALL: Duration = Duration::from_millis(150);

/// Runs for the life of the node.
pub(crate) async fn run(plane: Arc<ControlPlane>) {
    let silence = Duration::from_millis(plane.config.timings.raft_election_min_ms);
    let mut ticker = tokio::time::interval(TICK);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last_look = Instant::now();
    let mut awake_since = last_look;
    loop {
        ticker.tick().await;
        if last_look.elapsed() > STALL {
            awake_since = Instant::now();
        }
        last_look = Instant::now();
        let quiet = plane.leader_heard().max(awake_since).elapsed();
        plane.allow_election(quiet > silence);
    }
}
