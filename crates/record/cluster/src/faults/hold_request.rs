//! The fault `hold-request`.

use super::requests::{RequestFault, rule_for, tolerates_copies};
use super::{Description, Odds};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};

pub(super) struct HoldRequest;

impl RequestFault for HoldRequest {
    fn describe(&self) -> Description {
        Description {
            aims_at: Some(tolerates_copies),
            odds: Some(Odds::new(60, 4)),
            ..Description::of_requests(FaultType::HoldRequest)
        }
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        rule_for(settings, Direction::Up, FrameAction::Hold)
    }
}
