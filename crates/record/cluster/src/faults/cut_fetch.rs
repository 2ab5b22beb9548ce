//! The fault `cut-fetch`. Audits leave it out, since it hides records from consumers.

use super::Description;
use super::requests::{RequestFault, rule_only_for};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};
use kafka_protocol::messages::ApiKey;

pub(super) struct CutFetch;

impl RequestFault for CutFetch {
    fn describe(&self) -> Description {
        Description::of_requests(FaultType::CutFetch)
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        rule_only_for(
            FaultType::CutFetch,
            ApiKey::Fetch,
            settings,
            Direction::Down,
            FrameAction::Cut,
        )
    }
}
