//! The addresses, data folders and environment of the nodes of [`LocalProcesses`].

use super::LocalProcesses;
use super::inject::blocking;
use crate::driver_error::DriverError;
use crate::environment::{FaultEnvironment, PROXY};
use crate::error::about;
use crate::fault::FaultType;
use crate::node::NodeId;
use crate::undo::UndoJournal;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

impl LocalProcesses {
    pub(crate) async fn set_up(
        &self,
        journal: &Arc<UndoJournal>,
    ) -> Result<Arc<FaultEnvironment>, DriverError> {
        let context = self.context();
        let nodes: Vec<(NodeId, PathBuf)> =
            self.nodes().into_iter().map(|node| (node, context.node_dir(node))).collect();
        let (placement, abilities) = (context.placement, context.abilities);
        let (proxy, journal) = (context.proxy(), Arc::clone(journal));
        let environment = blocking(move || {
            FaultEnvironment::set_up(placement, abilities, &nodes, proxy, &journal)
        });
        Ok(Arc::new(environment.await?))
    }

    pub(crate) fn environment(&self) -> Result<Arc<FaultEnvironment>, DriverError> {
        self.current_environment().ok_or(DriverError::NotPrepared)
    }

    /// Refuses a pause without a guard, since a stopped process that nobody watches would outlive a crash of this one.
    pub(crate) fn may_signal(&self, fault: FaultType) -> Result<(), String> {
        if fault == FaultType::Pause && self.context().guard.is_none() {
            return Err("there is no guard process to stop it after a crash".to_owned());
        }
        Ok(())
    }

    /// The address that a node has to bind its listeners to: its own if it runs in a namespace, else 127.0.0.1. Known after
    /// [`LocalProcesses::arm`].
    #[must_use]
    pub fn bind_address(&self, node: NodeId) -> IpAddr {
        let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
        self.current_environment().map_or(loopback, |environment| environment.bind_address(node))
    }

    /// Whether every node has its own port space, so that no free ports need to be found.
    #[must_use]
    pub fn has_own_ports(&self) -> bool {
        self.context().placement.namespaces
    }

    /// The address at which node `from` reaches a listener of node `to`: the listener's own, or that of the proxy link in
    /// front of it. Must be called within a tokio runtime, after [`LocalProcesses::arm`].
    ///
    /// # Errors
    /// [`DriverError::System`] when no port is available.
    pub fn peer_address(
        &self,
        from: NodeId,
        to: NodeId,
        listener: SocketAddr,
    ) -> Result<SocketAddr, DriverError> {
        let environment = self.current_environment();
        let proxy = environment.as_ref().and_then(|environment| environment.proxy.as_ref());
        let is_between =
            self.context().placement.has_proxy_between_nodes() && !self.has_own_ports();
        match proxy.filter(|_| from != to && is_between) {
            Some(proxy) => Ok(proxy.peer_link(from, to, listener).map_err(about(PROXY))?),
            None => Ok(listener),
        }
    }

    /// Where a node's data belongs: on its own disk where it has one, else in `data` of its folder.
    /// The folder need not exist.
    #[must_use]
    pub fn data_dir(&self, node: NodeId) -> PathBuf {
        let own = self.current_environment().and_then(|environment| environment.data_dir(node));
        own.unwrap_or_else(|| self.context().node_dir(node).join("data"))
    }

    /// Sets where a node listens for clients (`host:port`), and puts the proxy in front of it if there is one. Must be
    /// called within a tokio runtime.
    pub fn set_address(&self, node: NodeId, address: String) {
        let environment = self.current_environment();
        let proxy = environment.as_ref().and_then(|environment| environment.proxy.as_ref());
        if let (Some(proxy), Ok(listener)) = (proxy, address.parse())
            && let Err(error) = proxy.client_link(node, listener)
        {
            tracing::error!(%node, %error, "the node has no link, its clients reach it directly");
        }
        self.note_address(node, address);
    }

    /// Where clients reach a node: `host:port`.
    #[must_use]
    pub fn address(&self, node: NodeId) -> Option<String> {
        let environment = self.current_environment();
        let proxy = environment.as_ref().and_then(|environment| environment.proxy.as_ref());
        match proxy.and_then(|proxy| proxy.of_clients(node)) {
            Some(link) => Some(link.address().to_string()),
            None => self.direct_address(node),
        }
    }

    /// The proxy in front of the nodes, if any.
    #[must_use]
    pub fn proxy(&self) -> Option<Arc<crate::proxy::Proxy>> {
        self.current_environment()?.proxy.clone()
    }

    /// The namespaces of the nodes, if any.
    #[must_use]
    pub fn namespaces(&self) -> Option<Arc<crate::net::Namespaces>> {
        self.current_environment()?.namespaces.clone()
    }
}
