//! A dynamic setting that Perjury gives one broker. It overrides the broker's properties file until it is deleted.

use crate::node::NodeId;
use crate::probe::{Connection, Origin, ProbeError, Security, SettingsOf};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use std::{fmt, io};
use tokio::time::Instant;

/// How long a broker may take to delete the setting and to report that.
const LIMIT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(100);

/// All that is needed to delete it again, except a login.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BrokerOverride {
    /// Where the broker listens.
    pub(crate) address: String,
    /// The id of its cluster. Another cluster may listen at the same address later.
    pub(crate) cluster_id: Option<String>,
    pub(crate) broker: NodeId,
    pub(crate) name: String,
    pub(crate) value: String,
    /// Whether a connection needs TLS or a login, which are not stored.
    pub(crate) is_secured: bool,
}

impl BrokerOverride {
    /// Deletes it, and returns whether it was still in force. A value that somebody else has set since is left alone.
    pub(crate) async fn delete(&self, security: &Security) -> Result<bool, ProbeError> {
        let deadline = Instant::now() + LIMIT;
        let mut broker = security.connect(&self.address, deadline).await?;
        let cluster_id = broker.metadata(Some(&[]), deadline).await?.cluster_id;
        if cluster_id != self.cluster_id || !self.is_in_force(&mut broker, deadline).await? {
            return Ok(false);
        }
        broker.unset(SettingsOf::Broker(self.broker), &self.name, deadline).await?;
        while self.is_in_force(&mut broker, deadline).await? {
            if Instant::now() >= deadline {
                return Err(ProbeError::timeout(&self.address, "the deletion of a setting"));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(true)
    }

    async fn is_in_force(
        &self,
        broker: &mut Connection,
        deadline: Instant,
    ) -> Result<bool, ProbeError> {
        let all = broker.settings(SettingsOf::Broker(self.broker), deadline).await?;
        Ok(all.get(&self.name) == Some(&(self.value.clone(), Origin::Dynamic)))
    }

    /// Deletes it for a run that was killed. Blocks.
    pub(crate) fn undo(&self) -> io::Result<bool> {
        let advice = |why: &dyn fmt::Display| {
            io::Error::other(format!("{why}; {}, and then the run's undo.jsonl", self.advice()))
        };
        if self.is_secured {
            return Err(advice(&"the login of the run is not stored"));
        }
        let delete = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(self.delete(&Security::default())).map_err(|error| advice(&error))
        };
        // The caller may be within a runtime, which cannot block on another.
        let deleted = std::thread::scope(|scope| scope.spawn(delete).join());
        deleted.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    /// How the user can delete it.
    pub(crate) fn advice(&self) -> String {
        let BrokerOverride { broker, name, .. } = self;
        format!(
            "delete the setting with `kafka-configs.sh --alter --entity-type brokers --entity-name {broker} --delete-config {name}`"
        )
    }
}

impl fmt::Display for BrokerOverride {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BrokerOverride { address, broker, name, value, .. } = self;
        write!(f, "{name}={value} was set on broker {broker} at {address}")
    }
}
