//! Waits for a broker to log a complaint. Only that witnesses a fault of its storage, since a fault that it never met has tested nothing.

use super::LocalProcesses;
use crate::fault::FaultObservation;
use crate::node::NodeId;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;

/// How long a broker may take to meet the fault. An idle one notices a lost directory with its next checkpoint, every 5 s.
const OPPORTUNITY: Duration = Duration::from_secs(7);
const POLL: Duration = Duration::from_millis(100);

impl LocalProcesses {
    /// An observation of the present, without an earlier one to compare it with.
    pub(crate) fn seen(&self, what: String, after: String, shows: bool) -> FaultObservation {
        FaultObservation { what, before: None, after, at_ns: self.now_ns(), shows }
    }

    /// What these nodes log from now on.
    pub(crate) fn logs_from_now(&self, nodes: &[NodeId]) -> Logs {
        let of = |node: &NodeId| {
            let file = self.context().node_dir(*node).join("stdout.log");
            (*node, file.metadata().map_or(0, |meta| meta.len()), file)
        };
        Logs(nodes.iter().map(of).collect())
    }

    /// Waits for one of the nodes to log these words, and calls `meanwhile` after each look.
    pub(crate) async fn complaint<T: Future<Output = io::Result<()>>>(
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
pub(crate) struct Logs(Vec<(NodeId, u64, PathBuf)>);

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
