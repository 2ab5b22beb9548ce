//! The fault `reorder`. Round trips of different lengths on several connections witness it.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::FaultType;
use async_trait::async_trait;
use std::time::Duration;

pub(super) struct Reorder;

#[async_trait]
impl Fault for Reorder {
    fn describe(&self) -> Description {
        Description {
            settings: &["delay-ms"],
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Reorder, Needs::Proxy)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let (frames, delay) = (victims.frames(), Duration::from_millis(victims.settings.delay_ms));
        victims.each(|node| frames.delay_link(node, delay, true)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        let frames = victims.frames();
        victims.each(|node| frames.end_delay(node)).await
    }
}
