//! Spills memory beyond a limit to disk.

#[cfg(target_os = "linux")]
mod alarm;
#[cfg(target_os = "linux")]
mod paging;
mod tuning;

use crate::NeedsLinux;
use std::io;
use std::path::{Path, PathBuf};

/// Why memory cannot be spilled to disk.
#[derive(Debug, thiserror::Error)]
pub enum SpillError {
    /// The folder is on an in-memory file system.
    #[error("{0} is itself in memory: TMPDIR must name a folder on a disk")]
    InMemory(PathBuf),
    /// A system call failed.
    #[error("{0}: {1}; TMPDIR names the folder")]
    Refused(PathBuf, io::Error),
    /// Memory use cannot be monitored.
    #[error("cannot monitor memory use: {0}")]
    Unwatched(io::Error),
    /// The system has no means for it.
    #[error("{0}; without a limit, the system's swap space takes what does not fit")]
    Unsupported(#[from] NeedsLinux),
    /// The allocator returned an error.
    #[error("the allocator failed ({0})")]
    Allocator(i32),
}

/// From now on this process takes its memory from a file in `folder`, and keeps at most `limit` bytes of it resident.
///
/// # Errors
/// When the folder is unusable or not on a disk, or the allocator fails. The process then continues in memory.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "it needs Linux"))]
pub fn start(limit: usize, folder: &Path) -> Result<(), SpillError> {
    #[cfg(target_os = "linux")]
    if !crate::is_portable() {
        return paging::start(limit, folder);
    }
    Err(NeedsLinux("paging to disk").into())
}

/// The folder for files that are too large for memory: `TMPDIR`, or else `/var/tmp`, which is on disk even if `/tmp` is not.
pub fn folder() -> PathBuf {
    std::env::var_os("TMPDIR").map_or_else(|| "/var/tmp".into(), PathBuf::from)
}
