//! Captures the logs of brokers that Perjury did not start.

use super::{BROKERS_LIMIT, ExternalDriver};
use crate::driver_error::DriverError;
use crate::drivers::command::{self, Action, ExternalNode};
use crate::local::RunContext;
use crate::probe::{KafkaProbe, MetadataProbe};
use futures::FutureExt;
use std::time::Duration;
use tokio::task::JoinSet;

/// How often all topics are listed while logs are captured.
const LIST_EVERY: Duration = Duration::from_secs(10);

impl ExternalDriver {
    /// Lists all topics, so that the names of other people's can be taken out of the brokers' logs.
    async fn learn_other_topics(context: &RunContext, nodes: &[ExternalNode]) {
        let Some(own) = context.events.own_topics() else { return };
        let probe = KafkaProbe::secured(BROKERS_LIMIT, context.probe.security());
        for node in nodes {
            if let Ok(mut metadata) = probe.metadata(&node.address).await {
                return own.narrow(&mut metadata);
            }
        }
    }

    /// Begins to capture the log of each node that has a container or a command for it.
    pub(super) async fn follow_logs(&self) -> Result<(), DriverError> {
        let has_command = self.nodes.iter().any(|node| node.commands.get(Action::Logs).is_ok());
        let journal = has_command.then(|| self.open_journal()).transpose()?;
        let mut followers = JoinSet::new();
        if has_command || self.containers.is_some() {
            let (context, nodes) = (self.context.clone(), self.nodes.clone());
            Self::learn_other_topics(&context, &nodes).await;
            followers.spawn(async move {
                loop {
                    tokio::time::sleep(LIST_EVERY).await;
                    Self::learn_other_topics(&context, &nodes).await;
                }
            });
        }
        for node in &self.nodes {
            let (id, capture) = (node.id, self.captures[&node.id].clone());
            let following = match &self.containers {
                Some(containers) => containers.follow(id, capture).map(FutureExt::boxed),
                None => journal
                    .clone()
                    .map(|journal| command::follow(node.clone(), capture, journal).boxed()),
            };
            let Some(following) = following else { continue };
            followers.spawn(async move {
                if let Err(error) = following.await {
                    tracing::warn!(%error, "cannot capture the log of node {id}");
                }
            });
        }
        *self.followers.lock() = followers;
        Ok(())
    }
}
