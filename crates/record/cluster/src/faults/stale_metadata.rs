//! The fault `stale-metadata`.

use super::requests::{RequestFault, rule_only_for};
use super::{Description, Odds, When};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};
use kafka_protocol::messages::ApiKey;

pub(super) struct StaleMetadata;

impl RequestFault for StaleMetadata {
    fn describe(&self) -> Description {
        Description {
            aims_at: Some(|api| api == ApiKey::Metadata),
            odds: Some(Odds::new(60, 2).when(When::OfLibrary)),
            ..Description::of_requests(FaultType::StaleMetadata)
        }
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        rule_only_for(
            FaultType::StaleMetadata,
            ApiKey::Metadata,
            settings,
            Direction::Down,
            FrameAction::Stale,
        )
    }
}
