//! Which process writes a run directory, and how the run ended.

use crate::format::FormatVersion;
use chrono::{DateTime, Utc};
use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use perjury_platform::processes;
use serde::{Deserialize, Serialize};

/// The last recorded state of a run's writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum WriterState {
    /// It is running, if its process is still alive.
    Running,
    /// It finished what it had planned.
    Complete,
    /// It was stopped before that.
    Interrupted,
}

/// `status.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusFile {
    /// The version of the run directory: of all its files that have none of their own.
    #[serde(default)]
    pub format: FormatVersion<1>,
    /// The writer's state.
    pub status: WriterState,
    /// The writer's process.
    pub pid: u32,
    /// The writer's [start](processes::Process::start), which distinguishes it from a later process with the same id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pid_start: Option<u64>,
    /// Wall-clock start of the run.
    pub started: DateTime<Utc>,
    /// Wall-clock end of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished: Option<DateTime<Utc>>,
    /// Why it was interrupted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

impl StatusFile {
    /// A run that this process begins to write.
    pub fn running(started: DateTime<Utc>) -> StatusFile {
        let pid = std::process::id();
        StatusFile {
            format: FormatVersion,
            status: WriterState::Running,
            pid,
            pid_start: processes::find(pid).ok().flatten().map(|process| process.start),
            started,
            finished: None,
            reason: None,
        }
    }

    /// Whether the state is running and the process is alive.
    pub fn is_running(&self) -> bool {
        self.status == WriterState::Running && self.is_writer_alive()
    }

    /// Whether the process that wrote this is still alive: the same number *and* the same start, and not a zombie.
    pub fn is_writer_alive(&self) -> bool {
        let Ok(raw) = i32::try_from(self.pid) else { return false };
        // 0 and negative numbers address process groups, never a writer.
        let signal = if raw > 0 { kill(Pid::from_raw(raw), None) } else { Err(Errno::ESRCH) };
        if signal == Err(Errno::ESRCH) {
            return false;
        }
        let found = match self.pid_start {
            Some(start) => processes::find_again(self.pid, start),
            None => processes::find(self.pid),
        };
        match found {
            Ok(Some(process)) => !process.has_ended(),
            // Another user's process may be hidden.
            Ok(None) => processes::find(self.pid)
                .is_ok_and(|now| now.is_none() && signal == Err(Errno::EPERM)),
            Err(_) => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn this_process_lives_and_an_impostor_does_not() {
        let own = StatusFile::running(Utc::now());
        assert!(own.is_writer_alive());
        let reused = StatusFile { pid_start: own.pid_start.map(|s| s + 1), ..own.clone() };
        assert!(!reused.is_writer_alive() || own.pid_start.is_none());
        assert!(!StatusFile { pid: 0, ..own.clone() }.is_writer_alive());
        assert!(!StatusFile { pid: u32::MAX, ..own }.is_writer_alive());
    }

    #[test]
    fn a_child_that_ended_does_not_live() {
        let mut child = std::process::Command::new("true").spawn().unwrap();
        let pid = child.id();
        child.wait().unwrap();
        let gone = StatusFile { pid, pid_start: Some(0), ..StatusFile::running(Utc::now()) };
        assert!(!gone.is_writer_alive());
    }
}
