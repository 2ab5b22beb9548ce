//! The fault `delay`. Slower round trips witness it. With the setting `api`, only the responses of that API are delayed.

use super::requests::rule_for;
use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};
use async_trait::async_trait;
use std::time::Duration;

pub(super) struct Delay;

#[async_trait]
impl Fault for Delay {
    fn describe(&self) -> Description {
        Description {
            settings: &["delay-ms", "api", "frames"],
            odds: Some(Odds::new(15, 3)),
            ..Description::new(FaultType::Delay, Needs::Proxy)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        if victims.settings.api.is_some() {
            return victims.add_rule(rule(victims.settings)).await;
        }
        let (frames, delay) = (victims.frames(), Duration::from_millis(victims.settings.delay_ms));
        victims.each(|node| frames.delay_link(node, delay, false)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        if victims.settings.api.is_some() {
            return victims.remove_rule(rule(victims.settings)).await;
        }
        let frames = victims.frames();
        victims.each(|node| frames.end_delay(node)).await
    }
}

fn rule(settings: &FaultSettings) -> Result<FrameRule, String> {
    rule_for(
        settings,
        Direction::Down,
        FrameAction::Delay(Duration::from_millis(settings.delay_ms)),
    )
}
