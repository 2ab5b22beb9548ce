//! The fault `loss`. The kernel's counts of dropped and retransmitted packets witness it.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::{DriverError, Outcomes};
use crate::environment::NETWORK;
use crate::error::about;
use crate::fault::{FaultType, sight};
use crate::local::{COUNTING, Seen, blocking};
use async_trait::async_trait;

pub(super) struct Loss;

#[async_trait]
impl Fault for Loss {
    fn describe(&self) -> Description {
        Description {
            settings: &["loss-percent"],
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Loss, Needs::Namespaces)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.together(lose(victims)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.together(stop_losing(victims)).await
    }
}

async fn lose(victims: &Victims<'_>) -> Result<Seen, DriverError> {
    let (nodes, percent) = (victims.nodes, victims.settings.loss_percent);
    let namespaces = victims.processes()?.namespaces().ok_or(DriverError::NotPrepared)?;
    let targets = nodes.to_vec();
    let (lost, again) = blocking(move || {
        let before = namespaces.retransmissions();
        namespaces.lose(&targets, percent)?;
        std::thread::sleep(COUNTING);
        Ok((namespaces.lost(), namespaces.retransmissions().saturating_sub(before)))
    })
    .await
    .map_err(about(NETWORK))?;
    let at_ns = victims.now_ns();
    let what = "packets that the kernels of the victims dropped at random";
    let resent = "TCP segments that the nodes' kernels retransmitted since the fault";
    Ok(vec![
        (nodes.to_vec(), sight(what, "0", lost.to_string(), at_ns, lost > 0)),
        (nodes.to_vec(), sight(resent, "0", again.to_string(), at_ns, again > 0)),
    ])
}

async fn stop_losing(victims: &Victims<'_>) -> Result<Seen, DriverError> {
    let (processes, targets) = (victims.processes()?, victims.nodes.to_vec());
    let namespaces = processes.namespaces().ok_or(DriverError::NotPrepared)?;
    blocking(move || namespaces.lose(&targets, 0)).await.map_err(about(NETWORK))?;
    processes.reach_from_clients(victims.nodes).await
}
