//! Stops the application at each write to the files of its trial.
//!
//! The window between two writes may last microseconds, which no observer would hit on a busy machine. So the kernel itself sends SIGSTOP,
//! as the signal that announces an event of inotify.

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;

/// From Linux's `asm-generic/fcntl.h`.
const F_SETSIG: libc::c_int = 10;
const FOLDERS_MAX: usize = 256;

/// Dropping it ends the stops, but continues nothing that is stopped.
#[derive(Debug)]
pub(crate) struct WriteTrap(Inotify);

impl WriteTrap {
    /// Stops a process group whenever a file changes in a directory, or in the folders that it has now.
    #[expect(unsafe_code, reason = "nix has neither F_SETOWN nor F_SETSIG")]
    pub(crate) fn set(dir: &Path, group: u32) -> std::io::Result<WriteTrap> {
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
        for (command, argument) in
            [(libc::F_SETOWN, -group.cast_signed()), (F_SETSIG, libc::SIGSTOP)]
        {
            // SAFETY: the descriptor is open, and both commands take an integer and touch no memory.
            Errno::result(unsafe { libc::fcntl(inotify.as_fd().as_raw_fd(), command, argument) })?;
        }
        fcntl(&inotify, FcntlArg::F_SETFL(OFlag::O_ASYNC | OFlag::O_NONBLOCK))?;
        Ok(WriteTrap(inotify))
    }

    /// Whether a file has changed since the last call.
    pub(crate) fn has_sprung(&self) -> bool {
        self.0.read_events().is_ok()
    }
}

impl Drop for WriteTrap {
    fn drop(&mut self) {
        // A child that is being started may hold a copy of the descriptor for a moment longer.
        let _ = fcntl(&self.0, FcntlArg::F_SETFL(OFlag::O_NONBLOCK));
    }
}
