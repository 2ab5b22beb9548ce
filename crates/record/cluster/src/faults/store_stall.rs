//! The fault `store-stall`. The responses that the proxy held back witness it.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use crate::proxy::StoreFailure;
use async_trait::async_trait;

pub(super) struct StoreStall;

#[async_trait]
impl Fault for StoreStall {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(60, 8)),
            ..Description::new(FaultType::StoreStall, Needs::LayoutStore)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.each(|node| victims.set_store_link(StoreFailure::Stall, node, true)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.each(|node| victims.set_store_link(StoreFailure::Stall, node, false)).await
    }
}
