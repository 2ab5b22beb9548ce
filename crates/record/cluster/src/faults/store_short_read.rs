//! The fault `store-short-read`. A broker's complaint witnesses it. It imitates the trigger of KAFKA-15511, so audits do not draw it.

use super::{Description, Fault, Needs, Odds, Victims, When};
use crate::driver_error::{DriverError, Outcomes};
use crate::environment::short_reads;
use crate::error::about;
use crate::fault::FaultType;
use crate::local::{Seen, blocking};
use crate::targets::Target;
use async_trait::async_trait;

pub(super) struct StoreShortRead;

#[async_trait]
impl Fault for StoreShortRead {
    fn describe(&self) -> Description {
        Description {
            target: Some(Target::All),
            odds: Some(Odds::new(60, 8).when(When::Named)),
            ..Description::new(FaultType::StoreShortRead, Needs::RemoteStorage)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.together(set(victims, true)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.together(set(victims, false)).await
    }
}

/// The storage is shared, so any of the nodes may be the one that reads from it.
async fn set(victims: &Victims<'_>, is_on: bool) -> Result<Seen, DriverError> {
    let (processes, nodes) = (victims.processes()?, victims.nodes);
    let Some(dir) = nodes.first().map(|node| processes.context().node_dir(*node)) else {
        return Ok(Seen::new());
    };
    let (what, logs) =
        ("the indexes in the remote storage".to_owned(), processes.logs_from_now(nodes));
    let seen = if is_on {
        // Brokers keep the indexes that they have read, so only new segments are sure to be met.
        let shorten = || {
            let dir = dir.clone();
            blocking(move || short_reads::shorten(&dir))
        };
        processes.complaint(&logs, what, "CorruptIndexException", shorten).await
    } else {
        let restored = blocking(move || short_reads::restore(&dir)).await;
        restored.map(|count| processes.seen(what, format!("{count} restored"), true))
    };
    Ok(vec![(nodes.to_vec(), seen.map_err(about("a node's remote storage"))?)])
}
