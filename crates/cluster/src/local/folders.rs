//! The faults of a Kafka broker's remote storage and log directories. Only its own complaint witnesses them, since a fault that it never
//! met has tested nothing.

use super::LocalProcesses;
use super::inject::blocking;
use crate::driver::DriverError;
use crate::environment::{folders, short_reads};
use crate::error::about;
use crate::fault::FaultObservation;
use crate::node::NodeId;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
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
        let (dir, logs) = (self.context().node_dir(node), self.logs_from_now(&[node]));
        folders::link_store(&dir, !is_out).map_err(about(STORE))?;
        let what = format!("the remote storage of node {node}");
        Ok(if is_out {
            self.complaint(&logs, what, "RemoteStorageException", || async { Ok(()) }).await?
        } else {
            self.seen(what, "linked again".to_owned(), folders::reaches_store(&dir))
        })
    }

    /// The storage is shared, so any of the nodes may be the one that reads from it.
    pub(super) async fn set_short_reads(
        &self,
        nodes: &[NodeId],
        is_on: bool,
    ) -> Result<Option<FaultObservation>, DriverError> {
        let Some(dir) = nodes.first().map(|node| self.context().node_dir(*node)) else {
            return Ok(None);
        };
        let (what, logs) =
            ("the indexes in the remote storage".to_owned(), self.logs_from_now(nodes));
        let seen = if is_on {
            // Brokers keep the indexes that they have read, so only new segments are sure to be met.
            let shorten = || {
                let dir = dir.clone();
                blocking(move || short_reads::shorten(&dir))
            };
            self.complaint(&logs, what, "CorruptIndexException", shorten).await
        } else {
            blocking(move || short_reads::restore(&dir))
                .await
                .map(|count| self.seen(what, format!("{count} restored"), true))
        };
        Ok(Some(seen.map_err(about(STORE))?))
    }

    pub(super) async fn fail_log_dir(
        &self,
        node: NodeId,
        pick: u64,
    ) -> Result<FaultObservation, DriverError> {
        let logs = self.logs_from_now(&[node]);
        let dir = folders::hide_log_dir(&self.data_dir(node), pick).map_err(about(LOG_DIR))?;
        let what = dir.display().to_string();
        Ok(self
            .complaint(&logs, what, "Stopping serving replicas in dir", || async { Ok(()) })
            .await?)
    }

    /// A broker uses a failed directory again only after a restart (KIP-112), so this ends it.
    pub(super) async fn restore_log_dirs(
        &self,
        node: NodeId,
    ) -> Result<FaultObservation, DriverError> {
        self.kill_if_running(node).await?;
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

    /// What these nodes log from now on.
    fn logs_from_now(&self, nodes: &[NodeId]) -> Logs {
        let of = |node: &NodeId| {
            let file = self.context().node_dir(*node).join("stdout.log");
            (*node, file.metadata().map_or(0, |meta| meta.len()), file)
        };
        Logs(nodes.iter().map(of).collect())
    }

    /// Waits for one of the nodes to log these words, and calls `meanwhile` after each look.
    async fn complaint<T: Future<Output = io::Result<()>>>(
        &self,
        logs: &Logs,
        what: String,
        words: &str,
        meanwhile: impl Fn() -> T,
    ) -> io::Result<FaultObservation> {
        let deadline = Instant::now() + OPPORTUNITY;
        while Instant::now() < deadline {
            if let Some(node) = logs.first_with(words) {
                return Ok(self.seen(what, format!("node {node} logged \"{words}\""), true));
            }
            tokio::time::sleep(POLL).await;
            meanwhile().await?;
        }
        Ok(self.seen(what, format!("no node logged \"{words}\""), false))
    }
}

/// The logs of nodes, each from a byte on.
struct Logs(Vec<(NodeId, u64, PathBuf)>);

impl Logs {
    fn first_with(&self, words: &str) -> Option<NodeId> {
        let has_them = |file: &PathBuf, since: u64| {
            let (mut log, mut new) = (std::fs::File::open(file)?, Vec::new());
            log.seek(SeekFrom::Start(since))?;
            log.read_to_end(&mut new)?;
            io::Result::Ok(String::from_utf8_lossy(&new).contains(words))
        };
        let found = self.0.iter().find(|(_, since, file)| has_them(file, *since).unwrap_or(false));
        found.map(|(node, ..)| *node)
    }
}
