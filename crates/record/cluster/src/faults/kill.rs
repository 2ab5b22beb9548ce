//! The fault `kill`. The kernel witnesses that SIGKILL ended the process, and its port refuses connections.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use async_trait::async_trait;

pub(super) struct Kill;

#[async_trait]
impl Fault for Kill {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(85, 16)),
            ..Description::new(FaultType::Kill, Needs::Nothing)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Kill).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Start).await
    }
}
