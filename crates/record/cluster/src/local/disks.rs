//! Changes a node's own disk, and witnesses the change with a synced write.

use super::{LocalProcesses, blocking};
use crate::driver_error::DriverError;
use crate::environment::{DISK, Disk};
use crate::error::about;
use crate::fault::{FaultObservation, sight};
use crate::node::NodeId;
use std::io;
use std::time::Duration;

/// How long a synced write took before and after a change of the disk, or why it failed.
#[derive(Debug)]
pub(crate) struct Writes {
    pub(crate) before: io::Result<Duration>,
    pub(crate) after: io::Result<Duration>,
}

impl Writes {
    /// Whether the second write failed for lack of space.
    pub(crate) fn ran_out_of_space(&self) -> bool {
        self.after.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::StorageFull)
    }
}

impl LocalProcesses {
    /// Changes a disk. The slowest of so many `tries` counts as the write after the change, and `shows` judges both writes.
    pub(crate) async fn break_disk(
        &self,
        node: NodeId,
        tries: u32,
        change: impl FnOnce(&Disk) -> io::Result<()> + Send + 'static,
        shows: impl FnOnce(&Writes) -> bool,
    ) -> Result<FaultObservation, DriverError> {
        let disk = self.environment()?.disk(node).ok_or(DriverError::NotPrepared)?;
        let writes = blocking(move || {
            let before = disk.probe();
            change(&disk)?;
            let mut after = disk.probe();
            for _ in 1..tries {
                let again = disk.probe();
                if again.as_ref().ok() > after.as_ref().ok() {
                    after = again;
                }
            }
            Ok(Writes { before, after })
        });
        let writes = writes.await.map_err(about(DISK))?;
        let (before, after) = (outcome(&writes.before), outcome(&writes.after));
        Ok(sight(a_write_to(node), before, after, self.now_ns(), shows(&writes)))
    }

    /// Undoes a change of a disk, and tries whether the disk takes a write again.
    pub(crate) async fn repair_disk(
        &self,
        node: NodeId,
        repair: impl FnOnce(&Disk) -> io::Result<()> + Send + 'static,
    ) -> Result<Vec<FaultObservation>, DriverError> {
        let disk = self.environment()?.disk(node).ok_or(DriverError::NotPrepared)?;
        let write = blocking(move || repair(&disk).map(|()| disk.probe()));
        let write = write.await.map_err(about(DISK))?;
        Ok(vec![self.seen(a_write_to(node), outcome(&write), write.is_ok())])
    }
}

fn a_write_to(node: NodeId) -> String {
    format!("a synced write of 64 KiB to the disk of node {node}")
}

fn outcome(outcome: &io::Result<Duration>) -> String {
    match outcome {
        Ok(took) => format!("done in {} ms", took.as_millis()),
        Err(error) => error.to_string(),
    }
}
