//! Network namespaces, which only Linux has.

#![cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "they need Linux"))]

use crate::NeedsLinux;
use std::fs::File;
use std::io;
use std::os::unix::net::UnixListener;

const MISSING: NeedsLinux = NeedsLinux("a network namespace");

/// Moves the calling thread into a network namespace.
///
/// # Errors
/// If the kernel refuses.
pub fn enter(namespace: &File) -> io::Result<()> {
    on_linux!(Ok(nix::sched::setns(namespace, nix::sched::CloneFlags::CLONE_NEWNET)?));
    Err(MISSING.into())
}

/// How many TCP segments were sent again in the calling thread's namespace (`RetransSegs`, RFC 4022).
#[must_use]
pub fn retransmissions() -> Option<u64> {
    on_linux!({
        // The process's own files would show the namespace of its main thread.
        let table = std::fs::read_to_string("/proc/thread-self/net/snmp").ok()?;
        let mut lines = table.lines().filter(|line| line.starts_with("Tcp:"));
        let (names, values) = (lines.next()?.split(' '), lines.next()?.split(' '));
        names.zip(values).find(|(name, _)| *name == "RetransSegs")?.1.parse().ok()
    });
    None
}

/// Holds a name within this network namespace until the result is dropped or the process ends.
///
/// # Errors
/// If another process holds it.
pub fn hold_name(name: &str) -> io::Result<UnixListener> {
    on_linux!({
        use std::os::linux::net::SocketAddrExt;
        UnixListener::bind_addr(&std::os::unix::net::SocketAddr::from_abstract_name(name)?)
    });
    Err(MISSING.into())
}
