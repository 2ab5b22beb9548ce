//! Stops a process group at each write to the files of a folder.
//!
//! The window between two writes may last microseconds, which no observer would hit on a busy machine. So the kernel itself sends SIGSTOP,
//! as the signal that announces an event of inotify.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use nix::fcntl::{FcntlArg, OFlag, fcntl};

/// Dropping it ends the stops, but continues nothing that is stopped.
#[derive(Debug)]
pub struct WriteTrap {
    events: File,
}

impl WriteTrap {
    /// Stops a process group whenever a file changes in a directory, or in the folders that it has now.
    ///
    /// # Errors
    /// If the kernel refuses, or the system is not Linux.
    #[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "it needs Linux"))]
    pub fn set(dir: &Path, group: u32) -> io::Result<WriteTrap> {
        on_linux!(watch(dir, group).map(|events| WriteTrap { events }));
        Err(crate::NeedsLinux("a crash between two writes to files").into())
    }

    /// Whether a file has changed since the last call.
    #[must_use]
    pub fn has_sprung(&self) -> bool {
        (&self.events).read(&mut [0; 4096]).is_ok()
    }
}

impl Drop for WriteTrap {
    fn drop(&mut self) {
        // A child that is being started may hold a copy of the descriptor for a moment longer.
        let _ = fcntl(&self.events, FcntlArg::F_SETFL(OFlag::O_NONBLOCK));
    }
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "nix has neither F_SETOWN nor F_SETSIG")]
fn watch(dir: &Path, group: u32) -> io::Result<File> {
    use nix::errno::Errno;
    use nix::libc;
    use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
    use std::os::fd::{AsFd, AsRawFd, OwnedFd};

    /// From Linux's `asm-generic/fcntl.h`.
    const F_SETSIG: libc::c_int = 10;
    const FOLDERS_MAX: usize = 256;

    let inotify = Inotify::init(InitFlags::IN_CLOEXEC)?;
    let changes = AddWatchFlags::IN_MODIFY
        | AddWatchFlags::IN_CREATE
        | AddWatchFlags::IN_DELETE
        | AddWatchFlags::IN_MOVED_TO;
    let mut folders = vec![dir.to_owned()];
    for _ in 0..FOLDERS_MAX {
        let Some(folder) = folders.pop() else { break };
        match inotify.add_watch(&folder, changes) {
            Ok(_) | Err(Errno::ENOENT) => {}
            Err(error) => return Err(error.into()),
        }
        let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
        folders.extend(
            entries
                .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
                .map(|entry| entry.path()),
        );
    }
    for (command, argument) in [(libc::F_SETOWN, -group.cast_signed()), (F_SETSIG, libc::SIGSTOP)] {
        // SAFETY: the descriptor is open, and both commands take an integer and touch no memory.
        Errno::result(unsafe { libc::fcntl(inotify.as_fd().as_raw_fd(), command, argument) })?;
    }
    fcntl(&inotify, FcntlArg::F_SETFL(OFlag::O_ASYNC | OFlag::O_NONBLOCK))?;
    Ok(OwnedFd::from(inotify).into())
}
