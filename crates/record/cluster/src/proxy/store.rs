//! The links between nodes and their external store, such as S3 or a database, and the faults of those links.

use super::faults::{OPPORTUNITY, POLL};
use super::link::{Link, LinkCounts, Upstream};
use crate::clock::Clock;
use crate::driver_error::DriverError;
use crate::fault::{FaultObservation, sight};
use crate::node::NodeId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

/// How the link to a store fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StoreFailure {
    /// Its connections are closed.
    Outage,
    /// The store's responses are held back.
    Stall,
}

/// One link for each node, so that a fault can hit some nodes and spare others. They carry bytes, whatever the protocol.
#[derive(Debug, Default)]
pub(crate) struct StoreLinks(Mutex<BTreeMap<NodeId, Arc<Link>>>);

impl StoreLinks {
    /// The address at which a node reaches the store at `host:port`.
    pub(crate) fn open(&self, node: NodeId, store: &str) -> io::Result<SocketAddr> {
        let link = Link::open(
            0,
            Upstream { address: store.to_owned(), tls: None },
            true,
            Arc::default(),
            None,
        )?;
        let address = link.address();
        self.0.lock().insert(node, Arc::new(link));
        Ok(address)
    }

    /// Begins or ends a fault. Only the node's own traffic witnesses that, since a fault that it never met has tested nothing.
    pub(crate) async fn set(
        &self,
        fault: StoreFailure,
        node: NodeId,
        is_on: bool,
        clock: Clock,
    ) -> Result<FaultObservation, DriverError> {
        let link = self.0.lock().get(&node).cloned().ok_or(DriverError::NotPrepared)?;
        let (before, is_outage) = (link.counts(), fault == StoreFailure::Outage);
        link.change_conditions(|all| {
            if is_outage { all.is_closed = is_on } else { all.hold_down = is_on }
        });
        let shows = |now: LinkCounts| match (is_on, is_outage) {
            (true, true) => now.closed > before.closed,
            (true, false) => now.down_in - before.down_in > now.down_out - before.down_out,
            (false, _) => now.down_out > before.down_out,
        };
        let deadline = Instant::now() + OPPORTUNITY;
        while !shows(link.counts()) && Instant::now() < deadline {
            tokio::time::sleep(POLL).await;
        }
        let text = |counts: LinkCounts| {
            format!(
                "{} of {} reads from the store forwarded, {} connections closed",
                counts.down_out, counts.down_in, counts.closed
            )
        };
        let (what, after) = (format!("the link between node {node} and its store"), link.counts());
        Ok(sight(what, text(before), text(after), clock.now_ns(), shows(after)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    #[tokio::test]
    async fn a_stall_holds_responses_and_an_outage_closes_connections() {
        let store = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (links, node, clock) =
            (StoreLinks::default(), NodeId(1), Clock::starting_at(Instant::now()));
        let address = links.open(node, &store.local_addr().unwrap().to_string()).unwrap();
        let set = async |fault, is_on| links.set(fault, node, is_on, clock).await.unwrap().shows;
        assert!(!set(StoreFailure::Outage, true).await, "the node has not met it");
        assert!(TcpStream::connect(address).await.unwrap().read_u8().await.is_err());
        set(StoreFailure::Outage, false).await;

        let mut broker = TcpStream::connect(address).await.unwrap();
        let (mut served, _) = store.accept().await.unwrap();
        let exchange = async {
            broker.write_u8(1).await.unwrap();
            assert_eq!(served.read_u8().await.unwrap(), 1);
            served.write_u8(2).await.unwrap();
        };
        assert!(tokio::join!(biased; set(StoreFailure::Stall, true), exchange).0);
        assert!(tokio::time::timeout(10 * POLL, broker.read_u8()).await.is_err());
        assert!(set(StoreFailure::Stall, false).await);
        assert_eq!(broker.read_u8().await.unwrap(), 2);

        assert!(set(StoreFailure::Outage, true).await);
        assert!(broker.read_u8().await.is_err() && served.read_u8().await.is_err());
    }
}
