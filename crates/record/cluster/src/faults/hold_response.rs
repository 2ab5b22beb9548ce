//! The fault `hold-response`.

use super::requests::{RequestFault, rule_for};
use super::{Description, Odds};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};

pub(super) struct HoldResponse;

impl RequestFault for HoldResponse {
    fn describe(&self) -> Description {
        Description {
            aims_at: Some(|_| true),
            odds: Some(Odds::new(60, 4)),
            ..Description::of_requests(FaultType::HoldResponse)
        }
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        rule_for(settings, Direction::Down, FrameAction::Hold)
    }
}
