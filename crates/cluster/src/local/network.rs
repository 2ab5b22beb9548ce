//! Network partitions, packet loss and bandwidth limits, through namespaces or the proxy.

use super::LocalProcesses;
use super::inject::blocking;
use crate::driver::{DriverError, Outcomes, unsupported};
use crate::environment::{FaultEnvironment, NETWORK, PROXY, Split};
use crate::error::about;
use crate::fault::{FaultKind, FaultObservation, FaultSpec, sight};
use crate::net::{BlockedPath, Member, cuts};
use crate::node::NodeId;
use crate::probe::answer_state;
use crate::proxy::Proxy;
use crate::witness::{FaultWitness, PortState};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long packets are counted to see that some are lost or wait.
const COUNTING: Duration = Duration::from_millis(1_500);
/// How long a link is given to answer a request that it must not carry.
const SILENCE: Duration = Duration::from_millis(400);
/// How long a link is given to answer a request that it must carry, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(5);

/// The result of a connection attempt on each blocked path.
type Connections = BTreeMap<BlockedPath, String>;

/// What was seen, each with the nodes that it is about.
type Seen = Vec<(Vec<NodeId>, FaultObservation)>;

impl LocalProcesses {
    pub(super) async fn apply_network(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Outcomes {
        self.of_each_victim(fault, nodes, self.disturb(fault, nodes)).await
    }

    pub(super) async fn heal_network(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Outcomes {
        self.of_each_victim(fault, nodes, self.mend(fault, nodes)).await
    }

    /// Makes a change, and returns each victim's observations. Those that concern no victim, as in a ring, go to all.
    async fn of_each_victim(
        &self,
        fault: &FaultSpec,
        victims: &[NodeId],
        change: impl Future<Output = Result<Seen, DriverError>>,
    ) -> Outcomes {
        let asked_ns = self.now_ns();
        let seen = change.await.map_err(|error| error.to_string());
        let outcome = |node: &NodeId| {
            let seen = seen.as_ref().map_err(|why| unsupported(fault.kind, why.clone()))?;
            let mut witness = FaultWitness::new(fault.kind, *node, asked_ns);
            let about = |involved: &[NodeId]| {
                involved.contains(node) || !involved.iter().any(|other| victims.contains(other))
            };
            let sights = seen.iter().filter(|(involved, _)| about(involved));
            witness.sights = sights.map(|(_, sight)| sight.clone()).collect();
            Ok(witness.judge())
        };
        victims.iter().map(|node| (*node, outcome(node))).collect()
    }

    /// Changes the network and returns the observations, each with the members that it concerns.
    async fn disturb(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Result<Seen, DriverError> {
        self.supports(fault.kind).map_err(|why| unsupported(fault.kind, why))?;
        let environment = self.environment()?;
        match fault.kind {
            kind if kind.is_of_store() => self.set_store(kind, nodes, true).await,
            FaultKind::Loss => self.lose(&environment, nodes, fault.settings.loss_percent).await,
            FaultKind::Bandwidth => {
                self.narrow(&environment, nodes, fault.settings.bandwidth_kbit).await
            }
            _ => {
                let cuts = cuts(fault.kind, nodes, &self.nodes());
                if cuts.is_empty() {
                    let why = "all nodes are targets, so no node is left on the other side";
                    return Err(unsupported(fault.kind, why.to_owned()));
                }
                self.split(&environment, Split { kind: fault.kind, victims: nodes.to_vec(), cuts })
                    .await
            }
        }
    }

    async fn set_store(
        &self,
        fault: FaultKind,
        nodes: &[NodeId],
        is_on: bool,
    ) -> Result<Seen, DriverError> {
        if fault == FaultKind::StoreShortRead {
            let seen = self.set_short_reads(nodes, is_on).await?;
            return Ok(Vec::from_iter(seen.map(|seen| (nodes.to_vec(), seen))));
        }
        let (environment, clock) = (self.environment()?, self.context().clock());
        let each = nodes.iter().map(|node| async {
            match self.context().abilities.kafka {
                Some(_) => self.set_remote_storage(*node, is_on).await,
                None => environment.store.set(fault, *node, is_on, clock).await,
            }
        });
        let seen = futures::future::try_join_all(each).await?;
        Ok(nodes.iter().map(|node| vec![*node]).zip(seen).collect())
    }

    async fn split(
        &self,
        environment: &Arc<FaultEnvironment>,
        split: Split,
    ) -> Result<Seen, DriverError> {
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

    async fn lose(
        &self,
        environment: &FaultEnvironment,
        nodes: &[NodeId],
        percent: u8,
    ) -> Result<Seen, DriverError> {
        let namespaces = environment.namespaces.clone().ok_or(DriverError::NotPrepared)?;
        let victims = nodes.to_vec();
        let (lost, again) = blocking(move || {
            let before = namespaces.retransmissions();
            namespaces.lose(&victims, percent)?;
            std::thread::sleep(COUNTING);
            Ok((namespaces.lost(), namespaces.retransmissions().saturating_sub(before)))
        })
        .await
        .map_err(about(NETWORK))?;
        let at_ns = self.now_ns();
        let what = "packets that the kernels of the victims dropped at random";
        let resent = "TCP segments that the nodes' kernels retransmitted since the fault";
        Ok(vec![
            (nodes.to_vec(), sight(what, "0", lost.to_string(), at_ns, lost > 0)),
            (nodes.to_vec(), sight(resent, "0", again.to_string(), at_ns, again > 0)),
        ])
    }

    async fn narrow(
        &self,
        environment: &FaultEnvironment,
        nodes: &[NodeId],
        kbit: u32,
    ) -> Result<Seen, DriverError> {
        if let Some(namespaces) = environment.namespaces.clone() {
            let victims = nodes.to_vec();
            let counts = blocking(move || {
                namespaces.shape(&victims, kbit)?;
                std::thread::sleep(COUNTING);
                let count = |node: &NodeId| (*node, namespaces.over_limit(*node));
                Ok(victims.iter().map(count).collect::<Vec<_>>())
            })
            .await
            .map_err(about(NETWORK))?;
            let at_ns = self.now_ns();
            let seen = counts.into_iter().map(|(node, count)| {
                let what = format!("packets of node {node} that the token bucket delayed");
                (vec![node], sight(what, "0", count.to_string(), at_ns, count > 0))
            });
            return Ok(seen.collect());
        }
        let proxy = environment.proxy.clone().ok_or(DriverError::NotPrepared)?;
        let before = bytes(&proxy, nodes);
        tokio::time::sleep(COUNTING).await;
        let free = bytes(&proxy, nodes).saturating_sub(before);
        proxy.limit(nodes, kbit);
        tokio::time::sleep(COUNTING).await;
        let narrow = bytes(&proxy, nodes).saturating_sub(before + free);
        let what = format!("bytes that the victims' links carried in {} ms", COUNTING.as_millis());
        let shows = narrow < free;
        let seen = sight(what, free.to_string(), narrow.to_string(), self.now_ns(), shows);
        Ok(vec![(nodes.to_vec(), seen)])
    }

    async fn mend(&self, fault: &FaultSpec, nodes: &[NodeId]) -> Result<Seen, DriverError> {
        if fault.kind.is_of_store() {
            return self.set_store(fault.kind, nodes, false).await;
        }
        let environment = self.environment()?;
        let victims = nodes.to_vec();
        match (fault.kind, environment.namespaces.clone(), &environment.proxy) {
            (FaultKind::Loss, Some(namespaces), _) => {
                blocking(move || namespaces.lose(&victims, 0)).await.map_err(about(NETWORK))?;
            }
            (FaultKind::Bandwidth, Some(namespaces), _) => {
                blocking(move || {
                    namespaces.unshape(&victims);
                    Ok(())
                })
                .await?;
            }
            (FaultKind::Bandwidth, None, Some(proxy)) => proxy.limit(nodes, 0),
            (FaultKind::Loss | FaultKind::Bandwidth, ..) => return Err(DriverError::NotPrepared),
            _ => return self.rejoin(&environment, fault.kind, nodes).await,
        }
        let to = |node: &NodeId| BlockedPath { from: Member::Clients, to: Member::Node(*node) };
        self.reconnect(&environment, &nodes.iter().map(to).collect()).await
    }

    /// Unblocks the paths of one partition, and tries the connections that no other partition blocks.
    async fn rejoin(
        &self,
        environment: &Arc<FaultEnvironment>,
        kind: FaultKind,
        victims: &[NodeId],
    ) -> Result<Seen, DriverError> {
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

fn bytes(proxy: &Proxy, nodes: &[NodeId]) -> u64 {
    let links = nodes.iter().filter_map(|node| proxy.of_clients(*node));
    links.map(|link| link.counts().bytes_out).sum()
}
