//! Kills a node and damages its files.

use super::LocalProcesses;
use crate::driver_error::DriverError;
use crate::error::about;
use crate::fault::{FaultObservation, FaultType};
use crate::node::NodeId;
use crate::witness::FaultWitness;
use std::io;
use std::path::PathBuf;

/// The files of a node whose process has ended.
#[derive(Debug)]
pub(crate) struct NodeFiles {
    pub(crate) data: PathBuf,
    /// A new folder for copies of the files before their damage.
    pub(crate) originals: PathBuf,
    /// The time on the run's clock.
    pub(crate) at_ns: u64,
}

impl LocalProcesses {
    /// Kills a node, and lets `damage` change its files and say what shows that.
    pub(crate) async fn kill_and_damage(
        &self,
        kind: FaultType,
        node: NodeId,
        damage: impl FnOnce(&NodeFiles) -> io::Result<Vec<FaultObservation>> + Send + 'static,
    ) -> Result<FaultWitness, DriverError> {
        let environment = self.environment()?;
        let mut witness = self.control(FaultType::Kill, node, None).await?;
        witness.fault = kind;
        let originals = {
            let mut damages = environment.damages.lock();
            *damages += 1;
            self.context().node_dir(node).join(format!("originals-{}", *damages))
        };
        let files = NodeFiles { data: self.data_dir(node), originals, at_ns: self.now_ns() };
        witness.sights =
            blocking(move || damage(&files)).await.map_err(about("a node's log files"))?;
        Ok(witness.judge())
    }

    pub(crate) async fn kill_if_running(&self, node: NodeId) -> Result<(), DriverError> {
        match self.control(FaultType::Kill, node, None).await {
            Ok(_) | Err(DriverError::NotRunning(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Runs something that blocks on a thread of its own.
pub(crate) async fn blocking<T: Send + 'static>(
    f: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let ended = tokio::task::spawn_blocking(f).await;
    ended.unwrap_or_else(|_| Err(io::Error::other("a helper thread panicked")))
}
