//! The fault `restart`. The kernel witnesses that the old process is gone, and the new one answers.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use async_trait::async_trait;

pub(super) struct Restart;

#[async_trait]
impl Fault for Restart {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Restart, Needs::Nothing)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Restart).await
    }

    async fn heal(&self, _victims: &Victims<'_>) -> Outcomes {
        // The node is already running again.
        Outcomes::new()
    }
}
