//! The fault `error-response`.

use super::requests::{RequestFault, rule_for};
use super::{Description, Odds, When};
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{FrameRule, api_number, choose_error};
use kafka_protocol::messages::ApiKey;

pub(super) struct ErrorResponse;

impl RequestFault for ErrorResponse {
    fn describe(&self) -> Description {
        Description {
            settings: &["api", "frames", "error"],
            aims_at: Some(|api| {
                !matches!(
                    api,
                    ApiKey::DeleteRecords | ApiKey::ShareAcknowledge | ApiKey::ShareFetch
                )
            }),
            odds: Some(Odds::new(100, 24).when(When::OfLibrary)),
            ..Description::of_requests(FaultType::ErrorResponse)
        }
    }

    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String> {
        let api = api_number(settings.api.as_deref().unwrap_or("Produce"))?;
        let (direction, action) = choose_error(api, settings.error.as_deref(), settings.pick)?;
        rule_for(settings, direction, action)
    }
}
