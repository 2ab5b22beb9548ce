//! One link: a proxy port in front of a port of a node.

use super::frame::Frame;
use super::frame::RequestHead;
use super::pump;
use super::rewrite::Detours;
use super::rules::{Direction, FrameAction, FrameRule, Rules};
use super::tap::Tap;
use crate::node::NodeId;
use crate::probe::{Tls, open_stream};
use parking_lot::{Mutex, RwLock};
use perjury_platform::sockets::comes_from_this_user;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

/// How long the node's port is tried for a new connection.
const CONNECT_BOUND: Duration = Duration::from_secs(5);
/// The most connections that one link carries; more are refused.
const MAX_CONNECTIONS: usize = 4096;

/// The conditions that a link applies to all traffic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkConditions {
    /// Connections end, and new ones at once.
    pub is_closed: bool,
    /// Nothing passes from the client to the node.
    pub hold_up: bool,
    /// Nothing passes from the node to the client.
    pub hold_down: bool,
    /// The delay in each direction.
    pub delay: Duration,
    /// Each connection gets a different delay between zero and `delay`.
    pub uneven: bool,
    /// Kilobits per second, for each connection and direction; no limit when 0.
    pub kbit: u32,
}

/// A link's traffic counters. On links between nodes, a frame is a chunk of bytes as it arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkCounts {
    /// Frames read from clients.
    pub up_in: u64,
    /// Frames written to the node.
    pub up_out: u64,
    /// Frames read from the node.
    pub down_in: u64,
    /// Frames written to clients.
    pub down_out: u64,
    /// Bytes written, both ways.
    pub bytes_out: u64,
    /// Frames that a rule hit.
    pub hit: u64,
    /// Frames that were not forwarded.
    pub dropped: u64,
    /// Frames that were forwarded a second time.
    pub added: u64,
    /// Frames whose contents a rule changed.
    pub changed: u64,
    /// Connections that ended because the link was closed.
    pub closed: u64,
}

/// Who looks at the frames between clients and a node.
#[derive(Debug)]
pub(super) struct Observers {
    pub(super) node: NodeId,
    pub(super) tap: Option<Arc<dyn Tap>>,
    pub(super) wire: Arc<super::wire::Wire>,
    pub(super) leaders: Arc<Mutex<super::stale::Leaders>>,
}

/// What the connections of a link share.
#[derive(Debug)]
pub(super) struct LinkState {
    /// Bytes are carried without looking for frames.
    pub(super) opaque: bool,
    pub(super) observers: Option<Observers>,
    counts: Mutex<LinkCounts>,
    conditions: watch::Sender<LinkConditions>,
    rules: Mutex<Rules>,
    detours: Arc<RwLock<Arc<Detours>>>,
}

impl LinkState {
    pub(super) fn tap(&self) -> Option<(&dyn Tap, NodeId)> {
        self.observers.as_ref().and_then(|all| Some((all.tap.as_deref()?, all.node)))
    }

    pub(super) fn count(&self, change: impl FnOnce(&mut LinkCounts)) {
        change(&mut self.counts.lock());
    }

    pub(super) fn count_in(&self, direction: Direction) {
        self.count(|counts| match direction {
            Direction::Up => counts.up_in += 1,
            Direction::Down => counts.down_in += 1,
        });
    }

    pub(super) fn count_out(&self, direction: Direction, frame: &Frame) {
        self.count(|counts| {
            counts.bytes_out += frame.0.len() as u64;
            match direction {
                Direction::Up => counts.up_out += 1,
                Direction::Down => counts.down_out += 1,
            }
        });
    }

    /// What is done to a frame of this API.
    pub(super) fn hit(
        &self,
        head: RequestHead,
        direction: Direction,
    ) -> Option<(u64, FrameAction)> {
        let hit = self.rules.lock().hit(head, direction);
        self.count(|counts| counts.hit += u64::from(hit.is_some()));
        hit
    }

    /// When a frame that comes now on connection `number` may continue; absent for at once.
    pub(super) fn due(&self, number: u64) -> Option<Instant> {
        let conditions = *self.conditions.borrow();
        if conditions.delay.is_zero() {
            return None;
        }
        let delay = if conditions.uneven {
            // Fibonacci hashing: neighbouring connections get delays far apart.
            let share = number.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 56;
            conditions.delay.mul_f64(f64::from(u32::try_from(share).unwrap_or(0)) / 255.0)
        } else {
            conditions.delay
        };
        Some(Instant::now() + delay)
    }

    /// Waits while this direction, or the rule that holds the frame, lets nothing pass.
    pub(super) async fn wait_for_passage(&self, direction: Direction, held_by: Option<u64>) {
        let free = |conditions: &LinkConditions| {
            let held = match direction {
                Direction::Up => conditions.hold_up,
                Direction::Down => conditions.hold_down,
            };
            !held && held_by.is_none_or(|rule| !self.rules.lock().in_force().contains(&rule))
        };
        if free(&self.conditions.borrow()) {
            return;
        }
        // The sender lives as long as this state, so that waiting cannot fail.
        let _ = self.conditions.subscribe().wait_for(free).await;
    }

    /// How long to wait after this many bytes to keep to the bandwidth.
    pub(super) fn pause_after(&self, bytes: usize) -> Option<Duration> {
        let kbit = self.conditions.borrow().kbit;
        let bits = u64::try_from(bytes).ok()?.saturating_mul(8);
        (kbit > 0).then(|| Duration::from_micros(bits.saturating_mul(1000) / u64::from(kbit)))
    }

    pub(super) fn detours(&self) -> Arc<Detours> {
        let detours = self.detours.read();
        Arc::clone(&detours)
    }
}

/// Where a link leads.
#[derive(Clone, Debug)]
pub(super) struct Upstream {
    /// `host:port`.
    pub(super) address: String,
    pub(super) tls: Option<Tls>,
}

impl Upstream {
    pub(super) fn plain(address: SocketAddr) -> Self {
        Self { address: address.to_string(), tls: None }
    }
}

/// A link. Dropping it ends its connections and frees its port.
#[derive(Debug)]
pub struct Link {
    address: SocketAddr,
    state: Arc<LinkState>,
    accepting: JoinHandle<()>,
}

impl Link {
    /// Begins to carry connections from a port of 127.0.0.1, or with 0 from any, to `upstream`.
    /// Must be called within a tokio runtime.
    pub(super) fn open(
        port: u16,
        upstream: Upstream,
        opaque: bool,
        detours: Arc<RwLock<Arc<Detours>>>,
        observers: Option<Observers>,
    ) -> io::Result<Self> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let state = Arc::new(LinkState {
            opaque,
            observers,
            counts: Mutex::default(),
            conditions: watch::Sender::new(LinkConditions::default()),
            rules: Mutex::default(),
            detours,
        });
        let listener = TcpListener::from_std(listener)?;
        let accepting = tokio::spawn(accept(listener, upstream, Arc::clone(&state)));
        Ok(Self { address, state, accepting })
    }

    /// Where to connect to.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The conditions that the link applies to all traffic.
    #[must_use]
    pub fn conditions(&self) -> LinkConditions {
        *self.state.conditions.borrow()
    }

    /// Changes the conditions, also for traffic in flight.
    pub fn change_conditions(&self, change: impl FnOnce(&mut LinkConditions)) {
        self.state.conditions.send_modify(change);
    }

    /// Appends a rule for frames.
    pub fn add_rule(&self, rule: FrameRule) {
        self.state.rules.lock().add(rule);
    }

    /// Removes one rule equal to this one, if there is one, and releases the frames that it holds.
    pub fn remove_rule(&self, rule: FrameRule) {
        self.state.rules.lock().remove(rule);
        // Tasks that wait for the end of a rule check again when the conditions are touched.
        self.state.conditions.send_modify(|_| {});
    }

    /// Whether such a rule is in force and has hit a frame.
    pub(super) fn has_hit(&self, rule: FrameRule) -> bool {
        self.state.rules.lock().has_hit(rule)
    }

    /// The traffic counters so far.
    #[must_use]
    pub fn counts(&self) -> LinkCounts {
        *self.state.counts.lock()
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(listener: TcpListener, upstream: Upstream, state: Arc<LinkState>) {
    // Dropped with this task, and all connections with it.
    let mut connections = JoinSet::new();
    let mut number = 0;
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            accepted = listener.accept() => {
                let Ok((client, _)) = accepted else {
                    // Out of descriptors, as a rule: the next moment may be better.
                    tokio::time::sleep(Duration::from_millis(10)).await;
                    continue;
                };
                if connections.len() >= MAX_CONNECTIONS {
                    continue;
                }
                number += 1;
                connections.spawn(until_closed(client, upstream.clone(), Arc::clone(&state), number));
            }
        }
    }
}

async fn until_closed(client: TcpStream, upstream: Upstream, state: Arc<LinkState>, number: u64) {
    let mut conditions = state.conditions.subscribe();
    let closed = async { conditions.wait_for(|all| all.is_closed).await.is_ok() };
    tokio::select! {
        biased;
        true = closed => state.count(|counts| counts.closed += 1),
        () = connect(client, upstream, Arc::clone(&state), number) => {}
    }
}

async fn connect(client: TcpStream, upstream: Upstream, state: Arc<LinkState>, number: u64) {
    // The link may show this user's certificate to the node, so it serves nobody else.
    if upstream.tls.is_some() {
        let Ok(ends) = client.peer_addr().and_then(|from| Ok((from, client.local_addr()?))) else {
            return;
        };
        let is_own = tokio::task::spawn_blocking(move || comes_from_this_user(ends.0, ends.1));
        if !is_own.await.unwrap_or(false) {
            return;
        }
    }
    // A node that cannot be reached shows as a connection that ends at once.
    let node =
        open_stream(&upstream.address, upstream.tls.as_ref(), Instant::now() + CONNECT_BOUND);
    let Ok(node) = node.await else { return };
    if let Err(error) = pump::carry(client, node, state, number).await {
        tracing::trace!(%error, "a connection ended");
    }
}
