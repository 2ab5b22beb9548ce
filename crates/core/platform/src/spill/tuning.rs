//! The allocator and its settings. These are a symbol of the program, because `cargo install` reads no `.cargo/config.toml` that could
//! pass them to jemalloc's build. The variable `MALLOC_CONF` overrides them.

#![expect(unsafe_code, reason = "is an allocator, and defines a symbol of jemalloc")]

use std::alloc::{GlobalAlloc, Layout};
use tikv_jemallocator::Jemalloc;

/// glibc's allocator keeps a pool for each of the many threads that librdkafka starts with every client, and gives little of it
/// back, so a run of hours grows. It is declared here, since every allocation passes through code of the crate that declares it,
/// and the program's own crate is not optimised.
#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// jemalloc, which also tells paging of each new thread.
struct Allocator;

// SAFETY: every call is passed on unchanged.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        #[cfg(target_os = "linux")]
        super::alarm::join();
        unsafe { Jemalloc.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        #[cfg(target_os = "linux")]
        super::alarm::join();
        unsafe { Jemalloc.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        unsafe { Jemalloc.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { Jemalloc.dealloc(block, layout) }
    }
}

/// Few arenas, and free pages go back to the system after a second: the resident memory of a run then shows what it uses now, not
/// its peak so far.
// SAFETY: jemalloc declares this symbol weak, as a pointer to a string that ends with a zero, for programs to define.
#[cfg_attr(target_os = "linux", unsafe(export_name = "malloc_conf"))]
#[cfg_attr(not(target_os = "linux"), unsafe(export_name = "_rjem_malloc_conf"))]
#[used]
static MALLOC_CONF: &u8 = &b"narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0\0"[0];
