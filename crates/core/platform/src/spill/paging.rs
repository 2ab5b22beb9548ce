//! Paging on Linux.
//!
//! After [`start`], the allocator takes all new memory from an unnamed, memory-mapped file. Above the limit, the process releases
//! the mapped pages. The kernel caches them like those of any file, writes them to disk when it needs the memory, and loads them
//! again when they are touched. So any code that works in memory also works on disk, and the more sequential its accesses, the
//! faster it runs.
//!
//! An [alarm](super::alarm) interrupts each thread, and that thread releases the pages. A separate monitoring thread would fall behind:
//! pages are loaded faster than they are released.

#![expect(unsafe_code, reason = "installs jemalloc hooks that map memory, and releases it")]

use crate::spill::{SpillError, alarm};
use nix::fcntl::{FallocateFlags, fallocate};
use nix::libc;
use nix::sys::mman::{MapFlags, MmapAdvise, ProtFlags, madvise, mmap};
use nix::sys::signal::{SigHandler, Signal, signal};
use std::ffi::{CString, c_uint, c_void};
use std::fs::File;
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::ptr::{self, NonNull};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::Duration;
use tikv_jemalloc_sys::{extent_hooks_t, mallctl};

/// The reserved address space: larger than any of today's disks.
const SPACE: usize = 1 << 43;
/// Disk space is reserved in steps of this many bytes, so that a full disk is noticed on allocation and not on first use.
const STEP: usize = 1 << 28;
/// The exit code for an internal failure.
const FAILED: i32 = 255;
/// How many bytes a thread may map in a microsecond. The kernel maps many cached pages at each fault, so this is several times the speed of
/// copying memory.
const MAPPED_PER_MICROSECOND: usize = 1 << 16;
/// The least and the most microseconds between two checks of memory use.
const PERIOD: [usize; 2] = [250, 10_000];

/// The mapped file.
struct Space {
    file: OwnedFd,
    base: usize,
    /// The end of the part that has been allocated.
    next: AtomicUsize,
    /// How many of its bytes have disk space reserved.
    claimed: Mutex<usize>,
    /// How many bytes may be held in memory.
    limit: usize,
    /// The file that reports how many pages the process holds, and the page size.
    statm: (File, usize),
}

static SPILL: OnceLock<Space> = OnceLock::new();

static HOOKS: extent_hooks_t = extent_hooks_t {
    alloc: Some(give),
    // The allocator keeps and reuses what it was given; meanwhile the disk space is free.
    dalloc: None,
    destroy: None,
    commit: Some(commit),
    decommit: Some(decommit),
    purge_lazy: None,
    purge_forced: None,
    split: Some(split),
    merge: Some(merge),
};

pub(crate) fn start(limit: usize, folder: &Path) -> Result<(), SpillError> {
    let refused = |error: nix::Error| SpillError::Refused(folder.to_owned(), error.into());
    let file: OwnedFd = file_in(folder)?.into();
    let length = NonZeroUsize::MIN.saturating_add(SPACE - 1);
    let rights = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
    let flags = MapFlags::MAP_SHARED | MapFlags::MAP_NORESERVE;
    // SAFETY: the system chooses the address, and nobody else has the file.
    let base = unsafe { mmap(None, length, rights, flags, &file, 0) }.map_err(refused)?;
    let base = base.as_ptr() as usize;
    let statm = File::open("/proc/self/statm").map_err(SpillError::Unwatched)?;
    // SAFETY: the call only reads a value.
    let page = unsafe { libc::sysconf(libc::_SC_PAGESIZE) };
    let space = Space {
        file,
        base,
        next: AtomicUsize::new(base),
        claimed: Mutex::new(0),
        limit,
        statm: (statm, usize::try_from(page).unwrap_or(1 << 12)),
    };
    if SPILL.set(space).is_err() {
        return Ok(());
    }
    // Otherwise the allocator's spare memory would decide whether a short check notices a full disk.
    if let Some(space) = SPILL.get() {
        space.claim(STEP);
    }
    take_over()?;
    // Half of the limit is for the pages that all threads load before their next checks.
    let threads = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let period = (limit / 2 / threads / MAPPED_PER_MICROSECOND).clamp(PERIOD[0], PERIOD[1]);
    alarm::start(Duration::from_micros(period as u64), release_if_full)
        .map_err(|error| SpillError::Unwatched(error.into()))
}

/// A file without a name in this folder, which must be on a disk.
fn file_in(folder: &Path) -> Result<File, SpillError> {
    let refused = |error: io::Error| SpillError::Refused(folder.to_owned(), error);
    let file = tempfile::tempfile_in(folder).map_err(refused)?;
    if crate::files::is_in_memory(&file) {
        return Err(SpillError::InMemory(folder.to_owned()));
    }
    // Reaching the file size limit is then an error that can be reported, like a full disk.
    // SAFETY: no code handles the signal.
    unsafe { signal(Signal::SIGXFSZ, SigHandler::SigIgn) }
        .map_err(|error| refused(error.into()))?;
    Ok(file)
}

/// Runs in a signal handler: it makes two system calls, and neither allocates nor locks.
fn release_if_full() {
    let is_full = |space: &&Space| space.resident().is_none_or(|bytes| bytes > space.limit / 2);
    SPILL.get().filter(is_full).into_iter().for_each(Space::let_go);
}

/// Makes all arenas take their memory from the file.
fn take_over() -> Result<(), SpillError> {
    // Large blocks have their own arena, which is created with the first of them. That block is not in the file. It is never touched, and
    // never freed, because the allocator would fill it with data that cannot be paged.
    std::mem::forget(std::hint::black_box(Vec::<u8>::with_capacity(1 << 25)));
    let mut arenas: c_uint = 0;
    let mut size = size_of::<c_uint>();
    // SAFETY: the name ends with a zero, and the value has the type that jemalloc documents for it.
    let code = unsafe {
        let arenas = ptr::from_mut(&mut arenas).cast::<c_void>();
        mallctl(c"arenas.narenas".as_ptr(), arenas, &raw mut size, ptr::null_mut(), 0)
    };
    if code != 0 {
        return Err(SpillError::Allocator(code));
    }
    for arena in 0..arenas {
        let name = CString::new(format!("arena.{arena}.extent_hooks")).unwrap_or_default();
        let mut hooks = ptr::from_ref(&HOOKS);
        let size = size_of_val(&hooks);
        // SAFETY: as above; the hooks live as long as the process.
        let code = unsafe {
            let hooks = ptr::from_mut(&mut hooks).cast::<c_void>();
            mallctl(name.as_ptr(), ptr::null_mut(), ptr::null_mut(), hooks, size)
        };
        if code != 0 {
            return Err(SpillError::Allocator(code));
        }
    }
    Ok(())
}

impl Space {
    /// How many bytes this process holds in memory.
    fn resident(&self) -> Option<usize> {
        let mut text = [0; 128];
        let length = self.statm.0.read_at(&mut text, 0).ok()?;
        let pages: usize = str::from_utf8(&text[..length]).ok()?.split(' ').nth(1)?.parse().ok()?;
        Some(pages * self.statm.1)
    }

    /// Releases all mapped pages. A page is loaded again, unchanged, when it is touched.
    fn let_go(&self) {
        let next = self.next.load(Ordering::Relaxed);
        if let Some(base) = NonNull::new(ptr::without_provenance_mut::<c_void>(self.base)) {
            // SAFETY: the pages belong to a shared file, which keeps their contents.
            let _ = unsafe { madvise(base, next - self.base, MmapAdvise::MADV_DONTNEED) };
        }
    }

    /// Allocates unused memory, at this address if one is requested.
    fn give(&self, wanted: usize, size: usize, alignment: usize) -> Option<usize> {
        let place = |next: usize| {
            let first = if wanted == 0 { next.next_multiple_of(alignment) } else { wanted };
            let end = first.checked_add(size)?;
            (first >= next && (wanted == 0 || wanted == next) && end <= self.base + SPACE)
                .then_some((first, end))
        };
        let taken = self.next.try_update(Ordering::Relaxed, Ordering::Relaxed, |next| {
            place(next).map(|(_, end)| end)
        });
        let (first, end) = place(taken.ok()?)?;
        self.claim(end - self.base).then_some(first)
    }

    /// Reserves disk space for this many bytes.
    fn claim(&self, bytes: usize) -> bool {
        let Ok(mut claimed) = self.claimed.lock() else { return false };
        while *claimed < bytes {
            self.make_room(*claimed, STEP);
            *claimed += STEP;
        }
        true
    }

    /// Reserves disk space for a part of the file. If there is none, the process cannot continue: it prints an error and exits.
    fn make_room(&self, from: usize, length: usize) {
        let Err(error) = self.allocate(FallocateFlags::empty(), from, length) else { return };
        // Nothing may be allocated here, so the message is made of existing strings.
        let parts: [&[u8]; 3] = [
            b"perjury: no room on disk for the data that exceeds --memory (",
            error.desc().as_bytes(),
            b"); TMPDIR names the folder\n",
        ];
        parts.iter().for_each(|part| drop(io::stderr().write_all(part)));
        // SAFETY: it ends the process at once, and runs nothing that could need memory.
        unsafe { libc::_exit(FAILED) }
    }

    fn allocate(&self, how: FallocateFlags, from: usize, length: usize) -> nix::Result<()> {
        let part = i64::try_from(from).ok().zip(i64::try_from(length).ok());
        let (from, length) = part.ok_or(nix::Error::EFBIG)?;
        fallocate(&self.file, how, from, length)
    }
}

/// The mapped file, and the position of a part of a block in it; `None` for memory that was allocated before.
fn part(block: *mut c_void, offset: usize) -> Option<(&'static Space, usize)> {
    let space = SPILL.get()?;
    let place = (block as usize + offset).checked_sub(space.base)?;
    (place < SPACE).then_some((space, place))
}

unsafe extern "C" fn give(
    _: *mut extent_hooks_t,
    wanted: *mut c_void,
    size: usize,
    alignment: usize,
    zero: *mut bool,
    commit: *mut bool,
    _: c_uint,
) -> *mut c_void {
    let given = SPILL.get().and_then(|space| space.give(wanted as usize, size, alignment));
    let Some(given) = given else { return ptr::null_mut() };
    // SAFETY: jemalloc passes valid pointers for both results. A new part of the file reads as zeros.
    unsafe {
        zero.write(true);
        commit.write(true);
    }
    ptr::with_exposed_provenance_mut(given)
}

/// Reserves disk space for memory that is in use again.
unsafe extern "C" fn commit(
    _: *mut extent_hooks_t,
    block: *mut c_void,
    _: usize,
    offset: usize,
    length: usize,
    _: c_uint,
) -> bool {
    let Some((space, place)) = part(block, offset) else { return true };
    space.make_room(place, length);
    false
}

/// Frees the disk space of unused memory.
unsafe extern "C" fn decommit(
    _: *mut extent_hooks_t,
    block: *mut c_void,
    _: usize,
    offset: usize,
    length: usize,
    _: c_uint,
) -> bool {
    let how = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
    part(block, offset).is_none_or(|(space, place)| space.allocate(how, place, length).is_err())
}

unsafe extern "C" fn split(
    _: *mut extent_hooks_t,
    _: *mut c_void,
    _: usize,
    _: usize,
    _: usize,
    _: bool,
    _: c_uint,
) -> bool {
    false
}

unsafe extern "C" fn merge(
    _: *mut extent_hooks_t,
    _: *mut c_void,
    _: usize,
    _: *mut c_void,
    _: usize,
    _: bool,
    _: c_uint,
) -> bool {
    false
}
