//! The fault `log-dir-failure`. The broker's complaint witnesses it.

use super::{Description, Fault, Needs, Odds, Victims, When};
use crate::driver_error::Outcomes;
use crate::environment::folders;
use crate::error::about;
use crate::fault::FaultType;
use async_trait::async_trait;

const LOG_DIR: &str = "a node's log directory";

pub(super) struct LogDirFailure;

#[async_trait]
impl Fault for LogDirFailure {
    fn describe(&self) -> Description {
        Description {
            odds: Some(Odds::new(60, 8).when(When::Later)),
            ..Description::new(FaultType::LogDirFailure, Needs::SeveralLogDirs)
        }
    }

    async fn inject(&self, victims: &Victims<'_>) -> Outcomes {
        let hide = |node| async move {
            let (processes, pick) = (victims.processes()?, victims.settings.pick);
            let logs = processes.logs_from_now(&[node]);
            let dir =
                folders::hide_log_dir(&processes.data_dir(node), pick).map_err(about(LOG_DIR))?;
            let (what, words) = (dir.display().to_string(), "Stopping serving replicas in dir");
            Ok(vec![processes.complaint(&logs, what, words, || async { Ok(()) }).await?])
        };
        victims.each(hide).await
    }

    async fn heal(&self, victims: &Victims<'_>) -> Outcomes {
        let restore = |node| async move {
            let processes = victims.processes()?;
            // A broker uses a failed directory again only after a restart (KIP-112).
            processes.kill_if_running(node).await?;
            let count =
                folders::restore_log_dirs(&processes.data_dir(node)).map_err(about(LOG_DIR))?;
            let what = format!("the log directories of node {node}");
            Ok(vec![processes.seen(what, format!("{count} restored"), count > 0)])
        };
        victims.each(restore).await
    }
}
