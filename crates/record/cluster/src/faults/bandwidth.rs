//! The fault `bandwidth`. The packets that had to wait witness it, or the bytes that the proxy carried.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::{DriverError, Outcomes};
use crate::environment::NETWORK;
use crate::error::about;
use crate::fault::{FaultType, sight};
use crate::local::{COUNTING, Seen, blocking};
use crate::node::NodeId;
use crate::proxy::Proxy;
use async_trait::async_trait;

pub(super) struct Bandwidth;

#[async_trait]
impl Fault for Bandwidth {
    fn describe(&self) -> Description {
        Description {
            settings: &["bandwidth-kbit"],
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Bandwidth, Needs::PeerLinks)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.together(limit(victims)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.together(lift_limit(victims)).await
    }
}

async fn limit(victims: &Victims<'_>) -> Result<Seen, DriverError> {
    let (processes, nodes, kbit) =
        (victims.processes()?, victims.nodes, victims.settings.bandwidth_kbit);
    if let Some(namespaces) = processes.namespaces() {
        let targets = nodes.to_vec();
        let counts = blocking(move || {
            namespaces.shape(&targets, kbit)?;
            std::thread::sleep(COUNTING);
            let count = |node: &NodeId| (*node, namespaces.over_limit(*node));
            Ok(targets.iter().map(count).collect::<Vec<_>>())
        })
        .await
        .map_err(about(NETWORK))?;
        let at_ns = victims.now_ns();
        let seen = counts.into_iter().map(|(node, count)| {
            let what = format!("packets of node {node} that the token bucket delayed");
            (vec![node], sight(what, "0", count.to_string(), at_ns, count > 0))
        });
        return Ok(seen.collect());
    }
    let proxy = processes.proxy().ok_or(DriverError::NotPrepared)?;
    let before = bytes(&proxy, nodes);
    tokio::time::sleep(COUNTING).await;
    let free = bytes(&proxy, nodes).saturating_sub(before);
    proxy.limit(nodes, kbit);
    tokio::time::sleep(COUNTING).await;
    let narrow = bytes(&proxy, nodes).saturating_sub(before + free);
    let what = format!("bytes that the victims' links carried in {} ms", COUNTING.as_millis());
    let shows = narrow < free;
    let seen = sight(what, free.to_string(), narrow.to_string(), victims.now_ns(), shows);
    Ok(vec![(nodes.to_vec(), seen)])
}

async fn lift_limit(victims: &Victims<'_>) -> Result<Seen, DriverError> {
    let (processes, targets) = (victims.processes()?, victims.nodes.to_vec());
    if let Some(namespaces) = processes.namespaces() {
        blocking(move || {
            namespaces.unshape(&targets);
            Ok(())
        })
        .await?;
    } else {
        processes.proxy().ok_or(DriverError::NotPrepared)?.limit(&targets, 0);
    }
    processes.reach_from_clients(victims.nodes).await
}

fn bytes(proxy: &Proxy, nodes: &[NodeId]) -> u64 {
    let links = nodes.iter().filter_map(|node| proxy.of_clients(*node));
    links.map(|link| link.counts().bytes_out).sum()
}
