//! jemalloc's settings. They are a symbol of the program, because `cargo install` reads no `.cargo/config.toml` that could pass them
//! to jemalloc's build. The variable `MALLOC_CONF` overrides them.

/// Few arenas, and free pages go back to the system after a second: the resident memory of a run then shows what it uses now, not
/// its peak so far.
// SAFETY: jemalloc declares this symbol weak, as a pointer to a string that ends with a zero, for programs to define.
#[unsafe(no_mangle)]
#[used]
static malloc_conf: &u8 = &b"narenas:2,dirty_decay_ms:1000,muzzy_decay_ms:0\0"[0];
