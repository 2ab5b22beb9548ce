//! Forms a cluster and reports the progress of each node.

use crate::console::Console;
use perjury_cluster::{Cluster, Formation, FormationError, Observation};
use perjury_history::note::NodeProgress;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// How often progress is printed at most.
const PRINT_EVERY: Duration = Duration::from_millis(1_900);
/// A cluster that may take longer than this gets its first report at once. The others have mostly formed before theirs.
const QUICK: Duration = Duration::from_secs(30);

/// Forms a cluster, and reports what each node is waiting for when that changes.
///
/// # Errors
/// As [`Cluster::form`].
pub async fn form(
    cluster: &Cluster,
    limit: Duration,
    console: &dyn Console,
) -> Result<Formation, Box<FormationError>> {
    let mut events = cluster.events();
    let forming = cluster.form(limit);
    tokio::pin!(forming);
    let mut printed =
        (limit <= QUICK || cluster.driver().local_nodes().is_none()).then(Instant::now);
    let mut said = BTreeMap::new();
    loop {
        tokio::select! {
            biased;
            outcome = &mut forming => return outcome,
            Some(event) = events.recv() => {
                let Observation::FormationProgress { ms, nodes } = event.seen else {
                    continue;
                };
                if printed.is_none_or(|at| at.elapsed() >= PRINT_EVERY) {
                    printed = Some(Instant::now());
                    for node in &nodes {
                        let now = line(node);
                        if said.insert(node.node, now.clone()).as_ref() != Some(&now) {
                            console.print(&format!("{ms:>7} ms  {now}"));
                        }
                    }
                }
            }
        }
    }
}

/// The progress of a node, in one line.
#[must_use]
pub fn line(node: &NodeProgress) -> String {
    let mut parts = vec![format!("broker {}", node.node)];
    // The nodes of a cluster that Perjury did not start have no known process.
    parts.extend(node.process.map(|process| format!("pid {}", process.pid)));
    parts.push(if node.accepts { "Kafka port accepts" } else { "Kafka port closed" }.to_owned());
    if !node.listening.is_empty() {
        let ports: Vec<_> = node.listening.iter().map(ToString::to_string).collect();
        parts.push(format!("listens on {}", ports.join(" ")));
    }
    if let Some(peers) = node.peers {
        parts.push(format!("{peers} peers connected"));
    }
    if let Some(brokers) = &node.brokers {
        let controller = node.controller.map_or("none".to_owned(), |id| id.to_string());
        parts.push(format!("{} brokers known, controller {controller}", brokers.len()));
    }
    format!("{}: has yet to {}", parts.join(", "), node.waiting_for)
        .replace(": has yet to be ready", ": ready")
}
