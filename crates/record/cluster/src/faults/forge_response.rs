//! The fault `forge-response`. Audits leave it out, since it causes a loss.

use super::Description;
use super::requests::{RequestFault, rule_only_for};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};
use kafka_protocol::messages::ApiKey;

pub(super) struct ForgeResponse;

impl RequestFault for ForgeResponse {
    fn describe(&self) -> Description {
        Description::of_requests(FaultType::ForgeResponse)
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        rule_only_for(
            FaultType::ForgeResponse,
            ApiKey::Produce,
            settings,
            Direction::Up,
            FrameAction::Forge,
        )
    }
}
