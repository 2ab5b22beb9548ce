//! Sending signals to processes that are known by pid *and* start time, never by name.

use crate::error::about;
use crate::identity::{ProcessIdentity, group_members};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use std::io;

/// The signals that this crate sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessSignal {
    /// SIGTERM: exit gracefully.
    Terminate,
    /// SIGKILL: end at once, as a crash does.
    Kill,
    /// SIGSTOP: pause, keeping memory and sockets.
    Stop,
    /// SIGCONT: continue.
    Continue,
}

impl ProcessSignal {
    fn as_nix(self) -> Signal {
        match self {
            Self::Terminate => Signal::SIGTERM,
            Self::Kill => Signal::SIGKILL,
            Self::Stop => Signal::SIGSTOP,
            Self::Continue => Signal::SIGCONT,
        }
    }
}

/// The result of sending a signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// It went to the process and, if that leads a process group, to the whole group.
    Sent,
    /// There is no such process any more; nothing was sent.
    Gone,
}

/// Sends `signal` to `process` if that very process still exists. A process that leads its own
/// process group, as all that this crate starts do, gets it together with its group, so that a
/// wrapper script cannot leave its server behind.
///
/// # Errors
/// When the kernel refuses, such as for a process of another user.
pub fn send(process: ProcessIdentity, signal: ProcessSignal) -> io::Result<Delivery> {
    let Some(stat) = process.stat().filter(|stat| !stat.has_ended()) else {
        return Ok(Delivery::Gone);
    };
    let failed = about(format!("cannot send {signal:?} to {process}"));
    let refused = |errno: Errno| failed(errno.into());
    let pid = Pid::from_raw(i32::try_from(process.pid).map_err(|_| refused(Errno::ESRCH))?);
    let sent = if stat.group == process.pid {
        killpg(pid, signal.as_nix())
    } else {
        kill(pid, signal.as_nix())
    };
    match sent {
        Ok(()) => Ok(Delivery::Sent),
        Err(Errno::ESRCH) => Ok(Delivery::Gone),
        Err(errno) => Err(refused(errno)),
    }
}

/// Kills what is left of the group that an ended `leader` led. While a group has members, the
/// kernel does not give its number to another process.
pub(crate) fn kill_group_remnants(leader: ProcessIdentity) -> bool {
    if ProcessIdentity::of(leader.pid).is_some_and(|now| now != leader) {
        return false;
    }
    let mut any = false;
    for member in group_members(leader.pid) {
        if member != leader && member.start_ticks >= leader.start_ticks {
            any |= matches!(send(member, ProcessSignal::Kill), Ok(Delivery::Sent));
        }
    }
    any
}
