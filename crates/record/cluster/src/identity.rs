//! Processes that cannot be mistaken for later ones with the same pid.

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use perjury_history::note::NodeProcess;
use perjury_platform::processes::{self, Process};
use perjury_platform::sockets;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A process that cannot be mistaken for a later one with a recycled pid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProcessIdentity {
    /// Process id.
    pub pid: u32,
    /// Its [start](Process::start).
    pub start_ticks: u64,
}

impl fmt::Display for ProcessIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pid {} (start time {})", self.pid, self.start_ticks)
    }
}

impl From<ProcessIdentity> for NodeProcess {
    fn from(ProcessIdentity { pid, start_ticks }: ProcessIdentity) -> Self {
        Self { pid, start_ticks }
    }
}

impl From<Process> for ProcessIdentity {
    fn from(process: Process) -> Self {
        Self { pid: process.pid, start_ticks: process.start }
    }
}

impl ProcessIdentity {
    /// The identity of the process that has `pid` now; `None` when there is none.
    #[must_use]
    pub fn of(pid: u32) -> Option<Self> {
        processes::find(pid).ok()?.map(Self::from)
    }

    /// The identity of a child that was not waited for yet. If it has ended already, macOS does not tell its start any more.
    pub(crate) fn of_child(pid: u32) -> Option<Self> {
        Some(processes::find(pid).ok()?.map_or(Self { pid, start_ticks: 0 }, Self::from))
    }

    /// What the kernel says of this very process, if it still knows it.
    #[must_use]
    pub fn stat(&self) -> Option<Process> {
        processes::find_again(self.pid, self.start_ticks).ok()?
    }

    /// Whether this very process still runs or is stopped. A zombie has ended.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        match processes::find_again(self.pid, self.start_ticks) {
            Ok(process) => process.is_some_and(|process| !process.has_ended()),
            // Without a free descriptor nothing can be read; this takes none.
            Err(_) => {
                let pid = i32::try_from(self.pid).map(Pid::from_raw);
                pid.is_ok_and(|pid| !matches!(kill(pid, None), Err(Errno::ESRCH)))
            }
        }
    }

    /// Whether this very process is stopped.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.stat().is_some_and(|process| process.is_stopped())
    }
}

/// The processes that belong to process group `group` now, ordered by pid.
#[must_use]
pub fn group_members(group: u32) -> Vec<ProcessIdentity> {
    processes::in_group(group).into_iter().map(Into::into).collect()
}

/// The processes that were started with a variable, written `NAME=value`, that passes the test.
pub(crate) fn with_variable(is_wanted: impl Fn(&[u8]) -> bool) -> Vec<ProcessIdentity> {
    processes::with_variable(is_wanted).into_iter().map(Into::into).collect()
}

/// A process that listens on a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PortOwner {
    /// The process.
    pub process: ProcessIdentity,
    /// Its short name. The command line is left out: it may hold secrets.
    pub name: String,
    /// The file that it runs, where that can be read.
    pub executable: Option<String>,
}

impl fmt::Display for PortOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pid {} ({})", self.process.pid, self.name)?;
        match &self.executable {
            Some(path) => write!(f, " running {path}"),
            None => Ok(()),
        }
    }
}

/// The processes that listen on TCP `port`, ordered by pid. Without root, those of other users are missing.
#[must_use]
pub fn port_owners(port: u16) -> Vec<PortOwner> {
    let identified = |sockets::Owner { pid, name, executable }| {
        Some(PortOwner { process: ProcessIdentity::of(pid)?, name, executable })
    };
    sockets::owners(port).into_iter().filter_map(identified).collect()
}
