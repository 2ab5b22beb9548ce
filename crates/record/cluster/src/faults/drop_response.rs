//! The fault `drop-response`.

use super::requests::{RequestFault, rule_for};
use super::{Description, Odds};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule};

pub(super) struct DropResponse;

impl RequestFault for DropResponse {
    fn describe(&self) -> Description {
        Description {
            aims_at: Some(|_| true),
            odds: Some(Odds::new(60, 4)),
            ..Description::of_requests(FaultType::DropResponse)
        }
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        rule_for(settings, Direction::Down, FrameAction::Drop)
    }
}
