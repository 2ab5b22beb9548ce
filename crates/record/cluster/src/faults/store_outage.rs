//! The fault `store-outage`. A broker's complaint witnesses it, or the connections that the proxy closed.

use super::{Description, Fault, Needs, Odds, Victims, When};
use crate::driver_error::{DriverError, Outcomes};
use crate::environment::folders;
use crate::error::about;
use crate::fault::FaultType;
use crate::local::Seen;
use crate::proxy::StoreFailure;
use async_trait::async_trait;

pub(super) struct StoreOutage;

#[async_trait]
impl Fault for StoreOutage {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(60, 8).when(When::Later)),
            ..Description::new(FaultType::StoreOutage, Needs::AnyStore)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        set(victims, true).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        set(victims, false).await
    }
}

async fn set(victims: &Victims<'_>, is_out: bool) -> Outcomes {
    if victims.processes().is_ok_and(|all| all.context().abilities.kafka.is_some()) {
        victims.together(relink(victims, is_out)).await
    } else {
        victims.each(|node| victims.set_store_link(StoreFailure::Outage, node, is_out)).await
    }
}

/// Apache Kafka's remote storage is a folder, which each broker reaches through a symbolic link. A broker that leads no partition does
/// not use the storage, so the complaint of any one of the nodes witnesses the outage.
async fn relink(victims: &Victims<'_>, is_out: bool) -> Result<Seen, DriverError> {
    let (processes, nodes) = (victims.processes()?, victims.nodes);
    let logs = processes.logs_from_now(nodes);
    let dirs = Vec::from_iter(nodes.iter().map(|node| processes.context().node_dir(*node)));
    for dir in &dirs {
        folders::link_store(dir, !is_out).map_err(about("a node's remote storage"))?;
    }
    let what = "the remote storage".to_owned();
    let seen = if is_out {
        processes.complaint(&logs, what, "RemoteStorageException", || async { Ok(()) }).await?
    } else {
        let is_linked = dirs.iter().all(|dir| folders::reaches_store(dir));
        processes.seen(what, "linked again".to_owned(), is_linked)
    };
    Ok(vec![(nodes.to_vec(), seen)])
}
