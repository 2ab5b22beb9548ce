//! Tells how much of a file has reached the disk, by asking the file system for the file's extents.
//!
//! ext4 and XFS mark the blocks of a file as *delayed* or *unwritten* until their data is on the disk. Data in such a block was never
//! synced, whichever way the program writes and syncs: `fsync`, `O_DSYNC`, `msync` or io_uring. The opposite does not hold, since the
//! kernel also writes by itself and a block keeps no mark when it is overwritten. So the answer errs only in the program's favour.

use std::fs::File;
use std::io;

/// The part of a file that has reached the disk.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OnDisk {
    /// No byte from this position on has ever been written to the disk.
    pub end: u64,
}

impl OnDisk {
    /// Asks the file system. One that allocates blocks at once calls every byte written.
    ///
    /// # Errors
    /// If the file system does not list extents, or the system is not Linux.
    #[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "it needs Linux"))]
    pub fn of(file: &File) -> io::Result<OnDisk> {
        on_linux!(linux::on_disk(file));
        Err(crate::NeedsLinux("listing the extents of a file").into())
    }
}

#[cfg(target_os = "linux")]
mod linux {
    use super::OnDisk;
    use nix::errno::Errno;
    use nix::libc;
    use std::fs::File;
    use std::io;
    use std::os::fd::AsRawFd;

    // The constants and structures are from Linux's `linux/fiemap.h` and `linux/fs.h`.
    const FS_IOC_FIEMAP: u32 = 0xC020_660B;
    const FIEMAP_EXTENT_DELALLOC: u32 = 0x4;
    const FIEMAP_EXTENT_UNWRITTEN: u32 = 0x800;
    const EXTENTS_PER_CALL: u32 = 128;

    #[repr(C)]
    #[derive(Clone, Copy, Default)]
    struct Extent {
        logical: u64,
        physical: u64,
        length: u64,
        reserved64: [u64; 2],
        flags: u32,
        reserved: [u32; 3],
    }

    #[repr(C)]
    struct Fiemap {
        start: u64,
        length: u64,
        flags: u32,
        mapped_extents: u32,
        extent_count: u32,
        reserved: u32,
        extents: [Extent; EXTENTS_PER_CALL as usize],
    }

    pub(super) fn on_disk(file: &File) -> io::Result<OnDisk> {
        let length = file.metadata()?.len();
        let (mut found, mut position) = (OnDisk::default(), 0);
        while position < length {
            let extents = extents(file, position, length - position)?;
            let Some(last) = extents.last() else { break };
            position = (last.logical + last.length).max(position + 1);
            for extent in extents {
                if extent.flags & (FIEMAP_EXTENT_DELALLOC | FIEMAP_EXTENT_UNWRITTEN) == 0 {
                    found.end = (extent.logical + extent.length).min(length);
                }
            }
        }
        Ok(found)
    }

    /// The first extents in a range of the file. The call has no flags: `FIEMAP_FLAG_SYNC` would write what it is to find.
    #[expect(unsafe_code, reason = "nix has no FIEMAP")]
    fn extents(file: &File, start: u64, length: u64) -> io::Result<Vec<Extent>> {
        let mut map = Fiemap {
            start,
            length,
            flags: 0,
            mapped_extents: 0,
            extent_count: EXTENTS_PER_CALL,
            reserved: 0,
            extents: [Extent::default(); EXTENTS_PER_CALL as usize],
        };
        // SAFETY: the descriptor is open, and `map` has the kernel's layout, with room for the `extent_count` extents that it may write.
        Errno::result(unsafe { libc::ioctl(file.as_raw_fd(), FS_IOC_FIEMAP as _, &raw mut map) })?;
        Ok(map.extents.into_iter().take(map.mapped_extents as usize).collect())
    }
}
