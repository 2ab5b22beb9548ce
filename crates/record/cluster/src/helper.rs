//! A program that works for a driver, such as Compose or a layout's `logs`: no node, but no more allowed to stay behind than one.

use crate::identity::ProcessIdentity;
use crate::process::without_forks;
use crate::signal::{self, ProcessSignal};
use crate::undo::{UndoAction, UndoJournal};
use std::io;
use std::process::Stdio;
use std::sync::Arc;
use tokio::process::{Child, Command};

/// Dropping it kills the process and its group.
#[derive(Debug)]
pub(crate) struct Helper {
    pub(crate) child: Child,
    process: ProcessIdentity,
    journal: Arc<UndoJournal>,
    seq: u64,
}

impl Helper {
    /// Starts a command with both of its output streams piped.
    pub(crate) fn start(command: &mut Command, journal: &Arc<UndoJournal>) -> io::Result<Helper> {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = without_forks(|| command.process_group(0).kill_on_drop(true).spawn())?;
        let process = child.id().and_then(ProcessIdentity::of_child);
        let process =
            process.ok_or_else(|| io::Error::other("the system does not describe the process"))?;
        let seq = journal.record(UndoAction::Started { process }, None)?;
        Ok(Helper { child, process, journal: Arc::clone(journal), seq })
    }
}

impl Drop for Helper {
    fn drop(&mut self) {
        let ended = signal::send(self.process, ProcessSignal::Kill).and_then(|_| {
            signal::kill_group_remnants(self.process);
            self.journal.undone(self.seq)
        });
        if let Err(error) = ended {
            tracing::error!(%error, "a process may be left over");
        }
    }
}
