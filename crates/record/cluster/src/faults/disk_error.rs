//! The fault `disk-error`. A write that fails witnesses it. Audits leave it out, since it would excuse a loss.

use super::{Description, Fault, Needs, Victims};
use crate::driver_error::Outcomes;
use crate::environment::Disk;
use crate::fault::FaultType;
use crate::local::Writes;
use async_trait::async_trait;

pub(super) struct DiskError;

#[async_trait]
impl Fault for DiskError {
    fn describe(&self) -> Description {
        Description::new(FaultType::DiskError, Needs::OwnDisk)
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let shows = |writes: &Writes| {
            writes.before.is_ok() && writes.after.is_err() && !writes.ran_out_of_space()
        };
        victims
            .each(|node| async move {
                Ok(vec![victims.processes()?.break_disk(node, 1, Disk::fail, shows).await?])
            })
            .await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        let repair = |node| async move {
            let processes = victims.processes()?;
            // A file system that has failed can be mounted again only when nobody uses it.
            processes.kill_if_running(node).await?;
            processes.repair_disk(node, Disk::repair).await
        };
        victims.each(repair).await
    }
}
