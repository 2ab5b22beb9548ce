//! Blocks and unblocks paths between nodes, through namespaces or the proxy, and witnesses that with connections.

use super::LocalProcesses;
use super::inject::blocking;
use crate::driver_error::DriverError;
use crate::environment::{FaultEnvironment, NETWORK, PROXY, Split};
use crate::error::about;
use crate::fault::{FaultObservation, FaultType, sight};
use crate::net::{BlockedPath, Member};
use crate::node::NodeId;
use crate::probe::answer_state;
use crate::witness::PortState;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long packets are counted to see that some are lost or wait.
pub(crate) const COUNTING: Duration = Duration::from_millis(1_500);
/// How long a link is given to answer a request that it must not carry.
const SILENCE: Duration = Duration::from_millis(400);
/// How long a link is given to answer a request that it must carry, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(5);

/// The result of a connection attempt on each blocked path.
type Connections = BTreeMap<BlockedPath, String>;

/// What was seen, each with the nodes that it is about.
pub(crate) type Seen = Vec<(Vec<NodeId>, FaultObservation)>;

impl LocalProcesses {
    /// Blocks the paths of one partition, and tries a connection on each before and after.
    pub(crate) async fn split(&self, split: Split) -> Result<Seen, DriverError> {
        let environment = &self.environment()?;
        // A path that another partition already blocks shows nothing about this one.
        let cuts = open_without(&split.cuts, &environment.cuts());
        let before = self.connections(environment, &cuts, PATIENCE).await?;
        environment.splits.lock().push(split);
        self.enforce(environment).await?;
        let after = self.connections(environment, &cuts, SILENCE).await?;
        let dropped = self.stopped_packets(environment).await?;
        let at_ns = self.now_ns();
        let mut sights = Vec::new();
        for cut in &cuts {
            let involved = members(*cut);
            if let (Some(before), Some(after)) = (before.get(cut), after.get(cut)) {
                let shows = reaches(before) && !reaches(after);
                let what = format!("a connection from {cut}");
                sights.push((involved.clone(), sight(what, before, after, at_ns, shows)));
            }
            // Nobody tries to send from a node to its clients, so that nothing need be dropped there.
            let tried = matches!(cut.to, Member::Node(_));
            if let Some(count) = dropped.get(&cut.to_string()).filter(|_| tried) {
                let what = format!("packets that the kernel dropped from {cut}");
                let seen = sight(what, "0", count.to_string(), at_ns, *count > 0);
                sights.push((involved, seen));
            }
        }
        Ok(sights)
    }

    /// Blocks exactly the paths of the current partitions, by namespaces or by the proxy.
    async fn enforce(&self, environment: &Arc<FaultEnvironment>) -> Result<(), DriverError> {
        let cuts = environment.cuts();
        if let Some(namespaces) = environment.namespaces.clone() {
            blocking(move || namespaces.cut(&cuts)).await.map_err(about(NETWORK))?;
        } else if let Some(proxy) = &environment.proxy {
            proxy.cut(&cuts);
        }
        Ok(())
    }

    /// Tries a connection in the direction of each cut to a node. A link has `bound` to answer.
    async fn connections(
        &self,
        environment: &Arc<FaultEnvironment>,
        cuts: &BTreeSet<BlockedPath>,
        bound: Duration,
    ) -> Result<Connections, DriverError> {
        let mut asked = Vec::new();
        for cut in cuts {
            let Member::Node(to) = cut.to else { continue };
            let Some(address) = self.direct_address(to).and_then(|at| at.parse().ok()) else {
                continue;
            };
            asked.push(async move {
                (*cut, self.connection(environment, *cut, (to, address), bound).await)
            });
        }
        let answers = futures::future::join_all(asked).await;
        answers
            .into_iter()
            .filter_map(|(cut, said)| Some(said.transpose()?.map(|s| (cut, s))))
            .collect()
    }

    async fn connection(
        &self,
        environment: &Arc<FaultEnvironment>,
        cut: BlockedPath,
        (to, address): (NodeId, SocketAddr),
        bound: Duration,
    ) -> Result<Option<String>, DriverError> {
        if let Some(namespaces) = environment.namespaces.clone() {
            let state = blocking(move || Ok(namespaces.connect(cut.from, address))).await?;
            return Ok(Some(describe(state).to_owned()));
        }
        let Some(proxy) = &environment.proxy else { return Ok(None) };
        let link = match cut.from {
            Member::Clients => proxy.client_link(to, address),
            Member::Node(from) => proxy.peer_link(from, to, address),
        };
        let link = link.map_err(about(PROXY))?;
        let (_, answered) = answer_state(&link.to_string(), bound).await;
        Ok(Some(if answered { ANSWERED } else { SILENT }.to_owned()))
    }

    /// The packets that each rule dropped.
    async fn stopped_packets(
        &self,
        environment: &Arc<FaultEnvironment>,
    ) -> Result<BTreeMap<String, u64>, DriverError> {
        let Some(namespaces) = environment.namespaces.clone() else { return Ok(BTreeMap::new()) };
        // Between two nodes that have nothing to say to each other the count may stay zero; the
        // connections that were tried in the direction of each cut see to it that it does not.
        Ok(blocking(move || Ok(namespaces.dropped())).await?)
    }

    /// Tries whether clients reach these nodes again.
    pub(crate) async fn reach_from_clients(&self, nodes: &[NodeId]) -> Result<Seen, DriverError> {
        let to = |node: &NodeId| BlockedPath { from: Member::Clients, to: Member::Node(*node) };
        self.reconnect(&self.environment()?, &nodes.iter().map(to).collect()).await
    }

    /// Unblocks the paths of one partition, and tries the connections that no other partition blocks.
    pub(crate) async fn rejoin(
        &self,
        kind: FaultType,
        victims: &[NodeId],
    ) -> Result<Seen, DriverError> {
        let environment = &self.environment()?;
        let were = environment.end_split(kind, victims);
        let were = open_without(&were, &environment.cuts());
        self.enforce(environment).await?;
        self.reconnect(environment, &were).await
    }

    /// Tries connections that should work again.
    async fn reconnect(
        &self,
        environment: &Arc<FaultEnvironment>,
        cuts: &BTreeSet<BlockedPath>,
    ) -> Result<Seen, DriverError> {
        let now = self.connections(environment, cuts, PATIENCE).await?;
        let at_ns = self.now_ns();
        let seen = now.into_iter().map(|(cut, after)| {
            let (what, shows) = (format!("a connection from {cut}"), reaches(&after));
            (members(cut), FaultObservation { what, before: None, after, at_ns, shows })
        });
        Ok(seen.collect())
    }
}

const ACCEPTED: &str = "accepted";
const ANSWERED: &str = "answered";
const SILENT: &str = "no answer";

/// Those of the cuts `of` over which a connection works unless they cut it: it needs both directions, and `others` may cut
/// one of them.
fn open_without(
    of: &BTreeSet<BlockedPath>,
    others: &BTreeSet<BlockedPath>,
) -> BTreeSet<BlockedPath> {
    let back = |cut: &BlockedPath| BlockedPath { from: cut.to, to: cut.from };
    of.iter().filter(|cut| !others.contains(cut) && !others.contains(&back(cut))).copied().collect()
}

fn describe(state: PortState) -> &'static str {
    match state {
        PortState::Accepted => ACCEPTED,
        PortState::Refused => "refused",
        PortState::TimedOut => "timed out",
        PortState::Failed => "failed",
    }
}

fn reaches(said: &str) -> bool {
    [ACCEPTED, ANSWERED].contains(&said)
}

fn members(cut: BlockedPath) -> Vec<NodeId> {
    let node = |member| match member {
        Member::Node(node) => Some(node),
        Member::Clients => None,
    };
    [cut.from, cut.to].into_iter().filter_map(node).collect()
}
