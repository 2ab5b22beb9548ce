//! Probes the network from within a namespace.

use crate::witness::PortState;
use perjury_platform::namespaces;
use std::fs::File;
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Runs `f` on a thread of its own within a named network namespace.
fn within<T: Send + 'static>(
    namespace: &str,
    f: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    let path = format!("/run/netns/{namespace}");
    // Only the thread changes its namespace, and it ends with `f`.
    let thread = std::thread::Builder::new().name("perjury-inside".into()).spawn(move || {
        namespaces::enter(&File::open(path)?)?;
        Ok(f())
    })?;
    thread
        .join()
        .map_err(|_| io::Error::other("the thread that inspects the namespace panicked"))?
}

/// Tries a TCP connection from within a namespace, or from the host without one, for at most
/// `bound`. Blocks.
pub(super) fn connect(namespace: Option<&str>, to: SocketAddr, bound: Duration) -> PortState {
    let attempt = move || TcpStream::connect_timeout(&to, bound);
    let outcome = match namespace {
        Some(namespace) => within(namespace, attempt).and_then(|outcome| outcome),
        None => attempt(),
    };
    match outcome {
        Ok(_) => PortState::Accepted,
        Err(error) => match error.kind() {
            io::ErrorKind::ConnectionRefused => PortState::Refused,
            io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => PortState::TimedOut,
            _ => PortState::Failed,
        },
    }
}

/// How many TCP segments a namespace's kernel sent again so far.
pub(super) fn retransmissions(namespace: &str) -> Option<u64> {
    within(namespace, namespaces::retransmissions).ok()?
}
