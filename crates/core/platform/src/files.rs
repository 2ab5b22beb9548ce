//! File systems.

use std::fs::File;
use std::io;
use std::path::PathBuf;

#[cfg(target_os = "linux")]
use nix::fcntl::{FallocateFlags, fallocate};

/// Where something is mounted. Perjury mounts only on Linux, so elsewhere the list is empty.
#[must_use]
pub fn mount_points() -> Vec<PathBuf> {
    // What another Perjury has mounted does not depend on the means that this one was asked for.
    #[cfg(target_os = "linux")]
    if let Ok(mounts) = procfs::mounts() {
        // The library leaves the escape of a blank as it is.
        return mounts
            .into_iter()
            .map(|mount| mount.fs_file.replace("\\040", " ").into())
            .collect();
    }
    Vec::new()
}

/// Takes disk space for a part of a file without writing to it.
///
/// # Errors
/// If there is not enough, or the system is not Linux.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "it needs Linux"))]
pub fn allocate(file: &File, from: i64, length: i64) -> io::Result<()> {
    on_linux!(Ok(fallocate(file, FallocateFlags::empty(), from, length)?));
    Err(crate::NeedsLinux("filling a disk").into())
}

/// Commits the file system that holds a file.
///
/// # Errors
/// Any error of the file system.
pub fn sync_file_system(file: &File) -> io::Result<()> {
    on_linux!(Ok(nix::unistd::syncfs(file)?));
    file.sync_all()
}

/// Whether a file is on a file system that is itself in memory.
#[must_use]
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "tmpfs is Linux's"))]
pub fn is_in_memory(file: &File) -> bool {
    on_linux!({
        use nix::sys::statfs::{TMPFS_MAGIC, fstatfs};
        fstatfs(file).is_ok_and(|system| system.filesystem_type() == TMPFS_MAGIC)
    });
    false
}
