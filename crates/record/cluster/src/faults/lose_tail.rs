//! The fault `lose-tail`. How much data the files hold before and after witnesses it.

use super::{Description, Fault, Needs, Odds, Victims};
use crate::driver_error::Outcomes;
use crate::environment::files::damage_sight;
use crate::environment::power_loss;
use crate::fault::{FaultObservation, FaultType};
use crate::local::NodeFiles;
use async_trait::async_trait;
use std::io;

/// How many of the files that a power loss has cut are named in the history.
const FILES_SHOWN_MAX: usize = 16;

pub(super) struct LoseTail;

#[async_trait]
impl Fault for LoseTail {
    fn describe(&self) -> Description {
        Description {
            settings: &["tail-percent"],
            odds: Some(Odds::new(100, 4)),
            ..Description::new(FaultType::LoseTail, Needs::Nothing)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let percent = victims.settings.tail_percent;
        victims.kill_and_damage(move |files| lose_power(files, percent)).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Start).await
    }
}

/// A node that had synced everything has met a power loss too, unless it keeps no data here.
fn lose_power(files: &NodeFiles, percent: u8) -> io::Result<Vec<FaultObservation>> {
    let (data, originals, at_ns) = (&files.data, &files.originals, files.at_ns);
    let of_all = |after: String, shows: bool| {
        let what = "the node's data".to_owned();
        FaultObservation { what, before: None, after, at_ns, shows }
    };
    if let Err(unknown) = power_loss::check_file_system(data.parent().unwrap_or(data)) {
        return Ok(vec![of_all(unknown.to_string(), false)]);
    }
    let loss = power_loss::lose_unsynced(data, percent, originals)?;
    let counts = format!("{} of {} files lost unsynced blocks", loss.damaged.len(), loss.files);
    let each = loss.damaged.iter().take(FILES_SHOWN_MAX).map(|damage| damage_sight(damage, at_ns));
    Ok([of_all(counts, loss.files > 0)].into_iter().chain(each).collect())
}
