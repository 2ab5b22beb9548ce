//! How much memory there is, and how much this process takes.

use crate::processes::snapshot;
use std::io;
use std::time::Duration;
use sysinfo::{ProcessRefreshKind, System};

const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The bytes that are available to new programs, within the limit of a container.
#[must_use]
pub fn available() -> Option<u64> {
    let mut system = System::new().ok()?;
    system.refresh_memory();
    let limit = system.cgroup_limits().map_or(u64::MAX, |limits| limits.total_memory);
    Some(system.available_memory().min(limit)).filter(|bytes| *bytes > 0)
}

/// The bytes that this process holds in memory.
#[must_use]
pub fn resident() -> Option<u64> {
    let system = snapshot(Some(std::process::id()), ProcessRefreshKind::nothing().with_memory());
    system.ok()?.processes().values().next().map(sysinfo::Process::memory)
}

/// Makes this process end by a signal when it takes more than this many bytes.
///
/// # Errors
/// If the system refuses.
pub fn limit(bytes: u64) -> io::Result<()> {
    on_linux!({
        use nix::sys::resource::{Resource, setrlimit};
        Ok(setrlimit(Resource::RLIMIT_AS, bytes, bytes)?)
    });
    // macOS refuses a limit on the address space that is below what its libraries have mapped.
    let watch = move || {
        while resident().is_none_or(|taken| taken <= bytes) {
            std::thread::sleep(LOOK_EVERY);
        }
        std::process::abort()
    };
    std::thread::Builder::new().name("perjury-memory".into()).spawn(watch).map(drop)
}
