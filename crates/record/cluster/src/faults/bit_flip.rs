//! The fault `bit-flip`. A comparison with a copy of each file witnesses it. Audits leave it out, since it would excuse a loss.

use super::{Description, Fault, Needs, Victims};
use crate::driver_error::Outcomes;
use crate::environment::files::{damage_sight, flip_bits};
use crate::fault::{FaultSettings, FaultType};
use crate::local::NodeFiles;
use async_trait::async_trait;

pub(super) struct BitFlip;

#[async_trait]
impl Fault for BitFlip {
    fn describe(&self) -> Description {
        Description {
            settings: &["flips", "log-suffix"],
            ..Description::new(FaultType::BitFlip, Needs::Nothing)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let FaultSettings { log_suffix, flips, pick, .. } = victims.settings.clone();
        let flip = move |files: &NodeFiles| {
            let damaged = flip_bits(&files.data, &log_suffix, flips, pick, &files.originals)?;
            Ok(damaged.iter().map(|damage| damage_sight(damage, files.at_ns)).collect())
        };
        victims.kill_and_damage(flip).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Start).await
    }
}
