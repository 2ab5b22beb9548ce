//! The fault `lose-indexes`. The number of files that were removed or torn witnesses it.

use super::{Description, Fault, Needs, Odds, Victims, When};
use crate::driver_error::Outcomes;
use crate::environment::{files, indexes};
use crate::fault::{FaultObservation, FaultType};
use crate::local::NodeFiles;
use async_trait::async_trait;

pub(super) struct LoseIndexes;

#[async_trait]
impl Fault for LoseIndexes {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(60, 8).when(When::Later)),
            ..Description::new(FaultType::LoseIndexes, Needs::KafkaFiles)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let pick = victims.settings.pick;
        let lose = move |files: &NodeFiles| {
            Ok(vec![losses_sight(
                &indexes::lose(&files.data, pick, &files.originals)?,
                files.at_ns,
            )])
        };
        victims.kill_and_damage(lose).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        victims.control(FaultType::Start).await
    }
}

/// They may be thousands, so they are only counted. The copies of the originals show which they were.
fn losses_sight(all: &[files::Damage], at_ns: u64) -> FaultObservation {
    let removed = all.iter().filter(|one| one.after.is_none()).count();
    let torn = all.iter().filter(|one| one.after.is_some_and(|after| after < one.before)).count();
    FaultObservation {
        what: "indexes, snapshots, checkpoints and caches".to_owned(),
        before: None,
        after: format!("{removed} removed, {torn} torn"),
        at_ns,
        shows: removed + torn > 0,
    }
}
