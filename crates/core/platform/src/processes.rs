//! What the kernel says of processes. It is the independent witness of faults: it does not go through the code that injected them.

use nix::libc;
use nix::unistd::{Pid, getpgid};
use std::ffi::OsString;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::time::Duration;
use sysinfo::{ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, System, UpdateKind};

/// The least start in milliseconds since 1970. No machine runs long enough to count that many clock ticks.
#[cfg(target_os = "linux")]
const LEAST_TIME_OF_DAY: u64 = 1_000_000_000_000;

/// A process at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// Its id.
    pub pid: u32,
    /// Its state as `ps` prints it: `R`, `S`, `D`, `T` for stopped, `Z` for a zombie, `X` for dead.
    pub state: char,
    /// Its process group.
    pub group: u32,
    /// The processor time that it has used.
    pub processor_time: Duration,
    /// When it started: in clock ticks since boot on Linux, and in milliseconds since 1970 by the portable means.
    pub start: u64,
}

impl Process {
    /// Whether it has ended, and only waits for its parent.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.state, 'Z' | 'X')
    }

    /// Whether it is stopped. On Linux that is asked of every thread: the main thread may stop before the others.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        on_linux!(self.state == 'T' && linux::are_threads_stopped(self.pid));
        self.state == 'T'
    }
}

/// The process that has this id now.
///
/// # Errors
/// If the kernel cannot be asked, for example without a free file descriptor.
pub fn find(pid: u32) -> io::Result<Option<Process>> {
    on_linux!(linux::find(pid));
    find_portably(pid)
}

/// The process that has this id, if it is still the one with this [start](Process::start).
///
/// # Errors
/// As for [`find`].
pub fn find_again(pid: u32, start: u64) -> io::Result<Option<Process>> {
    // The start may have been recorded by another Perjury, which uses the other means.
    #[cfg(target_os = "linux")]
    if start < LEAST_TIME_OF_DAY {
        let is_seen = |process: &Process| !(crate::is_portable() && process.has_ended());
        return Ok(linux::find(pid)?.filter(|process| process.start == start && is_seen(process)));
    }
    Ok(find_portably(pid)?.filter(|process| process.start == start))
}

fn find_portably(pid: u32) -> io::Result<Option<Process>> {
    let system = snapshot(Some(pid), ProcessRefreshKind::nothing().with_cpu())?;
    Ok(system.processes().values().find_map(described))
}

/// macOS does not describe a process that has ended, so neither does this.
fn described(process: &sysinfo::Process) -> Option<Process> {
    let pid = process.pid().as_u32();
    let state = match process.status() {
        ProcessStatus::Zombie | ProcessStatus::Dead => return None,
        ProcessStatus::Run => 'R',
        ProcessStatus::Stop => 'T',
        ProcessStatus::UninterruptibleDiskSleep => 'D',
        _ => 'S',
    };
    let group = getpgid(Some(Pid::from_raw(i32::try_from(pid).ok()?))).ok()?;
    Some(Process {
        pid,
        state,
        group: group.as_raw().cast_unsigned(),
        processor_time: Duration::from_millis(process.accumulated_cpu_time()),
        start: process.start_time() * 1000,
    })
}

/// One process or all, with these details.
pub(crate) fn snapshot(pid: Option<u32>, details: ProcessRefreshKind) -> io::Result<System> {
    let mut system = System::new().map_err(|error| io::Error::other(error.to_string()))?;
    let one = Vec::from_iter(pid.map(sysinfo::Pid::from_u32));
    let wanted = if pid.is_some() { ProcessesToUpdate::Some(&one) } else { ProcessesToUpdate::All };
    system.refresh_processes_specifics(wanted, false, details.without_tasks());
    Ok(system)
}

fn pids(
    among: Option<u32>,
    details: ProcessRefreshKind,
    is_wanted: impl Fn(&sysinfo::Process) -> bool,
) -> Vec<u32> {
    let Ok(system) = snapshot(among, details) else { return Vec::new() };
    let wanted = system.processes().values().filter(|process| is_wanted(process));
    let mut pids = Vec::from_iter(wanted.map(|process| process.pid().as_u32()));
    pids.sort_unstable();
    pids
}

/// The members of a process group that have not ended, ordered by pid.
#[must_use]
pub fn in_group(group: u32) -> Vec<Process> {
    let is_member = |one: &sysinfo::Process| described(one).is_some_and(|one| one.group == group);
    let members = pids(None, ProcessRefreshKind::nothing(), is_member);
    members.into_iter().filter_map(|pid| find(pid).ok()?).filter(|one| one.group == group).collect()
}

/// The processes that were started with a variable, written `NAME=value`, that passes the test.
#[must_use]
pub fn with_variable(is_wanted: impl Fn(&[u8]) -> bool) -> Vec<Process> {
    let details = ProcessRefreshKind::nothing().with_environ(UpdateKind::Always);
    let has_it = |one: &sysinfo::Process| {
        one.environ().iter().any(|variable: &OsString| is_wanted(variable.as_bytes()))
    };
    let found = pids(None, details, has_it).into_iter().filter_map(|pid| find(pid).ok()?);
    // Asked again, since the pid may have gone to another process before its start was read.
    found.filter(|one| !pids(Some(one.pid), details, has_it).is_empty()).collect()
}

/// Whether a process runs as this one's user.
pub(crate) fn is_of_this_user(pid: u32) -> bool {
    let details = ProcessRefreshKind::nothing().with_user(UpdateKind::Always);
    let own = nix::unistd::geteuid().as_raw();
    !pids(Some(pid), details, |one| one.effective_user_id().is_some_and(|user| **user == own))
        .is_empty()
}

/// Names the span of time within which [starts](Process::start) can be compared: one boot on Linux. Empty if any two can.
#[must_use]
pub fn boot_id() -> String {
    on_linux!(procfs::sys::kernel::random::boot_id().unwrap_or_default().trim().to_owned());
    String::new()
}

/// Whether pids mean the same to that process as to this one, which they do not in a container.
#[must_use]
pub fn shares_pids_with(pid: u32) -> bool {
    // Containers on Linux do not depend on the means that were asked for.
    let namespace = |pid: u32| std::fs::read_link(format!("/proc/{pid}/ns/pid")).ok();
    !cfg!(target_os = "linux") || namespace(pid) == namespace(std::process::id())
}

/// Whether a process has loaded a library with this name. Only Linux tells.
#[must_use]
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux tells"))]
pub fn has_loaded(pid: u32, library: &str) -> bool {
    on_linux!(linux::has_loaded(pid, library));
    false
}

/// The path by which this program starts itself again. On Linux it holds even if the file was replaced during a long run.
///
/// # Errors
/// If the system does not tell it.
pub fn own_program() -> io::Result<PathBuf> {
    on_linux!(Ok("/proc/self/exe".into()));
    std::env::current_exe()
}

/// Whether this process ignores a signal, as `nohup` makes it do.
#[must_use]
#[expect(unsafe_code, reason = "nix cannot ask for a signal's action without setting one")]
pub fn ignores(signal: i32) -> bool {
    // SAFETY: zeros are a valid action, and without a new one the call only writes the current one there.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &raw mut action) == 0
            && action.sa_sigaction == libc::SIG_IGN
    }
}

#[cfg(target_os = "linux")]
pub(crate) mod linux {
    use super::{Duration, Process, io};
    use procfs::process::MMapPath;
    use procfs::{ProcError, ProcResult};

    pub(crate) fn open(pid: u32) -> ProcResult<procfs::process::Process> {
        procfs::process::Process::new(pid.try_into().map_err(|_| ProcError::NotFound(None))?)
    }

    pub(super) fn find(pid: u32) -> io::Result<Option<Process>> {
        let stat = match open(pid).and_then(|process| process.stat()) {
            Ok(stat) => stat,
            Err(ProcError::NotFound(_)) => return Ok(None),
            Err(ProcError::Io(error, _)) if error.raw_os_error() == Some(nix::libc::ESRCH) => {
                return Ok(None);
            }
            Err(error) => return Err(io::Error::other(error.to_string())),
        };
        let ticks = stat.utime + stat.stime + (stat.cutime + stat.cstime).unsigned_abs();
        Ok(Some(Process {
            pid,
            state: stat.state,
            group: stat.pgrp.cast_unsigned(),
            processor_time: Duration::from_millis(ticks * 1000 / procfs::ticks_per_second()),
            start: stat.starttime,
        }))
    }

    pub(super) fn are_threads_stopped(pid: u32) -> bool {
        let Ok(threads) = open(pid).and_then(|process| process.tasks()) else { return false };
        // A thread that has just ended counts as stopped too.
        threads.flatten().filter_map(|thread| thread.stat().ok()).all(|stat| stat.state == 'T')
    }

    pub(super) fn has_loaded(pid: u32, library: &str) -> bool {
        let maps = open(pid).and_then(|process| process.maps());
        maps.into_iter().flatten().any(|map| {
            matches!(&map.pathname, MMapPath::Path(path) if path.to_string_lossy().contains(library))
        })
    }
}
