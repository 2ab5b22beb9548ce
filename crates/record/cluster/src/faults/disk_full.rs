//! The fault `disk-full`. A write that finds no space witnesses it, and so do the free bytes.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::{DriverError, Outcomes};
use crate::environment::Disk;
use crate::fault::{FaultObservation, FaultType, sight};
use crate::local::Writes;
use crate::node::NodeId;
use async_trait::async_trait;

pub(super) struct DiskFull;

#[async_trait]
impl Fault for DiskFull {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(5, 3)),
            ..Description::new(FaultType::DiskFull, Needs::OwnDisk)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.each(|node| fill(victims, node)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims
            .each(|node| async move { victims.processes()?.repair_disk(node, Disk::drain).await })
            .await
    }
}

async fn fill(victims: &Victims<'_>, node: NodeId) -> Result<Vec<FaultObservation>, DriverError> {
    let processes = victims.processes()?;
    let disk = processes.environment()?.disk(node).ok_or(DriverError::NotPrepared)?;
    let before = disk.free_bytes();
    let shows = |writes: &Writes| writes.before.is_ok() && writes.ran_out_of_space();
    let write = processes.break_disk(node, 1, Disk::fill, shows).await?;
    let after = disk.free_bytes();
    let what = format!("free bytes on the disk of node {node} (statvfs)");
    let is_full = after < before && after < 64 * 1024;
    Ok(vec![write, sight(what, before.to_string(), after.to_string(), victims.now_ns(), is_full)])
}
