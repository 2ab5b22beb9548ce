//! The allocator and its settings. These are a symbol of the program, because `cargo install` reads no `.cargo/config.toml` that could
//! pass them to jemalloc's build. The variable `MALLOC_CONF` overrides them.

/// glibc's allocator keeps a pool for each of the many threads that librdkafka starts with every client, and gives little of it
/// back, so a run of hours grows. It is declared here, since every allocation passes through code of the crate that declares it,
/// and the program's own crate is not optimised.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Few arenas, and free pages go back to the system after a second: the resident memory of a run then shows what it uses now, not
/// its peak so far.
// SAFETY: jemalloc declares this symbol weak, as a pointer to a string that ends with a zero, for programs to define.
#[cfg_attr(target_os = "linux", unsafe(export_name = "malloc_conf"))]
#[cfg_attr(not(target_os = "linux"), unsafe(export_name = "_rjem_malloc_conf"))]
#[expect(unsafe_code, reason = "defines a symbol of jemalloc")]
#[used]
static MALLOC_CONF: &u8 = &b"narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0\0"[0];
