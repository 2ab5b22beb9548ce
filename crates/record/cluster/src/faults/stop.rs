//! The fault `stop`. The kernel witnesses that the process is gone, and its port refuses connections.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use async_trait::async_trait;

pub(super) struct Stop;

#[async_trait]
impl Fault for Stop {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Stop, Needs::Nothing)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Stop).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Start).await
    }
}
