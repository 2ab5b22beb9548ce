//! The fault `throttle`.

use super::requests::{RequestFault, rule_for};
use super::{Description, Odds, When};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};
use kafka_protocol::messages::ApiKey;

pub(super) struct Throttle;

impl RequestFault for Throttle {
    fn describe(&self) -> Description {
        Description {
            settings: &["api", "frames", "delay-ms"],
            aims_at: Some(|api| {
                use ApiKey::{EndTxn, Fetch, Metadata, OffsetCommit, Produce};
                matches!(api, Produce | Fetch | Metadata | OffsetCommit | EndTxn)
            }),
            odds: Some(Odds::new(60, 2).when(When::OfLibrary)),
            ..Description::of_requests(FaultType::Throttle)
        }
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        let wait_ms = settings.delay_ms.try_into().unwrap_or(i32::MAX);
        rule_for(settings, Direction::Down, FrameAction::Throttle(wait_ms))
    }
}
