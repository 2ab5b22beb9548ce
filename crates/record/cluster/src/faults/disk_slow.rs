//! The fault `disk-slow`. A write that takes longer witnesses it.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::environment::Disk;
use crate::fault::FaultType;
use crate::local::Writes;
use async_trait::async_trait;
use std::time::Duration;

/// How often a write is tried, since a try may fall between two stops of the disk.
const TRIES: u32 = 4;

pub(super) struct DiskSlow;

#[async_trait]
impl Fault for DiskSlow {
    fn describe(&self) -> Description {
        Description {
            settings: &["delay-ms"],
            odds: Some(Odds::new(5, 3)),
            ..Description::new(FaultType::DiskSlow, Needs::OwnDisk)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let stop = Duration::from_millis(victims.settings.delay_ms.clamp(10, 5_000));
        let shows = move |writes: &Writes| match (&writes.before, &writes.after) {
            (Ok(before), Ok(after)) => *after >= stop / 2 && after > before,
            _ => false,
        };
        let slow = move |disk: &Disk| disk.slow(stop);
        victims
            .each(|node| async move {
                Ok(vec![victims.processes()?.break_disk(node, TRIES, slow, shows).await?])
            })
            .await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        let repair = |disk: &Disk| {
            disk.end_slowdown();
            Ok(())
        };
        victims
            .each(|node| async move { victims.processes()?.repair_disk(node, repair).await })
            .await
    }
}
