//! Waits for the event on which a fault fires.

use crate::cluster::Cluster;
use crate::events::Observation;
use crate::node::NodeId;
use crate::proxy::{ClientId, Hold};
use crate::trigger::Trigger;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An event that has come.
#[derive(Debug)]
pub struct Fired {
    /// The node that answered, was asked, was elected, left or joined the in-sync replicas, or is back.
    pub node: NodeId,
    /// The partition, if the event is about one.
    pub partition: Option<i32>,
    /// Keeps the requests of clients from the cluster until it is dropped, so that the event stays the last thing that happened.
    pub hold: Option<Arc<Hold>>,
}

impl Cluster {
    /// Waits for the next such event, which may never come. Elections and in-sync replicas are those of `topic`, and
    /// requests those of `client`, if one is named.
    pub async fn next(&self, trigger: Trigger, topic: &str, client: Option<ClientId>) -> Fired {
        if trigger.is_on_the_wire() {
            let Some(tripwire) = self.tripwire() else { return std::future::pending().await };
            let (node, hold) = tripwire.next(trigger, client).await;
            return Fired { node, partition: None, hold: Some(hold) };
        }
        let (mut notes, _alert) = (self.events(), self.alert.subscribe());
        let known = self.metadata().partitions.into_iter().filter(|one| one.topic == topic);
        let mut in_sync: BTreeMap<i32, Vec<i32>> =
            known.map(|one| (one.partition, one.isr.iter().map(|node| node.0).collect())).collect();
        while let Some(note) = notes.recv().await {
            let (node, partition) = match (trigger, note.seen) {
                (Trigger::Recovery, Observation::NodeUp {}) => (note.node, None),
                (Trigger::Election, Observation::Leader(change)) if change.topic == topic => {
                    (change.to.filter(|_| change.to != change.from), Some(change.partition))
                }
                (
                    Trigger::IsrShrink | Trigger::IsrGrow,
                    Observation::Isr { topic: of, partition, isr },
                ) if of == topic => {
                    let before =
                        in_sync.insert(partition, isr.clone()).unwrap_or_else(|| isr.clone());
                    let (with, without) =
                        if trigger == Trigger::IsrGrow { (isr, before) } else { (before, isr) };
                    (with.into_iter().find(|node| !without.contains(node)), Some(partition))
                }
                _ => continue,
            };
            if let Some(node) = node {
                return Fired { node: NodeId(node), partition, hold: None };
            }
        }
        std::future::pending().await
    }
}
