//! What the faults of single requests and responses share. Each is one rule of the proxy, and the counters of the proxy's sockets
//! witness it.

use super::{Description, Fault, Victims};
use crate::driver_error::Outcomes;
use crate::fault::{FaultSettings, FaultType};
use crate::proxy::{Direction, FrameAction, FrameRule, api_number};
use async_trait::async_trait;
use kafka_protocol::messages::ApiKey;

/// A fault that is one rule of the proxy.
pub(super) trait RequestFault: Sync {
    fn describe(&self) -> Description;

    /// The rule for these settings, or a sentence that says which settings it can take.
    fn rule(&self, settings: &FaultSettings) -> Result<FrameRule, String>;
}

#[async_trait]
impl<T: RequestFault> Fault for T {
    fn describe(&self) -> Description {
        RequestFault::describe(self)
    }

    fn check(&self, settings: &FaultSettings) -> Result<(), String> {
        self.rule(settings).map(drop)
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        victims.add_rule(self.rule(victims.settings)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.remove_rule(self.rule(victims.settings)).await
    }
}

/// A rule for the API that the settings name, or else for Produce.
pub(super) fn rule_for(
    settings: &FaultSettings,
    direction: Direction,
    action: FrameAction,
) -> Result<FrameRule, String> {
    let api = api_number(settings.api.as_deref().unwrap_or("Produce"))?;
    let frames = (settings.frames > 0).then_some(settings.frames);
    Ok(FrameRule { api, direction, action, frames, client: settings.client })
}

/// The rule of a fault that works for only one API.
pub(super) fn rule_only_for(
    kind: FaultType,
    api: ApiKey,
    settings: &FaultSettings,
    direction: Direction,
    action: FrameAction,
) -> Result<FrameRule, String> {
    let only = format!("{api:?}");
    match &settings.api {
        Some(asked) if !asked.eq_ignore_ascii_case(&only) => {
            Err(format!("{kind} works only for {only}, not for {asked}"))
        }
        _ => rule_for(&FaultSettings { api: Some(only), ..settings.clone() }, direction, action),
    }
}

/// Whether Kafka promises that a late or a second copy of such a request does no harm. It does for the requests of producers (KIP-98).
pub(super) fn tolerates_copies(api: ApiKey) -> bool {
    use ApiKey::{
        AddOffsetsToTxn, AddPartitionsToTxn, EndTxn, InitProducerId, Produce, TxnOffsetCommit,
    };
    matches!(
        api,
        Produce | InitProducerId | AddPartitionsToTxn | AddOffsetsToTxn | TxnOffsetCommit | EndTxn
    )
}
