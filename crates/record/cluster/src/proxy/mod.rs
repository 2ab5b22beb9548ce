//! Network faults without root: a TCP proxy per link that parses Kafka's frames.
//!
//! ```text
//!  client ──► link of node n ──► node n          frames, addresses rewritten, rules per API
//!  node a ──► link from a to b ──► node b        bytes, where the driver can tell a another address
//! ```
//!
//! The proxy replaces the nodes' addresses with those of the links in every response that has any, and offers only the versions
//! of these that it can read. Everything else passes byte
//! for byte. Data on a blocked link waits, like retransmitted TCP segments, and continues when the link heals.

pub mod calls;
pub mod capture;
mod decode;
mod errors;
mod faults;
mod forge;
mod frame;
mod link;
mod pump;
pub mod reply;
mod rewrite;
mod rules;
mod stale;
mod store;
mod tap;
mod tripwire;
pub mod wire;

pub use crate::client_id::ClientId;
pub use crate::probe::error_name;
pub(crate) use errors::choose as choose_error;
pub(crate) use faults::FrameFaults;
pub use frame::api_number;
pub use link::{Link, LinkConditions, LinkCounts};
pub use rules::{Direction, FrameAction, FrameRule, Scope};
pub(crate) use store::{StoreFailure, StoreLinks};
pub use tap::{Fate, Passage, Tap};
pub use tripwire::{Hold, Tripwire};

use crate::net::{BlockedPath, Member};
use crate::node::NodeId;
use crate::probe::Tls;
use link::{Observers, Upstream};
use parking_lot::{Mutex, RwLock};
use rewrite::Detours;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// Who opens the connections of a link, and to which node. A node has one link for its clients and
/// several for another node, one for each port.
type Ends = (Member, NodeId, SocketAddr);

/// All links of one cluster. Dropping it ends them.
#[derive(Debug, Default)]
pub struct Proxy {
    links: Mutex<BTreeMap<Ends, Arc<Link>>>,
    detours: Arc<RwLock<Arc<Detours>>>,
    tap: Option<Arc<dyn Tap>>,
    wire: Arc<wire::Wire>,
    leaders: Arc<Mutex<stale::Leaders>>,
    /// Where clients connect; 0 for the kernel's choice.
    port: u16,
}

impl Proxy {
    /// A proxy without links.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A proxy without links, whose clients' requests pass this tap.
    #[must_use]
    pub fn tapped(tap: Arc<dyn Tap>) -> Self {
        Self { tap: Some(tap), ..Self::default() }
    }

    /// The same, and it tells these listeners of their clients' traffic.
    #[must_use]
    pub fn heard_by(self, wire: Arc<wire::Wire>) -> Self {
        Self { wire, ..self }
    }

    /// The same for a cluster of one node, which clients reach at this port.
    #[must_use]
    pub fn on_port(self, port: u16) -> Self {
        Self { port, ..self }
    }

    /// The address at which clients reach `node`, whose own address is `upstream`. The same link for
    /// the same upstream; a link to an earlier upstream of the node ends. Must be called within a
    /// tokio runtime.
    ///
    /// # Errors
    /// If no port is available.
    pub fn client_link(&self, node: NodeId, upstream: SocketAddr) -> io::Result<SocketAddr> {
        let ends = (Member::Clients, node, upstream);
        let mut links = self.links.lock();
        links
            .retain(|(from, to, at), _| *from != Member::Clients || *to != node || *at == upstream);
        if let Some(link) = links.get(&ends) {
            return Ok(link.address());
        }
        let link = self.for_clients(node, Upstream::plain(upstream))?;
        Ok(links.entry(ends).or_insert(link).address())
    }

    /// The address at which clients reach a node of a running cluster, without TLS: the link speaks that to `upstream`, which is
    /// `host:port`. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// If no port is available.
    pub fn remote_link(
        &self,
        node: NodeId,
        upstream: &str,
        tls: Option<Tls>,
    ) -> io::Result<SocketAddr> {
        let link = self.for_clients(node, Upstream { address: upstream.to_owned(), tls })?;
        let address = link.address();
        self.links.lock().insert((Member::Clients, node, address), link);
        Ok(address)
    }

    /// Opens a link, to which responses send the clients of this node from now on.
    fn for_clients(&self, node: NodeId, upstream: Upstream) -> io::Result<Arc<Link>> {
        let observers = Observers {
            node,
            tap: self.tap.clone(),
            wire: self.wire.clone(),
            leaders: self.leaders.clone(),
        };
        let link =
            Link::open(self.port, upstream, false, Arc::clone(&self.detours), Some(observers))?;
        Arc::make_mut(&mut self.detours.write()).insert(node.0, link.address());
        Ok(Arc::new(link))
    }

    /// The address at which node `from` reaches a port of node `to`. Must be called within a tokio
    /// runtime.
    ///
    /// # Errors
    /// If no port is available.
    pub fn peer_link(
        &self,
        from: NodeId,
        to: NodeId,
        upstream: SocketAddr,
    ) -> io::Result<SocketAddr> {
        let ends = (Member::Node(from), to, upstream);
        let mut links = self.links.lock();
        if let Some(link) = links.get(&ends) {
            return Ok(link.address());
        }
        let link = Link::open(0, Upstream::plain(upstream), true, Arc::clone(&self.detours), None)?;
        let address = link.address();
        links.insert(ends, Arc::new(link));
        Ok(address)
    }

    /// The link that clients of a node use.
    #[must_use]
    pub fn of_clients(&self, node: NodeId) -> Option<Arc<Link>> {
        self.each(|from, to| from == Member::Clients && to == node).into_iter().next()
    }

    fn each(&self, wanted: impl Fn(Member, NodeId) -> bool) -> Vec<Arc<Link>> {
        let links = self.links.lock();
        let found = links.iter().filter(|((from, to, _), _)| wanted(*from, *to));
        found.map(|(_, link)| Arc::clone(link)).collect()
    }

    /// Blocks exactly these paths.
    pub fn cut(&self, cuts: &BTreeSet<BlockedPath>) {
        for ((from, to, _), link) in &*self.links.lock() {
            let (from, to) = (*from, Member::Node(*to));
            link.change_conditions(|conditions| {
                conditions.hold_up = cuts.contains(&BlockedPath { from, to });
                conditions.hold_down = cuts.contains(&BlockedPath { from: to, to: from });
            });
        }
    }

    /// Delays everything between clients and these nodes; [`Duration::ZERO`] for no delay.
    pub fn delay(&self, nodes: &[NodeId], delay: Duration, uneven: bool) {
        for link in self.each(|from, to| from == Member::Clients && nodes.contains(&to)) {
            link.change_conditions(|conditions| {
                (conditions.delay, conditions.uneven) = (delay, uneven)
            });
        }
    }

    /// Limits every connection to these nodes; 0 for no limit.
    pub fn limit(&self, nodes: &[NodeId], kbit: u32) {
        let near = |from: Member, to: NodeId| {
            nodes.contains(&to) || nodes.iter().any(|node| from == Member::Node(*node))
        };
        for link in self.each(near) {
            link.change_conditions(|conditions| conditions.kbit = kbit);
        }
    }
}
