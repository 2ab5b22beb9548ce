//! The fault `pause`. The kernel witnesses that every thread is stopped, and the node answers no request.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use async_trait::async_trait;

pub(super) struct Pause;

#[async_trait]
impl Fault for Pause {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(60, 8)),
            ..Description::new(FaultType::Pause, Needs::Nothing)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Pause).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Resume).await
    }
}
