//! The faults of a Kafka broker's remote storage and log directories. Only its own complaint witnesses them, since a fault that it never
//! met has tested nothing.

use super::LocalProcesses;
use crate::driver::DriverError;
use crate::environment::folders;
use crate::error::about;
use crate::fault::{FaultKind, FaultObservation};
use crate::node::NodeId;
use std::io::{Read, Seek, SeekFrom};
use std::time::Duration;
use tokio::time::Instant;

/// How long a broker may take to meet the fault. An idle one notices a lost directory with its next checkpoint, every 5 s.
const OPPORTUNITY: Duration = Duration::from_secs(7);
const POLL: Duration = Duration::from_millis(100);
const STORE: &str = "a node's remote storage";
const LOG_DIR: &str = "a node's log directory";

impl LocalProcesses {
    pub(super) async fn set_remote_storage(
        &self,
        node: NodeId,
        is_out: bool,
    ) -> Result<FaultObservation, DriverError> {
        let (dir, since) = (self.context().node_dir(node), self.logged_bytes(node));
        folders::link_store(&dir, !is_out).map_err(about(STORE))?;
        let what = format!("the remote storage of node {node}");
        Ok(if is_out {
            self.complaint(node, since, what, "RemoteStorageException").await
        } else {
            self.seen(what, "linked again".to_owned(), folders::reaches_store(&dir))
        })
    }

    pub(super) async fn fail_log_dir(
        &self,
        node: NodeId,
        pick: u64,
    ) -> Result<FaultObservation, DriverError> {
        let since = self.logged_bytes(node);
        let dir = folders::hide_log_dir(&self.data_dir(node), pick).map_err(about(LOG_DIR))?;
        let what = dir.display().to_string();
        Ok(self.complaint(node, since, what, "Stopping serving replicas in dir").await)
    }

    /// A broker uses a failed directory again only after a restart (KIP-112), so this ends it.
    pub(super) async fn restore_log_dirs(
        &self,
        node: NodeId,
    ) -> Result<FaultObservation, DriverError> {
        match self.control(FaultKind::Kill, node, None).await {
            Ok(_) | Err(DriverError::NotRunning(_)) => {}
            Err(error) => return Err(error),
        }
        let count = folders::restore_log_dirs(&self.data_dir(node)).map_err(about(LOG_DIR))?;
        Ok(self.seen(
            format!("the log directories of node {node}"),
            format!("{count} restored"),
            count > 0,
        ))
    }

    fn seen(&self, what: String, after: String, shows: bool) -> FaultObservation {
        FaultObservation { what, before: None, after, at_ns: self.now_ns(), shows }
    }

    fn log_of(&self, node: NodeId) -> std::path::PathBuf {
        self.context().node_dir(node).join("stdout.log")
    }

    fn logged_bytes(&self, node: NodeId) -> u64 {
        self.log_of(node).metadata().map_or(0, |meta| meta.len())
    }

    /// Waits for the node to log these words after the byte `since`.
    async fn complaint(
        &self,
        node: NodeId,
        since: u64,
        what: String,
        words: &str,
    ) -> FaultObservation {
        let has_logged = || {
            let (mut log, mut new) = (std::fs::File::open(self.log_of(node))?, Vec::new());
            log.seek(SeekFrom::Start(since))?;
            log.read_to_end(&mut new)?;
            std::io::Result::Ok(String::from_utf8_lossy(&new).contains(words))
        };
        let deadline = Instant::now() + OPPORTUNITY;
        while Instant::now() < deadline {
            if has_logged().unwrap_or(false) {
                return self.seen(what, format!("the node logged \"{words}\""), true);
            }
            tokio::time::sleep(POLL).await;
        }
        self.seen(what, format!("the node did not log \"{words}\""), false)
    }
}
