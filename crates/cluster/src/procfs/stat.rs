//! Process identity and state from `/proc/<pid>/stat`.

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use perjury_history::note::NodeProcess;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io;

/// The fields of `/proc/<pid>/stat` that this crate uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcStat {
    /// Process id (field 1).
    pub pid: u32,
    /// Name of the executable, cut at 15 bytes by the kernel (field 2). It may hold any byte,
    /// spaces and parentheses included.
    pub comm: String,
    /// State letter (field 3): `R`, `S`, `D`, `T` stopped, `Z` zombie, `X` dead.
    pub state: char,
    /// Process id of the parent (field 4).
    pub parent: u32,
    /// Process group (field 5).
    pub group: u32,
    /// Processor time in clock ticks, with that of the children that it has waited for (fields 14 to 17).
    pub used_ticks: u64,
    /// Start time in clock ticks since boot (field 22).
    pub start_ticks: u64,
}

/// Parses one line of `/proc/<pid>/stat`; `None` when it does not have that form.
///
/// The name is between the first `(` and the *last* `)`, since it may itself hold both.
#[must_use]
pub fn parse_stat(text: &str) -> Option<ProcStat> {
    let open = text.find('(')?;
    let close = text.rfind(')')?;
    let pid = text.get(..open)?.trim().parse().ok()?;
    let comm = text.get(open + 1..close)?.to_owned();
    let mut rest = text.get(close + 1..)?.split_ascii_whitespace();
    let state = rest.next()?.chars().next()?;
    let parent = rest.next()?.parse().ok()?;
    let group = rest.next()?.parse().ok()?;
    let mut rest = rest.skip(8);
    let used_ticks = rest.by_ref().take(4).filter_map(|ticks| ticks.parse::<u64>().ok()).sum();
    // Fields 18 to 21 lie between the times and the start time.
    let start_ticks = rest.nth(4)?.parse().ok()?;
    Some(ProcStat { pid, comm, state, parent, group, used_ticks, start_ticks })
}

/// Reads the stat line of a process; `Ok(None)` when there is no such process.
///
/// # Errors
/// Any other I/O error, and `InvalidData` when the line cannot be parsed.
pub fn read_stat(pid: u32) -> io::Result<Option<ProcStat>> {
    let bytes = match std::fs::read(format!("/proc/{pid}/stat")) {
        Ok(bytes) => bytes,
        Err(error) if is_gone(&error) => return Ok(None),
        Err(error) => return Err(error),
    };
    let text = String::from_utf8_lossy(&bytes);
    parse_stat(&text)
        .map(Some)
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "unreadable /proc stat line"))
}

/// A process may vanish between opening and reading its file; the kernel then says ESRCH.
fn is_gone(error: &io::Error) -> bool {
    const ESRCH: i32 = 3;
    error.kind() == io::ErrorKind::NotFound || error.raw_os_error() == Some(ESRCH)
}

/// The identifier that the kernel drew at boot, or an empty text where it cannot be read. Process
/// identities are comparable within one boot only.
#[must_use]
pub fn boot_id() -> String {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id")
        .map(|text| text.trim().to_owned())
        .unwrap_or_default()
}

/// A process that cannot be mistaken for a later one with a recycled pid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProcessIdentity {
    /// Process id.
    pub pid: u32,
    /// Start time in clock ticks since boot, field 22 of `/proc/<pid>/stat`.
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

impl ProcessIdentity {
    /// The identity of the process that has `pid` now, zombies included; `None` when there is none.
    #[must_use]
    pub fn of(pid: u32) -> Option<Self> {
        let stat = read_stat(pid).ok().flatten()?;
        Some(Self { pid, start_ticks: stat.start_ticks })
    }

    /// The stat line if this very process still exists, zombies included.
    #[must_use]
    pub fn stat(&self) -> Option<ProcStat> {
        read_stat(self.pid).ok().flatten().filter(|stat| stat.start_ticks == self.start_ticks)
    }

    /// Whether this very process still runs or is stopped. A zombie has ended.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        match read_stat(self.pid) {
            Ok(stat) => stat.is_some_and(|stat| {
                stat.start_ticks == self.start_ticks && !matches!(stat.state, 'Z' | 'X')
            }),
            // Without a free descriptor nothing can be read; this takes none.
            Err(_) => {
                let pid = i32::try_from(self.pid).map(Pid::from_raw);
                pid.is_ok_and(|pid| !matches!(kill(pid, None), Err(Errno::ESRCH)))
            }
        }
    }

    /// Whether every thread of this process is stopped (state `T`). The state of a process's main thread alone does not prove that its
    /// other threads are stopped.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        if self.stat().is_none_or(|stat| stat.state != 'T') {
            return false;
        }
        let Ok(tasks) = std::fs::read_dir(format!("/proc/{}/task", self.pid)) else {
            return false;
        };
        tasks.flatten().all(|task| {
            // A thread that has just ended counts as stopped too.
            std::fs::read(task.path().join("stat")).map_or(true, |bytes| {
                parse_stat(&String::from_utf8_lossy(&bytes)).is_some_and(|stat| stat.state == 'T')
            })
        })
    }
}

/// The processes that belong to process group `group` now, ordered by pid.
#[must_use]
pub fn group_members(group: u32) -> Vec<ProcessIdentity> {
    let mut members: Vec<_> = all_pids()
        .into_iter()
        .filter_map(|pid| read_stat(pid).ok().flatten())
        .filter(|stat| stat.group == group)
        .map(|stat| ProcessIdentity { pid: stat.pid, start_ticks: stat.start_ticks })
        .collect();
    members.sort_unstable();
    members
}

/// The processes that were started with a variable, written `NAME=value`, that passes the test.
pub(crate) fn with_variable(is_wanted: impl Fn(&[u8]) -> bool) -> Vec<ProcessIdentity> {
    let marked = |pid: u32| {
        // The identity comes first, so that the environment is not that of an earlier process with this pid.
        let identity = ProcessIdentity::of(pid)?;
        let all = std::fs::read(format!("/proc/{pid}/environ")).ok()?;
        all.split(|byte| *byte == 0).any(&is_wanted).then_some(identity)
    };
    all_pids().into_iter().filter_map(marked).collect()
}

/// Every pid that `/proc` lists, in no particular order.
pub(super) fn all_pids() -> Vec<u32> {
    let Ok(entries) = std::fs::read_dir("/proc") else {
        return Vec::new();
    };
    entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(comm: &str) -> String {
        format!(
            "4242 ({comm}) T 1 4242 4240 0 -1 4194304 103 0 0 0 1 2 3 4 20 0 7 0 987654321 10 20 30"
        )
    }

    #[test]
    fn a_plain_stat_line_is_read() {
        let stat = parse_stat(&line("java")).unwrap();
        let expected = ProcStat {
            pid: 4242,
            comm: "java".into(),
            state: 'T',
            parent: 1,
            group: 4242,
            used_ticks: 10,
            start_ticks: 987_654_321,
        };
        assert_eq!(stat, expected);
    }

    #[test]
    fn names_with_spaces_and_parentheses_do_not_shift_the_fields() {
        for comm in ["a b", "(sd-pam)", "x) R 1 2 3", ") (", "", "tmux: server", "a\nb)"] {
            let stat = parse_stat(&line(comm)).unwrap();
            assert_eq!(stat.comm, comm);
            assert_eq!((stat.state, stat.parent, stat.start_ticks), ('T', 1, 987_654_321));
        }
    }

    #[test]
    fn what_is_no_stat_line_is_refused() {
        for text in ["", "12", "12 (x", "12 (x) S 1", "x (y) S 1 2 3", ") 12 ("] {
            assert_eq!(parse_stat(text), None, "{text:?}");
        }
    }

    #[test]
    fn this_process_has_an_identity_and_a_wrong_start_time_is_another_process() {
        let own = ProcessIdentity::of(std::process::id()).unwrap();
        assert!(own.is_alive());
        assert!(!own.is_stopped());
        let other = ProcessIdentity { start_ticks: own.start_ticks + 1, ..own };
        assert!(!other.is_alive());
        assert_eq!(other.stat(), None);
    }

    #[test]
    fn there_is_no_process_with_an_impossible_pid() {
        assert_eq!(ProcessIdentity::of(u32::MAX), None);
        assert!(read_stat(u32::MAX).unwrap().is_none());
    }
}
