//! Who holds which TCP socket.

use crate::processes;
use listeners::{Listener, Protocol, SocketState};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::os::fd::BorrowedFd;
use std::time::Duration;

/// A process that listens on a port. Its command line is left out: it may hold secrets.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// Its id.
    pub pid: u32,
    /// Its short name.
    pub name: String,
    /// The file that it runs, where that can be read.
    pub executable: Option<String>,
}

/// The TCP ports of a process.
#[derive(Debug)]
pub struct Ports {
    /// Those that it listens on.
    pub listening: BTreeSet<u16>,
    /// Those at the other end of its established connections. Only Linux tells them.
    pub connected: Option<BTreeSet<u16>>,
}

/// The TCP sockets of all processes that may be inspected.
fn held() -> impl Iterator<Item = Listener> {
    listeners::get_all().into_iter().flatten().filter(|one| one.protocol == Protocol::TCP)
}

fn listening() -> impl Iterator<Item = Listener> {
    held().filter(|one| one.state == SocketState::Listen)
}

/// Java's sockets are IPv6, whatever they connect to.
fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// The ports on which any socket listens. The kernel goes through every socket that it has, so ask once.
#[must_use]
pub fn listening_ports() -> BTreeSet<u16> {
    on_linux!(linux::listening_ports());
    listening().map(|one| one.socket.port()).collect()
}

/// The processes that listen on a port, ordered by pid. Without root, those of other users are missing.
#[must_use]
pub fn owners(port: u16) -> BTreeSet<Owner> {
    let owner = |Listener { process, .. }| Owner {
        pid: process.pid,
        name: process.name,
        executable: Some(process.path).filter(|path| !path.is_empty()),
    };
    listening().filter(|one| one.socket.port() == port).map(owner).collect()
}

/// The ports of a process, on Linux also of one in another network namespace.
#[must_use]
pub fn ports_of(pid: u32) -> Ports {
    on_linux!(linux::ports_of(pid));
    let own = listening().filter(|one| one.process.pid == pid);
    Ports { listening: own.map(|one| one.socket.port()).collect(), connected: None }
}

/// Whether a connection within this machine was opened by this process's user. A socket that nobody holds any more has no owner.
#[must_use]
#[cfg_attr(
    not(target_os = "linux"),
    expect(unused_variables, reason = "only Linux tells both ends")
)]
pub fn comes_from_this_user(from: SocketAddr, to: SocketAddr) -> bool {
    on_linux!(linux::comes_from_this_user(from, to));
    let is_it = |one: &Listener| one.state == SocketState::Established && plain(one.socket) == from;
    let holders = Vec::from_iter(held().filter(is_it).map(|one| one.process.pid));
    !holders.is_empty() && holders.into_iter().all(processes::is_of_this_user)
}

/// Makes the system end a connection whose other end takes nothing of what was sent for this long.
///
/// # Errors
/// If the system refuses, or is not Linux.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "it needs Linux"))]
pub fn end_if_unread(socket: BorrowedFd<'_>, limit: Duration) -> io::Result<()> {
    on_linux!(socket2::SockRef::from(&socket).set_tcp_user_timeout(Some(limit)));
    Err(crate::NeedsLinux("a timeout for unread data").into())
}

/// The least port that the kernel gives to outgoing connections.
#[must_use]
pub fn least_ephemeral_port() -> u16 {
    /// Linux's default. That of macOS is higher.
    const DEFAULT: u16 = 32_768;
    on_linux!(linux::least_ephemeral_port().unwrap_or(DEFAULT));
    DEFAULT
}

#[cfg(target_os = "linux")]
mod linux {
    use super::{BTreeSet, Ports, SocketAddr, plain};
    use crate::processes::linux::open;
    use procfs::net::{TcpNetEntry, TcpState};
    use procfs::process::FDTarget;

    /// The TCP sockets of the network namespace that a process lives in.
    fn sockets(pid: u32) -> impl Iterator<Item = TcpNetEntry> {
        let tables = open(pid).into_iter().flat_map(|process| [process.tcp(), process.tcp6()]);
        tables.flatten().flatten()
    }

    pub(super) fn listening_ports() -> BTreeSet<u16> {
        let listening = sockets(std::process::id()).filter(|one| one.state == TcpState::Listen);
        listening.map(|one| one.local_address.port()).collect()
    }

    pub(super) fn ports_of(pid: u32) -> Ports {
        let descriptors = open(pid).and_then(|process| process.fd()).into_iter().flatten();
        let inodes = descriptors.flatten().filter_map(|descriptor| match descriptor.target {
            FDTarget::Socket(inode) => Some(inode),
            _ => None,
        });
        let inodes = BTreeSet::from_iter(inodes);
        let own = Vec::from_iter(sockets(pid).filter(|one| inodes.contains(&one.inode)));
        let in_state = |state| own.iter().filter(move |one| one.state == state);
        let connected = in_state(TcpState::Established).map(|one| one.remote_address.port());
        Ports {
            listening: in_state(TcpState::Listen).map(|one| one.local_address.port()).collect(),
            connected: Some(connected.collect()),
        }
    }

    pub(super) fn comes_from_this_user(from: SocketAddr, to: SocketAddr) -> bool {
        sockets(std::process::id()).any(|one| {
            (plain(one.local_address), plain(one.remote_address)) == (from, to)
                && one.inode != 0
                && one.uid == nix::unistd::geteuid().as_raw()
        })
    }

    pub(super) fn least_ephemeral_port() -> Option<u16> {
        let range = std::fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").ok()?;
        range.split_ascii_whitespace().next()?.parse().ok()
    }
}
