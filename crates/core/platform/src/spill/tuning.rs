//! jemalloc's settings. They are a symbol of the program, because `cargo install` reads no `.cargo/config.toml` that could pass them
//! to jemalloc's build. The variable `MALLOC_CONF` overrides them.

/// Few arenas, and free pages go back to the system after a second: the resident memory of a run then shows what it uses now, not
/// its peak so far.
// SAFETY: jemalloc declares this symbol weak, as a pointer to a string that ends with a zero, for programs to define.
#[cfg_attr(target_os = "linux", unsafe(export_name = "malloc_conf"))]
#[cfg_attr(not(target_os = "linux"), unsafe(export_name = "_rjem_malloc_conf"))]
#[expect(unsafe_code, reason = "defines a symbol of jemalloc")]
#[used]
static MALLOC_CONF: &u8 = &b"narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0\0"[0];
